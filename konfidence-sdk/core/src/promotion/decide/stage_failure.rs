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

/// A Stage write of this pass that failed for a reason other than a conflict.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StageWriteFailure {
    /// Uid of the promotion that was being executed or retired.
    pub promotion: String,
    /// The promotion's version after the same plan last wrote it, if it did.
    pub version: Option<Version>,
    /// The part of the execution in which the write failed.
    pub phase: WritePhase,
    /// Whether the server refused it permanently. Otherwise the outcome is unknown and the write is retried.
    pub refused: bool,
    /// The server's message, truncated.
    pub message: String,
    /// The time of the decision that planned the write.
    pub at: Timestamp,
}

/// The part of an execution that a Stage write belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum WritePhase {
    /// The plan that starts the promotion: no other controller can have written for it yet.
    Start,
    /// A plan that resumes the promotion: an earlier attempt may still be in flight.
    Resumption,
    /// The plan that fences the Stage.
    Retirement,
}

impl StageWriteFailure {
    /// Returns the last failed Stage write of a pass.
    pub(crate) fn last(failures: &[Report<Promotions>]) -> Option<Self> {
        failures.iter().rev().find_map(Self::of)
    }

    /// Extracts the failure from `report`, if that is a Stage write that failed without a conflict.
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
