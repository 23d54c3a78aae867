//! The state and the changes of Stages that are not released through git.

use futures::{FutureExt, StreamExt};
use konfidence_sdk::project::Project;
use konfidence_sdk::project::versions::{ChangeKind, StageState, State};

use super::world::*;

/// Returns a Stage that asks for a vector, with conditions of the form `TYPE STATUS REASON`.
fn stage_with(conditions: &[&str]) -> Stage {
    let conditions = conditions.iter().map(|text| {
        let words: Vec<_> = text.split(' ').collect();
        json!({"type": words[0], "status": words[1], "reason": words[2], "message": "", "lastTransitionTime": "2027-01-01T00:00:00Z"})
    });
    let status = json!({"conditions": conditions.collect::<Vec<_>>()});
    serde_json::from_value(json!({"metadata": {}, "spec": {"vector": "menu:1"}, "status": status})).unwrap()
}

#[test]
fn the_conditions_of_a_stage_give_its_state() {
    let (deploying, no_api) = ("Ready False Deploying", "Serving False GatewayAPIMissing");
    for (conditions, expected) in [
        (&[][..], (State::Running, false, None)),
        (&[deploying, no_api], (State::Running, false, None)),
        (&[deploying, no_api, "Stalled True Deploying"], (State::Failed, true, Some("GatewayAPIMissing"))),
        (&[deploying, "Serving False NeverActivated"], (State::Deploying, false, Some("NeverActivated"))),
        (&["Serving False RouteAltered"], (State::NotReady, true, Some("RouteAltered"))),
        (
            &["Ready False ActiveVectorNotReady", "Serving Unknown BackendNotReady"],
            (State::NotReady, true, Some("Unknown")),
        ),
        (&[deploying, "Connected False NoContact"], (State::Unknown, true, None)),
        (&[deploying, "Returned False ReturnFailed"], (State::Failed, true, Some("ReturnFailed"))),
    ] {
        let state = StageState::of(&stage_with(conditions));
        assert_eq!((state.state, state.needs_attention, state.fault), expected, "{conditions:?}");
    }
}

#[test]
fn a_routed_vector_waits_for_its_gate_and_fails_its_check() {
    let mut world = World::with(
        "rollout: {steps: [{traffic: 10, duration: 20s, checks: [it]}], checks: [{name: it, http: {server: gateway, path: /shop}}]}",
    );
    world.policy("stop", "gates: [{name: stop, freeze: {}}]");
    let project = Project::open(world.store.clone(), "bakery").with_clock(world.clock.clone());
    let mut changes = block_on(project.changes()).unwrap();
    let mut news = || {
        let all = std::iter::from_fn(|| changes.next().now_or_never()).map(|change| change.unwrap().unwrap());
        all.map(|change| (change.title, change.kind)).collect::<Vec<_>>()
    };
    world.publish("prod", 2);
    let waiting = news();
    assert!(matches!(&waiting[..], [(_, ChangeKind::Waits { state: State::WaitsForGates, .. })]), "{waiting:?}");

    world.answer_through_gateway(500, Ok(""));
    world.lift("stop");
    world.wait(HOUR);
    let failed = news();
    let [(title, ChangeKind::Failed { cause, .. })] = &failed[..] else { panic!("{failed:?}") };
    assert_eq!(title, "2");
    assert_has(cause, "check it failed");
}
