//! The Gateway of a stage: which one is wanted (R20), whether it can be used (R21, R44), and the move to it.

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::list;
use konfidence_sdk_core::store::{Key, Listed, ObjectRef};
use konfidence_types::delivery::ActivationReason::{
    ChangeDeferred, GatewayNotFound, GatewayRefusesRoute, HostOutsideListener, StageNameCollision,
};
use konfidence_types::delivery::{DEFAULT_GATEWAY, DeploymentTarget, GatewayRef, label};
use konfidence_types::gateway::{self, Gateway, HttpRoute, Listener};
use kube::core::{ResourceExt, Selector, SelectorExt};

use super::split::USE_CORE;
use super::{Rules, Wait};
use crate::Action;
use crate::hosts::is_among;
use crate::route::{Verdict, was_accepted};
use crate::snapshot::{StageView, is_route_of_a_stage};
use crate::steps::{self, Write};

pub(super) const AFTER_THE_ROLLOUT: &str =
    "it takes effect when the rollout has ended; to have it sooner, abort and retry the rollout";

/// The Gateway that the targets of a namespace name (R20).
pub(crate) enum Reference {
    None,
    One(GatewayRef),
    /// The targets disagree, as the text describes.
    Conflict(String),
}

impl Reference {
    pub(crate) fn of(view: &StageView) -> Self {
        Self::among(&view.targets)
    }

    pub(super) fn among(targets: &Listed<DeploymentTarget>) -> Self {
        if let Some(it) = targets.unreadable.first() {
            return Self::Conflict(format!("{} cannot be read: {}; repair or delete it", it.object, it.message));
        }
        let mut named: BTreeSet<_> = present(targets).filter_map(|target| target.gateway()).collect();
        if named.len() > 1 {
            let each = present(targets).filter_map(|it| Some(format!("{} names {}", it.name_any(), it.gateway()?)));
            let named = list(&Vec::from_iter(each.collect::<BTreeSet<_>>()), ", ");
            return Self::Conflict(format!("the DeploymentTargets name different Gateways: {named}; make them agree"));
        }
        named.pop_first().map_or(Self::None, Self::One)
    }

    /// Returns the Gateway that the stage should be on. During a conflict it stays where it is, if it is anywhere.
    pub(crate) fn wanted(self, view: &StageView) -> Option<GatewayRef> {
        match self {
            Self::One(gateway) => Some(gateway),
            Self::None => {
                present_gateway(view).or_else(|| Some(GatewayRef::new(view.namespace_name(), DEFAULT_GATEWAY, None)))
            }
            Self::Conflict(_) => present_gateway(view),
        }
    }
}

/// Returns the targets that are not being deleted.
pub(super) fn present(targets: &Listed<DeploymentTarget>) -> impl Iterator<Item = &Arc<DeploymentTarget>> {
    targets.items.iter().filter(|target| target.metadata.deletion_timestamp.is_none())
}

/// Returns the Gateway of the record, or else that of the route.
fn present_gateway(view: &StageView) -> Option<GatewayRef> {
    view.record().and_then(|record| record.gateway.clone()).or_else(|| view.own_route()?.gateways().next())
}

impl Rules<'_> {
    pub(crate) fn wanted_gateway(&self) -> Option<GatewayRef> {
        Reference::of(self.view).wanted(self.view)
    }

    pub(super) fn attached_gateway(&self) -> Option<GatewayRef> {
        self.view.own_route()?.gateways().next()
    }

    /// Returns the Gateway that the route is to be attached to now: always the record's, if it has one (R21).
    pub(super) fn parent(&self) -> Option<GatewayRef> {
        self.record
            .and_then(|record| record.gateway.clone())
            .or_else(|| if self.stays() { present_gateway(self.view) } else { self.wanted_gateway() })
    }

    /// Returns whether something keeps the route from its wanted Gateway or host names. It gets both or neither.
    pub(super) fn stays(&self) -> bool {
        self.wanted_hosts.is_err() || matches!(self.pending_move(), Some((_, Some(_))))
    }

    /// Returns the Gateway that the stage has to move to, or on which it has to get other host names, and what prevents that.
    pub(super) fn pending_move(&self) -> Option<(GatewayRef, Option<Wait>)> {
        let present = present_gateway(self.view)?;
        let wanted = self.wanted_gateway().filter(|wanted| *wanted != present || self.has_other_hosts())?;
        let deferred =
            || (self.has_other_hosts() && self.is_in_a_rollout()).then(|| Wait::new(ChangeDeferred, AFTER_THE_ROLLOUT));
        let obstacle = self.obstacle_to(&wanted).or_else(deferred);
        Some((wanted, obstacle))
    }

    /// Returns why the route cannot be on `gateway` with the host names that the Stage asks for.
    pub(super) fn obstacle_to(&self, gateway: &GatewayRef) -> Option<Wait> {
        self.wanted_hosts.as_ref().map_or_else(|wait| Some(wait.clone()), |hosts| self.obstacle_on(gateway, hosts))
    }

    /// R21: the record moves first, and the route follows it.
    pub(super) fn move_record(&mut self) -> bool {
        let Some(record) = self.record.filter(|record| !record.rules.is_empty()) else { return false };
        let Some((gateway, None)) = self.pending_move() else { return false };
        let mut record = record.clone();
        (record.gateway, record.hosts) = (Some(gateway), self.wanted_hosts.clone().unwrap_or_default());
        let write = Write::edit_status(&*self.view.stage, |stage| {
            stage.status.get_or_insert_default().active = Some(record.into());
        });
        self.draft.propose([], steps::write(Action::MoveRecord, write))
    }

    /// Returns why the route cannot be on `gateway`. Where it is already, the Gateway's own verdict tells if it is admitted.
    pub(super) fn obstacle_on(&self, gateway: &GatewayRef, hosts: &[String]) -> Option<Wait> {
        let Some(found) = self.gateway(gateway) else { return Some(not_found(gateway)) };
        let is_there = self.attached_gateway().as_ref() == Some(gateway);
        if let Some(wait) = self.fault_of(gateway) {
            return Some(wait);
        }
        // A class that no controller serves leaves no other trace, and a route must not leave a working Gateway for it.
        let is_move = present_gateway(self.view).is_some_and(|present| present != *gateway);
        if is_move && found.programmed().is_none_or(|programmed| programmed.status != "True") {
            let message = format!("gateway {gateway} has not reported Programmed=True; check that its controller runs");
            return Some(Wait::new(GatewayRefusesRoute, message).on(ObjectRef::of(found)));
        }
        if !is_there && !found.spec.listeners.iter().any(|listener| self.admits(listener, gateway)) {
            let has_name = |name: &String| found.spec.listeners.iter().any(|listener| listener.name == *name);
            let lack = if gateway.section_name.as_ref().is_none_or(has_name) {
                format!("has no HTTP listener that admits HTTPRoutes of namespace {}", self.view.namespace_name())
            } else {
                "has no listener of that name".into()
            };
            let message =
                format!("gateway {gateway} {lack}; correct its listeners or the gatewayRef of the DeploymentTarget");
            return Some(Wait::new(GatewayRefusesRoute, message).on(ObjectRef::of(found)));
        }
        let takes = |host: &str| {
            let mut admitting = found.spec.listeners.iter().filter(|listener| self.admits(listener, gateway));
            admitting.any(|listener| listener.hostname.as_ref().is_none_or(|pattern| is_among(host, pattern)))
        };
        // A Gateway accepts a route if it takes one of its host names, and says nothing of the others.
        if let Some(host) = hosts.iter().find(|host| !takes(host)) {
            let message = format!(
                "gateway {gateway} has no listener for the host {host} that admits HTTPRoutes of namespace {}; choose \
                 another host, or have the Gateway's admin add one",
                self.view.namespace_name()
            );
            return Some(Wait::new(HostOutsideListener, message).on(ObjectRef::of(found)));
        }
        if !hosts.is_empty() {
            return None;
        }
        self.namesake(gateway).or_else(|| self.namesake_on_port(gateway))
    }

    /// Returns the wait for a stage of the same name whose Gateway the proxy merges with `gateway` (R111).
    ///
    /// A route that is attached stays: two installations of the proxy may share a class, and then nothing collides.
    fn namesake_on_port(&self, gateway: &GatewayRef) -> Option<Wait> {
        let own = self.gateway(gateway)?;
        let has_no_hosts = self.view.own_route().is_some_and(|route| route.spec.hostnames.is_empty());
        if has_no_hosts && self.attached_gateway().as_ref() == Some(gateway) {
            return None;
        }
        let holds = |rival: &HttpRoute, other: &Gateway| {
            is_route_of_a_stage(rival, self.view.name())
                && other.spec.gateway_class_name == own.spec.gateway_class_name
                && rival.gateways().any(|parent| {
                    was_accepted(rival, &parent, self.controller(gateway))
                        && !entry_points(own, gateway).is_disjoint(&entry_points(other, &parent))
                })
        };
        let mut namesakes = self.view.gateways.get(gateway)?.merged_namesakes.iter();
        let (holder, _) = namesakes.find(|(rival, other)| holds(rival, other))?;
        let holder = ObjectRef::of(&**holder);
        let message = format!(
            "{holder} already serves a stage of this name on the port of gateway {gateway}, and Traefik merges Gateways \
             with the same port; give the stages host names, or give each landscape its own port or GatewayClass"
        );
        Some(Wait::new(StageNameCollision, message).on(holder))
    }

    /// Returns why a Gateway that exists can carry no route (R46).
    pub(super) fn fault_of(&self, gateway: &GatewayRef) -> Option<Wait> {
        let found = self.gateway(gateway)?;
        let why = if self.controller(gateway).is_none() {
            format!("its GatewayClass {} does not exist", foreign(&found.spec.gateway_class_name))
        } else {
            let programmed = found.programmed().filter(|programmed| programmed.status == "False")?;
            foreign(
                format!("it reports Programmed=False, {}: {}", programmed.reason, programmed.message)
                    .trim_end_matches([':', ' ']),
            )
        };
        let message = format!("gateway {gateway} does not work ({why}); the Gateway's admin must correct that");
        Some(Wait::new(GatewayRefusesRoute, message).on(ObjectRef::of(found)))
    }

    pub(super) fn gateway(&self, gateway: &GatewayRef) -> Option<&Gateway> {
        self.view.gateways.get(gateway)?.gateway.found().map(|found| &**found)
    }

    pub(super) fn controller(&self, gateway: &GatewayRef) -> Option<&str> {
        self.view.gateways.get(gateway)?.controller.as_deref()
    }

    /// Returns what the Gateway that the route belongs on says about it.
    pub(super) fn verdict(&self) -> Verdict {
        let route = self.view.own_route().zip(self.parent());
        route.map_or(Verdict::Silent, |(route, parent)| self.verdict_of(route, &parent))
    }

    /// Returns what `gateway` says about `route`. If it does not work itself, what it says about a route does not count.
    pub(super) fn verdict_of(&self, route: &HttpRoute, gateway: &GatewayRef) -> Verdict {
        match self.fault_of(gateway) {
            Some(wait) => Verdict::Refused(wait.message),
            None => match Verdict::of(route, gateway, self.controller(gateway)) {
                Verdict::Rejected { message, is_final } if has_backend_filters(route) => Verdict::Rejected {
                    message: format!("{message}; if it cannot filter on backends, {USE_CORE}"),
                    is_final,
                },
                verdict => verdict,
            },
        }
    }

    fn admits(&self, listener: &Listener, gateway: &GatewayRef) -> bool {
        let allowed = &listener.allowed_routes;
        let admits_namespace = match allowed.namespaces.from.as_deref() {
            None | Some("Same") => gateway.namespace == self.view.namespace_name(),
            Some("All") => true,
            Some("Selector") => {
                let selector = allowed.namespaces.selector.clone().and_then(|it| Selector::try_from(it).ok());
                selector.zip(self.view.namespace.found()).is_some_and(|(it, namespace)| it.matches(namespace.labels()))
            }
            Some(_) => false,
        };
        let mut kinds = allowed.kinds.iter().filter(|it| it.group.as_deref().is_none_or(|it| it == gateway::GROUP));
        admits_namespace
            && gateway.section_name.as_ref().is_none_or(|name| *name == listener.name)
            && matches!(&*listener.protocol, "HTTP" | "HTTPS")
            && (allowed.kinds.is_empty() || kinds.any(|it| it.kind == "HTTPRoute"))
    }

    /// Returns the wait for a namesake on `gateway`, unless host names keep the two apart.
    pub(super) fn collision(&self, gateway: &GatewayRef) -> Option<Wait> {
        self.namesake(gateway).filter(|_| self.hosts().is_empty())
    }

    /// Returns the wait for a stage of the same name in another namespace that holds the name on `gateway` (R44).
    fn namesake(&self, gateway: &GatewayRef) -> Option<Wait> {
        let age = |route: &HttpRoute| (route.creation_timestamp(), route.namespace());
        let attached = self
            .view
            .own_route()
            .filter(|route| route.spec.hostnames.is_empty() && route.gateways().any(|it| it == *gateway));
        let holds = |rival: &HttpRoute| {
            is_route_of_a_stage(rival, self.view.name())
                && rival.spec.hostnames.is_empty()
                && rival.labels().get(label::STAGE_NAME).is_some_and(|stage| stage == self.view.name())
                && rival
                    .gateways()
                    .any(|it| overlap(&it, gateway) && was_accepted(rival, &it, self.controller(gateway)))
        };
        let mut namesakes = self.view.gateways.get(gateway)?.namesakes.iter();
        let holder = namesakes.find(|rival| holds(rival) && attached.is_none_or(|own| age(rival) < age(own)))?;
        let holder = ObjectRef::of(&**holder);
        let remedy = "rename one Stage, give them host names, or give each landscape its own Gateway or listener";
        let message = format!("{holder} already serves a stage of this name on gateway {gateway}; {remedy}");
        Some(Wait::new(StageNameCollision, message).on(holder))
    }
}

fn has_backend_filters(route: &HttpRoute) -> bool {
    route.spec.rules.iter().flat_map(|rule| &rule.backend_refs).any(|backend| !backend.filters.is_empty())
}

/// Returns the port and the host name of each listener of `gateway` that `reference` can mean.
fn entry_points<'g>(gateway: &'g Gateway, reference: &GatewayRef) -> BTreeSet<(i32, Option<&'g str>)> {
    let is_meant = |listener: &&Listener| reference.section_name.as_ref().is_none_or(|name| *name == listener.name);
    gateway
        .spec
        .listeners
        .iter()
        .filter(is_meant)
        .map(|listener| (listener.port, listener.hostname.as_deref()))
        .collect()
}

/// Returns whether two references can mean the same listener.
fn overlap(one: &GatewayRef, other: &GatewayRef) -> bool {
    (&one.namespace, &one.name) == (&other.namespace, &other.name)
        && one.section_name.as_ref().zip(other.section_name.as_ref()).is_none_or(|(one, other)| one == other)
}

pub(super) fn not_found(gateway: &GatewayRef) -> Wait {
    let key = Key::<Gateway>::new(&gateway.namespace, &gateway.name);
    let message =
        format!("gateway {key} does not exist; create it, or name another in the gatewayRef of a DeploymentTarget");
    Wait::new(GatewayNotFound, message).on(ObjectRef::named(&key))
}
