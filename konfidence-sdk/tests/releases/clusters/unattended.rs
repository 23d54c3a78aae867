//! A canary while the hub's API server answers, and its controllers are down.

use konfidence_sdk::clock::Clock;
use konfidence_sdk_delivery::remote::{is_under_way, withdraw_within};

use super::{canary, remote};
use crate::releases::checks::prometheus;
use crate::releases::world::*;

const HUB: [&str; 3] = ["policy", "promotion", "cluster"];

fn check(world: &World) -> String {
    world.rollout().checks[0].to_string()
}

#[test]
fn l28_the_agent_aborts_on_its_own_reading_and_the_overview_has_that() {
    let mut world = remote();
    canary(&mut world, "0");
    world.live(60);
    assert_eq!((world.state(), world.rollout().checks[0].points.is_empty()), ((1, 2, 10), false));
    // Without this annotation, no limit ends the share.
    world.down.extend(HUB);
    world.write::<Stage>("prod", yaml("metadata: {annotations: {konfidence.cloud/attended: null}}"));
    world.answer(prometheus(|_| "1"));
    world.live(120);
    assert_eq!(world.state(), (1, 2, 0));
    assert_has(&check(&world), "check it has failed");
    assert_has(&world.rollout().failure.unwrap(), "check it failed at 10% of the traffic");
}

#[test]
fn l28_shares_are_taken_back_only_where_the_agent_cannot_act() {
    let mut world = remote();
    let is_tried = |world: &World| is_under_way(&serde_json::from_value(world.get::<Stage>("prod")).unwrap());
    assert!(!is_tried(&world));
    canary(&mut world, "0");
    assert!(is_tried(&world));
    world.down.push("agent");
    for (namespace, share) in [("mill".to_owned(), 10), (world.namespace.clone(), 0)] {
        block_on(withdraw_within(&world.store, "eu", |it| it == namespace, world.clock.now())).unwrap();
        assert_eq!(world.state(), (1, 2, share));
    }
}

#[test]
fn l29_a_share_ends_when_nobody_decides_and_its_step_then_begins_again() {
    let mut world = remote();
    canary(&mut world, "0");
    world.live(200);
    world.down.extend(HUB);
    world.live(10);
    assert_eq!(world.state(), (1, 2, 10));
    world.live(20);
    assert_eq!(world.state(), (1, 2, 0));
    assert_has(&world.rollout().waits_for.unwrap(), "nobody on the hub would abort it");
    assert_has(&check(&world), "no longer counts");
    world.live(HOUR);
    world.down.clear();
    world.live(290);
    assert_eq!(world.state(), (1, 2, 10));
    world.live(60);
    assert_eq!(world.state(), (2, 2, 100));
}

#[test]
fn l29_without_its_agent_the_share_and_the_checks_of_a_canary_are_unknown() {
    let mut world = remote();
    canary(&mut world, "0");
    world.live(60);
    world.down.push("agent");
    world.wait(40);
    assert_has(&world.rollout().position(), "what it has now is unknown");
    assert_has(&check(&world), "no longer counts");
    assert_has(&world.condition::<Stage>("prod", "Ready"), "one that is down leaves it as it is");
}
