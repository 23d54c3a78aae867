//! The life cycle of a controller, from the check of definitions to the release of its lease.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::event::EventSink;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::kinds::Watched;
use super::{Process, Tuning};
use crate::election::{Election, campaign, lease_name};
use crate::events::PostedEvents;
use crate::health::Health;
use crate::runtime::definitions::Definitions;
use crate::runtime::installation::{Wanted, wait_until_installed};
use crate::runtime::key::QueueKey;
use crate::runtime::queue::{Queue, QueueStats};
use crate::runtime::tuning::real_delay;
use crate::runtime::workers::{Reconcile, Workers};
use crate::store::kind::Kind;
use crate::store::{Coverage, KubeStore, Listener};
use crate::telemetry::Telemetry;

/// Timeout for posting the remaining events at shutdown.
const LAST_EVENTS: Duration = Duration::from_secs(3);

/// Starts a task that runs beside the workers.
pub(super) type Companion = Box<dyn FnOnce(KubeStore, watch::Receiver<bool>) -> BoxFuture<'static, ()> + Send + Sync>;

/// Builds the reconciler over its ports, and returns it with the kinds that it watches.
type Build =
    Box<dyn FnOnce(&KubeStore, Arc<dyn Clock>, Arc<dyn EventSink>) -> (Arc<dyn Reconcile>, Vec<Watched>) + Send + Sync>;

/// A [`Controller`](super::Controller) without the type of its domain.
pub(super) struct AnyController {
    pub(super) name: &'static str,
    pub(super) reporter: Option<&'static str>,
    pub(super) definitions: fn() -> Vec<Wanted>,
    pub(super) build: Build,
    pub(super) listeners: Vec<(Kind, Listener)>,
    pub(super) companions: Vec<Companion>,
    pub(super) queue: Arc<Queue<QueueKey>>,
    pub(super) tuning: Option<Tuning>,
}

impl AnyController {
    pub(super) async fn run(self, process: &Process, store: KubeStore, stop: &CancellationToken) {
        let Process { client, clock, election, health, telemetry, .. } = process;
        let Self { name: domain, queue, .. } = self;
        let tuning = self.tuning.unwrap_or(process.tuning).in_real_time(clock);
        queue.tune(tuning);
        telemetry.leads(domain, false);

        let wanted = (self.definitions)();
        let gate = health.latch(format!("{domain}/crds"), "not checked yet");
        let report = move |problem| gate.set(problem);
        if stop.run_until_cancelled(wait_until_installed(client, &wanted, &report)).await.is_none() {
            return;
        }

        let name = format!("{domain}-controller");
        let store = store.with_field_manager(&format!("konfidence-{name}")).with_write_timeout(tuning.write_timeout);
        let instance = election.as_ref().map_or("konfidence", Election::identity);
        let reporter = self.reporter.map_or_else(|| format!("konfidence.cloud/{name}"), str::to_owned);
        let (events, posting) = PostedEvents::start(client.clone(), clock.clone(), &reporter, instance);
        let events = Arc::new(events);
        let (reconciler, watched) = (self.build)(&store, clock.clone(), events.clone());
        let lease_gate = election.as_ref().map(|_| health.latch(format!("{domain}/lease"), "not read yet"));
        let (coverages, tasks) = Default::default();
        let mut filling = Filling { domain, store: &store, health, queue: &queue, coverages, tasks };
        let mut followers = Vec::new();
        for Watched { cache, listener, mut follower } in watched {
            store.start(&cache);
            if let Some(listener) = listener {
                store.listen(cache.kind, &listener);
            }
            filling.add(cache.kind);
            follower.pace = real_delay(&**clock, follower.pace);
            followers.push(follower);
        }
        for (kind, listener) in &self.listeners {
            store.listen(*kind, listener);
        }
        let mut coverages = filling.coverages.subscribe();
        if stop.run_until_cancelled(coverages.wait_for(|all| are_readable(all))).await.is_none() {
            return;
        }

        let (leadership, leads) = watch::channel(election.is_none());
        let caches = store.clone();
        let definitions = Definitions::new(&wanted, move |name| caches.require_list(name));
        let mut tasks = definitions.follow(wanted, client, &process.definitions, report, &events, &leads);
        tasks.spawn(report_leadership(domain, leads.clone(), telemetry.clone()));
        // They read other kinds, so they start only now that all caches have a page.
        for follower in followers {
            tasks.spawn(follower.run(store.clone(), queue.clone()));
        }
        for start in self.companions {
            tasks.spawn(start(store.clone(), leads.clone()));
        }
        health.progress(format!("{domain}/queue"), {
            let (queue, leads, complete) = (queue.clone(), leads.clone(), definitions.complete());
            move || check_progress(queue.stats(), *leads.borrow() && *complete.borrow(), tuning.stuck_after)
        });
        let release = CancellationToken::new();
        let campaign = election.clone().zip(lease_gate).map(|(election, ready)| {
            let (client, clock, leads) = (client.clone(), clock.clone(), leadership.clone());
            tokio::spawn(while_readable(coverages, release.clone(), move |end| {
                let name = lease_name(domain);
                campaign(client.clone(), clock.clone(), election.clone(), name, leads.clone(), ready.clone(), end)
            }))
        });
        // If this future is dropped, the lease must not go on being renewed.
        let release = release.drop_guard();
        let workers = Workers {
            domain: reconciler,
            queue: queue.clone(),
            clock: clock.clone(),
            telemetry: telemetry.clone(),
            tuning,
        };
        workers.run(leads, definitions.complete(), stop).await;

        tasks.shutdown().await;
        telemetry.leads(domain, false);
        // Posting ends when the last owner of the sink is gone and the queued events are sent.
        drop((workers, events));
        if tokio::time::timeout(LAST_EVENTS, posting).await.is_err() {
            warn!(domain, "the last events could not be posted in time");
        }
        drop(release);
        if let Some(campaign) = campaign
            && campaign.await.is_err()
        {
            warn!(domain, "the election task failed");
        }
    }
}

/// The tasks that report how much of each cache is filled.
struct Filling<'a> {
    domain: &'static str,
    store: &'a KubeStore,
    health: &'a Health,
    queue: &'a Arc<Queue<QueueKey>>,
    coverages: watch::Sender<Vec<Coverage>>,
    tasks: JoinSet<()>,
}

impl Filling<'_> {
    /// Follows the cache of `kind`, and adds its health checks.
    fn add(&mut self, kind: Kind) {
        let name = |check| format!("{}/{check}/{}", self.domain, kind.name());
        let (store, gate) = (self.store.clone(), self.health.latch(name("cache"), "not filled yet"));
        let (coverages, queue, index) = (self.coverages.clone(), self.queue.clone(), self.tasks.len());
        coverages.send_modify(|all| all.push(Coverage::Nothing));
        self.tasks.spawn(async move {
            let report = |coverage| {
                coverages.send_modify(|all| {
                    all[index] = coverage;
                    queue.admit(all.iter().min().cloned().unwrap_or(Coverage::All));
                });
            };
            store.filling(kind, &report).await;
            gate.set(None);
        });
        let store = self.store.clone();
        self.health.gate(name("watch"), move || store.watch_error_of(kind).map_or(Ok(()), Err));
        let store = self.store.clone();
        self.health.progress(name("watch"), move || {
            if store.is_watching(kind) { Ok(()) } else { Err("the watch has ended unexpectedly".into()) }
        });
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
