//! UpgradeRun: one execution of a plan.

use std::fmt;

use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};

use super::{MicroTime, NameRef, RunState, UpgradeCondition};
use crate::schema::{self, NO_CONTROL_CHARACTERS};
use crate::{Condition, Time};

/// The plan of a run, and what users have decided about the run.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "platform.syntasso.io",
    version = "v1alpha1",
    kind = "UpgradeRun",
    status = "UpgradeRunStatus",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "One execution of an UpgradePlan, on the resources of a snapshot. Deleting it cancels it.",
    validation = (
        "!has(self.spec.approvals) || size(self.spec.approvals) == 0 || \
         (has(self.status) && has(self.status.resourceListRefs))",
        "approvals can be added only after the run has taken its snapshot",
    ),
    selectable = ".spec.upgradePlanRef.name",
    printcolumn(name = "Plan", type_ = "string", json_path = ".spec.upgradePlanRef.name"),
    printcolumn(name = "State", type_ = "string", json_path = ".status.state"),
    printcolumn(name = "Upgraded", type_ = "integer", json_path = ".status.completedResources"),
    printcolumn(name = "Total", type_ = "integer", json_path = ".status.totalResources"),
    printcolumn(name = "Waiting", type_ = "string", json_path = r#".status.conditions[?(@.type=="Waiting")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = (
    "!has(oldSelf.approvals) || oldSelf.approvals.all(old, has(self.approvals) && old in self.approvals)",
    "approvals can be added, but not changed or removed",
))]
pub struct UpgradeRunSpec {
    /// The plan to execute. Immutable.
    #[x_kube(validation = ("self == oldSelf", "upgradePlanRef is immutable"))]
    pub upgrade_plan_ref: NameRef,
    /// True: no further resource is started. A run that is created suspended only takes its snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspend: Option<bool>,
    /// Approvals for groups with `approval: Before`. They can be added once the snapshot exists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub approvals: Vec<GroupApproval>,
    /// Resources that count as skipped, whatever their state.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000))]
    pub skip: Vec<ResourceRef>,
}

impl UpgradeRunSpec {
    /// Returns a run of `plan` that starts as soon as it can.
    pub fn new(plan: &str) -> Self {
        Self { upgrade_plan_ref: NameRef { name: plan.into() }, ..Self::default() }
    }
}

impl UpgradeRun {
    /// Returns the state; `None` if there is none yet, or one that this version does not know.
    pub fn state(&self) -> Option<RunState> {
        self.status.as_ref()?.state.as_ref()?.parse().ok()
    }

    /// Returns whether the run is Completed, Failed or Cancelled.
    pub fn is_terminal(&self) -> bool {
        self.state().is_some_and(RunState::is_terminal)
    }

    /// Returns the name of the run that superseded this one.
    pub fn superseded_by(&self) -> Option<&str> {
        self.status.as_ref()?.superseded_by.as_deref().filter(|name| !name.is_empty())
    }

    /// Returns the condition of a type.
    pub fn condition(&self, type_: UpgradeCondition) -> Option<&Condition> {
        crate::condition(&self.status.as_ref()?.conditions, type_.as_str())
    }
}

/// Approval of one group.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct GroupApproval {
    /// Name of the group.
    #[schemars(length(min = 1, max = 63), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub group: String,
    /// The user who approves. Only the shipped admission policy verifies it.
    #[schemars(length(min = 1, max = 512), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub approver: String,
    /// Free text for the record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub comment: Option<String>,
}

/// Reference to a resource request of a Promise.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ResourceRef {
    /// Namespace of the request.
    #[schemars(length(min = 1, max = 63), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub namespace: String,
    /// Name of the request, not of its binding.
    #[schemars(length(min = 1, max = 253), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub name: String,
}

impl fmt::Display for ResourceRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// Progress of a run.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null, transform = schema::unobserved_at_first)]
pub struct UpgradeRunStatus {
    /// Pending, InProgress, Completed, Failed or Cancelled. Absent while the plan or the target revision is missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Sum of the groups' `total`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total_resources: Option<i64>,
    /// Sum of the groups' `succeeded`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completed_resources: Option<i64>,
    /// The ConfigMaps that hold the snapshot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resource_list_refs: Vec<NameRef>,
    /// SHA-256 of the snapshot, in hexadecimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_hash: Option<String>,
    /// Progress of each group of the snapshot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rollout_groups: Vec<GroupStatus>,
    /// The first 50 resources that failed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<ResourceFailure>,
    /// `PlanResolved`, `TargetRevisionReady`, `Waiting`, `Approved`, `LeftOut`, `EmptyGroups`, `Held`, and at the end
    /// `RunSucceeded`. `Ready`, `Reconciling` and `Stalled` summarize them for Helm and Flux.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// When the run became Completed, Failed or Cancelled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// Name of the scheduled run that took this one's place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub superseded_by: Option<String>,
}

/// Progress of one group.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct GroupStatus {
    /// Name of the group.
    pub name: String,
    /// Number of its resources in the snapshot.
    #[serde(default)]
    pub total: i64,
    /// Number of resources that reached the target.
    #[serde(default)]
    pub succeeded: i64,
    /// Number of resources whose workflow or health checks failed.
    #[serde(default)]
    pub failed: i64,
    /// Number of resources that were deleted, moved by another writer or listed in `spec.skip`.
    #[serde(default)]
    pub skipped: i64,
    /// Number of resources at the target whose health is not proven yet. Only in `healthCheck` groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaiting_health: Option<i64>,
    /// When the group became the current one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// When a count last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_progress_at: Option<Time>,
    /// The beginning of `waitAfter`: when all resources were first accounted for, or earlier if all that succeeded had
    /// reached the target before this run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settled_at: Option<Time>,
    /// When the group closed. Its counts never change afterwards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// When the windows next allow starts, while resources wait for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_window_at: Option<Time>,
    /// The resources that a controller may be starting.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub starting: Vec<ResourceRef>,
    /// When a controller last began to start them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starting_at: Option<MicroTime>,
}

impl GroupStatus {
    /// Returns the number of resources that succeeded, failed or were skipped.
    pub fn accounted(&self) -> i64 {
        self.succeeded.saturating_add(self.failed).saturating_add(self.skipped)
    }

    /// Returns whether the group is empty or has finished (U40).
    pub fn is_closed(&self) -> bool {
        self.accounted() == self.total && (self.total == 0 || self.finished_at.is_some())
    }
}

/// A resource that failed.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct ResourceFailure {
    /// Name of its group.
    pub group: String,
    /// Namespace of the resource request.
    pub namespace: String,
    /// Name of the resource request.
    pub name: String,
    /// `ResourceUpgradeFailed`, `HealthCheckFailed` or `HealthTimeoutExceeded`.
    pub reason: String,
    /// The message of Kratix, cut to 256 bytes.
    pub message: String,
    /// When it failed; for a timeout, when the wait began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_transition_time: Option<Time>,
}
