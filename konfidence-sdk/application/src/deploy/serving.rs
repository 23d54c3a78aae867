//! What serves, as the live workloads, pods and Services show it (D163). All of it is pure.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::workloads;
use konfidence_sdk_core::workloads::pods::cause;
use konfidence_types::delivery::label::DEPLOYMENT_NAME;
use konfidence_types::deployer::COPY_LABEL;
use serde_json::Value;

use super::progress::Progress;
use crate::deploy::live::Marks;
use crate::object::json::text;
use crate::object::{KEEP_IN_FLUX, KEEP_IN_HELM, Kind, Object};

/// How long a pod that is being deleted may still get requests, because the nodes learn of that one by one.
const DRAIN: SignedDuration = SignedDuration::from_secs(5);

/// The objects of a namespace.
pub(super) struct Live<'a> {
    /// The workloads, Jobs and operators' objects that are the application's, of any vector.
    pub(super) own: Vec<&'a Object>,
    /// The titles of all workloads, also those of neighbours.
    pub(super) workloads: BTreeSet<String>,
    pub(super) services: &'a [Object],
    pub(super) pods: &'a [Object],
    pub(super) now: Timestamp,
}

/// What one vector should have.
pub(super) struct Expected<'a> {
    pub(super) id: &'a str,
    /// The id of its copy, if that has taken the place of workloads.
    pub(super) copy: Option<&'a str>,
    /// Says whether the vector has the object with this title.
    pub(super) has: &'a dyn Fn(&str) -> bool,
    /// The objects that stay at another vector on purpose.
    pub(super) left_out: &'a BTreeSet<String>,
    /// The workloads whose pods each Service should have, by its name.
    pub(super) backends: &'a BTreeMap<String, BTreeSet<String>>,
    /// Whether the workloads without a Service have to be ready too.
    pub(super) awaits_workers: bool,
}

#[derive(Debug)]
pub(super) struct Observation<'a> {
    /// How far the workloads, Jobs and operators' objects of the vector are.
    pub(super) readiness: Progress,
    /// Whether each Service has the pods that it should have, and none of another vector.
    pub(super) services: Progress,
    /// The workloads of other vectors that a Service leads to.
    pub(super) intruders: Vec<&'a Object>,
}

/// Returns the id of the vector that a workload or a Job was last applied for.
pub(super) fn vector_of(object: &Object) -> Option<&str> {
    object.label(DEPLOYMENT_NAME)
}

/// Returns whether a vector is ready and serves alone, and why not.
pub(super) fn observe<'a>(live: &Live<'a>, expected: &Expected<'_>) -> Observation<'a> {
    let is_of_vector = |object: &Object| vector_of(object) == Some(expected.id) || (expected.has)(&object.title());
    let awaited = live.own.iter().filter(|object| is_of_vector(object) && !expected.left_out.contains(&object.title()));
    let is_worker =
        |object: &Object| object.is_workload() && !expected.backends.values().any(|all| all.contains(&object.title()));
    let awaited = awaited.filter(|object| expected.awaits_workers || !is_worker(object));
    let readiness = Progress::worst(awaited.map(|object| readiness(object, live.pods)));

    let workloads: BTreeMap<_, _> = live.own.iter().map(|object| (object.title(), *object)).collect();
    let mut verdicts = Vec::new();
    let mut intruders = Vec::new();
    for service in live.services.iter().filter(|service| !expected.left_out.contains(&service.title())) {
        let Some((backends, spec)) = expected.backends.get(service.name()).zip(service.service.as_ref()) else {
            continue;
        };
        let title = service.title();
        let copy = spec.stored_selector.get(COPY_LABEL);
        let selected =
            live.pods.iter().filter(|pod| service.selects_pod(pod) && !pod.is_being_deleted() && !pod.has_ended());
        let draining = live.pods.iter().find(|pod| service.selects_pod(pod) && is_draining(pod, live.now));
        verdicts.extend(draining.map(|_| Progress::Working(format!("{title} may still lead to a pod that is ending"))));
        let mut is_ready = None;
        for pod in selected {
            let owner = pod.pod_owner().unwrap_or_default();
            let workload = workloads.get(&owner).copied().filter(|workload| workload.is_workload());
            let is_intruder = workload.is_some_and(|it| !is_of_vector(it) && copy.is_none_or(|id| !is_copy(it, id)));
            let is_orphan = ["Deployment ", "StatefulSet "].iter().any(|kind| owner.starts_with(kind));
            if is_intruder || (is_orphan && !live.workloads.contains(&owner)) {
                intruders.extend(workload);
                let is_kept = workload.is_some_and(|it| {
                    [KEEP_IN_HELM, KEEP_IN_FLUX].map(|mark| it.is_kept_by_author(mark)).contains(&true)
                });
                let remedy =
                    if is_kept { " and is kept by an annotation of your files; delete it by hand" } else { "" };
                verdicts.push(Progress::Working(format!(
                    "{title} still has pods of {owner}, which is of another vector{remedy}"
                )));
            } else if workload.is_none_or(|workload| spec.finds_port_in(&workload.pods)) {
                is_ready = is_ready.max(Some(pod.holds("Ready")));
            }
        }
        let wants_pods = |backend: &String| {
            let of_copy = expected.copy.and_then(|id| workloads.get(&format!("{backend}-{id}")));
            of_copy.or(workloads.get(backend)).is_some_and(|workload| wanted_pods(workload) > 0)
        };
        let backend = backends.iter().find(|backend| wants_pods(backend) && !spec.is_external() && !spec.is_alias());
        verdicts.extend(backend.map(|backend| endpoints(&title, backend, is_ready)));
        let is_gone = |backend: &String| expected.copy.is_none() && !live.workloads.contains(backend);
        let gone = backends.first().filter(|_| is_ready.is_none() && backends.iter().all(is_gone));
        verdicts
            .extend(gone.map(|gone| Progress::Working(format!("{title} has no pod, because {gone} does not exist"))));
    }
    Observation { readiness, services: Progress::worst(verdicts), intruders }
}

fn is_draining(pod: &Object, now: Timestamp) -> bool {
    let metadata = &pod.json()["metadata"];
    let grace = SignedDuration::from_secs(metadata["deletionGracePeriodSeconds"].as_i64().unwrap_or(0));
    let deadline = text(&metadata["deletionTimestamp"]).parse::<Timestamp>().ok().filter(|_| !pod.has_ended());
    deadline.is_some_and(|deadline| now.duration_since(deadline).saturating_add(grace) < DRAIN)
}

fn is_copy(workload: &Object, id: &str) -> bool {
    workload.label(COPY_LABEL) == Some(id) && workload.name().ends_with(id)
}

/// Judges a Service that should lead to `backend`. `is_ready` says whether one of its pods is, if it has any.
fn endpoints(service: &str, backend: &str, is_ready: Option<bool>) -> Progress {
    ablate!(IgnoresEndpoints => return Progress::Ready);
    match is_ready {
        Some(true) => Progress::Ready,
        Some(false) => Progress::Working(format!("{service} has no ready pod")),
        None => Progress::Failed(format!(
            "{service} leads to no pod, although {backend} runs; make its selector and its targetPort fit those pods"
        )),
    }
}

/// Returns why the first of `pods` that fails does not run.
pub(super) fn failure_among<'a>(pods: impl IntoIterator<Item = &'a Object>) -> Option<String> {
    let mut present = pods.into_iter().filter(|pod| !pod.is_being_deleted());
    present.find_map(|pod| Some(foreign(&format!("the pod {} {}", pod.name(), cause(pod.status())?))))
}

fn wanted_pods(workload: &Object) -> i64 {
    workloads::wanted_pods(workload.kind_name(), workload.json())
}

fn rollout(workload: &Object) -> Option<String> {
    workloads::lag(workload.kind_name(), workload.json()).map(|lag| lag.to_string())
}

/// Returns how far one workload, Job or object of an operator is, and why it is not ready.
pub(super) fn readiness(object: &Object, pods: &[Object]) -> Progress {
    ablate!(TrustsTheApply => return Progress::Ready);
    let title = object.title();
    let failing_pod = || failure_among(pods.iter().filter(|pod| pod.pod_owner().as_ref() == Some(&title)));
    let says = |text: &str| failing_pod().map_or(format!("{title} {text}"), |pod| format!("{title} {text}, and {pod}"));
    let quote = |condition: &Value| foreign(condition["message"].as_str().unwrap_or(text(&condition["reason"])));
    let failure = ["Failed", "Stalled"].iter().find_map(|type_| object.condition(type_, "True"));
    match object.kind {
        _ if object.is_workload() => rollout(object).map_or(Progress::Ready, |lag| {
            let is_overdue =
                object.condition("Progressing", "False").is_some_and(|it| it["reason"] == "ProgressDeadlineExceeded");
            match object.condition("ReplicaFailure", "True") {
                Some(failure) => Progress::Working(format!("{title} cannot create its pods ({})", quote(failure))),
                None if is_overdue && object.is_observed() => {
                    Progress::Retrying(says("has missed its progress deadline"))
                }
                None => Progress::Working(says(&lag)),
            }
        }),
        Kind::Job if object.holds("Complete") || object.json()["spec"]["suspend"] == true => Progress::Ready,
        Kind::Pod if object.status()["phase"] == "Succeeded" => Progress::Ready,
        _ if !object.status()["observedGeneration"].is_null() && !object.is_observed() => {
            Progress::Working(says("waits for its controller"))
        }
        _ if let Some(failure) = failure => Progress::Failed(says(&format!("has failed ({})", quote(failure)))),
        Kind::Job => Progress::Working(says("runs")),
        // These are the conventions of kstatus, by which Flux judges a kind that it does not know.
        _ => {
            let states = [("Reconciling", "True"), ("Ready", "False"), ("Ready", "Unknown")];
            let unready = states.iter().find_map(|(type_, status)| object.condition(type_, status));
            unready.map_or(Progress::Ready, |it| Progress::Working(says(&format!("is not ready ({})", quote(it)))))
        }
    }
}

#[cfg(test)]
mod tests;
