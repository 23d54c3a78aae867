//! The choice of a test's real server, and the skip if there is none.

use std::env;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use crate::build::has_any;
use crate::{Disk, Role, Server, TO_GET_PINNED, has_pinned, tools};

/// The real API server of a test process.
#[derive(Clone, Debug)]
pub enum Real {
    /// One that was started for this process alone.
    Own(&'static Server),
    /// A user's cluster, named by `KONFIDENCE_TEST_KUBECONFIG`: only namespaces of the suite's own may be touched.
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

/// Returns the real server of this process, starting it at the first call. Without the means to get one it
/// reports a skip and returns `None`.
///
/// # Panics
/// If the server does not start, or if there is none and `CI=true`.
pub fn real() -> Option<Real> {
    static STARTED: Mutex<Option<Real>> = Mutex::new(None);
    let mut started = STARTED.lock().unwrap_or_else(PoisonError::into_inner);
    if started.is_none() {
        *started = start();
    }
    started.clone()
}

/// Returns [`real`] for a test that needs the release which the Go modules pin.
///
/// # Panics
/// As [`real`].
pub fn real_pinned() -> Option<Real> {
    if users_cluster().is_none() && !has_pinned() {
        tools::skip(&format!("the comparisons with kube-apiserver 1.36: {TO_GET_PINNED}"));
        return None;
    }
    real()
}

/// Returns whether there are the means to get a server, and reports a skip if not.
///
/// # Panics
/// If there are none and `CI=true`.
pub fn is_available() -> bool {
    let is_available = has_any();
    if !is_available {
        tools::skip(&format!("the tests on a real API server: install micromamba, or {TO_GET_PINNED}"));
    }
    is_available
}

/// Returns the kubeconfig of the cluster that the user chose for the tests. `KUBECONFIG` chooses none, since for most
/// engineers it names a cluster that is in use.
pub fn users_cluster() -> Option<PathBuf> {
    env::var_os("KONFIDENCE_TEST_KUBECONFIG").filter(|path| !path.is_empty()).map(PathBuf::from)
}

#[allow(clippy::panic, reason = "how a test fails that has no server")]
fn start() -> Option<Real> {
    if let Some(users) = users_cluster() {
        return Some(Real::Users(users));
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
