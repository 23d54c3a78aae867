//! One copy in the record, and what only the cluster can add to its objects: addresses and replica counts (D54, D60).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use jiff::Timestamp;
use konfidence_types::delivery::label::DEPLOYMENT_NAME;
use konfidence_types::deployer::APPLICATION_OBJECT;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::contents::Contents;
use super::precautions::removal;
use super::record::Release;
use crate::format::layout::{Autoscaler, CopyLayout};

/// Deployment: the count that Flux has applied. If `spec.replicas` differs from it, somebody has scaled the Deployment.
pub(super) const APPLIED_REPLICAS: &str = "konfidence.cloud/replicas";

/// Pod: when `kubectl rollout restart` ran, and how often the secret values of its config have changed.
pub(super) const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
const ROTATIONS: &str = "konfidence.cloud/rotations";

/// The API version and the kind of each object that is patched.
const AUTOSCALER: (&str, &str) = ("autoscaling/v2", "HorizontalPodAutoscaler");
const DEPLOYMENT: (&str, &str) = ("apps/v1", "Deployment");
const SERVICE: (&str, &str) = ("v1", "Service");

/// A copy that the record asks Flux to run.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct RunningCopy {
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
    /// The time of the last `kubectl rollout restart`, by the name of the Deployment.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) restarts: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Rotation::is_empty")]
    pub(super) rotation: Rotation,
    /// The Deployments whose autoscalers are left out for now, and which the deployer scales itself.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) unscaled: BTreeSet<String>,
}

/// What is known of the config with secret values that the pods of a copy use.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Rotation {
    /// Tells the upgrade of Helm after which it was read from every other.
    pub(super) upgrade: String,
    /// Its hash, and how often that has changed, by the name of the Deployment.
    pub(super) hashes: BTreeMap<String, String>,
    pub(super) counts: BTreeMap<String, u32>,
}

impl Rotation {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Returns the name of the `Kustomization` of the copy with this id.
pub(super) fn object_name(id: &str) -> String {
    format!("{APPLICATION_OBJECT}-copy-{id}")
}

/// Returns the id of the copy whose `Kustomization` has this name.
pub(super) fn id_of(name: &str) -> Option<&str> {
    name.strip_prefix(&object_name(""))
}

impl RunningCopy {
    /// Returns the copy of `release` for an attempt. `running` is the same copy, if that exists already.
    pub(super) fn for_attempt(running: Option<Self>, release: &Release, vector: &str, attempt: u32) -> Self {
        let mut release = release.clone();
        release.plan.chart = None;
        release.plan.images.clear();
        release.plan.kept.clear();
        release.contents = Contents { checksummed: release.contents.checksummed, ..Contents::default() };
        let vector = vector.to_owned();
        if let Some(running) = running {
            return Self { release, vector, attempt, ..running };
        }
        Self {
            release,
            vector,
            attempt,
            served: BTreeSet::new(),
            addresses: BTreeMap::new(),
            is_started: false,
            was_selected: false,
            counts: BTreeMap::new(),
            floors: BTreeMap::new(),
            floors_end: None,
            idle_since: None,
            restarts: BTreeMap::new(),
            rotation: Rotation::default(),
            unscaled: BTreeSet::new(),
        }
    }

    pub(super) fn copy(&self) -> &CopyLayout {
        static EMPTY: LazyLock<CopyLayout> = LazyLock::new(CopyLayout::default);
        self.release.copy().unwrap_or(&EMPTY)
    }

    pub(super) fn autoscaler(&self, deployment: &str) -> Option<&Autoscaler> {
        self.release.plan.layout.autoscalers.get(deployment)
    }

    pub(super) fn count_in_files(&self, deployment: &str) -> Option<i32> {
        self.copy().deployments.get(deployment)?.replicas
    }

    /// Returns the count of a Deployment, or the minimum of its autoscaler.
    pub(super) fn replicas(&self, name: &str) -> i32 {
        let own = match self.autoscaler(name) {
            Some(autoscaler) => Some(autoscaler.min),
            None => self.counts.get(name).copied().or(self.count_in_files(name)),
        };
        own.unwrap_or(1).max(self.floors.get(name).copied().unwrap_or(0))
    }

    /// Returns the patches of Kustomize for its objects in `namespace`.
    pub(super) fn patches(&self, namespace: &str) -> Vec<Value> {
        let mut patches: Vec<_> = self.copy().services.iter().map(|name| self.patch_of_service(name)).collect();
        if !self.is_started {
            return patches;
        }
        let aliases: Vec<_> =
            self.addresses.iter().map(|(name, address)| host_alias(name, namespace, address)).collect();
        for name in self.copy().deployments.keys() {
            let replicas = self.replicas(name);
            let mut fields = json!({"spec": {"template": {"spec": {"hostAliases": aliases}}}});
            let rotations = self.rotation.counts.get(name).map(|count| (ROTATIONS, count.to_string()));
            for (annotation, value) in
                self.restarts.get(name).map(|time| (RESTARTED_AT, time.clone())).into_iter().chain(rotations)
            {
                fields["spec"]["template"]["metadata"]["annotations"][annotation] = value.into();
            }
            if let Some(autoscaler) = self.autoscaler(name).filter(|_| self.unscaled.contains(name)) {
                patches.push(removal(&format!("{} {}", AUTOSCALER.1, self.copy().name_of(&autoscaler.name))));
            } else if let Some(autoscaler) = self.autoscaler(name) {
                let raised = json!({"spec": {"minReplicas": replicas}});
                patches.push(self.patch(AUTOSCALER, &autoscaler.name, raised, ""));
            } else {
                fields["spec"]["replicas"] = replicas.into();
                fields["metadata"] = json!({"annotations": {APPLIED_REPLICAS: replicas.to_string()}});
            }
            patches.push(self.patch(DEPLOYMENT, name, fields, ""));
        }
        patches
    }

    fn patch_of_service(&self, name: &str) -> Value {
        let mut fields = json!({"metadata": {"labels": {DEPLOYMENT_NAME: self.vector}}});
        // A Service that was deleted comes back with the address that the pods know.
        if let Some(address) = self.addresses.get(name).filter(|_| self.is_started) {
            fields["spec"] = json!({"clusterIP": address});
        }
        // Flux makes another attempt only if the spec has changed, which the comment sees to.
        self.patch(SERVICE, name, fields, &format!("\n# attempt {}", self.attempt))
    }

    /// Returns a patch that merges `fields` into the copy of the object `name`.
    fn patch(&self, (api_version, kind): (&str, &str), name: &str, mut fields: Value, comment: &str) -> Value {
        let name = self.copy().name_of(name);
        fields["apiVersion"] = api_version.into();
        fields["kind"] = kind.into();
        fields["metadata"]["name"] = name.as_str().into();
        json!({"target": {"kind": kind, "name": name}, "patch": format!("{fields}{comment}")})
    }
}

/// Returns the entry of `hostAliases` that leads all four names of a Service to `address`.
fn host_alias(service: &str, namespace: &str, address: &str) -> Value {
    let qualified = format!("{service}.{namespace}");
    let names = [service, &qualified, &format!("{qualified}.svc"), &format!("{qualified}.svc.cluster.local")];
    json!({"ip": address, "hostnames": names})
}
