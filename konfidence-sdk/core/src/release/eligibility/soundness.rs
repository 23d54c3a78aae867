//! The objections to the versions themselves, whoever proposes them: too new, failed, or a danger to data (V96, V98, V101).

use super::Effect::{Held, NeedsApproval, WaitsForSource};
use super::{Candidate, FAILING, Objection, Wait};
use crate::release::versions::Change;

/// Returns those objections to `candidate` that also hold another's pull request (V99).
pub fn of_versions(candidate: &Candidate, changes: &[Change]) -> Vec<Objection> {
    let Some(source) = &candidate.settings.source else { return Vec::new() };
    let mut all = Vec::from_iter(of_failures(candidate, source, changes));
    all.extend(of_dangers(candidate));
    if all.iter().all(|objection| objection.key.as_deref() != Some(FAILING)) && candidate.source.failing.is_none() {
        all.extend(of_wait(candidate, source, changes));
    }
    all
}

fn of_failures(candidate: &Candidate, source: &str, changes: &[Change]) -> Option<Objection> {
    ablate!(FailuresStayLocal => return None);
    let consent = &candidate.consent;
    let mut failures = candidate.failures.iter().filter(|failure| failure.is_brought_by(changes));
    // A retry is how a stage finds out whether its failure was the version's.
    if candidate.is_retried && failures.clone().any(|failure| failure.stage == candidate.stage) {
        return None;
    }
    let failure = failures.find(|failure| {
        let is_said = failure.stage == source && candidate.source.failing.is_some();
        !is_said && !consent.accepts_failure(Some(failure.since))
    })?;
    Some(Objection::new(Held, failure.to_string()).with_key(FAILING))
}

fn of_dangers(candidate: &Candidate) -> impl Iterator<Item = Objection> {
    let consent = &candidate.consent;
    let is_same_change = consent.replaces.as_ref().is_none_or(|replaced| *replaced == candidate.present_vector);
    let open = candidate.dangers.iter().filter(move |danger| {
        let is_known = danger.since.is_none_or(|since| consent.covers_state(&danger.key, Some(since)));
        let is_approved = consent.is_given() && is_same_change && is_known;
        !is_approved && !consent.covers(&danger.key)
    });
    open.map(|danger| Objection::new(NeedsApproval, &danger.text).with_key(&danger.key))
}

fn of_wait(candidate: &Candidate, source: &str, changes: &[Change]) -> Option<Objection> {
    const INTERRUPTED: &str = "interrupted";
    if candidate.consent.skips_wait(changes) {
        return None;
    }
    match candidate.source.wait {
        Wait::Over => None,
        Wait::Interrupted if candidate.consent.covers(INTERRUPTED) => None,
        Wait::Interrupted => {
            let text = format!("{source} has replaced the version before it had run well for two minutes");
            Some(Objection::new(Held, text).with_key(INTERRUPTED))
        }
        Wait::Until(_) | Wait::Paused => {
            Some(Objection::new(WaitsForSource, format!("the version has to run in {source} for two minutes first")))
        }
    }
}
