//! Flux with its defaults: it applies, prunes and runs hooks, and ends one attempt before it looks at a newer spec.
//!
//! The statuses are those of the SDK's stand-in, which a test compares with the real controllers.

use std::collections::BTreeMap;

use konfidence_sdk_sim::internal::fixture::{items, text};
use konfidence_sdk_sim::internal::flux::{self, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::cluster::{Cluster, is_healthy};
use super::kustomize;
use crate::app::GENERATED_TOKEN;
use crate::judge::{name, title};

const OWNER: &str = "kustomize.toolkit.fluxcd.io/name";
const FAILED_HOOK: &str =
    "post-upgrade hooks failed: failed early due to stalled resources: [Job/shop/smoke status: 'Failed']";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Flux {
    /// The objects of each folder of an artifact, by the name of its source and the folder. A chart has the folder `chart`.
    #[serde(skip)]
    pub(super) artifacts: BTreeMap<String, BTreeMap<String, Vec<Value>>>,
    /// By the name of the `Kustomization` or the `HelmRelease`.
    pub(super) states: BTreeMap<String, State>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct State {
    /// The object as its last attempt has read it, and when that began.
    object: Value,
    began: i64,
    /// What it has applied last, and what its last successful attempt has.
    applied: Vec<Value>,
    deployed: Vec<Value>,
    /// The hooks that have yet to end, while an attempt is under way.
    hooks: Option<Vec<Value>>,
    has_begun_hooks: bool,
    /// When it makes the next attempt at the same spec.
    pub(super) retry_at: Option<i64>,
}

fn annotation<'a>(object: &'a Value, name: &str) -> &'a str {
    text(&object["metadata"]["annotations"][name])
}

impl Flux {
    /// Works on one object. Returns the patch of its status, and whether an attempt is under way or will follow.
    pub(super) fn reconcile(
        &mut self,
        object: &Value,
        sources: &[Value],
        cluster: &mut Cluster,
    ) -> (Option<Value>, bool) {
        let now = cluster.now.as_second();
        let state = self.states.entry(name(object).into()).or_default();
        if state.hooks.is_none() {
            let is_due = state.object["spec"] != object["spec"] || state.retry_at.is_some_and(|time| time <= now);
            if !is_due || !flux::applies(object, sources) {
                return (None, state.retry_at.is_some() && flux::applies(object, sources));
            }
            let folder = object["spec"]["path"].as_str().map_or("chart", |path| path.rsplit('/').next().unwrap());
            let files = self.artifacts[flux::source_name(object).unwrap()].get(folder).cloned().unwrap_or_default();
            state.begin(object, files, cluster);
        }
        let outcome = state.go_on(cluster);
        state.object["status"] = object["status"].clone();
        (flux::reconcile(&state.object, sources, outcome, cluster.now), true)
    }

    /// Deletes what each `Kustomization` has applied that is no longer among `present`.
    pub(super) fn collect(&mut self, present: &[Value], cluster: &mut Cluster) {
        self.states.retain(|own, state| {
            let stays = present.iter().any(|object| name(object) == own);
            if !stays && flux::prunes_on_deletion(&state.object) {
                state.apply(Vec::new(), cluster, true);
            }
            stays
        });
    }
}

impl State {
    fn is_helm(&self) -> bool {
        self.object["kind"] == "HelmRelease"
    }

    /// Returns the settings of Helm's install or upgrade.
    fn action(&self) -> &Value {
        &self.object["spec"][if self.deployed.is_empty() { "install" } else { "upgrade" }]
    }

    fn begin(&mut self, object: &Value, files: Vec<Value>, cluster: &mut Cluster) {
        self.object = object.clone();
        self.began = cluster.now.as_second();
        self.retry_at = None;
        self.has_begun_hooks = false;
        let spec = &object["spec"];
        let namespace = &object["metadata"]["namespace"];
        let (mut objects, metadata) = if self.is_helm() {
            let rendered = json!(files).to_string().replace(GENERATED_TOKEN, &format!("token{}", cluster.version));
            let built =
                kustomize::build(serde_json::from_str(&rendered).unwrap(), &spec["postRenderers"][0]["kustomize"]);
            let labels =
                json!({"helm.toolkit.fluxcd.io/name": name(object), "helm.toolkit.fluxcd.io/namespace": namespace});
            let home = spec.get("targetNamespace").unwrap_or(namespace);
            let release =
                json!({"meta.helm.sh/release-name": spec["releaseName"], "meta.helm.sh/release-namespace": home});
            (built, json!({"labels": labels, "annotations": release}))
        } else {
            let labels = json!({OWNER: name(object), "kustomize.toolkit.fluxcd.io/namespace": namespace});
            (kustomize::build(files, spec), json!({"labels": labels}))
        };
        for object in &mut objects {
            json_patch::merge(&mut object["metadata"], &metadata);
        }
        let (mut hooks, objects): (Vec<_>, Vec<_>) =
            objects.into_iter().partition(|it| self.is_helm() && !annotation(it, "helm.sh/hook").is_empty());
        hooks.retain(|_| !self.deployed.is_empty() && self.action()["disableHooks"] != true);
        self.hooks = Some(hooks);
        self.apply(objects, cluster, self.is_helm() || spec["prune"] == true);
    }

    fn apply(&mut self, objects: Vec<Value>, cluster: &mut Cluster, prunes: bool) {
        for wanted in &objects {
            let mut live = cluster.get(&title(wanted)).clone();
            let is_skipped = annotation(&live, "kustomize.toolkit.fluxcd.io/reconcile") == "disabled"
                || (!live.is_null() && annotation(wanted, "kustomize.toolkit.fluxcd.io/ssa") == "IfNotPresent");
            if is_skipped && !self.is_helm() {
                continue;
            }
            let before = self.applied.iter().find(|before| title(before) == title(wanted));
            remove_fields(&mut live, before.unwrap_or(&Value::Null), wanted);
            json_patch::merge(&mut live, wanted);
            if wanted["kind"] == "Service" {
                live["spec"]["selector"] = wanted["spec"]["selector"].clone();
            }
            if let Some(spec) = live.get_mut("spec").and_then(Value::as_object_mut).filter(|_| !self.is_helm()) {
                spec.remove("paused");
            }
            cluster.put(live);
        }
        // Helm compares with its last deployed revision.
        let before = if self.is_helm() { &self.deployed } else { &self.applied };
        for dropped in before.iter().map(title).filter(|it| prunes && objects.iter().all(|own| title(own) != *it)) {
            let live = cluster.get(&dropped);
            let is_kept = if self.is_helm() {
                annotation(live, "helm.sh/resource-policy") == "keep"
            } else {
                let marks =
                    ["prune", "reconcile"].map(|it| annotation(live, &format!("kustomize.toolkit.fluxcd.io/{it}")));
                marks.contains(&"disabled") || live["metadata"]["labels"][OWNER] != name(&self.object)
            };
            if !is_kept {
                cluster.delete(&dropped);
            }
        }
        self.applied = objects;
    }

    /// Takes the attempt as far as it can go now.
    fn go_on(&mut self, cluster: &mut Cluster) -> Outcome<'static> {
        let waits =
            if self.is_helm() { self.action()["disableWait"] != true } else { self.object["spec"]["wait"] == true };
        let is_ready = !waits || self.applied.iter().all(|object| is_healthy(cluster.get(&title(object))));
        let hook = self.hooks.iter().flatten().next().cloned();
        if let Some(hook) = hook.as_ref().filter(|_| is_ready && !self.has_begun_hooks) {
            cluster.delete(&title(hook));
            cluster.put(hook.clone());
            self.has_begun_hooks = true;
        }
        let job = hook.map(|hook| cluster.get(&title(&hook)).clone());
        let has_failed = self.has_begun_hooks
            && job.iter().any(|job| items(&job["status"]["conditions"]).any(|it| it["type"] == "Failed"));
        if is_ready && job.iter().all(is_healthy) {
            self.hooks = None;
            self.deployed.clone_from(&self.applied);
            return Outcome::Succeeds;
        }
        let now = cluster.now.as_second();
        let timeout: i64 = text(&self.object["spec"]["timeout"]).trim_end_matches('s').parse().unwrap();
        if !has_failed && now < self.began + timeout {
            return Outcome::Runs;
        }
        self.hooks = None;
        if self.is_helm() && self.action()["remediation"]["remediateLastFailure"] == true {
            let earlier = std::mem::replace(&mut self.deployed, self.applied.clone());
            self.apply(earlier.clone(), cluster, true);
            self.deployed = earlier;
        } else if !self.is_helm() || self.action()["strategy"]["name"] == "RetryOnFailure" {
            self.retry_at = Some(now + 10);
        }
        Outcome::Fails(if has_failed { FAILED_HOOK } else { "it has not become ready" })
    }
}

/// Removes the fields that were applied `before` and are not `wanted` any more.
fn remove_fields(live: &mut Value, before: &Value, wanted: &Value) {
    let (Some(fields), Some(before)) = (live.as_object_mut(), before.as_object()) else { return };
    for (field, value) in before {
        match fields.get_mut(field) {
            Some(live) if value.is_object() => remove_fields(live, value, &wanted[field]),
            _ if wanted[field].is_null() => _ = fields.remove(field),
            _ => {}
        }
    }
}
