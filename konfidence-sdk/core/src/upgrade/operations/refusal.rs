//! Refusals of operations on plans and runs. Each message names the object and the remedy.

use konfidence_types::upgrade::{ResourceRef, RunState, UpgradePlan, UpgradeRun};

use crate::kernel::{Classified, OperationError, RefusalClass};
use crate::list;
use crate::store::{Key, ObjectRef, StoreError};
use crate::upgrade::InvalidPlan;

/// Error of an operation on a plan or a run. Nothing was written, except with `NotStored` and an uncertain `Store`.
#[derive(Debug, thiserror::Error, strum::IntoStaticStr)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the fields are the objects that the message names")]
pub enum UpgradeRefusal {
    /// The plan does not exist.
    #[error("plan {plan} does not exist: create it, or check the name")]
    PlanNotFound { plan: Key<UpgradePlan> },
    /// The plan fails validation (U3).
    #[error("plan {plan} is invalid: {invalid}")]
    PlanInvalid { plan: Key<UpgradePlan>, invalid: InvalidPlan },
    /// The run does not exist.
    #[error("run {run} does not exist: check the name; a finished one may have been cleaned up")]
    RunNotFound { run: Key<UpgradeRun> },
    /// The run is terminal.
    #[error("run {run} is already {state}: that is final; create a new run for what is left")]
    Finished { run: Key<UpgradeRun>, state: RunState },
    /// The run is being deleted.
    #[error("run {run} is being deleted: create a new run for what is left")]
    Deleting { run: Key<UpgradeRun> },
    /// The scheduled run `by` took its place (U58).
    #[error("run {run} is superseded: that is final; continue with run {by}")]
    Superseded { run: Key<UpgradeRun>, by: String },
    /// The run has no snapshot, so an approval would cover unknown resources (U88).
    #[error("run {run} has no snapshot to approve yet: wait until it has its turn, or suspend it to take one now")]
    NoSnapshot { run: Key<UpgradeRun> },
    /// The approver's name is blank.
    #[error("no approver is named for run {run}: name one")]
    Anonymous { run: Key<UpgradeRun> },
    /// The current group does not wait for an approval.
    #[error("no group of run {run} waits for approval: name a group to approve it in advance")]
    NoGroupWaits { run: Key<UpgradeRun> },
    /// The snapshot has only the `known` groups.
    #[error("run {run} has no group {group:?}: choose one of {}", list(known, ", "))]
    UnknownGroup { run: Key<UpgradeRun>, group: String, known: Vec<String> },
    /// The frozen group does not have `approval: Before`.
    #[error("group {group:?} of run {run} needs no approval: it starts by itself after the groups before it")]
    ApprovalNotRequired { run: Key<UpgradeRun>, group: String },
    /// The resource is in no group of the snapshot.
    #[error("{resource} is not in the snapshot of run {run}: name the resource request, not its binding")]
    NoSuchEntry { run: Key<UpgradeRun>, resource: ResourceRef },
    /// All groups of the resource are closed (U40).
    #[error("run {run} has closed the group of {resource}: its outcome is final; a new run takes it if it is eligible")]
    GroupClosed { run: Key<UpgradeRun>, resource: ResourceRef },
    /// The API server accepted the write but pruned the field at this path (U106).
    #[error("{field} of {object} was not stored: install the CRDs of this release, and try again")]
    NotStored { object: ObjectRef, field: String },
    /// An error of the store. A conflict means that the object changed during every attempt, or was replaced.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A run has the name that the new one was to get.
    #[error("run {run} already exists: choose another name")]
    RunExists { run: Key<UpgradeRun> },
}

impl Classified for UpgradeRefusal {
    fn class(&self) -> RefusalClass {
        match self {
            Self::Store(error) => error.class(),
            Self::PlanNotFound { .. } | Self::RunNotFound { .. } => RefusalClass::NotFound,
            _ => RefusalClass::Refused,
        }
    }

    fn code(&self) -> &'static str {
        self.store_error().map_or_else(|| self.into(), Classified::code)
    }

    fn store_error(&self) -> Option<&StoreError> {
        if let Self::Store(error) = self { Some(error) } else { None }
    }
}

impl OperationError for UpgradeRefusal {
    fn not_stored(object: ObjectRef, field: String) -> Self {
        Self::NotStored { object, field }
    }
}
