//! What people do after a vector was stopped: accepting its findings, and rolling back.

use std::sync::Arc;

use konfidence_sdk::kernel::Classified;
use konfidence_sdk::project::pushes::Pushes;
use konfidence_sdk_core::marks::{ABORTED, ACCEPTED};
use konfidence_sdk_core::policy::internal::accept_adoption;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::history::StageHistory;

use super::data::SHOP;
use super::flux::Landscape;
use crate::releases::world::*;

const HASH: &str = "0123abcd";

fn pushed(version: u32) -> String {
    format!("registry.example/bakery/vector:{version}")
}

/// Returns the code of the refusal.
fn accept(world: &World, hash: &str) -> Result<(), &'static str> {
    block_on(world.policies.retry_rollout(&prod(), None, Some(hash), "anna"))
        .map(drop)
        .map_err(|refusal| refusal.code())
}

fn annotation(landscape: &Landscape, name: &str) -> Value {
    let stage = landscape.world.get::<Stage>("prod");
    stage["metadata"]["annotations"][name].as_str().map_or(Value::Null, |text| serde_json::from_str(text).unwrap())
}

/// Pushes a version whose update fails once.
fn push_aborted(landscape: &mut Landscape, version: u32, failing: &'static str) {
    landscape.failing = failing;
    landscape.push(version, "");
    landscape.failing = "";
}

#[test]
fn d100_one_write_retries_and_accepts_for_that_vector() {
    assert_eq!(accept(&World::new(), HASH), Err("NoApplication"));
    let mut landscape = Landscape::running();
    assert_eq!(accept(&landscape.world, HASH), Err("NotAborted"));
    push_aborted(&mut landscape, 2, "2 all");
    for malformed in ["", "0123abc", "0123ABCD", "adoption"] {
        assert_eq!(accept(&landscape.world, malformed), Err("InvalidHash"));
    }
    let before = landscape.world.revision();
    accept(&landscape.world, HASH).unwrap();
    assert_eq!(landscape.world.revision(), before + 1);
    landscape.wait(60);
    assert_eq!(landscape.active(), 2);
    assert_eq!(annotation(&landscape, ACCEPTED.name()), json!({"vector": pushed(2), "findings": HASH, "who": "anna"}));
    landscape.push(3, "");
    assert_eq!(annotation(&landscape, ACCEPTED.name()), Value::Null);
}

#[test]
fn d100_an_adoption_is_accepted_only_for_a_first_release() {
    let mut landscape = Landscape::new();
    let adopt = |landscape: &Landscape, version| {
        block_on(accept_adoption(&landscape.world.policies, &prod(), &pushed(version), "anna")).unwrap().changed
    };
    assert_eq!([adopt(&landscape, 1), adopt(&landscape, 1)], [true, false]);
    push_aborted(&mut landscape, 1, "1 all");
    assert_eq!(annotation(&landscape, ACCEPTED.name())["findings"], "adoption");
    assert!(adopt(&landscape, 2) && !annotation(&landscape, ABORTED.name()).is_null());
    assert!(adopt(&landscape, 1) && annotation(&landscape, ABORTED.name()).is_null());
    landscape.wait(60);
    assert_eq!((landscape.active(), adopt(&landscape, 2)), (1, false));
}

#[test]
fn d100_an_agent_follows_an_acceptance() {
    let mut landscape = Landscape::new();
    landscape.world.has_agent = true;
    landscape.world.live = Some(landscape.cluster.clone());
    landscape.world.restart();
    landscape.world.write::<DeploymentTarget>("own", yaml("spec: {connection: {type: agent, cluster: eu}}"));
    for (version, store) in [(1, "name: db}"), (2, "name: pg}")] {
        landscape.files = SHOP.replace("name: db}", store);
        landscape.push(version, "");
        landscape.keep_contact_for_a_minute();
    }
    let stop = landscape.ready();
    accept(&landscape.world, &stop.split_once("--accept ").unwrap().1[..8]).unwrap();
    landscape.keep_contact_for_a_minute();
    assert_eq!((landscape.active(), &*landscape.world.condition::<Stage>("prod", "Held")), (2, "/: "));
}

#[test]
fn d101_the_history_names_an_acceptance_at_its_retry() {
    for (has_policy, down) in [(false, "none"), (true, "none"), (false, "policy"), (true, "history")] {
        let mut landscape = Landscape::running();
        if has_policy {
            landscape.world.policy("main", "gates: []");
        }
        push_aborted(&mut landscape, 2, "2 all");
        landscape.world.down.push(down);
        accept(&landscape.world, HASH).unwrap();
        landscape.wait(60);
        landscape.push(3, "");
        landscape.world.down.pop();
        landscape.wait(60);
        let history = landscape.world.get::<StageHistory>("stage.eu.prod");
        let releases = history["spec"]["releases"].as_array().unwrap();
        let named: Vec<_> = releases.iter().map(|it| json!([it["vector"], it["aborted"], it["overrides"]])).collect();
        let accepted = json!([{"by": "anna", "gates": ["impact"], "reason": "accepted the findings 0123abcd"}]);
        assert_eq!(
            json!(named[..3]),
            json!([[pushed(3), null, null], [pushed(2), null, accepted], [pushed(2), true, null]]),
            "with a policy: {has_policy}; down: {down}"
        );
    }
}

#[test]
fn d103_a_rollback_does_not_go_to_the_vector_that_serves() {
    let mut landscape = Landscape::running();
    landscape.push(2, "");
    push_aborted(&mut landscape, 3, "3 all");
    let refusal = landscape.world.roll_back_to(None).unwrap_err();
    assert_has(&refusal, "vector:2 is already running; to roll back further, add `--version 1`");
    landscape.world.roll_back_to(Some("1")).unwrap();
    landscape.wait(60);
    assert_eq!(landscape.active(), 1);
    assert_has(&landscape.world.roll_back_to(None).unwrap_err(), "no good vector to return to");
}

#[test]
fn d103_a_rollback_repeats_a_return_that_has_failed() {
    let mut landscape = Landscape::running();
    landscape.push(2, "");
    (landscape.hanging, landscape.failing) = ("3 all", "2 all");
    landscape.push(3, "");
    landscape.wait(HOUR);
    assert_has(&landscape.world.condition::<Stage>("prod", "Returned"), "False/ReturnFailed");
    landscape.failing = "";
    landscape.world.roll_back_to(None).unwrap();
    assert_eq!(landscape.wait(600), ["2 all"]);
    assert_has(&landscape.ready(), "True/Active");
}

#[test]
fn d157_a_lifted_policy_is_no_approval() {
    for (is_lifted, expected) in [(false, true), (true, false)] {
        let mut world = World::new();
        let gates = "gates: [{name: two, approvals: {required: 2}}]";
        world.policy("main", &format!("target: {{landscape: prod}}, lifted: {is_lifted}, {gates}"));
        let pushes = Pushes::over(&world.store, Arc::new(world.promotions.clock().now()), "bakery");
        assert_eq!(block_on(pushes.needs_approval("prod")).unwrap(), expected);
    }
}
