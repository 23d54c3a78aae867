//! What is kept of a workload and its pods: their images, how far they are, and Kubernetes' reasons.

use std::fmt;

use jiff::Timestamp;
use konfidence_sdk_core::workloads::pods::{self, Trouble};
use konfidence_sdk_core::workloads::{self, Lag};
use serde::Deserialize;
use serde_json::{Value, json};

use super::kinds::Body;
use super::{GroupKind, canaries, cause, condition, image_name, items, text};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) enum WorkloadKind {
    Deployment,
    StatefulSet,
    DaemonSet,
    CronJob,
    Job,
    Rollout,
}

impl WorkloadKind {
    /// Kubernetes' own kinds. Pods count only where all of them may be read.
    pub(super) const BUILT_IN: [Self; 5] =
        [Self::Deployment, Self::StatefulSet, Self::DaemonSet, Self::CronJob, Self::Job];

    pub(crate) fn with_group(self) -> GroupKind<'static> {
        let group = match self {
            Self::Deployment | Self::StatefulSet | Self::DaemonSet => "apps",
            Self::CronJob | Self::Job => "batch",
            Self::Rollout => "argoproj.io",
        };
        GroupKind { kind: self.as_str(), group }
    }

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Deployment => "Deployment",
            Self::StatefulSet => "StatefulSet",
            Self::DaemonSet => "DaemonSet",
            Self::CronJob => "CronJob",
            Self::Job => "Job",
            Self::Rollout => "Rollout",
        }
    }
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
        let kind = serde_json::from_value(kind.into()).ok()?;
        let groups: &[&str] = if kind == WorkloadKind::Rollout { &["argoproj.io"] } else { &["apps", "batch"] };
        groups.contains(&group).then(|| Self { kind, namespace: namespace.into(), name: name.into() })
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
    /// Argo Rollouts or Flagger has yet to decide about its template. They have timeouts of their own.
    Analysing(String),
    /// One of them has rejected its template, and the previous pods serve.
    Aborted(String),
    /// It is managed by an object that may not be read.
    Unknown(String),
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
    /// With Flagger: by when that has noticed the last change of the template, if nothing shows that it has.
    pub(crate) noticed_by: Option<Timestamp>,
}

#[derive(Clone, Debug)]
pub(crate) struct Pod {
    pub(crate) name: String,
    /// What identifies its workload and the template that it was made from.
    pub(crate) template: String,
    pub(crate) images: Vec<String>,
    /// Its images as `NAME@DIGEST`: those that its spec pins, and then those that the kubelet reports.
    pub(crate) pulled: Vec<String>,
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
    /// `pods` may include those of other workloads.
    pub(super) fn new(name: WorkloadName, body: &Body, pods: &[Body]) -> Self {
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
            images: template_images(body),
            is_hook: annotations
                .map(|(key, _)| key)
                .any(|key| key == "helm.sh/hook" || key == "argocd.argoproj.io/hook"),
            pods: own.into_iter().map(|pod| pod_of(&name, body, pod)).collect(),
            generation: body.metadata.generation.filter(|_| name.kind == WorkloadKind::StatefulSet),
            is_complete: name.kind == WorkloadKind::Job && condition(body, "Complete")["status"] == "True",
            last_job: None,
            noticed_by: None,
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

fn template_images(workload: &Body) -> Vec<String> {
    images(&workload.spec.get("jobTemplate").map_or(&workload.spec, |job| &job["spec"])["template"]["spec"])
}

fn is_owner(workload: &WorkloadName, pod: &Body) -> bool {
    let hash = match workload.kind {
        WorkloadKind::Deployment => pod.label("pod-template-hash"),
        WorkloadKind::Rollout => pod.label(canaries::ROLLOUT_HASH),
        _ => None,
    };
    match hash {
        Some(hash) => pod.owner("ReplicaSet") == Some(&format!("{}-{hash}", workload.name)),
        None => pod.owner(workload.kind.as_str()) == Some(&workload.name),
    }
}

/// Returns whether the status of `owner` shows that its pod with this `hash` was made from the present template.
fn has_present_template(kind: WorkloadKind, owner: &Body, hash: &str) -> bool {
    let status = &owner.status;
    let is_observed = status["observedGeneration"].as_i64() >= owner.metadata.generation;
    match kind {
        WorkloadKind::Job | WorkloadKind::CronJob => true,
        WorkloadKind::Rollout => canaries::is_observed(owner) && status["currentPodHash"] == hash,
        WorkloadKind::StatefulSet if status["updateRevision"].is_string() => {
            is_observed && status["updateRevision"] == hash
        }
        _ => {
            let [all, updated, _] = workloads::pod_counts(kind.as_str(), &json!({"status": status}));
            is_observed && updated >= all
        }
    }
}

/// Returns the images of a pod that was made from `template`. Admission may have replaced a tag by its digest.
fn with_tags(images: Vec<String>, template: &[String]) -> Vec<String> {
    let with_tag = |image: String| {
        let name = image_name(&image);
        let has_only_digest = image.contains(&format!("{name}@"));
        template.iter().find(|written| has_only_digest && image_name(written) == name).cloned().unwrap_or(image)
    };
    images.into_iter().map(with_tag).collect()
}

fn pod_of(workload: &WorkloadName, owner: &Body, pod: &Body) -> Pod {
    let hashes =
        ["pod-template-hash", canaries::ROLLOUT_HASH, "controller-revision-hash", "batch.kubernetes.io/controller-uid"];
    let hash = hashes.into_iter().find_map(|label| pod.label(label)).unwrap_or_default();
    let template = template_images(owner);
    let mut images = images(&pod.spec);
    let statuses = ["containerStatuses", "initContainerStatuses"].into_iter().flat_map(|list| items(&pod.status[list]));
    let pulled = images.iter().map(String::as_str).chain(statuses.map(|container| text(&container["imageID"])));
    let pulled = pulled.filter(|image| image.contains('@')).map(str::to_owned).collect();
    if images.iter().any(|image| image.contains('@')) && has_present_template(workload.kind, owner, hash) {
        images = with_tags(images, &template);
    }
    let is_on_delete = owner.spec["updateStrategy"]["type"] == "OnDelete";
    // A DaemonSet does not report its revision.
    let is_outdated = owner.status["updateRevision"].as_str().map_or(images != template, |it| it != hash);
    let is_in_order = workload.kind == WorkloadKind::StatefulSet && owner.spec["podManagementPolicy"] != "Parallel";
    Pod {
        blocks: is_outdated && (is_on_delete || is_in_order),
        name: pod.name().into(),
        template: format!("{} {hash}", workload.name),
        images,
        pulled,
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
        WorkloadKind::Rollout => canaries::of_rollout(body),
        _ => rollout(kind.as_str(), body),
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
