//! What a Stage that is released through git shows about its vectors, to people and to the stages after it (V40, V41, V46).
//!
//! It is on the Stage so that a reader needs neither a registry, nor the repository, nor a further permission.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use konfidence_types::Stage;
use konfidence_types::extension::Extension;
use konfidence_types::policy::{Outcome, Rollout};
use kube::{Resource, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::configuration::Comparison;
use super::failures::{DroppedStore, FailedVersion};
use super::outages::Outage;
use super::{Abort, Marked, wanted_generation_of};
use crate::release::ids::vector_id;
use crate::release::versions::{Versions, committed_changes};

/// Stage: written by the domain `git`.
pub const LEDGER: Extension<Ledger> = Extension::new("konfidence.cloud/versions");
/// Stage: the checks that its last vectors have passed, newest first. Policy writes it.
pub const PASSED: Extension<Vec<(String, BTreeSet<String>)>> = Extension::new("konfidence.cloud/passed");

/// Maximum number of vectors in each of the two.
pub const MAX_ENTRIES: usize = 12;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent, and stored under these names")]
pub struct Ledger {
    /// The vectors that git has had, newest first and each once.
    pub entries: Vec<Entry>,
    /// What git has, unless the name of the first entry says that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub in_git: Option<Versions>,
    /// With `components`: the vector that another writer has changed in git, until a person adopts or overwrites that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub edited: Option<String>,
    /// The pull request that has stayed open although the Stage asks for a newer vector (V35).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overtaken: Option<Overtaken>,
    /// Whether the vector that the Stage asks for waits for a rollback, here or in an earlier stage (V76).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_rollback: bool,
    /// Whether that vector waits until it has run long enough in the source (V96).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_source: bool,
    /// Whether that vector waits for a gate that has closed since its promotion.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_gates: bool,
    /// Whether the stage has a `soak`, which replaces that wait.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_soak: bool,
    /// The versions that have failed here or were rolled back, newest first. They outlast their entries (V98).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<FailedVersion>,
    /// A copy of those failures of other stages that hold a version here.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed_elsewhere: Vec<FailedVersion>,
    /// Each PVC and StatefulSet that the appliers list, and when one has just left those lists (V101).
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub stores: BTreeMap<String, Option<Timestamp>>,
    /// Those that have left together with a new version, newest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<DroppedStore>,
    /// When the first entry was seen to come into git. `None`: git had it at the set-up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub committed_at: Option<Timestamp>,
    /// With `requireRunningPod`: whether no pod runs the first entry now, so that no soak counts (V49).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_scaled_to_zero: bool,
    /// When that has last ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scaled_up_at: Option<Timestamp>,
    /// The merge that has brought the first entry, if its pull request was held (V54). Policy enters it into the journal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forced: Option<ForcedMerge>,
    /// The last time that the repository could not be read or written (V81).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage: Option<Outage>,
    /// Whether the pull request of a revert waits for its merge (V82).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub proposes_revert: bool,
    /// The open pull request that nothing holds, and that lacks only its merge (V124).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub awaited_merge: Option<AwaitedMerge>,
    /// The repository and the end of its token, once that is near (V83).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token_expiry: Option<(String, Timestamp)>,
    /// The other cluster whose token ends first, and that end, once it is near (V118).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grant_expiry: Option<(String, Timestamp)>,
    /// What marks the branches of the Stage's pull requests. It stays the same through a restore (V84).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<String>,
    /// The pages of its open reverts and rollbacks whose record was lost.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub leftovers: Vec<String>,
    /// The versions of the assembled vectors among the entries, and of the one that the Stage asks for.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub assembled: BTreeMap<String, Versions>,
    /// The components that have a person's version.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub hotfixes: BTreeSet<String>,
    /// The image of each component that is known to keep data.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub databases: BTreeMap<String, String>,
    /// The app's template of a link to the changes of its source code.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changes_url: Option<String>,
    /// By `COMPONENT=TAG`, the page of the commit that the image's labels name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sources: BTreeMap<String, String>,
    /// The configuration that came with the source's newer versions. `None`: there are none, or they were not compared yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub configuration: Option<Comparison>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Entry {
    pub vector: String,
    /// `None`: the commits could not be read, or git had it at the set-up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub arrival: Option<Arrival>,
    /// The commit that has brought it most recently. Unlike `arrival`, a rollback or a retry replaces this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_commit: Option<ReleaseCommit>,
    /// From its activation until git got the next vector.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub active: Option<(Timestamp, Timestamp)>,
    /// If it was failing when it was last observed: the components in the failing workloads, as far as those are known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing: Option<BTreeSet<String>>,
    /// If its own pods or its sync were failing when it was last observed. That holds it in the next stage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// When it last stopped failing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovered: Option<Timestamp>,
    /// The components whose workloads have had no pod of this version, because they are scaled to zero.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub without_pods: BTreeSet<String>,
    /// With `requireRunningPod`: when each component that was among those has got its first pod. `None`: it has had none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub first_pods: BTreeMap<String, Option<Timestamp>>,
    /// Why none of the observed objects can show whether it runs. Only an approval then lets it into the next stage (V79).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unconfirmable: Option<String>,
    /// By component, the first digits of the digest that its pods have had, unless its version names one.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub digests: BTreeMap<String, String>,
    /// What [`Ledger::hotfixes`] was with it, for a rollback to it.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub hotfixes: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Overtaken {
    /// The id of its vector.
    pub id: String,
    pub vector: String,
    /// If it is a rollback: the vector that it leaves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left: Option<String>,
}

/// A pull request of ours that waits for its merge.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AwaitedMerge {
    pub link: String,
    pub vector: String,
    /// Whether it is a revert or a rollback.
    pub goes_back: bool,
    /// From when it needs a person. With `autoMerge`, that is when the merge is overdue.
    pub due: Timestamp,
}

/// How a release has reached the branch, for the history (V126).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReleaseCommit {
    /// The generation in which the Stage asked for the vector.
    pub generation: i64,
    /// Empty: the log has not shown the commit.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub id: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub pull_request: String,
    /// The account on the git host.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub merged_by: String,
}

/// The merge of one of our pull requests whose status was closed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ForcedMerge {
    /// The generation in which the Stage asked for the vector.
    pub generation: i64,
    pub vector: String,
    /// The account on the git host. `None`: the host has not named one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// What held it.
    pub hold: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Failure {
    pub since: Timestamp,
    /// What was seen first.
    pub cause: String,
}

/// How versions have come into a stage's files.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Arrival {
    /// The commit that has set the versions, and then some of those that have changed `config`.
    pub commits: Vec<Commit>,
    /// The stage's own files in which something else has changed since its previous versions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub config: Vec<String>,
}

/// A commit in the team's repository. Nothing has verified its texts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
#[schemars(rename = "StageCommit")]
pub struct Commit {
    /// The first digits of its id.
    pub id: String,
    /// The name of its author.
    pub author: String,
    /// The beginning of its message.
    pub subject: String,
    /// Its page, if the repository has an HTTPS URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}

impl Ledger {
    /// Returns that of `stage`. It is empty for a Stage that is not released through git.
    pub fn of(stage: &impl Resource) -> Self {
        stage.value(&LEDGER).unwrap_or_default()
    }

    /// Returns the versions that git has.
    pub fn present(&self) -> Option<Versions> {
        self.in_git.clone().or_else(|| self.versions(&self.entries.first()?.vector))
    }

    pub fn versions(&self, vector: &str) -> Option<Versions> {
        Versions::in_name(vector).or_else(|| self.assembled.get(vector).cloned())
    }

    pub fn entry(&self, vector: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.vector == vector)
    }

    /// Returns all failures that hold a version in this stage, as they were last recorded.
    pub fn holding_failures(&self) -> impl Iterator<Item = &FailedVersion> {
        self.failures.iter().chain(&self.failed_elsewhere)
    }

    /// Names a vector by the versions in which it differs from what git has, or had just before it.
    pub fn name(&self, vector: &str) -> Option<String> {
        let own = self.versions(vector)?;
        let other =
            self.entries.iter().find(|entry| entry.vector != vector).and_then(|entry| self.versions(&entry.vector));
        let changes = committed_changes(&other.unwrap_or_default(), &own);
        let differing = changes.iter().filter_map(|change| Some((&change.component, change.to.as_ref()?)));
        Some(if changes.is_empty() { own } else { differing.collect() }.to_string())
    }
}

/// Name of the annotation in which policy keeps the progress of a Stage's rollout.
pub(crate) const ROLLOUT_PROGRESS: &str = "konfidence.cloud/rollout";

/// The part of that annotation which other domains read.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Progress {
    #[serde(default)]
    id: String,
    #[serde(default)]
    activation: String,
    rollout: Rollout,
    /// From 1. It is 0 during the deployment, and beyond the steps during the watch.
    step: usize,
    entered: Option<Timestamp>,
    has_ended: bool,
    #[serde(default)]
    is_watched: bool,
    #[serde(default)]
    readings: Vec<Reading>,
}

#[derive(Serialize, Deserialize)]
struct Reading {
    name: String,
    outcome: Outcome,
}

const PROGRESS: Extension<Progress> = Extension::new(ROLLOUT_PROGRESS);

/// The checks of a vector whose pods run, and which is not active yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunningChecks {
    /// What identifies the current step of this attempt.
    pub attempt: String,
    /// When that step began. `None` while a gate or a pause holds it.
    pub since: Option<Timestamp>,
    /// The checks `reported` of that step that have not passed. A report for them is accepted now.
    pub awaited_reports: Vec<String>,
}

/// Returns the checks of the vector that `stage` asks for, once its pods run and until its steps have ended.
pub fn running_checks(stage: &Stage) -> Option<RunningChecks> {
    let progress = stage.value(&PROGRESS).filter(|it| !it.has_ended && !it.is_watched)?;
    let id = vector_id(&stage.name_any(), &stage.spec.vector, wanted_generation_of(stage));
    // Policy stores a reading only once delivery has programmed the step, and from then on it accepts a report.
    let has_begun = progress.step > 1 || !progress.readings.is_empty();
    if progress.id != id || !has_begun || Abort::of(stage, &stage.spec.vector).is_some() {
        return None;
    }
    let is_reported = |name: &str| progress.rollout.checks.iter().any(|it| it.name == name && it.reported.is_some());
    let awaited = progress.readings.iter().filter(|it| it.outcome != Outcome::Passed && is_reported(&it.name));
    Some(RunningChecks {
        attempt: format!("{}/{}", progress.activation, progress.step),
        since: progress.entered,
        awaited_reports: awaited.map(|reading| reading.name.clone()).collect(),
    })
}

/// Returns the names of the checks that the vector which `stage` asks for has yet to pass (V125).
pub fn pending_checks(stage: &Stage) -> BTreeSet<String> {
    let Some(Progress { rollout, step, has_ended: false, .. }) = stage.value(&PROGRESS) else { return BTreeSet::new() };
    let of_steps = rollout.steps.into_iter().skip(step.saturating_sub(1)).flat_map(|step| step.checks);
    of_steps.chain(rollout.watch.into_iter().flat_map(|watch| watch.checks)).collect()
}

/// Notes that the vector of a Stage has passed `checks`, if the Stage is released through git.
pub fn note_passed(stage: &mut Stage, checks: impl IntoIterator<Item = String>) {
    let mut passed = BTreeSet::from_iter(checks);
    if passed.is_empty() || !stage.has(&LEDGER) {
        return;
    }
    let mut all = stage.value(&PASSED).unwrap_or_default();
    passed.extend(all.extract_if(.., |(vector, _)| *vector == stage.spec.vector).flat_map(|(_, earlier)| earlier));
    all.insert(0, (stage.spec.vector.clone(), passed));
    all.truncate(MAX_ENTRIES);
    stage.put(&PASSED, Some(&all));
}
