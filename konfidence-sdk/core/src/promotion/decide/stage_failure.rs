//! Failed Stage writes as input to the next decision of the same pass (P36).
//!
//! The failure is not stored until a decision has acted on it. If the process dies before that, its successor resumes
//! the execution and gets the same error.

use jiff::Timestamp;
use konfidence_types::Stage;

use crate::condition::foreign;
use crate::kernel::{Expected, Failure, Report, Target, Task};
use crate::promotion::Promotions;
use crate::promotion::steps::Action;
use crate::store::{Key, Version};

/// A write to a Stage that failed during the current reconcile, for a reason other than a conflict.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StageWriteFailure {
    /// The UID of the promotion for which the Stage was written.
    pub promotion: String,
    /// The promotion's UID and `resourceVersion` after the controller last updated the promotion, in the same batch of
    /// writes as the failed Stage write. `None` if that batch did not update the promotion.
    pub version: Option<Version>,
    /// Whether the write was made to start the promotion, to retry it, or to give up on it.
    pub phase: WritePhase,
    /// Whether the API server refused the write permanently. If `false`, it is unknown whether the write was stored,
    /// and the write is retried.
    pub refused: bool,
    /// The API server's error message, truncated if it is long.
    pub message: String,
    /// The time at which the controller planned the failed write.
    pub at: Timestamp,
}

/// The occasion on which the controller writes a Stage for a promotion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum WritePhase {
    /// The first write, made when the promotion starts. No earlier attempt can exist, not even from another replica of
    /// the promotion controller.
    Start,
    /// A retry of the write for a promotion that is already in progress. An earlier attempt may still be on its way to
    /// the API server.
    Resumption,
    /// The write made just before a promotion is marked as failed. It changes an annotation of the Stage, so that a
    /// delayed write of the promotion's vector gets a conflict.
    Retirement,
}

impl StageWriteFailure {
    /// Returns the last failed Stage write of a pass.
    pub(crate) fn last(failures: &[Report<Promotions>]) -> Option<Self> {
        failures.iter().rev().find_map(Self::of)
    }

    /// Returns the failure that `report` describes. Returns `None` unless the reported step is a Stage write that
    /// failed for a reason other than a conflict.
    pub fn of(report: &Report<Promotions>) -> Option<Self> {
        let act = &report.step.action;
        let phase = match act.kind {
            Action::WriteStage(phase) => phase,
            Action::Fence => WritePhase::Retirement,
            _ => return None,
        };
        let (refused, message) = match report.failure()? {
            Failure::Refused { server_message, .. } => (true, server_message),
            Failure::Uncertain { message, .. } => (false, message),
            _ => return None,
        };
        let version = report.versions.resolve(&Target::from(&act.subject), &Expected::Own).ok().flatten();
        Some(Self {
            promotion: act.subject.uid.clone(),
            version,
            phase,
            refused,
            message: foreign(message),
            at: report.at,
        })
    }
}

/// Returns whether the last failure of this pass is a resumption's conflict on an older version of `stage`.
///
/// Delivery writes a Stage's status several times in a row, and the back-off would make that cost seconds. The write
/// is repeated at once instead; the pass's limit on conflicts keeps that from spinning (P36).
pub(super) fn lost_race_for(stage: &Stage, failures: &[Report<Promotions>]) -> bool {
    let Some(last) = failures.last() else { return false };
    let Task::Write(write) = &last.step.task else { return false };
    last.step.action.kind == Action::WriteStage(WritePhase::Resumption)
        && matches!(last.failure(), Some(Failure::Conflict(_)))
        && write.target == Target::of(&Key::of(stage))
        && write.expected != Expected::Exactly(Version::of(stage))
}
