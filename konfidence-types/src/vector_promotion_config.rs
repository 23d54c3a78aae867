//! `VectorPromotionConfig`: the configuration by which a Stage follows a source.

use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};

use crate::{Condition, GoDuration, SourceRef, TargetRef, schema};

/// Default number of finished promotions that are kept.
pub const DEFAULT_KEEP_LAST_PROMOTIONS: i64 = 10;

/// Source and target of a flow, and how vectors are promoted from one to the other.
// A column shows a field of the object, and a config has none with a vector: the message of a condition names it.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "VectorPromotionConfig",
    namespaced,
    status = "VectorPromotionConfigStatus",
    shortname = "vpc",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "Lets a Stage follow a source: each new vector of the source becomes a VectorPromotion to the target.",
    selectable = ".spec.source.name",
    selectable = ".spec.target.name",
    printcolumn(name = "Source", type_ = "string", json_path = ".spec.source.name"),
    printcolumn(name = "Target", type_ = "string", json_path = ".spec.target.name"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(
        name = "Last",
        description = "Result of the acting promotion: the one in progress, else the newest with a result",
        type_ = "string",
        json_path = r#".status.lastPromotionConditions[?(@.type=="Succeeded")].reason"#
    ),
    printcolumn(
        name = "Message",
        description = "Result of the acting promotion as a message that names its vector",
        type_ = "string",
        json_path = r#".status.lastPromotionConditions[?(@.type=="Succeeded")].message"#,
        priority = 1
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null, transform = schema::refusing_gates)]
#[x_kube(validation = (
    "self.source.kind != 'Stage' || !has(self.source.landscape) || \
     self.source.landscape != self.target.landscape || self.source.name != self.target.name",
    "source must not be the target's own Stage",
))]
pub struct VectorPromotionConfigSpec {
    /// The source of the vectors.
    pub source: SourceRef,
    /// The Stage that follows the source.
    pub target: TargetRef,
    /// How long a finished promotion is kept after its end, as a Go duration (`24h`, `1h30m`). Copied into each
    /// promotion. Absent: no limit in time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_after_finished: Option<GoDuration>,
    /// Number of finished promotions that are kept. Those that were superseded without an approval do not push out
    /// others, so up to twice as many can stay.
    #[serde(default = "default_keep_last_promotions")]
    #[schemars(range(min = 0))]
    pub keep_last_promotions: i64,
    /// Whether promotions require approval. Absent: they do if the source is a Stage, and do not if it is a
    /// `VectorTemplate`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub require_approval: Option<bool>,
    /// True: no promotion of this config is created or started. One in progress finishes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspend: Option<bool>,
}

impl VectorPromotionConfigSpec {
    /// Returns a config with the default of every field but the references.
    ///
    /// ```
    /// use konfidence_types::{SourceRef, TargetRef, VectorPromotionConfigSpec};
    ///
    /// let spec = VectorPromotionConfigSpec::new(SourceRef::template("shop"), TargetRef::stage("eu", "dev"));
    /// assert_eq!(spec.require_approval, None);
    /// ```
    pub fn new(source: SourceRef, target: TargetRef) -> Self {
        Self {
            source,
            target,
            ttl_after_finished: None,
            keep_last_promotions: DEFAULT_KEEP_LAST_PROMOTIONS,
            require_approval: None,
            suspend: None,
        }
    }
}

fn default_keep_last_promotions() -> i64 {
    DEFAULT_KEEP_LAST_PROMOTIONS
}

/// Observed state of a config and its promotions.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
pub struct VectorPromotionConfigStatus {
    /// `Ready`: the references resolve.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The sequence assigned last. Absent: the config is not initialised, and no promotion is created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub sequence: Option<i64>,
    /// Conditions of the acting promotion: the one in progress, else the newest with a result, else the newest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub last_promotion_conditions: Vec<Condition>,
    /// Conditions of the newest promotion that succeeded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub last_successful_promotion_conditions: Vec<Condition>,
    /// `metadata.generation` that `Ready` was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
}
