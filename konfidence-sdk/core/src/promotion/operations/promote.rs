//! Manual creation of a promotion: `promote` and `retry` (P18, P38, P52).
//!
//! Everything is read live, and the name is the lock (R10): if it already exists, the next free one is tried.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use konfidence_types::{EventReason, MAX_SEQUENCE, TargetRef, VectorPromotion, VectorPromotionConfig, annotation};
use kube::core::ResourceExt;
use serde_json::json;

use super::refusal::{Refusal, user_name};
use super::{Asked, Unchanged};
use crate::kernel::{Reconciler, not_stored, operate};
use crate::marks::rollbacks::{ROLLBACK_FROM, in_git};
use crate::marks::{Abort, Marked, REASON, REQUESTED_BY, ROLLBACK};
use crate::naming::promotion_name;
use crate::promotion::Promotions;
use crate::promotion::decide::exhausted::exhausted;
use crate::promotion::objects::dropped_fields::dropped_gate;
use crate::promotion::objects::new_promotion::{NewPromotion, promotion};
use crate::promotion::objects::overrule::Overrule;
use crate::promotion::objects::source_gate::invalid_gate;
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::missing::Missing;
use crate::promotion::snapshot::{Snapshot, controller_uid};
use crate::store::{Key, ObjectRef, Query, StoreError, Version};

/// The promotion that a user asks for.
pub(super) struct Request<'a> {
    pub(super) vector: &'a str,
    pub(super) by: &'a str,
    /// The promotion that is retried, whose target replaces the config's.
    pub(super) retries: Option<&'a VectorPromotion>,
    /// The reason, if it is a rollback.
    pub(super) rollback: Option<String>,
    /// With a reason, even an empty one, `by` is recorded too.
    pub(super) reason: Option<&'a str>,
    pub(super) is_unchanged: Unchanged<'a>,
}

impl Reconciler<Promotions> {
    /// Creates and returns a promotion of `vector`, on behalf of a user. The promotion gets the target and the
    /// approval setting of `config`. A `PromotionCreated` event is emitted on the config.
    ///
    /// If the source has a different vector, the promotion puts the flow on hold with the annotation
    /// `konfidence.cloud/overrules`. The controller then does not promote the source's vector until the source changes
    /// or the hold is [released](Self::release), so it does not undo a rollback. To keep the target at its current
    /// vector, promote that vector. A promotion that creates a hold does not wait for its vector to be active in the
    /// source.
    ///
    /// The [module documentation](crate::promotion#example) has an example.
    ///
    /// # Errors
    /// Returns a [`Refusal`] in these cases:
    ///
    /// * The user is blank, or `vector` is empty or contains a control character.
    /// * The [precondition](Asked::only_if) does not hold.
    /// * The config does not exist, is being deleted, is suspended, has no `status.sequence` yet, or has used up its
    ///   sequence numbers.
    /// * The source, the config's annotation `konfidence.cloud/require-source-active`, or the config's entry in the
    ///   target's annotation `konfidence.cloud/promotions` does not parse.
    ///
    /// After a [`Refusal::Store`] such as a timeout, the promotion may have been created, so check before you call the
    /// method again. The message of [`Refusal::NotStored`] states whether the promotion exists.
    pub async fn promote(
        &self,
        config: &Key<VectorPromotionConfig>,
        vector: &str,
        asked: impl Into<Asked<'_>>,
    ) -> Result<Arc<VectorPromotion>, Refusal> {
        let Asked { by, comment: reason, is_unchanged, .. } = asked.into();
        let by = user_name(by, config)?;
        if vector.is_empty() {
            return Err(Refusal::NoVector { config: config.clone() });
        }
        if vector.chars().any(char::is_control) {
            return Err(Refusal::ControlCharacter { config: config.clone() });
        }
        self.create_promotion(config, &Request { vector, by, retries: None, rollback: None, reason, is_unchanged })
            .await
    }

    /// Retries a promotion that failed, was rejected or was superseded, by creating and returning a new promotion with
    /// the same vector and target. The new promotion gets the config's current approval setting. In all other respects
    /// this works like [`promote`](Self::promote).
    ///
    /// A retry skips the back-off that follows failed promotions, and resets the count of failures. Retrying a
    /// superseded promotion may take the target back to an older vector.
    ///
    /// # Errors
    /// Returns the same errors as `promote`, and a [`Refusal`] if the promotion does not exist, has not ended, has
    /// succeeded, or belongs to an earlier config of the same name.
    pub async fn retry(
        &self,
        key: &Key<VectorPromotion>,
        asked: impl Into<Asked<'_>>,
    ) -> Result<Arc<VectorPromotion>, Refusal> {
        let Asked { by, comment: reason, is_unchanged, .. } = asked.into();
        let by = user_name(by, key)?;
        // A terminal promotion never changes (P22), so one read serves all attempts.
        let ended = self.store().get_live(key).await?;
        let ended = ended.ok_or_else(|| Refusal::PromotionNotFound { promotion: key.clone() })?;
        match Phase::of_promotion(&ended) {
            Phase::Succeeded => Err(Refusal::AlreadySucceeded { promotion: key.clone() }),
            phase if !phase.is_terminal() => Err(Refusal::StillLive { promotion: key.clone(), state: phase.state() }),
            _ => {
                let config = Key::new(key.namespace(), &ended.spec.vector_promotion_config_name);
                let request = Request {
                    vector: &ended.spec.vector,
                    by,
                    retries: Some(&ended),
                    rollback: ended.value(&ROLLBACK),
                    reason,
                    is_unchanged,
                };
                self.create_promotion(&config, &request).await
            }
        }
    }

    pub(super) async fn create_promotion(
        &self,
        key: &Key<VectorPromotionConfig>,
        request: &Request<'_>,
    ) -> Result<Arc<VectorPromotion>, Refusal> {
        let has_tried = AtomicBool::new(false);
        let (created, sent, config) = operate::<_, Refusal, _>(|| async {
            let (snapshot, config) = self.load_live(key, request.is_unchanged).await?;
            // Promotions of other configs may hold any number of the next names.
            let is_repeated = has_tried.swap(true, Ordering::Relaxed);
            let taken = if is_repeated { self.promotion_names(key.namespace()).await? } else { BTreeSet::new() };
            let next = next_promotion(&snapshot, &config, request, &taken)?;
            let sent = json!({"metadata": {"annotations": next.metadata.annotations}, "spec": next.spec});
            Ok(self.store().create(&next).await.map(|created| (created, sent, config)))
        })
        .await?;
        if let Some(field) = not_stored(&json!(*created), &sent) {
            return Err(Refusal::NotStored { object: self.withdraw(&created).await, field });
        }
        let note =
            format!("created promotion {} of vector {} for {}", created.name_any(), created.spec.vector, request.by);
        self.emit_operation(ObjectRef::of(&*config), EventReason::PromotionCreated, "Promote", note);
        Ok(created)
    }

    /// Deletes a promotion that was not stored as sent, unless it has been written since or the caller may not (P57).
    /// Returns its reference, which has the uid only if the promotion may still exist.
    async fn withdraw(&self, created: &VectorPromotion) -> ObjectRef {
        let key = Key::of(created);
        match self.store().delete(&key, &Version::of(created).into()).await {
            Ok(()) => ObjectRef::named(&key),
            Err(_) => ObjectRef::of(created),
        }
    }

    async fn promotion_names(&self, namespace: &str) -> Result<BTreeSet<String>, StoreError> {
        let listed = self.store().list_live(&Query::<VectorPromotion>::within(namespace)).await?;
        let unreadable = listed.unreadable.into_iter().map(|unreadable| unreadable.object.name);
        Ok(listed.items.iter().map(|promotion| promotion.name_any()).chain(unreadable).collect())
    }
}

/// Validates `request` and builds its promotion, with the next sequence whose name is not `taken`.
fn next_promotion(
    snapshot: &Snapshot,
    config: &VectorPromotionConfig,
    request: &Request<'_>,
    taken: &BTreeSet<String>,
) -> Result<VectorPromotion, Refusal> {
    let key = &snapshot.key;
    if config.metadata.deletion_timestamp.is_some() {
        return Err(Refusal::ConfigDeleting { config: key.clone() });
    }
    if let Some(retried) = request.retries
        && controller_uid(retried).is_some_and(|owner| snapshot.owner() != Some(owner))
    {
        return Err(Refusal::ForeignPromotion { promotion: Key::of(retried), config: key.clone() });
    }
    if let Some(field) = dropped_gate(config) {
        return Err(Refusal::FieldDropped { config: key.clone(), field });
    }
    if let Some(why) = invalid_gate(config) {
        return Err(Refusal::InvalidGate { config: key.clone(), why });
    }
    if config.spec.suspend == Some(true) {
        return Err(Refusal::Suspended { config: key.clone() });
    }
    if config.status.as_ref().and_then(|status| status.sequence).is_none() {
        return Err(Refusal::NotInitialised { config: key.clone() });
    }
    let target = request.retries.map_or(&config.spec.target, |retried| &retried.spec.target);
    if let Err(missing @ Missing::Record { .. }) = snapshot.target_stage(target) {
        return Err(Refusal::RecordUnreadable { config: key.clone(), missing });
    }
    let stage = snapshot.target_stage(target).ok();
    let left = stage.filter(|_| request.rollback.is_some()).and_then(|stage| in_git(&**stage));
    // A rollback that was aborted before it reached git can be asked for again (V75).
    let is_repeated = left.as_ref().is_some_and(|left| left != request.vector);
    if let Some(stage) = stage.filter(|stage| stage.spec.vector == request.vector && !is_repeated)
        && let Some(abort) = Abort::of(&**stage, request.vector)
    {
        return Err(Refusal::Aborted {
            stage: Key::of(&**stage),
            abort: crate::condition::foreign(&abort.to_string()),
        });
    }
    let first = snapshot.highest_sequence().max(recorded(snapshot, target)).saturating_add(1);
    let is_free = |sequence: &i64| !taken.contains(&promotion_name(key.name(), *sequence));
    let Some(sequence) = (first..=MAX_SEQUENCE).find(is_free) else {
        let why = exhausted(snapshot).unwrap_or_else(|| "all sequence numbers are used up".to_owned());
        return Err(Refusal::Exhausted { config: key.clone(), why });
    };
    let activated = stage.map(|stage| crate::marks::vector_history(stage)).unwrap_or_default();
    let is_return = request.rollback.is_some() || activated.iter().any(|earlier| earlier == request.vector);
    let source = match snapshot.source(&config.spec.source) {
        Ok(source) => Some(source),
        Err(missing @ Missing::Unreadable(_)) => {
            return Err(Refusal::SourceUnreadable { config: snapshot.key.clone(), missing });
        }
        Err(missing @ Missing::Unverified(_)) if !is_return => {
            return Err(Refusal::SourceUnverified { config: snapshot.key.clone(), missing });
        }
        Err(_) => None,
    };
    // An empty source has nothing to overrule: its first vector counts as new.
    let overruled =
        source.as_ref().map(|source| &source.vector).filter(|vector| !vector.is_empty() && **vector != *request.vector);
    let mut annotations = overruled.map_or_else(BTreeMap::new, |vector| {
        let overrule = Overrule { vector: vector.clone(), by: request.by.to_owned() };
        BTreeMap::from([(annotation::OVERRULES.to_owned(), overrule.text())])
    });
    annotations.extend(request.retries.map(|retried| (annotation::RETRIES.to_owned(), retried.name_any())));
    let new = NewPromotion {
        sequence,
        vector: request.vector.to_owned(),
        target: target.clone(),
        source_version: source.map(|source| source.version),
        annotations,
    };
    let mut promotion = promotion(config, new);
    promotion.put(&ROLLBACK, request.rollback.as_ref());
    if let Some(left) = left {
        promotion.put(&ROLLBACK_FROM, Some(&left));
        // The source may have the same vector by now, and may be down.
        promotion.annotations_mut().remove(annotation::REQUIRE_SOURCE_ACTIVE);
    }
    promotion.put(&REQUESTED_BY, request.reason.map(|_| request.by.into()).as_ref());
    promotion.put(&REASON, request.reason.filter(|it| !it.is_empty()).map(crate::condition::foreign).as_ref());
    snapshot.stamp(&mut promotion, Some(request.by));
    Ok(promotion)
}

/// Returns the sequence in the record of `target`, which for a retry need not be the config's target (R5).
fn recorded(snapshot: &Snapshot, target: &TargetRef) -> i64 {
    let record = snapshot.target_stage(target).ok().and_then(|stage| snapshot.record_on(stage));
    record.map_or(0, |record| record.sequence)
}
