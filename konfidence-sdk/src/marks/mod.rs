//! The annotations through which the policy domain instructs promotion and delivery, which never read a policy.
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
//! | `rolled-back` | Stage | promotion | promotion, policy |
//! | `returned` | Stage | promotion | delivery, policy, history |
//! | `allowance` | Stage | policy | delivery, application, notification |
//! | `aborted` | Stage | users, policy, application | all |
//! | `unproven`, `recalled` | Stage | policy | promotion |
//! | [`journal`] | Stage | policy, promotion | history, notification |
//!
//! One that does not parse never opens anything: a mark and an abort count by their presence, and a clearance and an allowance by
//! their content.
#![cfg_attr(not(feature = "policy"), allow(dead_code))]

pub(crate) mod journal;

use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_types::extension::Extension;
use konfidence_types::history::ReleaseOverride;
use konfidence_types::policy::PolicyTarget;
use konfidence_types::{GoDuration, Stage, VectorPromotion, annotation};
use kube::{Resource, ResourceExt};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Project's Namespace: the target of each policy, by its name (G3).
pub(crate) const GUARDED: Extension<BTreeMap<String, PolicyTarget>> = Extension::new("konfidence.cloud/guarded");
pub(crate) const MARK: Extension<Mark> = Extension::new("konfidence.cloud/mark");
pub(crate) const CLEARED: Extension<Cleared> = Extension::new("konfidence.cloud/cleared");
pub(crate) const ALLOWANCE: Extension<Allowance> = Extension::new("konfidence.cloud/allowance");
pub(crate) const ABORTED: Extension<Abort> = Extension::new("konfidence.cloud/aborted");
/// Stage: the vectors that were rolled back, newest first.
pub(crate) const ROLLED_BACK: Extension<Vec<String>> = Extension::new("konfidence.cloud/rolled-back");
/// Stage: after an abort it has been given its active vector again, which needs no second deployment (G52).
pub(crate) const RETURNED: Extension<bool> = Extension::new("konfidence.cloud/returned");
/// Stage: the vectors that have become active and have not passed their watch, newest first (G53).
pub(crate) const UNPROVEN: Extension<Vec<String>> = Extension::new("konfidence.cloud/unproven");
pub(crate) const RECALLED: Extension<Recall> = Extension::new("konfidence.cloud/recalled");

/// Promotion: it waits for a clearance.
pub(crate) const GATED: Extension<bool> = Extension::new("konfidence.cloud/gated");
pub(crate) const CLEARANCE: Extension<Clearance> = Extension::new("konfidence.cloud/clearance");
/// Promotion: why a user has asked for it.
pub(crate) const REASON: Extension<String> = Extension::new("konfidence.cloud/reason");
/// Promotion: the user who asked for it.
pub(crate) const REQUESTED_BY: Extension<String> = Extension::new("konfidence.cloud/requested-by");
/// Gated promotion: the controller has created it.
pub(crate) const AUTOMATIC: Extension<bool> = Extension::new("konfidence.cloud/automatic");
/// Promotion: it is a rollback, for this reason.
pub(crate) const ROLLBACK: Extension<String> = Extension::new("konfidence.cloud/rollback");
/// Promotion: its source has a rollout, which the vector has to pass first (G47).
pub(crate) const REQUIRE_SOURCE_ROLLOUT: Extension<bool> = Extension::new("konfidence.cloud/require-source-rollout");

/// Access to these annotations on any object.
pub(crate) trait Marked: Resource + Sized {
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
pub(crate) struct Mark {
    /// By name, the uid and the generation. Empty for one that is missing.
    pub(crate) policies: BTreeMap<String, String>,
    /// A hash of that list.
    pub(crate) digest: String,
    /// Whether one of them has steps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rollout: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) keep_previous: Option<GoDuration>,
}

/// The permission for one promotion to start.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Clearance {
    pub(crate) digest: String,
    pub(crate) stage_uid: String,
    /// The first write of a vector voids every other clearance of the Stage.
    pub(crate) stage_generation: i64,
    pub(crate) until: Timestamp,
    /// Whether it is a rollback to a vector that the Stage has had.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rollback: bool,
    /// The users whose votes counted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) voters: Vec<String>,
    /// The overrides that it rests on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) overrides: Vec<ReleaseOverride>,
}

impl Clearance {
    /// Returns whether it was given for `stage` as that is now.
    pub(crate) fn is_for(&self, stage: &Stage) -> bool {
        ablate!(AnyClearanceMatches => return true);
        stage.value(&MARK).is_some_and(|mark| mark.digest == self.digest)
            && stage.metadata.uid.as_ref() == Some(&self.stage_uid)
            && stage.metadata.generation.unwrap_or(1) == self.stage_generation
    }

    pub(crate) fn has_expired(&self, now: Timestamp) -> bool {
        ablate!(ClearanceNeverExpires => return false);
        now >= self.until
    }
}

/// The promotion that last wrote a marked Stage. Admission demands that it changes with the vector (G9).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Cleared {
    /// Its uid.
    pub(crate) promotion: String,
    pub(crate) vector: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) created: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rollback: bool,
}

/// The traffic that one activation may take.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Allowance {
    /// Its uid. An update in place has users before it has an activation, so the vector id allows it to begin (D41).
    pub(crate) activation: String,
    /// The number of the step, from 1. `None`: it may take all traffic and become active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) step: Option<i32>,
    /// In percent.
    pub(crate) traffic: i32,
    /// Whether any step shares the traffic between two vectors.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) splits: bool,
    /// Since when an approver can continue the step. Only notifications read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) approval_since: Option<Timestamp>,
    /// The mark under which users' traffic may begin, and until when. Neither matters once it has begun (G24).
    pub(crate) digest: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) until: Option<Timestamp>,
}

/// The end of a rollout. Its author is stored last, because admission compares the end of the text with the caller.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Abort {
    pub(crate) vector: String,
    pub(crate) reason: String,
    /// Empty for the controller.
    #[serde(rename = "who")]
    pub(crate) by: String,
}

impl Abort {
    /// Returns the abort of `vector` on `stage`.
    pub(crate) fn of(stage: &impl Resource, vector: &str) -> Option<Self> {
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

/// The failure of an active vector's watch, which has promotion take the Stage back (G54).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Recall {
    /// The generation of the Stage that has failed.
    pub(crate) generation: i64,
    pub(crate) vector: String,
    /// The vector to go back to. `None`: the Stage has had no other.
    pub(crate) to: Option<String>,
    pub(crate) reason: String,
}

impl Recall {
    /// Returns the recall of the vector that `stage` asks for.
    pub(crate) fn of(stage: &Stage) -> Option<Self> {
        stage.value(&RECALLED).filter(|it| it.vector == stage.spec.vector && it.generation == generation(stage))
    }

    /// Returns whether `promotion` is the one that the controller has created for it.
    pub(crate) fn is_answered_by(&self, promotion: &VectorPromotion) -> bool {
        promotion.has(&ROLLBACK) && promotion.has(&AUTOMATIC) && self.to.as_ref() == Some(&promotion.spec.vector)
    }
}

pub(crate) fn generation(object: &impl Resource) -> i64 {
    object.meta().generation.unwrap_or(1)
}

/// Returns the generation from which the id of `vector` is made, which `stage` asks for. That is the Stage's own, unless it has
/// returned to its `active` vector and generation (G52).
pub(crate) fn wanted_generation(stage: &impl Resource, vector: &str, active: Option<(&str, i64)>) -> i64 {
    let returned = active.filter(|(active, _)| *active == vector && stage.has(&RETURNED));
    returned.map_or(generation(stage), |(_, earlier)| earlier.min(generation(stage)))
}

/// Returns the [`wanted_generation`] of `stage`.
pub(crate) fn wanted_generation_of(stage: &Stage) -> i64 {
    let active = stage.status.as_ref().and_then(|status| status.active.as_ref());
    wanted_generation(stage, &stage.spec.vector, active.map(|it| (&*it.vector, it.stage_generation)))
}

/// Returns whether the vector that `stage` asks for is its active one.
pub(crate) fn is_active(stage: &Stage) -> bool {
    let active = stage.status.as_ref().and_then(|status| status.active.as_ref());
    active.is_some_and(|it| it.vector == stage.spec.vector && it.stage_generation == wanted_generation_of(stage))
}

/// Returns whether `vector` has yet to pass its watch in `stage`, or never did. A list that does not parse holds every vector.
pub(crate) fn is_unproven(stage: &Stage, vector: &str) -> bool {
    UNPROVEN.read(&stage.metadata).is_some_and(|all| all.ok().is_none_or(|all| all.iter().any(|it| it == vector)))
}

/// Returns whether `stage` reports that it is updated in place (D40).
pub(crate) fn is_in_place(stage: &Stage) -> bool {
    let conditions = stage.status.as_ref().map_or(&[][..], |status| &status.conditions);
    konfidence_types::condition(conditions, konfidence_types::delivery::condition_type::IN_PLACE).is_some()
}

/// Returns whether a promotion has the source gate and that is not open yet (R70, G47).
pub(crate) fn awaits_source(promotion: &VectorPromotion) -> bool {
    let annotations = promotion.annotations();
    (annotations.contains_key(annotation::REQUIRE_SOURCE_ACTIVE) || promotion.has(&REQUIRE_SOURCE_ROLLOUT))
        && annotations.get(annotation::SOURCE_ACTIVE).is_none_or(String::is_empty)
}

/// Returns the vectors that a Stage has activated, newest first.
pub(crate) fn vector_history(stage: &Stage) -> &[String] {
    stage.status.as_ref().map_or(&[], |status| &status.vector_history)
}

pub(crate) fn is_rolled_back(stage: &Stage, vector: &str) -> bool {
    stage.value(&ROLLED_BACK).is_some_and(|vectors| vectors.iter().any(|it| it == vector))
}
