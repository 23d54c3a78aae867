//! Random worlds of templates, and that they notice a missing rule.

use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};
use konfidence_sdk_sim::internal::{drive_only, play};
use konfidence_sdk_sim::{Disturbance, SimStep, Statistics, Survey, World};

use super::{Templates, UserAction};

fn survey(steps: u64) -> Statistics<UserAction> {
    let report = Survey::of(steps, 0).run(Templates::scenario);
    assert!(report.counterexample.is_none(), "{}", report.counterexample.unwrap());
    report.statistics
}

/// I1, I2, I3, I4, I5, I6, I7, I8, I9, I10
#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn the_invariants_hold_in_random_worlds() {
    let statistics = survey(40_000);
    assert_eq!(statistics.actions.len(), Templates::scenario(0).actions.len(), "{statistics}");
    assert!([Disturbance::PortFault, Disturbance::Crash].iter().all(|it| statistics.disturbances.contains_key(it)));
}

#[test]
#[ignore = "takes several minutes"]
fn the_invariants_hold_in_many_random_worlds() {
    survey(600_000);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn a_missing_rule_violates_its_invariant() {
    let rules = [
        (Ablation::VersionIsTheClock, "I1"),
        (Ablation::ResumesOvertaken, "I2"),
        (Ablation::VerifiesNothing, "I5"),
        (Ablation::AssemblesWhatResolves, "I10"),
    ];
    for (rule, statement) in rules {
        let violates = |seed| {
            let (_, violation) = drive_only(&mut World::new(&Templates::scenario(seed)), seed, 1500);
            violation.is_some_and(|violation| violation.statement == statement)
        };
        assert!(with_ablation(Some(rule), || (0..40).any(violates)), "{rule:?} is not noticed");
    }
}

#[test]
fn a26_without_the_comparison_a_strangers_vector_is_published() {
    let turn = |key| SimStep::Turn { controller: 0, key, fault: None };
    let take = SimStep::Act { action: UserAction::TakeTag, key: 1, pick: 0 };
    let write =
        [SimStep::Sprint { controller: 0, kind: 0 }, SimStep::Continue { controller: 0 }, turn(0), turn(1), take];
    let steps: Vec<_> = write.iter().cycle().take(4 * write.len()).cloned().collect();
    let violation = |rule| with_ablation(rule, || play(&mut World::new(&Templates::scenario(0)), &steps));
    assert_eq!(violation(None), None);
    assert_eq!(violation(Some(Ablation::AcceptsAnyVector)).map(|it| it.statement), Some("I8"));
}
