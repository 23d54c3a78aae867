//! Stage: one place where exactly one vector of an application is wanted, and one is served.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster::AgentNotes;
use crate::delivery::{ActiveVector, Checked};
use crate::{Condition, schema};

/// Maximum length of a Stage's name, in characters: the id of a vector on the Stage is derived from it, and has at most
/// 63 as a label and header value.
pub const MAX_STAGE_NAME: usize = 49;

/// Desired state of a Stage.
// The default allows manifests without `spec`: promotion writes the vector, so users should not have to.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "Stage",
    namespaced,
    status = "StageStatus",
    shortname = "kst",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    derive = "Default",
    doc = "One place where a vector is deployed and served; lives in the namespace of a Landscape.",
    validation = ("size(self.metadata.name) <= 49", "stage name must be at most 49 characters"),
    validation = (
        "self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",
        "stage name must be a DNS label: lower-case letters, digits and '-', no dots",
    ),
    printcolumn(name = "Vector", type_ = "string", json_path = ".spec.vector"),
    printcolumn(name = "Active", type_ = "string", json_path = ".status.active.vectorDeployment"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Serving", type_ = "string", json_path = r#".status.conditions[?(@.type=="Serving")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = {}))]
pub struct StageSpec {
    /// The desired vector, `<repository>//<component>:<version>`, an opaque string. Empty: none yet. Promotion writes it:
    /// leave it out of manifests that are applied again, or they reset it.
    #[serde(default)]
    #[schemars(length(max = 4096), regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    pub vector: String,
}

/// Observed state of a Stage.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct StageStatus {
    /// `Ready` (of the desired vector) and `Serving` (of the vector that users get).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The `VectorDeployment` of the current generation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_vector_deployment_ref: Option<VectorDeploymentRef>,
    /// The vectors activated last, newest first, at most ten.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(regex(pattern = schema::NO_CONTROL_CHARACTERS)))]
    pub vector_history: Vec<String>,
    /// The active vector and its route, complete enough to restore the route.
    // A record that cannot be understood is kept as it is, and so is never taken for none (R79).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<ActiveVector>")]
    pub active: Option<Checked<ActiveVector>>,
    /// The activation that was refused last; removed by the next one that succeeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<RefusedActivation>,
    /// What the agent of its cluster notes in the status of a Stage. Only `serial` is there unless the Stage is held.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<Box<AgentNotes>>,
    /// `metadata.generation` that `Ready` was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
}

impl StageStatus {
    /// Returns the same as [`Stage::active`].
    pub fn active(&self) -> Option<&ActiveVector> {
        self.active.as_ref()?.get().ok()
    }
}

impl Stage {
    /// Returns the active vector, if the Stage has one whose record this version understands.
    ///
    /// `None` does not prove that the Stage serves nothing. For that, check that `status.active` is absent.
    pub fn active(&self) -> Option<&ActiveVector> {
        self.status.as_ref()?.active()
    }

    /// Returns the team that its label `konfidence.cloud/team` names.
    pub fn team(&self) -> Option<&str> {
        self.metadata.labels.as_ref()?.get(crate::label::TEAM).map(String::as_str).filter(|team| !team.is_empty())
    }
}

/// A reference to a `VectorDeployment`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct VectorDeploymentRef {
    /// API group of the object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub api_group: String,
    /// Kind of the object.
    pub kind: String,
    /// Name of the object: the vector id.
    pub name: String,
    /// Namespace of the object; absent: the Stage's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
}

/// One exposed result: `/<name>` is served by a port of a Service.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RouteRule {
    /// Name of the result, and its path element. For a result at `/` or at a path of several elements, that whole path.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
    /// Component that the result belongs to.
    pub component: String,
    /// Name of the Service in the Stage's namespace.
    #[schemars(length(min = 1, max = 63))]
    pub service: String,
    /// Port of the Service.
    #[schemars(range(min = 1, max = 65535))]
    pub port: i32,
    /// How the path of a request is rewritten.
    #[serde(default)]
    pub rewrite: PathRewrite,
}

impl RouteRule {
    /// Returns the prefix of the paths that it serves.
    pub fn path(&self) -> String {
        format!("/{}", self.name.trim_start_matches('/'))
    }
}

/// Rewriting of a request's path before the request is sent to the Service.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PathRewrite {
    /// The path is not changed.
    #[default]
    None,
    /// The path element of the result is removed.
    Strip,
}

/// An activation that was refused.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RefusedActivation {
    /// uid of the `VectorActivation`.
    pub activation_uid: String,
    /// Reason of the refusal, in CamelCase.
    pub reason: String,
}
