//! Random worlds of one Stage, and the traces that show what three of the rules prevent.

use jiff::SignedDuration;
use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};
use konfidence_sdk_sim::internal::play;
use konfidence_sdk_sim::{Scenario, SimStep, Survey, World};

use super::{Routes, RoutingAction};

type Step = SimStep<RoutingAction>;

/// The numbers of kinds in steps, and one that no kind has.
const ROUTE: usize = 0;
const DEPLOYMENT: usize = 1;
const ACTIVATION: usize = 2;
const NEVER: usize = 99;

const PROMOTE: Step = SimStep::Act { action: RoutingAction::Promote, key: 0, pick: 0 };
const FOREIGN: Step = SimStep::Tick { pick: 0 };

/// Lets a controller run until it is idle, or until it is about to write `kind`.
const fn run(controller: usize, kind: usize) -> Step {
    SimStep::Sprint { controller, kind }
}

/// Lets the first controller run while only its caches of deployments and activations advance.
fn on_stale_caches() -> Vec<Step> {
    let deliver = |kind| SimStep::Deliver { controller: 0, kind, queued: true };
    let turn = [SimStep::Begin { controller: 0, key: 0 }, SimStep::Turn { controller: 0, key: 0, fault: None }];
    (0..200).flat_map(|_| [deliver(DEPLOYMENT), deliver(ACTIVATION)].into_iter().chain(turn.clone())).collect()
}

/// Checks that `steps` on a serving Stage violate `statement` without the rule, and nothing with it.
fn assert_prevents(rule: Ablation, statement: &str, steps: &[Step]) {
    let mut plug = Routes::default();
    plug.settings.warm_up = SignedDuration::ZERO;
    let steps = [&[SimStep::Settle { healthy: 2 }], steps].concat();
    let violation =
        |ablation| with_ablation(ablation, || play(&mut World::new(&Scenario::new("rule", plug.clone())), &steps));
    assert_eq!(violation(None), None);
    assert_eq!(violation(Some(rule)).map(|it| it.statement), Some(statement));
}

/// I1, I2, I3, I4, I5, I6, I7, I8, I9, I10, I11, I12
#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn the_invariants_hold_in_random_worlds() {
    let report = Survey::of(150_000, 0).run(Routes::scenario);
    assert!(report.counterexample.is_none(), "{}", report.counterexample.unwrap());
    let taken = report.statistics.actions.values().filter(|count| **count > 0).count();
    assert_eq!(taken, Routes::scenario(0).actions.len(), "{}", report.statistics);
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn r17_without_the_live_stage_an_outdated_vector_is_routed() {
    let steps = [vec![PROMOTE, run(0, NEVER), FOREIGN, PROMOTE], on_stale_caches()].concat();
    assert_prevents(Ablation::TrustsCachedStage, "I4", &steps);
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn r57_without_the_live_route_a_routed_vector_is_retired() {
    let mut steps = vec![PROMOTE, run(0, NEVER), FOREIGN, run(0, NEVER), FOREIGN, run(0, NEVER)];
    steps.extend([SimStep::Wait { seconds: 60 }, SimStep::Act { action: RoutingAction::Redirect, key: 0, pick: 0 }]);
    assert_prevents(Ablation::RetiresOnCachedRoute, "I3", &[steps, on_stale_caches()].concat());
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn r58_without_the_fence_a_paused_leader_flips_to_nothing() {
    let mut steps = vec![PROMOTE, run(0, NEVER), FOREIGN, run(0, ROUTE)];
    steps.extend((0..4).flat_map(|_| [PROMOTE, run(1, NEVER)]));
    steps.push(run(0, NEVER));
    assert_prevents(Ablation::NoRouteFence, "I11", &steps);
}
