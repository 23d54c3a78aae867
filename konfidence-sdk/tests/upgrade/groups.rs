//! Order of groups, concurrency, failures, and their reports (sections 5, 6, 12 and 14).

use crate::upgrade::fixture::*;

#[test]
fn u39_u40_u41_u43_groups_run_in_order() {
    let (shop, run) = rolling(json!([{}, {}, {}]), "a1 a2 c1");
    shop.finish("a1");
    assert_eq!(shop.started(), "a1 a2");
    shop.clock.set(at("12:05"));
    shop.finish("a2");
    assert_eq!(shop.started(), "a1 a2 c1");
    assert_eq!([&run.group(0)["finishedAt"], &run.group(2)["startedAt"]], [&stamp("12:05"); 2]);
    shop.oven("a1").delete();
    assert_eq!(shop.finish("c1"), None);
    assert_eq!(run.condition("RunSucceeded"), "True/RunCompleted: 3/3 resources upgraded to v2");
    let progress = [r#""a": 0/2"#, r#""a": 1/2"#, r#""c": 0/1"#];
    assert_eq!(
        shop.events("GroupInProgress"),
        progress.map(|it| format!("Normal: Group {it} resources upgraded to v2"))
    );
    assert_eq!(shop.events("UpgradeRunCompleted"), ["Normal: 3/3 resources upgraded to v2"]);
}

#[test]
fn u42_a_skipped_resource_is_evaluated_in_its_next_group() {
    let again = json!({"selectors": {"matchLabels": {"tier": "a"}}});
    let (shop, run) = rolling(json!([{}, {}, again]), "a1 b1");
    shop.oven("a1").versions("v1", "v3");
    // With our annotation the change would be a rollback, which holds the later groups (U115).
    shop.oven("a1").set("/metadata/annotations", json!({"platform.syntasso.io/acted": null}));
    shop.pass();
    shop.finish("a1 b1");
    assert_eq!([run.counts(0), run.counts(2), run.state()], ["1 skipped", "1 succeeded", "Completed/RunCompleted"]);
}

#[test]
fn u43_a_run_that_selects_nothing_completes() {
    let (shop, run) = rolling(json!([{"approval": "Before", "waitAfter": "1h"}, {}]), "z1");
    assert_eq!(
        [run.condition("RunSucceeded"), shop.started()],
        ["True/RunCompleted: 0/0 resources upgraded to v2", ""]
    );
}

#[test]
fn u45_u46_the_limit_is_a_number_or_a_share() {
    for (limit, started) in [(json!(2), 2), (json!("1%"), 1), (json!("79%"), 3), (json!("100%"), 5), (json!(null), 5)] {
        let (shop, _) = rolling(json!([{"maxConcurrent": limit}]), &many("a", 5));
        assert_eq!(shop.started(), many("a", started), "{limit}");
    }
}

#[test]
fn u44_u47_work_of_others_takes_slots_until_it_ends() {
    let shop = bakery(json!([{"maxConcurrent": 2}]), "a1 a2 a3 a4");
    shop.add_oven("a5").versions("v1", "v2");
    shop.begin("r");
    assert_eq!(shop.started(), "a1 a5");
    shop.oven("a1").fails();
    shop.oven("a5").delete();
    shop.pass();
    shop.plan().set("/spec/rolloutGroups/0/maxConcurrent", 1);
    shop.finish("a2");
    assert_eq!(shop.started(), "a1 a2 a3");
}

#[test]
fn u99_each_hundred_starts_follow_a_status_write() {
    let (shop, _) = rolling(json!([{}]), &many("a", 130));
    let writes = shop.requests(&["status run", "patch binding"]);
    let batches: Vec<_> = writes.split(|write| write == "status run r").map(<[_]>::len).collect();
    assert_eq!(batches[..3], [0, 100, 30]);
}

#[test]
fn u64_u84_u87_a_resource_costs_two_writes_and_a_read() {
    let (shop, _) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2 a3");
    shop.finish("a1");
    assert_eq!(shop.writes(), ["event GroupInProgress", "status run r", "patch binding shop/a2"]);
    assert_eq!(shop.requests(&["get", "list"]), ["get revision any-name"]);
    shop.new_controller().pass_at("18:00");
    assert_eq!(shop.writes(), NOTHING);
}

#[test]
fn u68_u73_u76_a_failed_workflow_lets_its_group_finish() {
    let (shop, run) = rolling(json!([{"maxConcurrent": 1}, {}]), "a1 a2 b1");
    shop.oven("a1").fails();
    shop.pass_at("12:05");
    assert_eq!(run.state(), "InProgress/InFlight");
    shop.finish("a2");
    let result = r#"False/ResourceUpgradeFailed: 1 resource(s) failed to upgrade in rollout group "a""#;
    assert_eq!(run.condition("RunSucceeded"), result);
    assert_eq!([shop.started(), run.counts(0), run.counts(1)], ["a1 a2", "1 succeeded, 1 failed", ""]);
    assert_eq!([run.status("completedResources"), run.status("totalResources")], [1, 3]);
    let failure = json!({
        "group": "a", "namespace": "shop", "name": "a1",
        "reason": "ResourceUpgradeFailed", "message": "no gas", "lastTransitionTime": stamp("12:00"),
    });
    assert_eq!(run.status("failures"), json!([failure]));
    assert_eq!(shop.events("ResourceUpgradeFailed"), ["Warning: Resource shop/a1 failed to upgrade to v2: no gas"]);
    assert_eq!(shop.events("UpgradeRunFailed"), ["Warning: 1/3 resources upgraded to v2"]);
}

#[test]
fn u69_u72_u73_a_health_failure_ends_the_run_at_once() {
    let group = json!({"successCriteria": "healthCheck", "healthTimeout": "90s", "maxConcurrent": 4});
    let (shop, run) = rolling(json!([group]), "a1 a2 a3 a4 a5");
    shop.oven("a1").fails();
    shop.oven("a2").succeeds();
    shop.oven("a3").succeeds().health("False");
    shop.pass_at("12:01:30");
    let message = r#"1 resource(s) failed their health checks in rollout group "a"; 2 other resource(s) failed"#;
    assert_eq!(run.condition("RunSucceeded"), format!("False/HealthCheckFailed: {message}"));
    assert_eq!([shop.started(), run.counts(0)], ["a1 a2 a3 a4", "3 failed"]);
    assert_eq!(shop.events("HealthCheckFailed"), ["Warning: Resource shop/a3 failed its health checks at v2: smoke"]);
    let timeout = "Warning: Resource shop/a2 did not pass its health checks at v2 within 90s";
    assert_eq!(shop.events("HealthTimeoutExceeded"), [timeout]);
}

#[test]
fn u74_a_failure_is_reported_once_per_transition() {
    let (shop, run) = rolling(json!([{}]), "a1 a2 a3");
    shop.oven("a1").fails();
    let shop = shop.crash_at("status run");
    shop.pass_at("12:01");
    assert_eq!(shop.events("ResourceUpgradeFailed").len(), 1);
    shop.finish("a2");
    assert_eq!(shop.requests(&["event Resource"]), NOTHING);
    shop.oven("a1").fails();
    shop.pass();
    assert_eq!((shop.events("ResourceUpgradeFailed").len(), names(&run.status("failures")).as_str()), (2, "a1"));
}

#[test]
fn u74_u76_reports_of_failures_are_bounded_and_escaped() {
    let (shop, run) = rolling(json!([{}]), &many("a", 52));
    for oven in many("a", 51).split(' ') {
        shop.oven(oven).fails().set("/status/conditions/0/message", "\u{1b}[2J\nä".repeat(400));
    }
    shop.pass();
    assert_eq!((run.counts(0).as_str(), names(&run.status("failures"))), ("51 failed", many("a", 50)));
    let events = shop.events("ResourceUpgradeFailed");
    assert_eq!(events.len(), 50);
    for (message, limit) in [(&events[0]["Warning: ".len()..], 1000), (text(&run.status("failures/0/message")), 256)] {
        assert!(message.contains('ä') && message.len() <= limit && !message.contains(char::is_control), "{message:?}");
    }
}

#[test]
fn u91_failures_within_the_tolerance_do_not_end_the_run() {
    let tolerated = "True/RunCompleted: 2/3 resources upgraded to v2; 1 tolerated failure(s)";
    for (tolerance, result) in [(json!(1), tolerated), (json!("34%"), tolerated), (json!("33%"), "False/Resource")] {
        let (shop, run) = rolling(json!([{"maxFailures": tolerance}]), "a1 a2 a3");
        shop.oven("a1").fails();
        shop.finish("a2 a3");
        assert_has(&run.condition("RunSucceeded"), &[result]);
    }
}

#[test]
fn u91_beyond_the_tolerance_any_health_failure_counts() {
    let (shop, run) = rolling(json!([{"successCriteria": "healthCheck", "maxFailures": 1}]), "a1 a2 a3");
    shop.oven("a1").succeeds().health("False");
    shop.pass();
    assert_eq!(run.state(), "InProgress/InFlight");
    shop.oven("a2").fails();
    shop.pass();
    assert_eq!(run.state(), "Failed/HealthCheckFailed");
}

#[test]
fn u104_stop_waits_only_for_what_is_in_flight() {
    let (shop, run) = rolling(json!([{"onFailure": "Stop", "maxConcurrent": 2}]), "a1 a2 a3");
    shop.oven("a1").fails();
    shop.pass();
    assert_eq!(run.state(), "InProgress/InFlight");
    run.suspend(true);
    shop.finish("a2");
    assert_eq!([run.state(), shop.started()], ["Failed/ResourceUpgradeFailed", "a1 a2"]);
}

#[test]
fn u104_a_group_with_a_tolerance_stops_beyond_it() {
    for (mut group, started) in [
        (json!({"maxFailures": 1}), "a1 a2"),
        (json!({"maxFailures": 1, "onFailure": "Finish"}), "a1 a2 a3"),
        (json!({}), "a1 a2 a3"),
    ] {
        group["maxConcurrent"] = 1.into();
        let (shop, _) = rolling(json!([group]), "a1 a2 a3");
        for oven in ["a1", "a2"] {
            shop.oven(oven).fails();
            shop.pass();
        }
        assert_eq!(shop.started(), started, "{group}");
    }
}

#[test]
fn u92_a_group_without_progress_is_reported_as_stalled() {
    let (shop, run) = rolling(json!([{"progressDeadline": "5m"}]), "a1 a2 a3 a4 a5 a6");
    assert_eq!((shop.pass_at("12:04:59"), run.condition("Stalled").as_str()), (Some(at("12:05")), ""));
    shop.pass_at("12:05");
    assert_has(&run.condition("Stalled"), &["True/ProgressDeadlineExceeded"]);
    shop.pass_at("13:00");
    assert_one(&shop.events("ProgressDeadlineExceeded"), &["Warning", "shop/a1", "shop/a5"]);
    assert!(!run.condition("Stalled").contains("a6"));
    assert_eq!(shop.finish("a1"), Some(at("13:05")));
    assert_has(&run.condition("Stalled"), &["False/"]);
}

#[test]
fn u92_time_with_nothing_in_flight_is_no_stall() {
    let (shop, run) = rolling(json!([{"progressDeadline": "5m", "maxConcurrent": 1}]), "a1 a2");
    run.suspend(true);
    shop.finish("a1");
    shop.pass_at("13:00");
    run.suspend(false);
    assert_eq!((shop.pass(), run.condition("Stalled").as_str()), (Some(at("13:05")), ""));
}

#[test]
fn u110_waiting_names_the_five_oldest_in_flight() {
    let (shop, run) = previewed(json!([{}]), "a1 a2 a3 a4 a5 a6");
    run.set("/spec/skip", json!([{"namespace": "shop", "name": "a1"}]));
    shop.pass();
    run.set("/spec/skip", json!([]));
    shop.pass_at("12:01");
    assert_has(&run.condition("Waiting"), &["True/InFlight", "shop/a2, shop/a3, shop/a4, shop/a5, shop/a6"]);
    assert!(!run.condition("Waiting").contains("a1"));
}
