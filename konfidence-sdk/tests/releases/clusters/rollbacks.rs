//! A rollback in the agent's cluster. `applications/behind_an_agent.rs` has that of a pushed application.

use konfidence_sdk::policy::StageName;
use konfidence_sdk_delivery::remote::RollbackState::{Done, Requested};
use konfidence_types::cluster::Anchor;
use konfidence_types::delivery::Service;
use konfidence_types::history::StageHistory;

use super::{canary, remote};
use crate::releases::notification::{add_notifier, titles};
use crate::releases::world::*;

/// L33, L34
#[test]
fn rollbacks_skip_gates_steps_and_bad_vectors_and_the_replaced_vector_is_retired() {
    let mut world = remote();
    (2..4).for_each(|version| world.release(version));
    world.roll_back();
    world.live(60);
    world.release(4);
    world.policy(
        "main",
        "gates: [{name: ticket, reported: {users: [ci]}}], rollout: {steps: [{traffic: 0, approval: true}]}",
    );
    world.live(10);
    assert_eq!(world.anchored().last_good, Some(vector(2)));
    for version in [2, 1] {
        world.roll_back_there(None).unwrap();
        assert_eq!(world.anchored().progress, Some(Requested));
        // A repeated command does not go back twice.
        world.roll_back_there(None).unwrap();
        world.wait(60);
        let stage = world.anchored();
        assert_eq!((world.state(), world.all::<Service>().len()), ((version, version, 100), 1));
        assert_eq!((stage.progress, stage.answering), (Some(Done), vec![vector(version)]));
    }
    assert_has(&world.roll_back_there(None).unwrap_err(), "no earlier vector that was not rolled back");
    assert_has(&world.roll_back_there(Some("9")).unwrap_err(), "is not among the last vectors");
    world.roll_back_there(Some("3")).unwrap();
    assert_eq!(world.state(), (3, 3, 100));
}

#[test]
fn l33_a_canary_is_rolled_back_to_the_active_vector_unless_it_was_aborted() {
    let mut world = remote();
    canary(&mut world, "0");
    assert_eq!(world.anchored().answering, [vector(2), vector(1)]);
    world.roll_back_there(None).unwrap();
    assert_eq!(world.state(), (1, 1, 100));

    let mut world = remote();
    canary(&mut world, "1");
    world.live(400);
    assert_has(&world.roll_back_there(None).unwrap_err(), "menu:1 serves already");
}

#[test]
fn l33_the_anchor_of_an_earlier_agent_is_refused() {
    let mut world = remote();
    world.release(2);
    world.write::<Anchor>("stage.prod", yaml("spec: {vector: null, settings: null}"));
    assert_has(&world.roll_back_there(None).unwrap_err(), "upgrade the agent");
}

#[test]
fn l35_the_hub_holds_the_stage_records_who_rolled_it_back_and_tells_people() {
    let mut world = remote();
    world.release(2);
    add_notifier(&mut world, "type: Webhook, stages: [prod], events: [Failed]");
    let hub = world.backup();
    world.roll_back_there(None).unwrap();
    world.wait(60);
    let running = world.running();

    world.restore(hub);
    world.live(HOUR);
    assert_eq!((world.running(), world.state()), (running, (1, 2, 0)));
    let deed = "nina rolled the Stage back from registry.example/bakery//menu:2 to";
    assert_has(&world.condition::<Stage>("prod", "Ready"), &format!("Unknown/RolledBackLocally: {deed}"));
    let failure = &world.get::<StageHistory>("stage.eu.prod")["spec"]["releases"][0]["failure"];
    assert!(failure.as_str().is_some_and(|it| it.starts_with(deed) && it.ends_with("(it burns)")), "{failure}");
    assert!(titles(&world.sent()).contains(&json!("menu:2 has failed in eu/prod")));

    assert_has(&world.resume(false).unwrap_err(), "roll it back to that vector here too");
    world.roll_back();
    world.resume(false).unwrap();
    assert_eq!((world.state(), world.anchored().rollback), ((1, 1, 100), None));
    world.release(3);
    assert_eq!((world.state(), world.anchored().last_good), ((3, 3, 100), Some(vector(1))));
}

#[test]
fn l35_the_history_has_each_of_several_rollbacks() {
    let mut world = remote();
    (2..4).for_each(|version| world.release(version));
    let hub = world.backup();
    for _ in 0..2 {
        world.roll_back_there(None).unwrap();
        world.wait(60);
    }
    world.restore(hub);
    let failure = &world.get::<StageHistory>("stage.eu.prod")["spec"]["releases"][0]["failure"];
    assert_has(failure, "(it burns); then nina rolled the Stage back from registry.example/bakery//menu:2 to");
}

#[test]
fn l35_a_vector_that_was_rolled_back_in_its_cluster_is_not_promoted_onward() {
    let mut world = remote();
    world.release(2);
    world.write::<StagePolicy>(
        "later",
        yaml("spec: {target: {landscape: eu, stages: [test]}, gates: [{name: votes, approvals: {required: 1}}]}"),
    );
    world.promote_onward();
    world.live(10);
    let hub = world.backup();
    world.roll_back_there(None).unwrap();
    world.restore(hub);
    let gates = block_on(world.policies.gates(&StageName::new("bakery", "eu", "test"))).unwrap();
    assert!(gates.promotions[0].gates.iter().any(|gate| gate.reason == "SourceWentBack"), "{gates:?}");
    world.roll_back();
    assert_has(&world.resume(false).unwrap_err(), "is still under way in its cluster");
}

#[test]
fn l35_a_replaced_hub_records_a_rollback_with_the_release_that_follows_it() {
    let mut world = remote();
    world.release(2);
    let hub = world.backup();
    world.roll_back_there(None).unwrap();
    world.wait(60);
    world.restore(hub.into_iter().filter(|object| object["kind"] == "DeploymentTarget").collect());
    world.write::<Stage>("prod", yaml("spec: {}"));
    world.live(10);
    assert_has(&world.resume(false).unwrap_err(), "promote that vector here");
    world.promote(1, "olga", "it serves");
    world.resume(false).unwrap();
    let release = &world.get::<StageHistory>("stage.eu.prod")["spec"]["releases"][0];
    assert_eq!((&release["overrides"][0]["by"], world.state()), (&json!("nina"), (1, 1, 100)));
}
