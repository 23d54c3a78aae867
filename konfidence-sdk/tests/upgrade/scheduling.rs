//! Triggers and the runs that they create (section 2).

use crate::upgrade::fixture::*;

fn hourly() -> Bakery {
    let shop = bakery(json!([{}]), "a1");
    shop.hourly();
    shop
}

/// Berlin repeats 02:00 to 03:00 on 25 October; Sydney skips that hour on 4 October.
#[test]
fn u10_u11_u12_u19_each_trigger_creates_one_run() {
    let (berlin, sydney) = (Some("Europe/Berlin"), Some("Australia/Sydney"));
    for (cron, once, zone, from, triggers) in [
        (Some("0 4 3 JUN 7"), None, None, "12:00", "0603-0400 0607-0400 0614-0400"),
        (Some("10-30/20 4,6 * * TUE"), None, None, "12:00", "0602-0410 0602-0430 0602-0610"),
        (Some("0 4 * * *"), Some("2026-06-02T05:00"), berlin, "12:00", "0602-0200 0602-0300 0603-0200"),
        (Some("0 4 * * *"), Some("2026-06-02T04:00"), None, "12:00", "0602-0400 0603-0400 0604-0400"),
        (Some("30 * * * *"), None, berlin, "10-24T23:00", "1024-2330 1025-0030 1025-0230"),
        (Some("15,45 2 * * *"), None, sydney, "10-03T00:00", "1003-1600 1004-1515 1004-1545"),
        (None, Some("2026-10-25T02:30"), berlin, "12:00", "1025-0030"),
        (None, Some("2026-10-04T02:30"), sydney, "12:00", "1003-1600"),
    ] {
        let shop = bakery(json!([{}]), "");
        shop.pass_at(from);
        let mut wake_up = shop.policy(json!({"repeatSchedule": cron, "executeAt": once, "timeZone": zone}));
        for _ in 0..3 {
            assert_eq!(shop.plan().status("nextRunAt"), json!(wake_up.map(|time| time.to_string())));
            let Some(time) = wake_up else { break };
            shop.clock.set(time);
            wake_up = shop.pass();
        }
        assert_eq!(shop.runs().replace("ovens-2026", ""), triggers);
        assert_eq!(shop.plan().condition("Scheduled"), "");
    }
}

#[test]
fn u13_a_new_plan_is_in_force_from_its_creation() {
    let shop = bakery(json!([{}]), "");
    shop.clock.set(at("13:10"));
    shop.hourly();
    assert_eq!(shop.plan().status("policyEffectiveFrom"), stamp("12:00"));
    assert_eq!(shop.runs(), "ovens-20260601-1300");
}

#[test]
fn u13_only_a_changed_policy_discards_earlier_triggers() {
    for (place, value, from) in [
        ("/spec/upgradeExecutionPolicy/repeatSchedule", "0,5 * * * *", "13:05"),
        ("/spec/rolloutGroups/0/name", "renamed", "12:00"),
        ("/status/observedPolicy", "2:newer", "12:00"),
    ] {
        let shop = hourly();
        shop.plan().set(place, value);
        shop.pass_at("13:05");
        assert_eq!(shop.plan().status("policyEffectiveFrom"), stamp(from), "{place}");
        assert_eq!(shop.runs().is_empty(), from == "13:05", "{place}");
        assert!(text(&shop.plan().status("observedPolicy")).starts_with("1:"));
        assert_eq!(shop.plan().status("observedGeneration"), shop.plan().at("/metadata/generation"));
    }
}

#[test]
fn u13_execute_at_fires_only_if_set_for_the_future() {
    let shop = bakery(json!([{}]), "");
    assert_eq!(shop.policy(json!({"executeAt": "2026-06-01T12:00"})), None);
    assert_has(&shop.plan().condition("Scheduled"), &["False/ExecuteAtInPast"]);
    for time in ["12:30", "12:40"] {
        shop.policy(json!({"executeAt": format!("2026-06-01T{time}")}));
        assert_eq!(shop.plan().condition("Scheduled"), "");
        shop.pass_at(time);
    }
    assert_eq!(shop.runs(), "ovens-20260601-1230 ovens-20260601-1240");
}

#[test]
fn u14_only_the_latest_trigger_is_caught_up() {
    let shop = hourly();
    shop.pass_at("17:59");
    assert_eq!(shop.runs(), "ovens-20260601-1700");
}

#[test]
fn u14_u15_a_trigger_is_missed_after_an_hour() {
    let [in_time, late] = ["14:00:00.9", "14:00:01"].map(|time| {
        let shop = bakery(json!([{}]), "");
        shop.policy(json!({"repeatSchedule": "0 13 * * *"}));
        shop.pass_at(time);
        shop
    });
    late.pass_at("15:00");
    assert_eq!([in_time.runs(), late.runs()], ["ovens-20260601-1300", ""]);
    assert_has(&late.plan().condition("Scheduled"), &["False/MissedSchedule", &stamp("13:00")]);
    assert_one(&late.events("MissedSchedule"), &["Warning", &stamp("13:00")]);
    assert!(late.plan().status("lastScheduledAt").is_null());
    late.pass_at("06-02T13:00");
    assert_eq!(late.plan().condition("Scheduled"), "");
}

#[test]
fn u14_a_restored_plan_fires_no_earlier_trigger() {
    let shop = hourly();
    shop.clock.set(at("13:05"));
    shop.plan().recreate(json!({}));
    shop.pass();
    assert_eq!(shop.runs(), "");
}

#[test]
fn u16_u18_u102_a_run_is_created_whole_and_then_recorded() {
    let shop = hourly();
    shop.clock.set(at("13:02"));
    let (shop, run) = (shop.crash_at("status plan"), shop.scheduled("1300"));
    assert_eq!(shop.writes(), ["create run ovens-20260601-1300", "status plan ovens"]);
    assert_eq!(run.annotation("trigger-time"), stamp("13:00"));
    assert_eq!(run.at("/metadata/finalizers"), json!(["platform.syntasso.io/upgraderun"]));
    assert_eq!(run.at("/metadata/ownerReferences/0/uid"), shop.plan().uid());
    shop.pass();
    assert_eq!(shop.writes()[0], "status plan ovens");
    assert_eq!(["lastScheduledAt", "lastScheduledUid"].map(|it| shop.plan().status(it)), [stamp("13:00"), run.uid()]);
    assert_eq!(shop.started(), "a1");
}

#[test]
fn u16_a_copy_under_another_name_is_a_manual_run() {
    let shop = hourly();
    shop.pass_at("13:00");
    shop.clock.set(at("13:01"));
    let copy = shop.run("copy").create(merged(shop.scheduled("1300").at(""), json!({"status": null})));
    shop.pass();
    assert_eq!([shop.scheduled("1300").state(), copy.state()], ["InProgress/InFlight", "Pending/Queued"]);
}

#[test]
fn u17_a_taken_name_services_the_trigger_at_any_age() {
    for (owner, time) in [("ovens", "13:00"), ("mixers", "13:00"), ("mixers", "16:00")] {
        let (shop, run) = rolling(json!([{}]), "a1");
        shop.policy(json!({"repeatSchedule": "0 13 * * *"}));
        shop.add_run("ovens-20260601-1300").set("/spec/upgradePlanRef/name", owner);
        shop.pass_at(time);
        assert_has(&shop.plan().condition("Scheduled"), &["False/RunNameTaken", "ovens-20260601-1300", owner]);
        assert_one(&shop.events("RunAlreadyExists"), &["Warning"]);
        assert_eq!(shop.plan().status("lastScheduledAt"), stamp("13:00"));
        assert!(shop.plan().status("lastScheduledUid").is_null() && run.status("supersededBy").is_null());
        shop.pass_at("06-02T13:00");
        assert_eq!(shop.plan().condition("Scheduled"), "");
    }
}

#[test]
fn u17_u102_a_deleted_unrecorded_run_is_not_created_again() {
    let shop = hourly();
    shop.clock.set(at("13:00"));
    let shop = shop.crash_at("status plan");
    shop.scheduled("1300").delete();
    shop.pass();
    assert_eq!(shop.requests(&["create", "status run"]), NOTHING);
    assert_eq!(shop.runs(), "");
}

#[test]
fn u20_an_inactive_plan_fires_and_misses_nothing() {
    let stops: [Change; 3] = [
        |it| _ = it.plan().suspend(true),
        |it| it.plan().terminate(),
        |it| _ = it.plan().set("/spec", json!({"upgradeExecutionPolicy": null})),
    ];
    for stop in stops {
        let shop = hourly();
        stop(&shop);
        assert_eq!((shop.pass_at("13:01"), shop.plan().status("nextRunAt")), (None, Value::Null));
        shop.clock.set(at("14:01"));
        shop.plan().suspend(false);
        shop.hourly();
        assert_eq!([shop.runs(), shop.plan().condition("Scheduled")], ["", ""]);
    }
}

#[test]
fn u20_a_missing_revision_stops_no_trigger() {
    let shop = hourly();
    shop.revision().delete();
    shop.pass_at("13:00");
    assert_eq!(shop.scheduled("1300").state(), "/RevisionNotFound");
}

#[test]
fn u64_a_stale_plan_fires_no_trigger() {
    let shop = hourly();
    shop.freeze("plan");
    shop.plan().suspend(true);
    shop.clock.set(at("13:00"));
    shop.try_pass().unwrap();
    assert_eq!(shop.runs(), "");
}

#[test]
fn u102_a_late_run_is_deleted_and_an_early_one_waits() {
    let shop = hourly();
    shop.pass_at("14:00");
    shop.add_run("ovens-20260601-1300").annotate("trigger-time", &stamp("13:00"));
    shop.add_run("ovens-20260601-1405").annotate("trigger-time", &stamp("14:05"));
    assert_eq!(shop.pass_at("14:01"), Some(at("14:05")));
    assert_eq!(shop.writes(), ["delete run ovens-20260601-1300"]);
}

#[test]
fn u105_skip_spares_an_active_run_but_no_preview() {
    let skip = json!({"repeatSchedule": "0 * * * *", "onActiveRun": "Skip"});
    let (shop, _) = rolling(json!([{}]), "a1");
    shop.policy(skip);
    shop.pass_at("13:00");
    let skipped = r#"Normal: Trigger 2026-06-01T13:00:00Z skipped: run "r" is active"#;
    assert_eq!(shop.events("TriggerSkipped"), [skipped]);
    shop.finish("a1");
    shop.preview("s");
    shop.pass_at("14:00");
    assert_eq!(shop.runs(), "ovens-20260601-1400 r s");
}
