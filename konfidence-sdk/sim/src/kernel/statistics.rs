//! Counts of what happened in worlds. The absence of violations means little unless many faults occurred.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;

use super::InjectedFault;

/// Counts of steps, faults and actions.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Statistics<A> {
    /// Steps that were possible.
    pub steps: u64,
    /// Requests of controllers and operations, cached reads included.
    pub requests: u64,
    /// Writes of any author that changed an object.
    pub writes: u64,
    /// Requests that failed on purpose.
    pub faults: BTreeMap<InjectedFault, u64>,
    /// All other faults.
    pub disturbances: BTreeMap<Disturbance, u64>,
    /// Actions of users that were possible.
    pub actions: BTreeMap<A, u64>,
}

/// A fault other than the failure of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Disturbance {
    /// A controller restarted between two requests.
    Crash,
    /// An idle controller paused.
    Pause,
    /// A controller paused between reading and writing.
    PauseInReconcile,
    /// A read was answered by a cache that lagged.
    StaleRead,
    /// A change was delivered after further changes of its kind had happened.
    DelayedEvent,
    /// A change was delivered after a later one of another kind.
    OvertakenEvent,
    /// A change was delivered again.
    RepeatedEvent,
    /// A change reached the cache but not the queue.
    LostEvent,
    /// A cache jumped to the present and skipped the changes in between.
    Relist,
    /// A key was queued without a change.
    Resync,
    /// The clock moved.
    ClockMove,
    /// A request to a simulated port failed.
    PortFault,
}

impl<A> Statistics<A> {
    pub(super) fn note(&mut self, disturbance: Disturbance) {
        *self.disturbances.entry(disturbance).or_default() += 1;
    }

    pub(super) fn note_request(&mut self, fault: Option<InjectedFault>) {
        self.requests += 1;
        if let Some(fault) = fault {
            *self.faults.entry(fault).or_default() += 1;
        }
    }
}

impl<A> Default for Statistics<A> {
    fn default() -> Self {
        let (faults, disturbances, actions) = Default::default();
        Self { steps: 0, requests: 0, writes: 0, faults, disturbances, actions }
    }
}

impl<A: Copy + Ord> AddAssign<&Self> for Statistics<A> {
    fn add_assign(&mut self, other: &Self) {
        self.steps += other.steps;
        self.requests += other.requests;
        self.writes += other.writes;
        add(&mut self.faults, &other.faults);
        add(&mut self.disturbances, &other.disturbances);
        add(&mut self.actions, &other.actions);
    }
}

fn add<K: Copy + Ord>(sum: &mut BTreeMap<K, u64>, other: &BTreeMap<K, u64>) {
    for (key, count) in other {
        *sum.entry(*key).or_default() += count;
    }
}

impl<A: fmt::Debug> fmt::Display for Statistics<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:>12} steps\n{:>12} requests\n{:>12} writes", self.steps, self.requests, self.writes)?;
        writeln!(f, "injected faults")?;
        self.faults.iter().try_for_each(|(fault, count)| writeln!(f, "{count:>12} {fault}"))?;
        writeln!(f, "disturbances")?;
        self.disturbances.iter().try_for_each(|(disturbance, count)| writeln!(f, "{count:>12} {disturbance:?}"))?;
        writeln!(f, "actions of users")?;
        self.actions.iter().try_for_each(|(action, count)| writeln!(f, "{count:>12} {action:?}"))
    }
}
