//! A cluster of one node with real pods, inside user, mount, network and process namespaces of its own.
//!
//! ```text
//!   programs::fetch ── Go modules, conda-forge, Debian ──► the cache
//!   Node::up ── links the programs and copies files/ into a folder ──► files/init.sh is process 1 of the namespaces:
//!               etcd, kube-apiserver, controller manager, scheduler, kubelet, containerd, kube-proxy, CoreDNS, a registry
//!   Node::command ── runs a program in the node's network, as the user `admin`
//!   Node::down ── kills process 1, and with it every process and mount
//! ```
//!
//! Root inside is an unprivileged user outside, so the kubelet cannot change the machine's sysctls or cgroups. The network
//! namespace has no link to any other. `tests/README.md` describes its use and its limits.

mod node;
pub mod programs;

pub use node::{Lifetime, Node};

/// A failure to fetch, start or stop the node, with its cause and remedy.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

impl From<real_apiserver::Error> for Error {
    fn from(error: real_apiserver::Error) -> Self {
        Self(error.to_string())
    }
}

impl Error {
    fn file(path: &std::path::Path) -> impl FnOnce(std::io::Error) -> Self {
        move |error| Self(format!("{}: {error}", path.display()))
    }
}

/// Runs `command` and returns its standard output, or fails with all its output.
fn run(command: &mut std::process::Command) -> Result<String, Error> {
    let program = command.get_program().display().to_string();
    let output = command.output().map_err(|error| Error(format!("{program} does not start: {error}")))?;
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    if !output.status.success() {
        return Err(Error(format!("{program} failed: {}", format!("{stdout}{stderr}").trim())));
    }
    Ok(stdout.into_owned())
}
