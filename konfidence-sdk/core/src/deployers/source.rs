//! The registry from which a deployer reads vectors, and what a project may read there.

use std::fmt;
use std::sync::Arc;

use jiff::SignedDuration;

use crate::kernel::BackOff;
use crate::registry::{HostPolicy, Keyring, Prefix, Reference, Registry};

/// Delay before a vector that could not be read is read again.
pub const RETRIES: BackOff = BackOff::new(SignedDuration::from_secs(5), SignedDuration::from_mins(5));

type Keyrings = dyn Fn(&str) -> Result<Keyring, String> + Send + Sync;

/// Where the deployer may read vectors, and with which credentials.
#[derive(Clone)]
pub struct VectorSource {
    registry: Arc<dyn Registry>,
    prefixes: Vec<Prefix>,
    hosts: HostPolicy,
    keyrings: Arc<Keyrings>,
}

impl VectorSource {
    /// Reads below `prefixes` only, anonymously and with the default [`HostPolicy`].
    pub fn new(registry: Arc<dyn Registry>, prefixes: Vec<Prefix>) -> Self {
        let keyrings = Arc::new(|namespace: &str| Ok(Keyring::of_namespace(namespace)));
        Self { registry, prefixes, hosts: HostPolicy::default(), keyrings }
    }

    /// Sets the hosts that may be reached, and those that may be reached without TLS.
    #[must_use]
    pub fn with_hosts(self, hosts: HostPolicy) -> Self {
        Self { hosts, ..self }
    }

    /// Sets the credentials. `keyring` is called with the Stage's namespace before each read, so they may rotate.
    #[must_use]
    pub fn with_credentials(self, keyring: impl Fn(&str) -> Result<Keyring, String> + Send + Sync + 'static) -> Self {
        Self { keyrings: Arc::new(keyring), ..self }
    }
}

impl fmt::Debug for VectorSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("VectorSource").field("prefixes", &self.prefixes).finish_non_exhaustive()
    }
}

/// Returns the registry and the credentials with which a Stage in `namespace` reads `reference`, or why it may not.
pub fn open<'a>(
    source: Option<&'a VectorSource>,
    reference: &Reference,
    project: &str,
    namespace: &str,
) -> Result<(&'a dyn Registry, Keyring), String> {
    let repository = reference.repository();
    let Some(source) = source.filter(|source| source.prefixes.iter().any(|it| it.admits(&repository, project))) else {
        let remedy = "the cluster's admin can add one to the controllers";
        return Err(format!("{repository} is below no prefix of --registry for this project; {remedy}"));
    };
    source.hosts.admit(reference).map_err(|error| error.to_string())?;
    Ok((&*source.registry, (source.keyrings)(namespace)?))
}
