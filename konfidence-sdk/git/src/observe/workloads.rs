//! What is kept of a workload and its pods: their images, how far they are, and Kubernetes' reasons.

use std::fmt;

use jiff::Timestamp;
use konfidence_sdk_core::internal::pods::{self, Trouble};
use konfidence_sdk_core::internal::workloads::{self, Lag};
use serde::Deserialize;
use serde_json::{Value, json};

use super::kinds::Body;
use super::{cause, condition, items, text};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) enum WorkloadKind {
    Deployment,
    StatefulSet,
    DaemonSet,
    CronJob,
    Job,
}

impl WorkloadKind {
    pub(super) const ALL: [Self; 5] = [Self::Deployment, Self::StatefulSet, Self::DaemonSet, Self::CronJob, Self::Job];
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct WorkloadName {
    pub(crate) kind: WorkloadKind,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl WorkloadName {
    /// Returns the name of a resource, if that is a workload.
    pub(super) fn new(group: &str, kind: &str, namespace: &str, name: &str) -> Option<Self> {
        let kind = serde_json::from_value(kind.into()).ok().filter(|_| ["apps", "batch"].contains(&group))?;
        Some(Self { kind, namespace: namespace.into(), name: name.into() })
    }
}

impl fmt::Display for WorkloadName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}/{}", self.kind, self.namespace, self.name)
    }
}

/// How far a workload is. Each text is the predicate of a sentence about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// It is rolled out, is complete, or runs no pods now.
    Done,
    Paused(String),
    /// Its strategy leaves all its pods as they are, so none has its present template.
    Untouched(String),
    Rolling(String),
    /// It should have pods, and none is ready.
    Down(String),
    /// Kubernetes has given up on it.
    Failed(String),
}

#[derive(Clone, Debug)]
pub(crate) struct Workload {
    /// Empty: that of the controllers.
    pub(crate) cluster: String,
    pub(crate) uid: Option<String>,
    pub(crate) name: WorkloadName,
    pub(crate) images: Vec<String>,
    pub(crate) is_hook: bool,
    pub(crate) progress: Progress,
    pub(crate) pods: Vec<Pod>,
    /// Only for a StatefulSet.
    pub(crate) generation: Option<i64>,
    /// Whether it is a Job that has completed.
    pub(crate) is_complete: bool,
    /// For a CronJob: its last Job that has ended.
    pub(crate) last_job: Option<Box<Self>>,
}

#[derive(Clone, Debug)]
pub(crate) struct Pod {
    pub(crate) name: String,
    /// What identifies its workload and the template that it was made from.
    pub(crate) template: String,
    pub(crate) images: Vec<String>,
    pub(crate) is_ready: bool,
    /// Why it is not ready, if it has no trouble.
    pub(crate) delay: Option<String>,
    /// Whether it has an earlier template, and is not replaced while it fails.
    pub(crate) blocks: bool,
    troubles: Vec<Trouble>,
}

impl Pod {
    /// Returns the trouble of a container that is down, or else of one that has not recovered yet.
    pub(crate) fn trouble(&self, now: Timestamp) -> Option<&Trouble> {
        self.troubles(now).max_by_key(|trouble| trouble.recovery.map_or(Timestamp::MAX, |(crashed, _)| crashed))
    }

    /// Returns the troubles of its containers that have not recovered yet.
    pub(crate) fn troubles(&self, now: Timestamp) -> impl Iterator<Item = &Trouble> {
        self.troubles.iter().filter(move |it| it.recovery.is_none_or(|(_, recovered)| now < recovered))
    }
}

impl Workload {
    /// `pods` are all those of its namespace.
    pub(super) fn new(name: WorkloadName, body: &Body, pods: &[Body]) -> Self {
        let parent = if name.kind == WorkloadKind::CronJob { &body.spec["jobTemplate"]["spec"] } else { &body.spec };
        let annotations = body.metadata.annotations.iter().flatten();
        let progress = progress(name.kind, body);
        let mut own: Vec<_> =
            pods.iter().filter(|pod| pod.metadata.deletion_timestamp.is_none() && is_owner(&name, pod)).collect();
        // A pod that has ended says something only about a Job that is still waiting for its next attempt.
        let has_ended = |pod: &&Body| pod.status["phase"] == "Failed" || pod.status["phase"] == "Succeeded";
        if name.kind != WorkloadKind::Job || progress == Progress::Done || !own.iter().all(has_ended) {
            own.retain(|pod| !has_ended(pod));
        }
        Self {
            cluster: String::new(),
            uid: body.metadata.uid.clone(),
            images: images(&parent["template"]["spec"]),
            is_hook: annotations
                .map(|(key, _)| key)
                .any(|key| key == "helm.sh/hook" || key == "argocd.argoproj.io/hook"),
            pods: own.into_iter().map(|pod| pod_of(&name, body, pod)).collect(),
            generation: body.metadata.generation.filter(|_| name.kind == WorkloadKind::StatefulSet),
            is_complete: name.kind == WorkloadKind::Job && condition(body, "Complete")["status"] == "True",
            last_job: None,
            progress,
            name,
        }
    }

    /// Notes the last of `jobs` that this CronJob has started, and that has ended.
    pub(super) fn with_jobs(self, jobs: &[Body]) -> Self {
        let has_ended = |job: &&Body| ["Complete", "Failed"].iter().any(|end| condition(job, end)["status"] == "True");
        let own = jobs.iter().filter(|job| is_owner(&self.name, job)).filter(has_ended);
        let last_job = own.max_by_key(|job| (job.metadata.creation_timestamp.clone(), job.name())).map(|job| {
            let name = WorkloadName { kind: WorkloadKind::Job, name: job.name().into(), ..self.name.clone() };
            Box::new(Self::new(name, job, &[]))
        });
        Self { last_job, ..self }
    }

    /// Returns what identifies it in a baseline.
    pub(crate) fn id(&self) -> String {
        format!("{}{}", self.name, super::in_cluster(&self.cluster))
    }

    pub(crate) fn is_unhealthy(&self, now: Timestamp) -> bool {
        let has_stopped = matches!(self.progress, Progress::Down(_) | Progress::Failed(_));
        self.name.kind != WorkloadKind::Job && (has_stopped || self.pods.iter().any(|pod| pod.trouble(now).is_some()))
    }
}

fn images(pod: &Value) -> Vec<String> {
    let containers = ["containers", "initContainers"].into_iter().flat_map(|list| items(&pod[list]));
    containers.map(|container| text(&container["image"]).to_owned()).collect()
}

fn is_owner(workload: &WorkloadName, pod: &Body) -> bool {
    let (kind, name) = match (workload.kind, pod.label("pod-template-hash")) {
        (WorkloadKind::Deployment, Some(hash)) => ("ReplicaSet".into(), format!("{}-{hash}", workload.name)),
        (kind, _) => (format!("{kind:?}"), workload.name.clone()),
    };
    pod.metadata.owner_references.iter().flatten().any(|owner| owner.kind == kind && owner.name == name)
}

fn pod_of(workload: &WorkloadName, owner: &Body, pod: &Body) -> Pod {
    let hashes = ["pod-template-hash", "controller-revision-hash", "batch.kubernetes.io/controller-uid"];
    let hash = hashes.into_iter().find_map(|label| pod.label(label)).unwrap_or_default();
    let is_on_delete = owner.spec["updateStrategy"]["type"] == "OnDelete";
    // A DaemonSet does not report its revision.
    let is_outdated = owner.status["updateRevision"]
        .as_str()
        .map_or(images(&pod.spec) != images(&owner.spec["template"]["spec"]), |it| it != hash);
    let is_in_order = workload.kind == WorkloadKind::StatefulSet && owner.spec["podManagementPolicy"] != "Parallel";
    Pod {
        blocks: is_outdated && (is_on_delete || is_in_order),
        name: pod.name().into(),
        template: format!("{} {hash}", workload.name),
        images: images(&pod.spec),
        is_ready: condition(pod, "Ready")["status"] == "True",
        delay: pods::cause(&pod.status).or_else(|| pods::delay(&pod.status)),
        troubles: pods::troubles(&pod.status).collect(),
    }
}

fn progress(kind: WorkloadKind, body: &Body) -> Progress {
    let holds = |type_: &str| condition(body, type_)["status"] == "True";
    match kind {
        WorkloadKind::CronJob => Progress::Done,
        WorkloadKind::Job if holds("Complete") || body.spec["suspend"] == true => Progress::Done,
        WorkloadKind::Job if holds("Failed") => {
            Progress::Failed(format!("has failed{}", cause(condition(body, "Failed"))))
        }
        WorkloadKind::Job => Progress::Rolling("is running".into()),
        _ => rollout(&format!("{kind:?}"), body),
    }
}

fn rollout(kind: &str, body: &Body) -> Progress {
    let object = json!(body);
    let [all, updated, ready] = workloads::pod_counts(kind, &object);
    let Some(lag) = workloads::lag(kind, &object) else {
        let remedy = if body.spec["updateStrategy"]["type"] == "OnDelete" {
            "delete one of its pods"
        } else {
            "lower its `partition`"
        };
        let text = format!(
            "has no pod with the new version, because the workload's \
             `updateStrategy` does not replace the old pods; {remedy}"
        );
        return if all > 0 && updated == 0 { Progress::Untouched(text) } else { Progress::Done };
    };
    let refusal = Some(condition(body, "ReplicaFailure")).filter(|failure| failure["status"] == "True");
    let text = refusal.map_or(lag.to_string(), |refusal| format!("cannot create its pods{}", cause(refusal)));
    match lag {
        Lag::Paused { .. } => Progress::Paused(text),
        Lag::Pods { .. } if condition(body, "Progressing")["reason"] == "ProgressDeadlineExceeded" => {
            Progress::Failed(format!("has exceeded its progress deadline, and {text}"))
        }
        Lag::Pods { wanted: 1.., .. } if ready == 0 => Progress::Down(text),
        _ => Progress::Rolling(text),
    }
}
