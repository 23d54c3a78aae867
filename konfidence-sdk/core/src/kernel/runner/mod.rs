//! A controller loop for tools: one domain over any store with watches, without threads or an async runtime.
//!
//! ```text
//!   list, then watch ──→ KindUse::sees ──→ KindUse::affects ──→ queue by due time ──→ Reconciler
//!    (again on Expired)                   (before and after)          ↑   wake-up, back-off  │
//!                                                                     └──────────────────────┘
//! ```
//!
//! Passes run one at a time, and [background jobs](super::Background) advance between them.
//! On a cluster use `konfidence-kube`, which adds caches, concurrency, fairness and leases.

mod feed;

#[cfg(test)]
mod tests;

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use jiff::Timestamp;

use self::feed::Feed;
use super::back_off::BackOff;
use super::background::Jobs;
use super::domain::Domain;
use super::reconcile::{Interrupted, Reconciler};

/// Proof that `T` can watch every kind of a domain's store. [`domain_store!`](super::domain_store) implements it.
pub trait WatchOver<T> {
    /// Returns `store` as an `Arc<dyn ObjectWatch<K>>` for each kind `K`.
    fn watches(store: Arc<T>) -> Vec<Box<dyn Any>>;
}

/// The watches and the work queue of one [`Reconciler`].
///
/// A long-running tool calls [`run_until_idle`](Self::run_until_idle), waits for [`changed`](Self::changed) or until
/// [`wake_up`](Self::wake_up), and repeats. Changes are delivered between passes: if another writer replaces a state
/// while a pass runs, the pass may read the newer state before the domain has seen the older one.
pub struct Runner<'a, D: Domain> {
    reconciler: Held<'a, Reconciler<D>>,
    feeds: Vec<Box<dyn Feed<D>>>,
    queue: BTreeSet<(Timestamp, D::Key)>,
    due: BTreeMap<D::Key, Timestamp>,
    failures: BTreeMap<D::Key, u32>,
    jobs: Jobs,
}

/// A value that is borrowed or owned.
enum Held<'a, T> {
    Borrowed(&'a T),
    Owned(Box<T>),
}

impl<T> Deref for Held<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        match self {
            Self::Borrowed(value) => value,
            Self::Owned(value) => value,
        }
    }
}

impl<'a, D: Domain> Runner<'a, D> {
    /// Creates the loop. `store` provides the watches and has the same objects as the reconciler's store.
    pub fn new<T>(reconciler: &'a Reconciler<D>, store: T) -> Self
    where
        D::Store: WatchOver<T>,
    {
        Self::holding(Held::Borrowed(reconciler), store)
    }

    /// Creates a loop that owns its reconciler, so that a struct can keep it.
    pub fn owning<T>(reconciler: Reconciler<D>, store: T) -> Self
    where
        D::Store: WatchOver<T>,
    {
        Self::holding(Held::Owned(Box::new(reconciler)), store)
    }

    fn holding<T>(reconciler: Held<'a, Reconciler<D>>, store: T) -> Self
    where
        D::Store: WatchOver<T>,
    {
        let feeds = feed::all(reconciler.domain(), &D::Store::watches(Arc::new(store)));
        let (queue, due, failures, jobs) = Default::default();
        Self { reconciler, feeds, queue, due, failures, jobs }
    }

    /// Reconciles until the watches have no change ready and no key is due. The first call lists all objects.
    ///
    /// # Errors
    /// The first failure of a pass, a list or a watch. Nothing is lost: call again after a pause. A key that failed
    /// backs off, so that the others get their turn.
    pub async fn run_until_idle(&mut self) -> Result<(), Interrupted> {
        loop {
            let now = self.reconciler.clock().now();
            for feed in 0..self.feeds.len() {
                let interrupted = |error| Interrupted { failure: From::from(error), steps: 0 };
                while let Some(keys) = self.feeds[feed].next(&self.reconciler).await.map_err(interrupted)? {
                    for key in keys {
                        self.enqueue(key, now);
                    }
                }
            }
            self.advance_jobs(&mut Context::from_waker(Waker::noop()));
            let now = now.max(self.reconciler.clock().now());
            let Some(next) = self.queue.first().filter(|(due, _)| *due <= now).cloned() else { return Ok(()) };
            // The key stays queued during the pass, in case this future is dropped.
            let result = Box::pin(self.reconciler.reconcile(&next.1)).await;
            self.queue.remove(&next);
            let key = next.1;
            self.due.remove(&key);
            let failures = self.failures.remove(&key).unwrap_or(0).saturating_add(1);
            if !result.as_ref().is_ok_and(|outcome| !outcome.retry) {
                self.failures.insert(key.clone(), failures);
                self.enqueue(key.clone(), BackOff::PROMPT.until(failures, self.reconciler.clock().now()));
            }
            if let Some(wake_up) = result?.wake_up {
                self.enqueue(key, wake_up);
            }
        }
    }

    /// Returns when the next key is due although nothing changes.
    pub fn wake_up(&self) -> Option<Timestamp> {
        self.queue.first().map(|(due, _)| *due)
    }

    /// Runs background jobs until a watch has a change or a key is woken. Dropping the future loses nothing, so it can race with a timer.
    pub async fn changed(&mut self) {
        std::future::poll_fn(|context| {
            let has_work = self.advance_jobs(context) || self.feeds.iter_mut().any(|feed| feed.has_work(context));
            if has_work { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    /// Advances the jobs, and returns whether a key was woken.
    fn advance_jobs(&mut self, context: &mut Context<'_>) -> bool {
        let keys = self.jobs.poll(self.reconciler.domain().background(), context);
        for key in &keys {
            self.enqueue(key.clone(), self.reconciler.clock().now());
        }
        !keys.is_empty()
    }

    fn enqueue(&mut self, key: D::Key, at: Timestamp) {
        let due = self.due.entry(key.clone()).or_insert(at);
        self.queue.remove(&(*due, key.clone()));
        *due = at.min(*due);
        self.queue.insert((*due, key));
    }
}
