//! An application in an agent's cluster: its adoption, its watch, and what happens when the hub is restored or away.

use konfidence_sdk::application::Object;
use konfidence_sdk::clock::Clock;
use konfidence_sdk_delivery::remote::RollbackState::{Done, Failed};
use konfidence_types::delivery::DeploymentTarget;

use super::data::SHOP;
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

/// Returns an agent that sees its cluster, and has the files of the shop for its first push.
fn shop() -> Landscape {
    let mut landscape = Landscape::new();
    landscape.world.has_agent = true;
    landscape.world.live = Some(landscape.cluster.clone());
    landscape.world.restart();
    landscape.world.write::<DeploymentTarget>("own", yaml("spec: {connection: {type: agent, cluster: eu}}"));
    landscape.files = SHOP.into();
    landscape
}

#[test]
fn d24_an_agent_does_not_restart_a_database_that_it_adopts() {
    for is_denied in [false, true] {
        let mut landscape = shop();
        for object in Object::parse_all(SHOP, "").unwrap() {
            landscape.cluster.state().put(object.json().clone());
        }
        landscape.cluster.state().is_denied = is_denied;
        for (version, digest) in [(1, "a"), (2, "b")] {
            let pin = format!("{{from: 'postgres:16', to: 'postgres:16@sha256:{digest}', onlyPinsStore: true}}");
            landscape.push(version, &format!("images: [{pin}]"));
            landscape.keep_contact_for_a_minute();
            let image = landscape.cluster.show("StatefulSet", "/spec/template/spec/containers/0/image");
            assert_eq!((landscape.active(), &*image), (version, "db=postgres:16"), "denied: {is_denied}");
        }
    }
}

/// Returns an agent whose version 2 has changed `web` and has this `database`, and has just begun to crash.
fn crashing(database: &str) -> Landscape {
    let mut landscape = shop();
    landscape.push(1, "");
    landscape.keep_contact_for_a_minute();
    landscape.files = SHOP.replace("image: web}", "image: 'web:2'}").replace("postgres:16", database);
    landscape.push(2, "");
    landscape.keep_contact_for_a_minute();
    assert_eq!(landscape.active(), 2);
    crash(&landscape);
    landscape
}

fn crash(landscape: &Landscape) {
    let mut pod = landscape.cluster.state().objects["Pod web-0"].clone();
    let ended = json!({"exitCode": 137, "reason": "OOMKilled", "finishedAt": landscape.world.clock.now()});
    let container = json!({"name": "it", "restartCount": 3, "state": {"terminated": ended}});
    pod["status"] = json!({"containerStatuses": [container], "conditions": [{"type": "Ready", "status": "False"}]});
    landscape.cluster.state().put(pod);
    landscape.cluster.run_pods();
}

fn recall(landscape: &Landscape) -> Value {
    landscape.world.get::<Stage>("prod")["metadata"]["annotations"]["konfidence.cloud/recalled"].clone()
}

/// D291
#[test]
fn l36_the_hub_rolls_back_a_vector_that_crashes_behind_an_agent() {
    let mut landscape = crashing("postgres:16");
    landscape.world.down.push("cluster");
    landscape.keep_contact_for_a_minute();
    assert_has(&landscape.world.condition::<Stage>("prod", "WatchFailed"), "True/RollBack: Deployment web is in");
    assert_eq!(recall(&landscape), Value::Null, "admission refuses that write of an agent");

    landscape.world.down.pop();
    landscape.keep_contact_for_a_minute();
    assert_has(&landscape.world.get::<Stage>("prod")["spec"]["vector"], "vector:1");
    assert_eq!(landscape.world.condition::<Stage>("prod", "WatchFailed"), "/: ");
}

#[test]
fn l36_a_vector_that_has_changed_data_is_held_while_it_crashes() {
    let mut landscape = crashing("postgres:16.2");
    for _ in 0..12 {
        landscape.keep_contact_for_a_minute();
        crash(&landscape);
    }
    assert_has(&recall(&landscape), "not rolled back, because the release may have changed data");

    landscape.cluster.state().objects.remove("Pod web-0");
    (0..2).for_each(|_| landscape.keep_contact_for_a_minute());
    assert_eq!((landscape.active(), recall(&landscape)), (2, Value::Null));
}
