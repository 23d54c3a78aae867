//! What the steps of the deployer mean, and how they are built.

use std::fmt;

use konfidence_types::delivery::VectorDeployment;
use konfidence_types::deployer::{DeployerEvent, Workload};
use serde_json::{Value, json};

use super::load::Slot;
use super::{Deployer, DeployerStore, WorkloadKind};
use crate::condition::Moves;
use crate::event::Severity;
use crate::kernel::{self, Guard, NoteStyle, Notes, OnFailure, WriteId};
use crate::store::{Key, ObjectRef};

pub(super) type Step = kernel::Step<Deployer>;
pub(super) type Write = kernel::Write<dyn DeployerStore>;

/// Messages quote Flux and Argo CD, so they are escaped and bounded.
pub(super) const STYLE: NoteStyle = NoteStyle::new("Deploy", Moves::OnReason).one_line(8 * 1024);

/// Meaning of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Writes `VectorDeployed` (R82).
    Report,
    /// Reads the VectorDeployment live, before its objects are created.
    ConfirmDeployment,
    /// Starts to read the vector from its registry (R89).
    ReadVector,
    /// Creates an object of the template (R81).
    Create(WorkloadKind),
}

/// Formats as what the controller does next, such as `create the Kustomization`.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Report => f.write_str("update the status of the VectorDeployment"),
            Self::ConfirmDeployment => f.write_str("read the VectorDeployment again"),
            Self::ReadVector => f.write_str("read the vector from its registry"),
            Self::Create(kind) => write!(f, "create the {kind}"),
        }
    }
}

/// Identifies a write, apart from the times in which its attempts differ.
pub(super) fn write_id(write: &Write) -> WriteId {
    WriteId::of(write, &["lastTransitionTime"])
}

pub(super) fn report(deployment: &VectorDeployment, notes: Notes) -> Step {
    let write = Write::edit_status(deployment, |it| it.status.get_or_insert_default().conditions = notes.conditions);
    Step::write(Action::Report, write).on_failure(informing()).with_events(notes.events)
}

pub(super) fn create(deployment: &VectorDeployment, slot: &Slot, object: Workload) -> Step {
    let (reason, note) = (DeployerEvent::ObjectCreated.as_str(), format!("{} {} was created", slot.kind, slot.name()));
    let step = Step::write(Action::Create(slot.kind), slot.kind.create(object));
    step.on_failure(informing()).event(STYLE.event(ObjectRef::of(deployment), Severity::Normal, reason, note))
}

/// A refusal is shown in the status, so the next decision has to learn of it.
fn informing() -> OnFailure {
    OnFailure { refused: kernel::Then::DecideAgain, ..OnFailure::STRICT }
}

/// Returns a guard that `deployment` has not been retired. A cache may show its objects gone before it shows that, and
/// the tool would begin to deploy the vector again.
pub(super) fn confirm_deployment(deployment: &VectorDeployment) -> Step {
    fn identity(deployment: Option<&VectorDeployment>) -> Value {
        deployment.map(|it| json!([it.metadata.uid, it.metadata.deletion_timestamp])).unwrap_or_default()
    }
    Step::guard(Action::ConfirmDeployment, Guard::holds(&Key::of(deployment), identity, identity(Some(deployment))))
}
