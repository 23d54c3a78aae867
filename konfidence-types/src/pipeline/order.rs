//! Order: one stage of a Product, with its own values and gates.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{DNS_LABEL, NAME, NameRef, Patch, REPOSITORY, unsupported};
use crate::{Condition, schema};

/// What a stage renders, where it deploys, and when.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "delivery.kokumi.dev",
    version = "v1alpha1",
    kind = "Order",
    namespaced,
    status = "OrderStatus",
    category = "kokumi",
    derive = "PartialEq",
    doc = "One stage of a Product, such as dev or prod: its values, its Environment and its gates.",
    selectable = ".spec.productRef.name",
    selectable = ".spec.environmentRef.name",
    validation = (
        "self.metadata.name.size() <= 63",
        "the name of an Order has at most 63 characters",
    ),
    validation = Rule::new(
        "!has(self.spec.promotion) || !has(self.spec.promotion.after) || \
        self.spec.promotion.after.all(it, it.order != self.metadata.name)"
    )
    .message("an Order cannot run after itself: remove that entry")
    .field_path(".spec.promotion.after"),
    printcolumn(name = "Product", type_ = "string", json_path = ".spec.productRef.name"),
    printcolumn(name = "Environment", type_ = "string", json_path = ".spec.environmentRef.name"),
    printcolumn(name = "Latest Preparation", type_ = "string", json_path = ".status.latestPreparationName"),
    printcolumn(name = "Promotion", type_ = "string", json_path = ".spec.promotion.mode", priority = 1),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = unsupported::vendor)]
#[non_exhaustive]
pub struct OrderSpec {
    /// The Product, in the same namespace.
    #[x_kube(validation = ("self == oldSelf", "productRef is immutable"))]
    pub product_ref: NameRef,
    /// The Environment to deploy to, in the same namespace.
    #[x_kube(validation = ("self == oldSelf", "environmentRef is immutable: create another Order"))]
    pub environment_ref: NameRef,
    /// Helm values, merged over the Product's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "super::any_object")]
    pub values: Option<Map<String, Value>>,
    /// Changes to the rendered objects, after the Product's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 128))]
    pub patches: Vec<Patch>,
    /// Further changes, after `patches`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 128))]
    pub edits: Vec<Patch>,
    /// The Registries through which the destination is reached.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub registry_refs: Vec<NameRef>,
    /// The namespace to deploy to. Absent: the Product's, or else that of the Order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = DNS_LABEL))]
    pub target_namespace: Option<String>,
    /// Where Preparations are stored. Absent: in the default Registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub destination: Option<Destination>,
    /// When a Preparation is deployed. Absent: when a user promotes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotion: Option<Promotion>,
}

impl Order {
    /// Returns who chooses the Preparation to deploy.
    pub fn mode(&self) -> Mode {
        self.spec.promotion.as_ref().map_or(Mode::Manual, |promotion| promotion.mode)
    }

    /// Returns the upstream stages.
    pub fn after(&self) -> &[After] {
        self.spec.promotion.as_ref().map_or(&[], |promotion| &promotion.after)
    }

    /// Returns the gates, as a Preparation copies them.
    pub fn gates(&self) -> Gates {
        let Promotion { after, checks, approvals, .. } = self.spec.promotion.clone().unwrap_or_default();
        Gates { after, checks, approvals }
    }
}

/// The repository of rendered artifacts.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Destination {
    /// `oci://` and the repository.
    #[schemars(length(max = 512), regex(pattern = REPOSITORY))]
    pub url: String,
}

/// When the Preparations of an Order are deployed.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Promotion {
    /// `Automatic` deploys the newest Preparation, and `Manual` the one that a user promotes.
    #[serde(default)]
    pub mode: Mode,
    /// The upstream stages, which must have run the same Product revision first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["order"]))]
    pub after: Vec<After>,
    /// Checks of the images.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checks: Option<Checks>,
    /// The votes that a Preparation needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvals: Option<ApprovalPolicy>,
}

/// The gates of a Preparation: a copy of its Order's at the time of rendering.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Gates {
    /// The upstream stages, which must have run the same Product revision first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["order"]))]
    pub after: Vec<After>,
    /// Checks of the images.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checks: Option<Checks>,
    /// The votes that a Preparation needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvals: Option<ApprovalPolicy>,
}

/// Who chooses the Preparation to deploy.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mode {
    /// The controller: it is the newest one.
    Automatic,
    /// A user.
    #[default]
    Manual,
}

/// An upstream stage.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct After {
    /// Name of an Order of the same Product.
    #[schemars(length(min = 1, max = 63), regex(pattern = NAME))]
    pub order: String,
    /// How long it must have run the revision healthily.
    #[serde(default)]
    #[schemars(range(min = 0))]
    pub soak_seconds: i32,
}

impl After {
    /// Describes the upstream stage `order` with its soak.
    pub fn new(order: impl Into<String>, soak_seconds: i32) -> Self {
        Self { order: order.into(), soak_seconds }
    }
}

/// Checks that a Preparation has to pass.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Checks {
    /// Requires a signed scan report for each image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vulnerabilities: Option<VulnerabilityCheck>,
}

/// The findings that hold a Preparation.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct VulnerabilityCheck {
    /// A finding of this severity or above holds the Preparation.
    pub max_severity: Severity,
    /// Whether findings without a fixed version are ignored.
    #[serde(default)]
    pub ignore_unfixed: bool,
    /// How old a report may be.
    #[serde(default = "two_days")]
    #[schemars(range(min = 0))]
    pub max_age_seconds: i32,
}

const fn two_days() -> i32 {
    172_800
}

/// Severity of a vulnerability.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Severity {
    /// The lowest.
    Low,
    /// Above `Low`.
    Medium,
    /// Above `Medium`.
    High,
    /// The highest.
    Critical,
}

/// The votes that a Preparation needs.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ApprovalPolicy {
    /// Number of eligible voters who have to approve.
    #[schemars(range(min = 1, max = 32))]
    pub required_approvals: i32,
    /// A member of one of these groups is eligible.
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 253)))]
    pub allowed_groups: Vec<String>,
}

/// Observed state of an Order.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct OrderStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready`: whether the latest Preparation has the current intent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// Name of the Preparation that was rendered last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_preparation_name: Option<String>,
    /// Digest of its artifact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_artifact_digest: Option<String>,
    /// Hash of its intent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_config_hash: Option<String>,
    /// Number of the Preparation that was begun last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<i64>,
    /// Set while that Preparation is being rendered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub render: Option<RunningRender>,
}

/// A Preparation that is being rendered.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RunningRender {
    /// Hash of the intent that it was begun for.
    pub config_hash: String,
}

impl RunningRender {
    /// Describes the render of the intent with this hash.
    pub fn new(config_hash: impl Into<String>) -> Self {
        Self { config_hash: config_hash.into() }
    }
}
