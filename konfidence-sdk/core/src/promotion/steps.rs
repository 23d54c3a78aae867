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

/// The meaning of a step: an action and its subject.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Act {
    /// The action that the step performs.
    pub kind: Action,
    /// The promotion concerned, even if the step writes a Stage; the config for [`Action::ReportReady`],
    /// [`Action::ReserveSequence`] and [`Action::WriteConfigStatus`].
    pub subject: ObjectRef,
}

/// The kinds of step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Action {
    /// Writes the config's `Ready` and `observedGeneration`, and initially its number base (R12).
    ReportReady,
    /// Skips a sequence whose name belongs to another config's promotion (R10).
    ReserveSequence,
    /// Creates a promotion. Always the last step of its plan (R1).
    Create,
    /// Sets `Approved=False/WaitingForApproval` (P17).
    AwaitApproval,
    /// Sets `Succeeded=False/PromotionSuperseded` (P26).
    Supersede,
    /// Sets `Succeeded=False/PromotionTargetUnresolved` (P32).
    Block,
    /// Sets `Succeeded=False/PromotionRunning` and stores the Stage reference (P34).
    Start,
    /// Stores the Stage reference of a promotion that an older version started (R9).
    StoreStage,
    /// Records a resumption or a failed fence in the attempt annotation (R6, P36).
    Attempt,
    /// Writes vector, record and promoted-by annotation in one patch of the Stage.
    WriteStage(WritePhase),
    /// Sets `Succeeded=True/PromotionSucceeded`.
    Finish,
    /// Fences the Stage (R7).
    Fence,
    /// Sets `Succeeded=False/PromotionTimedOut` or `PromotionFailed`.
    Fail,
    /// Reports in the condition's message that the fence is refused or fails (P37).
    NoteRefusal,
    /// Reports in the condition's message why a promotion in progress writes no Stage (P53).
    NoteReference,
    /// Writes the config's sequence and mirrors, once nothing is left to create or start (R14).
    WriteConfigStatus,
    /// Deletes a terminal promotion (P43, P44).
    Delete,
    /// Records in the annotation `source-active` that the source has served the vector for the soak (R70).
    OpenSourceGate,
    /// Writes `status.state` alone, because the source gate changes no condition (R70).
    ShowState,
    /// Adds or removes the annotation `gated`, as the target gains or loses its policies (G4).
    Stamp,
    /// Has the Stage try a failed hook once more, because its push has run again (D286).
    Rerun,
}

impl Action {
    /// Returns whether the subject is the config, whose name a promotion may have too.
    pub(super) fn writes_config(self) -> bool {
        matches!(self, Self::ReportReady | Self::ReserveSequence | Self::WriteConfigStatus | Self::Rerun)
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
