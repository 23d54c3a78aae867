//! `StageHistory`: what was released to one stage, by whom, and what became of it.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::catalogue::Kind;
use crate::{Time, schema};

pub(crate) fn kinds() -> Vec<Kind> {
    vec![Kind::ours::<StageHistory>().called("history", "histories")]
}

/// The releases of a stage. They are in `spec`, which every backup restores.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "StageHistory",
    plural = "stagehistories",
    namespaced,
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "The releases of one Stage or Order. Only the controller writes it, and it outlives its stage.",
    printcolumn(name = "Stage", type_ = "string", json_path = ".spec.stage"),
    printcolumn(name = "Latest", type_ = "string", json_path = ".spec.releases[0].vector"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct StageHistorySpec {
    /// The Stage as `LANDSCAPE/NAME`, or the stage of a pipeline as `Order/NAME`.
    pub stage: String,
    /// Up to 200 releases, newest first.
    pub releases: Vec<Release>,
    /// The sums over all releases, also over those that no longer fit.
    #[serde(default)]
    pub totals: Totals,
    /// Up to 50 times at which a policy ceased to cover the Stage, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lifts: Vec<Lift>,
}

/// The end of a policy for one Stage: it was lifted, or moved to another target.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Lift {
    /// Name of the policy.
    pub policy: String,
    /// The user who lifted it. Absent: it was edited.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub by: String,
    /// When the Stage was freed from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
}

impl std::fmt::Display for Lift {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &*self.by {
            "" => write!(f, "policy {} was lifted, or moved to another target", self.policy),
            by => write!(f, "{by} lifted policy {}", self.policy),
        }
    }
}

/// One attempt to give a stage a vector.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Release {
    /// The uid of the Stage or the Serving.
    pub stage_uid: String,
    /// The generation of the Stage, or the sequence of the Preparation.
    pub generation: i64,
    /// The vector. In a pipeline, the source of the Product with its version.
    pub vector: String,
    /// The vector that it replaced: the last one that had served.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub previous: String,
    /// Name of the promotion, or of the Preparation. Absent: none is known to have written it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub promotion: String,
    /// The user who asked for it. Absent: the flow did, or the client did not say.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub requested_by: String,
    /// That user's reason, or else the comment of the approval.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The users who approved it, whose votes counted, or who continued its rollout.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub approved_by: Vec<String>,
    /// What those users wrote with their approvals and votes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub comments: Vec<ApprovalComment>,
    /// The overrides by which it passed closed gates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<ReleaseOverride>,
    /// Whether it takes the release before it back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rollback: bool,
    /// When the vector was assembled, or else first promoted in the project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assembled_at: Option<Time>,
    /// When the stage was given it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promoted_at: Option<Time>,
    /// When it had all traffic. In a pipeline, when it was healthy, provided that it has passed its checks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub served_at: Option<Time>,
    /// When it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_at: Option<Time>,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub failure: String,
    /// Whether that failure is an abort, by a check or a user.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub aborted: bool,
    /// What is unknown about it, or about the time before it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub gap: String,
    /// Number of aborted attempts of the same promotion before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retries: Option<i64>,
    /// Whether anything reported the traffic of the stage. If not, its promotion stands for its serving.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delivered: Option<bool>,
    /// From this time until it served, it is unknown which vector had the traffic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown_since: Option<Time>,
    /// When the Stage was found deleted after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_at: Option<Time>,
    /// When that Stage was restored with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_at: Option<Time>,
    /// The last changes that people made to its workloads, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changed_by_hand: Vec<ChangeByHand>,
    /// The page of its commit or pull request, if it was released through git.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub link: String,
    /// The id of the commit that brought it to the stage's branch.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub commit: String,
    /// The URL of Konfidence's pull request with that commit.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub pull_request: String,
    /// The account on the git host that merged the commit. Absent: it was pushed, or the host did not say.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub merged_by: String,
    /// The first few versions that it changed, if it was released through git.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub changes: String,
}

/// The comment of an approval or a vote.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ApprovalComment {
    /// Its author.
    pub by: String,
    /// Its text.
    pub text: String,
}

impl ApprovalComment {
    /// Returns the comment `text` of the user `by`.
    pub fn new(by: impl Into<String>, text: impl Into<String>) -> Self {
        Self { by: by.into(), text: text.into() }
    }
}

impl std::fmt::Display for ApprovalComment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} commented: {}", self.by, self.text)
    }
}

/// How the workloads of a release differed from its vector.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = crate::schema::absent_not_null)]
#[non_exhaustive]
pub struct ChangeByHand {
    /// The workloads and their changes.
    pub change: String,
    /// When that was noticed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noticed_at: Option<Time>,
    /// When it was found to be undone, or to be followed by another change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<Time>,
}

impl std::fmt::Display for ChangeByHand {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("changed by hand")?;
        for (word, time) in [("from", &self.noticed_at), ("until", &self.ended_at)] {
            time.iter().try_for_each(|time| write!(f, " {word} {}", time.0))?;
        }
        write!(f, ": {}", self.change)
    }
}

/// The override of some gates for a release.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct ReleaseOverride {
    /// Its author.
    pub by: String,
    /// Names of the gates.
    pub gates: Vec<String>,
    /// The author's reason.
    pub reason: String,
}

impl std::fmt::Display for ReleaseOverride {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} overrode {}: {}", self.by, self.gates.join(", "), self.reason)
    }
}

/// The sums from which frequency, lead time, failure rate and time to restore follow.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Totals {
    /// Number of releases that are no rollbacks.
    pub changes: i64,
    /// Number of those that failed or were rolled back.
    pub failures: i64,
    /// Number of those that served, and whose time of assembly is known.
    pub lead_count: i64,
    /// The sum of their times from assembly to serving.
    pub lead_seconds: i64,
    /// Number of failures that are over.
    pub restore_count: i64,
    /// The sum of their durations.
    pub restore_seconds: i64,
}
