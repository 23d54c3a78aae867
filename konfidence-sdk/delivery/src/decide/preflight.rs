//! The checks before traffic is switched (R42, R45).

use konfidence_sdk_core::store::{Key, ObjectRef};
use konfidence_types::RouteRule;
use konfidence_types::delivery::ActivationReason::{
    BackendNotFound, BackendNotReady, BackendOfAnotherVector, DeploymentNotReady, GatewayAPIMissing,
    GatewayRefConflict, InvalidDrainPeriod, NoExposedResults, PathNotExposed, PreviousRouteTerminating,
    RemoteTargetUnsupported, RouteConflict,
};
use konfidence_types::delivery::{ActivationPlan, Service, VectorDeployment, annotation};
use konfidence_types::extension::DRAIN_PERIOD;
use konfidence_types::gateway::HttpRoute;
use kube::core::ResourceExt;

use super::gateway::present;
use super::health::inner_outage;
use super::{Checked, Reference, Rules, Wait};
use crate::remote::MOVE;
use crate::route::Backend;
use crate::snapshot::{Generation, Standing};
use crate::{Check, content, route_name};

impl Rules<'_> {
    /// Returns the first obstacle to `plan` that watched objects show.
    pub(super) fn preflight(&self, plan: &ActivationPlan) -> Option<Wait> {
        self.deployment_not_ready(plan)
            .or_else(|| self.remote_target())
            .or_else(|| self.invalid_drain_period())
            .or_else(|| {
                if plan.rules.is_empty() {
                    let is_terminating =
                        matches!(self.view.standing(), Standing::Terminating | Standing::Predecessor(_));
                    self.name_obstacle().filter(|_| is_terminating).or_else(|| self.nothing_exposed(plan))
                } else {
                    self.route_obstacle()
                        .or_else(|| self.path_not_exposed(plan))
                        .or_else(|| self.inner_service_down(plan))
                }
            })
    }

    /// R97. A deployer does not see every failure: Flux passes a `StatefulSet` with `OnDelete` whatever its pods do.
    fn inner_service_down(&self, plan: &ActivationPlan) -> Option<Wait> {
        let name = inner_outage(&self.view.candidate_slices, &plan.rules)?;
        let service = ObjectRef::named(&Key::<Service>::new(self.view.namespace_of_services(), name));
        Some(Wait::new(BackendNotReady, format!("{service} has no ready endpoint; check its pods")).on(service))
    }

    pub(super) fn deployment_not_ready(&self, plan: &ActivationPlan) -> Option<Wait> {
        let ready = self.current.as_ref().and_then(Generation::ready_deployment);
        ready.is_none_or(|deployment| deployment.metadata.uid.as_ref() != Some(&plan.deployment_uid)).then(|| {
            let key = Key::<VectorDeployment>::new(self.view.namespace_name(), &plan.vector_deployment);
            let message = format!("{} is not ready: {}", self.subject(key.name()), self.deployer_says());
            Wait::new(DeploymentNotReady, message).on(ObjectRef::named(&key))
        })
    }

    /// G51
    fn invalid_drain_period(&self) -> Option<Wait> {
        let invalid = DRAIN_PERIOD.read(&self.view.stage.metadata)?.err()?;
        Some(
            Wait::new(InvalidDrainPeriod, format!("{invalid}; correct or remove it"))
                .on(ObjectRef::of(&*self.view.stage)),
        )
    }

    /// R23
    fn remote_target(&self) -> Option<Wait> {
        let remote = present(&self.view.targets).find(|target| !target.is_local())?;
        let target = ObjectRef::of(&**remote);
        let message = match remote.cluster() {
            Some(cluster) => format!("{target} names the cluster {cluster}, but the Stage serves in this one; {MOVE}"),
            None => format!("{target} has a connection that is not supported; make it local or an agent, or delete it"),
        };
        Some(Wait::new(RemoteTargetUnsupported, message).on(target))
    }

    /// R38
    pub(super) fn nothing_exposed(&self, plan: &ActivationPlan) -> Option<Wait> {
        let (id, name) = (&plan.vector_deployment, annotation::ALLOW_NO_ROUTES);
        let is_allowed = self.view.stage.annotations().get(name) == Some(id);
        (self.record.is_some_and(|record| !record.rules.is_empty()) && !is_allowed).then(|| {
            let why = self.current.as_ref().map(unexposed).unwrap_or_default();
            let message = format!(
                "the vector exposes nothing{why}; promote one that does, or, to take the stage off the air, annotate \
                 the Stage with {name}={id}"
            );
            Wait::new(NoExposedResults, message).on(ObjectRef::of(&*self.view.stage))
        })
    }

    /// R98
    fn path_not_exposed(&self, plan: &ActivationPlan) -> Option<Wait> {
        let (id, name) = (&plan.vector_deployment, annotation::ALLOW_NO_ROUTES);
        let deployment = self.current.as_ref()?.ready_deployment()?;
        let mut lost =
            self.record?.rules.iter().filter(|served| !plan.rules.iter().any(|rule| rule.name == served.name));
        let (lost, why) = lost.find_map(|rule| Some((rule, content::suspect_opt_in(deployment, &rule.name)?)))?;
        (self.view.stage.annotations().get(name) != Some(id)).then(|| {
            let message = format!(
                "{} is served now and would disappear ({why}); promote a corrected vector, or, to take the path off the \
                 air, annotate the Stage with {name}={id}",
                lost.path()
            );
            Wait::new(PathNotExposed, message).on(ObjectRef::of(&*self.view.stage))
        })
    }

    /// Returns what prevents any route of this stage.
    pub(super) fn route_obstacle(&self) -> Option<Wait> {
        if matches!(self.view.standing(), Standing::NotServed) {
            let message = "the cluster does not serve HTTPRoutes; install the Gateway API and an implementation of it";
            return Some(Wait::new(GatewayAPIMissing, message));
        }
        if let Reference::Conflict(message) = Reference::of(self.view) {
            return Some(Wait::new(GatewayRefConflict, message));
        }
        let obstacle = if self.is_in_a_rollout() && self.stays() {
            self.parent().and_then(|gateway| self.obstacle_on(&gateway, &self.hosts()))
        } else {
            self.wanted_gateway().and_then(|gateway| self.obstacle_to(&gateway))
        };
        obstacle.or_else(|| self.name_obstacle())
    }

    /// Returns the wait for another route that has the name of ours (R43).
    pub(super) fn name_obstacle(&self) -> Option<Wait> {
        let (reason, why) = match self.view.standing() {
            Standing::Foreign => (RouteConflict, "already exists with another owner; delete or rename it"),
            Standing::Unreadable => (RouteConflict, "cannot be read; repair or delete it"),
            Standing::Terminating => (PreviousRouteTerminating, "is being deleted; if it stays, check its finalizers"),
            Standing::Predecessor(_) => (PreviousRouteTerminating, "belongs to an earlier Stage and will be deleted"),
            Standing::NotServed | Standing::Absent | Standing::Ours(_) => return None,
        };
        let route = ObjectRef::named(&Key::<HttpRoute>::new(self.view.namespace_name(), route_name(self.view.name())));
        Some(Wait::new(reason, format!("{route} {why}")).on(route))
    }

    /// Returns the first backend of `rules` that could not take requests (R45), or would pass them to another vector (R96).
    pub(super) fn backend_obstacle(&self, rules: &[RouteRule]) -> Checked<Option<Wait>> {
        let service =
            |rule: &RouteRule| ObjectRef::named(&Key::<Service>::new(self.view.namespace_of_services(), &rule.service));
        self.draft.read(rules.iter().map(|rule| Check::Service(rule.service.clone())))?;
        for rule in rules {
            if let Some(why) = self.missing_backend((&rule.service, rule.port)) {
                let message = format!("{} of {} {why}; check the deployer", service(rule), rule.path());
                return Ok(Some(Wait::new(BackendNotFound, message).on(service(rule))));
            }
        }
        self.draft.read(rules.iter().map(|rule| Check::Endpoints(rule.service.clone())))?;
        if let Some((rule, (pod, other))) =
            rules.iter().find_map(|it| Some((it, self.view.live.foreign_pods.get(&it.service)?)))
        {
            let message = format!(
                "{} of {} also selects the pod {pod} of the vector {other}; have the deployer add the vector id to \
                 selectors and pod labels, as the shipped templates do, and promote another vector",
                service(rule),
                rule.path()
            );
            return Ok(Some(Wait::new(BackendOfAnotherVector, message).on(service(rule))));
        }
        if !self.view.settings.require_endpoints {
            return Ok(None);
        }
        let is_ready = |rule: &RouteRule| {
            let ports =
                self.view.live.services.get(&rule.service).and_then(|seen| seen.found()).map(|it| &it.spec.ports);
            let port = ports.into_iter().flatten().find(|port| port.port == rule.port && port.is_tcp());
            self.takes_requests(&rule.service, Some(port.and_then(|port| port.name.as_deref()).unwrap_or_default()))
        };
        Ok(rules.iter().find(|rule| !is_ready(rule)).map(|rule| {
            let remedy = "check its pods, its selector and its targetPort";
            let message =
                format!("{} of {} has no ready endpoint for port {}; {remedy}", service(rule), rule.path(), rule.port);
            Wait::new(BackendNotReady, message).on(service(rule))
        }))
    }

    /// Returns why a Gateway would not find a backend. Its Service must have been read.
    pub(super) fn missing_backend(&self, (service, port): Backend<'_>) -> Option<String> {
        match self.view.live.services.get(service).and_then(|seen| seen.found()) {
            None => Some("does not exist".into()),
            Some(service) if service.is_external_name() => Some("has the type ExternalName".into()),
            Some(service) if !service.spec.ports.iter().any(|it| it.port == port && it.is_tcp()) => {
                Some(format!("has no TCP port {port}"))
            }
            Some(_) => None,
        }
    }
}

/// Returns, in brackets, why the vector of `generation` exposes nothing.
pub(super) fn unexposed(generation: &Generation<'_>) -> String {
    generation.ready_deployment().map(|it| format!(" ({})", content::why_unexposed(it))).unwrap_or_default()
}
