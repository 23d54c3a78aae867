//! The kinds of stage policies: what a vector needs before it enters a Stage, and how it earns the traffic there.
//!
//! Every part of a policy refuses fields that it does not know. A policy of a newer release is then unreadable and
//! closes its Stages, instead of losing a restriction in silence.

mod check;
mod gate;
mod job;
mod record;
mod rollout;
mod stage_policy;

pub use check::{Check, HttpCheck, JobCheck, JsonValue, Outcome, Preset, PrometheusCheck};
pub use gate::{Approvals, Freeze, Gate, ServedIn, Subjects, TimeGate, Window};
#[doc(hidden)]
pub use job::{Job, JobSpec, JobStatus};
pub use record::{Author, GateRecord, GateRecordSpec, RecordType};
pub use rollout::{Rollout, RolloutStep, Verification, VerificationState, Watch};
pub use stage_policy::{PolicyTarget, StagePolicy, StagePolicySpec, StagePolicyStatus};

use crate::catalogue::Kind;
use crate::condition::conditions;
use crate::vocabulary::vocabulary;

conditions!(StagePolicy);

/// Pattern of a DNS label. Such names need no quoting in a command.
const LABEL: &str = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$";

/// The header with which a request reaches the candidate of a rollout. Its value is the vector id, and the response has it too.
pub const PREVIEW_HEADER: &str = "x-konfidence-preview";

/// The condition of a policy that is true when all its Stages are held to its current generation.
pub const ENFORCED: &str = "Enforced";

vocabulary! {
    /// Reasons of the conditions of a `StagePolicy`.
    PolicyReason {
        /// Every covered Stage has the mark of this generation.
        Enforced,
        /// The marks are being written or removed.
        Marking,
        /// The policy covers nothing, and can be deleted.
        Lifted,
        /// The landscape or a Stage that it names does not exist.
        TargetNotFound,
        /// A gate or the rollout has a mistake, so its Stages are closed.
        InvalidPolicy,
    }
}

pub(crate) fn kinds() -> Vec<Kind> {
    vec![
        Kind::ours::<StagePolicy>().called("policy", "policies"),
        Kind::ours::<GateRecord>().called("record", "records"),
        Kind::foreign::<Job>(),
    ]
}
