//! An application that runs side by side in an agent's cluster, when the hub is restored or away.

use konfidence_sdk::delivery::remote::RollbackState::{Done, Failed};
use konfidence_types::delivery::DeploymentTarget;

use super::flux::{Landscape, MIGRATING};
use super::pods::running;
use super::side_by_side::{ROUTED, beside};
use crate::releases::invariants::weights;
use crate::releases::world::*;

fn release(landscape: &mut Landscape, version: u32) {
    landscape.push(version, &format!("{MIGRATING}, {}", beside(version, ROUTED, "")));
    landscape.keep_contact_for_a_minute();
}

fn serving(policy: &str) -> Landscape {
    let mut landscape = Landscape::new();
    landscape.world.has_agent = true;
    landscape.world.restart();
    landscape.world.write::<DeploymentTarget>("own", yaml("spec: {connection: {type: agent, cluster: eu}}"));
    landscape.world.policy("main", policy);
    release(&mut landscape, 1);
    landscape
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn l33_a_rollback_ends_the_same_way_if_the_agent_is_killed_after_every_write() {
    for (policy, kills) in [("gates: []", false), ("gates: []", true), ("rollout: {keepPrevious: 1h}", true)] {
        let mut landscape = serving(policy);
        release(&mut landscape, 2);
        landscape.keep_contact_for_a_minute();
        landscape.world.roll_back_there(None).unwrap();
        let (mut applied, mut is_back) = (Vec::new(), false);
        for round in 0..200 {
            *landscape.world.invariants.fuse.lock().unwrap() = kills.then_some(0);
            applied.extend(landscape.wait(1));
            let has_users = weights(&landscape.world.route()) == [("web-copy0001", 1)];
            assert!(has_users || !is_back, "the users have the bad vector again");
            assert!(has_users || round == 0 || !policy.contains("keep"), "the kept vector has to wait");
            is_back = has_users;
        }
        assert_eq!((landscape.world.anchored().progress, is_back), (Some(Done), true));
        assert_eq!(
            (applied.last().unwrap().as_str(), running(&landscape.world)),
            ("1 all for copy0001", vec!["copy0001".into()])
        );
        assert!(applied.iter().all(|it| !it.contains("migration")), "{applied:?}");
    }
}

#[test]
fn l34_a_rollback_that_fails_says_why_and_can_be_tried_again() {
    let mut landscape = serving("gates: []");
    release(&mut landscape, 2);
    landscape.keep_contact_for_a_minute();
    landscape.failing = "1 copy";
    landscape.world.roll_back_there(None).unwrap();
    landscape.wait(120);
    let stage = landscape.world.anchored();
    assert!(matches!(&stage.progress, Some(Failed(cause)) if cause.contains("as told")), "{stage:?}");
    landscape.failing = "";
    landscape.world.roll_back_there(Some("1")).unwrap();
    landscape.wait(120);
    let stage = landscape.world.anchored();
    assert_eq!((stage.progress, &*stage.rollback.unwrap().from), (Some(Done), "registry.example/bakery/vector:2"));
}

#[test]
fn l32_a_stage_that_is_held_while_a_vector_settles_names_both() {
    let mut landscape = serving("gates: []");
    let backup = landscape.world.backup();
    landscape.hanging = "2 all";
    release(&mut landscape, 2);
    landscape.world.down.push("promotion");
    landscape.world.restore(backup);
    let stage: Stage = serde_json::from_value(landscape.world.get::<Stage>("prod")).unwrap();
    assert_eq!(stage.answering(), [2, 1].map(|version| format!("registry.example/bakery/vector:{version}")));
    assert_has(&landscape.ready(), "both keep running");
}
