//! The workers of one domain: they reconcile queued keys while the process leads and the definitions are complete.

use std::future::{pending, poll_fn};
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;
use konfidence_sdk::clock::Clock;
use konfidence_sdk_core::kernel::{Domain, Due, Interrupted, Outcome, Reconciler, Renewal};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::{Instrument, debug, error, info, info_span, warn};

use super::key::QueueKey;
use super::queue::{Done, Queue};
use super::tuning::{Tuning, real_delay};
use crate::store::own_writes;
use crate::telemetry::{PassResult, Telemetry};

/// What workers call: a [`Reconciler`], or a script in tests.
pub(crate) trait Reconcile: Send + Sync + 'static {
    fn name(&self) -> &'static str;
    fn elected(&self);
    /// Waits for the next job or key of the domain's background. Dropping the future loses nothing.
    fn due(&self) -> BoxFuture<'_, Due<QueueKey>> {
        Box::pin(pending())
    }
    fn reconcile<'a>(&'a self, key: &'a QueueKey, renewal: &'a Renewal<'a>) -> BoxFuture<'a, PassEnd>;
}

pub(crate) type PassEnd = Result<Outcome, Interrupted>;

impl<D: Domain> Reconcile for Reconciler<D> {
    fn name(&self) -> &'static str {
        D::NAME
    }

    fn elected(&self) {
        Reconciler::elected(self);
    }

    fn due(&self) -> BoxFuture<'_, Due<QueueKey>> {
        let Some(background) = self.domain().background() else { return Box::pin(pending()) };
        Box::pin(async {
            loop {
                match background.next().await {
                    Due::Job(job) => return Due::Job(job),
                    Due::Key(key) => return Due::Key(QueueKey::new(key)),
                    _ => {}
                }
            }
        })
    }

    fn reconcile<'a>(&'a self, key: &'a QueueKey, renewal: &'a Renewal<'a>) -> BoxFuture<'a, PassEnd> {
        Box::pin(self.reconcile_renewing(key.typed(), renewal))
    }
}

/// The workers of one queue.
pub(crate) struct Workers {
    pub(crate) domain: Arc<dyn Reconcile>,
    pub(crate) queue: Arc<Queue<QueueKey>>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) telemetry: Arc<dyn Telemetry>,
    pub(crate) tuning: Tuning,
}

impl Workers {
    /// Works while `leads` and `complete` are true, until `stop`; then drains. Passes are cancelled when `complete`
    /// becomes false: they may be deciding on objects that lack a gating field (P57).
    pub(crate) async fn run(
        &self,
        mut leads: watch::Receiver<bool>,
        complete: watch::Receiver<bool>,
        stop: &CancellationToken,
    ) {
        while matches!(stop.run_until_cancelled(leads.wait_for(|leads| *leads)).await, Some(Ok(_))) {
            info!(domain = self.domain.name(), "workers started");
            self.domain.elected();
            self.queue.wake_all();
            self.work(&mut leads, complete.clone(), stop).await;
            info!(domain = self.domain.name(), "workers stopped");
        }
    }

    async fn work(
        &self,
        leads: &mut watch::Receiver<bool>,
        mut complete: watch::Receiver<bool>,
        stop: &CancellationToken,
    ) {
        // Jobs take no worker, so a server that hangs delays only the keys that wait for it (K-j).
        let (mut workers, mut jobs) = (JoinSet::new(), JoinSet::new());
        let mut is_complete = *complete.borrow_and_update();
        loop {
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                // An error means that the election has ended, and leadership with it.
                _ = leads.wait_for(|leads| !*leads) => break,
                Ok(()) = complete.changed() => {
                    is_complete = *complete.borrow_and_update();
                    if is_complete {
                        self.queue.wake_all();
                    }
                }
                Some(_) = workers.join_next() => {}
                Some(ended) = jobs.join_next() => {
                    if ended.is_err() {
                        error!(domain = self.domain.name(), "a background job panicked; it will be tried again");
                    }
                }
                due = self.domain.due() => match due {
                    Due::Job(job) => drop(jobs.spawn(job)),
                    Due::Key(key) => self.queue.add(&key),
                    _ => {}
                },
                key = self.queue.next(), if is_complete && workers.len() < self.tuning.concurrency.max(1) => {
                    workers.spawn(self.reconcile(key, complete.clone()));
                }
            }
        }
        jobs.shutdown().await;
        let drained = async { while workers.join_next().await.is_some() {} };
        if tokio::time::timeout(self.tuning.drain_timeout, drained).await.is_err() {
            // Harmless: any prefix of a plan is a legal state.
            warn!(
                domain = self.domain.name(),
                left = workers.len(),
                "cancelling reconciles that did not finish in time"
            );
        }
        workers.shutdown().await;
    }

    fn reconcile(&self, key: QueueKey, mut complete: watch::Receiver<bool>) -> impl Future<Output = ()> + Send + use<> {
        let (domain, queue, clock) = (self.domain.clone(), self.queue.clone(), self.clock.clone());
        let telemetry = self.telemetry.clone();
        let span = info_span!("reconcile", domain = self.domain.name(), ?key);
        // Dropped with the future, so that a cancelled worker releases its key too.
        let work = Work { queue, key, done: Done::Failed { progressed: false, conflict: false } };
        async move {
            let mut work = work;
            let start = Instant::now();
            let renewal = || own_writes::delivered().map(|()| work.queue.renew(&work.key)).boxed();
            let pass = own_writes::tracked(domain.reconcile(&work.key, &renewal));
            // A panic must affect only its own key.
            let mut reconcile = pin!(AssertUnwindSafe(pass).catch_unwind());
            let reconcile = poll_fn(|context| {
                // Each poll counts as progress, so liveness measures one wait and not the whole pass: a restart would
                // not repair a pass of many slow requests.
                work.queue.touch(&work.key);
                reconcile.as_mut().poll(context)
            });
            let result = tokio::select! {
                biased;
                // Harmless: any prefix of a plan is a legal state.
                Ok(_) = complete.wait_for(|complete| !*complete) => return,
                result = reconcile => result,
            };
            let ended = match result {
                Ok(Ok(Outcome { gone: true, .. })) => {
                    work.done = Done::Forget;
                    PassResult::Rest
                }
                Ok(Ok(Outcome { retry: true, steps, .. })) => {
                    work.done = Done::Failed { progressed: steps > 0, conflict: false };
                    PassResult::Retry
                }
                Ok(Ok(Outcome { wake_up, .. })) => {
                    work.done = Done::Rest(wake_up.and_then(|at| instant(at, &*clock)));
                    PassResult::Rest
                }
                Ok(Err(Interrupted { failure: error, steps, .. })) => {
                    work.done = Done::Failed { progressed: steps > 0, conflict: error.needs_new_decision() };
                    if error.is_refusal() {
                        error!(%error, "the API server refuses; it will be tried again");
                    } else {
                        debug!(%error, "it will be tried again");
                    }
                    PassResult::by(&error)
                }
                Err(_) => {
                    error!("a reconcile panicked; it will be tried again");
                    PassResult::Panic
                }
            };
            telemetry.reconciled(domain.name(), ended, start.elapsed());
        }
        .instrument(span)
    }
}

struct Work {
    queue: Arc<Queue<QueueKey>>,
    key: QueueKey,
    done: Done,
}

impl Drop for Work {
    fn drop(&mut self) {
        self.queue.done(&self.key, self.done);
    }
}

/// Converts a wake-up to the runtime's clock. The resync bounds the effect of a jump of the wall clock.
fn instant(at: Timestamp, clock: &dyn Clock) -> Option<Instant> {
    let delay = Duration::try_from(at.duration_since(clock.now())).unwrap_or_default();
    Instant::now().checked_add(real_delay(clock, delay))
}

#[cfg(test)]
mod tests;
