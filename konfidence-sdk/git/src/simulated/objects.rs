//! The objects of a cluster in which an applier has applied some apps: one workload with one pod for each app.

use konfidence_sdk_core::naming::fnv;
use serde_json::{Value, json};

use super::Crash;
use crate::observe::{Kind, Name};
use crate::setup::apps::AppStage;
use crate::versions::{Version, vector_of};
use crate::{ClusterCache, fields};

/// Puts `applier` into `cache` as having applied the commit `head`, with the workloads of its `stages`.
pub(super) fn put(cache: &ClusterCache, applier: &Name, stages: &[&AppStage<'_>], head: &str, crashes: &[Crash]) {
    let workloads: Vec<_> = stages.iter().map(|stage| Workload::new(applier, stage, crashes)).collect();
    for workload in &workloads {
        cache.put(workload.kind, workload.object());
        cache.put("Pod", workload.pod());
    }
    let mut object = match applier.kind {
        Kind::Application => application(stages, &workloads, head),
        Kind::HelmRelease => helm_release(stages, &workloads),
        Kind::Kustomization => kustomization(stages, &workloads, head),
        Kind::Deployment | Kind::StatefulSet => return,
    };
    object["metadata"] = metadata(&applier.namespace, &applier.object);
    cache.put(&format!("{:?}", applier.kind), object);
}

fn metadata(namespace: &str, name: &str) -> Value {
    json!({"namespace": namespace, "name": name, "uid": format!("{namespace}.{name}"), "generation": 1})
}

struct Container<'a> {
    name: &'a str,
    image: String,
    is_crashing: bool,
}

impl<'a> Container<'a> {
    fn new(stage: &AppStage<'_>, component: &'a str, version: &Version, crashes: &[Crash]) -> Self {
        let mut own_fields = stage.target.fields.iter().filter(|field| field.component == component);
        let repository = own_fields.find_map(|field| field.image.as_deref()).unwrap_or(component);
        let colon = if version.tag.is_empty() { "" } else { ":" };
        let is_crashing = crashes.iter().any(|crash| {
            let has_digest = crash.version.digest.is_empty() || crash.version.digest == version.digest;
            let has_version = crash.version.tag == version.tag && has_digest;
            crash.stage == stage.to_string() && crash.component == component && has_version
        });
        Self { name: component, image: format!("{repository}{colon}{version}"), is_crashing }
    }

    fn status(&self) -> Value {
        let mut status = json!({"name": self.name, "image": self.image, "ready": !self.is_crashing});
        if self.is_crashing {
            status["restartCount"] = 3.into();
            status["state"] = json!({"waiting": {"reason": "CrashLoopBackOff"}});
            status["lastState"] = json!({"terminated": {"exitCode": 1, "reason": "Error"}});
        } else {
            status["state"] = json!({"running": {}});
        }
        status
    }
}

/// The workload of one app, with a container for each component.
struct Workload<'a> {
    kind: &'static str,
    namespace: &'a str,
    name: &'a str,
    containers: Vec<Container<'a>>,
}

impl<'a> Workload<'a> {
    fn new(applier: &'a Name, stage: &'a AppStage<'_>, crashes: &[Crash]) -> Self {
        // A stage may observe its workload directly.
        let (kind, namespace, name) = match applier.kind {
            Kind::Deployment => ("Deployment", &applier.namespace, &applier.object),
            Kind::StatefulSet => ("StatefulSet", &applier.namespace, &applier.object),
            _ => ("Deployment", &stage.environment.name, &stage.app),
        };
        let containers = stage.versions.iter().map(|(name, version)| Container::new(stage, name, version, crashes));
        Self { kind, namespace, name, containers: containers.collect() }
    }

    fn is_ready(&self) -> bool {
        self.containers.iter().all(|container| !container.is_crashing)
    }

    fn pod_spec(&self) -> Value {
        let containers = self.containers.iter().map(|container| json!({"image": container.image}));
        json!({"containers": containers.collect::<Value>()})
    }

    fn object(&self) -> Value {
        let ready = u8::from(self.is_ready());
        json!({
            "metadata": metadata(self.namespace, self.name),
            "spec": {"replicas": 1, "template": {"spec": self.pod_spec()}},
            "status": {
                "observedGeneration": 1,
                "replicas": 1,
                "updatedReplicas": 1,
                "readyReplicas": ready,
                "availableReplicas": ready,
            },
        })
    }

    fn pod(&self) -> Value {
        let hash = fnv(&self.pod_spec().to_string(), 8);
        let (label, owner_kind, owner) = if self.kind == "Deployment" {
            ("pod-template-hash", "ReplicaSet", format!("{}-{hash}", self.name))
        } else {
            ("controller-revision-hash", self.kind, self.name.to_owned())
        };
        // The name stays, so that this pod replaces that of the previous version.
        let mut metadata = metadata(self.namespace, &format!("{}-0", self.name));
        metadata["labels"][label] = hash.into();
        metadata["ownerReferences"] = json!([{"apiVersion": "apps/v1", "kind": owner_kind, "name": owner, "uid": ""}]);
        let ready = if self.is_ready() { "True" } else { "False" };
        let statuses: Value = self.containers.iter().map(Container::status).collect();
        let status = json!({"conditions": [{"type": "Ready", "status": ready}], "containerStatuses": statuses});
        json!({"metadata": metadata, "spec": self.pod_spec(), "status": status})
    }
}

/// Returns the name and the version of each chart among the components.
fn charts<'a>(stages: &[&'a AppStage<'_>]) -> Vec<(&'a str, &'a str)> {
    let mut charts = Vec::new();
    for &stage in stages {
        for (component, version) in &stage.versions {
            if stage.target.fields.iter().any(|field| field.component == *component && fields::is_chart(field)) {
                charts.push((component.as_str(), version.tag.as_str()));
            }
        }
    }
    charts
}

fn application(stages: &[&AppStage<'_>], workloads: &[Workload<'_>], head: &str) -> Value {
    let target = &stages[0].target;
    let own_fields = stages.iter().flat_map(|stage| &stage.target.fields);
    let files: Value = own_fields.map(|field| format!("$git/{}", field.file)).collect();
    let mut sources = vec![
        json!({"repoURL": target.url, "targetRevision": target.branch, "ref": "git", "helm": {"valueFiles": files}}),
    ];
    let mut revisions = vec![head];
    for (chart, version) in charts(stages) {
        sources.push(json!({"repoURL": "https://charts.example", "chart": chart, "targetRevision": version}));
        revisions.push(version);
    }
    let resources = workloads.iter().map(|workload| {
        json!({"group": "apps", "kind": workload.kind, "namespace": workload.namespace, "name": workload.name})
    });
    let images = workloads.iter().flat_map(|workload| &workload.containers).map(|container| container.image.as_str());
    let health = if workloads.iter().all(Workload::is_ready) { "Healthy" } else { "Degraded" };
    json!({
        "spec": {"sources": sources, "destination": {"name": "in-cluster"}, "syncPolicy": {"automated": {}}},
        "status": {
            "sync": {"status": "Synced", "revisions": revisions, "comparedTo": {"sources": sources}},
            "health": {"status": health},
            "summary": {"images": images.collect::<Value>()},
            "resources": resources.collect::<Value>(),
        },
    })
}

/// Returns the status that both kinds of Flux have. They do not wait for pods, so they are always ready.
fn flux_status(workloads: &[Workload<'_>]) -> Value {
    let entries = workloads
        .iter()
        .map(|workload| json!({"id": format!("{}_{}_apps_{}", workload.namespace, workload.name, workload.kind)}));
    json!({
        "conditions": [{"type": "Ready", "status": "True", "observedGeneration": 1}],
        "inventory": {"entries": entries.collect::<Value>()},
    })
}

fn kustomization(stages: &[&AppStage<'_>], workloads: &[Workload<'_>], head: &str) -> Value {
    let revision = format!("{}@sha1:{head}", stages[0].target.branch);
    let mut status = flux_status(workloads);
    status["lastAttemptedRevision"] = revision.as_str().into();
    status["lastAppliedRevision"] = revision.into();
    json!({"spec": {"sourceRef": {"kind": "GitRepository", "name": "git"}}, "status": status})
}

fn helm_release(stages: &[&AppStage<'_>], workloads: &[Workload<'_>]) -> Value {
    let values: String = stages.iter().map(|stage| vector_of(&stage.versions)).collect();
    let chart = charts(stages).first().map_or("1.0.0", |(_, version)| *version);
    let mut status = flux_status(workloads);
    status["lastAttemptedConfigDigest"] = fnv(&values, 8).into();
    status["lastAttemptedRevision"] = chart.into();
    status["history"] = json!([{"chartVersion": chart, "status": "deployed"}]);
    json!({"spec": {"targetNamespace": workloads[0].namespace}, "status": status})
}
