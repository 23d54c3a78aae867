//! `GateRecord`: one vote, report, override, pause or continuation.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::LABEL;
use crate::{GoDuration, schema};

/// What one user has stated. Immutable. Its time is that of its creation, which the server sets.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "GateRecord",
    namespaced,
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "A vote, a report, an override, or the pause or the continuation of a rollout. Commands create it.",
    selectable = ".spec.stage",
    selectable = ".spec.type",
    printcolumn(name = "Type", type_ = "string", json_path = ".spec.type"),
    printcolumn(name = "Stage", type_ = "string", json_path = ".spec.stage"),
    printcolumn(name = "Author", type_ = "string", json_path = ".spec.author.name"),
    printcolumn(name = "Vector", type_ = "string", json_path = ".spec.vector"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".spec.reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = ("self == oldSelf", "spec is immutable"))]
#[x_kube(validation = (
    "self.type != 'Override' || has(self.reason) && has(self.gates) && has(self.duration)",
    "an override has a reason, gates and a duration",
))]
#[non_exhaustive]
pub struct GateRecordSpec {
    /// `Vote`, `Report`, `Override`, `Pause` or `Continue`.
    #[serde(rename = "type")]
    pub type_: RecordType,
    /// The Stage as `LANDSCAPE/NAME`, or the stage of a pipeline as `Order/NAME`.
    #[schemars(length(max = 128), regex(pattern = r"^(Order|[a-z0-9][-a-z0-9.]*)/[a-z0-9][-a-z0-9.]*$"))]
    pub stage: String,
    /// The vector, or the Preparation of a pipeline.
    #[schemars(length(min = 1, max = 4096), regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    pub vector: String,
    /// The attempt that it is bound to: the uid of a promotion, that of an activation with the number of a step, or the
    /// name of the pause that it ends. Absent in the report for a gate.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 128))]
    pub attempt: String,
    /// The user who created it.
    pub author: Author,
    /// Names of the gates or checks that are reported or overridden.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 64), inner(length(max = 63), regex(pattern = LABEL)))]
    pub gates: Vec<String>,
    /// Whether a report is positive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub passed: bool,
    /// How long an override lasts, at most `24h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::go_duration::positive::<24>")]
    pub duration: Option<GoDuration>,
    /// Whether the author of an override acts as a gatekeeper, who may override every gate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub as_gatekeeper: bool,
    /// The author's reason or comment.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}

/// What a record states.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecordType {
    /// The author approves a promotion.
    #[default]
    Vote,
    /// A vector has passed or failed something outside of Konfidence.
    Report,
    /// A promotion may pass closed gates.
    Override,
    /// A rollout may leave a step, or a pause ends.
    Continue,
    /// A rollout stays at its step.
    Pause,
}

/// A Kubernetes user. Admission checks that the name and the groups are the caller's.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Author {
    /// The user name.
    #[schemars(length(min = 1, max = 512))]
    pub name: String,
    /// Groups of that user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 253)))]
    pub groups: Vec<String>,
}

impl Author {
    /// Describes the user `name` as a member of `groups`.
    pub fn new(name: impl Into<String>, groups: Vec<String>) -> Self {
        Self { name: name.into(), groups }
    }
}
