//! The record of the last run, deletion and retention (sections 15 and 16).

use crate::upgrade::fixture::*;

#[test]
fn u77_u78_a_deleted_run_is_cancelled_and_recorded() {
    let order = ["status run r", "status plan ovens", "delete map r-resource-snapshot", "patch run r"];
    for crash in 0..order.len() {
        let (shop, run) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
        run.delete();
        shop.crash_at(order[crash]).pass();
        assert_eq!(shop.writes(), order[crash..]);
        let record = json!({
            "name": "r", "finishedAt": stamp("12:00"),
            "result": "Cancelled", "reason": "RunCancelled", "message": "Run deleted while in progress",
        });
        assert_eq!((shop.plan().status("lastRun"), run.exists()), (record, false));
    }
}

#[test]
fn u77_cancelled_previews_and_superseded_runs_do_not_count() {
    let (shop, old) = rolling(json!([{}]), "a1");
    shop.oven("a1").set("/metadata/labels/tier", "z");
    shop.hourly();
    shop.pass_at("13:00");
    for run in [old, shop.preview("z")] {
        run.terminate();
        shop.pass_at("13:01");
        assert_eq!(run.state(), "Cancelled/RunCancelled");
        assert_eq!(shop.plan().status("lastRun/name"), "ovens-20260601-1300");
    }
}

#[test]
fn u77_u79_the_latest_result_outlives_its_run() {
    let (shop, _) = rolling(json!([{}]), "");
    shop.clock.set(at("12:01"));
    let [latest, _] = ["c", "b"].map(|name| shop.begin(name));
    latest.delete();
    shop.pass();
    assert_eq!(shop.writes(), ["delete map c-resource-snapshot", "patch run c"]);
    assert_eq!(shop.plan().status("lastRun/name"), "c");
}

#[test]
fn u79_u80_runs_go_with_their_plan() {
    let (shop, run) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
    shop.plan().terminate();
    shop.finish("a1");
    assert_eq!(run.state(), "InProgress/PlanNotFound");
    shop.snapshot(&run).delete();
    shop.plan().set("/metadata/finalizers", json!([]));
    assert!(shop.try_pass().unwrap().gone);
    assert_eq!([shop.runs(), shop.started()], ["", "a1"]);
}

#[test]
fn u81_manual_runs_and_100_scheduled_ones_are_kept() {
    let (shop, manual) = rolling(json!([{}]), "");
    let finished = merged(manual.at(""), json!({"metadata": {"annotations": null}}));
    for minute in 0..101 {
        let time = format!("{}:{:02}", 13 + minute / 60, minute % 60);
        shop.clock.set(at(&time));
        shop.scheduled(&time.replace(':', "")).create(finished.clone()).annotate("trigger-time", &stamp(&time));
    }
    shop.pass();
    assert_eq!(shop.requests(&["delete"]), ["delete run ovens-20260601-1300"]);
}

#[test]
fn u96_each_limit_keeps_the_newest_of_its_runs() {
    let shop = bakery(json!([{}]), "");
    shop.plan().set("/spec", json!({"successfulRunsHistoryLimit": 1, "failedRunsHistoryLimit": 0}));
    shop.begin("z");
    shop.clock.set(at("12:01"));
    shop.begin("b");
    shop.add_oven("a1").versions("v1", "v2").fails();
    shop.begin("failed");
    assert_eq!((shop.runs().as_str(), shop.plan().status("lastRun/name")), ("b", json!("failed")));
}

#[test]
fn u96_a_superseded_run_stays_while_its_successor_works() {
    let (shop, _) = rolling(json!([{"approval": "Before"}]), "a1");
    shop.plan().set("/spec/failedRunsHistoryLimit", 0);
    shop.hourly();
    shop.pass_at("13:00");
    assert_eq!(shop.runs(), "ovens-20260601-1300 r");
    shop.pass_at("14:00");
    assert_eq!(shop.runs(), "ovens-20260601-1300 ovens-20260601-1400");
    shop.finish("a1");
    assert_eq!(shop.runs(), "ovens-20260601-1400");
}

#[test]
fn u96_a_limit_keeps_the_runs_of_manifests() {
    let owner = |operation, field: &str| json!({"managedFields": [{"manager": "agent", "operation": operation, "fieldsV1": {"f:spec": {field: {}}}}]});
    for (metadata, kept) in [
        (json!({"annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}"}}), "r"),
        (json!({"annotations": {"meta.helm.sh/release-name": "ovens"}}), "r"),
        (owner("Apply", "f:upgradePlanRef"), "r"),
        (owner("Apply", "f:suspend"), ""),
        (owner("Update", "f:upgradePlanRef"), ""),
    ] {
        let shop = bakery(json!([{}]), "");
        shop.plan().set("/spec/successfulRunsHistoryLimit", 0);
        shop.add_run("r").set("/metadata", metadata.clone());
        shop.pass();
        assert_eq!(shop.runs(), kept, "{metadata}");
    }
}
