//! Whether a vector may make its first change, given what that does to the objects that run (D72, D73).

use std::sync::Arc;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::cut;
use konfidence_sdk_core::deployers::source::RETRIES;
use konfidence_sdk_core::first_of;
use konfidence_sdk_core::marks::{ACCEPTED, Acceptance, Marked};
use konfidence_types::deployer::DeployerReason::VectorUnreadable;
use konfidence_types::extension::ADOPTED;

use super::ownership;
use super::pass::{GRANT, Pass};
use crate::deploy::inspection::{Inspect, Inspection};
use crate::deploy::live::Access;
use crate::deploy::record::{Attempt, Course, EarlyObjects, NotedImpact, Phase, Release, Way};
use crate::deploy::steps::{Action, Effect as Work, Step};
use crate::format::Pin;
use crate::impact::rules::{self, Prose};
use crate::impact::{Direction, Effect, Finding, Impact, undoing};
use crate::object::{Key, Type};

/// How long an inspection counts. A gate may hold a vector for days.
const FRESH_FOR: SignedDuration = SignedDuration::from_mins(1);
/// How long a rollback waits for a registry that does not answer.
const PATIENCE_OF_ROLLBACK: SignedDuration = SignedDuration::from_secs(10);
/// Maximum number of findings in the reason of an abort, and in the condition `Impact`.
const MAX_IN_REASON: usize = 3;
const MAX_IN_CONDITION: usize = 20;
/// Maximum length of that condition's message in bytes.
const MAX_MESSAGE: usize = 8000;

/// Starts the inspection of an attempt when that is due. One that is `needed` now is repeated if it is old.
pub(super) fn inspect(
    pass: &mut Pass<'_>,
    attempt: &Attempt,
    release: &Release,
    is_needed: bool,
) -> Option<Arc<Inspection>> {
    let now = pass.now;
    if is_needed && goes_without_registry(pass, attempt, release) {
        let access = if pass.has_access() { Access::Granted } else { pass.view.survey.access };
        return Some(Arc::new(Inspection::of_record(access, pass.next.installed_release(), release)));
    }
    let due = match &pass.view.inspection {
        None => Some(now),
        Some(job) => match &job.result {
            Some(Ok(inspection)) if now < after(job.ended(now), FRESH_FOR) => return Some(inspection.clone()),
            Some(Ok(_)) => is_needed.then_some(now),
            _ => {
                if let Some(Err(why)) = job.latest().filter(|_| is_needed) {
                    pass.holdup = Some((VectorUnreadable, why.clone()));
                }
                job.retry_at(RETRIES, now)
            }
        },
    };
    let is_started = pass.draft.plan.steps.iter().any(|step| step.action == Action::Inspect);
    if !is_started && due.is_some_and(|due| pass.has_come(due)) {
        pass.draft.plan.push(Step::effect(Action::Inspect, Work::Inspect(Box::new(request(pass, attempt, release)))));
    }
    None
}

/// Returns whether a rollback that the record knows has waited long enough for an inspection, which reads the registry (D281).
fn goes_without_registry(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release) -> bool {
    let result = pass.view.inspection.as_ref().and_then(|job| job.latest());
    pass.view.is_rollback()
        && release.contents.is_complete
        && result.map_or_else(|| pass.has_come(after(attempt.since, PATIENCE_OF_ROLLBACK)), Result::is_err)
}

fn request(pass: &Pass<'_>, attempt: &Attempt, release: &Release) -> Inspect {
    let record = &pass.view.stored.record;
    let installed = record.installed.as_ref().map(|installed| &installed.id);
    let active = record.active.as_ref().filter(|id| Some(*id) != installed);
    let active = active.filter(|_| record.active_release().is_some_and(|active| !active.contents.is_complete));
    let earlier =
        installed.into_iter().chain(active).filter_map(|id| Some((id.clone(), record.releases.get(id)?.clone())));
    Inspect {
        attempt: record.name_of(attempt),
        stage: pass.draft.facts.key.clone(),
        project: pass.view.project.clone(),
        wanted: release.clone(),
        earlier: earlier.collect(),
        direction: if pass.way_of(release) == Way::Again { Direction::Back } else { Direction::Forward },
        is_first: installed.is_none() && pass.view.stored.applications().next().is_none(),
    }
}

/// Returns whether the findings let the vector begin, and otherwise has it aborted.
pub(super) fn lets_pass(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release, inspection: &Inspection) -> bool {
    pass.next.lacks_grant = inspection.access == Access::Denied;
    // An active vector cannot be aborted. Its attempt only rebuilds a record that was lost.
    if pass.view.active() == Some(&attempt.id) {
        return true;
    }
    let accepted = pass.view.stage.value(&ACCEPTED).filter(|it| it.vector == release.vector).map(|it| it.findings);
    let mut findings = inspection.impact.findings.clone();
    // In a shared namespace, only an acceptance of the very objects counts (D207).
    if accepted.as_deref() != Some(Acceptance::ADOPTION) || release.plan.is_shared() {
        findings.extend(inspection.losses.iter().cloned());
    }
    if pass.way_of(release) != Way::Again {
        findings.extend(ownership::findings(pass, release, &inspection.contents));
    }
    findings.extend(undoing_of_detach(pass, release, inspection));
    findings.extend(pass.next.drift.describe().map(|changes| undoing(&pass.next.stage, &changes)));
    // The stored vectors cannot show that a user has followed a remedy, so only the live objects refuse for good.
    let mut is_refused = inspection.access == Access::Granted && findings.iter().any(|it| it.effect == Effect::Refused);
    if matches!(inspection.access, Access::Denied | Access::NotOffered) {
        if release.plan.is_shared() {
            findings.push(rules::namespace_unseen(Prose(GRANT, ())).about(
                Effect::Refused,
                Type::NAMESPACE.named(&release.plan.namespace),
                "",
            ));
            is_refused = true;
        }
        for store in &inspection.successors {
            findings.push(rules::cannot_stop_predecessor(Prose(GRANT, ())).about(
                Effect::Refused,
                Key::of_workload(store),
                "",
            ));
            is_refused = true;
        }
    }
    let impact = Impact::from_findings(findings);
    let stopping: Vec<_> = impact.findings.iter().filter(|finding| finding.stops()).collect();
    let hash = impact.hash_of_stops(&release.vector);
    let is_stopped = is_refused || (!stopping.is_empty() && accepted.as_ref() != Some(&hash));

    let lines: Vec<_> = impact.notable().map(ToString::to_string).chain(impact.closing_line()).collect();
    let message = cut(&first_of(&lines, MAX_IN_CONDITION, ". "), MAX_MESSAGE).to_owned();
    pass.next.impact = (!message.is_empty()).then(|| NotedImpact { id: attempt.id.clone(), is_stopped, message });
    if is_stopped {
        let stage = pass.draft.facts.key.name();
        let way_out = if is_refused {
            "Push a correction".to_owned()
        } else {
            let option = Acceptance::OPTION;
            format!("Push a correction, or have an approver run `konfidence retry stage/{stage} {option} {hash}`")
        };
        let findings = first_of(&stopping, MAX_IN_REASON, ". ");
        pass.failure = Some(format!("it was stopped before its first change. {findings}. {way_out}"));
    }
    !is_stopped
}

/// A Stage that is created again gets the last vector of its flow, although others have deployed since it was detached (D169).
fn undoing_of_detach(pass: &Pass<'_>, release: &Release, inspection: &Inspection) -> Option<Finding> {
    let comes_back =
        pass.next.installed.is_none() && !inspection.is_empty && pass.view.detached.contains(&release.vector);
    comes_back
        .then(|| rules::was_detached().about(Effect::EndangersData, Type::STAGE.named(pass.draft.facts.key.name()), ""))
}

/// Keeps what the later phases and a way back need of an inspection.
pub(super) fn take_over(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release, inspection: &Inspection) {
    for (id, contents) in &inspection.earlier {
        if let Some(earlier) = pass.next.releases.get_mut(id).filter(|earlier| !earlier.contents.is_complete) {
            earlier.contents = contents.clone();
        }
    }
    let release = Release { contents: inspection.contents.clone(), ..release.clone() };
    pass.next.releases.insert(attempt.id.clone(), release.clone());
    // A pin would only restart the stores of an installation that is taken over (D24).
    let is_marked = pass.view.stage.value(&ADOPTED) == Some(true);
    if pass.next.installed.is_none() {
        // If the namespace cannot be read, any store may run already.
        let may_run = is_marked || inspection.access == Access::Denied;
        let is_spared = |pin: &&Pin| (may_run && pin.only_pins_store) || inspection.adopted.contains(pin);
        pass.next.adopted = release.plan.images.iter().filter(is_spared).cloned().collect();
    }
    let is_known_to_run = is_marked && !pass.next.adopted.is_empty();
    let is_presumed_empty = inspection.access != Access::Granted && pass.next.installed.is_none() && !is_known_to_run;
    let early = EarlyObjects {
        is_first: release.contents.has_first_stores && (inspection.is_empty || is_presumed_empty),
        successors: inspection.successors.clone(),
    };
    let course = Course {
        is_in_place: false,
        is_from_nothing: inspection.is_empty,
        is_observed: inspection.access == Access::Granted && pass.view.runs_workloads,
        of_helm: inspection.of_helm.clone(),
    };
    pass.next.attempt = Some(Attempt { phase: Phase::Inspected(early), course, ..attempt.clone() });
}
