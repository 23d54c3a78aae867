//! The administrator's login, which projects may use for the repositories that are granted to them (A116).

use std::fmt;
use std::sync::Arc;

use super::Keyring;
use crate::registry::{Access, Logins, Prefix, Repository};

type Source = dyn Fn() -> Result<Keyring, String> + Send + Sync;

/// A login of the process, and where each project may use it. By default no project may.
#[derive(Clone, Default)]
pub struct SharedLogin {
    source: Option<Arc<Source>>,
    pull: Arc<[Prefix]>,
    push: Arc<[Prefix]>,
}

impl SharedLogin {
    /// Lets projects pull below `pull`, and pull and push below `push`. `keyring` is called whenever an object's own
    /// Secrets are read, so the login may rotate.
    pub fn new(
        keyring: impl Fn() -> Result<Keyring, String> + Send + Sync + 'static,
        pull: Vec<Prefix>,
        push: Vec<Prefix>,
    ) -> Self {
        let is_granted = !pull.is_empty() || !push.is_empty();
        Self { source: is_granted.then(|| Arc::new(keyring) as _), pull: pull.into(), push: push.into() }
    }

    /// Returns a keyring for the namespace `project`, which uses this login where none that is added to it matches.
    pub fn keyring(&self, project: &str) -> Keyring {
        // A broken file must not stop the projects that have logins of their own.
        let read = |source: &Arc<Source>| {
            source().inspect_err(|why| tracing::warn!(target: "konfidence_sdk_core::registry::keyring::shared", why, "the shared credentials are not used")).ok()
        };
        let shared = self
            .source
            .as_ref()
            .and_then(read)
            .map(|keyring| Arc::new(Grants { keyring, pull: self.pull.clone(), push: self.push.clone() }));
        Keyring { shared, ..Keyring::of_namespace(project) }
    }
}

impl fmt::Debug for SharedLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SharedLogin").field("pull", &self.pull).field("push", &self.push).finish_non_exhaustive()
    }
}

/// A [`SharedLogin`] as it was read.
#[derive(Debug)]
pub(super) struct Grants {
    keyring: Keyring,
    pull: Arc<[Prefix]>,
    push: Arc<[Prefix]>,
}

impl Grants {
    /// Adds the login and its roots to an anonymous `access`, if its project may use them for `repository`.
    pub(super) fn complete(&self, repository: &Repository, access: Access) -> Access {
        let [may_pull, may_push] =
            [&self.pull, &self.push].map(|all| all.iter().any(|it| it.admits(repository, &access.tenant)));
        if !may_pull && !may_push {
            return access;
        }
        let shared = self.keyring.access(repository, access.is_http);
        if shared.credential.is_none() {
            return access;
        }
        // A project's own roots do not count, or it could have the login sent to a server of its choice.
        Access { tenant: access.tenant, is_pull_only: !may_push, ..shared }
    }
}
