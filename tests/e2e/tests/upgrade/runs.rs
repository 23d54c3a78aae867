//! Runs from their creation to their end, as a user sees them.

use e2e::until;
use k8s_openapi::api::events::v1::Event;
use konfidence_sdk::store::{ObjectStore, Query};
use konfidence_sdk_sim::kratix::{ATTEMPTS, HEALTH, PAUSED as PAUSE};
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{UpgradePlan, UpgradeRun};
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use real_apiserver::tools;
use serde_json::{Value, json};
use tokio::process::Command;

use crate::fleet::{Fleet, PAUSED, PLAN, RUN};

/// Returns the events of a run as `TYPE REASON MESSAGE`, oldest first.
async fn events(fleet: &Fleet, run: &UpgradeRun) -> Vec<String> {
    let mut events = fleet.admin.list(&Query::<Event>::within("default")).await.unwrap().items;
    events.retain(|event| event.regarding.as_ref().unwrap().uid == run.uid());
    events.sort_by_key(|event| event.event_time.clone());
    events.iter().map(|it| [&it.type_, &it.reason, &it.note].map(|text| text.as_deref().unwrap()).join(" ")).collect()
}

/// Returns the lines of `kubectl describe` with single spaces; `None` without kubectl.
async fn describe(fleet: &Fleet) -> Option<Vec<String>> {
    let flag = fleet.server.kubectl_flag.as_ref().unwrap();
    let home = tempfile::tempdir().unwrap();
    if !tools::has(&["kubectl"], "the description of a run") {
        return None;
    }
    let mut kubectl = Command::from(tools::command("kubectl"));
    kubectl.env_remove("KUBECONFIG").env("HOME", home.path()).args([flag, "describe", "upgraderun", RUN]);
    let output = kubectl.output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    Some(text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect())
}

pub(crate) async fn u68_u73_a_failure_in_dev_leaves_staging_untouched(fleet: &Fleet) {
    const EVENTS: [&str; 4] = [
        r#"Normal GroupInProgress Group "dev": 0/3 resources upgraded to v2"#,
        "Warning ResourceUpgradeFailed Resource east/dev-2 failed to upgrade to v2: the door is stuck",
        r#"Normal GroupInProgress Group "dev": 1/3 resources upgraded to v2"#,
        "Warning UpgradeRunFailed 2/5 resources upgraded to v2",
    ];
    let _controller = fleet.controller(None).await;
    fleet.oven("east/dev-2", &[(ATTEMPTS, "0s fails: the door is stuck"), (PAUSE, "true")]).await;
    for oven in ["east/dev-1", "east/dev-3", "east/staging-1", "west/staging-2"] {
        fleet.oven(oven, PAUSED).await;
    }
    let staging = fleet.all::<ResourceBinding>().await.split_off(3);
    fleet.plan(json!({})).await;
    fleet.run(None).await;
    let run = fleet.await_run("InProgress/InFlight").await;
    let ovens = Api::<ResourceBinding>::namespaced(fleet.server.admin.clone(), "east");
    for (reported, oven) in [(1, "dev-2"), (2, "dev-1"), (3, "dev-3")] {
        until("the last result is reported", async || events(fleet, &run).await.len() >= reported).await;
        // kubectl orders events by whole seconds.
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        let release = Patch::Merge(json!({"metadata": {"annotations": {PAUSE: null}}}));
        ovens.patch(oven, &PatchParams::default(), &release).await.unwrap();
    }

    let run = fleet.await_run("Failed/ResourceUpgradeFailed").await;
    let status = run.status.as_ref().unwrap();
    let counts = status.rollout_groups.iter().map(|it| (&*it.name, [it.total, it.succeeded, it.failed, it.skipped]));
    assert_eq!(counts.collect::<Vec<_>>(), [("dev", [3, 2, 1, 0]), ("staging", [2, 0, 0, 0])]);
    assert_eq!((status.completed_resources, status.total_resources), (Some(2), Some(5)));
    let conditions = status.conditions.iter().map(|it| [&*it.type_, &it.status, &it.reason, &it.message].join(" "));
    let expected = [
        r#"PlanResolved True PlanFound UpgradePlan "ovens" found"#,
        r#"TargetRevisionReady True PromiseRevisionReady PromiseRevision for promise "oven" version "v2" is ready"#,
        r#"Ready False ResourceUpgradeFailed 1 resource(s) failed to upgrade in rollout group "dev""#,
        r#"RunSucceeded False ResourceUpgradeFailed 1 resource(s) failed to upgrade in rollout group "dev""#,
        r#"Stalled True ResourceUpgradeFailed 1 resource(s) failed to upgrade in rollout group "dev""#,
    ];
    assert_eq!(conditions.collect::<Vec<_>>(), expected);
    assert_eq!(events(fleet, &run).await, EVENTS);
    assert_eq!(fleet.plan_status("/lastRun/result").await, "Failed");
    assert_eq!(fleet.all::<ResourceBinding>().await[3..], staging);

    let Some(lines) = describe(fleet).await else { return };
    let metadata =
        ["platform.syntasso.io/upgraderun", "Block Owner Deletion: true", "Controller: true", "Generation: 1"];
    for line in metadata.into_iter().chain(["Name: ovens-monday-resource-snapshot", "State: Failed", "Skipped: 0"]) {
        assert!(lines.iter().any(|it| it == line), "{line}: {lines:#?}");
    }
    let shown = lines.iter().filter_map(|line| line.split_once(" UpgradeRunController "));
    let without_age = |(head, note): (&str, &str)| format!("{} {note}", head.rsplit_once(' ').unwrap().0);
    assert_eq!(shown.map(without_age).collect::<Vec<_>>(), EVENTS, "{lines:#?}");
}

/// Creates two ovens whose workflows do not end, and a run that upgrades one at a time.
async fn stuck(fleet: &Fleet, suspend: Option<bool>) {
    fleet.oven("east/dev-1", PAUSED).await;
    fleet.oven("east/dev-2", PAUSED).await;
    fleet.plan(json!({"maxConcurrent": 1})).await;
    fleet.run(suspend).await;
}

async fn await_first_start(fleet: &Fleet) {
    until("the first oven is started", async || fleet.versions().await == ["v2", "v1"]).await;
}

async fn await_clean_up(fleet: &Fleet) {
    until("the run is gone", async || fleet.all::<UpgradeRun>().await.is_empty()).await;
    assert_eq!(fleet.snapshots().await, []);
    assert_eq!(fleet.versions().await, ["v2", "v1"]);
}

pub(crate) async fn u54_u78_a_preview_is_resumed_and_cancelled(fleet: &Fleet) {
    let _controller = fleet.controller(None).await;
    stuck(fleet, Some(true)).await;
    fleet.await_run("Pending/Suspended").await;
    let listed: Value = serde_json::from_str(&fleet.snapshots().await[0].data.as_ref().unwrap()["resources"]).unwrap();
    let dev = ["dev-1", "dev-2"]
        .map(|name| json!({"namespace": "east", "name": name, "lastAppliedVersion": "v1", "specVersion": "v1"}));
    assert_eq!(listed, json!({"groups": [{"name": "dev", "resources": dev}, {"name": "staging", "resources": []}]}));
    fleet.wire.rest().await;
    assert_eq!(fleet.versions().await, ["v1", "v1"]);

    fleet.change::<UpgradeRun>(RUN, json!({"spec": {"suspend": false}})).await;
    await_first_start(fleet).await;
    fleet.delete_all(Query::<UpgradeRun>::all()).await;
    await_clean_up(fleet).await;
    assert_eq!(fleet.plan_status("/lastRun/reason").await, "RunCancelled");
}

pub(crate) async fn u80_runs_and_snapshots_go_with_their_plan(fleet: &Fleet) {
    let _controller = fleet.controller(None).await;
    stuck(fleet, None).await;
    await_first_start(fleet).await;
    fleet.delete_all(Query::<UpgradePlan>::all()).await;
    await_clean_up(fleet).await;
}

pub(crate) async fn u69_an_unhealthy_resource_stops_the_run(fleet: &Fleet) {
    let _controller = fleet.controller(None).await;
    fleet.oven("east/dev-1", &[(HEALTH, "1s healthy")]).await;
    fleet.oven("east/dev-2", &[(HEALTH, "1s unhealthy: it stays cold")]).await;
    fleet.oven("east/dev-3", &[]).await;
    fleet.plan(json!({"maxConcurrent": 1, "successCriteria": "healthCheck"})).await;
    fleet.run(None).await;
    let run = fleet.await_run("Failed/HealthCheckFailed").await;
    let last = [
        "Warning HealthCheckFailed Resource east/dev-2 failed its health checks at v2: it stays cold",
        "Warning UpgradeRunFailed 1/3 resources upgraded to v2",
    ];
    assert_eq!(events(fleet, &run).await[2..], last);
    assert_eq!(fleet.versions().await, ["v2", "v2", "v1"]);
}

pub(crate) async fn u8_a_restored_run_starts_nothing(fleet: &Fleet) {
    let controller = fleet.controller(None).await;
    stuck(fleet, None).await;
    await_first_start(fleet).await;
    controller.stop().await;
    let mut run = fleet.api::<UpgradeRun>().get(RUN).await.unwrap();
    let mut plan = fleet.api::<UpgradePlan>().get(PLAN).await.unwrap();
    fleet.remove_runs().await;
    fleet.delete_all(Query::<UpgradePlan>::all()).await;
    for metadata in [&mut plan.metadata, &mut run.metadata] {
        (metadata.uid, metadata.resource_version, metadata.owner_references) = (None, None, None);
    }
    // Without the limit, a run that went on would start the second oven.
    plan.spec.rollout_groups[0].max_concurrent = None;
    fleet.admin.create(&plan).await.unwrap();
    fleet.admin.create(&run).await.unwrap();

    let _controller = fleet.controller(None).await;
    fleet.await_run("Cancelled/RunRestored").await;
    assert_eq!(fleet.versions().await, ["v2", "v1"]);
}
