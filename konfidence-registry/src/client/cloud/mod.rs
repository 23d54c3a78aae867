//! Workload identity: the built-in credential helpers that turn a pod's identity in a cloud into a login.
//!
//! Each cloud has a file with its requests, and `transport` sends them. The keyring selects these helpers by host as it
//! selects a program, so they obey the same grants (A116) and share the cache of `helper`.

mod aws;
mod azure;
mod gcp;
mod transport;

use std::str::FromStr;
use std::time::Duration;
use std::{env, fmt};

use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk_core::registry::{Access, Credential, Keyring, RegistryError, SecretError};
use reqwest::Url;
use serde_json::{Map, json};

use super::HttpRegistry;

/// The start of a built-in helper's name. The provider follows.
const HELPER_PREFIX: &str = "konfidence-";
/// Timeout for all requests of one login.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A login and the time for which it is valid.
type Issued = (Credential, Duration);

/// A cloud that gives pods an identity, with which [`HttpRegistry`] logs in to the cloud's registries.
///
/// ```
/// use konfidence_registry::CloudProvider;
/// use konfidence_sdk::registry::{Keyring, Logins};
///
/// let mut keyring = Keyring::default();
/// CloudProvider::Azure.add_to(&mut keyring)?;
/// assert!(keyring.access(&"bakery.azurecr.io/menu".parse()?, false).credential.is_some());
/// assert!(keyring.access(&"registry.example/menu".parse()?, false).credential.is_none());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CloudProvider {
    /// Amazon ECR, with IAM roles for service accounts or EKS Pod Identity.
    Aws,
    /// Google Artifact Registry, with the metadata server of GKE.
    Gcp,
    /// Azure Container Registry, with Microsoft Entra Workload ID.
    Azure,
}

impl CloudProvider {
    /// Adds the identity of this process as the login for the cloud's registries. Add an administrator's file before it,
    /// so that its entries come first. Never call this for a keyring that a tenant may use for any repository.
    pub fn add_to(self, keyring: &mut Keyring) -> Result<(), SecretError> {
        let helper = |pattern| (format!("{pattern}:443"), json!(format!("{HELPER_PREFIX}{self}")));
        let helpers: Map<_, _> = self.hosts().into_iter().map(helper).collect();
        keyring.add_trusted_docker_config(json!({"credHelpers": helpers}).to_string().as_bytes())
    }

    /// Returns the provider if the login of `access` is a built-in helper.
    pub(super) fn of(access: &Access) -> Option<Self> {
        let Some(Credential::Helper { name, .. }) = &access.credential else { return None };
        name.strip_prefix(HELPER_PREFIX)?.parse().ok()
    }

    fn hosts(self) -> Vec<&'static str> {
        match self {
            Self::Aws => aws::ENDPOINTS.map(|(hosts, _)| hosts).to_vec(),
            Self::Gcp => gcp::HOSTS.to_vec(),
            Self::Azure => azure::HOSTS.to_vec(),
        }
    }

    /// Returns the host of `url` if a login may be sent there: to one of the cloud's registries, over TLS.
    pub(super) fn admit(self, url: &Url) -> Result<&str, RegistryError> {
        let is_registry = |host: &&str| match self {
            Self::Aws => aws::Api::of(host).is_some(),
            _ => self.hosts().iter().any(|pattern| wildcards(pattern, host).is_some()),
        };
        let host = url.host_str().filter(|_| url.scheme() == "https" && url.port().is_none()).filter(is_registry);
        host.ok_or_else(|| {
            let origin = url.origin().ascii_serialization();
            self.failure(&format!("{origin} is not a registry of that cloud and gets no token; use a Secret for it"))
        })
    }

    fn failure(self, why: &str) -> RegistryError {
        RegistryError::Helper { why: format!("of --registry-provider={self} failed: {why}") }
    }
}

impl fmt::Display for CloudProvider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Aws => "aws",
            Self::Gcp => "gcp",
            Self::Azure => "azure",
        })
    }
}

impl FromStr for CloudProvider {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let provider = [Self::Aws, Self::Gcp, Self::Azure].into_iter().find(|provider| provider.to_string() == name);
        provider.ok_or_else(|| "use aws, gcp or azure".to_owned())
    }
}

impl HttpRegistry {
    /// Asks the cloud for a login to the registry `server`.
    pub(super) async fn cloud_login(
        &self,
        provider: CloudProvider,
        server: &str,
        access: &Access,
    ) -> Result<Issued, RegistryError> {
        let scheme = if access.is_http { "http" } else { "https" };
        let url = Url::parse(&format!("{scheme}://{server}")).map_err(RegistryError::invalid)?;
        let host = provider.admit(&url)?;
        let client = self.connections.client(&url, &access.roots, self.settings.connect_timeout)?;
        let login = Box::pin(async {
            match provider {
                CloudProvider::Aws => aws::login(&client, host).await,
                CloudProvider::Gcp => gcp::login().await,
                CloudProvider::Azure => azure::login(&client, host).await,
            }
        });
        let too_slow = |_| Err(format!("the cloud did not answer within {TIMEOUT:?}; check the pod's network"));
        tokio::time::timeout(TIMEOUT, login).await.unwrap_or_else(too_slow).map_err(|why| {
            // While the last login is valid, no object reports this.
            tracing::warn!(%provider, host, why, "the workload identity gives no credentials");
            provider.failure(&why)
        })
    }
}

/// Returns the text of each `*` if `host` fits `pattern`. A `*` stands for the start of one label.
fn wildcards<'a>(pattern: &str, host: &'a str) -> Option<Vec<&'a str>> {
    let (mut labels, mut texts) = (host.split('.'), Vec::new());
    for wanted in pattern.split('.') {
        let label = labels.next()?;
        match wanted.strip_prefix('*') {
            Some(end) => texts.push(label.strip_suffix(end)?),
            None if wanted == label => {}
            None => return None,
        }
    }
    labels.next().is_none().then_some(texts)
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// Returns the time until `seconds` after the Unix epoch.
fn time_until(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds - SystemClock.now().as_duration().as_secs_f64()).unwrap_or_default()
}
