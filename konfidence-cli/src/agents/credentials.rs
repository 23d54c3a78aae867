//! The address, the CA and the token with which one cluster reaches the API server of another.

use std::net::IpAddr;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use http::Uri;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::{Secret, ServiceAccount};
use konfidence_types::GoDuration;
use kube::api::{DeleteParams, PostParams};
use kube::{Api, Config, ResourceExt};
use serde_json::json;

use crate::admin::apply_value;
use crate::cluster::Cluster;
use crate::failure::Failure;

/// The shortest lifetime of a token that Kubernetes accepts.
pub(super) const MIN_LIFETIME: GoDuration = GoDuration::from_secs(600);

/// The default lifetime. Only a user who asks for less means to limit the token.
const YEAR: SignedDuration = SignedDuration::from_hours(8760);
/// How often, and with which pause, a new Secret is read until Kubernetes has put a token into it.
const SECRET_READS: u32 = 40;
const SECRET_PAUSE: Duration = Duration::from_millis(250);

/// A token of a ServiceAccount.
pub(super) struct Token {
    pub(super) secret: String,
    pub(super) end: End,
}

/// What ends a token, apart from the deletion of its ServiceAccount.
pub(super) enum End {
    /// The requested lifetime.
    AsRequested(Timestamp),
    /// The API server's limit on lifetimes.
    Early(Timestamp),
    /// The deletion of the Secret with this namespace and name.
    WithSecret(String),
}

impl End {
    pub(super) fn time(&self) -> Option<Timestamp> {
        match self {
            Self::AsRequested(time) | Self::Early(time) => Some(*time),
            Self::WithSecret(_) => None,
        }
    }

    /// Returns it as the predicate of a sentence about the token.
    pub(super) fn describe(&self) -> String {
        match self {
            Self::AsRequested(time) | Self::Early(time) => format!("expires at {time:.0}"),
            Self::WithSecret(name) => format!("is valid until you delete the Secret {name}"),
        }
    }
}

impl Token {
    /// Requests a token. Earlier ones stay valid.
    ///
    /// EKS limits tokens to one day and GKE to two. In place of a year, such a server gives the token of a Secret (V118).
    pub(super) async fn request(
        cluster: &Cluster,
        namespace: &str,
        account: &str,
        lifetime: SignedDuration,
    ) -> Result<Self, Failure> {
        let spec = TokenRequestSpec { expiration_seconds: Some(lifetime.as_secs()), ..TokenRequestSpec::default() };
        let request = TokenRequest { spec: Some(spec), ..TokenRequest::default() };
        let accounts = Api::<ServiceAccount>::namespaced(cluster.client.clone(), namespace);
        let issued = accounts.create_token_request(account, &PostParams::default(), &request).await;
        let issued = issued.map_err(|error| cluster.failure(error))?.status.unwrap_or_default();
        let (secret, expires) = issued
            .token
            .zip(issued.expiration_timestamp)
            .ok_or_else(|| Failure::other("the API server has issued no token"))?;
        let granted = expires.0.duration_since(cluster.clock.now());
        if granted >= lifetime.saturating_sub(SignedDuration::from_mins(5)) {
            return Ok(Self { secret, end: End::AsRequested(expires.0) });
        }
        let lasting = if lifetime >= YEAR { Self::of_secret(cluster, namespace, account).await? } else { None };
        Ok(lasting.unwrap_or(Self { secret, end: End::Early(expires.0) }))
    }

    /// Returns the token in the ServiceAccount's Secret, which is created if it is missing. `None`: no controller fills it.
    async fn of_secret(cluster: &Cluster, namespace: &str, account: &str) -> Result<Option<Self>, Failure> {
        let accounts = Api::<ServiceAccount>::namespaced(cluster.client.clone(), namespace);
        let uid = accounts.get(account).await.map_err(|error| cluster.failure(error))?.uid().unwrap_or_default();
        // The Secret of a deleted ServiceAccount with the same name may still be there, with a token that is refused.
        let name = format!("{account}-token-{uid:.8}");
        let annotations =
            json!({"kubernetes.io/service-account.name": account, "kubernetes.io/service-account.uid": uid});
        let object = json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "type": "kubernetes.io/service-account-token",
            "metadata": {"namespace": namespace, "name": name, "annotations": annotations},
        });
        apply_value(cluster, &object).await?;
        let secrets = Api::<Secret>::namespaced(cluster.client.clone(), namespace);
        for _ in 0..SECRET_READS {
            let stored = secrets.get(&name).await.map_err(|error| cluster.failure(error))?;
            if let Some(token) = stored.data.unwrap_or_default().get("token") {
                let secret = String::from_utf8_lossy(&token.0).into();
                return Ok(Some(Self { secret, end: End::WithSecret(format!("{namespace}/{name}")) }));
            }
            tokio::time::sleep(SECRET_PAUSE).await;
        }
        // A token that came later would be valid without anybody knowing of it.
        secrets.delete(&name, &DeleteParams::default()).await.map_err(|error| cluster.failure(error))?;
        Ok(None)
    }
}

/// Returns whether the host of `url` means the caller's own machine.
pub(super) fn is_loopback(url: &str) -> bool {
    let Ok(url) = url.parse::<Uri>() else { return false };
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    // k3d writes 0.0.0.0 into its kubeconfigs.
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback() || address.is_unspecified())
}

/// Returns the CA of `config` as PEM, which is empty for a public one.
pub(super) fn ca_of(config: &Config) -> String {
    let pem = |certificate: &Vec<u8>| {
        let lines: Vec<_> = certificate.chunks(48).map(|line| BASE64_STANDARD.encode(line)).collect();
        format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
    };
    config.root_cert.iter().flatten().map(pem).collect()
}
