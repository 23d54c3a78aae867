//! What the Gateway's implementation says about a route (R46, R47).

use konfidence_sdk_core::condition::foreign;
use konfidence_types::delivery::GatewayRef;
use konfidence_types::gateway::{HttpRoute, ParentStatus, Reported};

/// Reasons of `Accepted=False` that lie with the Gateway, not with the vector.
const REFUSALS: [&str; 3] = ["NoMatchingParent", "Pending", "HostnameConflict"];
/// Parts of further such reasons. Implementations have their own, such as `InvalidListener` and `GatewayNotProgrammed`.
const BLAMED: [&str; 2] = ["Listener", "Gateway"];
/// Conditions by which some implementations report that an accepted route has not reached their proxies.
const APPLIED: [&str; 2] = ["Reconciled", "Programmed"];
/// Reasons of a rejection that waiting cannot cure.
const FINAL: [&str; 2] = ["UnsupportedValue", "IncompatibleFilters"];

/// The Gateway's report on the current generation of a route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It has not reported, or not completely.
    Silent,
    Programmed,
    /// No listener takes the route, or the Gateway itself does not work. The text is for users.
    Refused(String),
    /// The content of the route is at fault.
    Rejected {
        message: String,
        is_final: bool,
    },
}

impl Verdict {
    /// Returns what `controller` says about `route` on `gateway`.
    pub(crate) fn of(route: &HttpRoute, gateway: &GatewayRef, controller: Option<&str>) -> Self {
        if !route.gateways().any(|attached| attached == *gateway) {
            return Self::Silent;
        }
        let is_current =
            |it: &&Reported| it.observed_generation.is_some_and(|it| Some(it) == route.metadata.generation);
        let current: Vec<_> =
            reports(route, gateway, controller).flat_map(|it| &it.conditions).filter(is_current).collect();
        let is_refusal = |it: &Reported| {
            is(it, "Accepted", "False")
                && (REFUSALS.contains(&&*it.reason) || BLAMED.iter().any(|part| it.reason.contains(part)))
        };
        let is_rejection = |it: &Reported| {
            is(it, "Accepted", "False") || is(it, "ResolvedRefs", "False") || is(it, "PartiallyInvalid", "True")
        };
        let said = |it: &Reported| foreign(format!("{}: {}", it.reason, it.message).trim_end_matches([':', ' ']));
        // A route that no listener takes carries no traffic, so nothing is gained by failing its vector.
        if let Some(refusal) = current.iter().find(|it| is_refusal(it)) {
            let remedy = "the Gateway's admin must correct its listeners";
            return Self::Refused(format!("gateway {gateway} refuses the route ({}); {remedy}", said(refusal)));
        }
        let is_final = |it: &Reported| FINAL.contains(&&*it.reason);
        if let Some(rejection) = current.iter().filter(|it| is_rejection(it)).min_by_key(|it| !is_final(it)) {
            let message = format!("gateway {gateway} rejects the route ({})", said(rejection));
            return Self::Rejected { message, is_final: is_final(rejection) };
        }
        if let Some(unapplied) = current.iter().find(|it| APPLIED.iter().any(|type_| is(it, type_, "False"))) {
            let remedy = "the Gateway's admin must check its controller";
            return Self::Refused(format!(
                "gateway {gateway} has not applied the route ({}); {remedy}",
                said(unapplied)
            ));
        }
        let holds = |type_| current.iter().any(|it| is(it, type_, "True"));
        if holds("Accepted") && holds("ResolvedRefs") { Self::Programmed } else { Self::Silent }
    }

    pub(crate) fn is_rejection(&self) -> bool {
        matches!(self, Self::Rejected { .. })
    }
}

fn is(condition: &Reported, type_: &str, status: &str) -> bool {
    condition.type_ == type_ && condition.status == status
}

fn reports<'a>(
    route: &'a HttpRoute,
    gateway: &'a GatewayRef,
    controller: Option<&'a str>,
) -> impl Iterator<Item = &'a ParentStatus> {
    let namespace = route.metadata.namespace.as_deref().unwrap_or_default();
    route.status.iter().flat_map(|status| &status.parents).filter(move |report| {
        Some(&*report.controller_name) == controller && report.parent_ref.gateway(namespace).as_ref() == Some(gateway)
    })
}

/// Returns whether `controller` has reported on any generation of `route` on `gateway` (R64).
pub(crate) fn has_report(route: &HttpRoute, gateway: &GatewayRef, controller: Option<&str>) -> bool {
    reports(route, gateway, controller).next().is_some()
}

/// Returns whether `controller` has accepted any generation of `route` on `gateway` (R44).
pub(crate) fn was_accepted(route: &HttpRoute, gateway: &GatewayRef, controller: Option<&str>) -> bool {
    reports(route, gateway, controller).flat_map(|report| &report.conditions).any(|it| is(it, "Accepted", "True"))
}
