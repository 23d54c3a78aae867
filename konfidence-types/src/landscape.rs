//! Landscape: the environment of a project, with a namespace of its own for its Stages.

use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};

use crate::{Condition, schema};

/// Finalizer that keeps a Landscape until its managed namespace is deleted (R63).
pub const LANDSCAPE_FINALIZER: &str = "konfidence.cloud/landscape-finalizer";

/// Maximum length of a Landscape's name, in characters: the name of its managed namespace is derived from it and has at
/// most 63.
pub const MAX_LANDSCAPE_NAME: usize = 46;

/// Desired state of a Landscape.
// The default allows to read and write objects without `spec`, which the public CRD accepts.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "Landscape",
    namespaced,
    status = "LandscapeStatus",
    shortname = "kls",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    derive = "Default",
    doc = "An environment of a project: a namespace that Konfidence creates and owns, in which Stages live.",
    validation = ("size(self.metadata.name) <= 46", "landscape name must be at most 46 characters"),
    selectable = ".status.namespace",
    printcolumn(name = "Display Name", type_ = "string", json_path = ".spec.displayName"),
    printcolumn(name = "Project", type_ = "string", json_path = ".status.projectName"),
    printcolumn(name = "Namespace", type_ = "string", json_path = ".status.namespace"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null, extend("default" = {}))]
// `namespace` is a reserved word of CEL: unescaped, some evaluators find no such field and accept everything.
#[x_kube(validation = ("has(self.__namespace__) == has(oldSelf.__namespace__)", "namespace is immutable, set or unset"))]
pub struct LandscapeSpec {
    /// Name to display; it has no other effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub display_name: Option<String>,
    /// Name of the managed namespace. Unset: derived from the names of project and Landscape. Never set, changed or
    /// unset later, because everything in the namespace is bound to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    #[x_kube(validation = ("self == oldSelf", "namespace is immutable, set or unset"))]
    pub namespace: Option<String>,
}

/// Observed state of a Landscape.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null, transform = schema::pending_at_first)]
pub struct LandscapeStatus {
    /// Conditions `Ready` and `NamespaceReady`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// Name of the managed namespace, set once the Landscape owns it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name of the project that the Landscape belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_name: Option<String>,
}
