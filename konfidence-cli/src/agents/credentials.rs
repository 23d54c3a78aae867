//! The address, the CA and the token with which one cluster reaches the API server of another.

use std::net::IpAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use http::Uri;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::ServiceAccount;
use konfidence_types::GoDuration;
use kube::api::PostParams;
use kube::{Api, Config};

use crate::cluster::Cluster;
use crate::failure::Failure;

/// The shortest lifetime of a token that Kubernetes accepts.
pub(super) const MIN_LIFETIME: GoDuration = GoDuration::from_secs(600);

/// A token of a ServiceAccount.
pub(super) struct Token {
    pub(super) secret: String,
    pub(super) expires: Timestamp,
    /// Whether the API server has granted less than the requested lifetime.
    pub(super) is_shortened: bool,
}

impl Token {
    /// Requests a new token. Earlier ones stay valid.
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
        let is_shortened = granted < lifetime.saturating_sub(SignedDuration::from_mins(5));
        Ok(Self { secret, expires: expires.0, is_shortened })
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
