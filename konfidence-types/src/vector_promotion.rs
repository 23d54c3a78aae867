//! `VectorPromotion`: the record of moving one vector to one Stage, immutable so that it stays what was approved.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::vocabulary::vocabulary;
use crate::{Condition, GoDuration, SourceRef, TargetRef, Time, schema};

/// Maximum sequence, 2^53-1: the largest integer that every JSON parser reads exactly.
pub const MAX_SEQUENCE: i64 = 9_007_199_254_740_991;

vocabulary! {
    /// States of a promotion, derived from its conditions. Stored as an open string.
    PromotionState {
        /// A gate is still closed.
        Waiting,
        /// Every gate has passed.
        Ready,
        /// The promotion is being executed.
        InProgress,
        /// Every gate has passed, but the target does not resolve.
        Blocked,
        /// Terminal: the vector was written.
        Succeeded,
        /// Terminal: it ended without writing the vector.
        Failed,
        /// Terminal: a newer promotion took its place.
        Superseded,
    }
}

/// The vector and its target. Everything but the TTL is immutable.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "VectorPromotion",
    namespaced,
    status = "VectorPromotionStatus",
    shortname = "vp",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "The record of moving one vector to one Stage: created for a VectorPromotionConfig, gated, executed once.",
    validation = (
        "!has(oldSelf.status) || !has(oldSelf.status.approval) || \
         (has(self.status) && has(self.status.approval) && self.status.approval == oldSelf.status.approval)",
        "status.approval is set at most once: it can be neither changed nor removed",
    ),
    validation = (
        "!has(oldSelf.status) || !has(oldSelf.status.rejection) || \
         (has(self.status) && has(self.status.rejection) && self.status.rejection == oldSelf.status.rejection)",
        "status.rejection is set at most once: it can be neither changed nor removed",
    ),
    selectable = ".spec.vectorPromotionConfigName",
    selectable = ".status.state",
    selectable = ".spec.source.name",
    selectable = ".spec.target.name",
    selectable = ".status.promotedStageRef.name",
    printcolumn(name = "Config", type_ = "string", json_path = ".spec.vectorPromotionConfigName"),
    printcolumn(name = "Source", type_ = "string", json_path = ".spec.source.name"),
    printcolumn(name = "Target", type_ = "string", json_path = ".spec.target.name"),
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Sequence", type_ = "integer", json_path = ".spec.sequence"),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Succeeded")].reason"#),
    printcolumn(name = "Vector", type_ = "string", json_path = ".spec.vector", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = (
    "(has(self.requireApproval) && self.requireApproval) == (has(oldSelf.requireApproval) && oldSelf.requireApproval)",
    "requireApproval is immutable, also from true to absent",
))]
pub struct VectorPromotionSpec {
    /// Name of the `VectorPromotionConfig`. Immutable.
    #[schemars(length(min = 1, max = 253))]
    #[x_kube(validation = ("self == oldSelf", "vectorPromotionConfigName is immutable"))]
    pub vector_promotion_config_name: String,
    /// The config's source when the promotion was created. Immutable.
    #[x_kube(validation = ("self == oldSelf", "source is immutable"))]
    pub source: SourceRef,
    /// The config's target when the promotion was created; its execution writes no other. Immutable.
    #[x_kube(validation = ("self == oldSelf", "target is immutable"))]
    pub target: TargetRef,
    /// The vector, `<repository>//<component>:<version>`, an opaque string. Immutable.
    #[schemars(length(min = 1, max = 4096), regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    #[x_kube(validation = ("self == oldSelf", "vector is immutable"))]
    pub vector: String,
    /// Whether the promotion requires approval. Immutable.
    #[serde(default)]
    pub require_approval: bool,
    /// Position among the promotions of the config; nothing else orders them. Immutable.
    #[schemars(range(min = 0, max = 9_007_199_254_740_991i64))]
    #[x_kube(validation = ("self == oldSelf", "sequence is immutable"))]
    pub sequence: i64,
    /// How long the promotion is kept after its end, as a Go duration (`24h`, `1h30m`). Absent: no limit in time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_after_finished: Option<GoDuration>,
}

/// Observed state of a promotion.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct VectorPromotionStatus {
    /// `Approved` (where approval is required) and `Succeeded`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// Summary of the conditions: Waiting, Ready, `InProgress`, Blocked, Succeeded, Failed or Superseded.
    // Any string is read, because another version may have stored other states; those are shown and not interpreted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = PromotionState::ALL.iter().map(|state| state.as_str()).collect::<Vec<_>>()))]
    pub state: Option<String>,
    /// The record of the approval; set at most once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<Approval>,
    /// The record of the rejection; set at most once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<Rejection>,
    /// The Stage that the execution writes: set at its start, removed if it fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promoted_stage_ref: Option<PromotedStageRef>,
    /// Name of the promotion that took its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub superseded_by: Option<String>,
}

/// Record of an approval.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Approval {
    /// The user who approved, as the caller gave the name; an opaque string.
    #[schemars(length(min = 1, max = 1024))]
    pub approved_by: String,
    /// Time of the approval, UTC, in whole seconds.
    pub approved_at: Time,
}

/// Record of a rejection.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Rejection {
    /// The user who rejected, as the caller gave the name; an opaque string.
    #[schemars(length(min = 1, max = 1024))]
    pub rejected_by: String,
    /// Time of the rejection, UTC, in whole seconds.
    pub rejected_at: Time,
    /// Reason as the user gave it; may be empty.
    #[serde(default)]
    #[schemars(length(max = 4096))]
    pub reason: String,
}

/// The Stage that a promotion writes.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct PromotedStageRef {
    /// API group of the Stage.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub api_group: String,
    /// Kind of the object: `Stage`.
    pub kind: String,
    /// Name of the Stage.
    pub name: String,
    /// Namespace of the Stage.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
}
