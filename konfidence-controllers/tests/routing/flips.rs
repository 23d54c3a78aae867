//! Flips under load, with the controllers killed between the writes of the route.

use std::collections::BTreeSet;

use konfidence_sdk::types::VectorTemplate;
use konfidence_sdk::types::gateway::HttpRoute;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::json;

use crate::routing::clients::{self, Clients};
use crate::routing::flux::{Flux, Workload};
use crate::routing::tripwire::{After, Tripwire};
use crate::routing::world::{World, until};
use crate::routing::{cluster, templates};

/// One for each kill, and one for the metrics of a process that was not killed.
const FLIPS: usize = KILLS.len() + 1;
const CLIENTS: usize = 8;

/// The write after which the controllers are killed in each flip: each one of the route, and each that the next
/// write of the route depends on.
const KILLS: [After; 6] = [
    After { resource: "vectoractivations", text: "deploymentUid", nth: 1 },
    After { resource: "httproutes", text: "", nth: 1 },
    After { resource: "vectoractivations", text: "\"warm\"", nth: 1 },
    After { resource: "httproutes", text: "", nth: 2 },
    After { resource: "stages", text: "activatedAt", nth: 1 },
    After { resource: "httproutes", text: "", nth: 3 },
];

pub(crate) async fn run(mut world: World) {
    let tripwire = Tripwire::before(&world.kubeconfig, world.shell().0.path()).await;
    world.kubeconfig.clone_from(&tripwire.kubeconfig);
    world.declare().await;
    let flux = Flux::start(world.admin.clone(), Workload::Kustomization);
    serve_the_first_version_on_both_stages(&world).await;

    let (dev, test) = (Clients::start("dev", CLIENTS), Clients::start("test", 1));
    for number in 1..=FLIPS {
        let tripped = KILLS.get(number - 1).map(|after| tripwire.arm(*after));
        publish(&world, number).await;
        if let Some(tripped) = tripped {
            tokio::time::timeout(cluster::TIMEOUT, tripped).await.unwrap().unwrap();
            world.kill_controllers().await;
            tripwire.reset();
            world.start_controllers().await;
        }
        // Traefik reports a route as programmed before it applies it.
        dev.until_all_see(number).await;
        until_route_is_clean(&world, number).await;
    }
    templates::fit_argo_cd_and_the_policies(&world).await;
    flux.until_only_one_runs("dev").await;
    // A few more answers, now that all other backends have stopped.
    dev.until_all_see(FLIPS).await;

    let (dev, test) = (dev.finish().await, test.finish().await);
    for versions in &dev {
        assert_eq!(versions.iter().copied().collect::<BTreeSet<_>>(), (0..=FLIPS).collect());
        assert!(versions.is_sorted(), "traffic only moves forward: {versions:?}");
    }
    assert!(test[0].iter().all(|version| *version == 0), "the other stage is not affected");
    eprintln!("{} requests over {FLIPS} flips, none failed", dev.iter().map(Vec::len).sum::<usize>());
    let metrics = world.metrics();
    assert!(metrics.contains(r#"konfidence_vector_deployments{reason="VectorDeployed"} 3"#), "{metrics}");
    let created =
        format!(r#"konfidence_deployer_objects_created_total{{kind="Kustomization"}} {}"#, FLIPS - KILLS.len());
    assert!(metrics.contains(&created), "{metrics}");
}

async fn serve_the_first_version_on_both_stages(world: &World) {
    let require_approval = |needed: bool| {
        let patch = json!({"spec": {"requireApproval": needed}});
        world.shell().run(&format!("kubectl -n bakery patch vpc dev-to-test --type merge -p '{patch}'"));
    };
    require_approval(false);
    publish(world, 0).await;
    for stage in ["dev", "test"] {
        until("the stage answers", async || clients::request(stage).await.is_ok()).await;
    }
    require_approval(true);
}

fn vector(version: usize) -> String {
    format!("registry.example/bakery/menu:{version}")
}

/// Gives the template a new vector, which promotion carries to the stage dev.
async fn publish(world: &World, version: usize) {
    let status = Patch::Merge(json!({"status": {"latestVector": vector(version)}}));
    let templates = Api::<VectorTemplate>::namespaced(world.admin.clone(), "bakery");
    templates.patch_status("menu", &PatchParams::default(), &status).await.unwrap();
}

/// Waits for the last write of a flip of the stage dev.
async fn until_route_is_clean(world: &World, version: usize) {
    let routes = Api::<HttpRoute>::namespaced(world.admin.clone(), "bakery-lab");
    until("the route is clean", async || {
        let route = routes.get("konfidence-stage-dev").await.unwrap();
        route.annotations()["konfidence.cloud/vector"] == vector(version) && route.spec.rules[0].backend_refs.len() == 1
    })
    .await;
}
