//! The life of an activation: its plan (R15), its waits, the commit (R49), the refusal (R47) and its end (R50).

use konfidence_sdk_core::kernel::Notes;
use konfidence_types::delivery::ActivationPhase::{self, Failed, InProgress, Skipped, Succeeded};
use konfidence_types::delivery::ActivationReason::{
    self, Activated, AlreadyActive, BackendNotFound, BackendNotReady, BackendOfAnotherVector, GatewayAPIMissing,
    HostTaken, NotExposed, PreviousRouteTerminating, Programmed, RouteConflict, RouteRejected, Settling,
    StageNameCollision, Superseded, TooFewReplicas, Verifying, WaitingForPolicy,
};
use konfidence_types::delivery::{
    ActivationPlan, DeliveryEvent, RoutedStep, VectorActivation, WarmRoute, condition_type,
};
use konfidence_types::{RefusedActivation, StageReason};
use kube::core::ResourceExt;

use super::course::{Goal, Progress};
use super::{Checked, Rules, Wait};
use crate::route::{Verdict, names};
use crate::snapshot::Generation;
use crate::steps::{self, STYLE, Step, Write, confirm_deployment, confirm_stage};
use crate::{Action, content};

/// Maximum length of `vectorHistory`.
pub(super) const HISTORY: usize = 10;

/// A route that has just been found programmed.
enum Sighting {
    Warm(WarmRoute),
    Step(RoutedStep),
}

/// Returns whether an activation has not ended.
fn is_unfinished(activation: &VectorActivation) -> bool {
    activation.phase().is_none_or(|(phase, _)| phase == InProgress)
}

/// Returns whether the end of a wait for `reason` may come without a change of a watched object of the stage.
pub(super) fn is_unwatched(reason: ActivationReason) -> bool {
    matches!(
        reason,
        BackendNotFound
            | BackendNotReady
            | BackendOfAnotherVector
            | RouteConflict
            | PreviousRouteTerminating
            | StageNameCollision
            | HostTaken
    )
}

impl<'a> Rules<'a> {
    /// Returns the activation of the current generation while it can still be committed (R14).
    pub(crate) fn candidate(&self) -> Option<&'a VectorActivation> {
        self.current
            .as_ref()?
            .activation
            .own()
            .filter(|it| is_unfinished(it) && !self.is_refused(it) && self.abort().is_none())
    }

    pub(super) fn is_refused(&self, activation: &VectorActivation) -> bool {
        let refused = self.view.status().and_then(|status| status.refused.as_ref());
        refused.is_some_and(|refused| activation.metadata.uid.as_ref() == Some(&refused.activation_uid))
    }

    /// Ends an activation whose fate the Stage already shows.
    pub(super) fn finish_activations(&mut self) -> bool {
        let view = self.view;
        view.own_activations().map(|(_, activation)| activation).filter(|it| is_unfinished(it)).any(|activation| {
            let id = activation.name_any();
            if activation.plan().is_some_and(|plan| self.is_active(&id, Some(&plan.deployment_uid))) {
                self.draft.propose([], self.finish(activation, None, Succeeded, Activated, "the vector is active"))
            } else if self.is_refused(activation) {
                let message = match self.verdict() {
                    Verdict::Rejected { message, .. } => message,
                    _ => "the Gateway rejected the route".into(),
                };
                let message =
                    format!("{message}; promote another vector, or delete VectorActivation {id} to try again");
                self.draft.propose([], self.finish(activation, None, Failed, RouteRejected, &message))
            } else if self.current.as_ref().is_none_or(|current| current.id != id) {
                let step = self.finish(activation, None, Skipped, Superseded, "the Stage asks for another vector");
                // On an outdated Stage, the activation of a newer generation looks the same.
                self.draft.propose([confirm_stage(&view.stage)], step)
            } else if let Some(abort) =
                self.abort().filter(|_| !view.own_route().is_some_and(|route| names(route, &id)))
            {
                // The route is written first, so this end says that the traffic is back.
                let step = self.finish(activation, None, Failed, ActivationReason::Aborted, &abort.to_string());
                self.draft.propose([confirm_stage(&view.stage)], step)
            } else {
                false
            }
        })
    }

    /// Plans the next write for the candidate and the route, or else a retirement, or else the candidate's conditions.
    pub(super) fn activate(&mut self) -> Checked<bool> {
        if let Some(activation) = self.candidate() {
            if let Some(plan) = activation.plan() {
                let (goal, progress) = self.course(activation, plan)?;
                return Ok(self.follow(activation, plan, &goal, progress));
            }
            if self.plan_activation(activation)? {
                return Ok(true);
            }
        }
        let goal = self.goal_of_record();
        Ok(self.write_route(&goal, false) || self.retire())
    }

    fn follow(
        &mut self,
        activation: &VectorActivation,
        plan: &ActivationPlan,
        goal: &Goal<'_>,
        progress: Progress,
    ) -> bool {
        let step = match progress {
            Progress::Commit => return self.write_route(goal, true) || self.commit(activation, plan) || self.retire(),
            Progress::Refuse(reason) => {
                return self.write_route(goal, true) || self.refuse(activation, reason) || self.retire();
            }
            Progress::Waits(wait) => self.waiting(activation, None, wait, None),
            Progress::Warmed(wait, warm) => self.waiting(activation, None, wait, Some(Sighting::Warm(warm))),
            Progress::Routed(wait, step) => self.waiting(activation, None, wait, Some(Sighting::Step(step))),
        };
        self.write_route(goal, true) || self.retire() || step.is_some_and(|step| self.draft.propose([], step))
    }

    /// Gives a new activation its first status (R15). The first write of the route follows in the same plan.
    fn plan_activation(&mut self, activation: &VectorActivation) -> Checked<bool> {
        let Some(deployment) = self.current.as_ref().and_then(Generation::ready_deployment) else {
            return Ok(false);
        };
        let (id, uid) = (deployment.name_any(), deployment.uid().unwrap_or_default());
        let planned = |rules, options| {
            let mut plan = ActivationPlan::new(&id, &uid, self.view.wanted_generation(), rules);
            plan.options = options;
            plan
        };
        if let Some(record) = self.record.filter(|_| self.is_active(&id, Some(&uid))) {
            let plan = planned(record.rules.clone(), record.options.clone());
            let step = self.finish(activation, Some(&plan), Succeeded, AlreadyActive, "the vector was active already");
            return Ok(self.draft.propose([], step));
        }
        let results = deployment.status.as_ref().and_then(|status| status.deployment_results.as_ref());
        let plan = match content::rules(results, self.view.namespace_of_services()) {
            Ok(rules) => planned(rules, content::options(results)),
            Err(error) => {
                let message = format!("{}; promote a corrected vector", error.message);
                return Ok(self.draft.propose([], self.finish(activation, None, Failed, error.reason, &message)));
            }
        };
        // Traefik accepts a route with that filter, and answers its requests with 500.
        if plan.options.values().any(|options| options.cors.is_some()) && self.lacks("HTTPRouteCORS") {
            let message = "the route asks for CORS, which the class of the Gateway does not support; promote a vector without \
                           that, such as one with `route.without: [enable-cors]`";
            return Ok(self.draft.propose([], self.finish(activation, None, Failed, RouteRejected, message)));
        }
        let (goal, progress) = self.course(activation, &plan)?;
        let wait = match progress {
            Progress::Waits(wait) | Progress::Warmed(wait, _) | Progress::Routed(wait, _) => wait,
            Progress::Commit | Progress::Refuse(_) => {
                Wait::new(ActivationReason::WaitingForGateway, "the route is as planned")
            }
        };
        let is_planned = self.waiting(activation, Some(&plan), wait, None).is_some_and(|it| self.draft.propose([], it));
        if is_planned {
            self.write_route(&goal, true);
        }
        Ok(is_planned)
    }

    /// R49: one write makes the vector active and reports it.
    pub(super) fn commit(&mut self, activation: &VectorActivation, plan: &ActivationPlan) -> bool {
        let mut record = self.new_record(activation, plan, self.parent(), self.hosts());
        let same = self.record.filter(|before| before.vector_deployment == record.vector_deployment);
        record.previous = same.map_or_else(|| self.record.map(|it| it.stage_version.clone()), |it| it.previous.clone());

        record.kept = same.map_or_else(|| self.to_keep(), |same| same.kept.clone());
        let mut notes = self.stage_notes();
        notes.remove(konfidence_types::delivery::condition_type::HAS_DEPLOYER);
        notes.set(konfidence_types::condition_type::READY, true, StageReason::Active, super::report::active(&record));
        self.note_serving(&mut notes, Some(&record));
        self.note_stall(&mut notes);
        // A stored activation has this event when it ends.
        if activation.metadata.uid.is_none() && same.is_none() {
            notes.normal(DeliveryEvent::VectorActivated, format!("{} is active", record.vector));
        }
        let write = Write::edit_status(&*self.view.stage, |stage| {
            let status = stage.status.get_or_insert_default();
            if same.is_none() {
                status.vector_history.insert(0, record.vector.clone());
                status.vector_history.truncate(HISTORY);
            }
            status.latest_vector_deployment_ref = self.latest_deployment();
            status.observed_generation = stage.metadata.generation;
            (status.active, status.refused, status.conditions) = (Some(record.into()), None, notes.conditions);
        });
        let created = activation.creation_timestamp().map_or(self.draft.now(), |time| time.0.min(self.draft.now()));
        let action = Action::Commit { took: self.draft.now().duration_since(created) };
        // After an abort and a retry, an old report would vouch for a vector that has been taken back since.
        let deployment =
            self.current.as_ref().and_then(Generation::ready_deployment).filter(|_| self.has_application());
        self.draft.propose(deployment.map(confirm_deployment), steps::write(action, write).with_events(notes.events))
    }

    /// R47: this write comes first, because it makes the commit of a process with an older view conflict.
    fn refuse(&mut self, activation: &VectorActivation, reason: &str) -> bool {
        let refused = RefusedActivation { activation_uid: activation.uid().unwrap_or_default(), reason: reason.into() };
        let write =
            Write::edit_status(&*self.view.stage, |stage| stage.status.get_or_insert_default().refused = Some(refused));
        self.draft.propose([], steps::write(Action::Refuse, write))
    }

    /// Returns the write that records a wait, if the activation does not show it yet.
    fn waiting(
        &mut self,
        activation: &VectorActivation,
        plan: Option<&ActivationPlan>,
        wait: Wait,
        seen: Option<Sighting>,
    ) -> Option<Step> {
        let (stored, reason) = (activation.phase().map(|(_, condition)| condition), wait.reason);
        if is_unwatched(reason) || reason == RouteRejected {
            self.draft.look_again(stored, reason.as_str());
        }
        // Such keys are reconciled as soon as the kind is served.
        self.draft.plan.retry |= reason == GatewayAPIMissing;
        let mut notes = Notes::of(STYLE, activation, self.draft.now());
        // A window or a step may take any time. The policy and the deployer have timeouts of their own.
        let message = if matches!(reason, WaitingForPolicy | Verifying | Settling | TooFewReplicas) {
            notes.remove(condition_type::OVERDUE);
            wait.message.clone()
        } else {
            self.draft.mark_overdue(&mut notes, stored, reason.as_str(), &wait.message)
        };
        self.wait = Some(wait);
        let notes = Self::with_phase(notes, InProgress, reason, None, &message);
        let is_shown = activation.status.as_ref().is_some_and(|status| status.conditions == notes.conditions);
        (!is_shown || plan.is_some() || seen.is_some())
            .then(|| write_status(Action::ReportActivation, activation, notes, plan, seen))
    }

    fn finish(
        &self,
        activation: &VectorActivation,
        plan: Option<&ActivationPlan>,
        phase: ActivationPhase,
        reason: ActivationReason,
        message: &str,
    ) -> Step {
        let succeeded = plan.or(activation.plan()).filter(|_| phase == Succeeded);
        let programmed = succeeded.map(|plan| if plan.rules.is_empty() { NotExposed } else { Programmed });
        let mut notes = self.phase_notes(activation, phase, reason, programmed, message);
        match (phase, reason) {
            (_, AlreadyActive) => {}
            (Succeeded, _) => {
                notes.normal(DeliveryEvent::VectorActivated, format!("{} is active", activation.spec.vector));
            }
            (Skipped, _) => notes.normal(DeliveryEvent::ActivationSuperseded, message),
            _ => notes.warn(DeliveryEvent::ActivationFailed, format!("{reason}: {message}")),
        }
        write_status(Action::Finish(phase), activation, notes, plan, None)
    }

    /// Returns the conditions, the last of which is the phase. `programmed` is the reason of a true `RouteProgrammed`.
    fn phase_notes(
        &self,
        activation: &VectorActivation,
        phase: ActivationPhase,
        reason: ActivationReason,
        programmed: Option<ActivationReason>,
        message: &str,
    ) -> Notes {
        let mut notes = Notes::of(STYLE, activation, self.draft.now());
        notes.remove(condition_type::OVERDUE);
        Self::with_phase(notes, phase, reason, programmed, message)
    }

    fn with_phase(
        mut notes: Notes,
        phase: ActivationPhase,
        reason: ActivationReason,
        programmed: Option<ActivationReason>,
        message: &str,
    ) -> Notes {
        ActivationPhase::ALL.iter().filter(|other| **other != phase).for_each(|other| notes.remove(*other));
        notes.set(condition_type::ROUTE_PROGRAMMED, programmed.is_some(), programmed.unwrap_or(reason), "");
        notes.set(phase, true, reason, message);
        notes.stall(phase, phase == Failed);
        notes.reconcile(phase, phase == InProgress);
        notes.conditions.sort_by_key(|condition| condition.type_ == phase.as_str());
        notes
    }
}

fn write_status(
    action: Action,
    activation: &VectorActivation,
    notes: Notes,
    plan: Option<&ActivationPlan>,
    seen: Option<Sighting>,
) -> Step {
    let write = Write::edit_status(activation, |activation| {
        let status = activation.status.get_or_insert_default();
        (status.conditions, status.observed_generation) = (notes.conditions, activation.metadata.generation);
        status.plan = plan.map(|plan| plan.clone().into()).or(status.plan.take());
        match seen {
            Some(Sighting::Warm(warm)) => status.warm = Some(warm),
            Some(Sighting::Step(step)) => status.routed = Some(step),
            None => {}
        }
    });
    steps::write(action, write).with_events(notes.events)
}
