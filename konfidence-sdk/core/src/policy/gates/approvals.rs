//! The gate of votes (G25, G82, G83).

use std::collections::BTreeSet;

use konfidence_types::VectorPromotion;
use konfidence_types::policy::{Approvals, Author, RecordType};
use kube::ResourceExt;

use super::{GateKind, GateState, Gates, Votes};
use crate::kernel::Remedy;
use crate::marks::{AUTOMATIC, Marked, REQUESTED_BY};
use crate::release::eligibility::consent::asks_for_votes;

/// Checks whether a vote of `author` counts for a gate, and otherwise says why not.
pub(in crate::policy) fn counts(gate: &Approvals, promotion: &VectorPromotion, author: &Author) -> Result<(), String> {
    if !gate.groups.is_empty() && !gate.groups.iter().any(|group| author.groups.contains(group)) {
        return Err(format!("{} is not in the group {}", author.name, gate.groups.join(" or ")));
    }
    if gate.exclude_requester && promotion.value(&REQUESTED_BY).as_ref() == Some(&author.name) {
        return Err(format!("{} has asked for this promotion", author.name));
    }
    Ok(())
}

impl Gates<'_> {
    pub(super) fn approvals(&self, gate: &Approvals, promotion: Option<&VectorPromotion>) -> GateState {
        let closed = |reason, message| GateState::closed(GateKind::Approvals, reason, message);
        let required = usize::try_from(gate.required).unwrap_or(0).max(1);
        let from =
            if gate.groups.is_empty() { "approvers".into() } else { format!("group {}", gate.groups.join(" or ")) };
        if !asks_for_votes(gate, promotion, &self.view.stage, false) {
            let message =
                format!("an automatic promotion needs no vote; a person's decision needs {required} from {from}");
            return GateState::open(GateKind::Approvals, message);
        }
        let Some(promotion) = promotion else {
            return closed(
                "WaitingForVotes",
                format!("needs {required} vote{} from {from}", if required == 1 { "" } else { "s" }),
            );
        };
        let requester = promotion.value(&REQUESTED_BY).filter(|_| gate.exclude_requester);
        if gate.exclude_requester && requester.is_none() && !promotion.has(&AUTOMATIC) {
            let why =
                "the promotion does not say who asked for it, as one from before the policy; reject it, and retry it";
            return closed("RequesterUnknown", why.into());
        }
        let uid = promotion.uid().unwrap_or_default();
        let authors = self.view.records.of(RecordType::Vote, &uid).map(|vote| &vote.spec.author);
        let counted: BTreeSet<_> =
            authors.filter(|it| counts(gate, promotion, it).is_ok()).map(|it| it.name.clone()).collect();
        let votes = Votes { missing: required.saturating_sub(counted.len()), voters: counted.into_iter().collect() };
        let names = if votes.voters.is_empty() { String::new() } else { format!(" ({})", votes.voters.join(", ")) };
        let count = format!("{} of {required} votes{names}", votes.voters.len());
        if votes.missing == 0 {
            return GateState { votes: Some(votes), ..GateState::open(GateKind::Approvals, count) };
        }
        let except = requester.map(|name| format!(" other than {name}")).unwrap_or_default();
        let state = closed("WaitingForVotes", format!("{count}, {} missing from {from}{except}", votes.missing));
        let remedy = Remedy::Approve { namespace: self.view.name.project.clone(), promotion: promotion.name_any() };
        GateState { votes: Some(votes), remedy: Some(remedy), ..state }
    }
}
