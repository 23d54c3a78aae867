//! What holds for every kind of the catalogue: `get`, `explain`, the waits of Helm, and the health checks of Argo CD.
#![allow(clippy::unwrap_used, clippy::panic, reason = "what fails here fails its test")]

mod chart;
mod health;
mod helm;

use konfidence_types::catalogue;
use real_apiserver::registry::Options;
use real_apiserver::tools;
use serde_json::Value;

use crate::pipeline::world::{World, dev, has_programs, text};
use crate::support::{eventually, run};

#[test]
fn every_kind_is_listed_explained_and_judged() {
    if !has_programs() || !tools::has(&["lua"], "the health checks") {
        return;
    }
    let simulators = ["--simulate-deployer", "--simulate-gateway", "--simulate-kratix"];
    let dev = dev(&[&simulators[..], &["--registries=127.0.0.1", "--clock-speed=10"]].concat());
    let world = World::on(&dev.folder.join("kubeconfig"), Options::default());
    helm::a_release_waits_until_its_objects_are_ready(&world);
    the_same_verbs_steer_every_domain(&world);
    world.sh("konfidence -n bakery freeze stage/prod -m 'an incident'
        kubectl -n bakery create secret generic chat --from-literal url=http://127.0.0.1:0
        create() { printf 'apiVersion: konfidence.cloud/v1alpha1\\nkind: %s\\nmetadata: {name: chat}\\nspec: %s\\n' \"$@\" | kubectl -n bakery create -f -; }
        create Notifier '{type: Slack, secretRef: {name: chat}, events: [Aborted]}'
        create GateRecord '{type: Vote, stage: eu/prod, vector: rye, author: {name: ada}}'
        printf 'apiVersion: agent.konfidence.cloud/v1alpha1\\nkind: Anchor\\nmetadata: {name: chat}\\nspec: {cluster: eu, stage: prod}' |
            kubectl -n bakery create -f -");
    for kind in catalogue::ours() {
        let objects = list(&world, kind);
        assert!(!objects.is_empty(), "this test has no {}", kind.plural_noun);
        is_explained(&world, kind, &objects[0]);
        eventually(&format!("all {} are healthy", kind.plural_noun), || {
            list(&world, kind).iter().all(|object| health::judge(object).starts_with("Healthy"))
        });
    }
    helm::a_release_fails_on_what_a_user_has_to_correct(&world);
    helm::a_release_keeps_waiting_for_what_is_missing(&world);
}

fn list(world: &World, kind: &catalogue::Kind) -> Vec<Value> {
    let list = world.sh(&format!("konfidence get {} -A -o json", kind.plural_noun));
    serde_json::from_str::<Value>(&list).unwrap()["items"].as_array().unwrap().clone()
}

fn is_explained(world: &World, kind: &catalogue::Kind, object: &Value) {
    let (name, noun) = (text(&object["metadata"]["name"]), &kind.noun);
    let namespace = object["metadata"]["namespace"].as_str().unwrap_or("default");
    assert!(world.sh(&format!("konfidence get {noun}/{name} -n {namespace}")).contains(name));
    let explained = world.sh(&format!("konfidence explain {noun}/{name} -n {namespace} -o json"));
    let fact: Value = serde_json::from_str(&explained).unwrap();
    let says_more = ["facts", "details", "reason"].iter().any(|member| !fact[member].is_null());
    assert!(says_more && explained.contains(name) && !explained.contains("incomplete"), "{noun}: {explained}");
    run(&mut world.command(&format!("konfidence explain {noun}/absent"))).fails(4, &["absent"]);
}

/// Takes a vector, a Preparation and a run through their approvals.
fn the_same_verbs_steer_every_domain(world: &World) {
    let ends_with = |script: &str, part: &str| {
        let output = world.sh(script);
        assert!(output.trim_end().lines().last().unwrap().contains(part), "{script}: {output}");
    };
    ends_with(
        "konfidence -n bakery publish menu 1.0.0
        kubectl -n bakery wait --for=create vectorpromotion/dev-to-prod-1 --timeout=2m
        konfidence -n bakery approve promotion/dev-to-prod-1 --wait --timeout 20m",
        "succeeded",
    );

    world.until_entry("till-staging", 1, "deploymentRecord");
    let ada = "--as ada --as-group head-bakers";
    run(&mut world.command("konfidence promote order/till-prod r9"))
        .fails(4, &["no Preparation r9: its newest are r1"]);
    let late = run(&mut world.command("konfidence promote order/till-prod r1 --wait --timeout 1s"));
    assert!(late.code == Some(5) && late.stderr.contains("explain preparation/till-prod-r1-"), "{}", late.stderr);
    ends_with(&format!("konfidence reject preparation/till-prod-r1 --reason stale -o name {ada}"), "approval.delivery");
    ends_with(&format!("konfidence approve preparation/till-prod-r1 --wait=20m {ada}"), "is deployed");

    world.sh(
        "konfidence suspend plan/ovens; konfidence resume plan/ovens; konfidence upgrade start ovens --name monday",
    );
    let approved = world.sh("kubectl wait upgraderun/monday --for=jsonpath='{.status.snapshotHash}' --timeout=2m >&2
        konfidence approve run/monday --group factory -m baked --wait --timeout 20m -o json");
    assert_eq!(serde_json::from_str::<Value>(&approved).unwrap()["status"]["state"], "Completed");
}
