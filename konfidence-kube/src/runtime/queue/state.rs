//! The order of a queue: when each key is due, and which namespace is served next.

use std::collections::BTreeSet;
use std::time::Duration;

use backon::ExponentialBackoff;
use foldhash::HashMap;
use konfidence_sdk_core::kernel::DomainKey;
use tokio::time::Instant;

use crate::runtime::tuning::Tuning;
use crate::store::Coverage;

/// Number of namespaces from which idle ones are pruned.
pub(super) const TENANTS: usize = 64;

#[derive(Default)]
pub(super) struct Slot {
    /// When it is due, and its sequence number. While a worker holds it: when it is due afterwards.
    pub(super) due: Option<(Instant, u64)>,
    /// When its worker last made progress; `None` without a worker.
    pub(super) heartbeat: Option<Instant>,
    /// When noise that arrived during its pass makes it due, if the pass succeeds.
    pub(super) noise: Option<Instant>,
    /// A requested time that earlier passes do not cancel.
    pub(super) timer: Option<Instant>,
    /// When its last pass started.
    pub(super) started: Option<Instant>,
    /// Boxed, because every key has a slot and few fail.
    pub(super) backoff: Option<Box<ExponentialBackoff>>,
    /// After a failure: the earliest time to which a change can advance it.
    pub(super) not_before: Option<Instant>,
    /// Whether the last failure was a conflict.
    pub(super) conflict: bool,
}

impl Slot {
    /// Returns the earliest time from now on that is at least `pace` after the start of the last pass.
    pub(super) fn paced(&self, pace: Duration) -> Instant {
        let now = Instant::now();
        self.started.map_or(now, |started| now.max(started + pace))
    }
}

/// The due keys of one namespace, and its turn.
pub(super) struct Tenant<K> {
    pub(super) due: BTreeSet<(Instant, u64, K)>,
    pub(super) working: usize,
    /// Value of the queue's count when this namespace was last served; zero if unknown.
    begun: u64,
    /// Its position in the rotation, while it may start a key.
    place: Option<(u64, u64)>,
}

impl<K> Default for Tenant<K> {
    fn default() -> Self {
        Self { due: BTreeSet::new(), working: 0, begun: 0, place: None }
    }
}

pub(super) struct State<K> {
    pub(super) slots: HashMap<K, Slot>,
    /// Keys that are not due yet.
    pub(super) later: BTreeSet<(Instant, u64, K)>,
    pub(super) tenants: HashMap<String, Tenant<K>>,
    /// Namespaces that may start a key, least recently served first, then in order of arrival.
    pub(super) rotation: BTreeSet<(u64, u64, String)>,
    /// Sequence number that orders entries with equal times.
    turn: u64,
    /// Number of keys started so far.
    begun: u64,
    pub(super) working: usize,
    /// When a pass last started or ended.
    pub(super) moved: Instant,
    pub(super) tuning: Tuning,
    /// The namespaces whose keys may start.
    pub(super) admitted: Coverage,
    /// Number of namespaces at which idle ones are pruned next.
    prune_at: usize,
}

impl<K: DomainKey> State<K> {
    pub(super) fn new(tuning: Tuning) -> Self {
        Self {
            slots: HashMap::default(),
            later: BTreeSet::new(),
            tenants: HashMap::default(),
            rotation: BTreeSet::new(),
            turn: 0,
            begun: 0,
            working: 0,
            moved: Instant::now(),
            tuning,
            admitted: Coverage::All,
            prune_at: TENANTS,
        }
    }

    /// Makes `key` due at `at`, or leaves it due earlier.
    pub(super) fn schedule(&mut self, key: &K, at: Instant) {
        let slot = self.slots.entry(key.clone()).or_default();
        let at = slot.not_before.map_or(at, |not_before| at.max(not_before));
        let planned = slot.due;
        if planned.is_some_and(|(earlier, _)| earlier <= at) {
            return;
        }
        self.turn += 1;
        slot.due = Some((at, self.turn));
        if slot.heartbeat.is_some() {
            return;
        }
        self.later.insert((at, self.turn, key.clone()));
        if let Some((later, turn)) = planned {
            let place = (later, turn, key.clone());
            if !self.later.remove(&place)
                && let Some(tenant) = self.tenants.get_mut(key.tenant())
            {
                tenant.due.remove(&place);
                self.update_rotation(key.tenant());
            }
        }
    }

    /// Moves keys that have become due to their namespaces.
    pub(super) fn collect_due(&mut self, now: Instant) {
        while let Some(first) = self.later.pop_first() {
            if first.0 > now {
                self.later.insert(first);
                return;
            }
            let namespace = first.2.tenant().to_owned();
            self.forget_idle();
            self.tenants.entry(namespace.clone()).or_default().due.insert(first);
            self.update_rotation(&namespace);
        }
    }

    /// Keeps a namespace in the rotation exactly while it may start a key.
    pub(super) fn update_rotation(&mut self, namespace: &str) {
        let Some(tenant) = self.tenants.get_mut(namespace) else { return };
        let may_begin = !tenant.due.is_empty()
            && tenant.working < (self.tuning.concurrency / 4).max(1)
            && self.admitted.includes(namespace);
        match tenant.place {
            None if may_begin => {
                self.turn += 1;
                tenant.place = Some((tenant.begun, self.turn));
                self.rotation.insert((tenant.begun, self.turn, namespace.to_owned()));
            }
            Some((begun, turn)) if !may_begin => {
                tenant.place = None;
                self.rotation.remove(&(begun, turn, namespace.to_owned()));
            }
            _ => {}
        }
    }

    /// Starts the next key, if there is one.
    pub(super) fn begin(&mut self, now: Instant) -> Option<K> {
        let (_, _, namespace) = self.rotation.pop_first()?;
        let tenant = self.tenants.get_mut(&namespace)?;
        tenant.place = None;
        let (_, _, key) = tenant.due.pop_first()?;
        self.begun += 1;
        tenant.begun = self.begun;
        tenant.working += 1;
        self.working += 1;
        self.moved = now;
        self.update_rotation(&namespace);
        let slot = self.slots.entry(key.clone()).or_default();
        slot.due = None;
        slot.heartbeat = Some(now);
        slot.started = Some(now);
        slot.timer = slot.timer.filter(|at| *at > now);
        Some(key)
    }

    /// Prunes idle namespaces that would be served first anyway.
    fn forget_idle(&mut self) {
        if self.tenants.len() < self.prune_at {
            return;
        }
        let first = self.rotation.first().map_or(u64::MAX, |(begun, _, _)| *begun);
        self.tenants.retain(|_, tenant| !tenant.due.is_empty() || tenant.working > 0 || tenant.begun >= first);
        self.prune_at = TENANTS.max(self.tenants.len() * 2);
    }
}
