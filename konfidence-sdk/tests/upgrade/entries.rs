//! The evaluation of one entry (section 4). The run is created at 12:00, and the tables are evaluated at 12:30.

use crate::upgrade::fixture::*;

/// What happens to the binding after the snapshot, given the run's uid, and the outcome.
type Row = (fn(&Handle, &str), &'static str);

#[track_caller]
fn assert_outcomes(group: Value, rows: &[Row]) {
    let outcome = |(change, _): &Row| {
        let (shop, run) = previewed(json!([group]), "a1");
        shop.clock.set(at("12:30"));
        let oven = shop.oven("a1");
        change(&oven, &run.uid());
        let marks = || ["started-by", "retried-by"].map(|name| oven.annotation(name));
        let before = marks();
        shop.pass();
        let actions = match (before[0] != marks()[0], before[1] != marks()[1]) {
            (true, true) => "start and retry",
            (true, false) => "start",
            (false, true) => "retry",
            (false, false) if run.counts(0).is_empty() => "in flight",
            (false, false) => "",
        };
        run.counts(0).replace("1 ", "") + actions
    };
    assert_eq!(rows.iter().map(outcome).collect::<Vec<_>>(), rows.iter().map(|row| row.1).collect::<Vec<_>>());
}

fn failed<'a>(oven: &'a Handle, time: &str) -> &'a Handle {
    oven.versions("v1", "v2").fails().since(time)
}

fn retried(oven: &Handle, run: &str, failure: &str, acted: &str) {
    oven.annotate("retried-by", &format!("{run}/{}", stamp(failure))).annotate("acted", &(stamp(acted) + "/v2"));
}

fn upgraded(oven: &Handle) -> &Handle {
    oven.versions("v2", "v2").succeeds()
}

/// E1, E2, E3, E6, E9, E9a, E10, U34, U36, U61, U62
#[test]
fn versions_decide_the_outcome() {
    let rows: &[Row] = &[
        (|oven, _| oven.delete(), "skipped"),
        (|oven, _| upgraded(oven).terminate(), "skipped"),
        (|oven, _| _ = oven.versions("v3", "v2"), "skipped"),
        (|oven, _| _ = oven.versions("v2", "v1"), "succeeded"),
        (|oven, _| _ = oven.versions("v2", "v3"), "succeeded"),
        (|oven, _| _ = upgraded(oven).fails().health("False"), "succeeded"),
        (|oven, _| _ = oven.versions("v1", "v3"), "skipped"),
        (|oven, _| _ = oven.versions("v1", "latest"), "skipped"),
        (|oven, _| _ = oven.versions("v1", "v2"), "in flight"),
        (|oven, run| _ = oven.annotate("started-by", run), "skipped"),
        (|oven, run| retried(oven, run, "11:00", "12:00"), "skipped"),
        (|oven, _| _ = oven.annotate("started-by", "other"), "start"),
        (|oven, _| _ = oven.versions("", "v1"), "start"),
    ];
    assert_outcomes(json!({}), rows);
}

#[test]
fn e7_e8_e8a_u35_a_failure_counts_or_is_retried_once() {
    let rows: &[Row] = &[
        (|oven, _| _ = failed(oven, "12:00"), "failed"),
        (|oven, _| _ = failed(oven, "12:00").set("/status/failedVersion", ""), "failed"),
        (|oven, _| _ = failed(oven, "12:00").set("/status/failedVersion", "v1"), "in flight"),
        (|oven, _| _ = failed(oven, "12:00").retry_label(Some("true")), "in flight"),
        (|oven, _| _ = failed(oven, "12:00").retry_label(Some("yes")), "failed"),
        (|oven, _| _ = failed(oven, "11:59:59"), "retry"),
        (|oven, run| _ = failed(oven, "11:00").annotate("retried-by", run), "retry"),
        (|oven, run| retried(failed(oven, "11:01"), run, "11:00", "12:29"), "failed"),
        (|oven, run| retried(failed(oven, "11:00"), run, "11:00", "12:20:01"), "in flight"),
        (|oven, run| retried(failed(oven, "12:10"), run, "12:10", "12:29"), "in flight"),
        (|oven, _| retried(failed(oven, "12:10"), "other", "12:10", "12:29"), "in flight"),
        (|oven, _| retried(failed(oven, "11:01"), "other", "11:00", "12:29"), "retry"),
        (|oven, _| retried(failed(oven, "11:00"), "other", "11:00", "12:29"), "in flight"),
        (|oven, _| retried(failed(oven, "11:00"), "other", "11:00", "11:59"), "retry"),
        (|oven, _| _ = oven.fails(), "start and retry"),
        (|oven, _| _ = oven.fails().set("/status/failedVersion", "v1"), "start"),
    ];
    assert_outcomes(json!({}), rows);
}

#[test]
fn e4_e5_h1_h2_h4_u37_only_health_at_the_target_counts() {
    const CHECKED: &str = "/status/healthStatus/expectedPromiseVersion";
    let rows: &[Row] = &[
        (|oven, _| _ = oven.versions("v2", "v3").health("True"), "skipped"),
        (|oven, _| _ = oven.versions("v2", "latest").health("True").since("09:00"), "succeeded"),
        (|oven, _| _ = oven.versions("v1", "v2").health("False"), "in flight"),
        (|oven, _| _ = upgraded(oven).health("True"), "succeeded"),
        (|oven, _| _ = upgraded(oven).health("False"), "failed"),
        (|oven, _| _ = upgraded(oven), "awaitingHealth"),
        (|oven, _| _ = upgraded(oven).health("Unknown"), "awaitingHealth"),
        (|oven, _| _ = upgraded(oven).health("False").set("/status/conditions/0/reason", "Warm"), "awaitingHealth"),
        (|oven, _| _ = upgraded(oven).health("True").since("12:29:59"), "awaitingHealth"),
        (|oven, _| _ = upgraded(oven).health("False").since("12:29:59"), "awaitingHealth"),
        (|oven, _| _ = upgraded(oven).health("True").since("09:00").set(CHECKED, "v2"), "succeeded"),
        (|oven, _| _ = upgraded(oven).health("True").since("12:29:58").set(CHECKED, "v2"), "succeeded"),
        (|oven, _| _ = upgraded(oven).health("False").since("12:29:58").set(CHECKED, "v2"), "failed"),
        (|oven, _| _ = upgraded(oven).health("True").set(CHECKED, "v1"), "awaitingHealth"),
    ];
    assert_outcomes(json!({"successCriteria": "healthCheck"}), rows);
}

#[test]
fn h3_u4_u38_u108_the_timeout_runs_from_the_latest_change() {
    type Deadline = (fn(&Handle), &'static str);
    let rows: [Deadline; 5] = [
        (|oven| _ = oven.succeeds().since("12:10"), "13:10"),
        (|oven| _ = oven.succeeds().since("09:00"), "13:00"),
        (|oven| _ = oven.versions("v2", "v2"), "13:00"),
        (|oven| _ = oven.succeeds().since("12:10").health("Unknown").since("12:20"), "13:20"),
        (|oven| _ = oven.succeeds().since("12-24T00:00"), "13:30"),
    ];
    for (change, deadline) in rows {
        let (shop, run) = rolling(json!([{"successCriteria": "healthCheck"}]), "a1");
        change(&shop.oven("a1"));
        shop.pass_at("12:30");
        shop.clock.set(at(deadline) - jiff::SignedDuration::from_secs(1));
        assert_eq!(shop.pass(), Some(at(deadline)));
        shop.pass_at(deadline);
        let message = r#"1 resource(s) did not pass their health checks within 1h in rollout group "a""#;
        assert_eq!(run.condition("RunSucceeded"), format!("False/HealthTimeoutExceeded: {message}"));
    }
}

#[test]
fn u38_u44_unproven_health_takes_a_slot() {
    let (shop, run) = rolling(json!([{"successCriteria": "healthCheck", "maxConcurrent": 1}]), "a1 a2 a3");
    shop.finish("a1");
    assert_eq!(shop.started(), "a1");
    shop.oven("a1").health("True");
    shop.pass_at("15:00");
    shop.oven("a1").health("Unknown");
    shop.oven("a2").succeeds().health("True");
    shop.pass();
    assert_eq!([shop.started(), run.counts(0)], ["a1 a2", "1 succeeded, 1 awaitingHealth"]);
}

#[test]
fn e0_u31_outcomes_do_not_latch_in_an_open_group() {
    let (shop, run) = rolling(json!([{}]), "a1 a2 a3");
    shop.oven("a1").fails();
    run.set("/spec/skip", json!([{"namespace": "shop", "name": "a2"}, {"namespace": "north", "name": "a3"}]));
    shop.finish("a2");
    assert_eq!([run.counts(0), names(&run.status("failures"))], ["1 failed, 1 skipped", "a1"]);
    run.set("/spec/skip", json!([]));
    shop.finish("a1");
    assert_eq!([run.counts(0), names(&run.status("failures"))], ["2 succeeded", ""]);
}

#[test]
fn u32_a_start_finds_the_binding_by_its_reference() {
    let (shop, run) = rolling(json!([{}]), "a1");
    shop.oven("a1").terminate();
    for name in ["x", "y", "north/a0"] {
        shop.add_oven(name).set("/spec/resourceRef", json!({"namespace": "shop", "name": "a1"}));
    }
    shop.pass_at("12:01");
    assert_eq!(shop.requests(&["patch"]), ["patch binding shop/x"]);
    let marks = ["started-by", "acted"].map(|name| shop.oven("x").annotation(name));
    assert_eq!(marks, [run.uid(), stamp("12:01") + "/v2"]);
}

#[test]
fn u33_e8a_a_retry_is_not_repeated_after_a_restart() {
    let (shop, run) = previewed(json!([{}]), "a1");
    let oven = shop.oven("a1");
    failed(&oven, "11:00");
    shop.pass();
    assert_eq!(oven.at("/metadata/labels")["kratix.io/manual-reconciliation"], "true");
    assert_eq!(oven.annotation("retried-by"), format!("{}/{}", run.uid(), stamp("11:00")));
    oven.retry_label(None);
    assert_eq!(shop.new_controller().pass_at("12:05"), Some(at("12:10")));
    assert_eq!(shop.requests(&["patch"]), NOTHING);
    shop.pass_at("12:06");
    shop.pass_at("12:10");
    assert_eq!(run.status("failures/0/message"), "retry was not taken up");
}

#[test]
fn e8a_a_late_kratix_has_a_minute_to_reset_the_failure() {
    for is_own in [true, false] {
        let (shop, run) = rolling(json!([{}]), "a1 a2");
        let (oven, by) = (shop.oven("a1"), if is_own { run.uid() } else { "other".into() });
        retried(failed(&oven, "11:00"), &by, "11:00", "12:00");
        oven.retry_label(Some("true"));
        shop.pass_at("12:30");
        oven.retry_label(None);
        assert_eq!((shop.pass_at("12:31"), run.counts(0)), (Some(at("12:32")), String::new()));
        shop.pass_at("12:32");
        assert_eq!(run.status("failures/0/message"), "retry was not taken up");
        shop.new_controller().pass_at("12:33");
        assert_eq!(run.counts(0), "1 failed");
    }
}

#[test]
fn e6a_a_failure_from_before_the_start_is_not_the_runs() {
    for failed_at in ["11:00", "12:29:13", "12:30", "12:30:02"] {
        let (shop, run) = previewed(json!([{}]), "a1");
        let oven = shop.oven("a1");
        oven.fails().since(failed_at).set("/status/failedVersion", "v1");
        shop.pass_at("12:30");
        oven.set("/status/failedVersion", "v2");
        shop.pass_at("12:39:59");
        assert_eq!((run.state().as_str(), oven.annotation("retried-by")), ("InProgress/InFlight", Value::Null));
        // Kratix has left it at that, so the target gets its attempt by a retry.
        shop.pass_at("12:41");
        assert_eq!(oven.annotation("retried-by"), format!("{}/{}", run.uid(), stamp(failed_at)));
        oven.retry_label(None).fails();
        shop.pass();
        assert_eq!(run.state(), "Failed/ResourceUpgradeFailed", "{failed_at}");
    }
}

#[test]
fn u108_a_future_acted_does_not_keep_a_retry_in_flight() {
    let (shop, run) = rolling(json!([{}]), "a1");
    retried(failed(&shop.oven("a1"), "11:00"), &run.uid(), "11:00", "12-24T00:00");
    shop.pass();
    shop.pass_at("12:10");
    assert_eq!(run.state(), "Failed/ResourceUpgradeFailed");
}

#[test]
fn u34_a_change_under_way_at_the_snapshot_is_no_drift() {
    let shop = bakery(json!([{}]), "");
    shop.plan().set("/spec/upgradePath/from", json!(["v0", "v1"]));
    shop.add_oven("a1").versions("v0", "v1");
    shop.preview("r").suspend(false);
    shop.oven("a1").versions("v1", "v1");
    shop.pass();
    assert_eq!(shop.started(), "a1");
}

#[test]
fn u22_an_unreadable_entry_waits_without_a_slot() {
    let applied = "/status/lastAppliedVersion";
    for (field, version) in [(applied, json!(7)), (applied, json!("v1\n")), ("/spec/version", json!(""))] {
        let (shop, run) = previewed(json!([{"maxConcurrent": 1}]), "a1 a2");
        shop.oven("a1").set(field, version);
        shop.pass();
        shop.finish("a2");
        assert_eq!([shop.started(), run.counts(0)], ["a2", "1 succeeded"]);
        assert_has(&run.condition("Waiting"), &["True/InFlight", "shop/a1"]);
    }
}
