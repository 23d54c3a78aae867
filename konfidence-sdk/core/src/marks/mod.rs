//! The annotations through which domains instruct each other. Promotion and delivery obey those of policy, and never read a policy.
//!
//! ```text
//!   Namespace   guarded ─► a new Stage is closed before its mark arrives
//!   Stage       mark ────► promotions need a clearance, and activations an allowance
//!   promotion   gated, clearance ─► Stage: cleared ─► Stage: allowance, aborted ─► Stage: unproven, recalled
//! ```
//!
//! | annotation | on | written by | read by |
//! |---|---|---|---|
//! | `guarded` | Namespace | policy | promotion |
//! | `mark` | Stage | policy | promotion, delivery, application |
//! | `gated`, `automatic`, `require-source-rollout` | promotion | promotion | promotion, policy |
//! | `requested-by`, `reason`, `rollback` | promotion | users, promotion | policy, history, notification |
//! | `clearance` | promotion | policy | promotion, history |
//! | `cleared` | Stage | promotion | policy, delivery |
//! | `rolled-back` | Stage | promotion, git | promotion, policy, git |
//! | those of [`rollbacks`] | Stage, promotion | promotion | git, promotion, policy |
//! | `failed-vectors` | Stage | promotion | promotion, policy, application |
//! | `returned` | Stage | promotion | delivery, policy, history |
//! | `allowance` | Stage | policy | delivery, application, notification |
//! | `overtaken-allowance` | Stage | policy | git |
//! | `aborted` | Stage | users, policy, application | all |
//! | `accepted` | Stage | approvers; promotion removes it | application, policy, promotion |
//! | `drift-correction`, `rerun` | Stage | users; promotion writes `rerun` for a pusher | application |
//! | `unproven` | Stage | policy | promotion |
//! | `recalled` | Stage | policy, git, application | promotion, policy |
//! | those of [`apps`] | Stage, promotion | git, promotion | git, promotion, policy |
//! | those of [`holds`] | Stage, promotion | git, promotion | git, promotion, policy |
//! | [`version_history`] | Stage | git | git, promotion, policy |
//! | those of [`ledger`] | Stage | git, policy | git, history, notification, users |
//! | [`journal`] | Stage | policy, promotion, cluster | history, notification |
//! | `activated` | Stage in another cluster | cluster, promotion | promotion, policy, application |
//! | `taken-back` | Stage in another cluster | cluster | promotion, policy |
//! | `attended` | Stage in another cluster | policy | delivery |
//!
//! One that does not parse never opens anything: a mark and an abort count by their presence, and a clearance and an allowance by
//! their content.
#![cfg_attr(not(feature = "policy"), allow(dead_code))]

pub mod apps;
pub mod configuration;
pub mod failures;
pub mod holds;
pub mod incidents;
pub mod journal;
pub mod ledger;
pub mod outages;
pub mod remote;
pub mod rollbacks;
pub mod unknown;
pub mod version_history;

use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_types::cluster::CLUSTER;
use konfidence_types::extension::Extension;
use konfidence_types::history::{ApprovalComment, ReleaseOverride};
use konfidence_types::policy::PolicyTarget;
use konfidence_types::{GoDuration, Stage, VectorPromotion, annotation};
use kube::{Resource, ResourceExt};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::condition::foreign;

/// Maximum number of rolled back vectors that a Stage remembers.
pub const MAX_ROLLED_BACK: usize = 20;

/// Project's Namespace: the target of each policy, by its name (G3).
pub const GUARDED: Extension<BTreeMap<String, PolicyTarget>> = Extension::new("konfidence.cloud/guarded");
pub const MARK: Extension<Mark> = Extension::new("konfidence.cloud/mark");
pub const CLEARED: Extension<Cleared> = Extension::new("konfidence.cloud/cleared");
pub const ALLOWANCE: Extension<Allowance> = Extension::new("konfidence.cloud/allowance");
/// Stage: the same for a pull request that has stayed open although the Stage asks for a newer vector (V77).
pub const OVERTAKEN_ALLOWANCE: Extension<Allowance> = Extension::new("konfidence.cloud/overtaken-allowance");
pub const ABORTED: Extension<Abort> = Extension::new("konfidence.cloud/aborted");
pub const ACCEPTED: Extension<Acceptance> = Extension::new("konfidence.cloud/accepted");
/// Stage: the vectors that were rolled back, newest first.
pub const ROLLED_BACK: Extension<Vec<String>> = Extension::new("konfidence.cloud/rolled-back");
/// Stage: the vectors that were failing when a promotion replaced them, newest first. Git has its ledger instead (R110).
pub const FAILED_VECTORS: Extension<Vec<FailedVector>> = Extension::new("konfidence.cloud/failed-vectors");
/// Stage: after an abort it has been given its active vector again, which needs no second deployment (G52).
pub const RETURNED: Extension<bool> = Extension::new("konfidence.cloud/returned");
/// Stage: the vectors that have become active and have not passed their watch, newest first (G53).
pub const UNPROVEN: Extension<Vec<String>> = Extension::new("konfidence.cloud/unproven");
pub const RECALLED: Extension<Recall> = Extension::new("konfidence.cloud/recalled");

/// Promotion: it waits for a clearance.
pub const GATED: Extension<bool> = Extension::new("konfidence.cloud/gated");
pub const CLEARANCE: Extension<Clearance> = Extension::new("konfidence.cloud/clearance");
/// Promotion: why a user has asked for it.
pub const REASON: Extension<String> = Extension::new("konfidence.cloud/reason");
/// Promotion: the user who asked for it.
pub const REQUESTED_BY: Extension<String> = Extension::new("konfidence.cloud/requested-by");
/// Gated promotion: the controller has created it.
pub const AUTOMATIC: Extension<bool> = Extension::new("konfidence.cloud/automatic");
/// Promotion: it is a rollback, for this reason.
pub const ROLLBACK: Extension<String> = Extension::new("konfidence.cloud/rollback");
/// Promotion: its source has a rollout or a deployer, and has to activate the vector first (G47, R110). On a config it says so
/// before anything has reported on the source.
pub const REQUIRE_SOURCE_ROLLOUT: Extension<bool> = Extension::new("konfidence.cloud/require-source-rollout");

/// Access to these annotations on any object.
pub trait Marked: Resource + Sized {
    fn has<T>(&self, annotation: &Extension<T>) -> bool {
        self.annotations().contains_key(annotation.name())
    }

    /// Returns the value, if it is present and parses.
    fn value<T: Serialize + DeserializeOwned>(&self, annotation: &Extension<T>) -> Option<T> {
        annotation.read(self.meta())?.ok()
    }

    /// Sets or removes the value.
    fn put<T: Serialize + DeserializeOwned>(&mut self, annotation: &Extension<T>, value: Option<&T>) {
        match value {
            Some(value) => annotation.write(self.meta_mut(), value),
            None => _ = self.meta_mut().annotations.as_mut().map(|all| all.remove(annotation.name())),
        }
    }
}

impl<K: Resource> Marked for K {}

/// The policies of a Stage.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Mark {
    /// By name, the uid and the generation. Empty for one that is missing.
    pub policies: BTreeMap<String, String>,
    /// A hash of that list.
    pub digest: String,
    /// Whether one of them has steps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rollout: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_previous: Option<GoDuration>,
}

/// The permission for one promotion to start.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Clearance {
    pub digest: String,
    pub stage_uid: String,
    /// The first write of a vector voids every other clearance of the Stage.
    pub stage_generation: i64,
    pub until: Timestamp,
    /// Whether it is a rollback to a vector that the Stage has had.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rollback: bool,
    /// The users whose votes counted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub voters: Vec<String>,
    /// The comments of those votes, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub comments: Vec<ApprovalComment>,
    /// The overrides that it rests on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<ReleaseOverride>,
}

impl Clearance {
    /// Returns whether it was given for `stage` as that is now.
    pub fn is_for(&self, stage: &Stage) -> bool {
        ablate!(AnyClearanceMatches => return true);
        stage.value(&MARK).is_some_and(|mark| mark.digest == self.digest)
            && stage.metadata.uid.as_ref() == Some(&self.stage_uid)
            && stage.metadata.generation.unwrap_or(1) == self.stage_generation
    }

    pub fn has_expired(&self, now: Timestamp) -> bool {
        ablate!(ClearanceNeverExpires => return false);
        now >= self.until
    }
}

/// The promotion that last wrote a marked Stage. Admission demands that it changes with the vector (G9).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Cleared {
    /// Its uid.
    pub promotion: String,
    pub vector: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rollback: bool,
}

/// The traffic that one activation may take.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Allowance {
    /// Its uid. An update in place has users before it has an activation, so the vector id allows it to begin (D41).
    pub activation: String,
    /// The number of the step, from 1. `None`: it may take all traffic and become active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<i32>,
    /// In percent.
    pub traffic: i32,
    /// Whether any step shares the traffic between two vectors.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub splits: bool,
    /// Only before an application's update: whether a step has less than all traffic, which is impossible in place (D42).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub withholds: bool,
    /// Only before a commit to git: the promotion that has written the vector, if it lacks votes that a gate now asks for (V48).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lacks_votes: Option<String>,
    /// Since when an approver can continue the step. Only notifications read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval_since: Option<Timestamp>,
    /// The mark under which users' traffic may begin, and until when. Neither matters once it has begun (G24).
    pub digest: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}

impl Allowance {
    /// Returns whether the policies of `stage` let the vector with this id begin an update in place.
    ///
    /// Users arrive with that update, so windows and freezes count again (D41, V6).
    pub fn lets_begin(stage: &impl Resource, id: &str, now: Timestamp) -> bool {
        let mut allowances = [ALLOWANCE, OVERTAKEN_ALLOWANCE].into_iter().filter_map(|name| stage.value(&name));
        let is_allowed = stage.value(&MARK).is_some_and(|mark| {
            allowances.any(|allowance| {
                allowance.activation == id
                    && allowance.digest == mark.digest
                    && allowance.until.is_none_or(|until| now < until)
            })
        });
        is_allowed || !stage.has(&MARK)
    }
}

/// The end of a rollout. Its author is stored last, because admission compares the end of the text with the caller.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Abort {
    pub vector: String,
    pub reason: String,
    /// Empty for the controller.
    #[serde(rename = "who")]
    pub by: String,
}

impl Abort {
    /// Returns the abort of `vector` on `stage`.
    pub fn of(stage: &impl Resource, vector: &str) -> Option<Self> {
        let unreadable = |why: String| Self { vector: vector.into(), reason: why, by: String::new() };
        Some(ABORTED.read(stage.meta())?.unwrap_or_else(|why| unreadable(why.to_string())))
            .filter(|it| it.vector == vector)
    }
}

impl std::fmt::Display for Abort {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let by = if self.by.is_empty() { "" } else { " by " };
        write!(f, "the rollout was aborted{by}{}: {}", self.by, self.reason)
    }
}

/// An approver's consent to what one vector endangers (D73). Its author is stored last, as that of an [`Abort`] is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Acceptance {
    pub vector: String,
    /// The hash of the findings, or [`Acceptance::ADOPTION`].
    pub findings: String,
    #[serde(rename = "who")]
    pub by: String,
}

impl Acceptance {
    /// Stands for all that a first release takes from a running installation, as `push --skip-adoption-check` allows.
    pub const ADOPTION: &str = "adoption";
    /// Number of characters of a hash, which has lower-case letters and digits.
    pub const HASH_LENGTH: usize = 8;
    /// Precedes the hash in the reason of an abort whose findings can be accepted.
    pub const OPTION: &str = "--accept";
    /// What the journal and the history name in place of a gate.
    const GATE: &str = "impact";

    /// Returns the acceptance of the vector that `stage` asks for.
    pub fn of(stage: &Stage) -> Option<Self> {
        stage.value(&ACCEPTED).filter(|acceptance| acceptance.vector == stage.spec.vector)
    }

    /// Returns what its author has done, as the predicate of a sentence.
    pub fn deed(&self) -> String {
        if self.findings == Self::ADOPTION {
            "accepted what the adoption loses".into()
        } else {
            format!("accepted the findings {}", foreign(&self.findings))
        }
    }

    /// Returns its entry in the journal and the history. That is an override, because a reader of an earlier release
    /// discards the whole journal if it does not know one decision.
    pub fn as_override(&self) -> ReleaseOverride {
        let mut entry = ReleaseOverride::default();
        entry.by.clone_from(&self.by);
        entry.gates = vec![Self::GATE.into()];
        entry.reason = self.deed();
        entry
    }

    /// Returns whether `entry` stands for an acceptance.
    pub fn is_recorded_by(entry: &ReleaseOverride) -> bool {
        entry.gates == [Self::GATE]
    }
}

/// The failure of an active vector's watch, which has promotion take the Stage back (G54, V97).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Recall {
    /// The generation of the Stage that has failed.
    pub generation: i64,
    pub vector: String,
    /// The vector to go back to. `None`: the Stage has had no other, or going back may be unsafe.
    pub to: Option<String>,
    pub reason: String,
}

impl Recall {
    /// Returns the recall of the vector that `stage` asks for, or of the one that git has while a newer one waits.
    pub fn of(stage: &Stage) -> Option<Self> {
        let is_present =
            |vector: &String| *vector == stage.spec.vector || rollbacks::in_git(stage).as_ref() == Some(vector);
        stage.value(&RECALLED).filter(|it| it.generation == generation(stage) && is_present(&it.vector))
    }

    /// Returns whether `promotion` is the one that the controller has created for it.
    pub fn is_answered_by(&self, promotion: &VectorPromotion) -> bool {
        promotion.has(&ROLLBACK) && promotion.has(&AUTOMATIC) && self.to.as_ref() == Some(&promotion.spec.vector)
    }
}

pub fn generation(object: &impl Resource) -> i64 {
    object.meta().generation.unwrap_or(1)
}

/// Returns the generation from which the id of `vector` is made, which `stage` asks for. That is the Stage's own, unless it has
/// returned to its `active` vector and generation (G52).
pub fn wanted_generation(stage: &impl Resource, vector: &str, active: Option<(&str, i64)>) -> i64 {
    let returned = active.filter(|(active, _)| *active == vector && stage.has(&RETURNED));
    returned.map_or(generation(stage), |(_, earlier)| earlier.min(generation(stage)))
}

/// Returns the [`wanted_generation`] of `stage`.
pub fn wanted_generation_of(stage: &Stage) -> i64 {
    let active = stage.active();
    wanted_generation(stage, &stage.spec.vector, active.map(|it| (&*it.vector, it.stage_generation)))
}

/// Returns whether the vector that `stage` asks for is its active one. A vector that a Stage asks for anew is not, even if
/// it was active before, unless the Stage has returned to it after an abort.
pub fn is_active(stage: &Stage) -> bool {
    let active = stage.active();
    active.is_some_and(|it| it.vector == stage.spec.vector && it.stage_generation == wanted_generation_of(stage))
}

/// Returns whether `vector` has yet to pass its watch in `stage`, or never did. A list that does not parse holds every vector.
pub fn is_unproven(stage: &Stage, vector: &str) -> bool {
    UNPROVEN.read(&stage.metadata).is_some_and(|all| all.ok().is_none_or(|all| all.iter().any(|it| it == vector)))
}

fn in_place(stage: &Stage) -> Option<&konfidence_types::Condition> {
    let conditions = stage.status.as_ref().map_or(&[][..], |status| &status.conditions);
    konfidence_types::condition(conditions, konfidence_types::delivery::condition_type::IN_PLACE)
}

/// Returns whether `stage` reports that it has a pushed application (D40).
pub fn has_application(stage: &Stage) -> bool {
    in_place(stage).is_some()
}

/// Returns whether the vector that it asks for is updated in place.
pub fn is_in_place(stage: &Stage) -> bool {
    in_place(stage).is_some_and(|it| it.status == "True")
}

/// Returns whether a promotion has the source gate and that is not open yet (R70, G47).
pub fn awaits_source(promotion: &VectorPromotion) -> bool {
    let annotations = promotion.annotations();
    (annotations.contains_key(annotation::REQUIRE_SOURCE_ACTIVE) || promotion.has(&REQUIRE_SOURCE_ROLLOUT))
        && annotations.get(annotation::SOURCE_ACTIVE).is_none_or(String::is_empty)
}

/// Returns the vectors that a Stage has activated, newest first. An agent can write the status of its Stages, so for those the
/// hub's own record counts (L26).
pub fn vector_history(stage: &Stage) -> Vec<String> {
    if stage.has(&CLUSTER) {
        return remote::activated(stage, &stage.spec.vector, is_active(stage));
    }
    stage.status.as_ref().map(|status| status.vector_history.clone()).unwrap_or_default()
}

/// An entry of [`FAILED_VECTORS`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedVector {
    pub vector: String,
    pub cause: String,
    pub since: Timestamp,
}

impl FailedVector {
    pub fn of(stage: &impl Resource, vector: &str) -> Option<Self> {
        stage.value(&FAILED_VECTORS)?.into_iter().find(|failed| failed.vector == vector)
    }
}

pub fn is_rolled_back(stage: &Stage, vector: &str) -> bool {
    stage.value(&ROLLED_BACK).is_some_and(|vectors| vectors.iter().any(|it| it == vector))
}

/// Returns whether a Stage has rolled `vector` back, aborted it, or replaced it by one that it had before.
pub fn has_gone_back(stage: &Stage, vector: &str) -> bool {
    let activated = vector_history(stage);
    // A vector that a Stage only asks git for has replaced nothing yet.
    let present = rollbacks::in_git(stage).unwrap_or_else(|| stage.spec.vector.clone());
    let mut history: Vec<_> = [&present].into_iter().chain(&activated).collect();
    history.dedup();
    let (later, earlier) = history.split_at(history.iter().position(|it| *it == vector).unwrap_or(0));
    is_rolled_back(stage, vector)
        || remote::is_taken_back(stage, vector)
        || version_history::is_withdrawn(stage, vector)
        || Abort::of(stage, vector).is_some()
        || later.last().is_some_and(|next| earlier.contains(next))
}

/// Returns whether a Stage has gone back from `vector`, and has not been given it again since.
pub fn has_withdrawn(stage: &Stage, vector: &str) -> bool {
    stage.spec.vector != vector && has_gone_back(stage, vector)
}
