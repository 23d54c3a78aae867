//! Membership and format of the resource snapshot (section 3).

use crate::upgrade::fixture::*;

#[test]
fn u6_selectors_have_their_kubernetes_meaning() {
    let fuel = |operator, values: &[&str]| json!([{"key": "fuel", "operator": operator, "values": values}]);
    for (selectors, entries) in [
        (Value::Null, ""),
        (json!({}), ""),
        (json!({"matchAll": false, "matchLabels": {}}), ""),
        (json!({"matchLabels": {"tier": "a", "fuel": "gas"}}), "a1"),
        (json!({"matchExpressions": fuel("In", &["gas", "coal"])}), "a1"),
        (json!({"matchExpressions": fuel("NotIn", &["gas"])}), "a2 b1"),
        (json!({"matchExpressions": fuel("Exists", &[])}), "a1 b1"),
        (json!({"matchExpressions": fuel("DoesNotExist", &[])}), "a2"),
        (json!({"matchExpressions": fuel("Exists", &[]), "matchLabels": {"tier": "b"}}), "b1"),
    ] {
        let shop = bakery(json!([{"selectors": selectors}]), "a1 a2 b1");
        shop.oven("a1").set("/metadata/labels/fuel", "gas");
        shop.oven("b1").set("/metadata/labels/fuel", "wood");
        assert_eq!(shop.entries(&shop.preview("r")), [entries], "{selectors}");
    }
}

#[test]
fn u21_u25_u55_the_snapshot_is_read_live_and_once() {
    let shop = bakery(json!([{}]), "a1");
    shop.freeze("binding");
    shop.add_oven("a2");
    let run = shop.preview("r");
    shop.heal();
    shop.add_oven("a3");
    shop.oven("a1").set("/metadata/labels/tier", "z");
    run.suspend(false);
    shop.pass();
    assert_eq!(shop.started(), "a1 a2");
}

#[test]
fn u22_only_bindings_on_the_upgrade_path_are_eligible() {
    let shop = bakery(json!([{}]), "a1");
    shop.plan().set("/spec/upgradePath/from", json!(["/v[012].*/"]));
    shop.add_oven("a2").versions("v1", "v2");
    shop.add_oven("a3").versions("v0", "v1");
    shop.add_oven("applied").versions("v2", "v2");
    shop.add_oven("away").versions("v1", "v3");
    shop.add_oven("ahead").versions("v3", "v1");
    shop.add_oven("a-deleted").terminate();
    shop.add_oven("a-mixer").set("/spec/promiseRef/name", "mixer");
    shop.add_oven("a-poser").set("/spec/resourceRef/namespace", "north");
    shop.add_oven("a-twin").set("/spec/resourceRef/name", "a1");
    shop.add_oven("a-number").set("/spec/version", 1);
    shop.add_oven("a-control").versions("v1\u{1b}", "v1");
    shop.add_oven("a-long-version").versions("v1", &"v1".repeat(65));
    shop.add_oven("a-long-name").set("/spec/resourceRef/name", "a".repeat(254));
    assert_eq!(shop.entries(&shop.preview("r")), ["a1 a2 a3"]);
}

#[test]
fn u23_u114_what_a_run_leaves_out_is_in_its_status() {
    let shop = bakery(json!([{}, {}, {}]), "a0 z1");
    shop.add_oven("a1").versions("v1", "latest");
    shop.add_oven("a2").versions("v2", "latest");
    shop.add_oven("a3").versions("not-set", "not-set");
    shop.add_oven("a4").versions("", "v1");
    shop.add_oven("a5").versions("", "v1").fails().set("/status/failedVersion", "v1");
    shop.add_oven("c1").versions("v0", "v0");
    let run = shop.begin("r");
    shop.finish("a0");
    let pin = "pin the bindings, and set resourceBindingVersionStrategy: pinned in Kratix' configuration";
    let reasons = [
        "True/BindingsIgnored: 1 selected by no group (shop/z1)",
        &format!("2 following latest (shop/a1, shop/a2): {pin}"),
        "1 without a version (shop/a3): add not-set to upgradePath.from",
        "1 whose first deployment failed (shop/a5): repair the request, or set spec.version of its binding",
        "1 not applied yet (shop/a4)",
        "1 not at a version of from (shop/c1)",
    ];
    assert_eq!([run.state(), run.condition("LeftOut")], ["Completed/RunCompleted", &reasons.join("; ")]);
    let empty = r#"True/NothingSelected: The selectors of "b" match no binding of promise "oven""#;
    assert_eq!(run.condition("EmptyGroups"), empty);
    assert_one(&shop.events("FloatingBindingsIgnored"), &[r#"Warning: 2 binding(s) of promise "oven" ignored"#, pin]);
    assert_one(&shop.events("UnversionedBindingsIgnored"), &["Warning: 1 binding(s)", "add not-set"]);
    assert_one(&shop.events("BindingsIgnored"), &["first deployment failed", "shop/a5"]);
}

#[test]
fn u114_long_names_displace_no_reason() {
    let shop = bakery(json!([{}]), &many(&"z".repeat(200), 9));
    shop.add_oven("a1").versions("v0", "v0");
    assert_has(&shop.preview("r").condition("LeftOut"), &["9 selected by no group (shop/zzz", "from (shop/a1)"]);
}

#[test]
fn u24_u25_groups_overlap_and_match_all_takes_the_rest() {
    let rest = json!({"selectors": {"matchAll": true}});
    let (shop, run) = previewed(json!([{}, rest, {}, rest]), "west/a1 east/a3 east/a2 c1 z1");
    assert_eq!(shop.entries(&run), ["a2 a3 a1", "c1 z1", "c1", ""]);
}

#[test]
fn u26_u29_u54_a_preview_stores_the_list_and_zero_counts() {
    let (shop, run) = previewed(json!([{"successCriteria": "healthCheck"}, {}]), "a1");
    let map = shop.map("r-resource-snapshot");
    let entry = json!({"namespace": "shop", "name": "a1", "lastAppliedVersion": "v1", "specVersion": "v1"});
    let groups = json!([{"name": "a", "resources": [entry]}, {"name": "b", "resources": []}]);
    assert_eq!(map.data("resources"), json!({"groups": groups}));
    assert_eq!(map.at("/immutable"), true);
    assert_eq!(map.at("/metadata/labels")["platform.syntasso.io/upgrade-run-uid"], run.uid());
    assert_eq!(map.at("/metadata/ownerReferences/0/uid"), run.uid());
    assert_eq!(map.data("plan")["uid"], shop.plan().uid());
    let status = json!({
        "state": "Pending", "totalResources": 1, "completedResources": 0,
        "resourceListRefs": [{"name": map.name}], "snapshotHash": map.annotation("snapshot-hash"),
        "rolloutGroups": [
            {"name": "a", "total": 1, "succeeded": 0, "failed": 0, "skipped": 0, "awaitingHealth": 0},
            {"name": "b", "total": 0, "succeeded": 0, "failed": 0, "skipped": 0},
        ],
    });
    assert_eq!(merged(run.at("/status"), json!({"conditions": null})), status);
    assert_eq!([run.state(), shop.started()], ["Pending/Suspended", ""]);
}

#[test]
fn u26_long_run_names_give_distinct_legal_names() {
    let shop = bakery(json!([{}]), "a1");
    let stem = "r".repeat(221);
    let [whole, one, two] = [".123456789", ".123456789a", ".123456789b"]
        .map(|end| names(&shop.preview(&format!("{stem}{end}")).status("resourceListRefs")).replace(&stem, ""));
    assert_eq!(whole, ".123456789-resource-snapshot");
    assert!(one != two && one.starts_with('-') && one.len() == "-01234567-resource-snapshot".len(), "{one} {two}");
}

#[test]
fn u27_a_large_snapshot_is_sharded() {
    let group = json!({"selectors": {"matchLabels": {"tier": "a"}}, "maxConcurrent": 1});
    let (shop, run) = previewed(vec![group; 25].into(), &many(&"a".repeat(250), 120));
    assert_eq!(shop.requests(&["create"]), ["create map r-resource-snapshot-2", "create map r-resource-snapshot"]);
    assert_eq!(names(&run.status("resourceListRefs")), "r-resource-snapshot r-resource-snapshot-2");
    let mut entries = 0;
    for map in ["r-resource-snapshot", "r-resource-snapshot-2"].map(|name| shop.map(name)) {
        assert_eq!(
            [map.annotation("shards"), map.annotation("snapshot-hash")],
            ["2".into(), run.status("snapshotHash")]
        );
        assert!(text(&map.at("/data/resources")).len() + text(&map.at("/data/plan")).len() <= 900 * 1024);
        entries += items(&map.data("resources")["groups"]).flat_map(|group| items(&group["resources"])).count();
    }
    assert_eq!(entries, 3000);
    let shop = shop.new_controller();
    shop.pass();
    assert_eq!(run.state(), "InProgress/InFlight");
    shop.map("r-resource-snapshot-2").delete();
    shop.pass();
    assert_eq!(run.state(), "Failed/SnapshotMissing");
}

#[test]
fn u28_after_a_crash_an_equal_snapshot_is_taken_over() {
    let retake = ["status run r", "delete map r-resource-snapshot", "create map r-resource-snapshot", "status run r"];
    for (new_oven, writes, entries) in [("z1", &retake[3..], "a1"), ("a2", &retake[..], "a1 a2")] {
        let shop = bakery(json!([{}]), "a1");
        shop.add_run("r").suspend(true);
        let shop = shop.crash_at("status run");
        shop.add_oven(new_oven);
        shop.pass();
        assert_eq!(shop.requests(&["status run", "delete", "create"]), writes);
        assert_eq!(shop.entries(&shop.run("r")), [entries]);
    }
}

#[test]
fn u30_goal_and_gates_are_frozen_and_the_pace_is_not() {
    let (shop, run) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2 a3 a4");
    shop.plan().set("/spec", json!({"promiseRef": {"name": "mixer"}, "upgradePath": {"to": "v3"}}));
    let changes = json!({"maxConcurrent": 2, "approval": "Before", "successCriteria": "healthCheck"});
    shop.plan().set("/spec/rolloutGroups/0", changes);
    shop.pass();
    assert_eq!(shop.started(), "a1 a2");
    shop.plan().set("/spec/rolloutGroups/0/name", "renamed");
    shop.finish("a1 a2");
    assert_eq!([shop.started(), run.counts(0)], ["a1 a2 a3", "2 succeeded"]);
}

#[test]
fn u94_bindings_at_the_target_are_entries_to_verify() {
    for (verify, entries) in [(None, "a1"), (Some(true), "a1 a2 a3"), (Some(false), "")] {
        let shop = bakery(json!([{"successCriteria": "healthCheck", "verifyAtTarget": verify}, {}]), "");
        for moved in ["a1", "b1"] {
            shop.add_oven(moved).versions("v2", "v2").annotate("acted", "2026-05-01T00:00:00Z/v2");
        }
        shop.add_oven("a2").versions("v2", "v2").annotate("acted", "yesterday/v2");
        shop.add_oven("a3").versions("v2", "latest");
        shop.add_oven("a4").versions("v2", "v3");
        assert_eq!(shop.entries(&shop.preview("r")), [entries, ""]);
    }
}

#[test]
fn u112_match_all_soaks_no_binding_of_an_earlier_group() {
    let rest = json!({"selectors": {"matchAll": true}, "waitAfter": "1h"});
    let (shop, run) = rolling(json!([{}, rest]), "a1 b1");
    shop.finish("a1");
    run.delete();
    assert_eq!(shop.entries(&shop.preview("again")), ["", "b1"]);
}

#[test]
fn u63_schedules_leave_contested_bindings_alone() {
    for (difference, is_contested) in [
        (json!({}), true),
        (json!({"suspend": true}), false),
        (json!({"upgradeExecutionPolicy": null}), false),
        (json!({"upgradeExecutionPolicy": {"timeZone": "Moon"}}), false),
        (json!({"upgradePath": {"to": "v3"}}), false),
        (json!({"upgradePath": {"from": ["v0"]}}), false),
        (json!({"promiseRef": {"name": "mixer"}}), false),
    ] {
        let shop = bakery(json!([{}, {}]), "a1 b1");
        shop.hourly();
        let back = shop.plan_named("back").create(json!({"spec": shop.plan().at("/spec")}));
        back.set("/spec/upgradePath", json!({"from": ["v2"], "to": "v1"})).set("/spec", difference.clone());
        back.set("/spec/rolloutGroups/1/selectors/matchLabels/tier", "z");
        shop.reconcile("back").unwrap();
        shop.pass_at("13:00");
        assert_eq!(shop.started(), if is_contested { "b1" } else { "a1" }, "{difference}");
        assert_eq!(shop.entries(&shop.preview("z-by-hand")), ["a1", "b1"]);
        if is_contested {
            assert_has(&shop.plan().condition("Contested"), &["True", "1 binding", "\"back\""]);
            assert_has(&back.condition("Contested"), &["True", "1 binding", "\"ovens\""]);
            back.delete();
            shop.pass();
        }
        assert_eq!(shop.plan().condition("Contested"), "");
    }
}

#[test]
fn u22_an_overlong_name_does_not_hide_the_others() {
    let shop = bakery(json!([{}]), "a1 a2");
    shop.oven("a1").set("/spec/resourceRef/name", "1".repeat(5000));
    shop.oven("a2").set("/spec/version", 2);
    shop.preview("r");
    assert_one(&shop.events("BindingsIgnored"), &["shop/111", "shop/a2"]);
}

#[test]
fn u27_a_snapshot_above_99_shards_is_not_stored() {
    let (ovens, long) = (many("a", 720), "🥖".repeat(125));
    let group = |number| json!({"name": format!("g{number}"), "selectors": {"matchLabels": {"tier": "a"}}});
    let shop = bakery((0..64).map(group).collect(), &ovens);
    shop.plan().set("/spec/upgradePath/from", json!([long]));
    for (number, oven) in ovens.split(' ').enumerate() {
        shop.oven(oven).versions(&long, &long).set("/spec/resourceRef/name", format!("{number}{long}{long}"));
    }
    let run = shop.add_run("r");
    shop.try_pass().unwrap();
    assert_eq!(run.state(), "Pending/SnapshotTooLarge");
    assert_eq!(shop.requests(&["create", "patch binding"]), NOTHING);
}
