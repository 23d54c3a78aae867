//! An activation on a marked Stage: it takes only the traffic that its allowance names, and none after an abort (G40 to G44).

use konfidence_sdk_core::marks::remote::end_of_share;
use konfidence_sdk_core::marks::{ALLOWANCE, Abort, Allowance, MARK, Marked};
use konfidence_sdk_core::store::{Key, Version};
use konfidence_types::delivery::ActivationReason::{
    Aborted, GatewayRefusesRoute, RouteRejected, Verifying, WaitingForPolicy,
};
use konfidence_types::delivery::{ActivationPhase, ActivationPlan, RoutedStep, SplitKind, VectorActivation};
use kube::ResourceExt;

use super::course::{Goal, Progress};
use super::{Checked, Rules, Wait};
use crate::route::{Verdict, has_users, names};
use crate::steps::{self, Action, RouteWrite, Write, confirm_stage, stamp};

const UNATTENDED: &str = ", because nobody on the hub would abort it; the step begins again when the hub's controllers run \
                          the domain policy";

/// What an activation may do.
pub(super) enum Allowed {
    Nothing,
    Step(i32, Allowance),
    Everything,
}

/// Returns the step that the Gateway has last programmed for an activation.
pub(super) fn routed_step(activation: &VectorActivation) -> Option<&RoutedStep> {
    activation.status.as_ref()?.routed.as_ref()
}

impl<'a> Rules<'a> {
    /// Returns the abort of the vector that the Stage asks for, unless that is active.
    pub(super) fn abort(&self) -> Option<Abort> {
        ablate!(IgnoresAbort => return None);
        let current = self.current.as_ref().filter(|current| !self.is_recorded(&current.id))?;
        Abort::of(&*self.view.stage, current.vector)
    }

    pub(super) fn allowed(&self, activation: &VectorActivation, plan: &ActivationPlan) -> Allowed {
        let (stage, id) = (&*self.view.stage, &plan.vector_deployment);
        // An active vector whose deployment was created again has earned its traffic already.
        if !stage.has(&MARK) || self.is_recorded(id) {
            return Allowed::Everything;
        }
        let Some(mark) = stage.value(&MARK) else { return Allowed::Nothing };
        // In place, a vector has its users as soon as it is deployed.
        let has_begun =
            self.is_in_place() || self.is_settling() || self.view.own_route().is_some_and(|route| has_users(route, id));
        if has_begun && !mark.rollout {
            return Allowed::Everything;
        }
        let allowance = stage.value(&ALLOWANCE).filter(|it| activation.metadata.uid.as_ref() == Some(&it.activation));
        let Some(allowance) = allowance else { return Allowed::Nothing };
        ablate!(IgnoresAllowedShare => return Allowed::Everything);
        let is_valid = has_begun
            || (allowance.digest == mark.digest && allowance.until.is_none_or(|until| self.draft.now() < until));
        match allowance.step {
            Some(step) if is_valid => Allowed::Step(step, allowance),
            Some(step) => Allowed::Step(step, Allowance { traffic: 0, ..allowance }),
            None if is_valid => Allowed::Everything,
            None => Allowed::Nothing,
        }
    }

    /// Returns the course of an activation that may not become active yet. With a `step` it gets that share.
    pub(super) fn held_course<'p>(
        &mut self,
        activation: &VectorActivation,
        plan: &'p ActivationPlan,
        step: Option<(i32, Allowance)>,
    ) -> Checked<(Goal<'p>, Progress)>
    where
        'a: 'p,
    {
        let obstacle = match self.preflight(plan) {
            None => self.backend_obstacle(&plan.rules)?,
            obstacle => obstacle,
        };
        let obstacle = obstacle.or_else(|| {
            let (_, allowance) = step.as_ref()?;
            self.lack_of_route(plan)
                .filter(|_| allowance.splits)
                .or_else(|| self.split_obstacle(activation, plan, allowance))
                .or_else(|| self.lack_of_capacity(allowance.traffic).filter(|_| !plan.rules.is_empty()))
        });
        let (None, Some((step, allowance))) = (&obstacle, step) else {
            let message =
                "the vector is ready, and waits for the policies of the Stage; `konfidence status` shows their gates";
            return Ok((
                self.goal_of_record(),
                Progress::Waits(obstacle.unwrap_or_else(|| Wait::new(WaitingForPolicy, message))),
            ));
        };
        // R68: the Gateway has to know the new backends before they get traffic.
        let stored = routed_step(activation);
        let is_warm = stored.is_some_and(|it| {
            it.traffic > 0 || self.draft.has_come(self.draft.end_of(&it.at, self.view.settings.warm_up))
        });
        // L29
        let is_attended = end_of_share(&*self.view.stage).is_none_or(|end| !self.draft.has_come(end));
        let traffic = if is_warm && is_attended { allowance.traffic.clamp(0, 100) } else { 0 };
        let split = self.split(activation, plan, traffic);
        let verifying = |rules: &Self, generation| {
            let cause = if is_attended { "" } else { UNATTENDED };
            // In place, the old pods are gone before the warm-up begins.
            let share = if rules.is_in_place() { 100 } else { traffic };
            let wait = Wait::new(Verifying, format!("step {step} of the rollout, with {share}% of the traffic{cause}"));
            if stored.is_some_and(|it| (it.step, it.traffic, it.generation) == (step, traffic, generation)) {
                return Progress::Waits(wait);
            }
            let mut routed = RoutedStep::new(step, traffic, generation, stamp(rules.draft.now()));
            routed.split = Some(split.kind).filter(|kind| *kind != SplitKind::Full);
            routed.preview = Some(split.preview.clone()).filter(|value| value != split.candidate.id);
            (routed.destinations, routed.services) = (split.destinations(), rules.own_services());
            Progress::Routed(wait, routed)
        };
        if plan.rules.is_empty() {
            return Ok((self.goal_of_record(), verifying(self, 0)));
        }
        let mut wanted = match self.serving.filter(|record| !record.rules.is_empty()) {
            Some(record) => self.route_of_record(record),
            None => self.route_of_plan(plan),
        };
        wanted.split = Some(Box::new(split.clone()));
        let written = self.view.own_route().filter(|route| wanted.difference(route, self.parent().as_ref()).is_none());
        let progress = match (written, self.verdict()) {
            (None, _) | (_, Verdict::Silent) => Progress::Waits(self.waiting_for_gateway()),
            (Some(route), Verdict::Programmed) => verifying(self, route.metadata.generation.unwrap_or_default()),
            (_, Verdict::Refused(message)) => Progress::Waits(Wait::new(GatewayRefusesRoute, message)),
            (_, Verdict::Rejected { message, is_final }) => {
                self.rejected(activation, message, is_final, RouteRejected.as_str())
            }
        };
        Ok((Goal::Route(wanted, Some(RouteWrite::Split)), progress))
    }

    /// Returns whether the route is that of a first vector which has not passed its steps (G43).
    pub(super) fn has_unearned_route(&self) -> bool {
        let Some(route) = self.view.own_route() else { return false };
        let is_aborted =
            self.abort().is_some() && self.current.as_ref().is_some_and(|current| names(route, &current.id));
        is_aborted
            || self.view.own_activations().any(|(_, activation)| {
                let has_lost =
                    matches!(activation.phase(), Some((ActivationPhase::Failed | ActivationPhase::Skipped, _)));
                has_lost && routed_step(activation).is_some() && names(route, &activation.name_any())
            })
    }

    /// Deletes an aborted activation once a user has removed the abort. The next one has a new uid, so no result carries over.
    pub(super) fn retry_aborted(&mut self) -> bool {
        let activation = self.current.as_ref().and_then(|current| current.activation.own());
        let aborted = activation.filter(|it| it.phase().is_some_and(|(_, phase)| phase.reason == Aborted.as_str()));
        aborted.filter(|_| self.abort().is_none()).is_some_and(|activation| {
            let delete = Write::delete(&Key::of(activation), Version::of(activation));
            self.draft.propose([confirm_stage(&self.view.stage)], steps::write(Action::DiscardActivation, delete))
        })
    }
}
