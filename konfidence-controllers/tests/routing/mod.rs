//! Real traffic: kube-apiserver, a registry, Traefik and backends in a network namespace of each test, and the
//! controllers' binary with all domains, under the roles and policies of the chart.
//!
//! ```text
//!   clients ─► Traefik: edge ─► Traefik: inner ─► backends ◄── a stand-in for Flux starts and stops them
//!                    ▲ watches                                      ▲ Kustomizations, HelmReleases
//!   Konfidence API ─► kube-apiserver ◄──────── controllers ◄──► registry ◄── oras
//! ```
//!
//! The Gateways are those of `docs/routing/reference.md`, and the templates those of `examples/deployer`. Each of the two
//! tests shows many facts, because starting these programs costs more than any of them.

#![allow(clippy::unwrap_used, clippy::panic, reason = "clippy knows tests by their attribute only")]

mod chain;
mod clients;
#[allow(dead_code, reason = "the tests of the chart use the rest")]
use crate::chart::cluster;
mod flips;
mod flux;
mod templates;
mod tripwire;
mod world;

use std::{env, thread};

use real_apiserver::definitions::{ARGO_CD, Definitions, FLUX_HELM, FLUX_KUSTOMIZE, FLUX_SOURCE, GATEWAY_API};
use real_apiserver::{network, tools};

use self::world::World;

/// Set in the network namespace, to the paths of the definitions.
const DEFINITIONS: &str = "KONFIDENCE_TEST_DEFINITIONS";

/// C4, R83, R84, R88
#[test]
fn kills_within_a_flip_lose_no_request() {
    in_a_network_namespace(flips::run);
}

/// R70, R89
#[test]
fn the_whole_chain_keeps_its_gates_through_faults() {
    if real_apiserver::has_pinned() {
        in_a_network_namespace(chain::run);
    } else {
        tools::skip(&format!("constrained impersonation needs kube-apiserver 1.36: {}", real_apiserver::TO_GET_PINNED));
    }
}

/// Starts the calling test again in a namespace, and there runs `test`.
fn in_a_network_namespace(test: impl AsyncFnOnce(World)) {
    if network::is_entered() {
        let run = async { test(World::start(&env::var(DEFINITIONS).unwrap()).await).await };
        return tokio::runtime::Runtime::new().unwrap().block_on(Box::pin(run));
    }
    let what = "real traffic on a real API server";
    if !tools::has(&["helm", "kubectl", "traefik", "docker-registry", "oras", "curl", "ip", "unshare"], what)
        || !real_apiserver::is_available()
    {
        return;
    }
    // With a process namespace, everything that the test starts ends with it.
    let Some(mut inner) = network::enter(env::current_exe().unwrap(), &["--pid", "--fork", "--kill-child"]) else {
        return tools::skip(&format!("{what}: needs user namespaces"));
    };
    // Nothing can be downloaded in there.
    real_apiserver::build().unwrap();
    let fetched = [GATEWAY_API, FLUX_SOURCE, FLUX_KUSTOMIZE, FLUX_HELM, ARGO_CD].map(Definitions::fetch);
    let paths = match fetched.into_iter().collect::<Result<Vec<_>, _>>() {
        Ok(paths) => env::join_paths(paths).unwrap(),
        Err(error) => return tools::skip(&format!("{what}: {error}")),
    };
    // The Konfidence API runs in the test's process, and finds its account by this variable.
    let kubeconfig = tempfile::NamedTempFile::new().unwrap();
    inner.args(["--nocapture", "--exact", thread::current().name().unwrap()]);
    let output = inner.env(DEFINITIONS, paths).env("KUBECONFIG", kubeconfig.path()).output().unwrap();
    let printed = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
    eprintln!("{printed}");
    assert!(output.status.success() && printed.contains(" 1 passed"));
}
