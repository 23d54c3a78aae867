//! The health of the active vector, from the endpoints of its Services (R97).
//!
//! A deployer's word is not enough: Flux looks at workloads only every few minutes, and calls them ready in between.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::marks::{ALLOWANCE, Marked};
use konfidence_sdk_core::release::stages::EXPECTS_PODS;
use konfidence_types::RouteRule;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::{ActiveVector, EndpointSlice, label};
use kube::core::ResourceExt;

use super::side_by_side::step_of;
use super::{Checked, Rules};
use crate::Check;
use crate::snapshot::reported;

/// A Service of the active vector that cannot take requests.
pub(super) struct Outage {
    pub(super) message: String,
    /// Whether the route sends requests to it.
    pub(super) is_exposed: bool,
}

fn by_service(slices: &[Arc<EndpointSlice>]) -> BTreeMap<&str, Vec<&EndpointSlice>> {
    let mut services: BTreeMap<&str, Vec<&EndpointSlice>> = BTreeMap::new();
    for slice in slices {
        services.entry(slice.labels().get(label::SERVICE_NAME).map_or("", String::as_str)).or_default().push(slice);
    }
    services
}

/// Returns a Service outside of `rules` that has pods and no ready one. It may have none on purpose, as that of a Job that
/// has ended.
pub(super) fn inner_outage<'s>(slices: &'s [Arc<EndpointSlice>], rules: &[RouteRule]) -> Option<&'s str> {
    let down = by_service(slices).into_iter().find(|(service, slices)| {
        !rules.iter().any(|rule| rule.service == *service)
            && slices.iter().any(|slice| slice.endpoints.iter().flatten().next().is_some())
            && !slices.iter().any(|slice| slice.has_ready_endpoint())
    });
    down.map(|(service, _)| service)
}

/// Returns whether a Service lacks a ready pod. An application's deployer marks the Services that have to have pods (D163).
fn is_empty(slices: &[&EndpointSlice]) -> bool {
    slices.iter().any(|it| it.labels().contains_key(EXPECTS_PODS)) && !slices.iter().any(|it| it.has_ready_endpoint())
}

impl Rules<'_> {
    /// Returns a Service that has no pod of any vector during an update in place. One that the update adds does not count.
    pub(super) fn interrupted_service(&self) -> Option<String> {
        let begun = self.current.as_ref()?.deployment.own()?.creation_timestamp()?;
        let slices = [&*self.view.active_slices, &*self.view.candidate_slices].concat();
        let is_older = |slice: &&EndpointSlice| slice.creation_timestamp().is_some_and(|created| created < begun);
        let empty = by_service(&slices).into_iter().find(|(_, slices)| slices.iter().any(is_older) && is_empty(slices));
        empty.map(|(service, _)| service.into())
    }

    /// Returns the first Service of the active vector that is down.
    pub(super) fn find_outage(&self) -> Checked<Option<Outage>> {
        let Some(record) = self.record.filter(|_| self.view.settings.require_endpoints) else { return Ok(None) };
        let watched = by_service(&self.view.active_slices);
        let is_doubtful = |rule: &&RouteRule| {
            watched.get(&*rule.service).is_none_or(|slices| !slices.iter().any(|it| it.takes_requests(None)))
        };
        if let Some(outage) = self.exposed_outage(record.rules.iter().filter(is_doubtful))? {
            return Ok(Some(outage));
        }
        let empty = watched.iter().find(|(_, slices)| is_empty(slices)).map(|(service, _)| *service);
        Ok(inner_outage(&self.view.active_slices, &record.rules)
            .or(empty)
            .map(|service| Outage { message: self.describe(&format!("Service {service}")), is_exposed: false }))
    }

    /// Returns why the active vector cannot take requests while another one is on its way. `Ready` is about that other one.
    pub(super) fn downtime_beside(&self, record: Option<&ActiveVector>) -> Option<String> {
        let record =
            record.filter(|it| self.current.as_ref().is_some_and(|current| current.id != it.vector_deployment))?;
        let active = self.view.children(record.stage_generation, &record.vector);
        if self.has_application() && !self.runs_beside(record) {
            return None;
        }
        let ready = active.deployment.own().and_then(|it| reported(it, READY)).filter(|it| it.status == "False");
        let reported = ready
            .map(|it| format!("the active vector {} is not ready: {}", self.name_of(&active.id), foreign(&it.message)));
        let downtime = self.outage.as_ref().map(|outage| outage.message.clone()).or(reported);
        if !self.has_application() {
            let skipping = self.skipping_steps().map(|command| format!("; to skip the steps, run {command}"));
            return downtime.map(|cause| cause + &skipping.unwrap_or_default());
        }
        downtime.or_else(|| self.failing_check(record)).map(|cause| format!("{cause}; {}", self.ways_out()))
    }

    /// Returns whether the active vector of an application is meant to keep serving while a candidate is on its way (D98).
    ///
    /// In place, the next vector replaces its workloads. So does one that settles.
    pub(super) fn runs_beside(&self, record: &ActiveVector) -> bool {
        let Some(current) = self.current.as_ref().filter(|current| current.id != record.vector_deployment) else {
            return false;
        };
        let active = self.view.children(record.stage_generation, &record.vector);
        let has_copy = step_of(&active).or_else(|| step_of(current)).is_some();
        self.has_application() && has_copy && self.abort().is_none() && self.displacer(record).is_none()
    }

    /// Describes a check that the active vector has begun to fail beside a candidate.
    pub(super) fn failing_check(&self, record: &ActiveVector) -> Option<String> {
        let checks = self.active_checks(record).filter(|it| !it.request.is_return && self.runs_beside(record))?;
        let (check, cause) = checks.failure()?;
        Some(format!("the active vector {} has begun to fail the check {check}: {cause}", record.vector))
    }

    /// Returns the command that gives the candidate all traffic at once, if it has steps before it.
    fn skipping_steps(&self) -> Option<String> {
        (self.has_rollout() && self.abort().is_none())
            .then(|| format!("`konfidence override stage/{} --gate steps -m REASON`", self.view.name()))
    }

    /// Names what a user can do about an active vector that fails beside a candidate. Neither is safe for every cause, so
    /// nothing happens by itself.
    fn ways_out(&self) -> String {
        let stage = self.view.name();
        let awaits_approval = self.view.stage.value(&ALLOWANCE).is_some_and(|it| it.approval_since.is_some());
        let go_on = match self.skipping_steps() {
            Some(command) if awaits_approval => {
                format!("go on with `konfidence continue stage/{stage}`, or skip all steps with {command}")
            }
            Some(command) => format!("go on at once with {command}"),
            None => "let the rollout go on".into(),
        };
        format!(
            "if the new vector has changed their database, {go_on}; `konfidence abort stage/{stage}` stops the new vector \
             instead, and does not undo that change"
        )
    }

    /// Returns the first Service of `rules` that a live read finds down.
    pub(super) fn exposed_outage<'r>(&self, rules: impl IntoIterator<Item = &'r RouteRule>) -> Checked<Option<Outage>> {
        let rules: Vec<_> = rules.into_iter().collect();
        self.draft.read(rules.iter().map(|rule| Check::Endpoints(rule.service.clone())))?;
        let down = rules.into_iter().find(|rule| !self.takes_requests(&rule.service, None));
        let message = down.map(|rule| self.describe(&format!("Service {} of {}", rule.service, rule.path())));
        Ok(message.map(|message| Outage { message, is_exposed: true }))
    }

    /// Returns whether a Service has a ready endpoint on the port of this name, or on any. Its endpoints must have been read.
    pub(super) fn takes_requests(&self, service: &str, port: Option<&str>) -> bool {
        self.view.live.slices.get(service).into_iter().flatten().any(|slice| slice.takes_requests(port))
    }

    fn describe(&self, service: &str) -> String {
        let vector = self.name_of(self.record.map_or("", |record| &record.vector_deployment));
        format!(
            "{service} of the active vector {vector} has no ready endpoint; check its pods, or promote another vector"
        )
    }
}
