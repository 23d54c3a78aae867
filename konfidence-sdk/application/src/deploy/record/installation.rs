//! What the `HelmRelease` or the `Kustomization` of the application is to have.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::deployer::COPY_LABEL;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::format::layout::Labels;

/// The value of the copy's label on what runs in place.
pub(in crate::deploy) const IN_PLACE: &str = "in-place";

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(in crate::deploy) struct Installed {
    pub(in crate::deploy) id: String,
    pub(in crate::deploy) attempt: u32,
    pub(in crate::deploy) way: Way,
    pub(in crate::deploy) supervision: Supervision,
    /// The uid and the generation of Flux's object at which the workloads have become ready.
    pub(in crate::deploy) ready_at: Option<String>,
    /// The workloads whose pods each Service should have, by its name.
    #[serde(default)]
    pub(in crate::deploy) backends: BTreeMap<String, BTreeSet<String>>,
    #[serde(default)]
    pub(in crate::deploy) adjustments: Adjustments,
    #[serde(default)]
    pub(in crate::deploy) precautions: Precautions,
    /// Whether a rollback has asked for it, so that it stays also if it fails (D280).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::deploy) is_rollback: bool,
    /// How often a user has had it applied again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::deploy) repeats: Option<u32>,
}

/// How a vector comes to be installed.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::deploy) enum Way {
    /// There is no active vector that it could return to.
    First,
    /// It is new here, and follows the active vector.
    Forward,
    /// It has run here before, so its hooks do not run again.
    Again,
    /// It is the active vector, and another one has failed.
    Return,
    /// It was installed already, and only its adjustments have changed.
    Adjust,
}

/// Who waits for the pods of an installation (D164).
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all_fields = "camelCase")]
pub(in crate::deploy) enum Supervision {
    Konfidence,
    /// The deployer cannot read the live objects.
    Flux,
    /// A record of format 1 has it. Flux waits, and its object has to stay the same, or Helm would upgrade and run hooks.
    Inherited {
        was_retried: bool,
    },
}

/// What is changed in the part that exists once, so that its Services reach one version (D55, D58).
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(in crate::deploy) struct Adjustments {
    /// Whether the objects of the vector's copy are left out.
    pub(in crate::deploy) is_split: bool,
    /// The workloads whose pods have the value `in-place`, as `KIND NAME`.
    pub(in crate::deploy) labelled: BTreeSet<String>,
    /// By the name of the Service.
    pub(in crate::deploy) selectors: BTreeMap<String, Labels>,
    /// The minimum of an autoscaler whose Deployment has come back from a copy, by the name of the Deployment.
    pub(in crate::deploy) floors: BTreeMap<String, i32>,
    /// Whether the HTTPRoutes that the stage's route replaces are left out.
    pub(in crate::deploy) is_routed: bool,
}

/// How an installation differs from its vector, so that it costs no data and takes nothing foreign (D77, D90, D91, D160).
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(in crate::deploy) struct Precautions {
    /// The objects that are left out, so that they stay as they run, as `KIND NAME`.
    pub(in crate::deploy) left_out: BTreeSet<String>,
    /// Those of them that have another owner now.
    pub(in crate::deploy) foreign: BTreeSet<String>,
    /// The stores that stay at a later vector.
    pub(in crate::deploy) held: BTreeSet<String>,
    /// The hash with which each of those runs that is an operator's database.
    pub(in crate::deploy) operated: BTreeMap<String, String>,
    pub(in crate::deploy) fields: Vec<KeptField>,
    /// The images that have last run on the data of each database, by its title and their containers' names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(in crate::deploy) last_run: BTreeMap<String, BTreeMap<String, String>>,
    /// The workloads whose account has to be cleared, because the vector before has named one and this one does not.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(in crate::deploy) lose_account: BTreeSet<String>,
    /// Whether a store or a claim changes. Helm's own rollback would then take back what has to stay.
    pub(in crate::deploy) is_delicate: bool,
}

/// An image or a size that a database has in place of that of the vector.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(deny_unknown_fields)]
pub(in crate::deploy) struct KeptField {
    /// As `KIND NAME`.
    pub(in crate::deploy) store: String,
    pub(in crate::deploy) pointer: String,
    #[serde(alias = "image")]
    pub(in crate::deploy) value: Value,
}

impl Installed {
    pub(in crate::deploy) fn is_ready(&self) -> bool {
        self.ready_at.is_some()
    }

    pub(in crate::deploy) fn is_observed(&self) -> bool {
        self.supervision == Supervision::Konfidence
    }

    pub(in crate::deploy) fn is_inherited(&self) -> bool {
        matches!(self.supervision, Supervision::Inherited { .. })
    }

    /// Returns what tells this installation from every other, on the hooks that wait for it.
    pub(in crate::deploy) fn name(&self) -> String {
        format!("{}/{}", self.id, self.attempt)
    }

    /// Has Flux apply it once more.
    pub(in crate::deploy) fn repeat(&mut self) {
        *self.repeats.get_or_insert_default() += 1;
    }

    /// Has Flux apply the same vector again, with other adjustments.
    pub(in crate::deploy) fn adjust(&mut self, adjustments: Adjustments) {
        self.adjustments = adjustments;
        self.way = Way::Adjust;
        self.ready_at = None;
    }
}

impl Way {
    pub(in crate::deploy) fn goes_back(self) -> bool {
        matches!(self, Self::Again | Self::Return)
    }

    /// Returns whether the vector's hooks and Jobs run.
    pub(in crate::deploy) fn is_new(self) -> bool {
        matches!(self, Self::First | Self::Forward)
    }
}

impl Adjustments {
    /// Returns whether a Service leads to the copy with this id.
    pub(in crate::deploy) fn selects(&self, id: &str) -> bool {
        self.selectors.values().any(|selector| selector.get(COPY_LABEL).is_some_and(|value| value == id))
    }
}
