//! The annotations through which the policy domain instructs promotion and delivery, which never read a policy.
//!
//! ```text
//!   Namespace   guarded ─► a new Stage is closed before its mark arrives
//!   Stage       mark ────► promotions need a clearance, and activations an allowance
//!   promotion   gated, clearance ─► Stage: cleared ─► Stage: allowance, aborted
//! ```
//!
//! One that does not parse never opens anything: a mark and an abort count by their presence, and a clearance and an allowance by
//! their content.
#![cfg_attr(not(feature = "policy"), allow(dead_code))]

use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_types::extension::Extension;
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
    /// Since when the step needs an approver. Only notifications read it.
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
