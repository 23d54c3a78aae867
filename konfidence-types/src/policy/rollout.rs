//! The verification of a release: in steps of traffic on a Stage, and as a whole in an Environment.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Check, Outcome, Subjects};
use crate::{GoDuration, schema};

/// How a vector earns the traffic of a Stage.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct Rollout {
    /// The steps in their order. After the last one the vector takes all traffic and becomes active.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 20))]
    pub steps: Vec<RolloutStep>,
    /// The checks that the steps and the watch can name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), transform = schema::keyed_by_name)]
    pub checks: Vec<Check>,
    /// How long the deployment before the steps and the switch after them may each take, and how much longer than its
    /// duration the watch. Absent: `30m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<GoDuration>,
    /// How long the previous vector keeps running, so that a rollback moves the traffic at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_previous: Option<GoDuration>,
    /// The users who may let a promotion end a running rollout, besides gatekeepers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overriders: Option<Subjects>,
    /// How long a step with users may go on while a query or its requests give no evidence. Absent: `3m`, unless the step
    /// has a `timeout`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence_timeout: Option<GoDuration>,
    /// The checks that run through all steps, and go on after the vector has become active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watch: Option<Watch>,
}

/// Checks whose failure takes an active vector back. It is promoted onward only when they have passed.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct Watch {
    /// Names of checks of the kinds `prometheus` and `http`.
    #[schemars(length(min = 1, max = 8), inner(length(max = 63)))]
    pub checks: Vec<String>,
    /// For how long they go on after the vector has become active.
    pub duration: GoDuration,
}

/// One share of the traffic, and what has to hold at that share.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct RolloutStep {
    /// The percentage of requests for the new vector. At 0 only requests with the preview header reach it.
    #[schemars(range(min = 0, max = 100))]
    pub traffic: i32,
    /// The shortest time of the step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration: Option<GoDuration>,
    /// Names of the checks that must pass.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(max = 63)))]
    pub checks: Vec<String>,
    /// True: a user with the right `approve` has to continue the rollout.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub approval: bool,
    /// How much longer than `duration` the step may take before the rollout is aborted. Absent: `30m`, or `24h` with an
    /// approval or a report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<GoDuration>,
}

/// The checks that each deployment in an Environment has to pass once it is healthy.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct Verification {
    /// The checks, all of which must pass before the stage qualifies for the next one.
    #[schemars(length(min = 1, max = 8), transform = schema::keyed_by_name)]
    pub checks: Vec<Check>,
    /// For how long they must hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration: Option<GoDuration>,
    /// How much longer than `duration` they may take before they fail. Absent: `30m`, or `24h` with a report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<GoDuration>,
    /// True: after a failure the stage goes back to its last good Preparation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub roll_back: bool,
}

/// The result of the checks of one deployment.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct VerificationState {
    /// `Passed`, `Failed`, or `Inconclusive` until one of those.
    pub outcome: Outcome,
    /// The check that has failed or is awaited.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Whether the stage goes back because of the failure.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub roll_back: bool,
}
