//! One cluster for each stage, with an Argo CD 3.0, whose syncs name no images.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use konfidence_sdk::git::{ClusterCache, Clusters};
use serde_json::{Value, json};

use super::facts::{Cluster, Facts};
use crate::host::URL;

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
    for stage in facts.clusters.keys().cloned().collect::<Vec<_>>() {
        let wanted = facts.present(&stage).version.clone();
        let is_observed = !facts.is_paused;
        let cluster = facts.cluster(&stage);
        cluster.age += 1;
        if !cluster.is_slow && cluster.version != wanted {
            (cluster.version, cluster.revision, cluster.age) = (wanted, head.into(), 0);
        }
        let is_visible = is_observed && cluster.lost_since.is_none();
        let run = cluster.runs.entry(cluster.version.clone()).or_default();
        let crashes = run.crashes_since.is_some() && !cluster.is_scaled_to_zero;
        run.has_run |= !crashes && !run.fails_its_hook;
        run.has_had_pod |= !crashes && !cluster.is_scaled_to_zero;
        run.was_seen_to_crash |= crashes && is_visible;
    }
}

impl Caches {
    pub(super) fn show(&self, facts: &Facts, head: &str) {
        for (stage, cluster) in &facts.clusters {
            let run = facts.run(stage, &cluster.version);
            let fetched = if cluster.is_slow { &cluster.revision } else { head };
            let state = format!(
                "{:?}",
                (fetched, &cluster.revision, cluster.lost_since, run.crashes_since, cluster.is_scaled_to_zero)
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
            put_workload(cache, cluster, run.crashes_since.is_none());
            let phase = if run.fails_its_hook { "Failed" } else { "Succeeded" };
            cache.put("Application", application(cluster, fetched, phase, run.crashes_since.is_none()));
        }
    }
}

fn put_workload(cache: &ClusterCache, cluster: &Cluster, is_ready: bool) {
    let version = &cluster.version;
    let replicas = i32::from(!cluster.is_scaled_to_zero);
    let spec = json!({"containers": [{"image": format!("registry.example/cart:{version}")}]});
    let mut metadata = json!({"namespace": "shop", "name": "cart", "generation": 1});
    let status = json!({
        "observedGeneration": 1, "replicas": replicas, "updatedReplicas": replicas,
        "availableReplicas": replicas * i32::from(is_ready),
    });
    let deployment = json!({"replicas": replicas, "template": {"spec": spec}});
    cache.put("Deployment", json!({"metadata": metadata, "spec": deployment, "status": status}));
    if replicas == 0 {
        return;
    }
    metadata["labels"] = json!({"pod-template-hash": version});
    metadata["ownerReferences"] =
        json!([{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": format!("cart-{version}"), "uid": ""}]);
    let state = if is_ready { json!({"running": {}}) } else { json!({"waiting": {"reason": "CrashLoopBackOff"}}) };
    let status = json!({
        "conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" }}],
        "containerStatuses": [{"name": "main", "ready": is_ready, "state": state}],
    });
    cache.put("Pod", json!({"metadata": metadata, "spec": spec, "status": status}));
}

fn application(cluster: &Cluster, fetched: &str, phase: &str, is_ready: bool) -> Value {
    let source = json!({"repoURL": URL, "targetRevision": "main"});
    json!({
        "metadata": {"namespace": "argocd", "name": "cart"},
        "spec": {"source": source, "destination": {"name": "in-cluster"}, "syncPolicy": {"automated": {}}},
        "status": {
            "sync": {"status": "Synced", "revision": fetched, "comparedTo": {"source": source}},
            "health": {"status": if is_ready || cluster.is_scaled_to_zero { "Healthy" } else { "Progressing" }},
            "resources": [{"group": "apps", "kind": "Deployment", "namespace": "shop", "name": "cart"}],
            "operationState": {"phase": phase, "startedAt": cluster.revision, "syncResult": {"revision": cluster.revision}},
        },
    })
}
