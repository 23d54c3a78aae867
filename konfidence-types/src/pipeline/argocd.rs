//! The parts of Argo CD's kinds (`argoproj.io/v1alpha1`) that pipelines read and write.
//!
//! Argo CD installs the definitions. An Application has no status subresource, so a write must not replace the whole
//! object.

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::CustomResource;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// What Argo CD deploys to one cluster, and how that went.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct Application {
    #[serde(flatten, skip_deserializing)]
    type_meta: TypeMeta,
    /// Name, labels and annotations.
    pub metadata: ObjectMeta,
    /// The source, the destination and the policy. It is kept whole, since any difference matters (K78).
    pub spec: Map<String, Value>,
    /// A sync that was requested and has not finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation: Option<Value>,
    /// What Argo CD reports. It lags behind the spec (K80).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<ApplicationStatus>,
}

#[derive(Serialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
struct TypeMeta {
    api_version: &'static str,
    kind: &'static str,
}

impl Default for TypeMeta {
    fn default() -> Self {
        use k8s_openapi::Resource;
        Self { api_version: Application::API_VERSION, kind: Application::KIND }
    }
}

impl Application {
    /// Describes an Application that Argo CD has not seen yet.
    pub fn new(metadata: ObjectMeta, spec: Map<String, Value>) -> Self {
        Self { metadata, spec, ..Self::default() }
    }
}

impl k8s_openapi::Resource for Application {
    const API_VERSION: &'static str = "argoproj.io/v1alpha1";
    const GROUP: &'static str = "argoproj.io";
    const KIND: &'static str = "Application";
    const VERSION: &'static str = "v1alpha1";
    const URL_PATH_SEGMENT: &'static str = "applications";
    type Scope = NamespaceResourceScope;
}

impl k8s_openapi::Metadata for Application {
    type Ty = ObjectMeta;

    fn metadata(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn metadata_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

/// What Argo CD reports of an Application.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct ApplicationStatus {
    /// The latest comparison of the source with the cluster.
    pub sync: SyncStatus,
    /// The health of the objects in the cluster, whichever revision they are of.
    pub health: HealthStatus,
    /// The latest sync.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation_state: Option<OperationState>,
    /// Errors and warnings.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<ApplicationCondition>,
    /// The objects that the source no longer has, and that are still in the cluster. The others are not read.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "left_over")]
    pub resources: Vec<ResourceStatus>,
}

/// An object of an Application.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct ResourceStatus {
    /// Its kind.
    pub kind: String,
    /// Its name.
    pub name: String,
    /// Whether the source no longer has it.
    pub requires_pruning: bool,
    /// Whether it is a hook.
    pub hook: bool,
}

fn left_over<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<ResourceStatus>, D::Error> {
    let all = Option::<Vec<ResourceStatus>>::deserialize(deserializer)?;
    Ok(all.into_iter().flatten().filter(|it| it.requires_pruning && !it.hook).collect())
}

/// A comparison of the source with the cluster.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct SyncStatus {
    /// `Synced`, `OutOfSync` or `Unknown`.
    pub status: String,
    /// The revision that was compared, which need not be the one that runs.
    pub revision: String,
    /// The `source` and `destination` that were compared.
    pub compared_to: Map<String, Value>,
}

/// The health of the objects of an Application.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct HealthStatus {
    /// `Healthy`, `Progressing`, `Degraded`, `Missing`, `Suspended` or `Unknown`.
    pub status: String,
}

/// The course of a sync.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct OperationState {
    /// `Running`, `Terminating`, `Succeeded`, `Failed` or `Error`.
    pub phase: String,
    /// Details for users.
    pub message: String,
    /// What was applied.
    pub sync_result: SyncResult,
}

/// What a sync applied.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct SyncResult {
    /// The revision of the source.
    pub revision: String,
}

/// An error or a warning of Argo CD.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct ApplicationCondition {
    /// Its kind. Those of errors end in `Error`.
    #[serde(rename = "type")]
    pub type_: String,
    /// Details for users.
    pub message: String,
}

/// The namespaces that may use a project.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "argoproj.io", version = "v1alpha1", kind = "AppProject", plural = "appprojects", namespaced)]
#[kube(schema = "disabled", derive = "PartialEq", doc = "A project of Argo CD. Its operator owns it.")]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct AppProjectSpec {
    /// Globs of the namespaces whose Orders may deploy through the project (K108).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub source_namespaces: Vec<String>,
}
