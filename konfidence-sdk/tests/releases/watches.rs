//! The checks that go on after the commit, and the return from a vector that fails them.

use konfidence_types::delivery::{EndpointSlice, VectorDeployment};

use super::invariants::weights;
use super::world::*;

/// Returns a world in which version 2 has just become active, and test follows prod.
fn watched(more: &str) -> World {
    let mut world = World::with(&format!(
        "rollout: {{{more} watch: {{checks: [it], duration: 10m}}, checks: [{{name: it, http: {{server: gateway, path: /shop}}}}]}}"
    ));
    world.promote_onward();
    world.wait(121);
    world.answer_through_gateway(200, Ok(""));
    world.publish("prod", 2);
    world.wait(30);
    assert_eq!((world.state(), world.rollout().is_watched), ((2, 2, 100), true));
    world
}

fn onward(world: &World) -> Value {
    world.get::<Stage>("test")["spec"]["vector"].clone()
}

#[test]
fn g53_a_vector_flows_on_only_after_its_watch() {
    let mut world = watched("");
    world.wait(560);
    assert_ne!(onward(&world), vector(2));
    world.wait(30);
    assert_eq!((onward(&world), world.gates().rollout), (json!(vector(2)), None));
}

#[test]
fn g53_a_watch_runs_through_the_steps_too() {
    let mut world = watched("steps: [{traffic: 10, duration: 20s}],");
    world.wait(HOUR);
    world.answer_through_gateway(500, Ok(""));
    world.publish("prod", 3);
    assert_has(&world.rollout().failure.unwrap(), "check it failed at 10%");
}

#[test]
fn g53_without_evidence_a_vector_keeps_its_users_and_needs_an_override_to_flow_on() {
    let mut world = watched("");
    world.answer(|_| Err("gateway cannot be reached".into()));
    world.wait(2 * HOUR);
    assert_eq!(world.state(), (2, 2, 100));
    assert_has(&world.rollout().failure.unwrap(), "without evidence");
    assert_ne!(onward(&world), vector(2));
    world.overrule("steps");
    assert_eq!(onward(&world), vector(2));
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn g54_a_failure_takes_the_stage_back_through_any_gate_wherever_the_controllers_are_killed() {
    for writes in 0.. {
        let mut world = watched("");
        world.policy("stop", "gates: [{name: stop, freeze: {}}, {name: vote, approvals: {required: 1}}]");
        world.write::<VectorPromotionConfig>("prod", yaml("spec: {requireApproval: true}"));
        world.settle();
        world.answer_through_gateway(500, Ok(""));
        *world.invariants.fuse.lock().unwrap() = Some(writes);
        world.wait(HOUR);
        assert_eq!(
            (world.state(), onward(&world), world.newest().spec.sequence),
            ((1, 1, 100), json!(vector(1)), 3),
            "{writes}"
        );
        if world.invariants.fuse.lock().unwrap().is_some() {
            break;
        }
    }
}

#[test]
fn g54_a_vector_that_loses_its_endpoints_is_taken_back_although_its_checks_are_good() {
    let mut world = watched("");
    world.write::<EndpointSlice>(&world.rollout().id, yaml("endpoints: []"));
    world.wait(10);
    assert_eq!(world.state(), (1, 1, 100));
    assert_has(
        &world.condition::<VectorPromotionConfig>("prod", "Ready"),
        "because a Service has lost its ready endpoints",
    );
}

#[test]
fn g53_a_vector_that_is_not_ready_does_not_pass_its_watch() {
    let mut world = watched("");
    world.down = vec!["deployer"];
    let failure = "{type: Ready, status: 'False', reason: Broken, message: '', lastTransitionTime: '2026-01-01T00:00:00Z', observedGeneration: 1}";
    world.write::<VectorDeployment>(&world.rollout().id, yaml(&format!("status: {{conditions: [{failure}]}}")));
    world.wait(HOUR);
    assert_eq!((world.state(), onward(&world)), ((2, 2, 100), json!(vector(1))));
}

#[test]
fn g62_the_previous_vector_may_still_answer_right_after_the_commit() {
    let mut world = watched("");
    world.wait(HOUR);
    world.answer_through_gateway(404, Ok(""));
    world.publish("prod", 3);
    world.wait(10);
    world.answer_through_gateway(200, Ok(""));
    world.wait(HOUR);
    assert_eq!(onward(&world), vector(3));
}

#[test]
fn g54_a_kept_vector_needs_no_deployment_and_the_next_version_is_released_as_usual() {
    let mut world = watched("keepPrevious: 1h,");
    let kept = world.get::<Stage>("prod")["status"]["active"]["previous"].clone();
    world.down = vec!["deployer"];
    world.answer_through_gateway(500, Ok(""));
    world.wait(60);
    assert_eq!(json!(weights(&world.route())[0].0), kept);
    world.down.clear();
    world.answer_through_gateway(200, Ok(""));
    world.wait(60);
    world.publish("prod", 3);
    world.wait(HOUR);
    assert_eq!((world.state(), onward(&world)), ((3, 3, 100), json!(vector(3))));
}
