use serde_json::json;

use super::*;

fn deployment(name: &str, vector: &str, ready: u8) -> Object {
    let metadata = json!({"name": name, "generation": 1, "labels": {DEPLOYMENT_NAME: vector}});
    let status = json!({"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "availableReplicas": ready});
    let spec = json!({"replicas": 1, "template": {"spec": {"containers": [{"name": name, "image": name}]}}});
    Object::new(
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec, "status": status}),
        "",
    )
}

fn pod(owner: &str, app: &str, ready: &str) -> Object {
    let owners = json!([{"controller": true, "kind": "ReplicaSet", "name": format!("{owner}-h")}]);
    let metadata = json!({"name": owner, "labels": {"app": app, "pod-template-hash": "h"}, "ownerReferences": owners});
    let status = json!({"conditions": [{"type": "Ready", "status": ready}]});
    Object::new(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "status": status}), "")
}

/// Returns what the vector `new` lacks, whose Service `web` should lead to the Deployment `web`.
fn lack(workloads: &[Object], pods: &[Object], awaits_workers: bool) -> String {
    let spec = json!({"selector": {"app": "web"}, "ports": [{"port": 80}]});
    let services =
        [Object::new(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec}), "")];
    let titles = workloads.iter().map(Object::title).collect();
    let live = Live {
        own: workloads.iter().collect(),
        workloads: titles,
        services: &services,
        pods,
        now: Timestamp::UNIX_EPOCH,
    };
    let backends = [("web".into(), ["Deployment web".into()].into())].into();
    let expected = Expected {
        id: "new",
        copy: None,
        has: &|_| false,
        left_out: &BTreeSet::new(),
        backends: &backends,
        awaits_workers,
    };
    let Observation { readiness, services, .. } = observe(&live, &expected);
    format!("{:?}", readiness.then(|| services))
}

#[test]
fn d163_d280_a_vector_serves_only_on_the_evidence_of_its_pods() {
    let web = || deployment("web", "new", 1);
    let serving = || pod("web", "web", "True");
    for (workloads, pods, awaits_workers, expected) in [
        (vec![web()], vec![serving()], true, "Ready"),
        (vec![deployment("web", "new", 0)], vec![], false, "Deployment web has 0 of 1 new pods ready"),
        (vec![web(), deployment("mailer", "new", 0)], vec![serving()], true, "Deployment mailer has 0 of 1"),
        (vec![web(), deployment("mailer", "new", 0)], vec![serving()], false, "Ready"),
        (vec![web(), deployment("mailer", "old", 0)], vec![serving()], true, "Ready"),
        (vec![web()], vec![pod("web", "web", "False")], true, "Service web has no ready pod"),
        (vec![web()], vec![pod("web", "wep", "True")], true, "Failed(\"Service web leads to no pod"),
        (
            vec![web(), deployment("site", "old", 1)],
            vec![serving(), pod("site", "web", "True")],
            true,
            "pods of Deployment site",
        ),
        (vec![web()], vec![serving(), pod("gone", "web", "True")], true, "pods of Deployment gone"),
        (vec![], vec![], true, "because Deployment web does not exist"),
    ] {
        let found = lack(&workloads, &pods, awaits_workers);
        assert!(found.contains(expected), "{found} in place of {expected}");
    }
}
