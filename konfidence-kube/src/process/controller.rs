//! One domain in a process: its options, and its life cycle from the check of definitions to the release of its lease.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use konfidence_sdk::kernel::{Domain, DomainKey, NoObserver, Observer, Reconciler, StoreOver};
use konfidence_sdk::store::Object;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::kinds::{self, Watches};
use super::{Process, Tuning};
use crate::election::{Election, campaign, lease_name};
use crate::events::PostedEvents;
use crate::runtime::definitions::Definitions;
use crate::runtime::installation::wait_until_installed;
use crate::runtime::queue::{Queue, QueueStats};
use crate::runtime::workers::Workers;
use crate::store::{Change, Coverage, KubeStore};
use crate::telemetry::Telemetry;

/// Timeout for posting the remaining events at shutdown.
const LAST_EVENTS: Duration = Duration::from_secs(3);

/// A handle that queues keys for reasons outside of the cluster, such as a webhook. Clones share the queue.
///
/// Create it with `default`, so that the domain's own ports can hold it, and pass it to one [`Controller::woken_by`].
/// Keys wait in memory until this process works on the domain; they are not forwarded to the holder of the lease.
#[derive(Clone)]
pub struct Waker<Q>(Arc<Queue<Q>>);

impl<Q: DomainKey> Default for Waker<Q> {
    fn default() -> Self {
        Self(Arc::new(Queue::new(Tuning::DEFAULT)))
    }
}

impl<Q: DomainKey> Waker<Q> {
    /// Queues `key`, as a change of one of its objects does.
    pub fn add(&self, key: &Q) {
        self.0.add(key);
    }

    /// Queues `key` after `delay` in real time, even if it is reconciled before then. Of several pending delays the
    /// earliest is kept.
    pub fn add_after(&self, key: &Q, delay: Duration) {
        self.0.add_after(key, delay);
    }
}

/// Registers a callback with a cache.
type Subscription = Box<dyn FnOnce(&KubeStore) + Send + Sync>;

/// Starts a task that runs beside the workers.
type Companion = Box<dyn FnOnce(KubeStore, watch::Receiver<bool>) -> BoxFuture<'static, ()> + Send + Sync>;

/// Makes a domain's store from that of the process.
pub(super) type Adapter<D> = Box<dyn Fn(KubeStore) -> Arc<<D as Domain>::Store> + Send + Sync>;

/// A domain with options, for [`Process::with`].
#[must_use]
pub struct Controller<D: Domain> {
    domain: D,
    observer: Arc<dyn Observer<D>>,
    subscriptions: Vec<Subscription>,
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
            subscriptions: Vec::new(),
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
        self.subscriptions.push(Box::new(|store| store.observe(callback)));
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

    pub(super) async fn run(self, process: &Process, store: KubeStore, stop: &CancellationToken)
    where
        D::Store: StoreOver<KubeStore>,
    {
        let Process { client, clock, election, health, telemetry, .. } = process;
        let (queue, tuning) = (self.waker.0, self.tuning.unwrap_or(process.tuning).in_real_time(clock));
        queue.tune(tuning);
        telemetry.leads(D::NAME, false);

        let wanted = kinds::definitions::<D>();
        let gate = health.latch(format!("{}/crds", D::NAME), "not checked yet");
        let report = move |problem| gate.set(problem);
        if stop.run_until_cancelled(wait_until_installed(client, &wanted, &report)).await.is_none() {
            return;
        }

        let name = format!("{}-controller", D::NAME);
        let store = store.with_field_manager(&format!("konfidence-{name}")).with_write_timeout(tuning.write_timeout);
        let instance = election.as_ref().map_or("konfidence", Election::identity);
        let reporter = D::REPORTER.map_or_else(|| format!("konfidence.cloud/{name}"), str::to_owned);
        let (events, posting) = PostedEvents::start(client.clone(), clock.clone(), &reporter, instance);
        let events = Arc::new(events);
        let adapter = self.adapter.unwrap_or_else(|| Box::new(D::Store::over));
        let reconciler = Reconciler::new(self.domain, adapter(store.clone()), clock.clone(), events.clone());
        let reconciler = Arc::new(reconciler.observed_by(self.observer));
        let lease_gate = election.as_ref().map(|_| health.latch(format!("{}/lease", D::NAME), "not read yet"));
        let (coverages, filling, followers) = Default::default();
        let lookups = adapter(store.without_write_barrier());
        let mut watches = Watches {
            store: &store,
            lookups,
            health,
            reconciler: &reconciler,
            queue: &queue,
            coverages,
            filling,
            followers,
        };
        D::kinds(&mut watches);
        for subscribe in self.subscriptions {
            subscribe(&store);
        }
        let mut coverages = watches.coverages.subscribe();
        if stop.run_until_cancelled(coverages.wait_for(|all| are_readable(all))).await.is_none() {
            return;
        }

        let (leadership, leads) = watch::channel(election.is_none());
        let caches = store.clone();
        let definitions = Definitions::new(&wanted, move |name| caches.require_list(name));
        let mut tasks = definitions.follow(wanted, client, &process.definitions, report, &events, &leads);
        tasks.spawn(report_leadership(D::NAME, leads.clone(), telemetry.clone()));
        for follower in watches.followers {
            tasks.spawn(follower);
        }
        for start in self.companions {
            tasks.spawn(start(store.clone(), leads.clone()));
        }
        health.progress(format!("{}/queue", D::NAME), {
            let (queue, leads, complete) = (queue.clone(), leads.clone(), definitions.complete());
            move || check_progress(queue.stats(), *leads.borrow() && *complete.borrow(), tuning.stuck_after)
        });
        let release = CancellationToken::new();
        let campaign = election.clone().zip(lease_gate).map(|(election, ready)| {
            let (client, clock, leads) = (client.clone(), clock.clone(), leadership.clone());
            tokio::spawn(while_readable(coverages, release.clone(), move |end| {
                let name = lease_name(D::NAME);
                campaign(client.clone(), clock.clone(), election.clone(), name, leads.clone(), ready.clone(), end)
            }))
        });
        // If this future is dropped, the lease must not go on being renewed.
        let release = release.drop_guard();
        let workers = Workers { domain: reconciler, queue, clock: clock.clone(), telemetry: telemetry.clone(), tuning };
        workers.run(leads, definitions.complete(), stop).await;

        tasks.shutdown().await;
        telemetry.leads(D::NAME, false);
        // Posting ends when the last owner of the sink is gone and the queued events are sent.
        drop((workers, events));
        if tokio::time::timeout(LAST_EVENTS, posting).await.is_err() {
            warn!(domain = D::NAME, "the last events could not be posted in time");
        }
        drop(release);
        if let Some(campaign) = campaign
            && campaign.await.is_err()
        {
            warn!(domain = D::NAME, "the election task failed");
        }
    }
}

fn are_readable(coverages: &[Coverage]) -> bool {
    !coverages.contains(&Coverage::Nothing)
}

/// Campaigns until `release`, but leaves the lease to others while a first list has failed (P64).
async fn while_readable<F: Future<Output = ()>>(
    mut coverages: watch::Receiver<Vec<Coverage>>,
    release: CancellationToken,
    campaign: impl Fn(CancellationToken) -> F,
) {
    while matches!(release.run_until_cancelled(coverages.wait_for(|all| are_readable(all))).await, Some(Ok(_))) {
        let end = release.child_token();
        let resign = async {
            end.run_until_cancelled(coverages.wait_for(|all| !are_readable(all))).await;
            end.cancel();
        };
        tokio::join!(campaign(end.clone()), resign);
    }
}

async fn report_leadership(domain: &'static str, mut leads: watch::Receiver<bool>, telemetry: Arc<dyn Telemetry>) {
    leads.mark_changed();
    while leads.changed().await.is_ok() {
        telemetry.leads(domain, *leads.borrow_and_update());
    }
}

fn check_progress(stats: QueueStats, may_work: bool, limit: Duration) -> Result<(), String> {
    if stats.silent > limit {
        return Err(format!("a reconcile has waited for one response for {} s", stats.silent.as_secs()));
    }
    // Keys also wait without the lease or with an incomplete definition, and a restart repairs neither.
    if may_work && stats.stalled > limit {
        return Err(format!("{} keys are due and none has started for {} s", stats.waiting, stats.stalled.as_secs()));
    }
    Ok(())
}
