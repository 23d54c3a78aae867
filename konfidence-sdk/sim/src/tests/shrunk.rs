//! Shrinking of counterexamples.

use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::store::engine::HistoryEntry;
use konfidence_types::VectorPromotion;

use crate::kernel::run::{counterexample, drive};
use crate::{Scenario, World};

/// Stands in for a violation that needs many steps: a promotion starts, stalls for five minutes, and is retired.
fn timed_out(event: &HistoryEntry) -> bool {
    event.object.parse::<VectorPromotion>().is_ok_and(|it| Phase::of_promotion(&it) == Phase::TimedOut)
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn a_long_trace_shrinks_to_the_steps_that_it_needs() {
    let lengths = (0..).filter_map(|seed| {
        let create = || {
            let mut world = World::new(&Scenario::random(seed));
            world.checker.forbidden = Some(timed_out);
            world
        };
        let (steps, violation) = drive(&mut create(), seed, 400);
        let shrunk = counterexample(&create, seed, steps.clone(), violation?);
        assert_eq!(shrunk.violation.statement, "forbidden");
        assert!(shrunk.steps.len() <= 40, "{} steps\n{shrunk}", shrunk.steps.len());
        Some(steps.len())
    });
    assert!(lengths.take(4).max() > Some(100), "nothing was long enough to need shrinking");
}
