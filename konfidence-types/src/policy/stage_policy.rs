//! `StagePolicy`: the gates and the rollout of some Stages of one landscape.

use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};

use super::{Gate, LABEL, Rollout};
use crate::{Condition, Stage, schema};

/// The Stages of a policy, their gates and their rollout.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "StagePolicy",
    plural = "stagepolicies",
    namespaced,
    status = "StagePolicyStatus",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "What a vector needs before it enters a Stage, and how it earns the traffic there.",
    selectable = ".spec.target.landscape",
    printcolumn(name = "Landscape", type_ = "string", json_path = ".spec.target.landscape"),
    printcolumn(
        name = "Enforced",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Enforced")].status"#
    ),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict, transform = schema::keeping_unknown_fields)]
#[non_exhaustive]
pub struct StagePolicySpec {
    /// The Stages that it covers.
    pub target: PolicyTarget,
    /// The gates, all of which must be open.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), transform = schema::keyed_by_name)]
    pub gates: Vec<Gate>,
    /// The steps in which a vector gets the traffic. Only one policy of a Stage may have them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<Rollout>,
    /// True: the policy covers nothing. Set it before you delete a policy, or its Stages stay closed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lifted: bool,
}

/// Some or all Stages of one landscape.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct PolicyTarget {
    /// Name of a Landscape in the policy's namespace.
    #[schemars(length(max = 63), regex(pattern = r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub landscape: String,
    /// Names of its Stages. Absent: all, also those that are created later.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 49), regex(pattern = LABEL)))]
    pub stages: Vec<String>,
    /// Only the Stages whose label `konfidence.cloud/team` has this value. Absent: those of any team, or of none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 49), regex(pattern = LABEL))]
    pub team: Option<String>,
    /// The teams whose Stages it leaves out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 128), inner(length(max = 49), regex(pattern = LABEL)))]
    pub except_teams: Vec<String>,
}

impl PolicyTarget {
    /// Names `stages` of `landscape`, or all of them if the list is empty.
    pub fn new(landscape: impl Into<String>, stages: Vec<String>) -> Self {
        Self { landscape: landscape.into(), stages, ..Self::default() }
    }

    /// Names the Stages of `team` in `landscape`, also those that are created later.
    pub fn of_team(landscape: impl Into<String>, team: impl Into<String>) -> Self {
        Self { landscape: landscape.into(), team: Some(team.into()), ..Self::default() }
    }

    /// Returns whether it includes `stage`, which is in `landscape`, by both its name and its team.
    pub fn selects(&self, landscape: &str, stage: &Stage) -> bool {
        self.covers(landscape, stage.metadata.name.as_deref().unwrap_or_default()) && self.includes_team(stage.team())
    }

    /// Returns whether it includes the Stages of `team`, or with `None` those without a team.
    pub fn includes_team(&self, team: Option<&str>) -> bool {
        self.team.as_deref().is_none_or(|own| team == Some(own))
            && team.is_none_or(|team| self.except_teams.iter().all(|excepted| excepted != team))
    }

    /// Returns whether it includes a Stage by its name. Unlike [`selects`](Self::selects), this ignores teams.
    pub fn covers(&self, landscape: &str, stage: &str) -> bool {
        self.landscape == landscape && (self.stages.is_empty() || self.stages.iter().any(|name| name == stage))
    }
}

/// Observed state of a policy.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null, transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct StagePolicyStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Enforced`: whether its Stages are held to this generation. `Ready`: whether it is also free of mistakes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
}
