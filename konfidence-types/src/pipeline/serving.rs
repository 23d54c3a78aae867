//! Serving: what a stage runs, what it waits for, and what it ran before.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{EndReason, NAME, NameRef, Preparation};
use crate::{Condition, Time, schema};

/// The request of a user.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "delivery.kokumi.dev",
    version = "v1alpha1",
    kind = "Serving",
    namespaced,
    status = "ServingStatus",
    category = "kokumi",
    derive = "PartialEq",
    doc = "The deployments of one Order: its gates, its queue and its history. The controller creates it.",
    validation = (
        "self.spec.orderName == self.metadata.name",
        "orderName must be the name of the Serving",
    ),
    printcolumn(name = "Order", type_ = "string", json_path = ".spec.orderName"),
    printcolumn(name = "Target", type_ = "string", json_path = ".status.targetPreparationName"),
    printcolumn(name = "Queued", type_ = "string", json_path = ".status.queuedPreparationName"),
    printcolumn(
        name = "Upstream",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="UpstreamDeployed")].reason"#
    ),
    printcolumn(name = "Approved", type_ = "string", json_path = r#".status.conditions[?(@.type=="Approved")].status"#),
    printcolumn(name = "Verified", type_ = "string", json_path = r#".status.conditions[?(@.type=="Verified")].status"#),
    printcolumn(name = "Clusters", type_ = "integer", json_path = ".status.clusters.selected", priority = 1),
    printcolumn(name = "Healthy", type_ = "integer", json_path = ".status.clusters.healthy", priority = 1),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct ServingSpec {
    /// Name of the Order, and of the Serving itself.
    #[schemars(length(min = 1, max = 63))]
    pub order_name: String,
    /// The Preparation to deploy once its gates pass. Only for an Order in the mode `Manual`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub preparation_name: Option<String>,
}

impl ServingSpec {
    /// Describes the Serving of `order`, without a request.
    pub fn new(order: impl Into<String>) -> Self {
        Self { order_name: order.into(), preparation_name: None }
    }
}

impl Serving {
    /// Returns the history, newest first.
    pub fn history(&self) -> &[HistoryEntry] {
        self.status.as_ref().map_or(&[], |status| &status.history)
    }

    /// Returns the entry of the deployed Preparation (K58).
    pub fn deployed(&self) -> Option<&HistoryEntry> {
        self.status.as_ref()?.deployed()
    }
}

/// Observed state of a Serving.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct ServingStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready` describes what runs. `Queued` and the gates `UpstreamDeployed`, `ChecksPassed`, `Approved` and
    /// `Verified` describe what comes next. `Recorded` and `Starved` report trouble.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The candidate: the Preparation to deploy next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queued_preparation_name: Option<String>,
    /// Since when it is the candidate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting_since: Option<Time>,
    /// The candidate while its upstream stages and checks pass, and otherwise the deployed Preparation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_preparation_name: Option<String>,
    /// The Preparation that was promoted last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployed_preparation_name: Option<String>,
    /// The earliest end of a running soak that the candidate waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_evaluation_time: Option<Time>,
    /// A promotion whose record is being stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotion: Option<PendingPromotion>,
    /// The selected Clusters by their state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clusters: Option<ClusterCounts>,
    /// The Clusters that are not healthy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub targets: Vec<TargetStatus>,
    /// The most recent deployments, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub history: Vec<HistoryEntry>,
}

impl ServingStatus {
    /// Returns the entry of the deployed Preparation (K58).
    pub fn deployed(&self) -> Option<&HistoryEntry> {
        self.history.iter().find(|entry| entry.promotion_record.is_some())
    }
}

/// A promotion that has passed its gates.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct PendingPromotion {
    /// Its future entry in the history.
    pub entry: HistoryEntry,
    /// The statement of its record, as it is signed.
    pub statement: String,
}

impl PendingPromotion {
    /// Describes the promotion that adds `entry` once `statement` is stored.
    pub fn new(entry: HistoryEntry, statement: String) -> Self {
        Self { entry, statement }
    }
}

/// The selected Clusters by their state.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct ClusterCounts {
    /// Number of Clusters that the Environment selects.
    #[serde(default)]
    pub selected: i32,
    /// Number that run the deployed Preparation healthily.
    #[serde(default)]
    pub healthy: i32,
    /// Number for which Argo CD has no verdict yet.
    #[serde(default)]
    pub progressing: i32,
    /// Number on which it has failed.
    #[serde(default)]
    pub degraded: i32,
    /// Number that cannot be deployed to.
    #[serde(default)]
    pub held: i32,
}

/// A Cluster that is not healthy.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct TargetStatus {
    /// Name of the Cluster.
    pub cluster: String,
    /// The digest that Argo CD compared last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    /// `Ready`: why it is not healthy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
}

/// One deployment of a Preparation.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct HistoryEntry {
    /// Name of the Preparation.
    pub preparation_name: String,
    /// Its sequence.
    pub sequence: i64,
    /// Digest of its artifact.
    pub digest: String,
    /// `oci://`, the repository, `@` and that digest.
    pub oci_ref: String,
    /// The Registry through which the artifact is reached.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registry_ref: Option<NameRef>,
    /// The namespace that it is deployed to.
    pub target_namespace: String,
    /// Its Product revision.
    pub product_revision: String,
    /// When it was promoted, or recovered from a degradation.
    pub started_time: Time,
    /// When the stage was first healthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy_time: Option<Time>,
    /// When the entry ended. Absent: it is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_time: Option<Time>,
    /// `Superseded` or `Degraded`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_reason: Option<String>,
    /// Digest of the signed record of the promotion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotion_record: Option<String>,
    /// Digest of the signed record of the healthy deployment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment_record: Option<String>,
    /// The start of the soak, moved forward by its pauses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy_since: Option<Time>,
    /// Since when the stage is neither healthy nor degraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_since: Option<Time>,
    /// How long the pauses since `healthySince` have lasted together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_seconds: Option<i64>,
    /// The longest soak before its pauses came to more than five minutes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_healthy_seconds: Option<i64>,
    /// The Clusters that were healthy at `healthyTime`, until the deployment record is stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub healthy_clusters: Vec<HealthyCluster>,
    /// The result of the Environment's checks, if it had any at the promotion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<crate::policy::VerificationState>,
}

impl HistoryEntry {
    /// Describes a deployment of `preparation` that starts at `started_time` and has no record yet.
    pub fn new(preparation: &Preparation, started_time: Time) -> Self {
        let spec = &preparation.spec;
        Self {
            preparation_name: preparation.metadata.name.clone().unwrap_or_default(),
            sequence: spec.sequence,
            digest: spec.artifact.digest.clone(),
            oci_ref: spec.artifact.oci_ref.clone(),
            registry_ref: spec.artifact.registry_ref.clone(),
            target_namespace: spec.target_namespace.clone(),
            product_revision: spec.product_revision.clone(),
            started_time,
            healthy_time: None,
            ended_time: None,
            end_reason: None,
            promotion_record: None,
            deployment_record: None,
            healthy_since: None,
            paused_since: None,
            paused_seconds: None,
            longest_healthy_seconds: None,
            healthy_clusters: Vec::new(),
            verification: None,
        }
    }

    /// Returns the outcome of its checks. Without any it has passed.
    pub fn outcome(&self) -> crate::policy::Outcome {
        self.verification.as_ref().map_or(crate::policy::Outcome::Passed, |verification| verification.outcome)
    }

    /// Returns whether the entry has not ended.
    pub fn is_open(&self) -> bool {
        self.ended_time.is_none()
    }

    /// Returns whether the entry ended for `reason`.
    pub fn ended(&self, reason: EndReason) -> bool {
        self.end_reason.as_deref() == Some(reason.as_str())
    }
}

/// A Cluster that ran a Preparation healthily.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct HealthyCluster {
    /// Name of the Cluster.
    pub cluster: String,
    /// Address of its API server.
    pub server: String,
}

impl HealthyCluster {
    /// Describes the Cluster `cluster` at `server`.
    pub fn new(cluster: impl Into<String>, server: impl Into<String>) -> Self {
        Self { cluster: cluster.into(), server: server.into() }
    }
}
