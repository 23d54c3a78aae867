//! What is changed in the part of an application that exists once, so that its Services reach one version (D55, D58).
//!
//! The pods of a copy have all labels of the application's, so a Service would select them. It is therefore narrowed to one value
//! of the copy's label. Pods that run in place get the value `in-place`, and a Service selects that only once they are ready with
//! it. Until then it keeps what it selects, so no change of `sideBySide` leaves it without pods.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::registry::application::layout::{Labels, Layout, Service};
use konfidence_types::deployer::COPY_LABEL;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::load::View;
use super::record::{Phase, Record, Release};

const IN_PLACE: &str = "in-place";

#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(super) struct Adjustments {
    /// Whether the objects of the vector's copy are left out.
    pub(super) is_split: bool,
    /// The workloads whose pods have the value `in-place`, as `KIND NAME`.
    labelled: BTreeSet<String>,
    /// By the name of the Service.
    selectors: BTreeMap<String, Labels>,
    /// The minimum of an autoscaler whose Deployment has come back from a copy, by the name of the Deployment.
    floors: BTreeMap<String, i32>,
    /// Whether the HTTPRoutes that the stage's route replaces are left out.
    pub(super) is_routed: bool,
}

/// The installation of one vector after what `record` has installed, which may be the same vector.
pub(super) struct Change<'a> {
    pub(super) view: &'a View,
    pub(super) record: &'a Record,
    pub(super) release: &'a Release,
    pub(super) is_split: bool,
    /// Whether only the adjustments change. Pods then keep their label, because losing it would restart them.
    pub(super) is_same: bool,
}

impl Change<'_> {
    /// Returns the adjustments that are safe now.
    pub(super) fn next(&self) -> Adjustments {
        self.adjustments(false)
    }

    /// Returns those that it will end with.
    pub(super) fn last(&self) -> Adjustments {
        self.adjustments(true)
    }

    fn adjustments(&self, assumes_readiness: bool) -> Adjustments {
        let (record, layout) = (self.record, &self.release.plan.layout);
        let before = record.installed.as_ref().map(|it| it.adjustments.clone()).unwrap_or_default();
        let active = self.view.stage.status.as_ref().and_then(|it| it.active.as_ref()?.get().ok());
        let mut next = Adjustments {
            is_split: self.is_split,
            labelled: if self.is_same { before.labelled.clone() } else { BTreeSet::new() },
            selectors: BTreeMap::new(),
            floors: self.floors(&before),
            is_routed: !layout.replaced_routes.is_empty() && active.is_some_and(|it| !it.rules.is_empty()),
        };
        let switched = record.candidate().filter(|(attempt, _)| matches!(attempt.phase, Phase::Switch | Phase::Drain));
        for (name, service) in services(record, layout) {
            let selector = if let Some(own) = layout.selector_of_copy(name).filter(|_| self.is_split) {
                Some(own)
            } else if record.copies.values().any(|running| running.copy().is_selected_by(service))
                || service.workloads.is_subset(&next.labelled)
            {
                next.labelled.extend(service.workloads.iter().cloned());
                match switched.and_then(|(_, candidate)| candidate.plan.layout.selector_of_copy(name)) {
                    None if assumes_readiness || self.may_narrow(name, service, &before) => {
                        Some(service.narrowed_to(IN_PLACE))
                    }
                    switched => switched.or_else(|| before.selectors.get(name).cloned()),
                }
            } else {
                None
            };
            next.selectors.extend(selector.map(|selector| (name.clone(), selector)));
        }
        next
    }

    /// Returns whether the pods of a Service run with their label, or the Service is new and has no users to lose.
    fn may_narrow(&self, name: &str, service: &Service, before: &Adjustments) -> bool {
        let Some((installed, release)) = self.record.installed.as_ref().zip(self.record.installed_release()) else {
            return false;
        };
        let lacks_replicas = |(deployment, floor): (&String, &i32)| {
            service.workloads.contains(&format!("Deployment {deployment}"))
                && self.view.ready_replicas(deployment) < *floor
        };
        !services(self.record, &release.plan.layout).contains_key(&name.to_owned())
            || installed.ready_at.is_some()
                && service.workloads.is_subset(&before.labelled)
                && !before.floors.iter().any(lacks_replicas)
    }

    /// An autoscaler stops while its selector also covers a copy's pods, so it has to begin with as many as that copy has.
    fn floors(&self, before: &Adjustments) -> BTreeMap<String, i32> {
        let layout = &self.release.plan.layout;
        let left =
            self.record.installed_release().and_then(|it| it.plan.layout.copy.as_ref()).filter(|_| before.is_split);
        let is_copied =
            |name| self.is_split && layout.copy.as_ref().is_some_and(|it| it.deployments.contains_key(name));
        let in_place =
            layout.autoscalers.iter().filter(|(name, _)| !is_copied(*name) && !self.record.copies.is_empty());
        let floors = in_place.filter_map(|(name, autoscaler)| {
            let had = left.filter(|_| !self.is_same).map(|copy| self.view.ready_replicas(&copy.name_of(name)));
            let floor = had.max(before.floors.get(name).copied())?.min(autoscaler.max);
            (floor > autoscaler.min).then(|| (name.clone(), floor))
        });
        floors.collect()
    }
}

/// Returns the Services of a vector. One that was pushed without a layout is taken to have those of the copies.
pub(super) fn services<'a>(record: &'a Record, layout: &'a Layout) -> BTreeMap<&'a String, &'a Service> {
    let of_copies = record.copies.values().flat_map(|running| &running.release.plan.layout.services);
    layout.services.iter().chain(of_copies.filter(|_| layout.is_empty())).collect()
}

impl Adjustments {
    /// Returns whether a Service leads to the copy with this id.
    pub(super) fn selects(&self, id: &str) -> bool {
        self.selectors.values().any(|selector| selector.get(COPY_LABEL).is_some_and(|value| value == id))
    }

    /// Returns them as patches of Kustomize for the objects of `layout`.
    pub(super) fn patches(&self, layout: &Layout) -> Vec<Value> {
        let patch = |group: &str, kind: &str, name: &str, patch: Value| json!({"target": {"group": format!("({group})"), "kind": kind, "name": name}, "patch": patch.to_string()});
        let set = |path: &str, value: Value| json!([{"op": "add", "path": path, "value": value}]);
        let taken_out = layout.copy.iter().filter(|_| self.is_split).flat_map(|copy| &copy.patches);
        let mut patches: Vec<_> =
            taken_out.map(|it| json!({"target": {"kind": it.kind, "name": it.name}, "patch": it.patch})).collect();
        for (kind, name) in self.labelled.iter().filter_map(|title| title.split_once(' ')) {
            let labels = json!({COPY_LABEL: IN_PLACE});
            let (metadata, template) =
                (json!({"name": name, "labels": labels}), json!({"metadata": {"labels": labels}}));
            let labelled =
                json!({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": {"template": template}});
            patches.push(patch("apps", kind, name, labelled));
        }
        for (name, selector) in &self.selectors {
            patches.push(patch("", "Service", name, set("/spec/selector", json!(selector))));
        }
        for (autoscaler, floor) in
            self.floors.iter().filter_map(|(name, floor)| Some((layout.autoscalers.get(name)?, floor)))
        {
            let raised = set("/spec/minReplicas", json!(floor));
            patches.push(patch("autoscaling", "HorizontalPodAutoscaler", &autoscaler.name, raised));
        }
        for name in layout.replaced_routes.iter().filter(|_| self.is_routed) {
            let deletion = json!({"$patch": "delete", "apiVersion": "v1", "kind": "Any", "metadata": {"name": name}});
            patches.push(patch("gateway.networking.k8s.io", "HTTPRoute", name, deletion));
        }
        patches
    }
}
