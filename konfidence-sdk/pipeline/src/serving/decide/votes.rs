//! The votes on a Preparation: their count, their seal, and the condition of each Approval (K37, K38).

use konfidence_sdk_core::condition::to_the_second;
use konfidence_sdk_core::kernel::{Decision, Notes, OnFailure, Step, Write, controller_of};
use konfidence_types::Time;
use konfidence_types::pipeline::condition_type::{APPROVALS_SEALED, APPROVED, COUNTED};
use konfidence_types::pipeline::{
    Approval, ApprovalState, Conditions, CountedReason, PipelineEvent, Preparation, PreparationReason, RecordRef,
    Serving,
};
use kube::core::ResourceExt;

use super::{Input, Needs, STYLE, describe, need, time};
use crate::gates::approvals::{Tally, tally, verdict};
use crate::gates::{State, Witness};
use crate::records::{self, Subject};
use crate::serving::load::Scope;
use crate::serving::requests::RegistryRequests;
use crate::serving::{ServingAction, Servings};

pub(super) fn decide(facts: &Input<'_>) -> Decision<Servings> {
    let objects = &facts.snapshot.objects;
    let preparation = objects.preparations.first().map(|it| &**it);
    let Tally { state, verdicts } = tally(preparation, &objects.approvals);
    let requests = RegistryRequests::new(&facts.snapshot.answers, facts.now);
    // The Order's reconciler writes the first status. A write before it would only make that one conflict.
    let counted = preparation
        .filter(|it| !it.conditions().is_empty())
        .map(|it| count(facts, it, state, &requests))
        .transpose()?;
    let history = objects.serving.as_ref().map_or(&[][..], |serving| serving.history());
    let mut plan = requests.into_plan(facts.key, false, |digest| records::named(digest, preparation, history))?;
    plan.steps.extend(counted.flatten());
    plan.steps.extend(objects.approvals.iter().filter_map(|it| answer(facts, it, *verdicts.get(&it.name_any())?)));
    // Only an attestation that is being stored needs a memory.
    plan.gone = plan.steps.is_empty()
        && preparation
            .and_then(Preparation::approval)
            .is_none_or(|it| it.sealed_time.is_none() || it.attestation.is_some());
    Ok(plan)
}

/// Returns whether the stage's current status names the Preparation as its target (K34).
fn is_target(preparation: &Preparation, serving: Option<&Serving>) -> bool {
    ablate!(SealsAnyPreparation => return true);
    let Some((serving, status)) = serving.and_then(|it| Some((it, it.status.as_ref()?))) else { return false };
    status.target_preparation_name == preparation.metadata.name
        && status.observed_generation == serving.metadata.generation
        && controller_of(serving).map(|it| &it.uid) == controller_of(preparation).map(|it| &it.uid)
}

/// Returns the write of the Preparation's status, if it differs.
fn count(
    facts: &Input<'_>,
    preparation: &Preparation,
    mut state: Option<ApprovalState>,
    requests: &RegistryRequests<'_>,
) -> Result<Option<Step<Servings>>, Needs> {
    if state.is_none() && preparation.is(APPROVED) {
        return Ok(None);
    }
    let (now, mut action) = (time(facts), ServingAction::CountVotes);
    let mut notes = Notes::of(STYLE, preparation, now);
    let approved = verdict(preparation.spec.promotion.approvals.as_ref(), state.as_ref());
    notes.set(APPROVED, approved.status(), approved.reason, &approved.message);
    if let Some(state) = state.as_mut().filter(|_| approved.is_open()) {
        let storing = (PreparationReason::Archiving, "the attestation is being stored".to_owned());
        let unsealed = match state.sealed_time.clone() {
            None if is_target(preparation, facts.snapshot.objects.serving.as_deref()) => {
                need(facts, Scope::Gates)?;
                (state.sealed_time, action) = (Some(Time(to_the_second(now))), ServingAction::SealVotes);
                let name = describe(&preparation.name_any(), &preparation.spec.product_revision);
                notes.normal(
                    PipelineEvent::VotesSealed,
                    format!("{name} is {}, and the votes are sealed", approved.message),
                );
                Some(storing)
            }
            Some(sealed) if state.attestation.is_none() => {
                match requests.ask(&records::approval(preparation, state, sealed.0)) {
                    Ok(found) => {
                        let url = Subject::from(preparation).url();
                        state.attestation =
                            found.digest().map(|digest| RecordRef::new(format!("{url}@{digest}"), digest));
                        None
                    }
                    Err(gate) if gate.state == State::Pending => Some(storing),
                    Err(gate) => Some((PreparationReason::ArchiveFailed, gate.about("the attestation").message)),
                }
            }
            _ => None,
        };
        match unsealed {
            Some((reason, message)) => _ = notes.set(APPROVALS_SEALED, false, reason, message),
            None if state.sealed_time.is_none() => {}
            None => {
                notes.set(APPROVALS_SEALED, true, PreparationReason::Sealed, "the votes are sealed and attested");
            }
        }
    }
    if preparation.approval() == state.as_ref() && preparation.conditions() == notes.conditions {
        return Ok(None);
    }
    let write = Write::edit_status(preparation, |preparation| {
        let status = preparation.status.get_or_insert_default();
        (status.approval, status.conditions) = (state, notes.conditions);
    });
    Ok(Some(Step::write(action, write).with_events(notes.events)))
}

/// Returns the write of an Approval's status, if it differs.
fn answer(facts: &Input<'_>, approval: &Approval, verdict: CountedReason) -> Option<Step<Servings>> {
    let message = match verdict {
        CountedReason::Counted => "the vote counts",
        CountedReason::Superseded => "the voter has voted again",
        CountedReason::NotEligible => "the voter is in none of the Preparation's allowedGroups",
        CountedReason::DigestMismatch => "the Preparation has another digest: vote again",
        CountedReason::SubmittedAfterSeal => "the votes were sealed before this one",
        CountedReason::ApprovalNotRequired => "the Preparation requires no approvals",
        _ => "no Preparation has this name and uid",
    };
    let mut notes = Notes::of(STYLE, approval, facts.now);
    let is_new = notes.set(COUNTED, verdict == CountedReason::Counted, verdict, message);
    let is_invalid = matches!(
        verdict,
        CountedReason::NotEligible | CountedReason::DigestMismatch | CountedReason::PreparationNotFound
    );
    notes.stall(COUNTED, is_invalid);
    is_new.then(|| {
        let write = Write::edit_status(approval, |approval| {
            let status = approval.status.get_or_insert_default();
            (status.observed_generation, status.conditions) = (approval.metadata.generation, notes.conditions);
        });
        Step::write(ServingAction::CountVotes, write).on_failure(OnFailure::INDEPENDENT)
    })
}
