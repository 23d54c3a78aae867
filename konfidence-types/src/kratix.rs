//! The kinds of Kratix that upgrades read and patch: group `platform.kratix.io/v1alpha1`.
//!
//! Kratix owns their definitions. Every field may be absent, and fields that are not named here are kept in `other`.
//!
//! ```
//! use konfidence_types::kratix::ResourceBindingSpec;
//!
//! let spec: ResourceBindingSpec = serde_json::from_str(r#"{"version": "v1", "pinned": true}"#)?;
//! assert_eq!(serde_json::to_value(spec)?["pinned"], true);
//! # Ok::<(), serde_json::Error>(())
//! ```

use kube::CustomResource;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::Time;

/// Label whose value `true` makes Kratix run a binding's workflow again.
pub const MANUAL_RECONCILIATION: &str = "kratix.io/manual-reconciliation";
/// Label with the name of a binding's Promise, shortened if it is long.
pub const PROMISE_NAME: &str = "kratix.io/promise-name";
/// Label with the name of a binding's resource request, shortened if it is long.
pub const RESOURCE_NAME: &str = "kratix.io/resource-name";
/// Condition with the result of a binding's last workflow.
pub const UPGRADE_SUCCEEDED: &str = "UpgradeSucceeded";
/// Condition with the result of a binding's health checks.
pub const HEALTH_CHECKS_SUCCEEDED: &str = "HealthChecksSucceeded";
/// Version of a binding that follows each new revision.
pub const LATEST: &str = "latest";
/// Version of a resource whose Promise has none.
pub const NOT_SET: &str = "not-set";

/// The version that a resource request is to run.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "platform.kratix.io", version = "v1alpha1", kind = "ResourceBinding", namespaced)]
#[kube(status = "ResourceBindingStatus", schema = "disabled", derive = "PartialEq")]
#[kube(doc = "Binds a resource request to a version of its Promise.")]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceBindingSpec {
    /// The Promise of the request.
    pub promise_ref: KratixRef,
    /// The resource request.
    pub resource_ref: KratixRef,
    /// The wanted version, or `latest`.
    pub version: String,
    /// All other fields.
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

impl ResourceBinding {
    /// Returns `status.lastAppliedVersion`; empty if there is none.
    pub fn applied_version(&self) -> &str {
        self.status.as_ref().and_then(|status| status.last_applied_version.as_deref()).unwrap_or_default()
    }

    /// Returns the condition of a type.
    pub fn condition(&self, type_: &str) -> Option<&BindingCondition> {
        self.status.as_ref()?.conditions.iter().find(|condition| condition.type_ == type_)
    }
}

/// Reference to a Promise or a resource request.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct KratixRef {
    /// Name of the object.
    pub name: String,
    /// Its namespace; empty for a Promise.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// All other fields.
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

/// What Kratix has applied.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct ResourceBindingStatus {
    /// The last version whose workflow succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_applied_version: Option<String>,
    /// The version whose workflow failed last; cleared by a new attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_version: Option<String>,
    /// [`UPGRADE_SUCCEEDED`] and [`HEALTH_CHECKS_SUCCEEDED`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<BindingCondition>,
    /// Details of the health checks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health_status: Option<HealthStatus>,
    /// All other fields.
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

/// A condition of a binding.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct BindingCondition {
    /// What the condition is about.
    #[serde(rename = "type")]
    pub type_: String,
    /// `True`, `False` or `Unknown`.
    pub status: String,
    /// The cause in `CamelCase`.
    pub reason: String,
    /// Details for users.
    pub message: String,
    /// When `status` last changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_transition_time: Option<Time>,
    /// All other fields.
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

/// Details of a binding's health checks.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct HealthStatus {
    /// The version that `HealthChecksSucceeded` is about: Kratix' field `expectedPromiseVersion`.
    #[serde(rename = "expectedPromiseVersion", skip_serializing_if = "Option::is_none")]
    pub promise_version: Option<String>,
    /// All other fields.
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

/// The Promise and version of a revision.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "platform.kratix.io", version = "v1alpha1", kind = "PromiseRevision")]
#[kube(status = "Value", schema = "disabled", derive = "PartialEq", doc = "One installed version of a Promise.")]
#[serde(rename_all = "camelCase", default)]
pub struct PromiseRevisionSpec {
    /// The Promise of the revision.
    pub promise_ref: KratixRef,
    /// The version, compared as text.
    pub version: String,
    /// All other fields.
    #[serde(flatten)]
    pub other: Map<String, Value>,
}
