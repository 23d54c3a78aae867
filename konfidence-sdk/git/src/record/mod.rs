//! What is stored for a Stage, in the status of its DeploymentTarget.
//!
//! A Stage has up to two releases: the one that git has, and the one that is on its way there. `phase` has their states.

mod migrate;
mod phase;

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::marks::apps::Adoption;
use konfidence_sdk_core::marks::ledger::{Arrival, ForcedMerge, ReleaseCommit};
use konfidence_sdk_core::marks::version_history::VersionHistory;
use konfidence_sdk_core::release::eligibility::Consent;
use konfidence_types::delivery::DeploymentTarget;
pub(crate) use phase::{Aborted, Event, Phase};
use serde::{Deserialize, Serialize};

use crate::branches::Purpose;
use crate::fields::Values;
use crate::versions::ExactVersions;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Record {
    /// Counts the changes of `pending` and `committed`. A read of git from before the last one is not decided on.
    pub(crate) serial: u64,
    /// The versions of the vectors that the rules need, so that a revert needs no registry.
    pub(crate) versions: BTreeMap<String, ExactVersions>,
    /// The components that a vector has shown to be a chart or an artifact of Flux, and no image.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) charts: BTreeSet<String>,
    /// The version that git had for a component while the Stage's vector lacked it. A rollback to such a vector restores that.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) unversioned: ExactVersions,
    /// By `COMPONENT=TAG`, the page of the commit that the labels of an image in `versions` name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) sources: BTreeMap<String, String>,
    /// The adopted hotfixes, by component.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) hotfixes: BTreeMap<String, Hotfix>,
    /// The release that git was last seen to have.
    pub(crate) committed: Option<Release>,
    pub(crate) pending: Option<Pending>,
    pub(crate) edit: Option<Edit>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) held: Option<Held>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) images: crate::evidence::learning::Images,
    /// Whether a comment marks a field for another updater.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_updater: bool,
    /// The versions that git has had. `None`: the Stage's annotation has all that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) history: Option<VersionHistory>,
    /// The rejected promotion that has last aborted a held vector. It does not abort the retry as well.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rejected_offer: Option<String>,
    /// The Stage's open reverts and rollbacks whose record was lost (V84).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) leftovers: Vec<Leftover>,
}

/// An open pull request of the Stage that is not the pending one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Leftover {
    pub(crate) purpose: Purpose,
    pub(crate) branch: String,
    pub(crate) number: u64,
    pub(crate) link: String,
}

impl Record {
    /// Returns the stored record, which is empty if there is none yet.
    pub(crate) fn parse(deployment_target: &DeploymentTarget) -> serde_json::Result<Self> {
        let Some(stored) = deployment_target.status.as_ref().and_then(|status| status.git.as_ref()) else {
            return Ok(Self::default());
        };
        serde_json::from_value(migrate::to_phases(serde_json::from_str(stored)?))
    }

    /// Returns the same for a reader that only shows it. The Stage itself reports a record that does not parse.
    pub(crate) fn of(deployment_target: &DeploymentTarget) -> Self {
        Self::parse(deployment_target).unwrap_or_default()
    }

    /// Returns the values that git was last seen to have.
    pub(crate) fn present_values(&self) -> Option<&Values> {
        self.edit.as_ref().map(|edit| &edit.values).or(self.committed.as_ref().map(|release| &release.values))
    }
}

/// One change of a stage's fields.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent, and stored under these names")]
pub(crate) struct Release {
    /// The name of its VectorDeployment.
    pub(crate) id: String,
    pub(crate) vector: String,
    pub(crate) phase: Phase,
    pub(crate) values: Values,
    /// The values that it has taken the place of.
    pub(crate) replaced: Values,
    /// The components whose workloads have to get another version.
    pub(crate) changed: BTreeSet<String>,
    /// Those of them that need evidence even if no workload is found that uses them.
    pub(crate) required: BTreeSet<String>,
    /// Whether it is a revert or a rollback. Those do not wait for a hook to run again.
    pub(crate) goes_back: bool,
    /// If it is a rollback: the vector that it leaves, which counts as rolled back once git has this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) left: Option<String>,
    /// A commit that has the values, if one is known.
    pub(crate) commit: Option<String>,
    /// The page of its commit or pull request. `None`: git had the values already.
    pub(crate) link: Option<String>,
    pub(crate) baseline: Baseline,
    /// The observed objects that have fetched a revision with the values.
    pub(crate) fetched_by: BTreeSet<String>,
    /// The components that were seen at their version, each with the workloads that had it.
    pub(crate) seen_in: BTreeMap<String, BTreeSet<String>>,
    /// The same for each cluster, if the stage has several.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) seen_by_cluster: BTreeMap<String, BTreeMap<String, BTreeSet<String>>>,
    /// Whether it is an app's adoption of another writer's commit.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_adopted: bool,
    /// Whether a person has added something to its pull request.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_amended: bool,
    /// Whether a person has marked its pull request as a draft, and so keeps it from being merged automatically.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_draft: bool,
    /// The components whose version no pod has run, because their workloads are scaled to zero.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) without_pods: BTreeSet<String>,
    /// What its commit and its Stage say besides.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) note: Option<String>,
    pub(crate) timers: Timers,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) arrival: Option<Arrival>,
    /// The commit that has brought it to the branch, with its pull request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) brought_by: Option<ReleaseCommit>,
    /// Its merge, if its pull request was held at the time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) forced: Option<ForcedMerge>,
    /// What Konfidence has written and may take back. An adoption has that of the release before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) own: Option<Box<OwnChange>>,
    /// Whether it reverts only Konfidence's own fields. Git then has a vector that is new, like another writer's (V100).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_partial: bool,
}

/// The fields that a promotion has written, and what their watch has seen (V97).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct OwnChange {
    /// The values that those fields had before.
    pub(crate) previous: Values,
    /// How long the watch lasts after the activation.
    pub(crate) watch: SignedDuration,
    /// Its end, if the release was active before an adoption took its place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) watch_ends: Option<Timestamp>,
    /// The Jobs that were seen, each with whether it had a new image. Appliers delete the Jobs of hooks.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) jobs: BTreeMap<String, bool>,
    /// If it changes a chart: what the appliers had before, provided that they keep lists (V101).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) inventory: Option<Inventory>,
    /// Whether that chart has failed, and has changed nothing that keeps data.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_chart_harmless: bool,
    /// What follows from its failure, where an abort cannot say that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) outcome: Option<Outcome>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// It is to be reverted, because of this failure.
    Revert(String),
    /// It stays in spite of a failure, for this reason.
    Keep(String),
}

/// What the appliers of a stage list.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Inventory {
    /// As `KIND NAMESPACE/NAME`.
    pub(crate) resources: BTreeSet<String>,
    /// The generation of each StatefulSet, and each image of a database.
    pub(crate) stores: BTreeSet<String>,
}

impl Release {
    /// Returns the failure for which Konfidence's own fields are to be reverted without an abort.
    pub(crate) fn late_failure(&self) -> Option<&String> {
        if let Outcome::Revert(reason) = self.own.as_ref()?.outcome.as_ref()? { Some(reason) } else { None }
    }

    /// Returns the release after `event`. `None`: it has ended.
    pub(crate) fn after(self, event: Event) -> Option<Self> {
        let phase = self.phase.after(event)?;
        // Each phase gets its whole timeout, also after a retry.
        let timers = if phase == self.phase { self.timers } else { Timers::default() };
        Some(Self { phase, timers, ..self })
    }
}

/// What the cluster showed before a release's values reached the branch, and what is therefore not that release's fault (V14).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Baseline {
    /// By observed object.
    pub(crate) objects: BTreeMap<String, Before>,
    /// The workloads that had failing pods.
    pub(crate) unhealthy: BTreeSet<String>,
    /// The templates of all pods.
    pub(crate) templates: BTreeSet<String>,
    /// The templates of the pods of the last release that ran.
    pub(crate) proven_templates: BTreeSet<String>,
    /// The last commit that is known to have run. A failure names the commits of others after it.
    pub(crate) revision: Option<String>,
}

/// The part of a [`Baseline`] that is about one observed object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Before {
    /// What identifies its last sync or upgrade.
    pub(crate) attempt: String,
    pub(crate) health: Health,
    /// Whether Argo CD could not compare it with git.
    pub(crate) had_comparison_error: bool,
}

/// The health of an observed object, from the best to the worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Health {
    #[default]
    Healthy,
    Progressing,
    Degraded,
}

/// The times that a release's phase has measured. They change only when its verdict does, so a poll costs no write.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Timers {
    pub(crate) entered: Option<Timestamp>,
    /// The time that counts against the timeout, without that since `working_since`.
    pub(crate) worked: SignedDuration,
    pub(crate) working_since: Option<Timestamp>,
    /// The start of a trouble. Short moments of health do not end it.
    pub(crate) trouble_since: Option<Timestamp>,
    pub(crate) calm_since: Option<Timestamp>,
    /// When an applier that is stuck was last nudged.
    pub(crate) nudged: Option<Timestamp>,
}

/// A release that may or may not have reached the branch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(Default))]
#[serde(rename_all = "camelCase")]
pub(crate) struct Pending {
    pub(crate) release: Release,
    /// The URL and the branch for which it was decided.
    pub(crate) repository: Option<(String, String)>,
    /// The head on which it was decided.
    pub(crate) parent: String,
    pub(crate) message: String,
    /// The evidence for its pull request, as Markdown.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) description: String,
    /// The branch of its pull request, which no other attempt uses.
    pub(crate) branch: String,
    pub(crate) number: Option<u64>,
    /// The commit that was pushed to that branch.
    pub(crate) head: Option<String>,
    /// With `autoMerge`: the present head of its pull request, and when that was first seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) head_seen: Option<(String, Timestamp)>,
    /// The generation in which the Stage has asked for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) generation: Option<i64>,
    /// What people have decided about it. Its pull request may stay open after the Stage has got another promotion.
    #[serde(default)]
    pub(crate) consent: Consent,
}

/// Values in git that another writer has set (V8).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Edit {
    pub(crate) values: Values,
    /// The Stage's last `resume` when they were first seen. Only a later one overwrites them.
    pub(crate) resumed: Option<String>,
    /// What an app adopts for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) adoption: Option<Adoption>,
}

/// A version that a person has committed, and that the Stage has adopted (V22).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Hotfix {
    pub(crate) version: String,
    /// The versions that lack the fix: those that the Stage and its source had at the time.
    pub(crate) replaces: BTreeSet<String>,
}

/// A commit that a guard holds until a person consents.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Held {
    /// The name of its VectorDeployment.
    pub(crate) id: String,
    /// The Stage's last `resume` when it was first held. Only a later one is a consent.
    pub(crate) resumed: Option<String>,
}
