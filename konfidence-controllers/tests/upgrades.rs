//! Tests of the upgrade controller on the embedded server, in virtual time. The tests themselves act as Kratix.

#![allow(clippy::unwrap_used, reason = "clippy knows tests by their attribute only")]

use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::cluster::{Cluster, Fault, MANAGED, PROJECT, rest};
use http::StatusCode;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_controllers::metrics::Metrics;
use konfidence_kube::process::Controller;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::types::kratix::ResourceBinding;
use konfidence_sdk::types::upgrade::{
    RolloutGroup, RunState, UpgradeCondition, UpgradePlan, UpgradePlanSpec, UpgradeRun, UpgradeRunSpec, annotation,
};
use konfidence_sdk::types::{VectorTemplate, crds};
use konfidence_sdk::upgrade::{UpgradeSettings, Upgrades};
use konfidence_sdk_sim::kratix;
use kube::{CustomResourceExt, ResourceExt};
use serde_json::json;
use tokio::time::sleep;

fn upgrades() -> Upgrades {
    Upgrades { settings: UpgradeSettings { namespace: MANAGED.into(), ..UpgradeSettings::default() } }
}

/// Returns a cluster with ovens at `v1`, the plan `ovens` to `v2`, and its run `monday`.
async fn fleet(ovens: usize) -> Cluster {
    let cluster = Cluster::with_crds([crds::all(), kratix::definitions()].concat()).await;
    cluster.create(&kratix::revision("oven", "v2")).await;
    for oven in 0..ovens {
        cluster.create(&kratix::binding(PROJECT, &format!("oven-{oven}"), "oven", "v1")).await;
        apply(&cluster, oven, "v1").await;
    }
    let spec = UpgradePlanSpec::new("oven", ["v1"], "v2", [RolloutGroup::rest("all")]);
    cluster.create(&UpgradePlan::new("ovens", spec)).await;
    cluster.create(&UpgradeRun::new("monday", UpgradeRunSpec::new("ovens"))).await;
    cluster
}

async fn apply(cluster: &Cluster, oven: usize, version: &str) {
    let status = json!({"status": {"lastAppliedVersion": version}});
    cluster.change_status::<ResourceBinding>(PROJECT, &format!("oven-{oven}"), status).await;
}

async fn version(cluster: &Cluster) -> String {
    cluster.get::<ResourceBinding>(PROJECT, "oven-0").await.spec.version.clone()
}

#[tokio::test(start_paused = true)]
async fn u86_results_are_counted_once_a_second() {
    let cluster = fleet(50).await;
    let _running = cluster.run(|process| process.with(upgrades()));
    rest().await;
    cluster.calls();
    // Another result arrives during each status write, and that write itself wakes the plan.
    cluster.inject(|call| (call.resource == "upgraderuns/status").then_some(Fault::Slow(Duration::from_millis(120))));
    for oven in 0..50 {
        apply(&cluster, oven, "v2").await;
        sleep(Duration::from_millis(100)).await;
    }
    rest().await;
    assert_eq!(cluster.get::<UpgradeRun>("", "monday").await.state(), Some(RunState::Completed));
    assert_eq!(cluster.writes().iter().filter(|write| write.contains("upgraderuns/status")).count(), 6);
}

#[tokio::test(start_paused = true)]
async fn u22_u84_odd_fields_stop_nothing_and_are_not_cached() {
    let cluster = fleet(1).await;
    let deep = (0..105).fold(json!("crumb"), |inner, _| json!([inner]));
    let odd = json!({"metadata": {"annotations": {"bakery.example/note": "crumb"}}, "spec": {"recipe": deep}});
    let stored = cluster.change::<ResourceBinding>(PROJECT, "oven-0", odd).await;
    assert!(stored.spec.other.contains_key("recipe"));
    let odd = json!({"status": {"crumb": 1, "conditions": [{"type": "Swept", "status": "True", "message": "crumb"}]}});
    cluster.change_status::<ResourceBinding>(PROJECT, "oven-0", odd).await;
    let cached = Arc::new(Mutex::new(None));
    let controller = Controller::new(upgrades()).on_change::<ResourceBinding>({
        let cached = cached.clone();
        move |change| cached.lock().unwrap().clone_from(&change.after)
    });
    let _running = cluster.run(|process| process.with(controller));
    rest().await;
    let cached = cached.lock().unwrap().take().unwrap().unwrap();
    assert_eq!(cached.annotations().keys().collect::<Vec<_>>(), [annotation::ACTED, annotation::STARTED_BY]);
    assert!(cached.spec.other.is_empty());
    assert_eq!(json!(cached.status), json!({"lastAppliedVersion": "v1"}));
}

#[tokio::test(start_paused = true)]
async fn u106_a_missing_definition_stops_its_own_domain_only() {
    for (missing, promotions, oven) in [(UpgradeRun::crd_name(), 1, "v1"), (VectorTemplate::crd_name(), 0, "v2")] {
        let cluster = fleet(1).await;
        cluster.flow().await;
        cluster.assemble("menu:1").await;
        cluster.delete::<CustomResourceDefinition>("", missing).await;
        let running = cluster.run(|process| process.with(upgrades()).with(Promotions::default()));
        rest().await;
        assert_eq!(
            (cluster.states().await, &*version(&cluster).await),
            (vec!["Succeeded".to_owned(); promotions], oven)
        );
        let remedy = format!("{missing} is not installed: install it (`konfidence crds | kubectl apply -f -`)");
        assert!(running.health.is_ready().1.contains(&remedy), "{:?}", running.health.is_ready());
    }
}

#[tokio::test(start_paused = true)]
async fn u85_a_missing_role_is_reported_and_blocks_no_deletion() {
    let cluster = fleet(1).await;
    cluster.inject(|call| (call.resource == "configmaps").then_some(Fault::Refused(StatusCode::FORBIDDEN)));
    let _running = cluster.run(|process| process.with(upgrades()));
    rest().await;
    let run = cluster.get::<UpgradeRun>("", "monday").await;
    assert_eq!(run.condition(UpgradeCondition::Waiting).map(|it| &*it.reason), Some("WriteRefused"));
    cluster.delete::<UpgradeRun>("", "monday").await;
    rest().await;
    assert_eq!(cluster.find::<UpgradeRun>("", "monday").await, None);
}

/// Returns the samples of the domain that are not zero, without buckets.
fn samples(metrics: &Metrics) -> Vec<String> {
    let text = metrics.text().unwrap();
    let own = text.lines().filter_map(|line| line.strip_prefix("konfidence_upgrade_"));
    let own = own.filter(|line| !line.ends_with(" 0") && !line.ends_with(" 0.0") && !line.contains("_bucket"));
    let mut samples: Vec<_> = own.map(|line| line.replace('"', "")).collect();
    samples.sort();
    samples
}

#[tokio::test(start_paused = true)]
async fn metrics_follow_a_scheduled_run() {
    let (cluster, metrics) = (fleet(3).await, Metrics::default());
    cluster.delete::<UpgradeRun>("", "monday").await;
    let policy = json!({"spec": {"upgradeExecutionPolicy": {"executeAt": "2026-03-01T12:01"}}});
    cluster.change::<UpgradePlan>("", "ovens", policy).await;
    cluster.inject(|call| (call.name == "oven-2").then_some(Fault::Refused(StatusCode::FORBIDDEN)));
    let _running = cluster.run(|process| process.with(metrics.instrument_upgrades(upgrades())));
    sleep(Duration::from_secs(70)).await;
    apply(&cluster, 0, "v2").await;
    rest().await;
    let patches = [
        "binding_patches_total{action=fence,result=refused} 1",
        "binding_patches_total{action=start,result=done} 2",
        "binding_patches_total{action=start,result=refused} 1",
    ];
    let under_way = [
        "resources{outcome=pending} 2",
        "resources{outcome=succeeded} 1",
        "runs_waiting{reason=StartRefused} 1",
        "runs{state=InProgress} 1",
        "triggers_total 1",
    ];
    assert_eq!(samples(&metrics), [&patches[..], &under_way].concat());

    apply(&cluster, 1, "v2").await;
    rest().await;
    apply(&cluster, 2, "v2").await;
    rest().await;
    let ended = [
        "run_duration_seconds_count{reason=RunCompleted} 1",
        "run_duration_seconds_sum{reason=RunCompleted} 30.0",
        "runs{state=Completed} 1",
        "triggers_total 1",
    ];
    assert_eq!(samples(&metrics), [&patches[..], &ended].concat());
}
