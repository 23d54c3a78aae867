//! Approval: one vote on a Preparation.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DIGEST, NAME};
use crate::{Condition, schema};

/// One vote. Immutable: to change a vote, submit another.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "delivery.kokumi.dev",
    version = "v1alpha1",
    kind = "Approval",
    namespaced,
    status = "ApprovalStatus",
    shortname = "appr",
    category = "kokumi",
    derive = "PartialEq",
    doc = "One vote on a Preparation.",
    selectable = ".spec.orderName",
    selectable = ".spec.preparationRef.name",
    printcolumn(name = "Preparation", type_ = "string", json_path = ".spec.preparationRef.name"),
    printcolumn(name = "Approver", type_ = "string", json_path = ".spec.approver.username"),
    printcolumn(name = "Decision", type_ = "string", json_path = ".spec.decision"),
    printcolumn(name = "Counted", type_ = "string", json_path = r#".status.conditions[?(@.type=="Counted")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Counted")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = ("self == oldSelf", "spec is immutable"))]
#[non_exhaustive]
pub struct ApprovalSpec {
    /// Name of the Order.
    #[schemars(length(min = 1, max = 63), regex(pattern = NAME))]
    pub order_name: String,
    /// The Preparation that is voted on.
    pub preparation_ref: PreparationRef,
    /// The voter.
    pub approver: Approver,
    /// `Approve` or `Reject`.
    pub decision: Decision,
    /// The voter's reasons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub comment: Option<String>,
    /// When it was submitted, in microseconds. It orders the votes of one second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_time: Option<MicroTime>,
}

/// Exactly one Preparation.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PreparationRef {
    /// Its name.
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub name: String,
    /// Its uid.
    #[schemars(length(min = 1, max = 64))]
    pub uid: String,
    /// Digest of its artifact.
    #[schemars(length(max = 71), regex(pattern = DIGEST))]
    pub artifact_digest: String,
}

/// A voter.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Approver {
    /// Who vouches for the voter: `kubernetes`.
    #[schemars(length(min = 1, max = 512))]
    pub issuer: String,
    /// The name of the Kubernetes user.
    #[schemars(length(min = 1, max = 512))]
    pub subject: String,
    /// The name to show: the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub username: Option<String>,
    /// Groups of that user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 253)))]
    pub groups: Vec<String>,
}

impl Approver {
    /// Describes the Kubernetes user `name` as a member of `groups` (K91).
    pub fn kubernetes(name: impl Into<String>, groups: Vec<String>) -> Self {
        let name = name.into();
        Self { issuer: "kubernetes".into(), subject: name.clone(), username: Some(name), groups }
    }
}

/// What a voter decided.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Decision {
    /// The Preparation may be deployed.
    Approve,
    /// It must not be deployed.
    #[default]
    Reject,
}

/// Observed state of an Approval.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct ApprovalStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Counted`: whether the vote counts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
}
