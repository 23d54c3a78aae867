//! The trait of domains, and the input and output of their decisions.

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Display};
use std::hash::Hash;
use std::sync::Arc;

use jiff::Timestamp;

use super::background::Background;
use super::failure::{Failure, Report};
use super::kinds::KindVisitor;
use super::read::Reader;
use super::reconcile::Budget;
use super::step::Step;
use crate::event::Event;
use crate::store::{Key, StoreError};

/// One unit of serialization and its rules.
pub trait Domain: Send + Sync + Sized + 'static {
    /// Name of the domain, used for its lease, its readiness gates and the label of its metrics.
    const NAME: &'static str;
    /// The reporting controller of its events. `None`: `konfidence.cloud/NAME-controller`.
    const REPORTER: Option<&'static str> = None;
    /// Whether the next decision reads an object live after a write of it conflicted (K-e). `false` for a domain that
    /// needs one consistent state of each cache: it waits for the watch.
    const READS_CONTESTED_LIVE: bool = true;
    /// Whether the clock is read before the reads of a decision (K-c), so that the data is at least as new as the time.
    /// `false` for a domain that writes timestamps, because reads may take minutes.
    const TIME_BEFORE_READS: bool = true;
    /// The bounds of a pass.
    const BUDGET: Budget = Budget::DEFAULT;
    /// The kinds that it reads and writes, as a trait object declared with [`domain_store!`].
    type Store: ?Sized + Send + Sync + 'static;
    /// The unit of serialization.
    type Key: DomainKey;
    /// All that one decision reads from the store.
    type Snapshot: Send + Sync;
    /// Meaning of a step, for tests, metrics and logs.
    type Action: Clone + PartialEq + Debug + Send + Sync;
    /// Parts of the snapshot that may need confirmation by live reads; [`NoCheck`] if there are none.
    type Check: Clone + Ord + Debug + Send + Sync;
    /// Steps other than store writes; [`NoEffect`] if there are none.
    type Effect: Clone + PartialEq + Debug + Send + Sync;
    /// What a process remembers of a key between passes. A restart loses it, so no safety rests on it.
    type Memory: Default + Send + Sync;

    /// Reads all that a decision on `key` needs.
    ///
    /// # Errors
    /// Any error of the store: a snapshot with a failed read is never decided on.
    fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        memory: &Self::Memory,
    ) -> impl Future<Output = Result<Self::Snapshot, StoreError>> + Send;

    /// Decides. Pure and total: the same facts give the same plan.
    ///
    /// # Errors
    /// [`LiveChecks`] that have to be settled before anything is written.
    fn decide(facts: &Facts<'_, Self>) -> Decision<Self>;

    /// Settles `check` by live reads. It may put what it learned into the snapshot.
    ///
    /// # Errors
    /// Any error of the store.
    fn verify(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        snapshot: &mut Self::Snapshot,
        check: &Self::Check,
    ) -> impl Future<Output = Result<CheckResult, StoreError>> + Send;

    /// Shows `kinds` how the domain uses each kind that it reads. Every kind that `load` reads from a cache is a row.
    fn kinds(kinds: &mut impl KindVisitor<Self>);

    /// Performs an effect.
    ///
    /// # Errors
    /// A [`Failure`] of the same classes as a write's.
    fn perform(
        &self,
        _effect: &Self::Effect,
        _memory: &mut Self::Memory,
    ) -> impl Future<Output = Result<(), Failure>> + Send {
        async { Ok(()) }
    }

    /// Returns where the domain starts work that outlasts a pass, and wakes keys for reasons outside the store (K-j).
    fn background(&self) -> Option<&Background<Self::Key>> {
        None
    }

    /// Resets the domain's state when this process becomes the leader. The kernel clears the memory of all keys itself.
    fn elected(&self) {}

    /// Returns events to emit as soon as the snapshot is loaded, whatever is decided.
    fn events(_snapshot: &Self::Snapshot) -> Vec<Event> {
        Vec::new()
    }

    /// Records in `memory` what later loads can reuse of `snapshot`. Called after each decision, before its steps.
    fn decided(_memory: &mut Self::Memory, _snapshot: &Self::Snapshot, _now: Timestamp) {}

    /// Records the result of a step in `memory`, and returns events to emit besides the step's own. `snapshot` is the
    /// one that the step was decided on.
    fn note(_memory: &mut Self::Memory, _snapshot: &Self::Snapshot, _report: &Report<Self>) -> Vec<Event> {
        Vec::new()
    }
}

/// Key of a unit of serialization.
pub trait DomainKey: Clone + Ord + Hash + Debug + Display + Send + Sync + 'static {
    /// Returns the tenant for fair queueing: the key's namespace, or its name if it has none.
    fn tenant(&self) -> &str;
}

impl<K: 'static> DomainKey for Key<K> {
    fn tenant(&self) -> &str {
        if self.namespace().is_empty() { self.name() } else { self.namespace() }
    }
}

/// An untyped key, `namespace/name`; without a slash it is its own tenant.
impl DomainKey for String {
    fn tenant(&self) -> &str {
        self.split_once('/').map_or(self, |(namespace, _)| namespace)
    }
}

/// As a `String`.
impl DomainKey for &'static str {
    fn tenant(&self) -> &str {
        self.split_once('/').map_or(self, |(namespace, _)| namespace)
    }
}

/// Input of a decision.
pub struct Facts<'a, D: Domain> {
    /// The key that is decided on.
    pub key: &'a D::Key,
    /// The objects that were read.
    pub snapshot: &'a D::Snapshot,
    /// The process's memory of the key.
    pub memory: &'a D::Memory,
    /// The live checks that were settled.
    pub checks: &'a BTreeMap<D::Check, CheckResult>,
    /// The failed steps of this pass, in order.
    pub failures: &'a [Report<D>],
    /// The time of the decision.
    pub now: Timestamp,
}

impl<D: Domain> Facts<'_, D> {
    /// Returns whether live reads agree with the snapshot in what `check` is about.
    ///
    /// # Errors
    /// [`LiveChecks`] where it has not been settled yet: `?` asks for it.
    pub fn settled(&self, check: D::Check) -> Result<bool, LiveChecks<D::Check>> {
        match self.checks.get(&check) {
            Some(result) => Ok(*result == CheckResult::Agrees),
            None => Err(LiveChecks(vec![check])),
        }
    }
}

impl<D: Domain> Clone for Facts<'_, D> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<D: Domain> Copy for Facts<'_, D> {}

/// Live checks that a decision needs before anything is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveChecks<C>(pub Vec<C>);

/// Result of a decision.
pub type Decision<D> = Result<Plan<D>, LiveChecks<<D as Domain>::Check>>;

/// Result of a live check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CheckResult {
    /// The live read agrees with the snapshot in all that is decided on, or completed it.
    Agrees,
    /// The snapshot is old: wait for the watch.
    Differs,
}

impl From<bool> for CheckResult {
    fn from(agrees: bool) -> Self {
        if agrees { Self::Agrees } else { Self::Differs }
    }
}

/// An ordered list of steps, and what follows when they are done.
pub struct Plan<D: Domain> {
    /// The steps in order of execution. **Any prefix is a legal state.**
    pub steps: Vec<Step<D>>,
    /// The next instant at which the decision may differ although nothing else changed. `None`: never.
    pub wake_up: Option<Timestamp>,
    /// Whether to reconcile again after the queue's back-off, because no watch reports the awaited change.
    pub retry: bool,
    /// Whether no object is left for the key, so that its memory can be dropped.
    pub gone: bool,
    /// Set if the steps follow changes that arrive in a stream. A pass completes one such plan; the next is left to a pass
    /// this much later, which then covers more changes. See also [`KindUse::paced`](super::KindUse::paced).
    pub pace: Option<std::time::Duration>,
}

impl<D: Domain> Plan<D> {
    /// Adds a step.
    pub fn push(&mut self, step: Step<D>) {
        self.steps.push(step);
    }

    /// Requests a reconcile at `at`; the earliest request wins.
    pub fn wake_at(&mut self, at: Timestamp) {
        self.wake_up = Some(self.wake_up.map_or(at, |earlier| earlier.min(at)));
    }

    /// Returns the actions of the steps, in order.
    pub fn actions(&self) -> Vec<D::Action> {
        self.steps.iter().map(|step| step.action.clone()).collect()
    }
}

impl<D: Domain> Default for Plan<D> {
    fn default() -> Self {
        Self { steps: Vec::new(), wake_up: None, retry: false, gone: false, pace: None }
    }
}

impl<D: Domain> Clone for Plan<D> {
    fn clone(&self) -> Self {
        Self { steps: self.steps.clone(), ..*self }
    }
}

impl<D: Domain> PartialEq for Plan<D> {
    fn eq(&self, other: &Self) -> bool {
        let rest = |plan: &Self| (plan.wake_up, plan.retry, plan.gone, plan.pace);
        self.steps == other.steps && rest(self) == rest(other)
    }
}

impl<D: Domain> Debug for Plan<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Plan")
            .field("steps", &self.steps)
            .field("wake_up", &self.wake_up)
            .field("retry", &self.retry)
            .field("gone", &self.gone)
            .field("pace", &self.pace)
            .finish()
    }
}

/// The type of the checks of a domain that has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoCheck {}

/// The type of the effects of a domain that has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoEffect {}

/// Conversion of a concrete store to a domain's trait object. [`domain_store!`] implements it.
pub trait StoreOver<T> {
    /// Returns the domain's view of `store`.
    fn over(store: T) -> Arc<Self>;
}

/// Declares the kinds of a domain: a trait that every store of these kinds implements, and [`StoreOver`] for it.
#[doc(hidden)]
#[macro_export]
macro_rules! __domain_store {
    ($(#[$doc:meta])* $visibility:vis trait $name:ident: $($kind:ty),+ $(,)?) => {
        $(#[$doc])*
        $visibility trait $name: $($crate::store::ObjectStore<$kind> +)+ Send + Sync {}

        impl<S: $($crate::store::ObjectStore<$kind> +)+ ?Sized> $name for S {}

        impl<T: $name + 'static> $crate::kernel::StoreOver<T> for dyn $name {
            fn over(store: T) -> ::std::sync::Arc<Self> {
                ::std::sync::Arc::new(store)
            }
        }

        impl<T: $($crate::store::ObjectWatch<$kind> +)+ 'static> $crate::kernel::WatchOver<T> for dyn $name {
            fn watches(store: ::std::sync::Arc<T>) -> Vec<Box<dyn ::std::any::Any>> {
                vec![$(Box::new(store.clone() as ::std::sync::Arc<dyn $crate::store::ObjectWatch<$kind>>)),+]
            }
        }
    };
}

#[doc(inline)]
pub use crate::__domain_store as domain_store;
