//! The keyed queue, fair over namespaces.
//!
//! A key is held by one worker at a time, however often it is added meanwhile. Namespaces take turns (P61): the next
//! key comes from the one that was served least recently, and each has at most a quarter of the workers, so that many
//! or slow keys of one tenant do not delay another. Within a namespace the key that has been due longest is next.

mod state;

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use konfidence_sdk_core::kernel::DomainKey;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::tuning::Tuning;
use crate::store::Coverage;
use state::{Slot, State};

/// How the work on a key ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Done {
    /// Success: due again at this instant, or at the resync if that is earlier.
    Rest(Option<Instant>),
    /// There is nothing left under this key.
    Forget,
    /// Failure: due again after a back-off.
    Failed {
        /// Whether something was written first, which resets the back-off.
        progressed: bool,
        /// Whether the failure was a conflict, which any change may resolve.
        conflict: bool,
    },
}

/// A snapshot of a queue's load, for the liveness check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct QueueStats {
    /// Keys that are due and wait for a worker.
    pub(crate) waiting: usize,
    /// How long a key has been startable while a worker was free.
    pub(crate) stalled: Duration,
    /// Keys that are being worked on.
    pub(crate) working: usize,
    /// The longest time that a running pass has waited for one response or cache.
    pub(crate) silent: Duration,
}

/// The work queue of one domain.
pub(crate) struct Queue<K> {
    state: Mutex<State<K>>,
    changed: Notify,
}

impl<K: DomainKey> Queue<K> {
    pub(crate) fn new(tuning: Tuning) -> Self {
        Self { state: Mutex::new(State::new(tuning)), changed: Notify::new() }
    }

    /// Replaces the tuning, before workers start.
    pub(crate) fn tune(&self, tuning: Tuning) {
        self.state().tuning = tuning;
    }

    /// Holds back the keys of namespaces that the caches do not cover yet: waiting in a read, they would take all workers
    /// from those that are covered (P64).
    pub(crate) fn admit(&self, coverage: Coverage) {
        let mut state = self.state();
        (state.admitted, state.moved) = (coverage, Instant::now());
        for namespace in state.tenants.keys().cloned().collect::<BTreeSet<_>>() {
            state.update_rotation(&namespace);
        }
        drop(state);
        self.changed.notify_one();
    }

    fn state(&self) -> MutexGuard<'_, State<K>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes `key` due now. After a failure it still waits for the first step of the back-off.
    pub(crate) fn add(&self, key: &K) {
        self.add_paced(key, Duration::ZERO);
    }

    /// Makes `key` due, but not earlier than `pace` after the start of its last pass.
    pub(crate) fn add_paced(&self, key: &K, pace: Duration) {
        let mut state = self.state();
        let slot = state.slots.get(key);
        let is_held = slot.is_some_and(|slot| slot.heartbeat.is_some());
        let at = slot.map_or_else(Instant::now, |slot| slot.paced(pace));
        state.schedule(key, at);
        drop(state);
        if !is_held {
            self.changed.notify_one();
        }
    }

    /// Makes `key` due after `delay`, even if it runs before then. Of several pending delays the earliest is kept.
    pub(crate) fn add_after(&self, key: &K, delay: Duration) {
        let now = Instant::now();
        let Some(at) = now.checked_add(delay) else { return };
        let mut state = self.state();
        let slot = state.slots.entry(key.clone()).or_default();
        slot.timer = [slot.timer, Some(at)].into_iter().flatten().filter(|at| *at > now).min();
        state.schedule(key, at);
        drop(state);
        self.changed.notify_one();
    }

    /// Reports a change that no decision reads. Acts like [`add_paced`](Self::add_paced), but shortens a back-off only
    /// after a conflict: otherwise an annotation per second would retry a refused write every second.
    pub(crate) fn add_noise(&self, key: &K, pace: Duration) {
        let mut state = self.state();
        let slot = state.slots.entry(key.clone()).or_default();
        let at = slot.paced(pace);
        if slot.heartbeat.is_some() {
            slot.noise = Some(slot.noise.map_or(at, |earlier| earlier.min(at)));
        } else if slot.backoff.is_none() || slot.conflict {
            state.schedule(key, at);
        }
        drop(state);
        self.changed.notify_one();
    }

    /// Returns whether noise has to be distinguished from other changes for `key` now. Not before it has failed: the
    /// first step of the back-off follows any change.
    pub(crate) fn is_sensitive_to_noise(&self, key: &K) -> bool {
        self.state().slots.get(key).is_some_and(|slot| slot.backoff.is_some())
    }

    /// Records that the pass of `key` made progress.
    pub(crate) fn touch(&self, key: &K) {
        if let Some(Slot { heartbeat: Some(heartbeat), .. }) = self.state().slots.get_mut(key) {
            *heartbeat = Instant::now();
        }
    }

    /// Forgets that `key` has become due during its pass, because that pass is about to load and decide again.
    pub(crate) fn renew(&self, key: &K) {
        let now = Instant::now();
        if let Some(slot) = self.state().slots.get_mut(key).filter(|slot| slot.heartbeat.is_some()) {
            slot.due.take_if(|(at, _)| *at <= now);
            slot.noise.take_if(|at| *at <= now);
        }
    }

    /// Waits for the next due key. The caller holds it until [`done`](Self::done).
    pub(crate) async fn next(&self) -> K {
        loop {
            let changed = self.changed.notified();
            let until = {
                let mut state = self.state();
                let now = Instant::now();
                state.collect_due(now);
                if let Some(key) = state.begin(now) {
                    return key;
                }
                state.later.first().map(|(at, _, _)| *at)
            };
            match until {
                // The loop checks again in either case.
                Some(at) => drop(tokio::time::timeout_at(at, changed).await),
                None => changed.await,
            }
        }
    }

    /// Releases `key` and schedules its next pass.
    pub(crate) fn done(&self, key: &K, done: Done) {
        let now = Instant::now();
        let mut state = self.state();
        let tuning = state.tuning;
        let Some(slot) = state.slots.get_mut(key).filter(|slot| slot.heartbeat.is_some()) else { return };
        slot.heartbeat = None;
        slot.not_before = None;
        slot.conflict = false;
        let asked_for = slot.due.take().map(|(at, _)| at);
        let (noise, timer) = (slot.noise.take().map(|at| at.max(now)), slot.timer);
        let next = match done {
            Done::Rest(at) => {
                slot.backoff = None;
                let resync = now + resync(key, tuning.resync);
                [asked_for, noise, Some(at.map_or(resync, |at| at.min(resync)))]
            }
            Done::Forget => {
                slot.backoff = None;
                if timer.is_none() {
                    state.slots.remove(key);
                }
                [asked_for, noise, None]
            }
            Done::Failed { progressed, conflict } => {
                slot.not_before = Some(now + tuning.min_backoff);
                slot.conflict = conflict;
                if progressed {
                    slot.backoff = None;
                }
                let wait = slot.backoff.get_or_insert_with(|| Box::new(back_off(&tuning))).next();
                [asked_for, noise.filter(|_| conflict), wait.map(|wait| now + wait)]
            }
        };
        for at in next.into_iter().chain([timer]).flatten() {
            state.schedule(key, at);
        }
        state.working -= 1;
        state.moved = now;
        if let Some(tenant) = state.tenants.get_mut(key.tenant()) {
            tenant.working -= 1;
        }
        state.update_rotation(key.tenant());
        drop(state);
        self.changed.notify_one();
    }

    /// Shortens every back-off to its first step: the server has recovered, and the cause may be gone.
    pub(crate) fn retry_failed(&self) {
        let mut state = self.state();
        let failed = state.slots.iter().filter(|(_, slot)| slot.backoff.is_some());
        let failed: Vec<_> = failed.map(|(key, _)| key.clone()).collect();
        for key in failed {
            state.schedule(&key, Instant::now());
        }
        drop(state);
        self.changed.notify_one();
    }

    /// Makes every key that has run before due now, and resets back-offs.
    pub(crate) fn wake_all(&self) {
        let mut state = self.state();
        // A key that never ran is already due, or waits for the delay that it was added with.
        let keys = state.slots.iter().filter(|(_, slot)| slot.started.is_some());
        let keys: Vec<_> = keys.map(|(key, _)| key.clone()).collect();
        for key in keys {
            if let Some(slot) = state.slots.get_mut(&key) {
                (slot.not_before, slot.backoff) = (None, None);
            }
            state.schedule(&key, Instant::now());
        }
        drop(state);
        self.changed.notify_one();
    }

    /// Returns the current load.
    pub(crate) fn stats(&self) -> QueueStats {
        let now = Instant::now();
        let mut state = self.state();
        state.collect_due(now);
        let since = |at: Instant| now.saturating_duration_since(at);
        let eligible = state.rotation.iter().filter_map(|(_, _, namespace)| state.tenants.get(namespace)?.due.first());
        let startable = eligible.map(|(at, _, _)| *at).min().filter(|_| state.working < state.tuning.concurrency);
        QueueStats {
            waiting: state.tenants.values().map(|tenant| tenant.due.len()).sum(),
            stalled: startable.map(|at| since(at.max(state.moved))).unwrap_or_default(),
            working: state.working,
            silent: state.slots.values().filter_map(|slot| slot.heartbeat).min().map(since).unwrap_or_default(),
        }
    }
}

fn back_off(tuning: &Tuning) -> ExponentialBackoff {
    let builder = ExponentialBuilder::new().with_min_delay(tuning.min_backoff).with_max_delay(tuning.max_backoff);
    builder.with_jitter().without_max_times().build()
}

/// Returns the resync period of `key`, 75 to 125 percent of the mean, so that keys that started together spread out.
fn resync<K: Hash>(key: &K, mean: Duration) -> Duration {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    mean.mul_f64(f64::from(u16::try_from(hasher.finish() % 1024).unwrap_or_default()).mul_add(0.5 / 1024.0, 0.75))
}

#[cfg(test)]
mod tests;
