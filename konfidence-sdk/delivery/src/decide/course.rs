//! The wanted route, and how far the candidate is on its way to it (R14, R47, R48, R68).

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_types::delivery::ActivationReason::{GatewayRefusesRoute, RouteRejected, WaitingForGateway, WarmingUp};
use konfidence_types::delivery::{ActivationPlan, ActiveVector, RoutedStep, VectorActivation, WarmRoute, annotation};
use konfidence_types::gateway::HttpRoute;
use kube::core::ResourceExt;

use super::allowance::{Allowed, routed_step};
use super::{Checked, Rules, Wait};
use crate::route::{Frame, Verdict, Wanted, names, positions, standby};
use crate::snapshot::Standing;
use crate::steps::stamp;
use crate::{Check, RouteWrite};

/// How long a rejection may last before the activation fails (R47).
const REJECTION_GRACE: SignedDuration = SignedDuration::from_secs(30);
/// The reason in `status.refused` if the Gateway does not support the warm route.
pub(super) const WARM_UP_REJECTED: &str = "WarmUpRejected";

/// What the route should be.
pub(super) enum Goal<'a> {
    /// There is neither a record nor a candidate that may be routed.
    Unchanged,
    /// The vector exposes nothing.
    Absent,
    /// This route. If reaching it is a step of an activation, that step.
    Route(Wanted<'a>, Option<RouteWrite>),
}

/// What follows for the candidate.
pub(super) enum Progress {
    Waits(Wait),
    /// It waits, and the warm route has just been found programmed.
    Warmed(Wait, WarmRoute),
    /// It waits, and the route of a step has just been found programmed.
    Routed(Wait, RoutedStep),
    Commit,
    /// It fails, with this reason for `status.refused`.
    Refuse(&'static str),
}

impl<'a> Rules<'a> {
    pub(super) fn frame(&self) -> Frame<'a> {
        let (view, hosts) = (self.view, self.hosts());
        let positions = view.own_route().map(positions).unwrap_or_default();
        Frame { stage: view.name(), namespace: view.namespace_of_services(), hosts, positions }
    }

    pub(super) fn route_of_record<'r>(&self, record: &'r ActiveVector) -> Wanted<'r>
    where
        'a: 'r,
    {
        Wanted::of_record(&self.view.stage, self.frame(), record)
    }

    pub(crate) fn route_of_plan<'p>(&self, plan: &'p ActivationPlan) -> Wanted<'p>
    where
        'a: 'p,
    {
        Wanted::of_plan(&self.view.stage, self.frame(), plan)
    }

    /// Returns the route of the active record. It keeps the previous backends until the clean write is due.
    pub(super) fn goal_of_record(&mut self) -> Goal<'a> {
        let Some(record) = self.serving else {
            return if self.has_unearned_route() { Goal::Absent } else { Goal::Unchanged };
        };
        if record.rules.is_empty() {
            return Goal::Absent;
        }
        let mut wanted = self.route_of_record(record);
        if let Some(route) = self.view.own_route().filter(|route| self.awaits_clean_write(record, route)) {
            wanted.standby = standby(route);
        }
        Goal::Route(wanted, None)
    }

    fn awaits_clean_write(&mut self, record: &ActiveVector, route: &HttpRoute) -> bool {
        !standby(route).is_empty()
            && self.route_of_record(record).is_carried_by(route)
            && !self.draft.has_come(self.draft.end_of(&record.activated_at, self.view.settings.warm_up))
    }

    pub(super) fn course<'p>(
        &mut self,
        activation: &VectorActivation,
        plan: &'p ActivationPlan,
    ) -> Checked<(Goal<'p>, Progress)>
    where
        'a: 'p,
    {
        match self.allowed(activation, plan) {
            Allowed::Nothing => return self.held_course(activation, plan, None),
            Allowed::Step(step, allowance) => return self.held_course(activation, plan, Some((step, allowance))),
            Allowed::Everything => {}
        }
        if plan.rules.is_empty() {
            return Ok(self.without_route(plan));
        }
        let wanted = self.route_of_plan(plan);
        if let Some(route) = self.view.own_route().filter(|route| wanted.is_carried_by(route)) {
            return self.flipped(activation, plan, route);
        }
        match self.preflight(plan).or_else(|| self.lack_of_capacity(100)) {
            Some(wait) => Ok((self.goal_of_record(), Progress::Waits(wait))),
            None => self.switch(activation, plan),
        }
    }

    /// R38
    fn without_route(&mut self, plan: &ActivationPlan) -> (Goal<'a>, Progress) {
        let has_route =
            matches!(self.view.standing(), Standing::Ours(_) | Standing::Terminating | Standing::Predecessor(_));
        if !has_route && self.nothing_exposed(plan).is_none() {
            let wait = self.deployment_not_ready(plan).or_else(|| self.lack_of_capacity(100));
            return (Goal::Absent, wait.map_or_else(|| self.commit_once_settled(), Progress::Waits));
        }
        match self.preflight(plan) {
            Some(wait) => (self.goal_of_record(), Progress::Waits(wait)),
            None => (Goal::Absent, Progress::Waits(Wait::new(WaitingForGateway, "the route is being deleted"))),
        }
    }

    /// The route carries the plan, and keeps it until the commit or the refusal.
    fn flipped<'p>(
        &mut self,
        activation: &VectorActivation,
        plan: &'p ActivationPlan,
        route: &HttpRoute,
    ) -> Checked<(Goal<'p>, Progress)>
    where
        'a: 'p,
    {
        let (verdict, stored) = (self.verdict(), standby(route));
        let mut wanted = self.route_of_plan(plan).beside(self.serving.map_or(&[], |record| &record.rules));
        wanted.standby.retain(|rule, backend| stored.get(rule).is_some_and(|stored| *stored == *backend));
        if verdict.is_rejection() {
            // R52: the Gateway may only be missing a Service of the previous vector.
            self.draft.read(wanted.standby.values().map(|(service, _)| Check::Service((*service).into())))?;
            wanted.standby.retain(|_, backend| self.missing_backend(*backend).is_none());
        }
        let collision = self.parent().and_then(|parent| self.collision(&parent));
        let progress = match (collision, verdict) {
            (None, Verdict::Rejected { message, is_final }) => {
                self.rejected(activation, message, is_final, RouteRejected.as_str())
            }
            (collision, verdict) => match (self.deployment_not_ready(plan).or(collision), verdict) {
                (Some(wait), _) => Progress::Waits(wait),
                (None, Verdict::Programmed) if wanted.has_matches_of(route) => self.commit_once_settled(),
                (None, Verdict::Refused(message)) => Progress::Waits(Wait::new(GatewayRefusesRoute, message)),
                (None, _) => Progress::Waits(self.waiting_for_gateway()),
            },
        };
        Ok((Goal::Route(wanted, None), progress))
    }

    /// The watched objects allow the flip. Services are read only before a write and after a rejection.
    fn switch<'p>(&mut self, activation: &VectorActivation, plan: &'p ActivationPlan) -> Checked<(Goal<'p>, Progress)>
    where
        'a: 'p,
    {
        let verdict = self.verdict();
        let warming = Wait::new(
            WarmingUp,
            "the Gateway must first know the new backends, which have weight 0 in the route; if that lasts, check that \
             its controller runs",
        );
        let warm_up = self.warm_up(plan);
        let is_warm = warm_up
            .as_ref()
            .is_some_and(|(_, route, warm)| warm.is_carried_by(route) && standby(route) == warm.standby);

        if let Some((_, route, warm)) = warm_up.as_ref().filter(|_| is_warm) {
            let generation = route.metadata.generation.unwrap_or_default();
            let seen =
                activation.status.as_ref().and_then(|it| it.warm.as_ref()).filter(|it| it.generation == generation);
            let waits = match (&verdict, seen) {
                (Verdict::Rejected { .. }, _) => None,
                (Verdict::Refused(message), _) => Some(Progress::Waits(Wait::new(GatewayRefusesRoute, message))),
                (Verdict::Silent, _) => Some(Progress::Waits(warming.clone())),
                (Verdict::Programmed, None) => {
                    Some(Progress::Warmed(warming.clone(), WarmRoute::new(generation, stamp(self.draft.now()))))
                }
                (Verdict::Programmed, Some(seen)) => {
                    let is_due = self.draft.has_come(self.draft.end_of(&seen.at, self.view.settings.warm_up));
                    (!is_due).then(|| Progress::Waits(warming.clone()))
                }
            };
            if let Some(progress) = waits {
                return Ok((Goal::Route(warm.clone(), None), progress));
            }
        }

        if let Some(wait) = self.backend_obstacle(&plan.rules)? {
            return Ok((self.goal_of_record(), Progress::Waits(wait)));
        }
        let flip = |rules: &Self, wanted| {
            (Goal::Route(wanted, Some(RouteWrite::Flip)), Progress::Waits(rules.waiting_for_gateway()))
        };
        let planned = self.route_of_plan(plan);
        // The steps have warmed the route, and a warm write would take their traffic back.
        if routed_step(activation).is_some() && self.view.own_route().is_some_and(|route| names(route, planned.id)) {
            return Ok(flip(self, planned.beside(self.serving.map_or(&[], |record| &record.rules))));
        }
        let Some((record, route, warm)) = warm_up else { return Ok(flip(self, planned)) };
        // If the serving route is broken already, the new vector may be the cure. A rejection says so only if the route has no
        // backend of another vector.
        if verdict.is_rejection() && standby(route).is_empty() && self.route_of_record(record).is_carried_by(route) {
            return Ok(flip(self, planned));
        }
        self.draft.read(record.rules.iter().map(|rule| Check::Service(rule.service.clone())))?;
        if record.rules.iter().any(|rule| self.missing_backend((&rule.service, rule.port)).is_some()) {
            return Ok(flip(self, planned));
        }
        Ok(match verdict {
            Verdict::Rejected { message, is_final } if is_warm => {
                // A Gateway that cannot resolve the new backend would fail every request after a retry without a warm-up.
                let reason = if is_final { WARM_UP_REJECTED } else { RouteRejected.as_str() };
                (Goal::Route(warm, None), self.rejected(activation, message, is_final, reason))
            }
            _ if is_warm => flip(self, planned.beside(&record.rules)),
            _ if self.awaits_clean_write(record, route) => (self.goal_of_record(), Progress::Waits(warming)),
            _ => (Goal::Route(warm, Some(RouteWrite::Warm)), Progress::Waits(warming)),
        })
    }

    /// Returns the record, the stored route and the warm route, unless the flip to `plan` is a single write.
    fn warm_up<'p>(&self, plan: &'p ActivationPlan) -> Option<(&'a ActiveVector, &'a HttpRoute, Wanted<'p>)>
    where
        'a: 'p,
    {
        let (record, route) = self.serving.zip(self.view.own_route())?;
        let warm = self.route_of_record(record).beside(&plan.rules);
        let serves_record = route.annotations().get(annotation::ACTIVE_DEPLOYMENT) == Some(&record.vector_deployment)
            && !route.spec.parent_refs.is_empty();
        // The refused activation is gone only if a user has deleted it to try again.
        let is_retry = self.view.status().and_then(|status| status.refused.as_ref()).is_some_and(|refused| {
            let mut activations = self.view.own_activations();
            refused.reason == WARM_UP_REJECTED
                && !activations.any(|(_, it)| it.uid().as_ref() == Some(&refused.activation_uid))
        });
        let is_wanted = self.view.settings.warm_up.is_positive() && !warm.standby.is_empty();
        (is_wanted && serves_record && !is_retry).then_some((record, route, warm))
    }

    /// R47
    pub(super) fn rejected(
        &mut self,
        activation: &VectorActivation,
        message: String,
        is_final: bool,
        reason: &'static str,
    ) -> Progress {
        let since = self.draft.waiting_since(activation.phase().map(|(_, it)| it), RouteRejected.as_str());
        // Without a record there is nothing to return to.
        if self.serving.is_some() && (is_final || self.draft.has_come(after(since, REJECTION_GRACE))) {
            Progress::Refuse(reason)
        } else {
            Progress::Waits(Wait::new(RouteRejected, message))
        }
    }

    pub(super) fn waiting_for_gateway(&self) -> Wait {
        let gateway = self.parent().map(|gateway| format!(" {gateway}")).unwrap_or_default();
        let remedy = "if that lasts, check that the Gateway and its class exist and that their controller runs";
        Wait::new(WaitingForGateway, format!("gateway{gateway} has not reported on the new route yet; {remedy}"))
    }
}
