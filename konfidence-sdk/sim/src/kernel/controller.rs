//! One of several active controllers: its caches, its queue, and its reconciles in flight.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::task::Poll;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::{Clock, ManualClock};
use konfidence_sdk_core::event::RecordedEvents;
use konfidence_sdk_core::kernel::{self, Domain, Interrupted, NoObserver, Outcome, Ports, StoreOver};
use konfidence_sdk_core::store::engine::{ChangeType, Document, HistoryEntry};

use super::kinds::Watched;
use super::meter::Part;
use super::port::PortRequests;
use super::states::{Mixer, States};
use super::view::{Cache, Pending, Task};
use super::{Cluster, Disturbance, InjectedFault, Pass, SimStore};

/// Maximum age of a repeated event, in revisions.
const MAX_REPEATED_AGE: u64 = 60;
/// Back-off of the queue for a pass that asks for a retry.
const BACK_OFF: SignedDuration = SignedDuration::from_mins(5);

type Ended = Result<Outcome, Interrupted>;
type Reconcile<D> = (Task<(Ended, <D as Domain>::Memory)>, Pass);

/// A clock that is wrong by a fixed amount.
#[derive(Clone)]
struct OffsetClock(ManualClock, SignedDuration);

impl Clock for OffsetClock {
    fn now(&self) -> Timestamp {
        let now = self.0.now();
        now.saturating_add(self.1).unwrap_or(now)
    }
}

pub(super) struct Controller<D: Domain> {
    domain: Arc<D>,
    store: fn(SimStore) -> Arc<D::Store>,
    kinds: Arc<[Watched<D>]>,
    clock: OffsetClock,
    pub(super) cache: Arc<Cache>,
    /// The cache as the table of kinds reads it.
    lookup: Arc<D::Store>,
    /// By kind: the revision that the cache shows.
    positions: Vec<u64>,
    /// By kind: the revision of the last own write.
    written: Vec<u64>,
    memories: BTreeMap<D::Key, D::Memory>,
    pub(super) queue: BTreeSet<D::Key>,
    wake_ups: BTreeMap<D::Key, Timestamp>,
    pub(super) tasks: BTreeMap<D::Key, Reconcile<D>>,
    pub(super) ports: PortRequests,
    pub(super) is_paused: bool,
}

impl<D: Domain<Store: StoreOver<SimStore>>> Controller<D> {
    /// Starts a process whose first lists show each kind at its position.
    pub(super) fn start(
        domain: D,
        store: fn(SimStore) -> Arc<D::Store>,
        kinds: &Arc<[Watched<D>]>,
        cluster: &Arc<Cluster>,
        offset: SignedDuration,
        positions: Vec<u64>,
    ) -> Self {
        let cache = Cache::new(cluster, Some(kinds.iter().map(|kind| kind.id).collect()));
        for (kind, position) in kinds.iter().zip(&positions) {
            kind.usage.move_view(&cache.views, *position);
        }
        let mut controller = Self {
            domain: Arc::new(domain),
            store,
            kinds: Arc::clone(kinds),
            clock: OffsetClock(cluster.clock().clone(), offset),
            lookup: D::Store::over(cache.ungated()),
            cache,
            positions,
            written: vec![0; kinds.len()],
            memories: BTreeMap::new(),
            queue: BTreeSet::new(),
            wake_ups: BTreeMap::new(),
            tasks: BTreeMap::new(),
            ports: PortRequests::default(),
            is_paused: false,
        };
        for kind in 0..kinds.len() {
            controller.relist(kind, controller.positions[kind]);
        }
        controller
    }

    /// Restarts the process: its memory is lost, and its caches are `ages` changes old.
    pub(super) fn crash(&mut self, domain: D, ages: &[u8]) {
        let positions = self.kinds.iter().enumerate().map(|(at, kind)| {
            let age = ages.get(at).copied().unwrap_or_default();
            kind.collection.revision_before(age.into()).unwrap_or(self.positions[at])
        });
        *self = Self::start(domain, self.store, &self.kinds, &self.cache.cluster, self.clock.1, positions.collect());
    }

    /// Replaces the cache of `kind` by a list at `revision`; the changes in between are never seen.
    pub(super) fn relist(&mut self, kind: usize, revision: u64) {
        self.move_view(kind, revision);
        let listing = self.kinds[kind].collection.list_at(revision, None);
        for object in listing.map(|listing| listing.items).unwrap_or_default() {
            self.kinds[kind].usage.show(&self.domain, &object, false);
            self.enqueue(kind, &object);
        }
    }

    fn move_view(&mut self, kind: usize, revision: u64) {
        self.positions[kind] = revision;
        self.kinds[kind].usage.move_view(&self.cache.views, revision);
    }

    fn enqueue(&mut self, kind: usize, object: &Document) {
        self.queue.extend(self.kinds[kind].usage.affected(&self.lookup, object));
    }

    /// Returns the next change of `kind` that the cache does not show.
    pub(super) fn next_event(&self, kind: usize) -> Option<Arc<HistoryEntry>> {
        self.kinds.get(kind)?.collection.next_event(self.positions[kind]).ok().flatten()
    }

    /// Delivers the next change: to the domain, then to the cache, then to the queue. Returns how it was disturbed.
    pub(super) fn deliver(&mut self, kind: usize, queued: bool) -> Option<[Option<Disturbance>; 3]> {
        let event = self.next_event(kind)?;
        let _spending = self.cache.cluster.meter.spend(Part::Watches);
        self.kinds[kind].usage.show(&self.domain, &event.object, event.change == ChangeType::Deleted);
        self.move_view(kind, event.revision);
        for object in event.previous.iter().chain([&event.object]).filter(|_| queued) {
            self.enqueue(kind, object);
        }
        Some([
            self.next_event(kind).map(|_| Disturbance::DelayedEvent),
            self.positions.iter().any(|other| *other > event.revision).then_some(Disturbance::OvertakenEvent),
            (!queued).then_some(Disturbance::LostEvent),
        ])
    }

    /// Repeats the change that was delivered `back` changes ago, to the domain and the queue but not to the cache.
    pub(super) fn repeat(&mut self, kind: usize, back: usize) -> Option<()> {
        let position = *self.positions.get(kind)?;
        let past = self.kinds[kind].collection.events_after(position.saturating_sub(MAX_REPEATED_AGE)).ok()?;
        let event = past.iter().rev().filter(|event| event.revision <= position).nth(back)?;
        self.kinds[kind].usage.show(&self.domain, &event.object, event.change == ChangeType::Deleted);
        self.enqueue(kind, &event.object);
        Some(())
    }

    /// Returns whether nothing is queued, in flight or undelivered.
    pub(super) fn is_idle(&self) -> bool {
        let is_current = |kind| self.next_event(kind).is_none();
        let is_working = !self.tasks.is_empty() || self.ports.pending().len() > 0;
        self.queue.is_empty() && !is_working && (0..self.kinds.len()).all(is_current)
    }

    /// Runs the background jobs up to their next requests, and queues the keys that were woken. Returns whether any were.
    pub(super) fn advance_jobs(&mut self) -> bool {
        let keys = if self.is_paused { Vec::new() } else { self.ports.advance(self.domain.background()) };
        let has_woken = !keys.is_empty();
        self.queue.extend(keys);
        has_woken
    }

    /// Takes `key` from the queue, and runs its reconcile up to the first request. `numbers` are those of the
    /// controller and of the key.
    pub(super) fn begin(&mut self, key: &D::Key, numbers: (usize, usize), events: &RecordedEvents) -> Option<()> {
        let owned = (!self.tasks.contains_key(key)).then(|| self.queue.take(key))??;
        self.wake_ups.remove(key);
        let (domain, clock, events) = (Arc::clone(&self.domain), self.clock.clone(), events.clone());
        let mut memory = self.memories.remove(key).unwrap_or_default();
        let mut task = Task::new(&self.cache, |store| {
            let store = (self.store)(store);
            Box::pin(async move {
                let ports = Ports { domain: &*domain, store: &*store, clock: &clock, events: &events };
                (kernel::reconcile(&ports, &D::BUDGET, &NoObserver, &mut memory, &owned).await, memory)
            })
        });
        let polled = task.poll();
        let since = self.cache.cluster.revision();
        let unseen = (0..self.kinds.len()).filter_map(|kind| self.next_event(kind));
        let cached_since = unseen.map(|event| event.revision - 1).min().unwrap_or(since);
        let pass = Pass { key: numbers.1, since, cached_since, controller: numbers.0, sent_at: self.clock.now() };
        self.tasks.insert(key.clone(), (task, pass));
        self.finish(key, polled);
        Some(())
    }

    /// Returns whether `request` is a cached read of a kind whose watch has yet to deliver an own write.
    pub(super) fn is_behind_own_writes(&self, request: &Pending) -> bool {
        let lags = |kind| self.next_event(kind).is_some_and(|next| next.revision <= self.written[kind]);
        !request.verb.is_live() && request.watched.is_some_and(lags)
    }

    /// Performs the pending `request` of `key`. Returns its error, and the result of the reconcile if that has ended.
    pub(super) fn turn(
        &mut self,
        key: &D::Key,
        request: &Pending,
        fault: Option<InjectedFault>,
    ) -> Option<(Option<String>, Option<Ended>)> {
        let (task, pass) = self.tasks.get_mut(key)?;
        let (polled, error) = task.turn(fault);
        pass.sent_at = self.clock.now();
        if let Some(kind) = request.watched.filter(|_| request.verb.is_write() && error.is_none()) {
            self.written[kind] = self.cache.cluster.revision();
        }
        Some((error, self.finish(key, polled)))
    }

    fn finish(&mut self, key: &D::Key, polled: Poll<(Ended, D::Memory)>) -> Option<Ended> {
        let Poll::Ready((ended, memory)) = polled else { return None };
        self.tasks.remove(key);
        if !ended.as_ref().is_ok_and(|outcome| outcome.gone) {
            self.memories.insert(key.clone(), memory);
        }
        let now = self.clock.now();
        let due = ended.as_ref().map_or(Some(now), |outcome| {
            outcome.wake_up.into_iter().chain(now.checked_add(BACK_OFF).ok().filter(|_| outcome.retry)).min()
        });
        self.wake_ups.extend(due.map(|due| (key.clone(), due)));
        self.queue_due();
        Some(ended)
    }

    /// Queues the keys whose wake-up is due.
    pub(super) fn queue_due(&mut self) {
        let now = self.clock.now();
        self.queue.extend(self.wake_ups.iter().filter(|(_, at)| **at <= now).map(|(key, _)| key.clone()));
        self.wake_ups.retain(|_, at| *at > now);
    }

    /// Returns the time until the first wake-up.
    pub(super) fn next_wake_up(&self) -> Option<SignedDuration> {
        Some(self.wake_ups.values().min()?.duration_since(self.clock.now()))
    }

    /// Hashes what the controller sees and is about to do.
    pub(super) fn state(&self, states: &States) -> u64 {
        let mut hasher = Mixer::default();
        (self.is_paused, &self.queue).hash(&mut hasher);
        for (kind, position) in self.positions.iter().enumerate() {
            states.at(kind, *position).hash(&mut hasher);
        }
        for (key, (task, _)) in &self.tasks {
            (key, task.pending()).hash(&mut hasher);
        }
        self.ports.pending().for_each(|request| request.hash(&mut hasher));
        hasher.finish()
    }

    /// Describes the caches that lag, for the trace.
    pub(super) fn describe_lag(&self) -> String {
        let lagging = (0..self.kinds.len()).filter(|kind| self.next_event(*kind).is_some());
        lagging.fold(String::new(), |text, kind| {
            format!("{text}, {} cached @{}", self.kinds[kind].name, self.positions[kind])
        })
    }
}
