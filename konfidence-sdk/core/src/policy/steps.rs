//! What the steps of this domain mean.

use konfidence_types::policy::Outcome;

use crate::condition::Moves;
use crate::kernel::NoteStyle;

pub(super) const STYLE: NoteStyle = NoteStyle::new("Judge", Moves::OnStatus).one_line(4096);

/// Meaning of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Writes the targets of a project's policies on its Namespace (G3).
    Guard,
    /// Writes or removes the mark of a Stage (G2).
    Mark,
    /// Records for how long a Stage has served its vector (G26).
    RecordServed,
    /// Gives a promotion its clearance (G5).
    Clear,
    /// Gives a clearance or an allowance that rests on an override (G28).
    Override,
    /// Takes a clearance back (G5).
    Withdraw,
    /// Writes the allowance of an activation, or the progress of its rollout (G40).
    Allow,
    /// Aborts a rollout (G44), or recalls an active vector (G54).
    Abort,
    /// Starts the requests of a check.
    Probe,
    /// Creates the Job of a check.
    CreateJob,
    /// Writes the result of the checks of a pipeline's deployment (G49).
    Verify(Outcome),
    /// Writes the status of a policy, the readings of an agent (L20), or the results of an active vector's checks (D95).
    Report,
    /// Deletes a lifted policy or an old record (G11, G29).
    Delete,
    /// Copies an acceptance into the journal of its Stage (D101).
    RecordAcceptance,
}
