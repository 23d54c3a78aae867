//! Clusters with equal names for their objects. A tag fails in the cluster that it names, as `2-eu` does, and `-bad` in all.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use konfidence_sdk::git::{ClusterCache, Clusters};
use serde_json::{Value, json};

use crate::host::URL;

/// Each cluster, and its stage.
pub(super) const CLUSTERS: [(&str, &str); 4] = [("dev", "dev"), ("staging", "staging"), ("eu", "prod"), ("us", "prod")];

/// The kubeconfig of a cluster is its name, which a token may follow.
#[derive(Default)]
pub(super) struct Caches(Mutex<BTreeMap<String, ClusterCache>>);

impl Clusters for Caches {
    fn watch(&self, kubeconfig: Option<&str>) -> ClusterCache {
        self.0.lock().unwrap().entry(kubeconfig.unwrap().split(' ').next().unwrap().into()).or_default().clone()
    }
}

pub(super) fn fails(tag: &str, cluster: &str) -> bool {
    tag.ends_with("-bad") || tag.ends_with(cluster)
}

/// Shows a cluster that has synced these `tags` at `head`. With `shares`, one Application has all apps.
pub(super) fn show(cache: &ClusterCache, cluster: &str, head: &str, tags: &[(&str, String)], shares: bool) {
    for kind in ClusterCache::kinds() {
        cache.listed(&kind.kind, &BTreeSet::new());
    }
    for (app, tag) in tags {
        let is_ready = !fails(tag, cluster);
        let spec =
            json!({"containers": [{"image": format!("registry.example/{}:{tag}", app.replace("ledger", "postgres"))}]});
        let status = json!({"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "availableReplicas": i32::from(is_ready)});
        let mut metadata = json!({"namespace": "shop", "name": app, "generation": 1});
        cache.put(
            "Deployment",
            json!({"metadata": metadata, "spec": {"replicas": 1, "template": {"spec": spec}}, "status": status}),
        );
        metadata["labels"] = json!({"pod-template-hash": tag});
        metadata["ownerReferences"] =
            json!([{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": format!("{app}-{tag}"), "uid": ""}]);
        let state = if is_ready { json!({"running": {}}) } else { json!({"waiting": {"reason": "ImagePullBackOff"}}) };
        let conditions = json!([{"type": "Ready", "status": if is_ready { "True" } else { "False" }}]);
        let status = json!({"conditions": conditions, "containerStatuses": [{"name": "main", "ready": is_ready, "state": state}]});
        cache.put("Pod", json!({"metadata": metadata, "spec": spec, "status": status}));
    }
    for apps in tags.chunks(if shares { tags.len() } else { 1 }) {
        let source = json!({"repoURL": URL, "targetRevision": "main", "path": cluster});
        let resources: Value = apps
            .iter()
            .map(|(app, _)| json!({"group": "apps", "kind": "Deployment", "namespace": "shop", "name": app}))
            .collect();
        let health = if apps.iter().any(|(_, tag)| fails(tag, cluster)) { "Degraded" } else { "Healthy" };
        let phase = if apps.iter().any(|(_, tag)| tag.ends_with("-hook")) { "Failed" } else { "Succeeded" };
        cache.put("Application", json!({
                "metadata": {"namespace": "argocd", "name": if shares { "all" } else { apps[0].0 }},
                "spec": {"source": source, "destination": {"name": "in-cluster"}},
                "status": {"sync": {"status": "Synced", "revision": head, "comparedTo": {"source": source}},
                    "health": {"status": health}, "resources": resources,
                    "operationState": {"phase": phase, "startedAt": format!("{apps:?}"), "syncResult": {"revision": head}}},
            }));
    }
}
