//! Preparation: one rendered, immutable artifact of an Order.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DIGEST, DNS_LABEL, Decision, Gates, NAME, NameRef};
use crate::{Condition, Time, schema};

/// What was rendered, and from what. Immutable.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "delivery.kokumi.dev",
    version = "v1alpha1",
    kind = "Preparation",
    namespaced,
    status = "PreparationStatus",
    shortname = "prep",
    category = "kokumi",
    derive = "PartialEq",
    doc = "One rendered, immutable artifact of an Order. The controller creates it.",
    selectable = ".spec.orderName",
    selectable = ".spec.productRevision",
    printcolumn(name = "Order", type_ = "string", json_path = ".spec.orderName"),
    printcolumn(
        name = "Approved",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Approved")].status"#
    ),
    printcolumn(name = "Revision", type_ = "string", json_path = ".spec.productRevision", priority = 1),
    printcolumn(name = "Digest", type_ = "string", json_path = ".spec.artifact.digest", priority = 1),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = ("self == oldSelf", "spec is immutable"))]
#[non_exhaustive]
pub struct PreparationSpec {
    /// Name of the Order.
    #[schemars(length(min = 1, max = 63), regex(pattern = NAME))]
    pub order_name: String,
    /// The Product revision that was rendered.
    #[schemars(length(max = 71), regex(pattern = DIGEST))]
    pub product_revision: String,
    /// Its number among the Preparations of the Order. The highest is the newest.
    #[schemars(range(min = 1))]
    pub sequence: i64,
    /// Hash of the Order's intent.
    #[schemars(length(max = 71), regex(pattern = DIGEST))]
    pub config_hash: String,
    /// The source that was rendered.
    pub source: PreparedSource,
    /// The rendered manifests.
    pub artifact: Artifact,
    /// The images that the manifests name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 512))]
    pub images: Vec<Image>,
    /// The namespace to deploy to.
    #[schemars(length(max = 63), regex(pattern = DNS_LABEL))]
    pub target_namespace: String,
    /// The author's description of the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4096))]
    pub commit_message: Option<String>,
    /// The gates that it has to pass.
    #[serde(default)]
    pub promotion: Gates,
    /// What its Environment told the chart about the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helm: Option<super::Capabilities>,
}

impl Preparation {
    /// Returns the version of the Product that it was rendered from. Those of earlier releases do not say.
    pub fn version(&self) -> Option<&str> {
        self.spec.source.version.as_deref()
    }

    /// Returns the count of its votes, if it has an approval policy and they were counted.
    pub fn approval(&self) -> Option<&ApprovalState> {
        self.status.as_ref()?.approval.as_ref()
    }
}

/// The source of a Preparation.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PreparedSource {
    /// `oci://` and the repository.
    #[schemars(length(max = 512))]
    pub url: String,
    /// Digest of its manifest.
    #[schemars(length(max = 71), regex(pattern = DIGEST))]
    pub base_digest: String,
    /// Its version, for display.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256), with = "String")]
    pub version: Option<String>,
}

/// Rendered manifests in a registry.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Artifact {
    /// `oci://`, the repository, `@` and the digest.
    #[schemars(length(max = 640))]
    pub oci_ref: String,
    /// Digest of its manifest.
    #[schemars(length(max = 71), regex(pattern = DIGEST))]
    pub digest: String,
    /// The Registry through which it is reached. Absent: the default Registry, or none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registry_ref: Option<NameRef>,
}

/// An image that rendered manifests name.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Image {
    /// The image as the rendered manifests name it.
    #[serde(rename = "ref")]
    #[schemars(length(max = 1024))]
    pub reference: String,
    /// Its repository, with the host.
    #[schemars(length(max = 1024))]
    pub name: String,
    /// Its digest. Absent: it did not resolve.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 135))]
    pub digest: Option<String>,
    /// The field that has it, if that only looks like an image. Such a one is neither resolved nor pinned.
    #[serde(rename = "unknownField", default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub unknown_field: Option<String>,
}

impl Image {
    /// Describes the image `reference` of the repository `name`.
    pub fn new(reference: impl Into<String>, name: impl Into<String>, digest: Option<String>) -> Self {
        Self { reference: reference.into(), name: name.into(), digest, unknown_field: None }
    }
}

/// Observed state of a Preparation.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct PreparationStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready`: whether the artifact is signed. `Approved` and `ApprovalsSealed`: the state of its votes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The signature of the artifact.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attestations: Vec<Attestation>,
    /// Digest of the record of its first promotion, which allows a rollback to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotion_record: Option<String>,
    /// Its votes, if it has an approval policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<ApprovalState>,
}

/// A signed statement about an artifact.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Attestation {
    /// `Signature`.
    #[serde(rename = "type")]
    pub type_: String,
    /// `oci://`, the repository, `@` and the digest.
    pub oci_ref: String,
    /// Digest of its manifest.
    pub digest: String,
}

impl Attestation {
    /// Describes the signature of an artifact.
    pub fn signature(oci_ref: impl Into<String>, digest: impl Into<String>) -> Self {
        Self { type_: "Signature".into(), oci_ref: oci_ref.into(), digest: digest.into() }
    }
}

/// The count of the votes on a Preparation.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct ApprovalState {
    /// Number of approvals that it needs.
    #[serde(default)]
    pub required_approvals: i32,
    /// Number of eligible voters who approve.
    #[serde(default)]
    pub approved_count: i32,
    /// Number of eligible voters who reject.
    #[serde(default)]
    pub rejected_count: i32,
    /// Number of voters who are not eligible.
    #[serde(default)]
    pub ineligible_count: i32,
    /// Number of votes, superseded ones included.
    #[serde(default)]
    pub submission_count: i32,
    /// When the votes were sealed. They never change afterwards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sealed_time: Option<Time>,
    /// The signed statement of the sealed votes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attestation: Option<RecordRef>,
    /// The latest vote of each voter, eligible voters first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub votes: Vec<Vote>,
}

/// A signed record in a registry.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RecordRef {
    /// `oci://`, the repository, `@` and the digest.
    pub oci_ref: String,
    /// Digest of its manifest.
    pub digest: String,
}

impl RecordRef {
    /// Describes the record at `oci_ref`.
    pub fn new(oci_ref: impl Into<String>, digest: impl Into<String>) -> Self {
        Self { oci_ref: oci_ref.into(), digest: digest.into() }
    }
}

/// The latest vote of one voter.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Vote {
    /// Name of the Approval.
    pub approval_name: String,
    /// Who vouches for the voter.
    pub issuer: String,
    /// The voter.
    pub subject: String,
    /// The name to show.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// `Approve` or `Reject`.
    pub decision: Decision,
    /// `Counted` or `NotEligible`.
    pub result: String,
    /// When it was submitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_time: Option<MicroTime>,
}
