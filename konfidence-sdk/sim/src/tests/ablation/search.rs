//! The search for a script: random worlds until one shows the case, then shrinking.

use std::collections::BTreeMap;

use super::scripts::Script;
use super::{Ablated, Case};
use crate::kernel::run::{drive, drive_only};
use crate::kernel::shrink::shrink;

/// Lengths of the worlds in steps, used in turn.
const LENGTHS: [usize; 3] = [40, 80, 160];
/// Maximum number of worlds for one case.
const MAX_WORLDS: u64 = 4000;
/// Number of worlds between two reports of progress.
const BATCH: u64 = 100;

pub(super) fn find<P: Ablated>(case: &Case<P>) -> Option<Script<P>> {
    let mut violated = BTreeMap::<&str, u32>::new();
    for (seed, length) in (0..MAX_WORLDS).zip(LENGTHS.into_iter().cycle()) {
        if seed % BATCH == 0 {
            eprintln!("{}: searching from seed {seed}; violated so far: {violated:?}", case.name());
        }
        let mut varied = case.clone();
        varied.scenario.faults = P::faults(seed);
        // Settling hides many requests in one step, so it is tried late unless the statement is known to need it.
        let settles = P::AT_REST.contains(&case.violates) || seed >= BATCH && seed % 5 == 0;
        let run = if settles { drive } else { drive_only };
        let (steps, Some(violation)) = varied.with_defect(|world| run(world, seed, length)) else { continue };
        *violated.entry(violation.statement).or_default() += 1;
        if violation.statement == case.violates && case.is_shown_by(&steps).is_ok() {
            return Some(Script { worlds: seed + 1, steps: shrink(steps, |steps| case.is_shown_by(steps).is_ok()) });
        }
    }
    None
}
