//! Continuation of a promotion in progress (P34 to P37, R6 to R9).
//!
//! Two controllers may work on it, one of them paused. An execution reads the Stage, writes the promotion, then writes
//! the Stage on the version that it read. A retirement reads the promotion, writes the Stage (the fence), then writes
//! the promotion on the version that it read. If they race, the second gets a conflict.
//!
//! | the Stage | before the deadline | after it |
//! |---|---|---|
//! | carries the promotion's record | finish | finish |
//! | carries a higher record | fence, fail | fence, fail |
//! | exists, and a gate is closed | fence, fail | fence, fail |
//! | exists | resume when the back-off allows | fence, time out |
//! | is absent | wait | read live; if absent, time out without a fence |
//! | does not parse | wait | wait |
//!
//! This applies to the Stage that the start stored, while that is the promotion's own target. If the Landscape has
//! moved or the reference was edited, the stored Stage is never written and the promotion waits (P53):
//!
//! | a Stage that is not the target is stored | before the deadline | after it |
//! |---|---|---|
//! | it or the target carries the promotion's record | finish | finish |
//! | it exists | wait | wait |
//! | it is absent | wait | read live; if absent, fence the target if that resolves, time out |
//!
//! A permanent refusal in the plan that started the promotion fails it without a fence, because no other controller can
//! have written on that version of the promotion. In a resumption the fence comes first.

use jiff::{SignedDuration, Timestamp};
use konfidence_types::{EventReason, Stage, SucceededReason, TargetRef, annotation};
use serde_json::{Value, json};

use super::stage_failure::{StageWriteFailure, WritePhase, lost_race_for};
use super::write::Transition;
use super::{Deciding, NeededChecks};
use crate::event::Severity;
use crate::kernel::Seen;
#[cfg(feature = "ablation")]
use crate::promotion::ablation;
use crate::promotion::objects::attempt::Attempt;
use crate::promotion::objects::record::Records;
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::missing::{Missing, escaped_name};
use crate::promotion::snapshot::promoted_stage;
use crate::promotion::snapshot::verify::Check;
use crate::promotion::steps::{Action, Write, step};
use crate::store::Key;

/// Maximum duration of an execution (P37).
pub(crate) const DEADLINE: SignedDuration = SignedDuration::from_mins(5);

/// Returns when an execution that started at `since` is retired.
pub(crate) fn deadline(since: Timestamp) -> Timestamp {
    since.saturating_add(DEADLINE).unwrap_or(Timestamp::MAX)
}

impl Deciding<'_> {
    /// Continues every member that is in progress.
    pub(super) fn execute(&mut self) -> Result<(), NeededChecks> {
        for index in 0..self.members.len() {
            if self.members.get(index).is_some_and(|member| member.phase == Phase::InProgress) {
                self.continue_execution(index)?;
            }
        }
        Ok(())
    }

    fn continue_execution(&mut self, index: usize) -> Result<(), NeededChecks> {
        ablate!(NeverResumes => return Ok(()));
        let Some(member) = self.members.get(index) else { return Ok(()) };
        let deadline = deadline(member.since(self.now).unwrap_or(self.now));
        let snapshot = self.snapshot;
        let stored = self.stored_stage(index);
        let target = snapshot.target_key(&member.stored.spec.target);
        if let Some(stored) = stored.clone().filter(|stored| !is_target(stored, &target)) {
            return self.continue_off_target(index, &stored, &target, deadline);
        }
        // An older version may have stored no reference. The first resumption stores the current target; until then no
        // Stage can have been written, so a retirement needs no fence (R9).
        let key = match (&stored, snapshot.target_stage(&member.stored.spec.target)) {
            (Some(key), _) => key.clone(),
            (None, Ok(stage)) => Key::of(&**stage),
            (None, Err(Missing::Unreadable(_) | Missing::Record { .. })) => return Ok(()),
            (None, Err(missing)) => {
                if self.now < deadline {
                    self.plan.wake_at(deadline);
                } else {
                    self.fail(index, SucceededReason::PromotionTimedOut, format!("{missing} until its deadline"));
                }
                return Ok(());
            }
        };
        match snapshot.stages.get(&key) {
            Some(Seen::Found(stage)) => self.continue_on(index, stage, deadline, stored.is_some()),
            Some(Seen::Unreadable(_)) => {}
            Some(Seen::Absent | Seen::NotServed) | None if self.now < deadline => self.plan.wake_at(deadline),
            Some(Seen::Absent | Seen::NotServed) | None => {
                if self.settled(Check::Gone(key.clone()))? {
                    self.fail(
                        index,
                        SucceededReason::PromotionTimedOut,
                        format!("Stage {key} did not exist until the deadline of five minutes"),
                    );
                }
            }
        }
        Ok(())
    }

    /// Returns the Stage that the start of the member at `index` stored (R9).
    fn stored_stage(&self, index: usize) -> Option<Key<Stage>> {
        ablate!(ResolvesAgain => return ablation::current_target(self, index));
        promoted_stage(&self.members.get(index)?.stored)
    }

    fn continue_on(&mut self, index: usize, stage: &Stage, deadline: Timestamp, stage_is_stored: bool) {
        ablate!(DeadlineFirst => if self.now >= deadline { return self.time_out(index, stage, stage_is_stored, deadline) });
        // The unreadable record may be this promotion's own, so wait until an operator corrects it (P54).
        if self.snapshot.has_unreadable_record(stage) {
            return;
        }
        let Some(member) = self.members.get(index) else { return };
        let record = self.snapshot.record_on(stage);
        if self.wrote(index, stage) {
            self.finish(index, &Key::of(stage));
            return;
        }
        match self.failed(index) {
            Some(failure) if failure.phase == WritePhase::Retirement => {
                self.note_failed_fence(index, &failure);
                return;
            }
            Some(failure) if failure.refused => {
                let message = format!("the API server refuses to write Stage {}: {}", Key::of(stage), failure.message);
                let untouched = failure.phase == WritePhase::Start && failure.version == Some(member.version());
                let fences = !untouched && stage_is_stored;
                self.fence_and_fail(index, fences.then_some(stage), SucceededReason::PromotionFailed, message);
                return;
            }
            _ => {}
        }
        let last = member.last_attempt(self.now);
        if record.is_some_and(|record| member.is_covered_by(record.sequence)) {
            let message = format!("Stage {} carries a newer promotion of this config", Key::of(stage));
            self.retire(index, stage, stage_is_stored, last, (SucceededReason::PromotionFailed, message));
        } else if !self.is_cleared_to_resume(member, stage) {
            let message =
                format!("Stage {} or its policies changed after the start; retry the promotion", Key::of(stage));
            self.retire(index, stage, stage_is_stored, last, (SucceededReason::PromotionFailed, message));
        } else if !member.gate_is_open() {
            // No controller starts such a promotion: another writer has edited its status (S4).
            let why = if member.approval_is_open() { "before its source had served it" } else { "without approval" };
            let message = format!("vector {} was in progress {why}", member.vector());
            self.retire(index, stage, stage_is_stored, last, (SucceededReason::PromotionFailed, message));
        } else if self.now >= deadline {
            self.time_out(index, stage, stage_is_stored, deadline);
        } else {
            self.plan.wake_at(deadline);
            self.resume(index, stage, stage_is_stored, last);
        }
    }

    /// Returns the last failed Stage write of this pass, if it was for the member at `index`.
    fn failed(&self, index: usize) -> Option<StageWriteFailure> {
        let member = self.members.get(index)?;
        self.failure.clone().filter(|failure| failure.promotion == member.uid())
    }

    /// Returns whether `stage` carries the record of the member at `index`.
    ///
    /// This evidence takes precedence over the deadline. Only the uid counts, because a deleted config may have had a
    /// promotion of the same name (trace T11). The record's owner is irrelevant: the write happened even if that config
    /// has since been deleted (S5).
    fn wrote(&self, index: usize, stage: &Stage) -> bool {
        ablate!(NameIsEvidence => if ablation::names(stage, self.members.get(index)) { return true });
        let records = Records::of(stage);
        let record = records.named(self.snapshot.key.name());
        record.zip(self.members.get(index)).is_some_and(|(record, member)| record.promotion == member.uid())
    }

    /// Continues a member whose stored Stage is not its target (P53).
    ///
    /// That Stage may belong to another project, so it is never written, not even fenced. The promotion therefore
    /// cannot be retired while the Stage exists: a write from before the Landscape moved may be in flight (S2). Reading
    /// the Stage is harmless, and a record on it is valid evidence.
    fn continue_off_target(
        &mut self,
        index: usize,
        stored: &Key<Stage>,
        target: &Result<Key<Stage>, Missing>,
        deadline: Timestamp,
    ) -> Result<(), NeededChecks> {
        let snapshot = self.snapshot;
        let seen = |key: &Key<Stage>| snapshot.stages.get(key).and_then(Seen::found);
        let own = target.as_ref().ok();
        let written = [Some(stored), own].into_iter().flatten().filter_map(seen).find(|stage| self.wrote(index, stage));
        if let Some(stage) = written {
            self.finish(index, &Key::of(&**stage));
            return Ok(());
        }
        if let Some(failure) = self.failed(index).filter(|failure| failure.phase == WritePhase::Retirement) {
            self.note_failed_fence(index, &failure);
            return Ok(());
        }
        if self.now < deadline {
            self.plan.wake_at(deadline);
            self.note_reference(index, stored, target);
            return Ok(());
        }
        let is_gone = |it: &mut Self, key: &Key<Stage>| match snapshot.stages.get(key) {
            Some(Seen::Found(_) | Seen::Unreadable(_)) => Ok(false),
            Some(Seen::Absent | Seen::NotServed) => it.settled(Check::Gone(key.clone())),
            None => Ok(true), // No Stage can have that name.
        };
        if !is_gone(self, stored)? {
            self.note_reference(index, stored, target);
            return Ok(());
        }
        // Fence the target: a write to it may be in flight, whatever the edited reference says.
        let message = format!("Stage {} was not written within five minutes", escaped_key(stored));
        match own.and_then(|own| snapshot.stages.get(own).map(|seen| (own, seen))) {
            Some((_, Seen::Found(stage))) if snapshot.has_unreadable_record(stage) => {}
            Some((_, Seen::Found(stage))) => {
                let Some(member) = self.members.get(index) else { return Ok(()) };
                let last = member.last_attempt(self.now).filter(|last| last.at >= deadline);
                self.retire(index, stage, true, last, (SucceededReason::PromotionTimedOut, message));
            }
            Some((own, _)) if !is_gone(self, own)? => {}
            _ => {
                self.fail(index, SucceededReason::PromotionTimedOut, message);
            }
        }
        Ok(())
    }

    /// Reports once why no Stage is written.
    fn note_reference(&mut self, index: usize, stored: &Key<Stage>, target: &Result<Key<Stage>, Missing>) {
        let Some(member) = self.members.get(index) else { return };
        let message = off_target_message(&member.stored.spec.target, stored, target);
        if member.succeeded().is_some_and(|stored| stored.message == message) {
            return;
        }
        self.write_transition(
            index,
            Transition {
                action: Action::NoteReference,
                status: "False",
                reason: SucceededReason::PromotionRunning,
                message,
                fields: Value::Null,
                event: None,
            },
        );
    }

    /// Writes the promotion and then the Stage, if the back-off allows it (R6).
    fn resume(&mut self, index: usize, stage: &Stage, stage_is_stored: bool, last: Option<Attempt>) {
        ablate!(ReadsTheFence => if ablation::has_fence(stage, self.members.get(index)) { return });
        if stage.metadata.deletion_timestamp.is_some() {
            return;
        }
        if let Some(due) = last.and_then(|last| last.waits_until(self.now))
            && !lost_race_for(stage, self.facts.failures)
        {
            self.plan.wake_at(due);
            return;
        }
        if !stage_is_stored && !self.store_stage(index, stage) {
            return;
        }
        if self.write_attempt(index, last) {
            self.write_stage(index, stage, Action::WriteStage(WritePhase::Resumption));
            self.finish(index, &Key::of(stage));
        }
    }

    /// Writes the promotion, so that a concurrent retirement conflicts (R6). Returns whether the step is planned.
    fn write_attempt(&mut self, index: usize, last: Option<Attempt>) -> bool {
        ablate!(NoAttempt | ReadsTheFence => return true);
        self.annotate(index, Action::Attempt, annotation::ATTEMPT, &Attempt::following(last, self.now).to_string())
    }

    pub(super) fn finish(&mut self, index: usize, stage: &Key<Stage>) {
        let Some(member) = self.members.get(index) else { return };
        let message = format!("Stage {stage} carries vector {}", member.vector());
        self.write_transition(
            index,
            Transition {
                action: Action::Finish,
                status: "True",
                reason: SucceededReason::PromotionSucceeded,
                message,
                fields: Value::Null,
                event: Some((EventReason::PromotionSucceeded, Severity::Normal)),
            },
        );
    }

    fn store_stage(&mut self, index: usize, stage: &Stage) -> bool {
        let Some(member) = self.members.get(index) else { return false };
        let merge = json!({"status": {"promotedStageRef": stage_reference(stage)}});
        let write = Write::status(&member.key(), member.version(), merge);
        self.push(step(Action::StoreStage, member.reference(), write))
    }
}

/// Returns whether the stored Stage is the promotion's own target: no other one is written (P53).
fn is_target(stored: &Key<Stage>, target: &Result<Key<Stage>, Missing>) -> bool {
    ablate!(FollowsAnyReference => return true);
    target.as_ref().ok() == Some(stored)
}

/// Describes why a promotion whose stored Stage is not its target writes nothing.
pub(crate) fn off_target_message(of: &TargetRef, stored: &Key<Stage>, target: &Result<Key<Stage>, Missing>) -> String {
    let target = match target {
        Ok(target) => format!("is Stage {target}"),
        Err(missing) => format!("does not resolve: {missing}"),
    };
    format!(
        "nothing is written: the status names Stage {}, but target {of} {target}; it continues when the two agree, or \
         delete it",
        escaped_key(stored)
    )
}

/// Formats an untrusted key for a message.
fn escaped_key(stage: &Key<Stage>) -> String {
    format!("{}/{}", escaped_name(stage.namespace()), escaped_name(stage.name()))
}

/// Returns `status.promotedStageRef` for `stage`.
pub(super) fn stage_reference(stage: &Stage) -> Value {
    ablate!(StartStoresNoStage => return Value::Null);
    let key = Key::of(stage);
    json!({"apiGroup": "konfidence.cloud", "kind": "Stage", "name": key.name(), "namespace": key.namespace()})
}
