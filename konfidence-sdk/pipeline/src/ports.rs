//! What the reconcilers of pipelines share within one process.

use std::fmt;
use std::sync::{Arc, Mutex};

use konfidence_sdk_core::registry::{Cryptography, HostPolicy, Registry, SharedLogin};

use super::PipelineSettings;
use super::keys::Loaded;

/// The settings and the ports that all reconcilers of pipelines use. Clones share the signing key that was read last.
#[derive(Clone)]
pub struct Ports {
    pub(super) settings: PipelineSettings,
    pub(super) registry: Arc<dyn Registry>,
    pub(super) cryptography: Arc<dyn Cryptography>,
    pub(super) hosts: HostPolicy,
    pub(super) shared_login: SharedLogin,
    pub(super) loaded: Arc<Mutex<Option<Loaded>>>,
}

impl Ports {
    /// Returns the ports, with which every host may be named.
    pub fn new(settings: PipelineSettings, registry: Arc<dyn Registry>, cryptography: Arc<dyn Cryptography>) -> Self {
        Self {
            settings,
            registry,
            cryptography,
            hosts: HostPolicy::default(),
            shared_login: SharedLogin::default(),
            loaded: Arc::default(),
        }
    }

    /// Lets namespaces use a login of the process where no Registry gives them one (A116).
    #[must_use]
    pub fn with_shared_login(self, shared_login: SharedLogin) -> Self {
        Self { shared_login, ..self }
    }

    /// Limits the hosts that objects may name, and those that may be reached without TLS.
    #[must_use]
    pub fn with_hosts(self, hosts: HostPolicy) -> Self {
        Self { hosts, ..self }
    }
}

impl fmt::Debug for Ports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ports").field("settings", &self.settings).finish_non_exhaustive()
    }
}
