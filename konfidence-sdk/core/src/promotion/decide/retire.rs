//! Retirement of an execution: the fence on the Stage, then the failure of the promotion (P36, P37, R7).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::{EventReason, Stage, SucceededReason, annotation};
use serde_json::{Value, json};

use super::Deciding;
use super::stage_failure::StageWriteFailure;
use super::write::{Transition, stage_write};
use crate::clock::trusted;
use crate::event::Severity;
#[cfg(feature = "ablation")]
use crate::promotion::ablation;
use crate::promotion::objects::attempt::Attempt;
use crate::promotion::objects::record::fence;
use crate::promotion::steps::{Action, step};
use crate::store::Key;

/// Maximum clock error of another controller that is tolerated when both record a failed fence.
const MAX_CLOCK_ERROR: SignedDuration = SignedDuration::from_hours(1);

impl Deciding<'_> {
    pub(super) fn time_out(&mut self, index: usize, stage: &Stage, stage_is_stored: bool, deadline: Timestamp) {
        let Some(member) = self.members.get(index) else { return };
        let message = format!("Stage {} was not written within five minutes", Key::of(stage));
        let since_deadline = member.last_attempt(self.now).filter(|last| last.at >= deadline);
        self.retire(index, stage, stage_is_stored, since_deadline, (SucceededReason::PromotionTimedOut, message));
    }

    /// Fences and fails, if the back-off after the last failed fence allows it.
    pub(super) fn retire(
        &mut self,
        index: usize,
        stage: &Stage,
        stage_is_stored: bool,
        last: Option<Attempt>,
        (reason, message): (SucceededReason, String),
    ) {
        if let Some(due) = last.and_then(|last| last.waits_until(self.now)) {
            self.plan.wake_at(due);
            return;
        }
        self.fence_and_fail(index, stage_is_stored.then_some(stage), reason, message);
    }

    /// Plans both steps or neither: a fence without its failure would be repeated by every decision (P58).
    pub(super) fn fence_and_fail(
        &mut self,
        index: usize,
        stage: Option<&Stage>,
        reason: SucceededReason,
        message: String,
    ) {
        ablate!(FencesAfterFailing => return ablation::fence_last(self, |it| it.fence_and_fail(index, stage, reason, message)));
        let before = self.plan.steps.len();
        if let Some(stage) = stage {
            self.fence(index, stage);
        }
        if !self.fail(index, reason, message) {
            self.plan.steps.truncate(before);
        }
    }

    /// Changes the Stage's version, so that every write decided on an older one conflicts (R7). The value includes the
    /// promotion's version, because a second fence would otherwise be a no-op (trace T6).
    fn fence(&mut self, index: usize, stage: &Stage) {
        ablate!(NoFence => return);
        let Some(member) = self.members.get(index) else { return };
        let value = fence(member.uid(), &member.version().resource_version);
        let merge = json!({"metadata": {"annotations": {annotation::FENCED: value}}});
        self.push(step(Action::Fence, member.reference(), stage_write(stage, merge)));
    }

    /// Fails a member and removes its Stage reference, since it never wrote that Stage (S5).
    pub(super) fn fail(&mut self, index: usize, reason: SucceededReason, message: String) -> bool {
        let event = if reason == SucceededReason::PromotionTimedOut {
            EventReason::PromotionTimedOut
        } else {
            EventReason::PromotionFailed
        };
        self.write_transition(
            index,
            Transition {
                action: Action::Fail,
                status: "False",
                reason,
                message,
                fields: json!({"promotedStageRef": null}),
                event: Some((event, Severity::Warning)),
            },
        )
    }

    /// Records a failed fence as an attempt, for the back-off, and reports the server's message once. The promotion
    /// stays in progress until the fence succeeds: S2 takes precedence over the deadline.
    pub(super) fn note_failed_fence(&mut self, index: usize, failure: &StageWriteFailure) {
        let Some(member) = self.members.get(index) else { return };
        let last = Attempt::of(&member.stored);
        // An attempt that is not older than the failure already records it: an earlier decision of this pass wrote it,
        // or a controller whose clock is ahead. Recording it again would repeat without pause.
        let is_recent = |last: &Attempt| last.at >= failure.at && last.at.duration_since(self.now) <= MAX_CLOCK_ERROR;
        let noted = if let Some(noted) = last.filter(is_recent) {
            noted
        } else {
            let attempt = Attempt::following(last, self.now);
            self.annotate(index, Action::Attempt, annotation::ATTEMPT, &attempt.to_string());
            attempt
        };
        // If its time is too far ahead to be trusted (P55), the back-off counts from now.
        let is_trusted = trusted(noted.at, self.now).is_some();
        let due = if is_trusted { noted } else { Attempt { at: self.now, ..noted } };
        self.plan.wake_at(due.next_not_before());
        let prefix = "cannot be retired yet: the API server";
        let verb = if failure.refused { "refuses" } else { "fails to write" };
        let message = format!("{prefix} {verb} the fence on its Stage: {}", failure.message);
        let stored = self.members.get(index).and_then(|member| member.succeeded()).map_or("", |it| &it.message);
        // The text of a transient error may differ every time, so it never replaces an earlier report.
        let is_reported = if failure.refused { stored == message } else { stored.starts_with(prefix) };
        if !is_reported {
            self.write_transition(
                index,
                Transition {
                    action: Action::NoteRefusal,
                    status: "False",
                    reason: SucceededReason::PromotionRunning,
                    message,
                    fields: Value::Null,
                    event: None,
                },
            );
        }
    }
}
