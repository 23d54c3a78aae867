//! One search and its outcome.

use std::time::Duration;

use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk_sim::promotion::Bug;
use stateright::{Checker, Model};

use crate::model::{Exploration, HOLDS};
use crate::scenario::Scenario;

/// Bounds at which a search is cut.
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    /// Maximum distance from the initial state.
    pub depth: Option<usize>,
    /// Maximum number of transitions; the search may exceed it by a few thousand.
    pub steps: Option<usize>,
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The scenario that was explored.
    pub scenario: Scenario,
    /// Number of distinct states.
    pub states: usize,
    /// Number of transitions between them.
    pub transitions: usize,
    /// Distance from the initial state up to which every state was visited.
    pub depth: usize,
    /// Number of distinct inputs of `decide`.
    pub decisions: usize,
    /// Number of distinct present states that were brought to rest (S6).
    pub converging: usize,
    /// Hash of the set of those present states.
    pub converging_hash: u64,
    /// Whether every reachable state was visited.
    pub is_complete: bool,
    /// Wall-clock time of the search.
    pub took: Duration,
    /// A shortest trace to a violation, if there is one.
    pub violation: Option<String>,
}

/// Explores `scenario` breadth first on one thread, so that a trace is a shortest one and the same in every run.
pub fn explore(scenario: Scenario, bug: Option<Bug>, limits: Limits) -> Outcome {
    let started = SystemClock.now();
    let mut checker = Exploration::new(scenario.clone(), bug).checker();
    if let Some(depth) = limits.depth {
        checker = checker.target_max_depth(depth + 2);
    }
    if let Some(steps) = limits.steps {
        checker = checker.target_state_count(steps);
    }
    let checker = checker.spawn_bfs().join();
    let model = checker.model();
    // Stateright's depth counts states, not transitions.
    let reached = checker.max_depth().saturating_sub(1);
    let is_cut = limits.steps.is_some_and(|steps| checker.state_count() >= steps);
    let visited = if is_cut { reached.saturating_sub(1) } else { reached };
    let violation = checker.discovery(HOLDS).map(|path| model.trace(&path.into_vec()));
    let converging = model.converging.entries();
    Outcome {
        states: checker.unique_state_count(),
        transitions: checker.state_count().saturating_sub(1),
        depth: limits.depth.unwrap_or(usize::MAX).min(visited),
        decisions: model.decisions.entries().len(),
        converging: converging.len(),
        converging_hash: converging.keys().fold(0, |all, present| all ^ present),
        is_complete: violation.is_none() && !is_cut && limits.depth.is_none_or(|depth| reached <= depth),
        took: SystemClock.now().duration_since(started).unsigned_abs(),
        violation,
        scenario,
    }
}
