//! Validation of `UpgradePlan` and `UpgradeRun`: the tables of `docs/spec/upgrade.md`.

use konfidence_types::kratix::{PromiseRevision, ResourceBinding};
use konfidence_types::upgrade::{UpgradePlan, UpgradeRun};
use serde_json::{Value, json};

use crate::rules::admission::{assert_accepted, assert_immutable, assert_refused, create, openapi, update};
use crate::rules::example::{letters, named, set, without};

const GROUP: &str = "/spec/rolloutGroups/0";

fn plan() -> Value {
    json!({
        "apiVersion": "platform.syntasso.io/v1alpha1", "kind": "UpgradePlan", "metadata": {"name": "ovens"},
        "spec": {
            "promiseRef": {"name": "oven"},
            "upgradePath": {"from": ["v1"], "to": "v2"},
            "upgradeExecutionPolicy": {"repeatSchedule": "0 3 * * *"},
            "rolloutGroups": [{
                "name": "trial",
                "selectors": {"matchExpressions": [{"key": "tier", "operator": "In", "values": ["trial"]}]},
                "resourceUpgradeWindows": [{"kind": "allow", "schedule": "0 3 * * *", "duration": "90m"}],
                "successCriteria": "healthCheck",
            }],
        },
    })
}

fn run() -> Value {
    json!({
        "apiVersion": "platform.syntasso.io/v1alpha1", "kind": "UpgradeRun", "metadata": {"name": "monday"},
        "spec": {
            "upgradePlanRef": {"name": "ovens"},
            "approvals": [{"group": "trial", "approver": "anna"}],
            "skip": [{"namespace": "north", "name": "deck"}],
        },
        "status": {"resourceListRefs": [{"name": "monday-resource-snapshot"}]},
    })
}

/// Asserts that each of `good` is accepted at `pointer` and none of `bad`; null is an absent field.
#[track_caller]
fn assert_values(object: &Value, pointer: &str, good: &Value, bad: &Value) {
    for (values, is_accepted) in [(good, true), (bad, false)] {
        for value in values.as_array().unwrap() {
            let changed = set(object.clone(), pointer, value.clone());
            let refusals = create(&if value.is_null() { without(changed, pointer) } else { changed });
            assert_eq!(refusals.is_empty(), is_accepted, "{pointer} = {value}: {refusals:?}");
        }
    }
}

#[test]
fn u74_strings_are_bounded_and_without_control_characters() {
    for (object, parent, fields) in [
        (plan(), "/spec", &[("promiseRef/name", 253), ("upgradePath/from/0", 256), ("upgradePath/to", 128)][..]),
        (plan(), "/spec/upgradeExecutionPolicy", &[("repeatSchedule", 256), ("timeZone", 64)]),
        (plan(), GROUP, &[("name", 63), ("selectors/matchLabels/tier", 63)]),
        (plan(), &format!("{GROUP}/selectors/matchExpressions/0"), &[("key", 317), ("values/0", 63)]),
        (plan(), &format!("{GROUP}/resourceUpgradeWindows/0"), &[("schedule", 256), ("timeZone", 64)]),
        (run(), "/spec", &[("upgradePlanRef/name", 253), ("skip/0/namespace", 63), ("skip/0/name", 253)]),
        (run(), "/spec/approvals/0", &[("group", 63), ("approver", 512)]),
    ] {
        for (field, limit) in fields {
            let bad = json!([letters(limit + 1), "a\n", "\u{1b}[2J"]);
            assert_values(&object, &format!("{parent}/{field}"), &json!([letters(*limit)]), &bad);
        }
    }
    assert_values(&run(), "/spec/approvals/0/comment", &json!([letters(1024), "a\nb"]), &json!([letters(1025)]));
}

#[test]
fn u2_lists_are_bounded() {
    for (object, pointer, limit) in [
        (plan(), "/spec/upgradePath/from", 64),
        (plan(), &format!("{GROUP}/selectors/matchExpressions"), 32),
        (plan(), &format!("{GROUP}/selectors/matchExpressions/0/values"), 64),
        (plan(), &format!("{GROUP}/resourceUpgradeWindows"), 32),
        (run(), "/spec/approvals", 64),
        (run(), "/spec/skip", 1000),
    ] {
        let item = &object.pointer(pointer).unwrap()[0];
        assert_values(&object, pointer, &json!([vec![item; limit]]), &json!([vec![item; limit + 1]]));
    }
}

#[test]
fn u2_values_of_a_plan() {
    let groups = |count| (0..count).map(|it: u32| json!({"name": it.to_string()})).collect::<Value>();
    let at = "2026-06-01T03:00";
    for (field, good, bad) in [
        ("promiseRef/name", json!(["a"]), json!([null, ""])),
        ("upgradePath/from", json!([["/"], ["/v.*/"]]), json!([null, [], [""], ["v1", "//"]])),
        ("upgradePath/to", json!(["latest-1"]), json!([null, "", "latest", "not-set"])),
        ("upgradeExecutionPolicy", json!([null, {"executeAt": at}]), json!([{}, {"timeZone": "UTC"}])),
        ("upgradeExecutionPolicy/executeAt", json!([at]), json!(["2026-06-01", format!("{at}:00"), format!("{at}Z")])),
        ("upgradeExecutionPolicy/onActiveRun", json!(["Supersede", "Skip"]), json!(["Queue"])),
        ("rolloutGroups", json!([groups(64)]), json!([null, [], groups(65), [{"name": "a"}, {"name": "a"}]])),
        ("successfulRunsHistoryLimit", json!([0]), json!([-1])),
        ("failedRunsHistoryLimit", json!([0]), json!([-1])),
    ] {
        assert_values(&plan(), &format!("/spec/{field}"), &good, &bad);
    }
}

#[test]
fn u2_values_of_a_group() {
    let labels = |count| (0..count).map(|it: u32| (it.to_string(), "a")).collect::<Value>();
    let all_and = |labels| json!({"matchAll": true, "matchLabels": labels});
    let without_values = |operators: [&str; 2]| json!(operators.map(|it| json!({"key": "a", "operator": it})));
    let durations = ["healthTimeout", "waitAfter", "progressDeadline"]
        .map(|field| (field, json!(["1h30m", "1µs"]), json!(["0s", "-1h", "1d", "", "1s".repeat(17)])));
    for (field, good, bad) in durations.into_iter().chain([
        ("name", json!(["a"]), json!([null, ""])),
        ("selectors", json!([null, {}, {"matchAll": true}, all_and(labels(0))]), json!([all_and(labels(1))])),
        ("selectors/matchAll", json!([false]), json!([true])),
        ("selectors/matchLabels", json!([labels(32), {letters(317): ""}]), json!([labels(33), {letters(318): ""}])),
        ("selectors/matchExpressions/0", without_values(["Exists", "DoesNotExist"]), without_values(["In", "NotIn"])),
        ("selectors/matchExpressions/0/operator", json!(["NotIn"]), json!([null, "Exists", "DoesNotExist", "Gt"])),
        ("selectors/matchExpressions/0/values", json!([[""]]), json!([[]])),
        ("maxConcurrent", json!([1, "1%", "100%"]), json!([0, 1_u64 << 31, "0%", "01%", "101%", "5"])),
        ("maxFailures", json!([0, "0%", "100%"]), json!([-1, "101%", "5"])),
        ("resourceUpgradeWindows/0/kind", json!(["deny"]), json!([null, "Allow"])),
        ("resourceUpgradeWindows/0/duration", json!(["744h"]), json!([null, "0s", "744h1s"])),
        ("successCriteria", json!([null]), json!(["pipelines"])),
        ("approval", json!(["Before"]), json!(["After"])),
        ("onFailure", json!(["Finish", "Stop"]), json!(["Undo"])),
    ]) {
        assert_values(&plan(), &format!("{GROUP}/{field}"), &good, &bad);
    }
}

#[test]
fn u94_health_fields_require_a_health_check_group() {
    for (field, value) in [("healthTimeout", json!("5m")), ("verifyAtTarget", json!(true))] {
        let good = set(plan(), &format!("{GROUP}/{field}"), value);
        assert_refused(&good, &without(good.clone(), &format!("{GROUP}/successCriteria")), field);
    }
}

#[test]
fn u16_the_name_of_a_plan_leaves_room_for_the_trigger() {
    assert_refused(&named(plan(), &letters(229)), &named(plan(), &letters(230)), "at most 229 characters");
    assert_accepted(&plan(), &without(named(plan(), &letters(253)), "/spec/upgradeExecutionPolicy"));
}

#[test]
fn u4_u116_the_only_default_marks_a_status_as_unwritten() {
    for object in [plan(), without(run(), "/status")] {
        assert_eq!(
            kube::core::cel::apply_defaults(openapi(object["kind"].as_str().unwrap()), &object),
            set(object, "/status", json!({"observedGeneration": -1}))
        );
    }
    assert_round_trip::<UpgradePlan>(&plan());
    assert_round_trip::<UpgradeRun>(&run());
}

#[test]
fn u7_the_plan_of_a_run_is_immutable() {
    assert_immutable(&run(), &set(run(), "/spec/upgradePlanRef/name", "mixers"), "upgradePlanRef is immutable");
    assert_refused(&run(), &without(run(), "/spec/upgradePlanRef"), "upgradePlanRef");
    assert_refused(&run(), &without(run(), "/spec"), "spec");
    assert_accepted(&run(), &without(set(run(), "/spec/suspend", true), "/spec/skip"));
}

#[test]
fn u88_approvals_are_added_after_the_snapshot_and_stay() {
    let unapproved = without(run(), "/spec/approvals");
    assert_eq!(update(&unapproved, &run()), [""; 0]);
    assert_refused(&without(unapproved.clone(), "/status"), &without(run(), "/status"), "after the run has taken");
    let edits = ["group", "approver", "comment"].map(|field| set(run(), &format!("/spec/approvals/0/{field}"), "b"));
    for changed in edits.into_iter().chain([unapproved]) {
        assert_immutable(&run(), &changed, "not changed or removed");
    }
}

#[test]
fn kinds_of_kratix_keep_unknown_fields() {
    let condition = json!({"type": "Ready", "status": "True", "reason": "Warm", "message": "", "new": 1});
    let binding = json!({
        "apiVersion": "platform.kratix.io/v1alpha1", "kind": "ResourceBinding", "metadata": {"name": "deck"},
        "spec": {"promiseRef": {"name": "oven", "new": 2}, "resourceRef": {"name": "deck"}, "version": "v1", "new": 3},
        "status": {"conditions": [condition], "healthStatus": {"new": 4}, "new": 5},
    });
    assert_round_trip::<ResourceBinding>(&binding);
    assert_round_trip::<PromiseRevision>(&set(binding, "/kind", "PromiseRevision"));
}

#[track_caller]
fn assert_round_trip<K: serde::Serialize + serde::de::DeserializeOwned>(object: &Value) {
    assert_eq!(&json!(K::deserialize(object).unwrap()), object);
}
