//! What is changed in the part of an application that exists once, so that its Services reach one version (D55, D58).
//!
//! The pods of a copy have all labels of the application's, so a Service would select them. It is therefore narrowed to one value
//! of the copy's label. Pods that run in place get the value `in-place`, and a Service selects that only once they are ready with
//! it. Until then it keeps what it selects, so no change of `sideBySide` leaves it without pods.

use std::collections::{BTreeMap, BTreeSet};

use crate::deploy::load::View;
use crate::deploy::record::{Adjustments, IN_PLACE, Installed, Phase, Record, Release};
use crate::format::layout::{Labels, Layout, Service};

/// The installation of one vector after what `record` has installed, which may be the same vector.
pub(super) struct Change<'a> {
    pub(super) view: &'a View,
    pub(super) record: &'a Record,
    pub(super) release: &'a Release,
    pub(super) is_split: bool,
    /// Whether only the adjustments change. Pods then keep their label, because losing it would restart them.
    pub(super) is_same: bool,
}

impl<'a> Change<'a> {
    /// Returns what `record` has installed, and the change of its adjustments alone.
    pub(super) fn of_installed(view: &'a View, record: &'a Record) -> Option<(&'a Installed, Self)> {
        let (installed, release) = record.installation()?;
        Some((installed, Self { view, record, release, is_split: installed.adjustments.is_split, is_same: true }))
    }

    /// Returns the adjustments that are safe now.
    pub(super) fn next(&self) -> Adjustments {
        self.adjustments(false)
    }

    /// Returns those that it will end with.
    pub(super) fn last(&self) -> Adjustments {
        self.adjustments(true)
    }

    fn adjustments(&self, assumes_readiness: bool) -> Adjustments {
        let layout = &self.release.plan.layout;
        let before = self.record.installed.as_ref().map(|installed| installed.adjustments.clone()).unwrap_or_default();
        let mut next = Adjustments {
            is_split: self.is_split,
            labelled: if self.is_same { before.labelled.clone() } else { BTreeSet::new() },
            selectors: BTreeMap::new(),
            floors: self.floors(&before),
            is_routed: !layout.replaced_routes.is_empty() && self.is_route_active(),
        };
        for (name, service) in services(self.record, layout) {
            if let Some(of_copy) = layout.selector_of_copy(name).filter(|_| self.is_split) {
                next.selectors.insert(name.clone(), of_copy);
                continue;
            }
            let would_select_copy = self.record.copies.values().any(|running| running.copy().is_selected_by(service));
            if would_select_copy || service.workloads.is_subset(&next.labelled) {
                next.labelled.extend(service.workloads.iter().cloned());
                let selector = match self.selector_of_candidate(name) {
                    Some(switched) => Some(switched),
                    None if assumes_readiness || self.may_narrow(name, service, &before) => {
                        Some(service.narrowed_to(IN_PLACE))
                    }
                    None => before.selectors.get(name).cloned(),
                };
                next.selectors.extend(selector.map(|selector| (name.clone(), selector)));
            }
        }
        next
    }

    /// Returns whether the Stage's active vector has the stage's route.
    fn is_route_active(&self) -> bool {
        let active = self.view.stage.active();
        active.is_some_and(|active| !active.rules.is_empty())
    }

    /// Returns the selector of a Service while it leads to the candidate's copy, and its pods in place are drained.
    fn selector_of_candidate(&self, service: &str) -> Option<Labels> {
        let (attempt, candidate) = self.record.candidate()?;
        candidate
            .plan
            .layout
            .selector_of_copy(service)
            .filter(|_| matches!(attempt.phase, Phase::Switch | Phase::Drain | Phase::HandoverToSettle))
    }

    /// Returns whether the pods of a Service run with their label, or the Service is new and has no users to lose.
    fn may_narrow(&self, name: &String, service: &Service, before: &Adjustments) -> bool {
        let Some((installed, release)) = self.record.installation() else { return false };
        if !services(self.record, &release.plan.layout).contains_key(name) {
            return true;
        }
        let lacks_replicas = before.floors.iter().any(|(deployment, floor)| {
            service.workloads.contains(&format!("Deployment {deployment}"))
                && self.view.ready_replicas(deployment) < *floor
        });
        installed.is_ready() && service.workloads.is_subset(&before.labelled) && !lacks_replicas
    }

    /// Returns the minimum of each autoscaler whose Deployment comes back from a copy.
    ///
    /// An autoscaler stops while its selector also covers a copy's pods, so it has to begin with as many as that copy has.
    fn floors(&self, before: &Adjustments) -> BTreeMap<String, i32> {
        let mut floors = BTreeMap::new();
        if self.record.copies.is_empty() {
            return floors;
        }
        let leaving =
            self.record.installed_release().and_then(Release::copy).filter(|_| before.is_split && !self.is_same);
        let coming = self.release.copy().filter(|_| self.is_split);
        for (name, autoscaler) in &self.release.plan.layout.autoscalers {
            if coming.is_some_and(|copy| copy.deployments.contains_key(name)) {
                continue;
            }
            let in_copy = leaving.map(|copy| self.view.ready_replicas(&copy.name_of(name)));
            let Some(needed) = in_copy.max(before.floors.get(name).copied()) else { continue };
            let floor = needed.min(autoscaler.max);
            if floor > autoscaler.min {
                floors.insert(name.clone(), floor);
            }
        }
        floors
    }
}

/// Returns the Services of a vector. One that was pushed without a layout is taken to have those of the copies.
fn services<'a>(record: &'a Record, layout: &'a Layout) -> BTreeMap<&'a String, &'a Service> {
    let of_copies = record.copies.values().flat_map(|running| &running.release.plan.layout.services);
    layout.services.iter().chain(of_copies.filter(|_| layout.is_empty())).collect()
}

/// Returns whether a Service of the installed vector leads to pods in place, and would select those of `release`'s copy.
pub(super) fn has_pods_in_place_of(record: &Record, release: &Release) -> bool {
    let Some(((installed, present), copy)) = record.installation().zip(release.copy()) else { return false };
    let layout = &present.plan.layout;
    services(record, layout).iter().any(|(name, service)| {
        let leads_to_copy = installed.adjustments.is_split && layout.selector_of_copy(name).is_some();
        copy.is_selected_by(service) && !leads_to_copy
    })
}
