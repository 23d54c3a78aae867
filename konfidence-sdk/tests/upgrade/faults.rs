//! Conflicts, fences, refused and failed requests, and caches that lag.

use crate::upgrade::fixture::*;

#[test]
fn u48_u61_a_lost_race_drops_one_start() {
    let rows: [(Change, &str, &str); 3] = [
        (|it| it.oven("a1").delete(), "a2", "1 skipped"),
        (|it| _ = it.oven("a1").versions("v1", "v3"), "a2", "1 skipped"),
        (|it| _ = it.oven("a1").set("/metadata/labels/fuel", "gas"), "a1 a2", ""),
    ];
    for (race, started, counts) in rows {
        let (shop, run) = previewed(json!([{}]), "a1 a2");
        shop.before("patch binding", race);
        shop.pass_at("12:01");
        assert_eq!(shop.requests(&["patch"])[..2], ["patch binding shop/a1", "patch binding shop/a2"]);
        assert_eq!([shop.started(), run.counts(0)], [started, counts]);
    }
}

#[test]
fn u48_a_binding_that_always_conflicts_gives_up_its_slot() {
    let (shop, run) = previewed(json!([{"maxConcurrent": 1}]), "a1 a2");
    shop.fail("patch binding shop/a1", Fault::Conflict);
    shop.pass();
    let requests = shop.requests(&["patch binding shop/a1", "get binding"]);
    assert_eq!(requests.iter().position(|request| request.starts_with("get")), Some(2));
    assert_eq!((shop.requests(&["patch binding shop/a1"]).len(), shop.started().as_str()), (5, "a2"));
    assert_has(&run.condition("Stalled"), &["True/StartRefused", "shop/a1"]);
}

#[test]
fn u100_a_delayed_start_conflicts_with_the_fence() {
    let stops: [Change; 8] = [
        |it| _ = it.run("r").suspend(true),
        |it| it.run("r").delete(),
        |it| _ = it.run("r").set("/spec/skip", json!([{"namespace": "shop", "name": "a1"}])),
        |it| it.plan().terminate(),
        |it| _ = it.plan().set("/spec/upgradePath/from", json!(["/(/"])),
        |it| it.revision().delete(),
        |it| it.map("r-resource-snapshot").delete(),
        |it| {
            let closed = json!([{"kind": "deny", "schedule": "0 12 * * *", "duration": "1h"}]);
            it.plan().set("/spec/rolloutGroups/0/resourceUpgradeWindows", closed);
        },
    ];
    for (row, stop) in stops.into_iter().enumerate() {
        let (shop, run) = previewed(json!([{}]), "a1");
        let fence = format!("{}/{}", run.uid(), text(&shop.oven("a1").at("/metadata/resourceVersion")));
        shop.before("patch binding", move |it| {
            stop(it);
            it.new_controller().pass();
            assert_eq!(it.requests(&["fence", "status run"])[..2], ["fence binding shop/a1", "status run r"]);
        });
        shop.pass();
        assert_eq!(shop.oven("a1").annotation("fenced"), fence, "row {row}");
        assert_eq!([shop.started(), names(&run.group(0)["starting"])], ["", ""], "row {row}");
    }
}

#[test]
fn u100_a_slower_clock_fences_a_retry_too() {
    // The retry is due at 12:09: ten minutes after another run's start (E6a), or after its retry (E8).
    let marks = [("started-by", "other".to_owned()), ("retried-by", format!("other/{}", stamp("11:00")))];
    for (mark, value) in marks {
        let (shop, run) = previewed(json!([{}]), "a1");
        let oven = shop.oven("a1");
        oven.versions("v1", "v2").fails().since("11:00");
        oven.annotate(mark, &value).annotate("acted", &format!("{}/v2", stamp("11:59")));
        shop.before("patch binding", |it| {
            it.run("r").suspend(true);
            it.new_controller().pass_at("12:08:59");
        });
        shop.pass_at("12:09");
        assert_eq!(oven.at("/metadata/labels")["kratix.io/manual-reconciliation"], Value::Null, "{mark}");
        assert!(text(&oven.annotation("fenced")).starts_with(&run.uid()), "{mark}");
    }
}

#[test]
fn u100_a_start_that_beats_the_fence_is_in_flight() {
    let (shop, run) = listed(json!([{"onFailure": "Stop"}]), "a1 a2");
    shop.oven("a1").versions("v1", "v2").fails();
    shop.before("fence", |it| _ = it.oven("a2").versions("v1", "v2"));
    shop.pass();
    assert_eq!((run.state().as_str(), shop.oven("a2").annotation("fenced")), ("InProgress/InFlight", Value::Null));
}

#[test]
fn u100_a_refused_fence_counts() {
    for fault in [Fault::NotFound, Fault::Forbidden, Fault::Invalid] {
        let (shop, run) = listed(json!([{}]), "a1");
        shop.fail("fence", fault);
        run.delete();
        shop.pass();
        assert!(!run.exists(), "{fault:?}");
    }
}

#[test]
fn u70_u100_a_failing_fence_holds_the_turn_two_minutes() {
    let (shop, run) = listed(json!([{}]), "a1");
    shop.fail("fence", Fault::RequestFailed);
    let next = shop.add_run("s");
    run.delete();
    shop.clock.set(at("12:01:59"));
    assert_eq!(shop.try_pass().unwrap().wake_up, Some(at("12:02")));
    assert_eq!([run.state(), next.state()], ["InProgress/FenceFailed", "Pending/Queued"]);
    shop.pass_at("12:02");
    assert_eq!([shop.runs(), shop.started()], ["s", "a1"]);
}

#[test]
fn u99_a_repeated_start_changes_the_run_first() {
    let (shop, run) = listed(json!([{}]), "a1");
    let version = run.at("/metadata/resourceVersion");
    shop.before("patch binding", move |it| assert_ne!(it.run("r").at("/metadata/resourceVersion"), version));
    shop.pass();
    assert_eq!(shop.started(), "a1");
}

#[test]
fn u99_an_outdated_decision_starts_nothing() {
    let races: [Change; 2] = [|it| _ = it.run("r").suspend(true), |it| it.clock.set(at("12:00:31"))];
    for race in races {
        let (shop, _) = previewed(json!([{}]), "a1");
        shop.before("status run", race);
        shop.try_pass().unwrap();
        assert_eq!(shop.started(), "");
    }
}

#[test]
fn u101_a_failing_start_stops_its_entry_only() {
    let rows = [(Fault::Forbidden, 1, "12:05"), (Fault::Invalid, 1, "12:05"), (Fault::RequestFailed, 2, "12:00:30")];
    for (fault, attempts, retry) in rows {
        let (shop, run) = previewed(json!([{"maxConcurrent": 1}]), "north/a1 a2 a3");
        shop.fail("patch binding north", fault);
        assert_eq!(shop.pass(), Some(at(retry)), "{fault:?}");
        assert_eq!((shop.requests(&["patch binding north"]).len(), shop.started().as_str()), (attempts, "a2"));
        assert_one(&shop.events("StartRefused"), &["Warning: Resource north/a1 could not be started: ", "injected"]);
        assert_has(&run.condition("Stalled"), &["True/StartRefused", "north/a1"]);
        shop.heal();
        shop.clock.set(at(retry));
        shop.finish("a2");
        assert_eq!(shop.started(), "a2 a3");
        shop.finish("a3");
        assert_eq!(shop.started(), "a1 a2 a3");
        assert_has(&run.condition("Stalled"), &["False/"]);
    }
}

#[test]
fn u101_a_namespace_that_refuses_is_probed_by_one_start() {
    let (shop, run) = previewed(json!([{"maxConcurrent": 2}]), &(many("north/a", 30) + " a1"));
    shop.fail("patch binding north", Fault::Forbidden);
    for (time, attempts) in [("12:00", 10), ("12:04:59", 0), ("12:05", 1), ("12:10", 1)] {
        shop.pass_at(time);
        assert_eq!(shop.requests(&["patch binding north"]).len(), attempts, "{time}");
        shop.finish("a1");
        assert_eq!([run.state(), shop.started()], ["InProgress/StartRefused", "a1"]);
    }
    shop.heal();
    shop.pass_at("12:15");
    assert_eq!(shop.requests(&["patch binding north"]).len(), 2);
}

#[test]
fn u101_the_delay_after_server_errors_doubles_up_to_five_minutes() {
    let (shop, _) = previewed(json!([{}]), "a1");
    shop.fail("patch binding", Fault::RequestFailed);
    for retry in ["12:00:30", "12:01", "12:02", "12:04", "12:08", "12:13"].map(at) {
        assert_eq!(shop.pass(), Some(retry));
        shop.clock.set(retry);
    }
}

#[test]
fn u101_a_short_outage_delays_a_namespace_by_half_a_minute() {
    for count in [1, 12] {
        let (shop, _) = previewed(json!([{}]), &many("a", count));
        shop.fail("patch binding", Fault::RequestFailed);
        shop.fail("fence binding", Fault::RequestFailed);
        shop.pass();
        shop.heal();
        shop.pass_at("12:00:30");
        assert_eq!(shop.started().split_whitespace().count(), count);
    }
}

#[test]
fn u101_an_outage_ends_the_pass() {
    for (fault, attempts) in [(Fault::Unavailable, 1), (Fault::RequestFailed, 3)] {
        let (shop, _) = previewed(json!([{}]), "east/a1 north/a2 south/a3 west/a4");
        shop.fail("patch binding", fault);
        assert!(shop.backs_off(), "{fault:?}");
        assert_eq!(shop.requests(&["patch binding"]).len(), attempts, "{fault:?}");
        shop.heal();
        shop.pass_at("12:00:01");
        assert_eq!(shop.started(), "a1 a2 a3 a4");
    }
}

#[test]
fn u101_failing_tenants_share_the_slots_with_the_others() {
    for (limit, each, minutes) in [(100, 1, 0), (100, 100, 2), (10, 30, 2), (3, 5, 2), (1, 1, 6)] {
        let failing = ["bad1/a1", "bad2/a2", "bad3/a3"].map(|prefix| many(prefix, each)).join(" ");
        let (shop, _) = previewed(json!([{"maxConcurrent": limit}]), &(failing + " a4"));
        shop.fail("patch binding bad", Fault::RequestFailed);
        shop.fail("fence binding bad", Fault::RequestFailed);
        let is_started_in = |minute: &u32| {
            shop.clock.set(at(&format!("12:{minute:02}")));
            (0..4).for_each(|_| _ = shop.try_pass());
            shop.started() == "a4"
        };
        assert_eq!((0..10).find(is_started_in), Some(minutes), "{limit} slots, {each} resources each");
    }
}

#[test]
fn u101_a_slow_namespace_lets_the_others_go_first() {
    let (shop, _) = previewed(json!([{}]), &(many("north/a", 40) + " a4"));
    for _ in 0..40 {
        shop.before("patch binding north", |it| it.clock.advance(jiff::SignedDuration::from_secs(9)));
    }
    (0..2).for_each(|_| _ = shop.try_pass());
    assert_eq!(shop.started(), "a000 a001 a002 a003 a4");
}

#[test]
fn u85_a_refused_write_backs_off_and_stops_one_run() {
    let shop = bakery(json!([{}]), "a1");
    shop.fail("create map p-", Fault::Forbidden);
    let refused = shop.preview("p");
    assert_eq!(shop.begin("r").state(), "InProgress/InFlight");
    assert_has(&refused.condition("Waiting"), &["True/WriteRefused", "injected"]);
    for (time, attempts, next) in [("12:00:59", 0, "12:01"), ("12:01", 1, "12:03"), ("12:03", 1, "12:07")] {
        assert_eq!((shop.pass_at(time), shop.requests(&["create"]).len()), (Some(at(next)), attempts));
    }
    assert_one(&shop.events("WriteRefused"), &["Warning"]);
    shop.heal();
    refused.set("/spec/skip", json!([]));
    shop.pass();
    assert_eq!(refused.state(), "Pending/Suspended");
}

#[test]
fn u85_a_refused_trigger_shows_on_the_plan() {
    let shop = bakery(json!([{}]), "");
    shop.hourly();
    shop.fail("create run", Fault::Invalid);
    assert_eq!(shop.pass_at("13:00"), Some(at("13:01")));
    assert_has(&shop.plan().condition("WriteRefused"), &["True/", "injected"]);
    shop.heal();
    shop.pass_at("13:01");
    assert_eq!([shop.runs(), shop.plan().condition("WriteRefused")], ["ovens-20260601-1300", ""]);
}

#[test]
fn u85_no_start_follows_a_refused_write() {
    for request in ["patch run", "status plan", "create map", "status run"] {
        let shop = bakery(json!([{}]), "a1");
        shop.fail(request, Fault::Forbidden);
        shop.begin("r");
        assert_eq!(shop.started(), "", "{request}");
        shop.heal();
        shop.pass_at("12:02");
        assert_eq!(shop.started(), "a1", "{request}");
    }
}

#[test]
fn u75_u85_events_and_last_run_hold_up_nothing() {
    let (shop, run) = rolling(json!([{}]), "a1");
    shop.fail("event", Fault::Forbidden);
    shop.fail("status plan", Fault::Forbidden);
    shop.finish("a1");
    assert_eq!(run.state(), "Completed/RunCompleted");
    run.delete();
    shop.pass();
    assert!(!run.exists());
}

#[test]
fn u31_absence_from_a_cache_makes_nothing_final() {
    for kind in ["binding", "revision", "map"] {
        let (shop, run) = rolling(json!([{}]), "a1");
        let objects = [shop.oven("a1"), shop.revision(), shop.snapshot(&run)].map(|object| (object.at(""), object));
        for (_, object) in &objects {
            object.delete();
        }
        shop.freeze(kind);
        for (copy, object) in objects {
            object.create(copy);
        }
        shop.pass_at("12:01");
        assert_eq!([run.state(), run.counts(0)], ["InProgress/InFlight", ""], "{kind}");
    }
}

#[test]
fn u31_e8a_a_stalled_cache_gives_up_no_retry() {
    // The failure would end the run, or give the slot to the next resource.
    for ovens in ["a1", "a1 a2"] {
        let (shop, run) = previewed(json!([{"maxConcurrent": 1}]), ovens);
        let oven = shop.oven("a1");
        oven.versions("v1", "v2").fails().since("11:00");
        shop.pass();
        oven.retry_label(None);
        shop.pass();
        shop.freeze("binding");
        oven.set("/status/conditions/0/status", "Unknown");
        shop.pass_at("12:10");
        assert_eq!([run.state(), run.counts(0)], ["InProgress/InFlight", ""], "{ovens}");
        assert_eq!(shop.requests(&["patch"]), NOTHING, "{ovens}");
    }
}

#[test]
fn u31_a_namespace_is_listed_once_in_ten_seconds() {
    let (shop, run) = rolling(json!([{}]), "a1 a2");
    for (oven, time, lists) in [("a1", "12:01", 1), ("a2", "12:01:09", 0)] {
        shop.oven(oven).delete();
        shop.pass_at(time);
        assert_eq!(shop.requests(&["list"]), vec!["list binding shop"; lists]);
        assert_eq!([run.state(), run.counts(0)], ["InProgress/InFlight", "1 skipped"]);
    }
    assert_eq!(shop.pass(), Some(at("12:01:10")));
    shop.pass_at("12:01:10");
    assert_eq!(run.counts(0), "2 skipped");
}

#[test]
fn u31_absences_in_six_namespaces_take_one_list() {
    let ovens = "n1/a n2/a n3/a n4/a n5/a n6/a";
    let (shop, run) = rolling(json!([{}]), ovens);
    ovens.split(' ').for_each(|oven| shop.oven(oven).delete());
    shop.pass_at("12:01");
    assert_eq!([shop.requests(&["list"]).concat(), run.counts(0)], ["list binding", "6 skipped"]);
}

#[test]
fn u31_a_failed_read_is_no_absence() {
    let (shop, run) = rolling(json!([{}]), "a1");
    shop.oven("a1").delete();
    shop.clock.set(at("12:01"));
    shop.crash_at("list binding shop");
    assert_eq!(shop.writes(), NOTHING);
    for kind in ["binding", "revision"] {
        shop.heal();
        for verb in ["cached", "list", "get"] {
            shop.fail(&format!("{verb} {kind}"), Fault::NotServed);
        }
        shop.try_pass().unwrap();
        assert_eq!([run.state(), run.counts(0)], ["InProgress/KindNotServed", ""]);
    }
}

#[test]
fn u84_old_bindings_do_not_undo_a_newer_status() {
    let (shop, run) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2 a3");
    let old = shop.store.engine().revision();
    shop.finish("a1");
    shop.rewind_bindings(old);
    shop.new_controller().try_pass().unwrap();
    assert_eq!(shop.writes(), NOTHING);
    assert_eq!(run.counts(0), "1 succeeded");
}

#[test]
fn u101_a_tenant_that_does_not_answer_is_sent_last() {
    let (shop, _) = previewed(json!([{}]), "north/a1 north/a2 a3");
    shop.fail("patch binding north", Fault::RequestFailed);
    shop.pass();
    assert_eq!(shop.requests(&["patch binding"])[..2], ["patch binding north/a1", "patch binding shop/a3"]);
}

#[test]
fn u101_a_tenant_that_does_not_answer_gets_a_slot_last() {
    let (shop, _) = previewed(json!([{"maxConcurrent": 1}]), "north/a1 north/a2 a3");
    shop.fail("patch binding north", Fault::RequestFailed);
    shop.fail("fence binding north", Fault::RequestFailed);
    shop.pass();
    shop.pass_at("12:02");
    assert_eq!(shop.started(), "a3");
}

#[test]
fn u32_a_start_that_is_erased_twice_gives_up_its_slot() {
    let (shop, run) = rolling(json!([{"maxConcurrent": 1}]), "a1 a2");
    for started in ["a1", "a2"] {
        shop.oven("a1").versions("v1", "v1").set("/metadata", json!({"annotations": null}));
        shop.pass();
        assert_eq!(shop.started(), started);
    }
    assert_has(&run.condition("Stalled"), &["True/StartRefused", "shop/a1", "undone"]);
}

#[test]
fn a_user_who_may_not_read_snapshots_gets_an_explanation() {
    let (shop, _) = rolling(json!([{}]), "a1");
    let plan = konfidence_sdk::store::Key::cluster("ovens");
    shop.fail("get map", Fault::Forbidden);
    let text = futures::executor::block_on(shop.controller.explain(&plan)).unwrap().to_string();
    assert_has(&text, &["is InProgress, 0/1 upgraded", "skip a resource", "as last reported"]);
    assert!(!text.contains("next:"), "{text}");
}
