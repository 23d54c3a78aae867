//! What the steps of this domain mean, and how they are built.

use std::collections::BTreeSet;
use std::fmt;

use jiff::Timestamp;
use konfidence_sdk_core::deployers::workload::WorkloadKind;
use konfidence_sdk_core::deployers::{REPORT_REFUSAL, version_of_record};
use konfidence_sdk_core::kernel::{self, Guard};
use konfidence_sdk_core::marks::{ABORTED, ACCEPTED, ALLOWANCE, MARK};
use konfidence_sdk_core::store::Key;
use konfidence_types::Stage;
use serde_json::{Value, json};

use super::Applications;
use super::inspection::Inspect;
use super::live::{Change, Look, Place};
use super::load::Stored;
use super::read::ReadApplication;
use super::record::Record;
use super::store::ApplicationStore;

pub(super) type Step = kernel::Step<Applications>;
pub(super) type Write = kernel::Write<dyn ApplicationStore>;

/// Meaning of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Confirm,
    ReadVector,
    Report,
    WriteRecord,
    DeleteRecord,
    Abort,
    Recall,
    Write(WorkloadKind),
    SuspendPreparation,
    DeleteSource,
    DeleteCopy,
    Inspect,
    Look,
    ChangeLiveObject,
    ForgetNamespace,
    Hold,
}

/// A step that is no write to the store.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    Read(ReadApplication),
    Inspect(Box<Inspect>),
    Look(Key<Stage>, Place, BTreeSet<Look>, Timestamp),
    Change(Key<Stage>, Place, Change),
}

/// Formats as what the controller does next.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Confirm => "read the Stage or the record again",
            Self::ReadVector => "read the vector from its registry",
            Self::Report => "update the status of a VectorDeployment",
            Self::WriteRecord => "update the record of the application",
            Self::DeleteRecord => "delete the record of the application",
            Self::Recall => "note on the Stage whether the vector has failed its watch",
            Self::Abort => "abort the update",
            Self::Write(kind) => return write!(f, "write the {kind}"),
            Self::SuspendPreparation => "suspend a Kustomization that has done its work",
            Self::DeleteSource => "delete a source that is no longer used",
            Self::DeleteCopy => "stop the pods of a vector that is no longer needed",
            Self::Hold => "suspend or resume Flux's object of the application",
            Self::Inspect => "compare the vector with the objects that run",
            Self::Look => "read objects that run",
            Self::ChangeLiveObject => "change an object that runs",
            Self::ForgetNamespace => "delete the record of a namespace that was deleted",
        })
    }
}

/// Returns the step of a write.
pub(super) fn write(action: Action, write: Write) -> Step {
    Step::write(action, write).on_failure(REPORT_REFUSAL)
}

/// Returns the step of a write to a live object.
pub(super) fn change(stage: &Key<Stage>, place: &Place, change: Change) -> Step {
    Step::effect(Action::ChangeLiveObject, Effect::Change(stage.clone(), place.clone(), change))
        .on_failure(REPORT_REFUSAL)
}

pub(super) fn write_record(stored: &Stored, record: &Record) -> Step {
    let wanted = record.to_config_map(&stored.key);
    let edit = stored.map.as_ref().map(|map| {
        Write::edit(&**map, |map| {
            map.metadata.labels.get_or_insert_default().extend(record.labels());
            map.data.clone_from(&wanted.data);
        })
    });
    write(Action::WriteRecord, edit.unwrap_or_else(|| Write::create(&wanted)))
}

/// Returns a guard that the Stage still has all that decides which vector it is to run.
pub(super) fn confirm_stage(key: &Key<Stage>, read: Option<&Stage>) -> Step {
    fn decisive(stage: Option<&Stage>) -> Value {
        let Some(Stage { metadata, status, .. }) = stage else { return Value::Null };
        let marks = [MARK.name(), ALLOWANCE.name(), ABORTED.name(), ACCEPTED.name()]
            .map(|name| metadata.annotations.as_ref()?.get(name));
        json!([metadata.uid, metadata.generation, status.as_ref().map(|it| &it.active), marks])
    }
    Step::guard(Action::Confirm, Guard::holds(key, decisive, decisive(read)))
}

/// Returns a guard that the record is as it was read. An older one would ask for a migration or a vector that is over.
pub(super) fn confirm_record(stored: &Stored) -> Step {
    let read = version_of_record(stored.map.as_deref());
    Step::guard(Action::Confirm, Guard::holds(&stored.key, version_of_record, read))
}
