//! Reduction of a failing list of steps.
//!
//! Whole classes of steps are removed first (one controller, one key, all faults), then runs of decreasing length from
//! the end backwards, then single faults.

use super::SimStep;

/// Removes from `steps` what `fails` does not need.
pub(crate) fn shrink<A: Clone + PartialEq>(
    steps: Vec<SimStep<A>>,
    mut fails: impl FnMut(&[SimStep<A>]) -> bool,
) -> Vec<SimStep<A>> {
    if !fails(&steps) {
        return steps;
    }
    let mut best = Best { steps, fails };
    best.remove_classes();
    best.remove_runs();
    for at in 0..best.steps.len() {
        best.attempt(|steps| steps[at] = steps[at].without_fault());
    }
    best.steps
}

struct Best<A, F> {
    steps: Vec<SimStep<A>>,
    fails: F,
}

impl<A: Clone + PartialEq, F: FnMut(&[SimStep<A>]) -> bool> Best<A, F> {
    /// Keeps a change if the steps still fail with it.
    fn attempt(&mut self, change: impl FnOnce(&mut Vec<SimStep<A>>)) {
        let mut steps = self.steps.clone();
        change(&mut steps);
        if steps != self.steps && (self.fails)(&steps) {
            self.steps = steps;
        }
    }

    fn without(&mut self, is_removed: impl Fn(&SimStep<A>) -> bool) {
        self.attempt(|steps| steps.retain(|step| !is_removed(step)));
    }

    fn remove_classes(&mut self) {
        for number_of in [SimStep::controller, SimStep::key] {
            for number in (0..=self.steps.iter().filter_map(number_of).max().unwrap_or(0)).rev() {
                self.without(|step| number_of(step) == Some(number));
            }
        }
        self.without(|step| matches!(step, SimStep::Resync { .. }));
        self.without(|step| matches!(step, SimStep::Repeat { .. }));
        self.without(|step| matches!(step, SimStep::Relist { .. }));
        self.without(|step| matches!(step, SimStep::Crash { .. }));
        self.without(|step| matches!(step, SimStep::Pause { .. } | SimStep::Continue { .. }));
        self.without(|step| matches!(step, SimStep::Wait { .. } | SimStep::WakeUp));
        self.without(|step| matches!(step, SimStep::CollectGarbage));
        self.without(|step| matches!(step, SimStep::UserTurn { .. }));
        self.without(|step| matches!(step, SimStep::Act { .. }));
        self.attempt(|steps| *steps = steps.iter().map(SimStep::without_fault).collect());
    }

    fn remove_runs(&mut self) {
        let mut run = self.steps.len().div_ceil(2);
        while run > 0 {
            let before = self.steps.len();
            for end in (1..=before).rev().step_by(run) {
                self.attempt(|steps| drop(steps.drain(end.saturating_sub(run)..end)));
            }
            // Single steps are tried as long as that helps: removing one can make another unnecessary.
            if run > 1 || self.steps.len() == before {
                run /= 2;
            }
        }
    }
}
