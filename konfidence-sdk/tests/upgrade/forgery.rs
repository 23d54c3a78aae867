//! Snapshots, statuses and turns that another writer changed, and objects from a backup.

use crate::upgrade::fixture::*;

#[test]
fn u28_u103_a_missing_or_changed_snapshot_fails_the_run() {
    let forgeries: [fn(Handle); 6] = [
        |map| map.delete(),
        |map| _ = map.recreate(json!({"immutable": false})),
        |map| _ = map.set("/metadata/ownerReferences", json!([])),
        |map| _ = map.recreate(json!({})).annotate("shards", "4000000000"),
        |map| rewrite(map, "resources", "a2", "z1"),
        |map| rewrite(map, "plan", "v2", "v3"),
    ];
    for (row, forge) in forgeries.into_iter().enumerate() {
        for prepare in [previewed, rolling] {
            let (shop, run) = prepare(json!([{"maxConcurrent": 1}]), "a1 a2 z1");
            forge(shop.snapshot(&run));
            shop.finish("a1");
            let result = r#"False/SnapshotMissing: Resource snapshot of run "r" is missing or changed"#;
            assert_eq!([run.condition("RunSucceeded"), run.counts(0)], [result, ""], "row {row}");
            assert_eq!(shop.requests(&["patch binding"]), NOTHING);
        }
    }
}

fn rewrite(map: Handle, key: &str, from: &str, to: &str) {
    let forged = text(&map.at("/data")[key]).replace(&format!("\"{from}\""), &format!("\"{to}\""));
    map.recreate(json!({"data": {key: forged}}));
}

#[test]
fn u28_a_planted_snapshot_is_replaced() {
    let shop = bakery(json!([{}]), "a1 z1");
    let run = shop.add_run("r");
    let shop = shop.crash_at("status run");
    rewrite(shop.snapshot(&run), "resources", "a1", "z1");
    shop.pass();
    assert_eq!(shop.started(), "a1");
}

#[test]
fn u28_a_foreign_config_map_blocks_one_run_and_stays() {
    let shop = bakery(json!([{}]), "a1");
    let run = shop.add_run("r");
    let labels = json!({"platform.syntasso.io/upgrade-run-uid": run.uid()});
    let foreign = shop.snapshot(&run).create(json!({"metadata": {"labels": labels}}));
    assert_eq!(shop.begin("s").state(), "InProgress/InFlight");
    assert_has(&run.condition("Waiting"), &["True/SnapshotNameTaken", "r-resource-snapshot"]);
    run.delete();
    shop.pass();
    assert!(foreign.exists() && !run.exists());
}

#[test]
fn u28_u78_names_in_the_status_are_never_followed() {
    let (shop, run) = previewed(json!([{}]), "a1");
    let recipes = shop.map("recipes").create(json!({}));
    run.set("/status/resourceListRefs/0/name", "recipes");
    shop.new_controller().pass();
    run.delete();
    shop.pass();
    assert_eq!((shop.started().as_str(), recipes.exists(), run.exists()), ("a1", true, false));
}

#[test]
fn u111_a_contradictory_status_stops_its_run() {
    let (first, noon) = ("/status/rolloutGroups/0", stamp("12:00"));
    let done = |name, total| json!({"name": name, "total": total, "succeeded": total, "finishedAt": noon});
    for (place, patch) in [
        (first, json!({"total": 0})),
        (first, json!({"name": "b"})),
        (first, json!({"failed": -1})),
        (first, json!({"succeeded": i64::MAX, "skipped": i64::MAX})),
        (first, json!({"failed": 2, "finishedAt": noon})),
        ("/status", json!({"completedResources": 2, "rolloutGroups": [done("a", 2), {"name": "b", "total": 1}]})),
        ("/status", json!({"totalResources": 2})),
        ("/status/rolloutGroups/1", json!({"skipped": 1})),
        ("/status", json!({"rolloutGroups": []})),
        ("/status", json!({"snapshotHash": null})),
    ] {
        let (shop, run) = rolling(json!([{"maxConcurrent": 1}, {}]), "a1 a2 b1");
        run.set(place, patch.clone());
        shop.finish("a1");
        assert_eq!([run.state(), shop.started()], ["InProgress/StatusContradicts", "a1"], "{patch}");
        run.delete();
        shop.pass();
        assert!(!run.exists(), "{patch}");
    }
}

#[test]
fn u99_u111_a_forged_list_starts_nothing() {
    let (shop, run) = rolling(json!([{"maxConcurrent": 1}, {}]), "a1 a2 b1 z1");
    let list = json!(["a2", "b1", "z1"].map(|name| json!({"namespace": "shop", "name": name})));
    run.set("/status/rolloutGroups/0/starting", list);
    shop.pass();
    assert_eq!(shop.writes(), ["fence binding shop/a2", "status run r"]);
    assert_eq!(names(&run.group(0)["starting"]), "");
}

#[test]
fn u70_u111_the_run_in_progress_takes_a_forged_turn_back() {
    let (shop, run) = rolling(json!([{}]), "a1");
    let queued = shop.begin("q");
    for turn in [Value::Null, json!({"name": "r", "uid": "1"}), json!({"name": "q", "uid": queued.uid()})] {
        shop.plan().set("/status", json!({"turn": turn}));
        shop.pass();
        assert_eq!((shop.plan().status("turn/uid"), queued.state().as_str()), (json!(run.uid()), "Pending/Queued"));
    }
}

#[test]
fn u8_a_restored_run_affects_nothing_and_alarms_nobody() {
    for lost in [json!({}), json!({"status": null}), json!({"status": null, "metadata": {"ownerReferences": null}})] {
        let shop = bakery(json!([{"maxConcurrent": 1}]), "a1 a2");
        shop.hourly();
        shop.pass_at("13:00");
        let preview = shop.preview("p");
        shop.clock.set(at("13:01"));
        let restored = shop.scheduled("1300").recreate(lost);
        shop.finish("a1");
        assert_eq!(
            [restored.state(), preview.state(), shop.started()],
            ["Cancelled/RunRestored", "Pending/Suspended", "a1"]
        );
        assert!(shop.plan().status("lastRun").is_null());
        assert_eq!(shop.events("UpgradeRunFailed"), NOTHING);
        assert_eq!(["Ready", "Reconciling", "Stalled"].map(|type_| restored.condition(type_)), [""; 3]);
    }
}

#[test]
fn u108_a_future_stamp_does_not_stop_the_schedule() {
    for field in ["lastScheduledAt", "policyEffectiveFrom"] {
        let shop = bakery(json!([{}]), "");
        shop.hourly();
        shop.plan().set("/status", json!({field: stamp("12:15")}));
        shop.pass_at("12:10");
        assert_eq!(shop.writes(), NOTHING);
        let future = stamp("12-24T00:00");
        shop.plan().set("/status", json!({field: future, "lastRun": {"name": "z", "finishedAt": future}}));
        shop.pass();
        assert_eq!(shop.plan().status(field), stamp("12:10"));
        assert_one(&shop.events("StampInFuture"), &["Warning"]);
        shop.pass_at("13:00");
        assert_eq!(shop.plan().status("lastRun/name"), "ovens-20260601-1300");
    }
}

#[test]
fn u108_a_future_stamp_does_not_prolong_a_soak() {
    let (shop, run) = rolling(json!([{"waitAfter": "5m"}, {}]), "a1 b1");
    shop.finish("a1");
    run.set("/status/rolloutGroups/0/settledAt", "9999-01-01T00:00:00Z");
    shop.pass_at("12:01");
    assert_one(&shop.events("StampInFuture"), &["Warning"]);
    shop.pass_at("12:06");
    assert_eq!(shop.started(), "a1 b1");
}

#[test]
fn u111_a_status_cannot_close_a_group() {
    let rows: [(Value, Change, &str); 3] = [
        (json!({"approval": "Before"}), |_| (), "skipped"),
        (json!({}), |_| (), "succeeded"),
        (json!({}), |it| _ = it.oven("a1").fails(), "succeeded"),
    ];
    for (row, (group, change, claim)) in rows.into_iter().enumerate() {
        let (shop, run) = rolling(json!([group, {}]), "a1 b1");
        change(&shop);
        shop.pass();
        let completed = u8::from(claim == "succeeded");
        run.set("/status", json!({"state": "InProgress", "conditions": null, "completedResources": completed}));
        run.set("/status/rolloutGroups/0", json!({claim: 1, "failed": 0, "finishedAt": stamp("12:00")}));
        shop.new_controller().pass();
        assert_eq!(run.state(), "InProgress/StatusContradicts", "row {row}");
        assert_eq!(shop.writes().iter().find(|it| it.contains("binding")), None);
    }
}

#[test]
fn u111_a_status_cannot_shorten_a_soak() {
    for criteria in [None, Some("healthCheck")] {
        let (shop, run) = rolling(json!([{"waitAfter": "1h", "successCriteria": criteria}, {}]), "a1 b1");
        shop.clock.set(at("14:00"));
        shop.oven("a1").succeeds().health("True");
        shop.pass();
        run.set("/status/rolloutGroups/0/settledAt", stamp("12:30"));
        shop.pass();
        assert_eq!([run.state(), shop.started()], ["InProgress/StatusContradicts", "a1"]);
    }
}

#[test]
fn u111_an_erased_status_does_not_repeat_a_run() {
    for end in [Handle::succeeds, Handle::fails] {
        let (shop, run) = rolling(json!([{}]), "a1");
        end(&shop.oven("a1"));
        shop.pass();
        shop.add_oven("a2");
        run.set("", json!({"status": null}));
        shop.pass();
        assert_eq!([run.state(), shop.started()], ["/StatusContradicts", "a1"]);
    }
}

#[test]
fn u40_u111_a_tenant_of_a_closed_group_stops_nothing() {
    let (shop, _) = rolling(json!([{}, {"maxConcurrent": 1}]), "a1 b1 b2");
    shop.finish("a1");
    let traces = json!({"metadata": {"annotations": null}, "status": {"conditions": null}});
    shop.oven("a1").versions("v1", "v1").set("", traces);
    shop.finish("b1");
    assert_eq!(shop.started(), "b1 b2");
}

#[test]
fn u111_a_lost_or_copied_checkpoint_stops_nothing() {
    let (shop, run) = rolling(json!([{}, {}]), "a1 b1");
    shop.finish("a1");
    let metadata = json!({"annotations": run.at("/metadata/annotations")});
    let copy = shop.run("s").create(json!({"metadata": metadata, "spec": run.at("/spec")}));
    run.set("/metadata", json!({"annotations": null}));
    shop.finish("b1");
    assert_eq!([run.state(), copy.state()], ["Completed/RunCompleted"; 2]);
}
