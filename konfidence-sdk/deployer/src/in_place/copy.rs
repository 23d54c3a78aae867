//! One copy in the record, and what only the cluster can add to its objects: addresses and replica counts (D54, D60).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use jiff::Timestamp;
use konfidence_sdk_core::registry::application::layout::Copy;
use konfidence_types::delivery::label::DEPLOYMENT_NAME;
use konfidence_types::deployer::APPLICATION_OBJECT;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::record::Release;

/// Deployment: the count that Flux has applied. If `spec.replicas` differs from it, somebody has scaled the Deployment.
pub(super) const APPLIED_REPLICAS: &str = "konfidence.cloud/replicas";

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Running {
    /// Without the chart and the images, which its objects do not need.
    pub(super) release: Release,
    /// The vector id in the label of its Services, by which delivery watches their endpoints (R97).
    pub(super) vector: String,
    /// The attempt that has asked for it last.
    pub(super) attempt: u32,
    /// The ids of the vectors that have been active with it, until delivery retires them.
    pub(super) served: BTreeSet<String>,
    /// By the name of the application's Service. They are kept, because other aliases would restart the pods.
    pub(super) addresses: BTreeMap<String, String>,
    /// Whether it has its Deployments, and not only its Services.
    pub(super) is_started: bool,
    /// Whether a Service of the application has ever led to it.
    pub(super) was_selected: bool,
    /// The counts that take the place of those in the files, by the name of the Deployment.
    pub(super) counts: BTreeMap<String, i32>,
    /// The counts that it needs to take over from the active vector, and when they end.
    pub(super) floors: BTreeMap<String, i32>,
    pub(super) floors_end: Option<Timestamp>,
    /// Since when nothing has needed it, if it has never been active.
    pub(super) idle_since: Option<Timestamp>,
}

/// Returns the name of the `Kustomization` of the copy with this id.
pub(super) fn object_name(id: &str) -> String {
    format!("{APPLICATION_OBJECT}-copy-{id}")
}

/// Returns the id of the copy whose `Kustomization` has this name.
pub(super) fn id_of(name: &str) -> Option<&str> {
    name.strip_prefix(&object_name(""))
}

impl Running {
    /// Returns the copy of `release` for an attempt. `running` is the same copy, if that exists already.
    pub(super) fn for_attempt(running: Option<Self>, release: &Release, vector: &str, attempt: u32) -> Self {
        let (mut release, vector) = (release.clone(), vector.to_owned());
        (release.plan.chart, release.plan.images, release.plan.kept) = Default::default();
        let Some(running) = running else {
            let (served, addresses, counts, floors, is_started, was_selected, floors_end, idle_since) =
                Default::default();
            return Self {
                release,
                vector,
                attempt,
                served,
                addresses,
                is_started,
                was_selected,
                counts,
                floors,
                floors_end,
                idle_since,
            };
        };
        Self { release, vector, attempt, ..running }
    }

    pub(super) fn copy(&self) -> &Copy {
        static EMPTY: LazyLock<Copy> = LazyLock::new(Copy::default);
        self.release.plan.layout.copy.as_ref().unwrap_or(&EMPTY)
    }

    /// Returns the count of a Deployment, or the minimum of its autoscaler.
    pub(super) fn replicas(&self, name: &str) -> i32 {
        let own = match self.release.plan.layout.autoscalers.get(name) {
            Some(autoscaler) => Some(autoscaler.min),
            None => self.counts.get(name).copied().or_else(|| self.copy().deployments.get(name)?.replicas),
        };
        own.unwrap_or(1).max(self.floors.get(name).copied().unwrap_or(0))
    }

    /// Returns the patches of Kustomize for its objects in `namespace`.
    pub(super) fn patches(&self, namespace: &str) -> Vec<Value> {
        let (copy, mut patches) = (self.copy(), Vec::new());
        let mut patch = |(api_version, kind): (&str, &str), name: &str, mut patch: Value, comment: &str| {
            let name = copy.name_of(name);
            (patch["apiVersion"], patch["kind"]) = (api_version.into(), kind.into());
            patch["metadata"]["name"] = name.as_str().into();
            patches.push(json!({"target": {"kind": kind, "name": name}, "patch": format!("{patch}{comment}")}));
        };
        for name in &copy.services {
            let mut labelled = json!({"metadata": {"labels": {DEPLOYMENT_NAME: self.vector}}});
            // A Service that was deleted comes back with the address that the pods know.
            if let Some(address) = self.addresses.get(name).filter(|_| self.is_started) {
                labelled["spec"] = json!({"clusterIP": address});
            }
            // Flux makes another attempt only if the spec has changed, which the comment sees to.
            patch(("v1", "Service"), name, labelled, &format!("\n# attempt {}", self.attempt));
        }
        let alias = |(name, address): (&String, &String)| {
            let ends = ["", ".svc", ".svc.cluster.local"].map(|end| format!("{name}.{namespace}{end}"));
            json!({"ip": address, "hostnames": ([name.clone()].into_iter().chain(ends).collect::<Vec<_>>())})
        };
        let aliases: Vec<_> = self.addresses.iter().map(alias).collect();
        for name in copy.deployments.keys().filter(|_| self.is_started) {
            let (mut started, replicas) =
                (json!({"spec": {"template": {"spec": {"hostAliases": aliases}}}}), self.replicas(name));
            if let Some(autoscaler) = self.release.plan.layout.autoscalers.get(name) {
                let raised = json!({"spec": {"minReplicas": replicas}});
                patch(("autoscaling/v2", "HorizontalPodAutoscaler"), &autoscaler.name, raised, "");
            } else {
                started["spec"]["replicas"] = replicas.into();
                started["metadata"] = json!({"annotations": {APPLIED_REPLICAS: replicas.to_string()}});
            }
            patch(("apps/v1", "Deployment"), name, started, "");
        }
        patches
    }
}
