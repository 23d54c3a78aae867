//! The count of the votes on a Preparation, and the gate of approvals (K37, K38).

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::list;
use konfidence_types::pipeline::{
    Approval, ApprovalPolicy, ApprovalState, ApprovedReason, CountedReason, Decision, Preparation, Vote,
};
use kube::core::ResourceExt;

use super::Gate;

/// Maximum number of votes in the status of a Preparation.
const MAX_VOTES: usize = 64;

/// The votes on a Preparation, counted.
#[derive(Default)]
pub(crate) struct Tally {
    /// `None` without a policy. Once the votes are sealed, it is the stored state.
    pub(crate) state: Option<ApprovalState>,
    /// By the name of the Approval.
    pub(crate) verdicts: BTreeMap<String, CountedReason>,
}

pub(crate) fn is_eligible(policy: &ApprovalPolicy, groups: &[String]) -> bool {
    groups.iter().any(|group| policy.allowed_groups.contains(group))
}

fn voter(approval: &Approval) -> (&str, &str) {
    (&approval.spec.approver.issuer, &approval.spec.approver.subject)
}

/// Returns the key by which the latest vote of a voter is the greatest.
fn age(approval: &Approval) -> impl Ord + '_ {
    let created = approval.metadata.creation_timestamp.as_ref().map(|time| time.0);
    (created, approval.spec.submitted_time.as_ref().map(|time| time.0), &approval.metadata.name)
}

/// Counts the `approvals` that name the Preparation.
pub(crate) fn tally(preparation: Option<&Preparation>, approvals: &[Arc<Approval>]) -> Tally {
    let policy = preparation.and_then(|it| it.spec.promotion.approvals.as_ref());
    let sealed = preparation.and_then(Preparation::approval).filter(|state| state.sealed_time.is_some());
    let (mut verdicts, mut valid) = (BTreeMap::new(), Vec::new());
    for approval in approvals {
        let named = &approval.spec.preparation_ref;
        let verdict = match preparation.filter(|it| it.metadata.uid.as_ref() == Some(&named.uid)) {
            None => CountedReason::PreparationNotFound,
            Some(it) if it.spec.artifact.digest != named.artifact_digest => CountedReason::DigestMismatch,
            Some(_) if policy.is_none() => CountedReason::ApprovalNotRequired,
            Some(_) if sealed.is_some_and(|it| !is_sealed_in(it, approval, approvals)) => {
                CountedReason::SubmittedAfterSeal
            }
            Some(_) => {
                valid.push(&**approval);
                CountedReason::Superseded
            }
        };
        verdicts.insert(approval.name_any(), verdict);
    }
    let Some(policy) = policy else { return Tally { state: None, verdicts } };
    valid.sort_by_key(|approval| age(approval));
    let latest: BTreeMap<_, _> = valid.iter().map(|approval| (voter(approval), *approval)).collect();
    let mut state = ApprovalState::default();
    state.required_approvals = policy.required_approvals;
    state.submission_count = valid.len().try_into().unwrap_or(i32::MAX);
    for approval in latest.into_values() {
        let (count, result) = match approval.spec.decision {
            _ if !is_eligible(policy, &approval.spec.approver.groups) => {
                (&mut state.ineligible_count, CountedReason::NotEligible)
            }
            Decision::Approve => (&mut state.approved_count, CountedReason::Counted),
            _ => (&mut state.rejected_count, CountedReason::Counted),
        };
        *count += 1;
        verdicts.insert(approval.name_any(), result);
        state.votes.push(vote(approval, result));
    }
    state.votes.sort_by_key(|vote| (!is_counted(vote), vote.decision == Decision::Approve));
    state.votes.truncate(MAX_VOTES);
    Tally { state: Some(sealed.cloned().unwrap_or(state)), verdicts }
}

fn vote(approval: &Approval, result: CountedReason) -> Vote {
    let (mut vote, approver) = (Vote::default(), approval.spec.approver.clone());
    (vote.issuer, vote.subject, vote.username) = (approver.issuer, approver.subject, approver.username);
    (vote.approval_name, vote.decision, vote.result) = (approval.name_any(), approval.spec.decision, result.into());
    vote.submitted_time.clone_from(&approval.spec.submitted_time);
    vote
}

pub(crate) fn is_counted(vote: &Vote) -> bool {
    vote.result == CountedReason::Counted.as_str()
}

/// Returns whether `approval` was there when the votes were sealed. Times of one second cannot tell, so the list does.
fn is_sealed_in(sealed: &ApprovalState, approval: &Approval, all: &[Arc<Approval>]) -> bool {
    let Some(vote) = sealed.votes.iter().find(|vote| (&*vote.issuer, &*vote.subject) == voter(approval)) else {
        let times = approval.metadata.creation_timestamp.as_ref().zip(sealed.sealed_time.as_ref());
        return sealed.votes.len() == MAX_VOTES && times.is_some_and(|(created, sealed)| created.0 < sealed.0);
    };
    all.iter().any(|listed| listed.metadata.name.as_ref() == Some(&vote.approval_name) && age(approval) <= age(listed))
}

/// Returns the condition `Approved` of a Preparation whose votes are counted as `state`.
pub(crate) fn verdict(policy: Option<&ApprovalPolicy>, state: Option<&ApprovalState>) -> Gate {
    let Some(policy) = policy else {
        return Gate::open(ApprovedReason::ApprovalNotRequired, "no approvals are required");
    };
    let voters = |decision| {
        let votes = state.iter().flat_map(|state| &state.votes).filter(|it| is_counted(it) && it.decision == decision);
        list(&votes.map(|vote| vote.username.as_ref().unwrap_or(&vote.subject)).collect::<Vec<_>>(), ", ")
    };
    if state.is_some_and(|state| state.rejected_count > 0) {
        return Gate::closed(
            ApprovedReason::ChangesRequested,
            format!("changes requested by {}", voters(Decision::Reject)),
        );
    }
    match policy.required_approvals - state.map_or(0, |state| state.approved_count) {
        ..=0 => Gate::open(ApprovedReason::Approved, format!("approved by {}", voters(Decision::Approve))),
        lacking => {
            let (noun, groups) =
                (if lacking == 1 { "approval" } else { "approvals" }, policy.allowed_groups.join(" or "));
            Gate::closed(ApprovedReason::AwaitingApprovals, format!("{lacking} {noun} from {groups}"))
        }
    }
}

/// Returns the condition `Approved` of a Preparation by its stored count.
pub(crate) fn stored_verdict(preparation: &Preparation) -> Gate {
    verdict(preparation.spec.promotion.approvals.as_ref(), preparation.approval())
}

/// Returns the gate, which opens only when the votes are sealed and attested.
pub(crate) fn evaluate(preparation: &Preparation) -> Gate {
    let gate = stored_verdict(preparation);
    let is_unsealed = preparation.approval().is_some_and(|it| it.sealed_time.is_none() || it.attestation.is_none());
    if gate.is_open() && is_unsealed {
        let message =
            format!("{}; the votes are sealed next, as the Preparation's ApprovalsSealed shows", gate.message);
        return Gate::closed(ApprovedReason::SealingApprovals, message);
    }
    match gate.reason.parse() {
        Ok(ApprovedReason::AwaitingApprovals) => gate.about("waits for"),
        Ok(ApprovedReason::ChangesRequested) => {
            let remedy = "the Approval may have a comment, and only its voter can take it back, by approving";
            Gate { message: format!("{}: {remedy}", gate.message), ..gate }
        }
        _ => gate,
    }
}
