//! What delays starts: windows, suspension, the revision and approvals (sections 7, 8, 11 and 18).

use crate::upgrade::fixture::*;

fn window(kind: &str, schedule: &str, duration: &str) -> Value {
    json!({"kind": kind, "schedule": schedule, "duration": duration})
}

fn approve(run: &Handle, group: &str) {
    run.set("/spec/approvals", json!([{"group": group, "approver": "anna"}]));
}

#[test]
fn u49_u51_starts_wait_for_the_next_window() {
    for (windows, opens) in [
        (json!([window("allow", "0 11 * * *", "1h")]), "06-02T11:00"),
        (json!([window("deny", "0 12 * * *", "90s")]), "12:01:30"),
        (json!([window("allow", "0 9 * * *", "8h"), window("deny", "0 11 * * MON", "3h")]), "14:00"),
        (json!([window("allow", "0 20 * * *", "1h"), window("allow", "0 15 * * *", "1h")]), "15:00"),
        (json!([merged(window("allow", "0 22 * * *", "1h"), json!({"timeZone": "Asia/Tokyo"}))]), "13:00"),
    ] {
        let (shop, run) = rolling(json!([{"resourceUpgradeWindows": windows}]), "a1");
        shop.clock.set(at(opens) - jiff::SignedDuration::from_secs(1));
        assert_eq!((shop.pass(), shop.started().as_str()), (Some(at(opens)), ""));
        assert_eq!(run.group(0)["nextWindowAt"], stamp(opens));
        assert_has(&run.condition("Waiting"), &["True/Window", &stamp(opens)]);
        assert_eq!(
            shop.events("WaitingForWindow"),
            [format!("Normal: Group \"a\": next window opens at {}", at(opens))]
        );
        shop.pass_at(opens);
        assert_eq!((shop.started().as_str(), &run.group(0)["nextWindowAt"]), ("a1", &Value::Null));
    }
}

#[test]
fn u51_the_search_through_costly_windows_ends() {
    let mut windows = vec![window("allow", "59 23 29 2 *", "1s"); 31];
    windows.push(window("deny", "* * * * *", "1m"));
    let (shop, run) = rolling(json!([{"resourceUpgradeWindows": windows}]), "a1");
    assert_eq!(shop.events("WaitingForWindow"), [r#"Normal: Group "a": no window opens within 400 days"#]);
    assert_eq!([run.state(), shop.started()], ["InProgress/Window", ""]);
}

#[test]
fn u50_u86_a_closed_window_stops_starts_and_retries_only() {
    let (shop, run) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2 a3");
    shop.plan().set("/spec/rolloutGroups/0/resourceUpgradeWindows", json!([window("allow", "0 12 * * *", "5m")]));
    assert_eq!(shop.pass(), Some(at("12:05")));
    shop.clock.set(at("12:05"));
    shop.oven("a2").versions("v1", "v2").fails().since("11:00");
    shop.finish("a1");
    assert_eq!(shop.requests(&["patch"]), NOTHING);
    assert_eq!([run.state(), run.counts(0)], ["InProgress/Window", "1 succeeded"]);
}

#[test]
fn u99_no_start_is_sent_after_its_window_closed() {
    let windows = ["1s", "2s"].map(|duration| window("allow", "0 12 * * *", duration));
    let (shop, _) = previewed(json!([{"resourceUpgradeWindows": windows}]), "a1 a2");
    shop.before("patch binding", |it| it.clock.set(at("12:00:02")));
    shop.pass();
    assert_eq!(shop.started(), "a1");
}

#[test]
fn u52_a_suspended_run_observes_and_can_end() {
    let (shop, run) = rolling(json!([{}, {"successCriteria": "healthCheck"}]), "a1 b1");
    run.suspend(true);
    shop.finish("a1");
    assert_eq!([run.state(), run.counts(0), shop.started()], ["InProgress/Suspended", "1 succeeded", "a1"]);
    shop.oven("b1").versions("v2", "v2");
    shop.pass_at("13:00");
    assert_eq!(run.state(), "Failed/HealthTimeoutExceeded");
}

#[test]
fn u53_a_suspended_run_with_a_failure_waits_for_the_rest() {
    let (shop, run) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
    run.suspend(true);
    shop.oven("a1").fails();
    shop.pass();
    assert_eq!([run.state(), shop.started()], ["InProgress/Suspended", "a1"]);
    run.suspend(false);
    shop.pass();
    assert_eq!(shop.started(), "a1 a2");
}

#[test]
fn u64_u65_u66_u67_a_missing_revision_fails_a_rollout_only() {
    let removals: [Change; 4] = [
        |it| it.revision().delete(),
        |it| it.revision().terminate(),
        |it| _ = it.revision().set("/spec/version", "v2.0"),
        |it| _ = it.revision().set("/spec/promiseRef/name", "mixer"),
    ];
    let revision = r#"False/PromiseRevisionNotFound: PromiseRevision for promise "oven" version "v2""#;
    for remove in removals {
        let (shop, run) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
        let (pending, new) = (shop.preview("s"), shop.add_run("t"));
        pending.suspend(false);
        remove(&shop);
        assert_eq!(shop.finish("a1"), Some(at("12:00:30")));
        assert_eq!(run.condition("RunSucceeded"), format!("{revision} was deleted during the run"));
        assert_eq!([run.counts(0), shop.started()], ["", "a1"]);
        assert_eq!([pending.state(), new.state()], ["Pending/RevisionNotFound", "/RevisionNotFound"]);
        for run in [run, pending, new] {
            assert_eq!(run.condition("TargetRevisionReady"), format!("{revision} not found"));
        }
    }
}

#[test]
fn u64_a_cached_revision_is_not_enough_for_a_start() {
    let (shop, _) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
    shop.freeze("revision");
    shop.revision().terminate();
    shop.oven("a1").succeeds();
    shop.try_pass().unwrap();
    assert_eq!(shop.started(), "a1");
}

#[test]
fn u88_only_the_approval_of_the_group_opens_its_gate() {
    let (shop, run) = rolling(json!([{"approval": "Before"}]), "a1");
    approve(&run, "b");
    let forged = merged(run.raw_condition("Approved").unwrap(), json!({"status": "True"}));
    run.set("/status/conditions", json!([forged]));
    shop.pass();
    assert_eq!([run.state(), shop.started()], ["InProgress/Approval", ""]);
    assert_has(&run.condition("Approved"), &["False/WaitingForApproval"]);
    assert_eq!(shop.events("WaitingForApproval"), [r#"Normal: Group "a": waiting for approval"#]);
    approve(&run, "a");
    shop.pass();
    assert_eq!(shop.started(), "a1");
    assert_has(&run.condition("Approved"), &["True/", "anna"]);
}

#[test]
fn u88_a_canary_that_selects_nothing_makes_the_next_group_wait_for_an_approval() {
    for (canary, started) in
        [(json!({"successCriteria": "healthCheck"}), ""), (json!({"waitAfter": "1h"}), ""), (json!({}), "c1")]
    {
        let (shop, run) = rolling(json!([canary, {}, {}]), "c1");
        shop.pass();
        assert_eq!(shop.started(), started, "{canary}");
        approve(&run, "c");
        shop.pass();
        assert_eq!(shop.started(), "c1");
    }
}

#[test]
fn u88_a_canary_whose_resources_are_left_out_proves_nothing() {
    for (version, started) in [("v0", ""), ("v2", "a1 b1")] {
        let shop = bakery(json!([{"waitAfter": "1h"}, {}]), "a1 b1");
        shop.oven("a1").versions(version, version);
        shop.begin("r");
        assert_eq!(shop.started(), started, "{version}");
    }
}

#[test]
fn u90_u110_the_gates_are_soak_then_approval_then_window() {
    let windows = [window("allow", "0 13 * * *", "1h")];
    let last = json!({"approval": "Before", "resourceUpgradeWindows": windows, "waitAfter": "9h"});
    let (shop, run) = rolling(json!([{"waitAfter": "5m"}, {"waitAfter": "9h"}, last, {}]), "a1 c1");
    shop.clock.set(at("12:01"));
    assert_eq!(shop.finish("a1"), Some(at("12:06")));
    assert_has(&run.condition("Waiting"), &["True/Soaking", &stamp("12:06")]);
    assert_eq!([&run.group(0)["finishedAt"], &run.group(2)["startedAt"]], [&json!(stamp("12:01")), &Value::Null]);
    run.suspend(true);
    shop.pass_at("12:02");
    assert_eq!(run.state(), "InProgress/Suspended");
    run.suspend(false);
    shop.pass_at("12:06");
    assert_eq!(run.state(), "InProgress/Approval");
    approve(&run, "c");
    shop.pass();
    assert_eq!(run.state(), "InProgress/Window");
    shop.pass_at("13:00");
    shop.finish("c1");
    assert_eq!(run.state(), "Completed/RunCompleted");
}

#[test]
fn u71_u110_the_terminal_write_drops_what_was_awaited() {
    let closed = json!({"resourceUpgradeWindows": [window("deny", "0 12 * * *", "1h")]});
    for group in [closed, json!({"approval": "Before"}), json!({"progressDeadline": "1m"})] {
        let (shop, run) = rolling(json!([group]), "a1");
        shop.pass_at("12:05");
        shop.revision().delete();
        shop.pass();
        assert_eq!(shop.requests(&["status run"]).len(), 1);
        assert_eq!(["Waiting", "Reconciling", "Approved"].map(|type_| run.condition(type_)), [""; 3]);
        assert_has(&run.condition("Stalled"), &["True/PromiseRevisionNotFound"]);
        assert!(run.group(0)["nextWindowAt"].is_null() && run.group(0)["starting"].is_null());
        assert_eq!(run.status("finishedAt"), stamp("12:05"));
        shop.add_revision();
        shop.finish("a1");
        assert_eq!(shop.writes(), NOTHING);
    }
}
