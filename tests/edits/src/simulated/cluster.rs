//! The objects of one namespace, the account's access to them, and Kubernetes' controllers of workloads.
//!
//! A pod takes two seconds to start and two to end. One whose script is `exit 3` crashes, and so does a client of the broker
//! that starts during its outage.

use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_sdk::application::{LiveRequest, LiveVerb};
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_sim::internal::fixture::{items, text};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::judge::{is_ending, is_ready, name, title};

const START: i64 = 2;
const END: i64 = 2;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Cluster {
    /// By `KIND NAME`.
    pub(super) objects: BTreeMap<String, Value>,
    /// Number of writes so far.
    pub(super) version: u64,
    pub(super) now: Timestamp,
    /// Whether a hook of Helm has started before the front end was ready.
    pub(super) had_early_hook: bool,
    /// Whether no admin has given the account its rights in the shared namespace.
    #[serde(default)]
    pub(super) lacks_consent: bool,
}

fn age(now: Timestamp, time: &Value) -> i64 {
    now.as_second() - text(time).parse::<Timestamp>().unwrap().as_second()
}

fn revision(pod: &Value) -> &str {
    let labels = &pod["metadata"]["labels"];
    text(labels.get("pod-template-hash").unwrap_or(&labels["controller-revision-hash"]))
}

fn owner(pod: &Value) -> String {
    let owner = &pod["metadata"]["ownerReferences"][0];
    match text(&owner["name"]).strip_suffix(&format!("-{}", revision(pod))) {
        Some(deployment) => format!("Deployment {deployment}"),
        None => format!("StatefulSet {}", text(&owner["name"])),
    }
}

fn wanted_count(workload: &Value) -> usize {
    workload["spec"]["replicas"].as_u64().map_or(1, |count| usize::try_from(count).unwrap())
}

/// Returns whether Flux and Helm would end their wait for an object.
pub(super) fn is_healthy(object: &Value) -> bool {
    let status = &object["status"];
    let is_whole = ["replicas", "updatedReplicas", "readyReplicas"].iter().all(|it| status[it] == wanted_count(object));
    match text(&object["kind"]) {
        "Deployment" | "StatefulSet" => is_whole && status["observedGeneration"] == object["metadata"]["generation"],
        // Flux waits for no suspended Job.
        "Job" => status["conditions"][0]["type"] == "Complete" || object["spec"]["suspend"] == true,
        _ => true,
    }
}

impl Cluster {
    pub(super) fn get(&self, title: &str) -> &Value {
        self.objects.get(title).unwrap_or(&Value::Null)
    }

    pub(super) fn all(&self, kind: &str) -> Vec<Value> {
        self.objects.values().filter(|object| object["kind"] == kind).cloned().collect()
    }

    /// Stores an object with the defaults and the metadata that a server gives it.
    pub(super) fn put(&mut self, mut object: Value) {
        let before = self.get(&title(&object)).clone();
        if object["spec"]["template"].is_object() && object["kind"] != "Job" && object["spec"]["replicas"].is_null() {
            object["spec"]["replicas"] = 1.into();
        }
        if object["kind"] == "Service" && object["spec"]["clusterIP"].is_null() {
            let new = json!(format!("10.96.{}.{}", self.version / 250, self.version % 250));
            object["spec"]["clusterIP"] = before["spec"].get("clusterIP").cloned().unwrap_or(new);
        }
        if let Some(data) = object.as_object_mut().unwrap().remove("stringData") {
            object["data"] = data;
        }
        for (field, new) in [("uid", json!(self.version.to_string())), ("creationTimestamp", json!(self.now))] {
            object["metadata"][field] = before["metadata"].get(field).cloned().unwrap_or(new);
        }
        let generation = before["metadata"]["generation"].as_u64().unwrap_or(0);
        object["metadata"]["generation"] = (generation + u64::from(before["spec"] != object["spec"])).into();
        object["metadata"]["resourceVersion"] = before["metadata"]["resourceVersion"].clone();
        if object != before {
            self.version += 1;
            object["metadata"]["resourceVersion"] = self.version.to_string().into();
            self.objects.insert(title(&object), object);
        }
    }

    pub(super) fn merge(&mut self, title: &str, patch: &Value) {
        if let Some(mut object) = self.objects.get(title).cloned() {
            json_patch::merge(&mut object, patch);
            self.put(object);
        }
    }

    pub(super) fn delete(&mut self, title: &str) {
        if title.starts_with("Pod ") {
            let since = self.get(title)["metadata"].get("deletionTimestamp").cloned().unwrap_or(json!(self.now));
            self.merge(title, &json!({"metadata": {"deletionTimestamp": since}}));
        } else if self.objects.remove(title).is_some() {
            self.version += 1;
        }
    }

    /// Answers the deployer. Its account may delete no claim, and no StatefulSet with one.
    pub(super) fn answer(&mut self, request: &LiveRequest) -> Result<Value, u16> {
        let key = format!("{} {}", request.resource.kind, request.name);
        let stored = self.objects.get(&key).cloned().ok_or(404_u16);
        let require = |version: &Value| match &stored {
            Ok(stored) if stored["metadata"]["resourceVersion"] != *version => Err(409),
            stored => stored.clone(),
        };
        match &request.verb {
            LiveVerb::List => return Ok(json!({"items": self.all(&request.resource.kind)})),
            LiveVerb::Get => return stored,
            LiveVerb::Review(_) => return Ok(json!({"status": {"allowed": !self.lacks_consent}})),
            LiveVerb::Try(object, _) => return Ok(object.clone()),
            LiveVerb::Delete(_, version) => {
                let object = require(&json!(version))?;
                if object["kind"] == "PersistentVolumeClaim" || object["spec"]["volumeClaimTemplates"].is_array() {
                    return Err(403);
                }
                self.delete(&key);
            }
            LiveVerb::Patch(patch) => {
                require(&patch["metadata"]["resourceVersion"])?;
                self.merge(&key, patch);
            }
            LiveVerb::Apply(object, _) if stored.is_err() => self.put(object.clone()),
            LiveVerb::Apply(object, _) => self.merge(&key, object),
            other => panic!("{other:?}"),
        }
        Ok(Value::Null)
    }

    /// Lets each controller work once. Returns whether a pod or a Job is still on its way.
    pub(super) fn run(&mut self) -> bool {
        let is_busy = self.run_pods() | self.run_jobs();
        for workload in [self.all("Deployment"), self.all("StatefulSet")].concat() {
            let hash = fnv(&workload["spec"]["template"].to_string(), 6);
            if workload["kind"] == "Deployment" {
                self.run_deployment(&workload, &hash);
            } else {
                self.run_stateful_set(&workload, &hash);
            }
            let mut pods = self.pods_of(&workload);
            pods.retain(|pod| !is_ending(pod) || workload["kind"] == "StatefulSet");
            let updated = pods.iter().filter(|pod| revision(pod) == hash).count();
            let ready = pods.iter().filter(|pod| is_ready(pod)).count();
            let status = json!({
                "observedGeneration": workload["metadata"]["generation"], "replicas": pods.len(), "updatedReplicas": updated,
                "readyReplicas": ready, "availableReplicas": ready, "updateRevision": hash,
            });
            self.merge(&title(&workload), &json!({"status": status}));
        }
        is_busy
    }

    fn works(&self, container: &Value) -> bool {
        container["args"][2] != "exit 3" && (container["name"] != "client" || self.get("ConfigMap outage").is_null())
    }

    fn run_pods(&mut self) -> bool {
        let mut is_busy = false;
        for pod in self.all("Pod") {
            if is_ending(&pod) {
                is_busy = true;
                if age(self.now, &pod["metadata"]["deletionTimestamp"]) >= END {
                    self.objects.remove(&title(&pod));
                    self.version += 1;
                }
            } else if self.get(&owner(&pod)).is_null() {
                self.delete(&title(&pod));
            } else if age(self.now, &pod["metadata"]["creationTimestamp"]) < START {
                is_busy = true;
            } else if !is_ready(&pod) {
                let works = |container: &Value| self.works(container);
                let status = |it: &Value| {
                    let state = if works(it) { json!({"running": {}}) } else { json!({"terminated": {"exitCode": 3}}) };
                    json!({"name": it["name"], "ready": works(it), "restartCount": u8::from(!works(it)), "state": state})
                };
                let statuses: Value = items(&pod["spec"]["containers"]).map(status).collect();
                let ready = if items(&pod["spec"]["containers"]).all(works) { "True" } else { "False" };
                let status = json!({"containerStatuses": statuses, "conditions": [{"type": "Ready", "status": ready}]});
                self.merge(&title(&pod), &json!({"status": status}));
            }
        }
        is_busy
    }

    fn run_jobs(&mut self) -> bool {
        let mut is_busy = false;
        for job in self.all("Job").iter().filter(|job| job["status"].is_null() && job["spec"]["suspend"] != true) {
            let is_cancelled = job["spec"]["parallelism"] == 0;
            if is_cancelled && job["spec"]["activeDeadlineSeconds"].is_null() {
                continue;
            }
            if !is_cancelled && job["metadata"]["annotations"]["helm.sh/hook"].is_string() {
                self.had_early_hook |=
                    !self.all("Deployment").iter().all(|it| is_healthy(it) || name(it).contains('-'));
            }
            if age(self.now, &job["metadata"]["creationTimestamp"]) < START {
                is_busy = true;
            } else if is_cancelled || self.all("LimitRange").is_empty() {
                let fails = is_cancelled || !self.works(&job["spec"]["template"]["spec"]["containers"][0]);
                let end = json!({"type": if fails { "Failed" } else { "Complete" }, "status": "True"});
                self.merge(&title(job), &json!({"status": {"conditions": [end]}}));
            }
        }
        is_busy
    }

    fn pods_of(&self, workload: &Value) -> Vec<Value> {
        let title = title(workload);
        self.objects.values().filter(|it| it["kind"] == "Pod" && owner(it) == title).cloned().collect()
    }

    fn create_pod(&mut self, workload: &Value, pod_name: &str, hash: &str) {
        let mut pod = workload["spec"]["template"].clone();
        let (label, kind, owner) = match text(&workload["kind"]) {
            "Deployment" => ("pod-template-hash", "ReplicaSet", format!("{}-{hash}", name(workload))),
            _ => ("controller-revision-hash", "StatefulSet", name(workload).to_owned()),
        };
        let owners = json!([{"controller": true, "kind": kind, "name": owner}]);
        let metadata = json!({"name": pod_name, "labels": {label: hash}, "ownerReferences": owners});
        json_patch::merge(&mut pod, &json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata}));
        if self.all("LimitRange").is_empty() {
            self.put(pod);
        }
    }

    fn run_deployment(&mut self, deployment: &Value, hash: &str) {
        if deployment["spec"]["paused"] == true {
            return;
        }
        let (mut new, old): (Vec<_>, Vec<_>) =
            self.pods_of(deployment).into_iter().partition(|it| revision(it) == hash);
        new.retain(|pod| !is_ending(pod));
        let wanted = wanted_count(deployment);
        let is_recreated = deployment["spec"]["strategy"]["type"] == "Recreate";
        let has_taken_over = new.iter().filter(|pod| is_ready(pod)).count() >= wanted;
        let outdated = old.iter().filter(|pod| is_recreated || has_taken_over || !is_ready(pod));
        for pod in outdated.chain(new.iter().skip(wanted)) {
            self.delete(&title(pod));
        }
        for _ in (new.len()..wanted).filter(|_| !is_recreated || old.is_empty()) {
            self.create_pod(deployment, &format!("{}-{hash}-{}", name(deployment), self.version), hash);
        }
    }

    /// It changes one pod at a time, and none while another is not ready (kubernetes/kubernetes#67250).
    fn run_stateful_set(&mut self, set: &Value, hash: &str) {
        let pod_name = |ordinal: usize| format!("{}-{ordinal}", name(set));
        let wanted = wanted_count(set);
        for ordinal in 0..wanted {
            let pod = self.get(&format!("Pod {}", pod_name(ordinal)));
            if pod.is_null() {
                if set["spec"]["volumeClaimTemplates"].is_array() {
                    let metadata = json!({"name": format!("data-{}", pod_name(ordinal))});
                    self.put(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata}));
                }
                return self.create_pod(set, &pod_name(ordinal), hash);
            } else if !is_ready(pod) {
                return;
            }
        }
        let pods = self.pods_of(set);
        if let Some(surplus) = pods.get(wanted..).and_then(<[Value]>::last) {
            self.delete(&title(surplus));
            if set["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"] == "Delete" {
                self.delete(&format!("PersistentVolumeClaim data-{}", name(surplus)));
            }
        } else if let Some(outdated) = pods.iter().rfind(|pod| revision(pod) != hash) {
            self.delete(&title(outdated));
        }
    }
}
