//! What the two domains that deploy have in common: the objects of Flux and Argo CD, and the registry that vectors are read from.

pub mod readiness;
pub mod source;
pub mod spec;
pub mod workload;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::deployer::DeployerReason;
use serde_json::{Value, json};

use crate::condition::Moves;
use crate::kernel::{NoteStyle, OnFailure, Then, Write, WriteId};
use crate::store::Version;

/// Messages quote Flux and Argo CD, so they are escaped and bounded.
pub const STYLE: NoteStyle = NoteStyle::new("Deploy", Moves::OnReason).one_line(8 * 1024);

/// A new value of this annotation has Flux reconcile an object at once.
pub const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";

/// A refused write is shown in the status, so the next decision has to learn of it.
pub const REPORT_REFUSAL: OnFailure = OnFailure { refused: Then::DecideAgain, ..OnFailure::STRICT };

/// A reason of `VectorDeployed`, and its message.
pub type Verdict = (DeployerReason, String);

/// Configuration of a domain that deploys.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The namespace of the templates and the records, which tenants must not be able to write to. `konfidence-system` by default.
    pub namespace: String,
}

impl Default for Settings {
    fn default() -> Self {
        Self { namespace: "konfidence-system".into() }
    }
}

/// Identifies a write, apart from the times in which its attempts differ.
pub fn write_id<S: ?Sized>(write: &Write<S>) -> WriteId {
    WriteId::of(write, &["lastTransitionTime", REQUESTED_AT])
}

/// Returns what a guard compares to learn that a record is still as it was read.
pub fn version_of_record(record: Option<&ConfigMap>) -> Value {
    record.map(Version::of).map(|it| json!([it.uid, it.resource_version])).unwrap_or_default()
}
