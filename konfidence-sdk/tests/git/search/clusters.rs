//! One cluster for each stage, with an Argo CD 3.0, whose syncs name no images.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use konfidence_sdk::store::engine::Scope;
use konfidence_sdk::store::{MemoryStore, Precondition};
use konfidence_sdk_git::{ClusterCache, Clusters, kinds};
use serde_json::{Value, json};

use super::facts::{Cluster, Facts, Outcome};
use crate::host::URL;

/// The number of ticks in two minutes.
const WAIT: u32 = 4;

/// The caches by stage, each with what it was last given. The kubeconfig of a cluster is the name of its stage.
#[derive(Default)]
pub(super) struct Caches(Mutex<BTreeMap<String, (ClusterCache, String)>>);

impl Clusters for Caches {
    fn watch(&self, kubeconfig: Option<&str>) -> ClusterCache {
        self.0.lock().unwrap().entry(kubeconfig.unwrap().into()).or_default().0.clone()
    }
}

/// Lets each Argo CD sync what git has at `head`, and notes what runs.
pub(super) fn sync(facts: &mut Facts, head: &str) {
    for rollback in facts.rollbacks.values_mut().filter(|rollback| rollback.outcome == Outcome::Arrived) {
        rollback.age += 1;
    }
    for stage in facts.clusters.keys().cloned().collect::<Vec<_>>() {
        let wanted = facts.present(&stage).version.clone();
        let is_observed = !facts.is_paused;
        let cluster = facts.cluster(&stage);
        cluster.age += 1;
        if !cluster.is_slow && cluster.version != wanted {
            (cluster.version, cluster.revision, cluster.age) = (wanted.clone(), head.into(), 0);
        }
        let is_present = cluster.version == wanted;
        let is_visible = is_observed && cluster.lost_since.is_none();
        let run = cluster.runs.entry(cluster.version.clone()).or_default();
        let crashes = run.crashes_since.is_some() && !cluster.is_scaled_to_zero;
        run.crash_ticks = if crashes { run.crash_ticks + 1 } else { 0 };
        if !run.has_run || crashes {
            run.ticks_to_wait = WAIT + 1;
        }
        run.has_run |= !crashes && !run.fails_its_hook;
        if !crashes && !run.fails_its_hook {
            cluster.last_running.clone_from(&cluster.version);
        }
        run.has_had_pod |= !crashes && !cluster.is_scaled_to_zero;
        run.was_seen_to_crash |= crashes && is_visible;
        if is_visible && is_present {
            run.was_last_seen_crashing = crashes;
        }
        for run in cluster.runs.values_mut().filter(|run| !crashes && run.has_run) {
            run.ticks_to_wait = run.ticks_to_wait.saturating_sub(1);
        }
    }
}

impl Caches {
    pub(super) fn show(&self, facts: &Facts, head: &str, store: &MemoryStore) {
        for (stage, cluster) in &facts.clusters {
            let run = facts.run(stage, &cluster.version);
            let fetched = if cluster.is_slow { &cluster.revision } else { head };
            let state = format!(
                "{:?}",
                (
                    fetched,
                    &cluster.revision,
                    cluster.lost_since,
                    run.crashes_since,
                    cluster.is_scaled_to_zero,
                    cluster.workers
                )
            );
            let mut caches = self.0.lock().unwrap();
            let (cache, shown) = caches.entry(stage.clone()).or_default();
            if std::mem::replace(shown, state) == *shown {
                continue;
            }
            if cluster.lost_since.is_some() {
                cache.lose("does not answer");
                continue;
            }
            for kind in ClusterCache::kinds() {
                cache.listed(&kind.kind, &BTreeSet::new());
            }
            // A project with `components` reads the cluster of the controllers, in which each stage has a namespace.
            let namespace = if facts.settings.has_components { stage } else { "shop" };
            let mut objects = workload(cluster, namespace, run.crashes_since.is_none());
            let phase = if run.fails_its_hook { "Failed" } else { "Succeeded" };
            let mut application = application(cluster, namespace, fetched, phase, run.crashes_since.is_none());
            if facts.settings.has_components {
                application["metadata"]["name"] = stage.as_str().into();
            }
            objects.push(("Application", application));
            objects.extend(facts.neighbour.get(stage).into_iter().flat_map(|version| neighbour(version, head)));
            for (kind, object) in objects {
                if facts.settings.has_components { replace(store, kind, object) } else { cache.put(kind, object) }
            }
        }
    }
}

fn replace(store: &MemoryStore, kind: &str, object: Value) {
    let collection = match kind {
        "Application" => store.collection::<kinds::Application>(),
        "Deployment" => store.collection::<kinds::Deployment>(),
        _ => store.collection::<kinds::Pod>(),
    };
    let [namespace, name] = ["namespace", "name"].map(|key| object["metadata"][key].as_str().unwrap());
    _ = collection.delete(namespace, name, &Precondition { uid: None, resource_version: None }, None);
    collection.create(object, Scope::Whole).unwrap();
}

/// Returns the objects of the app `web`, which runs `version`.
fn neighbour(version: &str, head: &str) -> Vec<(&'static str, Value)> {
    let cluster = Cluster { version: version.into(), revision: head.into(), ..Cluster::default() };
    let mut objects = workload(&cluster, "shop", true);
    objects.push(("Application", application(&cluster, "shop", head, "Succeeded", true)));
    let renamed = |object: Value| serde_json::from_str(&object.to_string().replace("cart", "web")).unwrap();
    objects.into_iter().map(|(kind, object)| (kind, renamed(object))).collect()
}

/// Returns the Deployments and their pods, each with its kind.
fn workload(cluster: &Cluster, namespace: &str, is_ready: bool) -> Vec<(&'static str, Value)> {
    let version = &cluster.version;
    let replicas = i32::from(!cluster.is_scaled_to_zero);
    let images: Vec<_> = ["cart", "worker"].into_iter().zip(version.split('+')).collect();
    match cluster.workers {
        None => deployment(&images, replicas, namespace, is_ready),
        Some(workers) => [(&images[..1], replicas), (&images[1..], workers)]
            .into_iter()
            .flat_map(|(images, replicas)| deployment(images, replicas, namespace, is_ready))
            .collect(),
    }
}

/// Returns a Deployment that is named after the first of these images, and its pod.
fn deployment(images: &[(&str, &str)], replicas: i32, namespace: &str, is_ready: bool) -> Vec<(&'static str, Value)> {
    let (name, version) = (images[0].0, images.iter().map(|(_, tag)| *tag).collect::<Vec<_>>().join("+"));
    let containers: Value =
        images.iter().map(|(name, tag)| json!({"image": format!("registry.example/{name}:{tag}")})).collect();
    let spec = json!({"containers": containers});
    let mut metadata = json!({"namespace": namespace, "name": name, "generation": 1});
    let status = json!({
        "observedGeneration": 1, "replicas": replicas, "updatedReplicas": replicas,
        "availableReplicas": replicas * i32::from(is_ready),
    });
    let deployment = json!({"replicas": replicas, "template": {"spec": spec}});
    let deployment = ("Deployment", json!({"metadata": metadata, "spec": deployment, "status": status}));
    if replicas == 0 {
        return vec![deployment];
    }
    metadata["labels"] = json!({"pod-template-hash": version});
    metadata["ownerReferences"] =
        json!([{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": format!("{name}-{version}"), "uid": ""}]);
    let mut container = json!({"name": "main", "ready": is_ready, "state": {"running": {}}});
    if !is_ready {
        container["state"] = json!({"waiting": {"reason": "CrashLoopBackOff"}});
        container["lastState"] = json!({"terminated": {"exitCode": 1}});
    }
    let status = json!({
        "conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" }}],
        "containerStatuses": [container],
    });
    vec![deployment, ("Pod", json!({"metadata": metadata, "spec": spec, "status": status}))]
}

fn application(cluster: &Cluster, namespace: &str, fetched: &str, phase: &str, is_ready: bool) -> Value {
    let source = json!({"repoURL": URL, "targetRevision": "main"});
    let names = ["cart"].into_iter().chain(cluster.workers.map(|_| "worker"));
    let resources: Value = names
        .map(|name| json!({"group": "apps", "kind": "Deployment", "namespace": namespace, "name": name}))
        .collect();
    json!({
        "metadata": {"namespace": "argocd", "name": "cart"},
        "spec": {"source": source, "destination": {"name": "in-cluster"}, "syncPolicy": {"automated": {}}},
        "status": {
            "sync": {"status": "Synced", "revision": fetched, "comparedTo": {"source": source}},
            "health": {"status": if is_ready || cluster.is_scaled_to_zero { "Healthy" } else { "Progressing" }},
            "resources": resources,
            "operationState": {"phase": phase, "startedAt": cluster.revision, "syncResult": {"revision": cluster.revision}},
        },
    })
}
