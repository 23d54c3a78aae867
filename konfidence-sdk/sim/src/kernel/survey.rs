//! Many worlds from consecutive seeds, with a result that does not depend on the number of threads.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;

use super::meter::{self, Meter};
use super::run::{counterexample, drive};
use super::states::{States, Visited};
use super::{Counterexample, Plug, Scenario, Statistics, Stopwatch, TimeProfile, World};

/// Lengths of worlds, in steps: short ones end in intermediate states, long ones accumulate history.
const LENGTHS: [usize; 5] = [60, 120, 200, 400, 800];

/// The parameters of a run of many worlds.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Survey {
    /// The seed of the first world; the others have the seeds that follow.
    pub seed: u64,
    /// Minimum number of steps of all worlds, those of coming to rest included.
    pub steps: u64,
    /// Number of random steps of each world; `None`: chosen by its seed.
    pub length: Option<usize>,
    /// Number of worlds that run at once.
    pub threads: NonZero<usize>,
    /// The clock for the [`TimeProfile`], if one is wanted.
    pub stopwatch: Option<Stopwatch>,
}

/// The result of a survey.
#[derive(Debug)]
#[non_exhaustive]
pub struct SurveyReport<A> {
    /// Number of worlds.
    pub worlds: u64,
    /// What happened in them.
    pub statistics: Statistics<A>,
    /// Number of distinct states, disregarding versions and times.
    pub states: usize,
    /// The time of all threads, if it was measured.
    pub profile: TimeProfile,
    /// The first world, by seed, in which a statement did not hold. It ends the survey.
    pub counterexample: Option<Counterexample<A>>,
}

impl Survey {
    /// Creates a survey of `steps` steps in all, from `seed` on, on all cores.
    pub fn of(steps: u64, seed: u64) -> Self {
        let threads = thread::available_parallelism().unwrap_or(NonZero::<usize>::MIN);
        Self { seed, steps, length: None, threads, stopwatch: None }
    }

    /// Runs the worlds, each with the scenario that `scenario` returns for its seed.
    pub fn run<P: Plug>(&self, scenario: impl Fn(u64) -> Scenario<P> + Sync) -> SurveyReport<P::Action> {
        let overhead = self.stopwatch.map(meter::overhead).unwrap_or_default();
        let next = AtomicU64::new(self.seed);
        let run_next = || {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            let meter = self.stopwatch.map(|stopwatch| Meter::new(stopwatch, overhead)).unwrap_or_default();
            let mut world = World::measured(scenario(seed), meter.clone(), Some(States::default()));
            let driven = drive(&mut world, seed, self.length.unwrap_or(LENGTHS[(seed % 5) as usize]));
            let World { statistics, states, .. } = { world };
            (seed, (driven, statistics, states.unwrap_or_default().visited, meter.profile()))
        };
        let (statistics, profile) = Default::default();
        let mut report = SurveyReport { worlds: 0, statistics, states: 0, profile, counterexample: None };
        let (sender, receiver) = mpsc::sync_channel(self.threads.get() * 4);
        thread::scope(|scope| {
            for sender in std::iter::repeat_n(sender, self.threads.get()) {
                scope.spawn(move || while sender.send(run_next()).is_ok() {});
            }
            // Worlds count in the order of their seeds, whichever ends first.
            let (mut early, mut visited, mut seed) = (BTreeMap::new(), Visited::default(), self.seed);
            for world in receiver {
                early.extend([world]);
                while let Some(((steps, violation), statistics, states, profile)) = early.remove(&seed) {
                    visited.extend(states);
                    report.worlds += 1;
                    report.statistics += &statistics;
                    report.profile += profile;
                    report.states = visited.len();
                    let create = || World::new(&scenario(seed));
                    report.counterexample = violation.map(|violation| counterexample(&create, seed, steps, violation));
                    if report.counterexample.is_some() || report.statistics.steps >= self.steps {
                        return;
                    }
                    seed = seed.wrapping_add(1);
                }
            }
        });
        report
    }
}
