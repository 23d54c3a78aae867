//! The workers of one domain: they reconcile queued keys while the process leads and the definitions are complete.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use jiff::Timestamp;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::kernel::{Background, Domain, DomainKey, Due, Interrupted, Outcome, Reconciler, Renewal};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::{Instrument, debug, error, info, info_span, warn};

use super::queue::{Done, Queue};
use super::tuning::{Tuning, real_delay};
use crate::store::own_writes;
use crate::telemetry::{PassResult, Telemetry};

/// What workers call: a [`Reconciler`], or a script in tests.
pub(crate) trait Reconcile: Send + Sync + 'static {
    type Key: DomainKey;
    const NAME: &'static str;

    fn elected(&self);
    fn background(&self) -> Option<&Background<Self::Key>> {
        None
    }
    fn reconcile<'a>(
        &'a self,
        key: &'a Self::Key,
        renewal: &'a Renewal<'a>,
    ) -> impl Future<Output = Result<Outcome, Interrupted>> + Send;
}

impl<D: Domain> Reconcile for Reconciler<D> {
    type Key = D::Key;
    const NAME: &'static str = D::NAME;

    fn elected(&self) {
        Reconciler::elected(self);
    }

    fn background(&self) -> Option<&Background<D::Key>> {
        self.domain().background()
    }

    async fn reconcile<'a>(&'a self, key: &'a D::Key, renewal: &'a Renewal<'a>) -> Result<Outcome, Interrupted> {
        self.reconcile_renewing(key, renewal).await
    }
}

/// The workers of one queue.
pub(crate) struct Workers<D: Reconcile> {
    pub(crate) domain: Arc<D>,
    pub(crate) queue: Arc<Queue<D::Key>>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) telemetry: Arc<dyn Telemetry>,
    pub(crate) tuning: Tuning,
}

impl<D: Reconcile> Workers<D> {
    /// Works while `leads` and `complete` are true, until `stop`; then drains. Passes are cancelled when `complete`
    /// becomes false: they may be deciding on objects that lack a gating field (P57).
    pub(crate) async fn run(
        &self,
        mut leads: watch::Receiver<bool>,
        complete: watch::Receiver<bool>,
        stop: &CancellationToken,
    ) {
        while matches!(stop.run_until_cancelled(leads.wait_for(|leads| *leads)).await, Some(Ok(_))) {
            info!(domain = D::NAME, "workers started");
            self.domain.elected();
            self.queue.wake_all();
            self.work(&mut leads, complete.clone(), stop).await;
            info!(domain = D::NAME, "workers stopped");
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
        let background = self.domain.background().cloned().unwrap_or_default();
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
                        error!(domain = D::NAME, "a background job panicked; it will be tried again");
                    }
                }
                due = background.next() => match due {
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
            warn!(domain = D::NAME, left = workers.len(), "cancelling reconciles that did not finish in time");
        }
        workers.shutdown().await;
    }

    fn reconcile(&self, key: D::Key, mut complete: watch::Receiver<bool>) -> impl Future<Output = ()> + Send + use<D> {
        let (domain, queue, clock) = (self.domain.clone(), self.queue.clone(), self.clock.clone());
        let telemetry = self.telemetry.clone();
        let span = info_span!("reconcile", domain = D::NAME, ?key);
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
            telemetry.reconciled(D::NAME, ended, start.elapsed());
        }
        .instrument(span)
    }
}

struct Work<K: DomainKey> {
    queue: Arc<Queue<K>>,
    key: K,
    done: Done,
}

impl<K: DomainKey> Drop for Work<K> {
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
