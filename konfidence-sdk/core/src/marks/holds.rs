//! The annotations through which git and promotion ask a person about a version, before and after its promotion starts (V47).
//!
//! ```text
//!   git: Stage `held` ─► promotion: the vector is offered again ─► an approval ─► Stage: `promoted-by` ─► git commits
//! ```

use std::collections::BTreeSet;

use konfidence_types::annotation::PROMOTED_BY;
use konfidence_types::extension::Extension;
use konfidence_types::{Stage, VectorPromotion};
use kube::ResourceExt;
use serde::{Deserialize, Serialize};

use super::{Abort, Marked};
use crate::release::eligibility::Objection;

/// Promotion: what it was offered to replace, and what spoke against that.
pub const OFFER: Extension<Offer> = Extension::new("konfidence.cloud/offer");
/// Promotion by a person: the keys of the withdrawals of its versions that were known when they named it.
pub const KNOWN_WITHDRAWALS: Extension<BTreeSet<String>> = Extension::new("konfidence.cloud/known-withdrawals");
/// Promotion with an offer: it was rejected. A restore loses the status that says so.
pub const REJECTED: Extension<bool> = Extension::new("konfidence.cloud/rejected");
/// Stage: why the domain `git` does not commit its vector.
pub const HELD: Extension<Hold> = Extension::new("konfidence.cloud/held");

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Offer {
    /// The vector that git had.
    pub replaces: String,
    /// Why a person has to decide.
    #[serde(rename = "doubts", skip_serializing_if = "Vec::is_empty")]
    pub approval_reasons: Vec<String>,
    /// The keys of those reasons. `None`: an earlier release has made the offer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shown: Option<BTreeSet<String>>,
    /// The promotion whose vector is held, if this one offers that again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub renews: Option<String>,
}

impl Offer {
    pub fn new(replaces: &str, objections: &[Objection]) -> Self {
        Self {
            replaces: replaces.into(),
            approval_reasons: objections.iter().map(|objection| objection.text.clone()).collect(),
            shown: Some(objections.iter().filter_map(|objection| objection.key.clone()).collect()),
            renews: None,
        }
    }

    pub fn has_shown(&self, key: &str) -> bool {
        self.shown.as_ref().is_some_and(|keys| keys.contains(key))
    }

    /// Returns whether an approver of `other` would decide about the same. The wording of a cause may have changed.
    pub fn asks_the_same(&self, other: &Self) -> bool {
        self.replaces == other.replaces && self.shown == other.shown && self.renews == other.renews
    }
}

/// Returns whether `promotion` offers a vector again that its Stage asks for already.
pub fn is_renewal(promotion: &VectorPromotion) -> bool {
    promotion.value(&OFFER).is_some_and(|offer| offer.renews.is_some())
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Hold {
    pub vector: String,
    /// What an approver is asked. It renews the promotion that has written the vector.
    pub offer: Offer,
    /// The source that the stage has now, if the vector has come from another. Only this one can offer it again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_source: Option<String>,
}

/// Returns the promotion that has written the vector of `stage`, as `NAMESPACE/NAME`. It is empty if none has.
pub fn promoted_by(stage: &impl kube::Resource) -> &str {
    stage.annotations().get(PROMOTED_BY).map_or("", String::as_str)
}

impl Hold {
    /// Returns the hold of `stage`, unless it has got another promotion or an abort since.
    pub fn of(stage: &Stage) -> Option<Self> {
        stage.value(&HELD).filter(|hold| {
            hold.vector == stage.spec.vector
                && hold.offer.renews.as_deref() == Some(promoted_by(stage))
                && Abort::of(stage, &hold.vector).is_none()
        })
    }
}
