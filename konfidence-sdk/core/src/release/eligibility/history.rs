//! The objections that follow from what git has had in a stage and in the stages before it (V32 to V34, V47).

use super::Effect::{Held, NeedsApproval, Withdrawn};
use super::{AppFacts, Candidate, Histories, Objection, Origin, tags};
use crate::marks::version_history::{Departure, VersionHistory, Withdrawal};
use crate::release::named::is_same_version;
use crate::release::versions::{Change, tag};

/// Returns what the `earlier` stages say against one version of a component.
///
/// A stage that has no record of the version counts only if `expects_record`, as for apps. With `components`, a hotfix may go on.
pub fn withdrawals(
    earlier: &[(String, VersionHistory)],
    component: &str,
    version: &str,
    expects_record: bool,
) -> Vec<Withdrawal> {
    let mut all = Vec::new();
    for (stage, history) in earlier {
        let own = match history.entry(component, version) {
            Some(entry) => entry.departure.map(|departure| (&*entry.version, departure, entry.departures)),
            None => expects_record.then_some((version, Departure::Unknown, 0)),
        };
        all.extend(own.map(|(version, departure, count)| Withdrawal {
            stage: stage.clone(),
            component: component.into(),
            version: version.into(),
            departure,
            count,
        }));
    }
    // The last stage knows about those before it, for a caller that has not read them.
    let further = earlier.last().into_iter().flat_map(|(_, history)| &history.upstream);
    all.extend(further.filter(|it| it.component == component && is_same_version(&it.version, version)).cloned());
    all
}

/// Returns whether a person has decided on replacing exactly what the stage has now.
fn has_approved_change(candidate: &Candidate) -> bool {
    let consent = &candidate.consent;
    consent.origin == Origin::Person
        || (consent.is_given() && consent.replaces.as_ref() == Some(&candidate.present_vector))
}

/// Asks a person if the source of an app has other components than the stage.
pub(super) fn of_components(candidate: &Candidate) -> Option<Objection> {
    let source = candidate.settings.source.as_ref().filter(|_| candidate.app.is_some())?;
    let [present, next] = [&candidate.present, &candidate.versions].map(|all| all.iter().map(|(name, _)| name));
    (!present.eq(next) && !has_approved_change(candidate)).then(|| {
        Objection::new(NeedsApproval, format!("the app has different components in {source} than in this stage"))
    })
}

pub(super) fn of_changes(candidate: &Candidate, histories: &Histories, changes: &[Change]) -> Vec<Objection> {
    let mut all = Vec::new();
    if candidate.settings.source.is_none() {
        return all;
    }
    if let Some(fault) = histories.fault.as_ref().filter(|_| !candidate.consent.covers("history")) {
        all.push(
            Objection::new(Held, format!("the version history cannot be read from git: {fault}")).with_key("history"),
        );
    }
    for Change { component, .. } in changes {
        let Some(next) = candidate.versions.get(component) else { continue };
        let found = withdrawals(&histories.earlier, component, next, candidate.app.is_some());
        all.extend(found.iter().filter_map(|withdrawal| of_withdrawal(candidate, withdrawal)));
        if let Some(app) = &candidate.app {
            all.extend(of_own_history(candidate, &histories.own, component));
            if !has_approved_change(candidate) {
                let present = candidate.present.get(component);
                let of_tags = present.and_then(|present| tags::against_change(component, tag(present), tag(next)));
                let reasons = of_tags.into_iter().chain(against_order(candidate, app, histories, component));
                all.extend(reasons.map(|reason| Objection::new(NeedsApproval, reason)));
            }
        }
    }
    if candidate.app.as_ref().is_some_and(|app| app.has_skipped_gates) && !has_approved_change(candidate) {
        all.push(Objection::new(
            NeedsApproval,
            "someone committed this version directly to a stage after the first one, so it has skipped gates",
        ));
    }
    all
}

fn of_withdrawal(candidate: &Candidate, withdrawal: &Withdrawal) -> Option<Objection> {
    let Withdrawal { stage, component, version, departure, .. } = withdrawal;
    let consent = &candidate.consent;
    let subject = format!("{component} {}", tag(version));
    let text = match departure {
        Departure::Withdrawn => format!("{stage} has reverted {subject}"),
        Departure::WithdrawnBefore => format!("{stage} has reverted {subject} in the past"),
        Departure::Unknown => format!("the known git history of {stage} does not show whether {subject} was reverted"),
    };
    let is_withdrawn_by_source =
        *departure == Departure::Withdrawn && candidate.settings.source.as_ref() == Some(stage);
    if is_withdrawn_by_source && candidate.app.is_some() && consent.origin == Origin::Flow {
        return Some(Objection::new(Withdrawn, text));
    }
    // With `components`, an approver is asked for this comment if the source has rolled the vector back (V25).
    let has_consent = is_withdrawn_by_source && consent.origin == Origin::Flow && consent.names_version;
    // A person who names a version, or approves a hotfix, knows that an earlier stage has not had it.
    let is_expected = *departure == Departure::Unknown
        && (consent.origin == Origin::Person || candidate.app.as_ref().is_some_and(|app| app.has_skipped_gates));
    let key = withdrawal.key();
    (!has_consent && !is_expected && !consent.covers(&key)).then(|| Objection::new(NeedsApproval, text).with_key(key))
}

/// Asks a person before a stage gets a version again that it has left.
fn of_own_history(candidate: &Candidate, own: &VersionHistory, component: &str) -> Option<Objection> {
    let consent = &candidate.consent;
    let next = candidate.versions.get(component)?;
    // The newest version may be the candidate itself, whose commit has just arrived.
    let entry = own.entry(component, next).filter(|entry| Some(&*entry.version) != own.present(component))?;
    let key = format!("{}/{component}={next}#{}", candidate.stage, entry.departures);
    let is_covered = consent.origin == Origin::Person
        || candidate.is_retried
        || (has_approved_change(candidate) && (consent.shown.is_none() || consent.covers(&key)));
    let text = format!("{component} {} was in this stage before, and was replaced or reverted", tag(next));
    (!is_covered).then(|| Objection::new(NeedsApproval, text).with_key(key))
}

/// Returns why the source does not show that the new version of `component` follows the present one.
fn against_order(candidate: &Candidate, app: &AppFacts, histories: &Histories, component: &str) -> Option<String> {
    let present = candidate.present.get(component)?;
    let next = candidate.versions.get(component)?;
    let [old, new] = [present, next].map(tag);
    let (source, history) = histories.earlier.first()?;
    if app.at_set_up.iter().any(|versions| versions.get(component) == Some(next)) {
        return Some(format!(
            "{component} {new} was already in {source} when Konfidence first saw the app, so it is not promoted automatically"
        ));
    }
    match history.had_before(component, present, next) {
        true => None,
        false if history.is_cut => Some(format!(
            "the known git history of {source} does not reach back to this stage's current version, {component} {old}"
        )),
        false => Some(format!(
            "{source} did not have {component} {old} before {new}, so {new} may be older than this stage's \
                 current version, {old}"
        )),
    }
}
