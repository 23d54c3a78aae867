//! A real kube-apiserver with etcd, for end-to-end tests and side-by-side measurements.
//!
//! ```text
//!   kubernetes/go.mod  etcd/go.mod --> etcd, kube-apiserver, kube-controller-manager, kubectl
//!                                                    |           (cached outside the work tree)
//!        Server::start() -- supervised: dies with the process that started it
//!        up() / down()   -- detached: runs until it is stopped
//!                                                    |
//!            a directory with one kubeconfig per Role, on free loopback ports, RBAC on
//! ```
//!
//! Nothing of Kubernetes is in this repository: exact versions in `go.mod`, checksums in `go.sum`, and a file of
//! imports. The ordinary `go` client fetches and builds them, for the further parts or on request, because that takes many minutes.
//! Until then, an older release comes ready-made from conda-forge. [`tools`] has the other programs that tests need,
//! and [`definitions`] the kinds of other projects.

pub mod argocd;
mod build;
pub mod canaries;
pub mod definitions;
pub mod envoy;
pub mod etcd;
pub mod flux;
mod link;
pub mod network;
mod process;
pub mod registry;
mod role;
mod server;
pub mod tools;
pub mod traefik;
mod wanted;

pub use build::{Binaries, TO_GET_PINNED, build, build_pinned, has_go, has_pinned};
pub use link::Link;
pub use role::Role;
pub use server::{Disk, Server, down, up};
pub use wanted::{Real, is_available, real, real_pinned, users_cluster};

/// Timeout of a test's wait. It only ends a test that hangs, so it is far above what a busy machine needs.
pub const PATIENCE: std::time::Duration = std::time::Duration::from_mins(10);

/// A failure to build, start or stop a real API server.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The Go toolchain is missing, or the build failed.
    #[error("{0}")]
    Build(String),
    /// A process did not start or did not become ready.
    #[error("{0}")]
    Start(String),
    /// A file could not be written or read.
    #[error("{what}: {source}")]
    File {
        /// The file and its purpose.
        what: String,
        /// The error of the file system.
        source: std::io::Error,
    },
}

impl Error {
    fn file(what: impl Into<String>) -> impl FnOnce(std::io::Error) -> Self {
        let what = what.into();
        move |source| Self::File { what, source }
    }
}
