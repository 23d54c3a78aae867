//! UpgradePlan: which resources of a Promise move to which version, and when.

use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};

use super::RolloutGroup;
use crate::schema::{self, NO_CONTROL_CHARACTERS};
use crate::{Condition, Time};

/// Versions, schedule and rollout groups of an upgrade.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "platform.syntasso.io",
    version = "v1alpha1",
    kind = "UpgradePlan",
    status = "UpgradePlanStatus",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "Moves the resources of a Kratix Promise to a version, group by group. An UpgradeRun executes it.",
    validation = (
        "!has(self.spec.upgradeExecutionPolicy) || size(self.metadata.name) <= 229",
        "the name of a plan with an upgradeExecutionPolicy must be at most 229 characters",
    ),
    printcolumn(name = "Promise", type_ = "string", json_path = ".spec.promiseRef.name"),
    printcolumn(name = "To", type_ = "string", json_path = ".spec.upgradePath.to"),
    printcolumn(name = "Valid", type_ = "string", json_path = r#".status.conditions[?(@.type=="Valid")].status"#),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Next Run", type_ = "string", json_path = ".status.nextRunAt"),
    printcolumn(name = "Last Result", type_ = "string", json_path = ".status.lastRun.result"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct UpgradePlanSpec {
    /// The Promise whose resources are upgraded. It need not exist yet.
    pub promise_ref: NameRef,
    /// The versions to leave and the version to reach.
    pub upgrade_path: UpgradePath,
    /// When runs are created. Absent: only by hand.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade_execution_policy: Option<ExecutionPolicy>,
    /// The groups, in the order in which they are upgraded.
    #[schemars(length(min = 1, max = 64), extend("x-kubernetes-list-type" = "atomic"))]
    #[x_kube(validation = ("self.all(a, self.exists_one(b, a.name == b.name))", "group names must be unique"))]
    pub rollout_groups: Vec<RolloutGroup>,
    /// True: no trigger creates a run. Existing runs continue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspend: Option<bool>,
    /// Maximum number of completed runs that are kept, besides those applied from a manifest. Absent: 100 scheduled runs
    /// and all manual ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub successful_runs_history_limit: Option<i64>,
    /// Maximum number of failed and superseded runs that are kept, besides those applied from a manifest. Absent: 100
    /// scheduled runs and all manual ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub failed_runs_history_limit: Option<i64>,
}

impl UpgradePlanSpec {
    /// Returns a plan without a schedule.
    pub fn new<'a>(
        promise: &str,
        from: impl IntoIterator<Item = &'a str>,
        to: &str,
        groups: impl IntoIterator<Item = RolloutGroup>,
    ) -> Self {
        Self {
            promise_ref: NameRef { name: promise.into() },
            upgrade_path: UpgradePath { from: from.into_iter().map(Into::into).collect(), to: to.into() },
            rollout_groups: groups.into_iter().collect(),
            ..Self::default()
        }
    }
}

/// Reference to an object by its name.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct NameRef {
    /// Name of the object.
    #[schemars(length(min = 1, max = 253), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub name: String,
}

/// The versions of an upgrade.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct UpgradePath {
    /// The versions to leave: exact, or `/pattern/` for a regular expression that matches the whole version.
    #[schemars(length(min = 1, max = 64), inner(length(min = 1, max = 256), regex(pattern = NO_CONTROL_CHARACTERS)))]
    #[x_kube(validation = ("self.all(item, item != '//')", "a pattern must not be empty"))]
    pub from: Vec<String>,
    /// The version to reach, as in `spec.version` of a PromiseRevision.
    #[schemars(length(min = 1, max = 128), regex(pattern = NO_CONTROL_CHARACTERS))]
    #[x_kube(validation = ("self != 'latest' && self != 'not-set'", "to must be a version, not latest or not-set"))]
    pub to: String,
}

/// The triggers of a plan.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = ("has(self.repeatSchedule) || has(self.executeAt)", "set repeatSchedule, executeAt or both"))]
pub struct ExecutionPolicy {
    /// Cron expression of five fields: minute, hour, day of month, month, day of week. Or a macro such as `@weekly`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub repeat_schedule: Option<String>,
    /// One local time, as `2027-03-01T04:30`. A time in the past never fires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16), regex(pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}$"))]
    pub execute_at: Option<String>,
    /// IANA time zone of both fields. Absent: UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub time_zone: Option<String>,
    /// Whether a trigger supersedes an active run or is skipped. Absent: `Supersede`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["Supersede", "Skip"]))]
    pub on_active_run: Option<String>,
}

/// Observed state of a plan and its runs.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null, transform = schema::unobserved_at_first)]
pub struct UpgradePlanStatus {
    /// `metadata.generation` that this status was computed for; -1 until the controller has written it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Hash of the policy, `suspend` and validity, as `1:<hash>`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_policy: Option<String>,
    /// When the policy came into force. Only later triggers count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy_effective_from: Option<Time>,
    /// `Running` while a run that is not superseded is Pending or InProgress, else `Available`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// Name of the run in progress, else of the oldest pending one, else empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub active_run_ref: Option<String>,
    /// The next trigger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_run_at: Option<Time>,
    /// The last trigger that was serviced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_scheduled_at: Option<Time>,
    /// The uid of the last run that a trigger created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_scheduled_uid: Option<String>,
    /// The one run that may start resources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub turn: Option<Turn>,
    /// The run that ended last. It stays when that run is deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_run: Option<LastRun>,
    /// `Valid` and `Ready`; while there is a problem also `Stalled`, `Scheduled`, `Held`, `Contested` and `WriteRefused`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
}

/// The run that may start resources.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct Turn {
    /// Name of the run.
    pub name: String,
    /// The uid of the run.
    pub uid: String,
}

/// Summary of a run that has ended.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct LastRun {
    /// Name of the run.
    pub name: String,
    /// When it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// Its final state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<String>,
    /// Reason of its condition `RunSucceeded`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Message of that condition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}
