//! Whether a vector may make its first change, given what that does to the objects that run (D72, D73).

use std::sync::Arc;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::cut;
use konfidence_sdk_core::internal::deployers::source::RETRIES;
use konfidence_sdk_core::internal::first_of;
use konfidence_sdk_core::internal::marks::{ACCEPTED, Acceptance, Marked};
use konfidence_sdk_core::naming::fnv;
use konfidence_types::deployer::DeployerReason::VectorUnreadable;
use konfidence_types::extension::ADOPTED;

use super::Rules;
use crate::deploy::inspection::{Inspect, Inspection};
use crate::deploy::live::Access;
use crate::deploy::record::{NotedImpact, Release, ReleaseAttempt, Way};
use crate::deploy::steps::{Action, Effect as Work, Step};
use crate::format::Pin;
use crate::impact::{Direction, Effect, Finding, Impact};

/// How long an inspection counts. A gate may hold a vector for days.
const FRESH_FOR: SignedDuration = SignedDuration::from_mins(1);
/// Maximum number of findings in the reason of an abort, and in the condition `Impact`.
const MAX_IN_REASON: usize = 3;
const MAX_IN_CONDITION: usize = 20;
/// Maximum length of that condition's message in bytes.
const MAX_MESSAGE: usize = 8000;

/// What a namespace without the grant lacks, and the remedy.
pub(super) const GRANT: &str = "Konfidence may not act as konfidence-deployer; run `konfidence init --setup-only`, and have an admin apply the file for this cluster";

impl Rules<'_> {
    /// Starts the inspection of an attempt when that is due. One that is `needed` now is repeated if it is old.
    pub(super) fn inspect(
        &mut self,
        attempt: &ReleaseAttempt,
        release: &Release,
        is_needed: bool,
    ) -> Option<Arc<Inspection>> {
        let now = self.draft.facts.now;
        let due = match &self.view.inspection {
            None => Some(now),
            Some(job) => match &job.result {
                Some(Ok(inspection)) if now < after(job.ended(now), FRESH_FOR) => return Some(inspection.clone()),
                Some(Ok(_)) => is_needed.then_some(now),
                _ => {
                    if let Some(Err(why)) = job.latest().filter(|_| is_needed) {
                        self.holdup = Some((VectorUnreadable, why.clone()));
                    }
                    job.retry_at(RETRIES, now)
                }
            },
        };
        let is_started = self.draft.plan.steps.iter().any(|step| step.action == Action::Inspect);
        if !is_started && due.is_some_and(|due| self.has_come(due)) {
            self.draft
                .plan
                .push(Step::effect(Action::Inspect, Work::Inspect(Box::new(self.request(attempt, release)))));
        }
        None
    }

    fn request(&self, attempt: &ReleaseAttempt, release: &Release) -> Inspect {
        let record = &self.view.stored.record;
        let installed = record.installed.as_ref().map(|installed| &installed.id);
        let active = record.active.as_ref().filter(|id| Some(*id) != installed);
        let active = active.filter(|_| record.active_release().is_some_and(|active| active.contents.is_empty()));
        let earlier =
            installed.into_iter().chain(active).filter_map(|id| Some((id.clone(), record.releases.get(id)?.clone())));
        Inspect {
            attempt: record.name_of(attempt),
            stage: self.draft.facts.key.clone(),
            project: self.view.project.clone(),
            wanted: release.clone(),
            earlier: earlier.collect(),
            direction: if self.way_of(release) == Way::Again { Direction::Back } else { Direction::Forward },
            is_first: installed.is_none() && self.view.stored.applications().next().is_none(),
        }
    }

    /// Returns whether the findings let the vector begin, and otherwise has it aborted.
    pub(super) fn pass_impact(&mut self, attempt: &ReleaseAttempt, release: &Release, inspection: &Inspection) -> bool {
        self.next.lacks_grant = inspection.access == Access::Denied;
        // An active vector cannot be aborted. Its attempt only rebuilds a record that was lost.
        if self.view.active() == Some(&attempt.id) {
            return true;
        }
        let accepted = self.view.stage.value(&ACCEPTED).filter(|it| it.vector == release.vector).map(|it| it.findings);
        let mut findings = inspection.impact.findings.clone();
        if accepted.as_deref() != Some(Acceptance::ADOPTION) {
            findings.extend(inspection.losses.iter().cloned());
        }
        // The stored vectors cannot show that a user has followed a remedy, so only the live objects refuse for good.
        let mut is_refused =
            inspection.access == Access::Granted && findings.iter().any(|it| it.effect == Effect::Refused);
        if matches!(inspection.access, Access::Denied | Access::NotOffered) {
            for store in &inspection.successors {
                findings.push(Finding::new(
                    Effect::Refused,
                    store,
                    "",
                    "has to wait for the end of the store that it replaces",
                    GRANT,
                ));
                is_refused = true;
            }
        }
        let impact = Impact::from_findings(findings);
        let stopping: Vec<_> = impact.findings.iter().filter(|finding| finding.stops()).collect();
        let hash = fnv(&format!("{}{stopping:?}", release.vector), Acceptance::HASH_LENGTH);
        let is_stopped = is_refused || (!stopping.is_empty() && accepted.as_ref() != Some(&hash));

        let message = cut(&first_of(&impact.findings, MAX_IN_CONDITION, ". "), MAX_MESSAGE).to_owned();
        self.next.impact = (!message.is_empty()).then(|| NotedImpact { id: attempt.id.clone(), is_stopped, message });
        if is_stopped {
            let stage = self.draft.facts.key.name();
            let way_out = if is_refused {
                "Push a correction".to_owned()
            } else {
                let option = Acceptance::OPTION;
                format!("Push a correction, or have an approver run `konfidence retry stage/{stage} {option} {hash}`")
            };
            let findings = first_of(&stopping, MAX_IN_REASON, ". ");
            self.failure = Some(format!("it was stopped before its first change. {findings}. {way_out}"));
        }
        !is_stopped
    }

    /// Keeps what the later phases and a way back need of an inspection.
    pub(super) fn take_over(&mut self, attempt: &ReleaseAttempt, release: &Release, inspection: &Inspection) {
        for (id, contents) in &inspection.earlier {
            if let Some(earlier) = self.next.releases.get_mut(id).filter(|earlier| earlier.contents.is_empty()) {
                earlier.contents = contents.clone();
            }
        }
        let release = Release { contents: inspection.contents.clone(), ..release.clone() };
        self.next.releases.insert(attempt.id.clone(), release.clone());
        // A pin would only restart the stores of an installation that is taken over (D24).
        if self.next.installed.is_none() {
            let is_marked = self.view.stage.value(&ADOPTED) == Some(true);
            let is_spared = |pin: &&Pin| (is_marked && pin.only_pins_store) || inspection.adopted.contains(pin);
            self.next.adopted = release.plan.images.iter().filter(is_spared).cloned().collect();
        }
        let is_presumed_empty =
            inspection.access != Access::Granted && self.next.installed.is_none() && self.next.adopted.is_empty();
        let attempt = ReleaseAttempt {
            is_inspected: true,
            is_from_nothing: inspection.is_empty,
            has_first_stores: release.contents.has_first_stores && (inspection.is_empty || is_presumed_empty),
            successors: inspection.successors.clone(),
            of_helm: inspection.of_helm.clone(),
            ..attempt.clone()
        };
        self.next.attempt = Some(attempt);
    }
}
