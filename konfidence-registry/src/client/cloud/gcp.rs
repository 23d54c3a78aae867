//! Google Artifact Registry: the access token of the metadata server is the password.

use std::time::Duration;

use konfidence_sdk::registry::Credential;

use super::transport::{lacks_token, node_client, send_for_json};
use super::{Issued, variable};

pub(super) const HOSTS: [&str; 3] = ["*-docker.pkg.dev", "gcr.io", "*.gcr.io"];
/// The address of `metadata.google.internal`.
const METADATA_SERVER: &str = "169.254.169.254";

pub(super) async fn login() -> Result<Issued, String> {
    let server = variable("GCE_METADATA_HOST").unwrap_or_else(|| METADATA_SERVER.to_owned());
    let url = format!("http://{server}/computeMetadata/v1/instance/service-accounts/default/token");
    let request = node_client().map_err(|cause| cause.to_string())?.get(url).header("Metadata-Flavor", "Google");
    let remedy = "enable Workload Identity Federation for GKE, and if the pod's ServiceAccount has the annotation \
                  iam.gke.io/gcp-service-account, give it roles/iam.workloadIdentityUser on that account";
    let answer = send_for_json(request, remedy).await?;
    let token = answer["access_token"].as_str().ok_or_else(|| lacks_token("the metadata server"))?;
    let lifetime = Duration::from_secs(answer["expires_in"].as_u64().unwrap_or_default());
    Ok((Credential::password("oauth2accesstoken", token), lifetime))
}
