//! Real traffic: kube-apiserver, Traefik and backends in a network namespace of the test, and the controllers' binary
//! under the roles of the chart.
//!
//! ```text
//!   clients ─► Traefik: edge ─► Traefik: inner ─► backends ◄── a stand-in for Flux starts and stops them
//!                    ▲ watches                                      ▲ Kustomizations
//!                kube-apiserver ◄── tripwire ◄── controllers: promotion, landscape, delivery, deployer
//! ```
//!
//! The Gateways are those of `docs/routing/gateway.md`, and the templates those of `examples/deployer`. One test shows all
//! facts, because starting these programs costs more than any of them.

#![allow(clippy::unwrap_used, clippy::panic, reason = "clippy knows tests by their attribute only")]

mod clients;
#[allow(dead_code, reason = "the tests of the chart use the rest")]
#[path = "../chart/cluster.rs"]
mod cluster;
mod flux;
mod templates;
mod tripwire;
mod world;

use std::collections::BTreeSet;
use std::env;
use std::sync::atomic::Ordering;

use jiff::{SignedDuration, Timestamp};
use real_apiserver::definitions::{ARGO_CD, Definitions, FLUX_HELM, FLUX_KUSTOMIZE, FLUX_SOURCE, GATEWAY_API};
use real_apiserver::tools;

use self::clients::Clients;
use self::tripwire::After;
use self::world::{World, vector};

/// Set in the network namespace, to the paths of the definitions.
const DEFINITIONS: &str = "KONFIDENCE_TEST_DEFINITIONS";
const FLIPS: usize = 20;
const CLIENTS: usize = 8;
const SOAK: SignedDuration = SignedDuration::from_secs(3);

/// The write after which the controllers are killed in the first flips: each one of the route, and each that the next
/// write of the route depends on.
const KILLS: [After; 6] = [
    After { resource: "vectoractivations", text: "deploymentUid", nth: 1 },
    After { resource: "httproutes", text: "", nth: 1 },
    After { resource: "vectoractivations", text: "\"warm\"", nth: 1 },
    After { resource: "httproutes", text: "", nth: 2 },
    After { resource: "stages", text: "activatedAt", nth: 1 },
    After { resource: "httproutes", text: "", nth: 3 },
];

/// C4, R70, R83, R84, R88, R89
#[test]
fn twenty_flips_lose_no_request() {
    match env::var(DEFINITIONS) {
        Ok(definitions) => tokio::runtime::Runtime::new().unwrap().block_on(Box::pin(run(&definitions))),
        Err(_) => repeat_in_a_network_namespace(),
    }
}

/// A real API server refuses endpoints on loopback, so the test needs an address of its own.
fn repeat_in_a_network_namespace() {
    let what = "real traffic on a real API server";
    if !tools::has(&["helm", "kubectl", "traefik", "docker-registry", "ip", "unshare"], what)
        || !real_apiserver::is_available()
    {
        return;
    }
    // With a process namespace, everything that the test starts ends with it.
    let unshare = || {
        let mut unshare = tools::command("unshare");
        unshare.args(["--map-root-user", "--net", "--pid", "--fork", "--kill-child"]);
        unshare
    };
    if !unshare().arg("true").status().unwrap().success() {
        return tools::skip(&format!("{what}: needs user namespaces"));
    }
    // Nothing can be downloaded in there.
    real_apiserver::build().unwrap();
    let fetched = [GATEWAY_API, FLUX_SOURCE, FLUX_KUSTOMIZE, FLUX_HELM, ARGO_CD].map(Definitions::fetch);
    let paths = match fetched.into_iter().collect::<Result<Vec<_>, _>>() {
        Ok(paths) => env::join_paths(paths).unwrap(),
        Err(error) => return tools::skip(&format!("{what}: {error}")),
    };
    let mut inner = unshare();
    inner.arg(env::current_exe().unwrap()).arg("--nocapture").env(DEFINITIONS, paths);
    assert!(inner.status().unwrap().success());
}

async fn run(definitions: &str) {
    let mut world = World::start(definitions).await;
    a_promotion_waits_until_its_source_serves(&world).await;

    let (dev, test) = (Clients::start("dev", CLIENTS), Clients::start("test", 1));
    for number in 1..=FLIPS {
        let tripped = KILLS.get(number - 1).map(|after| world.tripwire.arm(*after));
        world.publish(number).await;
        if let Some(tripped) = tripped {
            tokio::time::timeout(cluster::TIMEOUT, tripped).await.unwrap().unwrap();
            world.kill_and_restart_controllers().await;
        }
        // Traefik reports a route as programmed before it applies it.
        dev.until_all_see(number).await;
        world.until_route_is_clean(number).await;
        // The drain begins anew with each write of the route, so vectors are retired only in a pause.
        if number == KILLS.len() {
            templates::fit_the_definitions_of_their_tools(&world).await;
            templates::name_the_components_of_a_vector(&world).await;
        }
        if number == KILLS.len() || number == FLIPS {
            world.flux.until_only_one_runs("dev").await;
        }
    }
    // A few more answers, now that all other backends have stopped.
    dev.until_all_see(FLIPS).await;

    let (dev, test) = (dev.finish().await, test.finish().await);
    for versions in &dev {
        assert_eq!(versions.iter().copied().collect::<BTreeSet<_>>(), (0..=FLIPS).collect());
        assert!(versions.is_sorted(), "traffic only moves forward: {versions:?}");
    }
    assert!(test[0].iter().all(|version| *version == 0), "the other stage is not affected");
    eprintln!("{} requests over {FLIPS} flips, none failed", dev.iter().map(Vec::len).sum::<usize>());
    let metrics = world.shell().run(&world.controllers().get("/metrics"));
    assert!(metrics.contains(r#"konfidence_vector_deployments{reason="VectorDeployed"} 2"#), "{metrics}");
    let created =
        format!(r#"konfidence_deployer_objects_created_total{{kind="Kustomization"}} {}"#, FLIPS - KILLS.len());
    assert!(metrics.contains(&created), "{metrics}");
}

/// R70, with both domains writing the Stages. Afterwards dev and test serve the version 0.
async fn a_promotion_waits_until_its_source_serves(world: &World) {
    let (shell, config) = (world.shell(), "-n bakery vectorpromotionconfig dev-to-test");
    let approval =
        |needed| format!(r#"kubectl patch {config} --type merge -p '{{"spec": {{"requireApproval": {needed}}}}}'"#);
    let gate = format!("kubectl annotate {config} konfidence.cloud/require-source-active={}s", SOAK.as_secs());
    shell.run(&format!("{gate}; {}", approval(false)));
    let field = |object, path| format!("kubectl -n bakery-lab get {object} -o jsonpath={{{path}}}");

    world.flux.is_paused.store(true, Ordering::Relaxed);
    world.publish(0).await;
    shell.until(&field("stage dev", ".status.conditions[0].message"), "has no status yet").await;
    shell.until("kubectl -n bakery get vectorpromotion dev-to-test-1 -o jsonpath={.status.state}", "Waiting").await;
    assert_eq!(shell.run(&field("stage test", ".spec.vector")), "", "dev asks for the vector, but does not serve it");

    world.flux.is_paused.store(false, Ordering::Relaxed);
    shell.until(&field("stage test", ".status.active.vector"), &vector(0)).await;
    let time = |object, path| shell.run(&field(object, path)).parse::<Timestamp>().unwrap().as_second();
    let promoted = time("stageversions -l konfidence.cloud/stage-name=test", ".items[0].metadata.creationTimestamp");
    assert!(promoted >= time("stage dev", ".status.active.activatedAt") + SOAK.as_secs());
    shell.run(&approval(true));
    for stage in ["dev", "test"] {
        world::until("the stage answers", async || clients::request(stage).await.is_ok()).await;
    }
}
