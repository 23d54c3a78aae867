//! Runs of one world, from a seed or from a list of steps.

use std::fmt::{self, Debug};

use super::random::Random;
use super::scheduler::propose;
use super::shrink::shrink;
use super::{Plug, Scenario, SimStep, Statistics, Trace, Violation, World};

/// Maximum number of steps of all attempts to shrink: a few seconds in a debug build.
const SHRINK_BUDGET: u64 = 120_000;
/// The cost of creating a world, in steps.
const WORLD_COST: u64 = 20;

/// A world in which a statement of the specification did not hold.
#[derive(Debug)]
#[non_exhaustive]
pub struct Counterexample<A> {
    /// The name of the scenario.
    pub scenario: String,
    /// The seed of the world; 0 for a replay.
    pub seed: u64,
    /// The violated statement.
    pub violation: Violation,
    /// The steps that lead to it.
    pub steps: Vec<SimStep<A>>,
    /// The trace of those steps.
    pub trace: Trace,
}

impl<A: Debug> std::error::Error for Counterexample<A> {}

impl<A: Debug> fmt::Display for Counterexample<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "seed {} of {:?}: {}", self.seed, self.scenario, self.violation)?;
        writeln!(f, "\n{}\nsteps for `replay` with the same scenario:", self.trace)?;
        let source = |step| format!("{step:?}").replace("ages: [", "ages: vec![");
        self.steps.iter().try_for_each(|step| writeln!(f, "    SimStep::{},", source(step)))
    }
}

type Checked<T, A> = Result<T, Box<Counterexample<A>>>;
/// The steps that were taken, and the violation that ended them.
pub type Driven<A> = (Vec<SimStep<A>>, Option<Violation>);

/// Runs one world of `scenario` for `steps` steps that `seed` chooses, then lets it come to rest.
///
/// # Errors
/// A shrunk [`Counterexample`] if a statement does not hold.
pub fn run<P: Plug>(scenario: &Scenario<P>, seed: u64, steps: usize) -> Checked<Statistics<P::Action>, P::Action> {
    let mut world = World::new(scenario);
    match drive(&mut world, seed, steps) {
        (_, None) => Ok(world.statistics),
        (steps, Some(violation)) => Err(counterexample(&|| World::new(scenario), seed, steps, violation).into()),
    }
}

/// Takes exactly these steps in a world of `scenario`, and returns the trace.
///
/// # Errors
/// A [`Counterexample`] if a statement does not hold.
pub fn replay<P: Plug>(scenario: &Scenario<P>, steps: &[SimStep<P::Action>]) -> Checked<Trace, P::Action> {
    let mut world = World::new(scenario);
    world.record_trace();
    let Some(violation) = play(&mut world, steps) else { return Ok(world.trace) };
    let (scenario, steps) = (world.scenario.name, steps.to_vec());
    Err(Box::new(Counterexample { scenario, seed: 0, violation, steps, trace: world.trace }))
}

/// Shrinks the steps that led to `violation`, and records their trace.
pub(crate) fn counterexample<P: Plug>(
    create: &dyn Fn() -> World<P>,
    seed: u64,
    steps: Vec<SimStep<P::Action>>,
    violation: Violation,
) -> Counterexample<P::Action> {
    let (mut budget, mut cost) = (SHRINK_BUDGET, SHRINK_BUDGET / 4);
    let steps = shrink(steps, |steps| {
        if budget == 0 {
            return false;
        }
        let mut world = create();
        // Without a limit, steps that no longer fail could spend the whole budget on coming to rest.
        world.limit = (cost * 2 + 200).min(budget);
        let fails = play(&mut world, steps).is_some_and(|found| found.statement == violation.statement);
        budget = budget.saturating_sub(world.statistics.steps + WORLD_COST);
        if fails {
            cost = world.statistics.steps;
        }
        fails
    });
    let mut world = create();
    world.record_trace();
    let violation = play(&mut world, &steps).unwrap_or(violation);
    Counterexample { scenario: world.scenario.name, seed, violation, steps, trace: world.trace }
}

/// Takes random steps, then settles the world with one controller or with all.
pub(crate) fn drive<P: Plug>(world: &mut World<P>, seed: u64, steps: usize) -> Driven<P::Action> {
    let (mut taken, mut violation) = drive_only(world, seed, steps);
    if violation.is_none() {
        let is_alone = world.scenario.clock_offset.abs() >= P::MAX_CLOCK_OFFSET || seed.is_multiple_of(2);
        let end = SimStep::Settle { healthy: if is_alone { 1 } else { world.controllers.len() } };
        violation = world.step(&end).err();
        taken.push(end);
    }
    (taken, violation)
}

/// Takes random steps.
pub fn drive_only<P: Plug>(world: &mut World<P>, seed: u64, steps: usize) -> Driven<P::Action> {
    let (mut random, mut taken) = (Random::new(seed), Vec::with_capacity(steps + 1));
    // A world in which no proposal is possible must end too.
    for _ in 0..steps.saturating_mul(4) {
        let step = propose(world, &world.scenario.faults, &mut random);
        let result = world.step(&step);
        taken.extend((result != Ok(false)).then_some(step));
        if result.is_err() || taken.len() >= steps {
            return (taken, result.err());
        }
    }
    (taken, None)
}

/// Takes `steps` up to the first violation.
pub fn play<P: Plug>(world: &mut World<P>, steps: &[SimStep<P::Action>]) -> Option<Violation> {
    steps.iter().find_map(|step| world.step(step).err())
}
