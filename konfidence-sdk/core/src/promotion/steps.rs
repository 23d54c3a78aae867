//! The steps of a plan, their meaning and their failure handling.
//!
//! A step is data that tests can compare: an [`Act`] in the domain's terms, a conditional write, and the events to emit
//! after it.

use konfidence_types::{EventReason, Stage, VectorPromotion, VectorPromotionConfig};
use serde_json::Value;

use super::decide::stage_failure::WritePhase;
use super::{PromotionStore, Promotions};
use crate::event::Event;
use crate::kernel::{self, OnFailure, Op, Report, Task, Then, Written, not_stored};
use crate::store::{Key, ObjectRef, StoreError};

/// One step of this domain.
pub(super) type Step = kernel::Step<Promotions>;

/// One conditional write of this domain.
pub(super) type Write = kernel::Write<dyn PromotionStore>;

/// A description of one planned write: what the write does, and which promotion or config it is for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Act {
    /// What the planned write does, such as starting or superseding a promotion.
    pub kind: Action,
    /// The promotion that the planned write is for, even if the object to be written is a Stage. For
    /// [`Action::ReportReady`], [`Action::ReserveSequence`], [`Action::WriteConfigStatus`], [`Action::Rerun`] and
    /// [`Action::ShowRollback`], this is the config.
    pub subject: ObjectRef,
}

/// The kinds of write that the promotion controller can plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Action {
    /// Writes the config's `Ready` condition and `observedGeneration`. The first such write also initializes
    /// `status.sequence`, from which new promotions are numbered.
    ReportReady,
    /// Skips a sequence number, because another config's promotion already has the name that this number would produce.
    ReserveSequence,
    /// Creates a promotion. When the controller plans several writes together, this is always the last one.
    Create,
    /// Marks a promotion as waiting for approval, with the condition `Approved=False/WaitingForApproval`.
    AwaitApproval,
    /// Marks a promotion as superseded, with the condition `Succeeded=False/PromotionSuperseded`.
    Supersede,
    /// Marks a promotion as blocked because its target Stage cannot be found or read, with the condition
    /// `Succeeded=False/PromotionTargetUnresolved`.
    Block,
    /// Starts a promotion: sets the condition `Succeeded=False/PromotionRunning`, and stores the target Stage in
    /// `status.promotedStageRef`.
    Start,
    /// Fills in `status.promotedStageRef` for a promotion that an older release of Konfidence started without that
    /// field.
    StoreStage,
    /// Counts a retry of a Stage write in the promotion's annotation `konfidence.cloud/attempt`, which determines the
    /// back-off. A failed [`Fence`](Self::Fence) step is counted in the same way.
    Attempt,
    /// Patches the target Stage: sets `spec.vector`, and the annotations that identify the promotion which wrote it.
    WriteStage(WritePhase),
    /// Marks a promotion as succeeded, with the condition `Succeeded=True/PromotionSucceeded`.
    Finish,
    /// Writes the annotation `konfidence.cloud/fenced` on the Stage before a started promotion is marked as failed.
    /// That changes the Stage's `resourceVersion`, so a delayed write of the promotion's vector gets a conflict.
    Fence,
    /// Marks a promotion as failed, with the condition `Succeeded=False` and the reason `PromotionTimedOut` or
    /// `PromotionFailed`.
    Fail,
    /// Reports in the promotion's `Succeeded` condition that the promotion cannot be marked as failed yet, because the
    /// Stage write that has to come first ([`Fence`](Self::Fence)) was refused or has failed.
    NoteRefusal,
    /// Reports in the `Succeeded` condition of a started promotion that no Stage is written, because
    /// `status.promotedStageRef` does not match the promotion's target.
    NoteReference,
    /// Updates the config's status with the last sequence number used, and with the conditions of the last promotion
    /// and of the last successful promotion. This step is planned only when no promotion is left to create or start.
    WriteConfigStatus,
    /// Deletes a finished promotion, as `keepLastPromotions` or `ttlAfterFinished` requires.
    Delete,
    /// Records in the promotion's annotation `konfidence.cloud/source-active` that the vector has been active in the
    /// source Stage for the required soak time.
    OpenSourceGate,
    /// Updates only the promotion's `status.state`. This is needed when the promotion begins or stops waiting for its
    /// vector to be active in the source Stage, because that changes none of its conditions.
    ShowState,
    /// Adds the annotation `konfidence.cloud/gated` to a promotion when a policy begins to apply to its target Stage,
    /// and removes it when no policy applies any more. The annotation makes the promotion wait for the policies' gates.
    Stamp,
    /// Annotates the target Stage so that its failed Helm hook or migration Job runs again, because `konfidence push`
    /// was run again for the same vector.
    Rerun,
    /// Annotates a target Stage that is released through git with the rollback that waits for an approval or a gate,
    /// or removes that annotation. Later stages do not take a version while its rollback waits.
    ShowRollback,
}

impl Action {
    /// Returns whether the subject is the config, whose name a promotion may have too.
    pub(super) fn writes_config(self) -> bool {
        matches!(
            self,
            Self::ReportReady | Self::ReserveSequence | Self::WriteConfigStatus | Self::Rerun | Self::ShowRollback
        )
    }

    /// Returns whether the step belongs to an execution or a retirement that the step before it began.
    pub(super) fn continues(self) -> bool {
        matches!(self, Self::Attempt | Self::WriteStage(_) | Self::Finish | Self::Fail | Self::NoteRefusal)
    }
}

/// Builds a step with the failure handling of its action. A refused write (P58) and a Stage write without a response
/// lead to a new decision that knows of the failure. Deleting an absent object succeeds (P46).
pub(super) fn step(kind: Action, subject: ObjectRef, write: Write) -> Step {
    let writes_status = matches!(write.op, Op::PatchStatus(_));
    let step = Step::write(Act { kind, subject }, write);
    let step = if writes_status { step.answered(ensure_changed) } else { step };
    let refusable = OnFailure { refused: Then::DecideAgain, ..OnFailure::STRICT };
    let step = match kind {
        Action::WriteStage(_) | Action::Fence => step.on_failure(OnFailure::INFORM),
        Action::Delete => step.on_failure(OnFailure { gone: Then::Accept, ..refusable }),
        Action::Create => step.on_failure(refusable).answered(ensure_spec_stored),
        // A promotion that ends within the pass emits no event for its creation or start (P47).
        Action::Supersede | Action::Finish | Action::Fail => step.on_failure(refusable).retracting(),
        _ => step.on_failure(refusable),
    };
    if kind.continues() { step.continuing() } else { step }
}

/// Fails a creation whose response differs in a field, because the schema pruned it or admission changed it. The
/// promotion's annotation keeps its gate closed (P57).
fn ensure_spec_stored(sent: &Op, created: &Written) -> Result<(), StoreError> {
    let (Op::Create(sent), Some(created)) = (sent, created.object::<VectorPromotion>()) else { return Ok(()) };
    let stored = serde_json::to_value(&created.spec).unwrap_or_default();
    match not_stored(&stored, sent.get("spec").unwrap_or(&Value::Null)) {
        None => Ok(()),
        Some(field) => Err(altered(ObjectRef::of(&*created), &format!("it exists and can run, but spec.{field}"))),
    }
}

/// Fails a status write that had no effect. Only changes are planned, so it would be repeated without pause (P58).
fn ensure_changed(_: &Op, written: &Written) -> Result<(), StoreError> {
    if !written.is_nothing() {
        return Ok(());
    }
    let config = written.object::<VectorPromotionConfig>().map(|config| ObjectRef::of(&*config));
    let promotion = written.object::<VectorPromotion>().map(|promotion| ObjectRef::of(&*promotion));
    Err(altered(config.or(promotion).unwrap_or_default(), "status"))
}

fn altered(object: ObjectRef, what: &str) -> StoreError {
    let remedy = "install the CRDs of this release, or exempt it from mutating admission";
    StoreError::Invalid { object, message: format!("{what} was not stored as sent: {remedy}"), fields: Vec::new() }
}

/// Returns a warning if a Stage stored another vector than the one sent (P58). This cannot fail the promotion, because
/// the record in the same patch means success to every controller (R8).
pub(super) fn altered_vector(report: &Report<Promotions>) -> Option<Event> {
    let Task::Write(Write { op: Op::Patch(merge), .. }) = &report.step.task else { return None };
    let sent = merge.pointer("/spec/vector")?.as_str()?;
    let stage = report.result.as_ref().ok()?.object::<Stage>().filter(|stage| stage.spec.vector != sent)?;
    let (key, stored) = (Key::of(&*stage), &stage.spec.vector);
    let note = format!("Stage {key} stored vector {stored:?} instead of {sent:?}: exempt it from mutating admission");
    Some(Event::warning(report.step.action.subject.clone(), EventReason::WriteRefused.as_str(), "Promote", note))
}
