//! What people have decided about a promotion, and what they had been shown by then (V25, V47).

use std::collections::BTreeSet;

use jiff::Timestamp;
use konfidence_types::policy::Approvals;
use konfidence_types::{Stage, VectorPromotion, annotation, condition, condition_type};
use kube::ResourceExt;
use serde::{Deserialize, Serialize};

use crate::marks::apps::ADOPTED;
use crate::marks::holds::{KNOWN_WITHDRAWALS, OFFER};
use crate::marks::rollbacks::in_git;
use crate::marks::{AUTOMATIC, Marked, REASON, REQUESTED_BY};
use crate::release::versions::{Change, split_vector, tag};

/// The condition whose message is the comment of an approval, and nothing else.
pub(crate) const COMMENTED: &str = "Commented";

/// Who wants a vector in a stage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    /// A flow has promoted it.
    #[default]
    Flow,
    /// A person has named it, with `konfidence promote`.
    Person,
    /// It is a revert or a rollback, which only the gates can hold.
    Return,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Consent {
    pub origin: Origin,
    /// The Landscape from which it was offered. `None`: it comes from a template, or no promotion has written it.
    pub source: Option<String>,
    /// Whether a promotion has written it that no person has approved.
    pub lacks_approval: bool,
    /// When a person approved it, or else named it.
    pub decided_at: Option<Timestamp>,
    /// Whether that person's comment names its version.
    pub names_version: bool,
    /// The beginning of that comment.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub comment: String,
    /// The vector that it was shown to replace.
    pub replaces: Option<String>,
    /// The keys of the objections that were shown. `None`: an earlier release, which had no keys, has offered it.
    pub shown: Option<BTreeSet<String>>,
}

/// Returns whether a person has named the vector of `promotion`.
pub fn is_by_hand(promotion: &VectorPromotion) -> bool {
    !promotion.has(&AUTOMATIC) && promotion.has(&REQUESTED_BY)
        || promotion.annotations().contains_key(annotation::OVERRULES)
}

/// Returns whether `gate` needs votes for `promotion` to `stage`, or with `None` for a change without a promotion (G82, G83).
pub fn asks_for_votes(gate: &Approvals, promotion: Option<&VectorPromotion>, stage: &Stage, is_rollback: bool) -> bool {
    let changes_nothing = |promotion: &VectorPromotion| {
        is_automatic(promotion)
            && !promotion.has(&ADOPTED)
            && in_git(stage).is_some_and(|present| present == promotion.spec.vector)
    };
    if gate.exclusive && (is_rollback || promotion.is_some_and(changes_nothing)) {
        return false;
    }
    !(gate.except_automatic && promotion.is_none_or(is_automatic))
}

/// Returns whether no person has decided on `promotion`, and none has to. Only the controllers can set these annotations.
fn is_automatic(promotion: &VectorPromotion) -> bool {
    (promotion.has(&AUTOMATIC) || promotion.has(&OFFER) || promotion.has(&ADOPTED))
        && !is_by_hand(promotion)
        && !promotion.spec.require_approval
        && !promotion.annotations().contains_key(annotation::REQUIRES_APPROVAL)
        && promotion.status.as_ref().is_none_or(|status| status.approval.is_none())
}

impl Consent {
    /// Returns that of a vector about which nobody has decided yet.
    pub(super) fn none(origin: Origin) -> Self {
        Self { origin, ..Self::default() }
    }

    /// A promotion cannot vouch for being a rollback, so the origin is never [`Origin::Return`].
    pub fn of(promotion: &VectorPromotion) -> Self {
        let is_by_hand = is_by_hand(promotion);
        let approved_at = promotion.status.as_ref().and_then(|status| Some(status.approval.as_ref()?.approved_at.0));
        let named_at = promotion.creation_timestamp().filter(|_| is_by_hand).map(|time| time.0);
        let offer = promotion.value(&OFFER);
        let reason = promotion.value(&REASON).filter(|_| is_by_hand);
        let comment = Vec::from_iter(comment_of(promotion).into_iter().chain(reason.as_deref())).join(" ");
        Self {
            origin: if is_by_hand { Origin::Person } else { Origin::Flow },
            source: promotion.spec.source.landscape.clone(),
            lacks_approval: !promotion.status.as_ref().is_some_and(is_approved),
            decided_at: approved_at.or(named_at),
            names_version: names(&comment, version_of(&promotion.spec.vector)),
            comment: format!("{comment:.1000}"),
            replaces: offer.as_ref().map(|offer| offer.replaces.clone()),
            shown: offer.map_or_else(|| Some(promotion.value(&KNOWN_WITHDRAWALS).unwrap_or_default()), |it| it.shown),
        }
    }

    /// Returns whether a person has decided on it at all.
    pub(super) fn is_given(&self) -> bool {
        self.decided_at.is_some()
    }

    pub(crate) fn is_by_hand(&self) -> bool {
        self.origin == Origin::Person
    }

    /// Returns whether a person has named the version after its failure, which began at `since` (V98, R110).
    pub fn accepts_failure(&self, since: Option<Timestamp>) -> bool {
        self.names_version && self.covers_state(super::FAILING, since)
    }

    /// Returns whether the comment names the vector, or the tag of each of these `changes`, as one does for a fix (V96).
    pub fn skips_wait(&self, changes: &[Change]) -> bool {
        let is_named = |Change { component, to, .. }: &Change| {
            let tag = to.as_deref().map_or("", tag);
            !tag.is_empty() && (names(&self.comment, tag) || names(&self.comment, &format!("{component}={tag}")))
        };
        self.names_version || (!changes.is_empty() && changes.iter().all(is_named))
    }

    /// Returns whether a person has decided on it after they were shown the objection with this key.
    pub(super) fn covers(&self, key: &str) -> bool {
        self.is_given() && self.shown.as_ref().is_some_and(|shown| shown.contains(key))
    }

    /// Returns whether a person has decided on it during a state that began at `since`. Without that time, the key decides.
    pub(super) fn covers_state(&self, key: &str, since: Option<Timestamp>) -> bool {
        since.map_or(self.covers(key), |since| self.decided_at.is_some_and(|decided_at| since <= decided_at))
    }
}

/// Returns the comment with which a promotion was approved.
pub(crate) fn comment_of(promotion: &VectorPromotion) -> Option<&str> {
    let status = promotion.status.as_ref()?;
    let of_older_client = || {
        let before =
            format!("vector {} is approved by {}: ", promotion.spec.vector, status.approval.as_ref()?.approved_by);
        condition(&status.conditions, condition_type::APPROVED)?.message.strip_prefix(&before)
    };
    condition(&status.conditions, COMMENTED).map(|comment| &*comment.message).or_else(of_older_client)
}

fn is_approved(status: &konfidence_types::VectorPromotionStatus) -> bool {
    let approved = condition(&status.conditions, condition_type::APPROVED);
    approved.is_some_and(|approved| approved.status == "True")
}

/// Returns the name by which a comment consents to `vector`.
pub fn version_of(vector: &str) -> &str {
    split_vector(vector).map_or(vector, |(_, version)| version)
}

/// Returns whether `comment` has the whole `name`, and not only a longer name that contains it.
pub fn names(comment: &str, name: &str) -> bool {
    let is_in_name = |letter: char| letter.is_alphanumeric() || "-_+=/@".contains(letter);
    comment.match_indices(name).any(|(start, _)| {
        // A full stop ends a sentence, unless the name goes on after it.
        let after = comment[start + name.len()..].trim_start_matches('.');
        let before = comment[..start].trim_end_matches('.');
        !before.ends_with(is_in_name) && !after.starts_with(is_in_name)
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn v25_consent_matches_whole_names() {
        for (comment, expected) in [
            ("api=1.4.1", true),
            ("It replaces api=1.4.1.", true),
            ("replaces admin-api=1.4.1 and `api=1.4.1`, as agreed", true),
            ("web=2,api=1.4.1", true),
            ("admin-api=1.4.1", false),
            ("v2.api=1.4.1", false),
            ("api=1.4.10", false),
            ("api=1.4.1.2", false),
            ("api=1.4.1-rc1", false),
            ("", false),
        ] {
            assert_eq!(super::names(comment, "api=1.4.1"), expected, "{comment}");
        }
    }
}
