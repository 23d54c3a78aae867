//! The health of a stage, and its history.

use konfidence_types::pipeline::argocd::Application;
use konfidence_types::pipeline::{Cluster, EndReason};
use serde_json::{Value, json};

use super::world::{World, after};
use crate::ProbeError;

fn deploying() -> World {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world
}

/// Returns the counts of healthy, progressing, degraded and held Clusters.
fn counts(world: &World) -> [i32; 4] {
    let counts = world.status("dev").clusters.unwrap();
    [counts.healthy, counts.progressing, counts.degraded, counts.held]
}

#[test]
fn k80_a_cluster_has_the_state_of_the_first_row_that_applies() {
    let mut world = deploying();
    let status = |status: Value| Value::from_iter([("status", status)]);
    let error = |type_: &str| json!([{"type": type_, "message": "no such host"}]);
    let (other, failed) =
        (json!({"revision": "sha256:old"}), json!({"phase": "Failed", "message": "invalid Deployment"}));
    for (health, more, reason, part) in [
        ("Degraded", status(json!({"operationState": {"phase": "Terminating"}})), "Progressing", ""),
        ("Degraded", status(json!({"sync": {"status": "OutOfSync"}})), "Progressing", "it is OutOfSync and Degraded"),
        ("Degraded", json!({}), "Degraded", "workloads are degraded"),
        // From here on, the entry has been healthy.
        ("Healthy", json!({}), "", ""),
        ("Suspended", json!({}), "Progressing", "it is Synced and Suspended"),
        ("Missing", json!({}), "Progressing", "it is Synced and Missing"),
        ("Healthy", status(json!({"conditions": error("SharedResourceWarning")})), "Degraded", "own targetNamespace"),
        ("Healthy", status(json!({"conditions": error("InvalidSpecError")})), "Rejected", "no such host"),
        (
            "Healthy",
            status(json!({"sync": {"comparedTo": {"source": {"targetRevision": "sha256:old"}}}})),
            "Progressing",
            "",
        ),
        ("Degraded", status(json!({"sync": {"comparedTo": {"destination": {"namespace": "old"}}}})), "Progressing", ""),
        ("Healthy", json!({"operation": {"sync": {}}}), "Progressing", ""),
        ("Healthy", status(json!({"operationState": {"phase": "Running"}})), "Progressing", ""),
        ("Degraded", status(json!({"operationState": {"phase": "Running"}})), "Degraded", ""),
        ("Healthy", status(json!({"operationState": failed})), "Degraded", "invalid Deployment"),
        ("Healthy", status(json!({"operationState": {"phase": "Error", "syncResult": other}})), "", ""),
        ("Healthy", status(json!({"sync": other})), "Progressing", ""),
        ("Degraded", status(json!({"sync": {"status": "OutOfSync"}})), "Degraded", ""),
        (
            "Healthy",
            status(json!({"sync": {"status": "Unknown"}, "conditions": error("ComparisonError")})),
            "Progressing",
            "no such host",
        ),
    ] {
        world.argo_writes("dev", "here", health, &more);
        world.settle();
        let found = world.status("dev").targets.pop().map(|mut target| target.conditions.remove(0));
        let (found, message) = found.map(|it| (it.reason, it.message)).unwrap_or_default();
        assert!(found == reason && message.contains(part), "{health} {more}: {found}: {message}");
    }
}

#[test]
fn k57_k58_k60_the_old_health_does_not_count_for_a_new_entry() {
    let mut world = deploying();
    world.assert("dev", "Ready=Unknown/Deploying", "Cluster here");
    world.healthy("dev");
    world.assert("dev", "Ready=True/Deployed", "");
    world.wait(10);
    world.change();
    world.assert("dev", "Ready=Unknown/Deploying", "");
    let status = world.status("dev");
    let [new, old] = &status.history[..] else { panic!() };
    assert!(new.is_open() && new.healthy_time.is_none() && old.ended(EndReason::Superseded));
    assert_eq!(old.ended_time.as_ref().unwrap().0, world.now());
    assert_eq!(status.deployed_preparation_name, Some(world.name("dev", 2)));
}

#[test]
fn k54_k55_i6_a_pause_neither_ends_a_soak_nor_counts() {
    let mut world = World::with_soak(100);
    world.healthy("dev");
    world.wait(40);
    world.argo("dev", "Progressing");
    world.wait(300);
    world.assert("prod", "UpstreamDeployed=False/Soaking", "soak paused since 2026-03-02T05:00:40Z");
    world.assert("dev", "Ready=True/Deployed", "paused");
    world.healthy("dev");
    world.assert("prod", "UpstreamDeployed=False/Soaking", "soak ends 2026-03-02T05:06:40Z");
    world.wait(50);
    world.argo("dev", "Progressing");
    world.wait(301);
    world.healthy("dev");
    world.assert("prod", "UpstreamDeployed=False/Soaking", "soak ends 2026-03-02T05:13:11Z");
    assert_eq!((world.entry("dev").longest_healthy_seconds, world.status("dev").history.len()), (Some(90), 1));
    world.stage("prod", after(&[("dev", 90)]));
    assert_eq!(world.deployed("prod"), Some(2));
}

#[test]
fn k55_the_pauses_of_a_soak_are_added_up() {
    let mut world = World::with_soak(100);
    for end in ["05:01:40Z", "05:04:10Z", "05:06:40Z", "05:09:40Z", "05:12:10Z"] {
        world.healthy("dev");
        world.assert("prod", "UpstreamDeployed=False/Soaking", end);
        world.wait(10);
        world.argo("dev", "Progressing");
        world.wait(150);
    }
}

#[test]
fn k56_k59_a_recovery_is_a_new_entry_with_its_own_record() {
    let mut world = deploying();
    world.events.take();
    world.argo("dev", "Degraded");
    world.assert("dev", "Ready=False/DeploymentFailed", "is degraded");
    world.wait(5);
    world.healthy("dev");
    let [new, old] = &world.status("dev").history[..] else { panic!() };
    assert!(old.ended(EndReason::Degraded) && old.healthy_time.is_none() && old.deployment_record.is_none());
    assert_eq!((&new.promotion_record, new.started_time.0), (&old.promotion_record, world.now()));
    assert!(new.healthy_time == Some(new.started_time.clone()) && new.deployment_record.is_some());
    assert_eq!(world.events_of("dev"), ["DeploymentDegraded", "DeploymentRecovered"]);
    world.forge("dev", |status| status.history.resize(16, old.clone()));
    world.argo("dev", "Degraded");
    world.change();
    let history = world.status("dev").history;
    assert!(history.len() == 16 && history[1].ended(EndReason::Degraded));
}

#[test]
fn k51_k52_every_ready_cluster_has_to_be_healthy() {
    let mut world = deploying();
    world.cluster("north", "https://north.example");
    world.healthy("dev");
    assert_eq!((counts(&world), world.entry("dev").healthy_time), ([1, 1, 0, 0], None));

    *world.outside.outage.lock().unwrap() = Some(ProbeError::Unreachable("timeout".into()));
    (0..4).for_each(|_| world.wait(30));
    world.assert("dev", "Ready=True/Deployed", "Cluster north: it is not Ready");
    assert_eq!((counts(&world), world.applications("dev").len()), ([1, 0, 0, 1], 2));

    *world.outside.outage.lock().unwrap() = None;
    world.wait(30);
    world.argo_writes("dev", "north", "Degraded", &json!({}));
    world.settle();
    assert!(counts(&world) == [1, 0, 1, 0] && world.entry("dev").ended(EndReason::Degraded));
}

#[test]
fn k51_k60_two_clusters_of_one_server_hold_the_stage() {
    let mut world = deploying();
    world
        .apply::<Cluster>("twin", json!({"metadata": {"labels": {"use": "yes"}}, "spec": {"connection": "InCluster"}}));
    world.healthy("dev");
    world.assert("dev", "Ready=False/DeploymentFailed", "Cluster twin: Cluster here has the same server");
    assert!(
        world.entry("dev").healthy_time.is_none()
            && world.find::<Application>(&World::application("dev", "twin")).is_none()
    );
}
