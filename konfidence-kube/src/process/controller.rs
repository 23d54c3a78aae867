//! One domain in a process, and its options. This is the typed shell of its [life cycle](super::life_cycle).

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use konfidence_sdk::store::Object;
use konfidence_sdk_core::kernel::{Domain, DomainKey, NoObserver, Observer, Reconciler, StoreOver};
use tokio::sync::watch;

use super::life_cycle::{AnyController, Companion};
use super::{Tuning, kinds};
use crate::runtime::key::QueueKey;
use crate::runtime::queue::Queue;
use crate::store::kind::{self, Kind};
use crate::store::{Change, KubeStore, Listener, typed};

/// A handle that queues keys for reasons outside of the cluster, such as a webhook. Clones share the queue.
///
/// Create it with `default`, so that the domain's own ports can hold it, and pass it to one [`Controller::woken_by`].
/// Keys wait in memory until this process works on the domain; they are not forwarded to the holder of the lease.
#[derive(Clone)]
pub struct Waker<Q>(Arc<Queue<QueueKey>>, PhantomData<fn(Q) -> Q>);

impl<Q: DomainKey> Default for Waker<Q> {
    fn default() -> Self {
        Self(Arc::new(Queue::new(Tuning::DEFAULT)), PhantomData)
    }
}

impl<Q: DomainKey> Waker<Q> {
    /// Queues `key`, as a change of one of its objects does.
    pub fn add(&self, key: &Q) {
        self.0.add(&QueueKey::new(key.clone()));
    }

    /// Queues `key` after `delay` in real time, even if it is reconciled before then. Of several pending delays the
    /// earliest is kept.
    pub fn add_after(&self, key: &Q, delay: Duration) {
        self.0.add_after(&QueueKey::new(key.clone()), delay);
    }
}

/// Makes a domain's store from that of the process.
type Adapter<D> = Box<dyn Fn(KubeStore) -> Arc<<D as Domain>::Store> + Send + Sync>;

/// A domain with options, for [`Process::with`](super::Process::with).
#[must_use]
pub struct Controller<D: Domain> {
    domain: D,
    observer: Arc<dyn Observer<D>>,
    listeners: Vec<(Kind, Listener)>,
    companions: Vec<Companion>,
    waker: Waker<D::Key>,
    tuning: Option<Tuning>,
    adapter: Option<Adapter<D>>,
}

impl<D: Domain> From<D> for Controller<D> {
    fn from(domain: D) -> Self {
        Self::new(domain)
    }
}

impl<D: Domain> Controller<D> {
    /// Returns a controller of `domain` with default options.
    pub fn new(domain: D) -> Self {
        Self {
            domain,
            observer: Arc::new(NoObserver),
            listeners: Vec::new(),
            companions: Vec::new(),
            waker: Waker::default(),
            tuning: None,
            adapter: None,
        }
    }

    /// Returns the domain that it runs.
    pub fn domain(&self) -> &D {
        &self.domain
    }

    /// Reports every step to `observer`, for the domain's own metrics.
    pub fn observed_by(self, observer: Arc<dyn Observer<D>>) -> Self {
        Self { observer, ..self }
    }

    /// Calls `callback` with every change of `K` that the domain watches, with or without the lease, for gauges. Existing
    /// objects come first, as additions. It runs under the cache's lock and must not block.
    pub fn on_change<K: Object>(mut self, callback: impl Fn(&Change<K>) + Send + Sync + 'static) -> Self {
        let listener: Listener = Arc::new(move |change| {
            callback(&typed::change(change));
            true
        });
        self.listeners.push((kind::of::<K>(), listener));
        self
    }

    /// Runs `task` with or without the lease, from the start of the caches until the controller ends: a webhook, for
    /// instance. It gets the domain's store, and whether this process leads.
    pub fn beside<F: Future<Output = ()> + Send + 'static>(
        mut self,
        task: impl FnOnce(KubeStore, watch::Receiver<bool>) -> F + Send + Sync + 'static,
    ) -> Self {
        self.companions.push(Box::new(|store, leads| Box::pin(task(store, leads))));
        self
    }

    /// Also reconciles the keys that are added to `waker`.
    pub fn woken_by(self, waker: Waker<D::Key>) -> Self {
        Self { waker, ..self }
    }

    /// Overrides the tuning of the process.
    pub fn with_tuning(self, tuning: Tuning) -> Self {
        Self { tuning: Some(tuning), ..self }
    }

    /// Gives the domain the store that `adapter` makes of the process's, for its decisions and for the look-ups of its keys.
    #[doc(hidden)]
    pub fn through(self, adapter: impl Fn(KubeStore) -> Arc<D::Store> + Send + Sync + 'static) -> Self {
        Self { adapter: Some(Box::new(adapter)), ..self }
    }

    pub(super) fn erased(self) -> AnyController
    where
        D::Store: StoreOver<KubeStore>,
    {
        let Self { domain, observer, listeners, companions, waker, tuning, adapter } = self;
        AnyController {
            name: D::NAME,
            reporter: D::REPORTER,
            definitions: kinds::definitions::<D>,
            build: Box::new(move |store, clock, events| {
                let adapter = adapter.unwrap_or_else(|| Box::new(D::Store::over));
                let reconciler = Reconciler::new(domain, adapter(store.clone()), clock, events);
                let reconciler = Arc::new(reconciler.observed_by(observer));
                let watched = kinds::watched(&reconciler, adapter(store.without_write_barrier()));
                (reconciler, watched)
            }),
            listeners,
            companions,
            queue: waker.0,
            tuning,
        }
    }
}
