//! Resources that a user sets back from the target, and the rollouts that this holds.

use konfidence_sdk::store::Key;

use crate::upgrade::fixture::*;

/// Returns a bakery with an hourly plan whose first run failed: of the canaries, `a2` is upgraded and `a1` is not.
fn after_a_failed_canary() -> Bakery {
    let (shop, run) = rolling(json!([{}, {}]), "a1 a2 b1");
    shop.hourly();
    shop.oven("a1").fails();
    shop.finish("a2");
    assert_eq!(run.state(), "Failed/ResourceUpgradeFailed");
    shop
}

#[test]
fn u107_a_schedule_leaves_a_rollback_alone() {
    let (shop, _) = rolling(json!([{}]), "a1");
    shop.finish("a1");
    shop.oven("a1").versions("v1", "v1");
    shop.hourly();
    shop.pass_at("13:00");
    assert_eq!(shop.entries(&shop.scheduled("1300")), [""]);
    assert_one(&shop.events("BindingsIgnored"), &["Warning", "shop/a1"]);
    shop.begin("by-hand");
    assert_eq!(shop.started(), "a1");
}

#[test]
fn u113_one_rollback_holds_the_later_groups_and_says_so() {
    // The plan does not upgrade from v0.
    for (applied, wanted) in [("v1", "v1"), ("v2", "v1"), ("v0", "v0"), ("v2", "v0")] {
        let shop = after_a_failed_canary();
        shop.oven("a1").versions(applied, wanted);
        for (time, name) in [("13:00", "1300"), ("14:00", "1400")] {
            shop.pass_at(time);
            let (run, plan) = (shop.scheduled(name), shop.plan());
            assert_eq!([run.state(), shop.started()], ["Failed/RolloutHeld", "a2"], "{applied}");
            assert_has(&run.condition("LeftOut"), &["1 rolled back (shop/a1)", "rolled back (shop/b1)"]);
            assert_eq!([plan.status("lastRun/name"), plan.status("lastRun/result")], [&*run.name, "Failed"]);
            assert_has(&plan.condition("Held"), &["True/RolledBack", "shop/a1 rolled back from v2", "To release it"]);
        }
        let explained = futures::executor::block_on(shop.controller.explain(&Key::cluster("ovens"))).unwrap();
        assert_has(&explained.to_string(), &["shop/a1 rolled back from v2"]);
    }
}

#[test]
fn u113_each_remedy_of_the_message_releases_the_rollout() {
    let remedies: [(Change, &str); 3] = [
        (|it| _ = it.add_run("by-hand"), "a1"),
        (|it| _ = it.oven("a1").set("/metadata/labels/tier", "z"), ""),
        (|it| _ = it.oven("a1").set("/metadata/annotations", json!({"platform.syntasso.io/acted": null})), "a1"),
    ];
    for (remedy, again) in remedies {
        let shop = after_a_failed_canary();
        shop.oven("a1").versions("v1", "v1");
        shop.pass_at("13:00");
        remedy(&shop);
        shop.pass_at("13:30");
        shop.pass_at("14:00");
        assert_eq!(shop.started().contains("b1"), again.is_empty());
        shop.finish(again);
        assert_has(&shop.started(), &["b1"]);
        shop.finish("b1");
        assert_eq!(
            (shop.plan().status("lastRun/result"), shop.plan().condition("Held")),
            ("Completed".into(), String::new())
        );
    }
}

#[test]
fn u113_a_rollback_in_the_last_group_is_no_success() {
    let (shop, _) = rolling(json!([{}]), "a1");
    shop.hourly();
    shop.oven("a1").versions("v1", "v1");
    shop.add_oven("a2");
    shop.pass_at("13:00");
    assert_has(&shop.scheduled("1300").condition("Held"), &["True/RolledBack", "shop/a1"]);
    shop.finish("a2");
    assert_eq!([shop.scheduled("1300").state(), shop.started()], ["Failed/RolloutHeld", "a2"]);
}

#[test]
fn u115_a_rollback_during_a_run_holds_the_next_group() {
    // While the group of the canary is open, while it soaks, and while the next one waits for its approval.
    for (groups, finished) in [
        (json!([{}, {}]), "a2"),
        (json!([{"waitAfter": "1h"}, {}]), "a1 a2"),
        (json!([{}, {"approval": "Before"}]), "a1 a2"),
    ] {
        let (shop, run) = rolling(groups, "a1 a2 b1");
        shop.finish(finished);
        shop.oven("a1").versions("v1", "v1");
        shop.pass();
        assert_eq!([run.state(), shop.started()], ["Failed/RolloutHeld", "a2"]);
        assert_has(&run.condition("RunSucceeded"), &["shop/a1 rolled back from v2"]);
    }
}

#[test]
fn u115_a_rollback_that_the_run_skips_holds_nothing() {
    let (shop, run) = rolling(json!([{}, {}]), "a1 b1");
    run.set("/spec/skip", json!([{"namespace": "shop", "name": "a1"}]));
    shop.oven("a1").versions("v1", "v1");
    shop.pass();
    assert_eq!(shop.started(), "b1");
}
