//! The choice of a test's real server, and the skip if there is none.

use std::env;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use crate::{Disk, Role, Server, has_go};

/// The real API server of a test process.
#[derive(Clone, Debug)]
pub enum Real {
    /// One that was started for this process alone.
    Own(&'static Server),
    /// A user's cluster, named by `KUBECONFIG`: only namespaces of the suite's own may be touched.
    Users(PathBuf),
}

impl Real {
    /// Returns the kubeconfig of `role`; a user's cluster has only one.
    pub fn kubeconfig(&self, role: Role) -> PathBuf {
        match self {
            Self::Own(server) => server.kubeconfig(role),
            Self::Users(kubeconfig) => kubeconfig.clone(),
        }
    }
}

/// Returns the real server of this process, starting it at the first call. Without a Go toolchain it prints a notice
/// and returns `None`.
///
/// # Panics
/// If the server does not start, or if Go is missing and `CI=true`.
pub fn real() -> Option<Real> {
    static STARTED: Mutex<Option<Real>> = Mutex::new(None);
    let mut started = STARTED.lock().unwrap_or_else(PoisonError::into_inner);
    if started.is_none() {
        *started = start();
    }
    started.clone()
}

/// Returns whether a server can be built, and prints the notice of a skip if not.
///
/// # Panics
/// If Go is missing and `CI=true`.
pub fn is_available() -> bool {
    if has_go() {
        return true;
    }
    assert!(env::var_os("CI").is_none_or(|ci| ci != "true"), "no Go toolchain: the real API server cannot be built");
    eprintln!("SKIPPED on the real API server: no Go toolchain builds it");
    false
}

#[allow(clippy::panic, reason = "how a test fails that has no server")]
fn start() -> Option<Real> {
    if let Some(users) = env::var_os("KUBECONFIG").filter(|path| !path.is_empty()) {
        return Some(Real::Users(users.into()));
    }
    if !is_available() {
        return None;
    }
    match Server::start(Disk::Unsynced) {
        // Lives until the process ends, and is killed with it.
        Ok(server) => Some(Real::Own(Box::leak(Box::new(server)))),
        Err(error) => panic!("the real API server: {error}"),
    }
}
