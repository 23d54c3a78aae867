//! `VectorTemplate`: the components of an application, from which its vectors are assembled.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::pushes::{Origin, Waiter};
use crate::vocabulary::vocabulary;
use crate::{Condition, GoDuration, SignaturePolicy, schema};

/// Maximum size of `spec.vectorConfig`, in bytes of JSON. CEL cannot measure free-form JSON, so assembly checks it.
pub const MAX_VECTOR_CONFIG_BYTES: usize = 256 * 1024;

/// Desired content of vectors, the repository to push them to, and the signatures to verify.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "VectorTemplate",
    namespaced,
    status = "VectorTemplateStatus",
    shortname = "vt",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    derive = "Default",
    doc = "The components of an application version; a new vector is assembled whenever one of them changes.",
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Upload-Target", type_ = "string", json_path = ".spec.uploadTarget"),
    printcolumn(name = "Latest-Vector", type_ = "string", json_path = ".status.latestVector"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct VectorTemplateSpec {
    /// Repository and component that vectors are pushed to: a reference without version and digest.
    #[schemars(length(min = 1, max = 1024))]
    pub upload_target: String,
    /// The components, each by a reference with a version, tag or digest.
    #[schemars(length(min = 1, max = 1024))]
    pub components: Vec<Component>,
    /// Another template of the namespace. Its latest vector provides the components that this one does not name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<BaseRef>,
    /// Interval at which the registry is checked, as a Go duration. Absent: 1m. Below 10s counts as 10s, above 24h as 24h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reconcile_interval: Option<GoDuration>,
    /// Secrets with credentials and keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// Signatures required of every component. Absent: components are not verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verify_artifacts: Option<SignaturePolicy>,
    /// Signatures required of every vector that is read. Absent: vectors are not verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verify_vector: Option<SignaturePolicy>,
    /// Signatures to add to each assembled vector. Absent: vectors are not signed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sign_vector: Option<SignaturePolicy>,
    /// Configuration to include in the vector, at most 256 KiB of JSON in total.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vector_config: Option<VectorConfig>,
    /// Time without a change of a component before a vector is assembled, as a Go duration of at most 10m.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = (
        crate::go_duration::rule(&["<= duration('10m')"]).as_str(),
        "settle must be at most 10m",
    ))]
    pub settle: Option<GoDuration>,
    /// True: the registry is not checked and no vector is assembled. An assembly in progress finishes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspend: Option<bool>,
}

/// One component of a template.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct Component {
    /// Reference with a version, tag or digest.
    #[schemars(length(min = 1, max = 1024))]
    pub name: String,
    /// Name of the component in the vector, for plain references only. Absent: the last path element.
    #[serde(default, rename = "as", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub as_: Option<String>,
}

/// Reference to the template that another one builds on.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct BaseRef {
    /// Kind of the base: a `VectorTemplate`.
    #[serde(default)]
    pub kind: BaseKind,
    /// Name of the base, in the template's own namespace.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// Kinds that a template can build on.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum BaseKind {
    /// A template; its latest vector is the base.
    #[default]
    VectorTemplate,
}

/// Credentials and keys.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = ("has(self.ocm)", "credentials.ocm must be set: it is the only kind of credentials"))]
pub struct Credentials {
    /// Secrets that hold `.ocmconfig` or `.dockerconfigjson`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ocm: Option<OcmCredentials>,
}

/// Secrets that hold `.ocmconfig` or `.dockerconfigjson`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct OcmCredentials {
    /// The Secrets; their contents are used together.
    #[schemars(length(min = 1, max = 16))]
    pub refs: Vec<SecretRef>,
}

/// Reference to a Secret in the template's own namespace.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SecretRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// Configuration to include in the vector: any JSON.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct VectorConfig {
    /// Configuration of feature flags.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::any_json")]
    pub features: Option<Value>,
    /// Configuration that users write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::any_json")]
    pub authored: Option<Value>,
}

/// Observed state of a template.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct VectorTemplateStatus {
    /// Condition `Ready`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The vector published last, as a complete reference: the upload target, `:` and a version. Absent: there is none yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    pub latest_vector: Option<String>,
    /// Digest of that vector's manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_vector_digest: Option<String>,
    /// Changes of that vector against the previous one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<Changes>,
    /// `metadata.generation` that `Ready` was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Where the last 100 vectors of `konfidence push` came from, and earlier ones that a stage still needs, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub origins: Vec<Origin>,
    /// The pushes that wait for their turn, in their order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<Waiter>,
}

impl VectorTemplateStatus {
    /// Returns the vector published last. It is empty if there is none yet.
    pub fn latest(&self) -> &str {
        self.latest_vector.as_deref().unwrap_or_default()
    }
}

/// Changes of a vector against the previous one.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct Changes {
    /// The previous vector. Absent: there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    pub previous_vector: Option<String>,
    /// Number of components that were added.
    #[serde(default)]
    #[schemars(range(min = 0))]
    pub added: i64,
    /// Number of components that were removed.
    #[serde(default)]
    #[schemars(range(min = 0))]
    pub removed: i64,
    /// Number of components that were changed.
    #[serde(default)]
    #[schemars(range(min = 0))]
    pub changed: i64,
    /// Whether the configuration was changed.
    #[serde(default)]
    pub config_changed: bool,
    /// The first 32 changes of components.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub entries: Vec<ChangeEntry>,
}

/// The change of one component.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct ChangeEntry {
    /// Name of the component.
    pub name: String,
    /// Kind of the change, see [`ChangeKind`]; newer versions may write others.
    pub change: String,
    /// Version before the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Version after the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

vocabulary! {
    /// Kinds of changes of a component.
    ChangeKind {
        /// The component is new.
        Added,
        /// The component was removed.
        Removed,
        /// Its version or digest differs. With equal versions the component was rebuilt.
        Changed,
    }
}
