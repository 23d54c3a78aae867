//! Azure Container Registry: Microsoft Entra exchanges the pod's token for its own, and the registry that for a password.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use konfidence_sdk::registry::Credential;
use reqwest::Client;
use serde_json::Value;

use super::transport::{lacks_token, read_token, send_for_json};
use super::{Issued, time_until, variable};

pub(super) const HOSTS: [&str; 3] = ["*.azurecr.io", "*.azurecr.cn", "*.azurecr.us"];
/// A token with this scope is good for registries only. It is the same in all of Azure's clouds.
const SCOPE: &str = "https://containerregistry.azure.net/.default";
/// The user whose password is a refresh token.
const USER: &str = "00000000-0000-0000-0000-000000000000";

pub(super) async fn login(client: &Client, host: &str) -> Result<Issued, String> {
    let tenant = injected("AZURE_TENANT_ID")?;
    let access_token = entra_token(client, &tenant).await?;
    let form =
        [("grant_type", "access_token"), ("service", host), ("tenant", &tenant), ("access_token", &access_token)];
    let request = client.post(format!("https://{host}/oauth2/exchange")).form(&form);
    let answer = send_for_json(request, "give the identity a role on the registry, such as AcrPull").await?;
    let token = answer["refresh_token"].as_str().ok_or_else(|| lacks_token(host))?;
    Ok((Credential::password(USER, token), lifetime(token).unwrap_or_default()))
}

async fn entra_token(client: &Client, tenant: &str) -> Result<String, String> {
    let client_id = injected("AZURE_CLIENT_ID")?;
    let assertion = read_token(&injected("AZURE_FEDERATED_TOKEN_FILE")?).map_err(|cause| cause.to_string())?;
    let authority = injected("AZURE_AUTHORITY_HOST")?;
    if !authority.starts_with("https://") {
        return Err("AZURE_AUTHORITY_HOST has to begin with https://".to_owned());
    }
    let form = [
        ("grant_type", "client_credentials"),
        ("scope", SCOPE),
        ("client_id", &client_id),
        ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
        ("client_assertion", &assertion),
    ];
    let request = client.post(format!("{}/{tenant}/oauth2/v2.0/token", authority.trim_end_matches('/'))).form(&form);
    let answer =
        send_for_json(request, "give the identity a federated credential for the pod's ServiceAccount").await?;
    answer["access_token"].as_str().map(str::to_owned).ok_or_else(|| lacks_token("Microsoft Entra"))
}

/// Returns a variable that the webhook of Workload ID sets when it admits a pod.
fn injected(name: &str) -> Result<String, String> {
    variable(name).ok_or_else(|| {
        format!(
            "the pod has no identity ({name} is not set); enable Workload ID in the cluster, annotate the pod's \
             ServiceAccount with azure.workload.identity/client-id, and restart the pod"
        )
    })
}

/// Returns the time until a JSON Web Token expires.
fn lifetime(token: &str) -> Option<Duration> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    serde_json::from_slice::<Value>(&claims).ok()?["exp"].as_f64().map(time_until)
}
