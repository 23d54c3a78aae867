//! Runs beside the simulated Kratix, where what it does differs from what one would assume.

use futures::executor::block_on;
use jiff::SignedDuration;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk_sim::kratix::{ATTEMPTS, HEALTH, Kratix, revision};

use crate::upgrade::fixture::*;

/// Lets Kratix and the controller work on the oven `a1` for a minute.
fn work(shop: &Bakery) {
    let kratix = Kratix::default().over(shop.store.clone()).with_clock(shop.clock.clone());
    for _ in 0..60 {
        block_on(kratix.reconcile(&Key::new("shop", "a1"))).unwrap();
        shop.pass();
        shop.clock.set(shop.clock.now() + SignedDuration::from_secs(1));
    }
}

/// Returns a bakery in which the target was just published, so that Kratix runs the workflow of `v1` again.
fn published(group: Value, scripts: Value) -> Bakery {
    let shop = bakery(json!([group]), "a1");
    block_on(shop.store.create(&revision("oven", "v1"))).unwrap();
    shop.oven("a1").set("/metadata/annotations", scripts);
    shop
}

#[test]
fn u37_health_that_stays_true_proves_the_new_version() {
    for (script, state) in [("0s healthy", "Completed/RunCompleted"), ("none", "InProgress/InFlight")] {
        let shop = published(json!({"successCriteria": "healthCheck"}), json!({HEALTH: "0s healthy"}));
        work(&shop);
        shop.oven("a1").set("/metadata/annotations", json!({HEALTH: script}));
        let run = shop.begin("r");
        work(&shop);
        assert_eq!([run.state().as_str(), text(&shop.oven("a1").status("lastAppliedVersion"))], [state, "v2"]);
    }
}

#[test]
fn e6a_an_old_failure_under_the_new_version_fails_no_run() {
    let shop = published(json!({}), json!({ATTEMPTS: "13s fails; 14s"}));
    let run = shop.preview("r");
    work(&shop);
    assert_eq!(shop.oven("a1").status("failedVersion"), "v1");
    run.suspend(false);
    work(&shop);
    assert_eq!(
        (run.state().as_str(), shop.oven("a1").annotation("retried-by")),
        ("Completed/RunCompleted", Value::Null)
    );
}

#[test]
fn u23_from_not_set_moves_an_unversioned_resource() {
    let shop = bakery(json!([{}]), "a1");
    shop.plan().set("/spec/upgradePath/from", json!(["not-set"]));
    shop.oven("a1").versions("not-set", "not-set");
    let run = shop.begin("r");
    work(&shop);
    assert_eq!(run.condition("RunSucceeded"), "True/RunCompleted: 1/1 resources upgraded to v2");
}
