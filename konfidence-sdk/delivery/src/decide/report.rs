//! The conditions of a Stage (section 11 of the specification).

use konfidence_sdk_core::condition::{foreign, to_the_second};
use konfidence_sdk_core::kernel::Notes;
use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::release::stages::git_target;
use konfidence_types::condition_type::{READY, SERVING, STALLED};
use konfidence_types::delivery::condition_type::{
    ACTIVE_VECTOR_DOWN, DEPLOYMENT_FAILING, GATEWAY_PENDING, HAS_DEPLOYER, OVERDUE, VECTOR_DEPLOYED,
};
use konfidence_types::delivery::{
    ActivationPhase, ActivationReason, ActiveVector, DeliveryEvent, DeploymentReason, SplitKind, VectorDeployment,
};
use konfidence_types::deployer::DeployerReason::{Deploying, Migrating, Preparing, Starting, Updating};
use konfidence_types::gateway::HttpRoute;
use konfidence_types::{Condition, Conditions, GROUP, ServingReason, StageReason, VectorDeploymentRef};
use kube::ResourceExt;
use kube::core::Resource;

use super::activation::is_unwatched;
use super::allowance::routed_step;
use super::gateway::{AFTER_THE_ROLLOUT, not_found};
use super::preflight::unexposed;
use super::split::USE_CORE;
use super::{Reference, Rules, Wait};
use crate::route::{self, Verdict};
use crate::snapshot::{Generation, Standing, reported};
use crate::steps::{self, STYLE, Write};
use crate::{Action, RouteWrite};

/// The reason and the message of `Serving`.
type Serving = (ServingReason, String);

/// Returns the message of `Ready=True`.
pub(super) fn active(record: &ActiveVector) -> String {
    format!("vector {} of generation {} is active", record.vector_deployment, record.stage_generation)
}

impl Rules<'_> {
    pub(super) fn report_stage(&mut self) {
        let mut notes = self.stage_notes();
        // What the previous vector waited for says nothing about how long this one has (R65).
        let is_of_previous = |it: &Condition| it.observed_generation.is_some_and(|it| it != self.view.generation());
        let stored = self.view.condition(READY).filter(|stored| !is_of_previous(stored));
        let (reason, mut message) = self.ready();
        if matches!(reason, StageReason::Deploying | StageReason::MigrationRequired | StageReason::NameOccupied) {
            message = self.draft.mark_overdue(&mut notes, stored, reason.as_str(), &message);
        }
        if reason == StageReason::Deploying && notes.get(OVERDUE).is_some() && self.deployer_report().is_none() {
            message = format!("no deployer has answered, so check that one runs for this landscape: {message}");
        }
        // For an application, `status` shows the condition `ActiveVectorDown` itself.
        if let Some(downtime) = self.downtime_beside(self.record).filter(|_| !self.has_application()) {
            message = format!("{message}; meanwhile {downtime}");
        }
        if self.migration.is_some() {
            self.draft.look_again(stored, reason.as_str());
        }
        // A new Stage has all that its spec asks for. Otherwise no release that contains one would ever be ready.
        let is_new = reason == StageReason::VectorEmpty && self.record.is_none();
        let is_unknown = self.abort().is_none() && self.lost_cluster().is_some();
        notes.set(READY, (!is_unknown).then_some(reason == StageReason::Active || is_new), reason, message);
        if let Some(ready) = notes.conditions.iter_mut().find(|it| it.type_ == READY && stored.is_none()) {
            ready.last_transition_time.0 = to_the_second(self.draft.now());
        }

        let mut latest = self.view.status().and_then(|status| status.latest_vector_deployment_ref.clone());
        if self.halted.is_none() {
            latest = self.latest_deployment();
            self.note_serving(&mut notes, self.record);
            self.watch_obstacles();
            if let Some(end) = self.end_of_verification() {
                self.draft.has_come(end);
            }
        }
        self.note_deployer(&mut notes);
        self.note_stall(&mut notes);
        let generation = self.view.stage.metadata.generation;
        let is_shown = self.view.status().is_some_and(|it| {
            it.conditions == notes.conditions
                && it.latest_vector_deployment_ref == latest
                && it.observed_generation == generation
        });
        if !is_shown {
            let write = Write::edit_status(&*self.view.stage, |stage| {
                let status = stage.status.get_or_insert_default();
                (status.conditions, status.latest_vector_deployment_ref) = (notes.conditions, latest);
                status.observed_generation = generation;
            });
            self.draft.propose([], steps::write(Action::ReportStage, write).with_events(notes.events));
        }
    }

    /// Tells promotion that the first vector is going to be deployed. An application and a Stage in git show that themselves.
    fn note_deployer(&self, notes: &mut Notes) {
        let targets = &self.view.targets;
        let is_expected = !targets.items.is_empty() || self.deployer_report().is_some();
        if self.record.is_none() && is_expected && !self.has_application() && git_target(targets).is_none() {
            notes.set(
                HAS_DEPLOYER,
                true,
                ServingReason::NeverActivated,
                "promotions from this Stage wait until a vector runs",
            );
        } else {
            notes.remove(HAS_DEPLOYER);
        }
    }

    /// Asks for another pass if the active vector's route, or its move, waits for something that no watch reports.
    fn watch_obstacles(&mut self) {
        if self.record.is_none_or(|record| record.rules.is_empty()) {
            return;
        }
        self.draft.plan.retry |= matches!(self.view.standing(), Standing::NotServed);
        let collision = self.parent().and_then(|parent| self.collision(&parent));
        let obstacles = [
            self.name_obstacle(),
            collision,
            self.wanted_hosts.clone().err(),
            self.pending_move().and_then(|(_, obstacle)| obstacle),
        ];
        if obstacles.iter().flatten().any(|wait| is_unwatched(wait.reason)) {
            let stored = self.view.condition(SERVING);
            self.draft.look_again(stored, stored.map_or("", |stored| &stored.reason));
        }
    }

    pub(super) fn stage_notes(&self) -> Notes {
        Notes::of(STYLE, &*self.view.stage, self.draft.now())
    }

    /// Sets or removes `Stalled`, by the `Ready` and `Serving` of `notes`.
    pub(super) fn note_stall(&self, notes: &mut Notes) {
        if notes.get(OVERDUE).map(|it| &it.reason) != notes.get(READY).map(|it| &it.reason) {
            notes.remove(OVERDUE);
        }
        let Some(ready) = notes.get(READY) else { return };
        let is_stalled = match ready.reason.parse() {
            Ok(StageReason::Active) => {
                let is_down = notes.get(SERVING).is_some_and(|serving| serving.status == "False");
                return notes.stall(SERVING, is_down && !notes.has_reason(SERVING, ServingReason::NoExposedResults));
            }
            Ok(StageReason::Deploying) if self.is_retrying() => false,
            // A rollout or a migration may take any time, so only the deployer can call it stalled.
            Ok(StageReason::Deploying | StageReason::MigrationRequired | StageReason::ActiveVectorNotReady) => {
                let deployment = self.current.as_ref().and_then(|current| current.deployment.own());
                deployment.and_then(|it| reported(it, STALLED)).is_some_and(|it| it.status == "True")
            }
            Ok(StageReason::AwaitingAgent) => false,
            Ok(StageReason::NameOccupied) => notes.get(OVERDUE).is_some(),
            Ok(StageReason::Activating) => {
                self.current.as_ref().and_then(|current| current.activation.own()).is_some_and(|it| it.is(OVERDUE))
            }
            _ => ready.status != "True",
        };
        notes.stall(READY, is_stalled);
    }

    pub(super) fn latest_deployment(&self) -> Option<VectorDeploymentRef> {
        let current = self.current.as_ref().filter(|current| current.deployment.own().is_some())?;
        let (api_group, kind) = (GROUP.into(), VectorDeployment::kind(&()).into());
        Some(VectorDeploymentRef { api_group, kind, name: current.id.clone(), namespace: None })
    }

    /// Returns the reason and the message of `Ready`.
    pub(crate) fn ready(&self) -> (StageReason, String) {
        if let Some(halted) = &self.halted {
            return halted.clone();
        }
        if let Some((_, message)) = self.draft.refused.first() {
            return (StageReason::WriteRefused, (*message).to_owned());
        }
        let Some(current) = &self.current else {
            if let Some(fault) = InGit::of(&*self.view.stage).fault {
                return (StageReason::Deploying, fault);
            }
            return (StageReason::VectorEmpty, "spec.vector is empty; promote a vector to the Stage".into());
        };
        let Generation { version, deployment, activation, id, .. } = current;
        if let Some(abort) = self.abort() {
            if current.was_stopped() {
                return (StageReason::ActivationFailed, abort.to_string());
            }
            let other = if self.has_application() { "push a correction" } else { "promote another vector" };
            let remedy = format!("{other}, or run `konfidence retry stage/{}`", self.name_in_commands());
            return (StageReason::ActivationFailed, format!("{abort}; {remedy}"));
        }
        if let Some(why) = version.occupied().or(deployment.occupied()).or(activation.occupied()) {
            return (StageReason::NameOccupied, why.into());
        }
        if let Some((activation, (phase, it))) = activation.own().and_then(|it| Some((it, it.phase()?))) {
            let message = format!("{}: {}", it.reason, it.message);
            match phase {
                ActivationPhase::Succeeded => {}
                ActivationPhase::InProgress if !self.is_refused(activation) => {
                    return (StageReason::Activating, message);
                }
                _ => return (StageReason::ActivationFailed, message),
            }
        }
        match (self.record.filter(|record| record.vector_deployment == *id), &self.migration) {
            (Some(_), _) if current.ready_deployment().is_none() => {
                (StageReason::ActiveVectorNotReady, format!("{}: {}", self.subject(id), self.deployer_says()))
            }
            (Some(_), _) if let Some(outage) = &self.outage => {
                (StageReason::ActiveVectorNotReady, outage.message.clone())
            }
            (_, Some(missing)) => (StageReason::MigrationRequired, missing.clone()),
            (Some(record), None) => (StageReason::Active, active(record)),
            (None, None) if self.is_retrying() => (StageReason::Deploying, "the vector is tried again".into()),
            (None, None) => (StageReason::Deploying, self.deployer_says()),
        }
    }

    /// Returns what a deployer's report is about: the vector of an application, or else the object that has the report.
    pub(super) fn subject(&self, id: &str) -> String {
        if self.has_application() { format!("vector {}", self.name_of(id)) } else { format!("VectorDeployment {id}") }
    }

    /// Returns the condition in which the deployer says most about the current vector.
    fn deployer_report(&self) -> Option<&Condition> {
        let deployment = self.current.as_ref().and_then(|current| current.deployment.own());
        // That reason only repeats `VectorDeployed`, which has the cause.
        let ready = deployment
            .and_then(|it| reported(it, READY))
            .filter(|it| it.reason != DeploymentReason::VectorNotDeployed.as_str());
        ready.or_else(|| reported(deployment?, VECTOR_DEPLOYED))
    }

    /// Returns the deployer's reason and message for the current vector.
    pub(super) fn deployer_says(&self) -> String {
        // The Stage has the first reason itself, and the messages of an application's progress repeat the others.
        let adds_nothing = |it: &Condition| match it.reason.parse() {
            Ok(Deploying) => true,
            _ if git_target(&self.view.targets).is_some() => true,
            Ok(Migrating | Preparing | Starting | Updating) => self.has_application(),
            _ => false,
        };
        match self.deployer_report() {
            Some(it) if adds_nothing(it) && !it.message.is_empty() => foreign(&it.message),
            Some(it) => foreign(format!("{}: {}", it.reason, it.message).trim_end_matches([':', ' '])),
            None => "the deployment has yet to begin".into(),
        }
    }

    pub(super) fn note_serving(&self, notes: &mut Notes, record: Option<&ActiveVector>) {
        let (reason, message) = self.serving(record);
        if reason == ServingReason::RouteContested && !notes.has_reason(SERVING, reason) {
            notes.warn(DeliveryEvent::RouteContested, &message);
        }
        let serves = matches!(
            reason,
            ServingReason::RouteProgrammed
                | ServingReason::InPlace
                | ServingReason::SideBySide
                | ServingReason::Updating
        );
        notes.set(
            SERVING,
            (reason != ServingReason::RouteUpdating && self.lost_cluster().is_none()).then_some(serves),
            reason,
            message,
        );
        self.note_application(notes, record);
        self.note_answering(notes, record);
        self.note_return(notes, record);
        self.note_findings(notes, record);
        self.note_failures(notes, record);
        match self.gateway_pending() {
            Some((reason, message)) => _ = notes.set(GATEWAY_PENDING, true, reason, message),
            None => notes.remove(GATEWAY_PENDING),
        }
    }

    /// Sets or removes the conditions for two failures that the reason of `Ready` does not show (R97, R99).
    fn note_failures(&self, notes: &mut Notes, record: Option<&ActiveVector>) {
        match self.downtime_beside(record) {
            Some(message) => _ = notes.set(ACTIVE_VECTOR_DOWN, true, StageReason::ActiveVectorNotReady, message),
            None => notes.remove(ACTIVE_VECTOR_DOWN),
        }
        let is_failure =
            |it: &&Condition| it.status == "False" && ["Failed", "Error"].iter().any(|end| it.reason.ends_with(end));
        let is_deploying = notes.has_reason(READY, StageReason::Deploying) && !self.is_retrying();
        match self.deployer_report().filter(is_failure).filter(|_| is_deploying) {
            Some(report) => _ = notes.set(DEPLOYMENT_FAILING, true, report.reason.as_str(), self.deployer_says()),
            None => notes.remove(DEPLOYMENT_FAILING),
        }
    }

    /// R64
    pub(crate) fn serving(&self, record: Option<&ActiveVector>) -> Serving {
        if let Some(fault) = self.fault_of_application(record) {
            return fault;
        }
        if self.has_application() && record.is_none_or(|record| record.rules.is_empty()) {
            return self.serving_without_route(record);
        }
        let (reason, message) = match (self.view.standing(), record) {
            (Standing::Ours(route), _) => self.held_up(Some(route)).unwrap_or_else(|| self.serving_through(route)),
            (Standing::Terminating, _) if let Some(wait) = self.name_obstacle() => because_of(wait),
            (_, Some(record)) if record.rules.is_empty() => {
                let why = unexposed(&self.view.children(record.stage_generation, &record.vector));
                (ServingReason::NoExposedResults, format!("the active vector exposes nothing{why}"))
            }
            _ => self.held_up(None).or_else(|| self.route_obstacle().map(because_of)).unwrap_or_else(|| match record {
                Some(_) => (ServingReason::RouteUpdating, "the route is being created again".into()),
                None => (ServingReason::NeverActivated, "no vector has been active yet".into()),
            }),
        };
        let message = message + self.remark_on_return(record);
        match self.gateway_pending().filter(|_| reason != ServingReason::GatewayRefConflict) {
            Some((_, pending)) => (reason, format!("{message}; {pending}")),
            None => (reason, message),
        }
    }

    /// Returns why the route cannot follow a change of its Gateway.
    fn gateway_pending(&self) -> Option<(ActivationReason, String)> {
        match (self.pending_move(), Reference::of(self.view)) {
            (Some((gateway, Some(Wait { reason, message, .. }))), _) if self.parent().as_ref() == Some(&gateway) => {
                Some((reason, format!("the host names stay as they are: {reason}: {message}")))
            }
            (Some((gateway, Some(Wait { reason, message, .. }))), _) => {
                Some((reason, format!("the move to gateway {gateway} waits: {reason}: {message}")))
            }
            // Otherwise the conflict would come to light only with the next vector.
            (_, Reference::Conflict(conflict)) => {
                let reason = ActivationReason::GatewayRefConflict;
                Some((reason, format!("activations wait with {reason}: {conflict}")))
            }
            _ => self.deferred_split().map(|split| {
                let reason = ActivationReason::ChangeDeferred;
                (reason, format!("the change to the split {split:?} waits: {reason}: {AFTER_THE_ROLLOUT}"))
            }),
        }
    }

    /// Returns why the route is not as this process wants to write it (R75, R76, R77).
    fn held_up(&self, route: Option<&HttpRoute>) -> Option<Serving> {
        let is_of_route =
            |action: &Action| matches!(action, Action::Route(_) | Action::DeleteRoute | Action::DeletePredecessor);
        if let Some((action, message)) = self.draft.refused.iter().find(|(action, _)| is_of_route(action)) {
            let is_full_split = *action == Action::Route(RouteWrite::Split) && self.split_kind() == SplitKind::Full;
            let remedy = if is_full_split {
                format!("; if the Gateway's webhook refuses the step, {USE_CORE}")
            } else {
                String::new()
            };
            return Some((ServingReason::WriteRefused, format!("{message}{remedy}")));
        }
        let field = self.contested?;
        Some(if let Some((field, _)) = self.draft.facts.memory.altered {
            let remedy = "exempt it from the admission webhook that does this";
            (
                ServingReason::RouteAltered,
                format!("the route is detached, because the API server alters its {field}; {remedy}"),
            )
        } else {
            let writer = route
                .and_then(route::other_writer)
                .map_or("another writer".into(), |it| format!("the field manager {it}"));
            (ServingReason::RouteContested, format!("{writer} keeps changing {field}; leave the route to Konfidence"))
        })
    }

    pub(super) fn is_recorded(&self, id: &str) -> bool {
        self.record.is_some_and(|record| record.vector_deployment == id)
    }

    fn serving_through(&self, route: &HttpRoute) -> Serving {
        if let Some(wait) = self.parent().and_then(|parent| self.collision(&parent)) {
            return because_of(wait);
        }
        let Some(gateway) = self.attached_gateway() else {
            return (ServingReason::RouteUpdating, "the route is not attached to a Gateway yet".into());
        };
        if self.gateway(&gateway).is_none() {
            return because_of(not_found(&gateway));
        }
        let (id, controller) = (route::served_id(route).unwrap_or_default(), self.controller(&gateway));
        let (namespace, name, paths) = (&gateway.namespace, &gateway.name, route::paths(route).join(", "));
        let candidate = self.candidate().filter(|it| route::names(route, &it.name_any()));
        let old = self.name_of(id);
        let vectors = match candidate.and_then(|it| Some((it.name_any(), routed_step(it)?.traffic))) {
            Some((new, traffic)) if new != id => {
                format!("{old} ({}%) and vector {} ({traffic}%)", 100 - traffic, self.name_of(&new))
            }
            Some((_, 0)) if !route::has_users(route, id) => {
                return (ServingReason::NeverActivated, format!("only previews reach the first vector {old}"));
            }
            _ => old.clone(),
        };
        let hosts = if route.spec.hostnames.is_empty() {
            String::new()
        } else {
            format!(" on {}", route.spec.hostnames.join(", "))
        };
        let serving = format!("serving vector {vectors}{hosts} through gateway {namespace}/{name}: {paths}");
        // A warm or a clean write changes nothing that users get, so the Gateway's silence about it is no news.
        let was_serving = self.view.condition(SERVING).is_some_and(|it| it.status == "True")
            && self.is_recorded(id)
            && route::has_report(route, &gateway, controller);
        match self.verdict_of(route, &gateway) {
            Verdict::Rejected { message, .. } => {
                (ServingReason::RouteRejected, format!("{message}; check the Services that it names"))
            }
            Verdict::Refused(message) => (ServingReason::GatewayRefusesRoute, message),
            _ if let Some(outage) = self.outage.as_ref().filter(|it| it.is_exposed && self.is_recorded(id)) => {
                (ServingReason::BackendNotReady, outage.message.clone())
            }
            Verdict::Silent if !was_serving => {
                (ServingReason::RouteUpdating, format!("gateway {gateway} has not reported on the route of {old} yet"))
            }
            Verdict::Programmed | Verdict::Silent => (ServingReason::RouteProgrammed, serving),
        }
    }
}

fn because_of(wait: Wait) -> Serving {
    let reason = match wait.reason {
        ActivationReason::GatewayAPIMissing => ServingReason::GatewayAPIMissing,
        ActivationReason::GatewayRefConflict => ServingReason::GatewayRefConflict,
        ActivationReason::GatewayNotFound => ServingReason::GatewayNotFound,
        ActivationReason::GatewayRefusesRoute => ServingReason::GatewayRefusesRoute,
        ActivationReason::StageNameCollision => ServingReason::StageNameCollision,
        ActivationReason::PreviousRouteTerminating => ServingReason::PreviousRouteTerminating,
        ActivationReason::InvalidHost
        | ActivationReason::HostNotAllowed
        | ActivationReason::HostTaken
        | ActivationReason::HostOutsideListener
        | ActivationReason::HostMissing => ServingReason::HostRefused,
        _ => ServingReason::RouteConflict,
    };
    (reason, wait.message)
}
