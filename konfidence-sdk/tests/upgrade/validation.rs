//! Plans that the schema accepts and `validate` does not, and objects of newer versions.

use sha2::{Digest, Sha256};

use crate::upgrade::fixture::*;

#[test]
fn u2_u3_u10_u109_an_invalid_plan_does_nothing() {
    let (policy, group) = ("/spec/upgradeExecutionPolicy", "/spec/rolloutGroups/0");
    let window = |fields| {
        let good = json!({"kind": "allow", "schedule": "0 * * * *", "duration": "1h"});
        json!({"resourceUpgradeWindows": [merged(good, fields)]})
    };
    let crons = ["0 0 31 4 *", "@reboot", "0 0 0 * * *", "0 0 L * *", "0 0 1W * *", "0 0 * * 1#2"];
    let crons = crons.map(|cron| (policy, json!({"repeatSchedule": cron}), cron));
    for (place, patch, named) in crons.into_iter().chain([
        (policy, json!({"repeatSchedule": "CRON_TZ=UTC 0 0 * *"}), "CRON_TZ"),
        (policy, json!({"executeAt": "2027-02-29T10:00"}), "2027-02-29"),
        (policy, json!({"timeZone": "Europe/Crumb"}), "Europe/Crumb"),
        (policy, json!({"timeZone": "Etc/Unknown"}), "Etc/Unknown"),
        (policy, json!({"timeZone": "LocalTime"}), "LocalTime"),
        (policy, json!({"onActiveRun": "Queue"}), "Queue"),
        ("/spec/upgradePath/from", json!(["v1", "/v(/"]), "from"),
        ("/spec/upgradePath/from", json!(["/v)|(?:x/"]), "from"),
        ("/spec/upgradePath/from", json!(["/((v{99}){99}){99}/"]), "from"),
        (group, json!({"approval": "After"}), "After"),
        (group, json!({"successCriteria": "taste"}), "taste"),
        (group, json!({"onFailure": "Undo"}), "Undo"),
        (group, json!({"selectors": {"matchExpressions": [{"key": "k", "operator": "Gt"}]}}), "Gt"),
        (group, window(json!({"kind": "prefer"})), "prefer"),
        (group, window(json!({"schedule": "61 * * * *"})), "61"),
        (group, window(json!({"timeZone": "Moon"})), "Moon"),
        ("/spec/rolloutGroups", json!([{"name": "twin"}, {"name": "twin"}]), "rolloutGroups"),
        ("/spec/rolloutGroups", (0..10_000).map(|it| json!({"name": it.to_string()})).collect(), "64"),
    ]) {
        let shop = bakery(json!([{}]), "a1");
        shop.hourly();
        assert_has(&shop.plan().condition("Valid"), &["True/PlanValid"]);
        shop.plan().set(place, patch);
        let run = shop.add_run("r");
        shop.pass_at("13:00");
        assert_has(&shop.plan().condition("Valid"), &["False/PlanInvalid", named]);
        assert_eq!(run.condition("PlanResolved"), shop.plan().condition("Valid"));
        assert_eq!([run.state(), shop.runs(), shop.started()], ["/PlanInvalid", "r", ""], "{named}");
        assert!(!shop.snapshot(&run).exists() && shop.plan().status("nextRunAt").is_null());
    }
}

#[test]
fn u6_a_selector_that_no_label_can_match_is_invalid() {
    let not_in = |key: &str, value: &str| json!({"matchExpressions": [{"key": key, "operator": "NotIn", "values": ["a", value]}]});
    for (selectors, field) in [
        (not_in("site", "factory,shop"), Some("matchExpressions[0].values[1]")),
        (not_in("site ", "shop"), Some("matchExpressions[0].key")),
        (not_in("Example.com/site", "shop"), Some("matchExpressions[0].key")),
        (not_in("a/b/c", "shop"), Some("matchExpressions[0].key")),
        (not_in(&"a".repeat(64), "shop"), Some("matchExpressions[0].key")),
        (json!({"matchLabels": {"site": "shop*"}}), Some("matchLabels[site]")),
        (json!({"matchLabels": {"site=shop": ""}}), Some("matchLabels")),
        (not_in("my-team.example.com/Site_1", "A.b-c_9"), None),
        (not_in("site", ""), None),
    ] {
        let shop = bakery(json!([{"selectors": selectors}]), "");
        shop.pass();
        let invalid = |field| format!("False/PlanInvalid: spec.rolloutGroups[0].selectors.{field}: no label has");
        assert_has(&shop.plan().condition("Valid"), &[&field.map_or("True/".into(), invalid)]);
    }
}

#[test]
fn u74_ten_validation_errors_and_their_count_are_shown() {
    let shop = bakery((10..27).map(|it| json!({"approval": format!("x{it}")})).collect(), "");
    shop.pass();
    let valid = shop.plan().condition("Valid");
    assert_has(&valid, &["x10", "x19", "and 7 more"]);
    assert!(!valid.contains("x20"), "{valid}");
}

#[test]
fn u5_a_version_matches_exactly_or_by_an_anchored_pattern() {
    let long = "1".repeat(128);
    for (from, version, matches) in [
        ("v1.0", "v1.0", true),
        ("v1.0", "v1x0", false),
        ("/", "/", true),
        ("/v1", "v1", false),
        (r"/v1\.\d+/", "v1.12", true),
        (r"/v\d+-[\w.]{1,40}/", "v1-rc.1", true),
        (r"/v\\d/", r"v\d", true),
        ("/v0|v1/", "v0.1", false),
        ("/v0|v1/", "dev1", false),
        ("/v1|v1x/", "v1x", true),
        ("/(1+)+x/", &long, false),
    ] {
        let shop = bakery(json!([{}]), "a1");
        shop.plan().set("/spec/upgradePath/from", json!(["v9", from]));
        shop.oven("a1").versions(version, version);
        assert_eq!(shop.preview("r").status("totalResources"), u8::from(matches), "{from} {version}");
    }
}

#[test]
fn u109_an_unknown_state_is_left_alone() {
    let (shop, run) = previewed(json!([{}]), "a1");
    let before = run.set("/status/state", "Proofing").at("");
    shop.pass();
    assert_eq!((run.at(""), shop.started().as_str()), (before, ""));
}

#[test]
fn u109_a_frozen_plan_of_a_newer_format_starts_nothing() {
    let (shop, run) = previewed(json!([{}]), "a1");
    let map = shop.snapshot(&run).recreate(json!({"data": {"plan": r#"{"format":2}"#}}));
    let data = ["plan", "resources"].map(|key| format!("{key}\n{}\n", text(&map.at("/data")[key]))).concat();
    run.set("/status/snapshotHash", Sha256::digest(data).0.map(|byte| format!("{byte:02x}")).concat());
    shop.pass();
    assert_has(&run.condition("Waiting"), &["True/PlanInvalid", "format 2"]);
    assert_eq!(shop.started(), "");
}

#[test]
fn u109_unknown_fields_are_kept_and_change_nothing() {
    let (shop, run) = previewed(json!([{"glaze": true}]), "a1");
    run.set("/status/glaze", true);
    shop.oven("a1").set("/spec/glaze", true);
    shop.pass();
    assert_eq!([run.status("glaze"), shop.oven("a1").at("/spec/glaze")], [true, true]);
    assert_eq!(shop.started(), "a1");
}

#[test]
fn u109_an_unreadable_object_stops_its_own_plan_only() {
    let rows: [(Change, &str, usize); 3] = [
        (|it| _ = it.plan().set("/spec/rolloutGroups", 7), "Pending/PlanInvalid", 1),
        (|it| _ = it.add_run("x").set("/spec/suspend", 7), "Pending/PlanInvalid", 1),
        (
            |it| _ = it.plan_named("x").create(json!({"spec": {"promiseRef": {"name": "oven"}}})),
            "InProgress/InFlight",
            0,
        ),
    ];
    for (spoil, state, warnings) in rows {
        let (shop, run) = previewed(json!([{}]), "a1");
        spoil(&shop);
        shop.pass();
        assert_eq!((run.state().as_str(), shop.events("ObjectUnreadable").len()), (state, warnings));
    }
}
