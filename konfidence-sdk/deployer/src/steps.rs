//! What the steps of the deployer mean, and how they are built.

use std::fmt;

use konfidence_sdk_core::deployers::{REPORT_REFUSAL, STYLE, version_of_record, workload};
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::kernel::{self, Guard, Notes};
use konfidence_sdk_core::store::{Key, ObjectRef};
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::deployer::DeployerEvent;
use serde_json::{Value, json};

use super::snapshot::{Slot, View, keeps_its_objects};
use super::{Deployer, DeployerStore, WorkloadKind};

pub(super) type Step = kernel::Step<Deployer>;
pub(super) type Write = kernel::Write<dyn DeployerStore>;

/// Meaning of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Writes `VectorDeployed` (R82).
    Report,
    /// Reads the VectorDeployment live, before its record or its objects are written.
    ConfirmDeployment,
    /// Starts to read the vector from its registry (R89).
    ReadVector,
    /// Creates an object of the template (R81).
    Create(WorkloadKind),
    /// Reads the record live, before an object is written after it (R91).
    ConfirmRecord,
    /// Writes the record of the objects (R91).
    WriteRecord,
    /// Deletes the record of a retired vector (R93).
    DeleteRecord,
    /// Gives an object the recorded spec (R92, R94).
    Update(WorkloadKind),
    /// Asks Flux to try a failing source again (R95).
    FetchAgain,
}

/// Formats as what the controller does next, such as `create the Kustomization`.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Report => f.write_str("update the status of the VectorDeployment"),
            Self::ConfirmDeployment => f.write_str("read the VectorDeployment again"),
            Self::ReadVector => f.write_str("read the vector from its registry"),
            Self::Create(kind) => write!(f, "create the {kind}"),
            Self::ConfirmRecord => f.write_str("read the record of the objects again"),
            Self::WriteRecord => f.write_str("record the objects"),
            Self::DeleteRecord => f.write_str("delete the record of the objects"),
            Self::Update(kind) => write!(f, "update the {kind}"),
            Self::FetchAgain => f.write_str("ask Flux to fetch the source again"),
        }
    }
}

pub(super) fn write(action: Action, write: Write) -> Step {
    Step::write(action, write).on_failure(REPORT_REFUSAL)
}

pub(super) fn report(deployment: &VectorDeployment, notes: Notes) -> Step {
    let edit = Write::edit_status(deployment, |it| it.status.get_or_insert_default().conditions = notes.conditions);
    write(Action::Report, edit).with_events(notes.events)
}

pub(super) fn create(deployment: &VectorDeployment, slot: &Slot) -> Step {
    let (reason, note) = (DeployerEvent::ObjectCreated.as_str(), format!("{} was created", slot.title()));
    let step = write(Action::Create(slot.kind), workload::create(slot.kind, slot.wanted.clone()));
    step.event(STYLE.event(ObjectRef::of(deployment), Severity::Normal, reason, note))
}

/// Returns a guard that the VectorDeployment has neither been retired nor become deployed since it was read as `read`. A
/// cache may show its objects gone, or its template changed, before it shows that.
pub(super) fn confirm_deployment(key: &Key<VectorDeployment>, read: Option<&VectorDeployment>) -> Step {
    fn identity(deployment: Option<&VectorDeployment>) -> Value {
        let identity =
            |it: &VectorDeployment| json!([it.metadata.uid, it.metadata.deletion_timestamp, keeps_its_objects(it)]);
        deployment.map(identity).unwrap_or_default()
    }
    Step::guard(Action::ConfirmDeployment, Guard::holds(key, identity, identity(read)))
}

/// Returns a guard that the record is as it was read. After an older one, a repair would take a pin away.
pub(super) fn confirm_record(view: &View) -> Step {
    let read = version_of_record(view.stored_record.as_deref());
    Step::guard(Action::ConfirmRecord, Guard::holds(&view.record_key, version_of_record, read))
}
