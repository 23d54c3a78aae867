//! What users do with a stage: promote, withdraw, vote, and read its history (K92).
//!
//! An operation reads live and writes once. A refusal writes nothing, and a closed gate refuses nothing: the promotion
//! is queued.

mod history;
mod orders;
mod refusal;

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use konfidence_sdk_core::kernel::{Fact, Reader, found, operate};
use konfidence_sdk_core::registry::Digest;
use konfidence_sdk_core::store::{Key, ObjectStore, Patch, Query};
use konfidence_types::pipeline::{
    Approval, ApprovalSpec, Approver, CountedReason, Decision, Mode, Order, Preparation, Serving, annotation, label,
};
use kube::core::ResourceExt;
use serde::Serialize;

pub use self::history::{
    Deployment, History, Link, RecordCheck, RecordKind, RecordState, Verifier, history, kitchen_keys,
};
pub use self::orders::{create_order, edit_order};
pub use self::refusal::Refusal;
use super::gates::candidate::{is_own, newest};
use super::gates::{Stage, approvals};
use super::{Pipelines, ViewStore, indexes};

/// Maximum number of characters in the comment of a vote.
const MAX_COMMENT: usize = 1024;

/// A Kubernetes user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct User {
    /// The user name.
    pub name: String,
    /// The groups that the API server knows the user in.
    pub groups: Vec<String>,
}

impl User {
    /// Describes the user `name`.
    pub fn new(name: impl Into<String>, groups: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { name: name.into(), groups: groups.into_iter().map(Into::into).collect() }
    }
}

/// What an operation has read live, just before it writes.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Subject<'a> {
    /// The Order of the stage.
    pub order: &'a Order,
    /// Its Serving.
    pub serving: &'a Serving,
    /// The Preparation that is promoted or voted on.
    pub preparation: Option<&'a Preparation>,
}

/// A caller's precondition: whether the stage is still as the user saw it. `&|_| true` is none.
pub type Unchanged<'a> = &'a (dyn Fn(&Subject<'_>) -> bool + Sync);

/// The result of [`promote`].
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Promoted {
    /// Name of the requested Preparation.
    pub preparation: String,
    /// Whether the request is new.
    pub changed: bool,
    /// The gates that it now waits for, as [`Pipelines::explain`] describes them.
    pub explanation: Fact,
}

/// Requests a Preparation of a `Manual` stage, by default its newest Ready one. It is deployed once its gates are open.
///
/// ```
/// # use jiff::Timestamp;
/// # use konfidence_sdk_core::store::{Key, MemoryStore};
/// # use konfidence_sdk_pipeline::{Refusal, User, promote};
/// # futures::executor::block_on(async {
/// let (store, ada) = (MemoryStore::new(), User::new("ada", ["head-bakers"]));
/// let promoted = promote(&store, &Key::new("bakery", "till-eu"), None, &ada, Timestamp::UNIX_EPOCH, &|_| true).await;
/// assert!(matches!(promoted, Err(Refusal::OrderNotFound { .. })));
/// # });
/// ```
///
/// # Errors
/// A [`Refusal`] for an unknown or foreign Preparation and for an `Automatic` Order.
pub async fn promote<S: ViewStore + ?Sized>(
    store: &S,
    order: &Key<Order>,
    preparation: Option<&str>,
    user: &User,
    now: Timestamp,
    unchanged: Unchanged<'_>,
) -> Result<Promoted, Refusal> {
    // Read first, so that nothing can fail after the write.
    let seen = Pipelines::load(&Reader::cached(store).live(), order.namespace()).await?;
    let (stage, preparation, serving, changed) = operate(|| async {
        let (stage, serving) = manual_stage(store, order).await?;
        let preparation = match preparation {
            Some(name) => preparation_of(store, &Key::new(order.namespace(), name)).await?,
            None => newest(&stage, &seen.preparations)
                .cloned()
                .ok_or_else(|| Refusal::NothingReady { order: order.clone() })?,
        };
        if !is_own(&preparation, &stage) {
            return Err(Refusal::ForeignPreparation { preparation: Key::of(&*preparation), order: order.clone() });
        }
        check(unchanged, &stage, &serving, Some(&preparation))?;
        if serving.spec.preparation_name == preparation.metadata.name {
            return Ok(Ok((stage, preparation, serving, false)));
        }
        let patch = Patch::edit(&*serving, |serving| {
            serving.spec.preparation_name.clone_from(&preparation.metadata.name);
            serving.annotations_mut().insert(annotation::PROMOTED_BY.into(), user.name.clone());
        });
        Ok(store.patch(&Key::of(&*serving), &patch).await.map(|serving| (stage, preparation, serving, true)))
    })
    .await?;
    let name = preparation.name_any();
    let mut after = seen;
    // The first object of a name is the one that a view finds.
    after.orders.insert(0, stage);
    after.preparations.insert(0, preparation);
    after.servings.insert(0, serving);
    Ok(Promoted { explanation: after.explain(order.name(), Some(&name), now)?, preparation: name, changed })
}

/// Withdraws the queued promotion of a `Manual` stage, and returns the name of its Preparation.
///
/// # Errors
/// A [`Refusal`] if nothing is queued, and for an `Automatic` Order.
pub async fn withdraw<S: ViewStore + ?Sized>(
    store: &S,
    order: &Key<Order>,
    unchanged: Unchanged<'_>,
) -> Result<String, Refusal> {
    operate(|| async {
        let (stage, serving) = manual_stage(store, order).await?;
        check(unchanged, &stage, &serving, None)?;
        let is_queued = |name: &String| serving.deployed().is_none_or(|entry| entry.preparation_name != *name);
        let name = serving.spec.preparation_name.clone().filter(is_queued);
        let name = name.ok_or_else(|| Refusal::NothingQueued { order: order.clone() })?;
        // The patch is conditional on the Serving's version, so it fails if the entry is written first (K29).
        let patch = Patch::edit(&*serving, |serving| {
            serving.spec.preparation_name = None;
            serving.metadata.annotations.iter_mut().for_each(|it| _ = it.remove(annotation::PROMOTED_BY));
        });
        Ok(store.patch(&Key::of(&*serving), &patch).await.map(|_| name))
    })
    .await
}

/// Submits the vote of `user` on a Preparation (K91). It replaces that user's earlier vote.
///
/// # Errors
/// A [`Refusal`] if the Preparation has no policy, its votes are sealed, the user is not eligible, or their latest vote
/// is the same.
pub async fn vote<S: ViewStore + ?Sized>(
    store: &S,
    key: &Key<Preparation>,
    user: &User,
    decision: Decision,
    comment: &str,
    now: Timestamp,
    unchanged: Unchanged<'_>,
) -> Result<Arc<Approval>, Refusal> {
    if comment.chars().count() > MAX_COMMENT {
        return Err(Refusal::CommentTooLong { limit: MAX_COMMENT });
    }
    operate(|| async {
        let voted = preparation_of(store, key).await?;
        let (preparation, order) = (key.clone(), Key::new(key.namespace(), &*voted.spec.order_name));
        let Some(policy) = &voted.spec.promotion.approvals else {
            return Err(Refusal::ApprovalNotRequired { preparation });
        };
        let query = Query::within(key.namespace()).by(indexes::APPROVALS_BY_PREPARATION, key.name());
        let all = store.list_live(&query).await?.items;
        let own: Vec<_> = all.iter().filter(|it| it.spec.approver.subject == user.name).collect();
        let verdicts = approvals::tally(Some(&voted), &all).verdicts;
        let counts = |approval: &Approval| verdicts.get(&approval.name_any()) == Some(&CountedReason::Counted);
        if own.iter().any(|approval| counts(approval) && approval.spec.decision == decision) {
            return Err(Refusal::AlreadyVoted { preparation, user: user.name.clone(), decision });
        }
        if voted.approval().is_some_and(|state| state.sealed_time.is_some()) {
            return Err(Refusal::VotesSealed { preparation });
        }
        // Only these decide, and the user's other groups need not be published.
        let groups: Vec<_> = policy.allowed_groups.iter().filter(|it| user.groups.contains(it)).cloned().collect();
        if groups.is_empty() {
            return Err(Refusal::NotEligible {
                preparation,
                user: user.name.clone(),
                groups: policy.allowed_groups.clone(),
            });
        }
        let (stage, serving) = stage_of(store, &order).await?;
        check(unchanged, &stage, &serving, Some(&voted))?;

        let mut spec = ApprovalSpec::default();
        (spec.order_name, spec.decision) = (order.name().to_owned(), decision);
        (spec.preparation_ref.name, spec.preparation_ref.uid) =
            (key.name().to_owned(), voted.uid().unwrap_or_default());
        spec.preparation_ref.artifact_digest.clone_from(&voted.spec.artifact.digest);
        spec.approver = Approver::kubernetes(&*user.name, groups);
        (spec.comment, spec.submitted_time) = ((!comment.is_empty()).then(|| comment.to_owned()), Some(MicroTime(now)));
        // A request that is sent twice chooses the same name, so it creates one vote.
        let id = Digest::of(format!("{} {}", spec.preparation_ref.uid, user.name)).hex();
        let names = (own.len() + 1..)
            .map(|number| format!("{}-{}-{number:03}", key.name(), konfidence_sdk_core::condition::cut(&id, 10)));
        let name = names.take(all.len() + 1).find(|name| all.iter().all(|other| other.name_any() != *name));
        let mut approval = Approval::new(&name.unwrap_or_default(), spec);
        approval.metadata.namespace = Some(key.namespace().to_owned());
        approval.labels_mut().insert(label::ORDER.into(), order.name().into());
        Ok(ObjectStore::<Approval>::create(store, &approval).await)
    })
    .await
}

fn check(
    unchanged: Unchanged<'_>,
    order: &Order,
    serving: &Serving,
    preparation: Option<&Preparation>,
) -> Result<(), Refusal> {
    unchanged(&Subject { order, serving, preparation })
        .then_some(())
        .ok_or_else(|| Refusal::Changed { order: Key::of(order) })
}

async fn preparation_of<S: ViewStore + ?Sized>(store: &S, key: &Key<Preparation>) -> Result<Arc<Preparation>, Refusal> {
    let seen = Reader::cached(store).live().get(key).await?;
    found(&seen, || Refusal::PreparationNotFound { preparation: key.clone() }).cloned()
}

/// Reads an Order, and the Serving that it owns.
async fn stage_of<S: ViewStore + ?Sized>(store: &S, key: &Key<Order>) -> Result<(Arc<Order>, Arc<Serving>), Refusal> {
    let read = Reader::cached(store).live();
    let order = Arc::clone(found(&read.get(key).await?, || Refusal::OrderNotFound { order: key.clone() })?);
    let absent = || Refusal::ServingNotFound { order: key.clone() };
    let serving = read.get(&Key::<Serving>::new(key.namespace(), key.name())).await?;
    let serving =
        Stage::new(Arc::clone(&order), Some(found(&serving, absent)?)).serving().cloned().ok_or_else(absent)?;
    Ok((order, serving))
}

async fn manual_stage<S: ViewStore + ?Sized>(
    store: &S,
    key: &Key<Order>,
) -> Result<(Arc<Order>, Arc<Serving>), Refusal> {
    let (order, serving) = stage_of(store, key).await?;
    if order.mode() == Mode::Automatic { Err(Refusal::Automatic { order: key.clone() }) } else { Ok((order, serving)) }
}
