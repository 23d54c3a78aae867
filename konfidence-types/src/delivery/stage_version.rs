//! StageVersion: one generation of a Stage, and the owner of all that runs for it.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Condition, schema};

/// The vector that one generation of a Stage asked for. Immutable.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "StageVersion",
    namespaced,
    status = "StageVersionStatus",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "One generation of a Stage. It owns the deployment and the activation of its vector; deleting it retires them.",
    selectable = ".spec.stageRef.name",
    printcolumn(name = "Stage", type_ = "string", json_path = ".spec.stageRef.name"),
    printcolumn(name = "Stage-Generation", type_ = "integer", json_path = ".spec.stageGeneration"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Vector", type_ = "string", json_path = ".spec.vector", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = ("self == oldSelf", "spec is immutable"))]
#[non_exhaustive]
pub struct StageVersionSpec {
    /// The vector that the Stage asked for.
    #[schemars(length(min = 1, max = 4096), regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    pub vector: String,
    /// `metadata.generation` of the Stage when it asked for the vector.
    #[schemars(range(min = 1))]
    pub stage_generation: i64,
    /// The Stage, in the same namespace.
    pub stage_ref: StageRef,
}

impl StageVersionSpec {
    /// Describes the generation `stage_generation` of the Stage `stage`, which asked for `vector`.
    pub fn new(stage: impl Into<String>, stage_generation: i64, vector: impl Into<String>) -> Self {
        Self { vector: vector.into(), stage_generation, stage_ref: StageRef { name: stage.into() } }
    }
}

/// A reference to a Stage in the same namespace.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StageRef {
    /// Name of the Stage.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// Observed state of a StageVersion.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct StageVersionStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `VectorActivated` and `Ready`, both true once the vector has become active. `Stalled` if it will not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
}
