//! The reconcile and the operations of promotion as functions.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::Timestamp;
use konfidence_types::{VectorPromotion, VectorPromotionConfig};

use self::promotions::lend;
use crate::clock::{Clock, SystemClock};
use crate::event::{EventSink, NoEvents, RecordedEvents};
use crate::internal::lent::Borrowed;
use crate::kernel::{self, Domain, Observer, Ports, Reconciler, Report};
use crate::promotion::{Action, Inbox, Memory, PromotionStore, Promotions, Refusal};
use crate::store::{Key, ObjectRef, StoreError};

crate::lender!(promotions, crate::promotion::PromotionStore);

renamed! {
    Keys = BTreeSet<Key<VectorPromotionConfig>>, "use `kernel::Keys`";
}

/// An earlier path of [`kernel::Seen`].
#[deprecated = "use `kernel::Seen`"]
pub type Seen<K> = kernel::Seen<K>;

/// The result of [`reconcile`].
#[deprecated = "use `kernel::Outcome`"]
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The time of the next call, even if nothing changes.
    pub wake_up: Option<Timestamp>,
    /// Every write, in order.
    pub transitions: Vec<Transition>,
}

/// One write of [`reconcile`].
#[deprecated = "use a `kernel::Observer`"]
#[derive(Clone, Debug)]
pub struct Transition {
    /// Its meaning.
    pub action: Action,
    /// The promotion after the write, if it wrote one.
    pub promotion: Option<Arc<VectorPromotion>>,
}

/// The failure of [`reconcile`].
#[deprecated = "use `kernel::Interrupted`"]
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub struct Interrupted {
    /// The cause.
    #[source]
    pub error: StoreError,
    /// Every write before it, in order.
    pub transitions: Vec<Transition>,
}

impl From<Interrupted> for StoreError {
    fn from(interrupted: Interrupted) -> Self {
        interrupted.error
    }
}

/// The result of [`suspend`] and [`resume`].
#[deprecated = "use `kernel::Edited`"]
#[derive(Clone, Debug)]
pub struct Suspension {
    /// The config after the call.
    pub config: Arc<VectorPromotionConfig>,
    /// Whether the call changed it.
    pub changed: bool,
}

#[derive(Default)]
struct Transitions(Mutex<Vec<Transition>>);

impl Observer<Promotions> for Transitions {
    fn step(&self, _: &Key<VectorPromotionConfig>, report: &Report<Promotions>) {
        if let Ok(written) = &report.result {
            let transition = Transition { action: report.step.action.kind, promotion: written.object() };
            self.0.lock().unwrap_or_else(PoisonError::into_inner).push(transition);
        }
    }
}

/// Runs one pass for the config `key` and its promotions.
#[deprecated = "use `Promotions::over(store).reconcile(key)`"]
pub async fn reconcile<S: PromotionStore + ?Sized>(
    store: &S,
    clock: &dyn Clock,
    events: &dyn EventSink,
    inbox: &Inbox,
    key: &Key<VectorPromotionConfig>,
) -> Result<Outcome, Interrupted> {
    let (domain, observer) = (&Promotions { inbox: inbox.clone() }, &Transitions::default());
    let pass = lend(&Borrowed(store), |store| async move {
        let ports = Ports { domain, store: &*store, clock, events };
        kernel::reconcile(&ports, &Promotions::BUDGET, observer, &mut Memory::default(), key).await
    })
    .await;
    let transitions = std::mem::take(&mut *observer.0.lock().unwrap_or_else(PoisonError::into_inner));
    match pass {
        Ok(outcome) => Ok(Outcome { wake_up: super::outcomes::wake_up(&outcome, clock), transitions }),
        Err(ended) => {
            Err(Interrupted { error: super::outcomes::store_error(ended.failure, ObjectRef::named(key)), transitions })
        }
    }
}

/// Runs one operation on a reconciler over the borrowed ports.
async fn operate<S: PromotionStore + ?Sized, F: Future>(
    store: &S,
    clock: &dyn Clock,
    events: &dyn EventSink,
    operation: impl FnOnce(Reconciler<Promotions>) -> F,
) -> F::Output {
    let recorded = Arc::new(RecordedEvents::default());
    let reconciler = |store| Reconciler::new(Promotions::default(), store, Arc::new(clock.now()), recorded.clone());
    let result = lend(&Borrowed(store), |store| operation(reconciler(store))).await;
    for event in recorded.take() {
        events.emit(event);
    }
    result
}

/// Approves a promotion.
#[deprecated = "use `Promotions::over(store).approve(key, approver)`"]
pub async fn approve<S: PromotionStore + ?Sized>(
    store: &S,
    clock: &dyn Clock,
    events: &dyn EventSink,
    key: &Key<VectorPromotion>,
    approver: &str,
) -> Result<Arc<VectorPromotion>, Refusal> {
    operate(store, clock, events, |it| async move { it.approve(key, approver).await }).await
}

/// Rejects a promotion that has not started.
#[deprecated = "use `Promotions::over(store).reject(key, rejecter, reason)`"]
pub async fn reject<S: PromotionStore + ?Sized>(
    store: &S,
    clock: &dyn Clock,
    events: &dyn EventSink,
    key: &Key<VectorPromotion>,
    rejecter: &str,
    reason: &str,
) -> Result<Arc<VectorPromotion>, Refusal> {
    operate(store, clock, events, |it| async move { it.reject(key, rejecter, reason).await }).await
}

/// Creates the next promotion for the vector of one that has ended.
#[deprecated = "use `Promotions::over(store).retry(key, by)`"]
pub async fn retry<S: PromotionStore + ?Sized>(
    store: &S,
    events: &dyn EventSink,
    key: &Key<VectorPromotion>,
    by: &str,
) -> Result<Arc<VectorPromotion>, Refusal> {
    operate(store, &SystemClock, events, |it| async move { it.retry(key, by).await }).await
}

/// Creates the next promotion of a config for `vector`.
#[deprecated = "use `Promotions::over(store).promote(config, vector, by)`"]
pub async fn promote<S: PromotionStore + ?Sized>(
    store: &S,
    events: &dyn EventSink,
    config: &Key<VectorPromotionConfig>,
    vector: &str,
    by: &str,
) -> Result<Arc<VectorPromotion>, Refusal> {
    operate(store, &SystemClock, events, |it| async move { it.promote(config, vector, by).await }).await
}

/// Ends the hold of a manual promotion.
#[deprecated = "use `Promotions::over(store).release(config, by)`"]
pub async fn release<S: PromotionStore + ?Sized>(
    store: &S,
    config: &Key<VectorPromotionConfig>,
    by: &str,
) -> Result<Arc<VectorPromotionConfig>, Refusal> {
    operate(store, &SystemClock, &NoEvents, |it| async move { it.release(config, by).await }).await
}

/// Suspends a config.
#[deprecated = "use `Promotions::over(store).suspend(config)`"]
pub async fn suspend<S: PromotionStore + ?Sized>(
    store: &S,
    config: &Key<VectorPromotionConfig>,
) -> Result<Suspension, Refusal> {
    let edited = operate(store, &SystemClock, &NoEvents, |it| async move { it.suspend(config).await }).await?;
    Ok(Suspension { config: edited.object, changed: edited.changed })
}

/// Resumes a config.
#[deprecated = "use `Promotions::over(store).resume(config)`"]
pub async fn resume<S: PromotionStore + ?Sized>(
    store: &S,
    config: &Key<VectorPromotionConfig>,
) -> Result<Suspension, Refusal> {
    let edited = operate(store, &SystemClock, &NoEvents, |it| async move { it.resume(config).await }).await?;
    Ok(Suspension { config: edited.object, changed: edited.changed })
}
