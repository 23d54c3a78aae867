//! What a process remembers of a unit between passes. It paces writes and waits; safety does not rest on it.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::event::{Event, Severity};
use konfidence_sdk_core::kernel::{
    BackOff, Op, RefusedWrite, RefusedWrites, Report, Seen, Task, Write, WriteId, Written,
};
use konfidence_types::delivery::condition_type::VECTOR_ACTIVATED;
use konfidence_types::delivery::{DeliveryEvent, GatewayRef, annotation};
use konfidence_types::gateway::{HttpRoute, HttpRouteSpec};
use konfidence_types::{Condition, Conditions, condition_type};
use kube::core::ResourceExt;
use serde::Deserialize;

use super::snapshot::{Snapshot, StageView, Subject, reported};
use super::steps::{STYLE, write_id};
use super::{Action, Delivery, RouteWrite, route};

/// Number of repairs of a route that are made at once (R77).
const FREE_REPAIRS: u32 = 3;
/// Delay of each further repair.
const REPAIRS: BackOff = BackOff::new(SignedDuration::from_secs(1), SignedDuration::from_mins(5));
/// Time without a repair after which they are counted from zero.
const REPAIRS_FORGOTTEN: SignedDuration = SignedDuration::from_mins(10);

/// What a process remembers of a unit between passes.
#[derive(Debug, Default)]
pub struct Memory {
    refused: RefusedWrites<WriteId>,
    /// When each stored time that lay in the future or did not parse was first read, by its text (R78).
    first_read: BTreeMap<String, Timestamp>,
    /// The number of recent repairs, and the time of the last one.
    repairs: Option<(u32, Timestamp)>,
    /// The route that this process wrote last.
    written: Option<Content>,
    /// The field that the server dropped from that write, and the generation of the route that lacks it (R75).
    pub(super) altered: Option<(&'static str, Option<i64>)>,
}

/// The identity of a written route.
#[derive(Debug)]
struct Content {
    rules: u64,
    gateway: Option<GatewayRef>,
}

impl Content {
    fn of(spec: &HttpRouteSpec) -> Self {
        let mut rules = DefaultHasher::new();
        (serde_json::to_string(&spec.rules).unwrap_or_default(), &spec.hostnames).hash(&mut rules);
        Self { rules: rules.finish(), gateway: spec.parent_refs.first().and_then(|parent| parent.gateway("")) }
    }
}

impl Memory {
    /// Returns the instant that a stored time counts as, which is never later than `now` (R78).
    pub(super) fn instant(&self, stamp: &str, now: Timestamp) -> Timestamp {
        self.first_read.get(stamp).copied().or_else(|| stamp.parse().ok()).map_or(now, |at| at.min(now))
    }

    /// Returns the refusal because of which `write` is not repeated at `now` (R76).
    pub(super) fn delaying<S: ?Sized>(&self, write: &Write<S>, now: Timestamp) -> Option<&RefusedWrite> {
        if self.refused.is_empty() { None } else { self.refused.delaying(&write_id(write), now) }
    }

    /// Returns the earliest time of the next repair, if that has to wait (R77).
    pub(super) fn next_repair(&self, now: Timestamp) -> Option<Timestamp> {
        let (count, last) = self.repairs.filter(|(count, _)| *count >= FREE_REPAIRS)?;
        Some(REPAIRS.until(count - FREE_REPAIRS + 1, last.min(now))).filter(|due| now < *due)
    }

    /// Returns whether this process has written `spec` last, so that another writer must have undone it.
    pub(super) fn has_written(&self, spec: &HttpRouteSpec) -> bool {
        let new = Content::of(spec);
        self.written
            .as_ref()
            .is_some_and(|it| it.rules == new.rules && (new.gateway.is_none() || it.gateway == new.gateway))
    }

    /// Returns whether this process has last written the rules of `spec` without a parent.
    pub(super) fn has_prepared(&self, spec: &HttpRouteSpec) -> bool {
        self.written.as_ref().is_some_and(|it| it.gateway.is_none() && it.rules == Content::of(spec).rules)
    }

    /// Notes the stored times of `snapshot` that cannot be taken as they are.
    pub(super) fn read(&mut self, snapshot: &Snapshot, now: Timestamp) {
        let stamps = match &snapshot.0 {
            Subject::Stage(view) => stamps(view),
            Subject::Results(deployment, _) => {
                reported(deployment, condition_type::READY).map(since).into_iter().collect()
            }
            _ => Vec::new(),
        };
        let is_doubtful = |stamp: &String| {
            self.first_read.contains_key(stamp) || !stamp.parse::<Timestamp>().is_ok_and(|at| at <= now)
        };
        self.first_read =
            stamps.into_iter().filter(is_doubtful).map(|it| (it.clone(), self.instant(&it, now))).collect();
        let repairs = self.repairs.map(|(count, last)| (count, last.min(now)));
        self.repairs = repairs.filter(|(_, last)| now < after(*last, REPAIRS_FORGOTTEN));
    }

    /// Notes the result of a step, and returns the warning about a write that is refused for the first time.
    pub(super) fn note(&mut self, report: &Report<Delivery>) -> Option<Event> {
        let Task::Write(write) = &report.step.task else { return None };
        if let (Action::Route(purpose), Op::Create(sent) | Op::Patch(sent), Ok(written)) =
            (&report.step.action, &write.op, &report.result)
            && *purpose != RouteWrite::Detach
            && let Some(sent) = spec_of(sent)
        {
            self.wrote_route(*purpose, &sent, written, report.at);
        }
        if report.result.is_ok() && self.refused.is_empty() {
            return None;
        }
        let message = self.refused.note(write_id(write), report)?;
        Some(STYLE.event((&write.target).into(), Severity::Warning, DeliveryEvent::WriteRefused.as_str(), message))
    }

    fn wrote_route(&mut self, purpose: RouteWrite, sent: &HttpRouteSpec, written: &Written, at: Timestamp) {
        self.written = Some(Content::of(sent));
        let stored = written.object::<HttpRoute>();
        self.altered = stored.and_then(|it| Some((route::lost_field(sent, &it.spec)?, it.metadata.generation)));
        if purpose == RouteWrite::Repair {
            self.repairs = Some((self.repairs.map_or(1, |(count, _)| count.saturating_add(1)), at));
        }
    }
}

/// Returns the `spec` that the body of a create or a patch gives a route. A patch has `null` for what it removes.
fn spec_of(body: &serde_json::Value) -> Option<HttpRouteSpec> {
    let mut spec = serde_json::json!({});
    json_patch::merge(&mut spec, &body["spec"]);
    HttpRouteSpec::deserialize(spec).ok()
}

/// Returns the time of a condition as a stamp.
pub(super) fn since(condition: &Condition) -> String {
    condition.last_transition_time.0.to_string()
}

/// Returns the stamp of our last write of the route's `spec`. An absent one is a time that does not parse.
pub(super) fn written_at(route: &HttpRoute) -> &str {
    route.annotations().get(annotation::ROUTE_WRITTEN_AT).map_or("", String::as_str)
}

/// Returns every stored time that a wait of the Stage counts from.
fn stamps(view: &StageView) -> Vec<String> {
    let activations = view.activations.values().filter_map(Seen::found).filter_map(|it| it.status.as_ref());
    let conditions = view.status().iter().flat_map(|status| &status.conditions).map(since).collect::<Vec<_>>();
    activations
        .flat_map(|status| {
            status
                .conditions
                .iter()
                .map(since)
                .chain(status.warm.iter().map(|warm| warm.at.clone()))
                .chain(status.routed.iter().map(|step| step.at.clone()))
        })
        .chain(conditions)
        .chain(view.own_versions().filter_map(|version| version.condition(VECTOR_ACTIVATED)).map(since))
        .chain(view.record().map(|record| record.activated_at.clone()))
        .chain(view.own_route().map(|route| written_at(route).to_owned()))
        .collect()
}
