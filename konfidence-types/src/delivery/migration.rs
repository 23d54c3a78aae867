//! The kinds with which a deployer announces and reports migrations (R13). The deployer owns their definitions.

use kube::CustomResource;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::gateway::Reported;

/// The part of an `ArtifactDeployment` that delivery reads.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "konfidence.cloud", version = "v1alpha1", kind = "ArtifactDeployment", namespaced)]
#[kube(schema = "disabled", derive = "PartialEq", doc = "A deployer's record of one deployed component.")]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct ArtifactDeploymentSpec {
    /// The migration tasks of the component. Empty: it has none. Absent: that is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task_manifests: Option<Vec<Value>>,
}

/// The part of a `VectorMigration` that delivery reads.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "konfidence.cloud", version = "v1alpha1", kind = "VectorMigration", namespaced)]
#[kube(status = "VectorMigrationStatus", schema = "disabled", derive = "PartialEq")]
#[kube(doc = "A deployer's record of running the migrations of a vector.")]
#[serde(default)]
#[non_exhaustive]
pub struct VectorMigrationSpec {
    /// The vector whose migrations are run.
    pub vector: String,
}

/// The result of a `VectorMigration`.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct VectorMigrationStatus {
    /// Among them `VectorMigrationSucceeded`.
    pub conditions: Vec<Reported>,
}
