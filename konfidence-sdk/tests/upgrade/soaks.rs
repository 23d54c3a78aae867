//! Soaks, also across runs (section 18).

use crate::upgrade::fixture::*;

#[test]
fn u112_a_new_run_soaks_what_was_just_upgraded() {
    let (shop, run) = rolling(json!([{"waitAfter": "90m", "approval": "Before"}, {}]), "a1 b1");
    run.set("/spec/approvals", json!([{"group": "a", "approver": "anna"}]));
    shop.hourly();
    shop.clock.set(at("12:45"));
    shop.finish("a1");
    run.delete();
    assert_eq!(shop.begin("again").state(), "InProgress/Soaking");
    for (time, started) in [("13:00", "a1"), ("14:00", "a1"), ("15:00", "a1 b1")] {
        shop.pass_at(time);
        assert_eq!(shop.started(), started, "{time}");
    }
}

#[test]
fn u112_a_time_far_ahead_does_not_soak_for_ever() {
    let shop = bakery(json!([{"waitAfter": "1h"}, {}]), "a1 b1");
    shop.oven("a1").versions("v1", "v2").annotate("acted", "2026-05-01T00:00:00Z/v2").succeeds().since("23:00");
    shop.begin("r");
    assert_eq!(shop.started(), "a1 b1");
}

#[test]
fn u90_health_is_watched_during_the_soak() {
    for (health, state, started) in [
        ("True", "InProgress/InFlight", "a1 b1"),
        ("Unknown", "InProgress/InFlight", "a1"),
        ("False", "Failed/HealthCheckFailed", "a1"),
    ] {
        let (shop, run) = rolling(json!([{"successCriteria": "healthCheck", "waitAfter": "5m"}, {}]), "a1 b1");
        shop.oven("a1").succeeds().health("True");
        assert_eq!((shop.pass(), run.state().as_str()), (Some(at("12:05")), "InProgress/Soaking"));
        shop.oven("a1").health(health);
        shop.pass_at("12:04");
        shop.pass_at("12:05");
        assert_eq!([run.state(), shop.started()], [state, started]);
        assert_eq!(run.group(0)["settledAt"], stamp("12:00"));
    }
}

#[test]
fn u112_a_daily_trigger_does_not_restart_a_soak_of_a_day() {
    let (shop, _) = rolling(json!([{"successCriteria": "healthCheck", "waitAfter": "24h"}, {}]), "a1 b1");
    shop.policy(json!({"repeatSchedule": "0 12 * * *"}));
    shop.clock.set(at("12:05"));
    shop.oven("a1").succeeds().health("True").since("12:07");
    shop.pass_at("12:07");
    assert_eq!((shop.pass_at("06-02T12:00"), shop.started().as_str()), (Some(at("06-02T12:07")), "a1"));
    shop.pass_at("06-02T12:07");
    assert_eq!(shop.oven("b1").annotation("started-by"), shop.run("ovens-20260602-1200").uid());
}

#[test]
fn u112_a_soak_longer_than_the_window_ends_before_the_next() {
    let window = json!([{"kind": "allow", "schedule": "0 12 * * *", "duration": "4h"}]);
    let groups = json!([{"successCriteria": "healthCheck", "waitAfter": "6h"}, {"resourceUpgradeWindows": window}]);
    for (healthy_since, started) in [("12:00", "a1 b1"), ("06-02T07:00", "a1")] {
        let (shop, run) = rolling(groups.clone(), "a1 b1");
        shop.policy(json!({"repeatSchedule": "0 12 * * *"}));
        shop.oven("a1").succeeds().health("True");
        shop.pass();
        shop.pass_at("18:00");
        assert_eq!(run.state(), "InProgress/Window");
        shop.oven("a1").health("True").since(healthy_since);
        shop.pass_at("06-02T12:00");
        assert_eq!(shop.started(), started, "{healthy_since}");
    }
}

#[test]
fn u112_a_tolerated_failure_does_not_restart_the_soak() {
    for criteria in [json!("healthCheck"), Value::Null] {
        let (shop, _) =
            rolling(json!([{"successCriteria": criteria, "waitAfter": "90m", "maxFailures": 1}, {}]), "a1 a2 b1");
        shop.hourly();
        shop.oven("a1").succeeds().health("True");
        for (time, started) in [("12:01", "a1 a2"), ("13:00", "a1 a2"), ("14:00", "a1 a2 b1")] {
            shop.pass_at(time);
            shop.oven("a2").retry_label(None).fails();
            shop.pass();
            assert_eq!(shop.started(), started, "{criteria} at {time}");
        }
    }
}
