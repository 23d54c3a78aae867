//! The driver of a pass: load, decide and apply, until a plan is empty, the budget is used up or a step fails.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use futures::future::BoxFuture;
use jiff::{SignedDuration, Timestamp};

use super::apply::{End, Ports, apply};
use super::domain::{CheckResult, Domain, Facts, LiveChecks, Plan, StoreOver};
use super::event::HeldEvents;
use super::explain::{Explain, Fact, FactState, explain};
use super::failure::{Failure, Report};
use super::kinds::KindTable;
use super::read::Reader;
use super::step::Task;
use super::write::Target;
use crate::clock::Clock;
use crate::event::EventSink;
use crate::store::{Object, ObjectRef, StoreError};

/// Limits of one pass. When one is reached, the key is queued again.
///
/// Its durations are about requests and caches, so they are real time at any [`Clock::speed`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Budget {
    /// Maximum number of decisions.
    pub decisions: usize,
    /// Maximum number of conflicts; then other writers are busy with the same objects, and their change wakes the key.
    pub conflicts: usize,
    /// Maximum number of decisions that a failure made necessary.
    pub fruitless: usize,
    /// Maximum number of plans that changed nothing before the key backs off.
    pub unchanged: usize,
    /// Maximum duration. A worker that stays with one key keeps the others waiting.
    pub time: SignedDuration,
    /// Delay of the next pass when a cache is behind a live read, in case the watch event is lost.
    pub lagging: SignedDuration,
    /// Delay of the next pass after too many conflicts, in case no change wakes the key.
    pub contended: SignedDuration,
}

impl Budget {
    /// 32 decisions and ten seconds.
    pub const DEFAULT: Self = Self {
        decisions: 32,
        conflicts: 8,
        fruitless: 3,
        unchanged: 0,
        time: SignedDuration::from_secs(10),
        lagging: SignedDuration::from_secs(5),
        contended: SignedDuration::from_secs(1),
    };
}

impl Default for Budget {
    fn default() -> Self {
        Self::DEFAULT
    }
}

/// Result of a pass.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outcome {
    /// When to reconcile again although nothing changed. `None`: only after a change.
    pub wake_up: Option<Timestamp>,
    /// Whether to reconcile again after the queue's back-off.
    pub retry: bool,
    /// Whether no object is left for the key.
    pub gone: bool,
    /// Number of steps that were done.
    pub steps: usize,
}

/// Failure that ended a pass. Earlier writes of the pass remain.
#[derive(Debug)]
pub struct Interrupted {
    /// The failure, which is never a conflict.
    pub failure: Failure,
    /// Number of steps that succeeded. If there are any, the key made progress and its back-off is reset.
    pub steps: usize,
}

impl fmt::Display for Interrupted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.failure, f)
    }
}

impl std::error::Error for Interrupted {}

/// Hook for metrics and logs that is called for every step.
pub trait Observer<D: Domain>: Send + Sync {
    /// Records a step that succeeded or failed.
    fn step(&self, key: &D::Key, report: &Report<D>);
}

/// An observer that does nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoObserver;

impl<D: Domain> Observer<D> for NoObserver {
    fn step(&self, _: &D::Key, _: &Report<D>) {}
}

/// Reconciles `key` until nothing is left to do. If `budget` is used up first, the returned wake-up is due at once;
/// after a [paced](Plan::pace) plan, when the next may follow.
///
/// Callers must obey one rule: never two calls for the same key at once in one process. Across processes no such rule is
/// needed; every write is conditional.
///
/// # Errors
/// [`Interrupted`] by a failure other than a conflict: retry with a back-off.
pub async fn reconcile<D: Domain>(
    ports: &Ports<'_, D>,
    budget: &Budget,
    observer: &dyn Observer<D>,
    memory: &mut D::Memory,
    key: &D::Key,
) -> Result<Outcome, Interrupted> {
    Pass::new(*ports, *budget, observer, key).finish(memory).await
}

/// The callback of [`Reconciler::reconcile_renewing`].
pub type Renewal<'a> = dyn Fn() -> BoxFuture<'a, ()> + Sync + 'a;

struct Pass<'a, D: Domain> {
    ports: Ports<'a, D>,
    budget: Budget,
    observer: &'a dyn Observer<D>,
    key: &'a D::Key,
    failures: Vec<Report<D>>,
    contested: BTreeSet<Target>,
    held: HeldEvents,
    steps: usize,
    renewal: Option<&'a Renewal<'a>>,
}

/// The used part of the budget.
#[derive(Default)]
struct Used {
    conflicts: usize,
    fruitless: usize,
    unchanged: usize,
    looked_again: bool,
    /// After a paced plan: the earliest time of the next.
    paced_until: Option<Timestamp>,
}

impl<'a, D: Domain> Pass<'a, D> {
    fn new(ports: Ports<'a, D>, budget: Budget, observer: &'a dyn Observer<D>, key: &'a D::Key) -> Self {
        let (failures, contested, held) = Default::default();
        Self { ports, budget, observer, key, failures, contested, held, steps: 0, renewal: None }
    }

    async fn finish(mut self, memory: &mut D::Memory) -> Result<Outcome, Interrupted> {
        let rest = self.run(memory).await;
        self.held.emit(self.ports.events);
        let steps = self.steps;
        match rest {
            Ok(outcome) => Ok(Outcome { steps, ..outcome }),
            Err(failure) => Err(Interrupted { failure, steps }),
        }
    }

    async fn run(&mut self, memory: &mut D::Memory) -> Result<Outcome, Failure> {
        let clock = self.ports.clock;
        let begun = clock.now();
        // If the clock is set back, the limit on decisions still ends the pass.
        let time = clock.clock_time(self.budget.time);
        let has_time = || clock.now().duration_since(begun) < time;
        let mut used = Used::default();
        for _ in 0..self.budget.decisions {
            if !has_time() {
                break;
            }
            let cached = Reader::cached(self.ports.store).with_contested(&self.contested);
            let Decided { snapshot, plan, differs, now, .. } =
                decide(&self.ports, &cached, self.key, memory, &self.failures).await?;
            D::decided(memory, &snapshot, now);
            let rest = Outcome { wake_up: plan.wake_up, retry: plan.retry, gone: plan.gone, steps: 0 };
            let in_case = |wait| now.saturating_add(clock.clock_time(wait)).unwrap_or(now);
            if plan.steps.is_empty() {
                // With a store that has no cache, a second load resolves the difference.
                if differs && !used.looked_again {
                    used.looked_again = true;
                    continue;
                }
                let lagging = differs.then(|| in_case(self.budget.lagging));
                return Ok(Outcome { wake_up: rest.wake_up.into_iter().chain(lagging).min(), ..rest });
            }
            if let Some(until) = used.paced_until.filter(|until| plan.pace.is_some() && now < *until) {
                return Ok(Outcome { wake_up: Some(until), ..rest });
            }
            let (observer, key, events, held) = (self.observer, self.key, self.ports.events, &mut self.held);
            let applied = apply(&self.ports, plan.steps, now, memory, has_time, |memory, report| {
                if report.result.is_ok() {
                    held.done(&report.step, events);
                }
                for event in D::note(memory, &snapshot, report) {
                    events.emit(event);
                }
                observer.step(key, report);
            })
            .await;
            self.steps += applied.done;
            for report in applied.failures.iter().filter(|_| D::READS_CONTESTED_LIVE) {
                if let (Some(true), Task::Write(write)) =
                    (report.failure().map(Failure::needs_new_decision), &report.step.task)
                {
                    self.contested.insert(write.target.clone());
                }
            }
            self.failures.extend(applied.failures);
            match applied.end {
                // Another decision would repeat the same writes, again without effect.
                End::Whole if !applied.changed => {
                    used.unchanged += 1;
                    if used.unchanged > self.budget.unchanged {
                        return Ok(Outcome { retry: true, ..rest });
                    }
                }
                End::Whole => {
                    used.paced_until = plan.pace.and_then(|pace| now.checked_add(pace).ok()).or(used.paced_until);
                    // Failures and the pace are all that a decision inherits from its pass.
                    if let (Some(renew), [], None) = (self.renewal, &*self.failures, used.paced_until) {
                        renew().await;
                    }
                }
                End::OutOfTime => break,
                End::Failed(failure) => return Err(failure),
                End::DecideAgain { conflict: true } => {
                    used.conflicts += 1;
                    if used.conflicts > self.budget.conflicts {
                        return Ok(Outcome { wake_up: Some(in_case(self.budget.contended)), ..rest });
                    }
                }
                End::DecideAgain { conflict: false } => {
                    used.fruitless += 1;
                    if used.fruitless > self.budget.fruitless {
                        return Ok(Outcome { retry: true, ..rest });
                    }
                }
            }
        }
        Ok(Outcome { wake_up: Some(clock.now()), ..Outcome::default() })
    }
}

/// A plan and what it was decided on.
pub(super) struct Decided<D: Domain> {
    pub(super) snapshot: D::Snapshot,
    pub(super) checks: BTreeMap<D::Check, CheckResult>,
    /// The time of the decision (K-c).
    pub(super) now: Timestamp,
    pub(super) plan: Plan<D>,
    /// Whether a live read differed from the snapshot.
    differs: bool,
}

/// Loads and decides, settling live checks, until there is a plan.
pub(super) async fn decide<D: Domain>(
    ports: &Ports<'_, D>,
    cached: &Reader<'_, D::Store>,
    key: &D::Key,
    memory: &D::Memory,
    failures: &[Report<D>],
) -> Result<Decided<D>, StoreError> {
    let Ports { domain, clock, events, .. } = *ports;
    let mut now = clock.now();
    let mut snapshot = domain.load(cached, key, memory).await?;
    for event in D::events(&snapshot) {
        events.emit(event);
    }
    let mut checks = BTreeMap::new();
    loop {
        if !D::TIME_BEFORE_READS {
            now = clock.now();
        }
        let facts = Facts { key, snapshot: &snapshot, memory, checks: &checks, failures, now };
        match D::decide(&facts) {
            Ok(plan) => {
                let differs = checks.values().any(|result| *result == CheckResult::Differs);
                return Ok(Decided { snapshot, checks, now, plan, differs });
            }
            Err(LiveChecks(wanted)) => {
                if D::TIME_BEFORE_READS {
                    now = clock.now();
                }
                let before = checks.len();
                for check in wanted {
                    if let std::collections::btree_map::Entry::Vacant(unsettled) = checks.entry(check) {
                        let result = domain.verify(&cached.live(), key, &mut snapshot, unsettled.key()).await?;
                        unsettled.insert(result);
                    }
                }
                if checks.len() == before {
                    // It would ask for ever.
                    let plan = Plan { retry: true, ..Plan::default() };
                    return Ok(Decided { snapshot, checks, now, plan, differs: false });
                }
            }
        }
    }
}

/// A domain, its ports, and what it remembers of each key.
pub struct Reconciler<D: Domain> {
    domain: D,
    store: Arc<D::Store>,
    clock: Arc<dyn Clock>,
    events: Arc<dyn EventSink>,
    observer: Arc<dyn Observer<D>>,
    budget: Budget,
    memories: Mutex<BTreeMap<D::Key, D::Memory>>,
}

impl<D: Domain> Reconciler<D> {
    /// Creates a reconciler over the domain's store.
    pub fn new(domain: D, store: Arc<D::Store>, clock: Arc<dyn Clock>, events: Arc<dyn EventSink>) -> Self {
        let (observer, budget, memories) = (Arc::new(NoObserver), D::BUDGET, Mutex::default());
        Self { domain, store, clock, events, observer, budget, memories }
    }

    /// Creates a reconciler over any store that has the domain's kinds.
    pub fn over<T>(domain: D, store: T, clock: Arc<dyn Clock>, events: Arc<dyn EventSink>) -> Self
    where
        D::Store: StoreOver<T>,
    {
        Self::new(domain, D::Store::over(store), clock, events)
    }

    /// Replaces the clock.
    #[must_use]
    pub fn with_clock(self, clock: impl Clock + 'static) -> Self {
        Self { clock: Arc::new(clock), ..self }
    }

    /// Replaces the event sink.
    #[must_use]
    pub fn with_events(self, events: impl EventSink + 'static) -> Self {
        Self { events: Arc::new(events), ..self }
    }

    /// Sets the bounds of a pass.
    #[must_use]
    pub fn with_budget(self, budget: Budget) -> Self {
        Self { budget, ..self }
    }

    /// Sets the observer of steps.
    #[must_use]
    pub fn observed_by(self, observer: Arc<dyn Observer<D>>) -> Self {
        Self { observer, ..self }
    }

    /// Returns the domain.
    pub fn domain(&self) -> &D {
        &self.domain
    }

    /// Returns the store.
    pub fn store(&self) -> &D::Store {
        &self.store
    }

    /// Returns the clock.
    pub fn clock(&self) -> &dyn Clock {
        &*self.clock
    }

    /// Returns the event sink.
    pub fn events(&self) -> &dyn EventSink {
        &*self.events
    }

    /// Describes the state of `key` and what it waits for, without writing: see [`explain()`].
    ///
    /// # Errors
    /// Any error of the store's reads.
    pub async fn explain(&self, key: &D::Key) -> Result<Fact, StoreError>
    where
        D: Explain,
    {
        explain(&self.domain, &*self.store, &*self.clock, key).await
    }

    /// Explains every key that a change of `object` affects according to the domain's table of kinds.
    ///
    /// # Errors
    /// Any error of the store's reads.
    pub async fn explain_affected<K: Object>(&self, object: &K) -> Result<Fact, StoreError>
    where
        D: Explain,
    {
        let json = serde_json::to_value(object).unwrap_or_default();
        let keys = KindTable::<D>::default().affected(&Reader::cached(self.store()), json).await?;
        let object = ObjectRef::of(object);
        let text = format!("{object} affects{}", if keys.is_empty() { " nothing" } else { ":" });
        let mut root = Fact::new("affected", FactState::Note, text).object(object);
        for key in &keys {
            root.facts.push(self.explain(key).await?);
        }
        Ok(root)
    }

    /// Clears all memory when this process becomes the leader, because another may have worked since.
    pub fn elected(&self) {
        self.domain.elected();
        self.memories.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }

    /// Runs one pass over `key`: [`reconcile()`] with the memory of the key.
    ///
    /// # Errors
    /// [`Interrupted`] by a failure other than a conflict: retry with a back-off.
    pub async fn reconcile(&self, key: &D::Key) -> Result<Outcome, Interrupted> {
        self.pass(key, None).await
    }

    /// Runs one pass as [`reconcile`](Self::reconcile) does. After a plan it awaits `renewal` if the next decision is the
    /// one that a new pass would make. A queue may then forget that `key` was added since the pass began, as it is by
    /// the pass's own writes.
    ///
    /// # Errors
    /// [`Interrupted`] by a failure other than a conflict: retry with a back-off.
    pub async fn reconcile_renewing<'a>(
        &'a self,
        key: &'a D::Key,
        renewal: &'a Renewal<'a>,
    ) -> Result<Outcome, Interrupted> {
        self.pass(key, Some(renewal)).await
    }

    async fn pass<'a>(&'a self, key: &'a D::Key, renewal: Option<&'a Renewal<'a>>) -> Result<Outcome, Interrupted> {
        let memories = || self.memories.lock().unwrap_or_else(PoisonError::into_inner);
        let mut memory = memories().remove(key).unwrap_or_default();
        let ports = Ports { domain: &self.domain, store: &*self.store, clock: &*self.clock, events: &*self.events };
        let ended = Pass { renewal, ..Pass::new(ports, self.budget, &*self.observer, key) }.finish(&mut memory).await;
        if !ended.as_ref().is_ok_and(|outcome| outcome.gone) {
            memories().insert(key.clone(), memory);
        }
        ended
    }
}
