//! The workloads of an ordinary chart, and what Kubernetes makes of good and bad images. A tag begins with its fault.

use std::collections::BTreeMap;

use futures::executor::block_on;
use jiff::Timestamp;
use konfidence_sdk::store::{Key, ObjectStore, Query};
use konfidence_sdk_git::kinds::{CronJob, Deployment, Pod};
use serde_json::{Value, json};

use crate::world::World;

pub(crate) type Tags = BTreeMap<&'static str, String>;

/// The Deployments, with their replicas. The chart also has the CronJob `report` and the hook `migrate`.
pub(crate) const DEPLOYMENTS: [(&str, i64); 3] = [("web", 1), ("cart", 1), ("worker", 0)];
/// The faults of a service: it ends at once, cannot be pulled, ends after thirty seconds, or never becomes ready.
pub(crate) const FAULTS: [&str; 4] = ["crash", "pull", "late", "hang"];

pub(crate) fn fault(tag: &str) -> Option<&'static str> {
    FAULTS.into_iter().find(|fault| tag.starts_with(fault))
}

pub(crate) fn image(name: &str, tag: &str) -> String {
    format!("registry.example/shop/{name}:{tag}")
}

pub(crate) struct Rollout {
    pub(crate) tag: String,
    pub(crate) since: i64,
    /// The tag of the pod that stays until the new one is ready.
    previous: Option<String>,
}

#[derive(Default)]
pub(crate) struct Workloads {
    pub(crate) namespace: &'static str,
    pub(crate) rollouts: BTreeMap<&'static str, Rollout>,
    /// Whether a database is down, without which every pod of `web` crashes.
    pub(crate) lack_database: bool,
}

fn time(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

impl Workloads {
    pub(crate) fn apply(&mut self, tags: &Tags, now: i64) {
        for (name, tag) in tags.iter().filter(|(name, _)| **name != "migrate") {
            let last = self.rollouts.remove(name);
            let rollout = match last {
                Some(last) if last.tag == *tag => last,
                Some(last) if last.previous.as_ref() == Some(tag) => {
                    Rollout { tag: tag.clone(), since: now - 10, previous: None }
                }
                last => Rollout {
                    tag: tag.clone(),
                    since: now,
                    previous: last.map(|last| last.previous.unwrap_or(last.tag)),
                },
            };
            self.rollouts.insert(name, rollout);
        }
    }

    pub(crate) fn has(&self, tags: &Tags) -> bool {
        self.rollouts.iter().all(|(name, rollout)| tags[name] == rollout.tag)
    }

    /// Returns the status of a pod's container, which has existed for `age` seconds.
    fn container(&self, name: &str, tag: &str, age: i64, now: i64) -> Value {
        let ended = |start, end| json!({"terminated": {"exitCode": 1, "reason": "Error", "startedAt": time(start), "finishedAt": time(end)}});
        let looping =
            |last| json!({"restartCount": 2, "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": last});
        let running = |ready| json!({"ready": ready, "state": {"running": {"startedAt": time(now - age)}}});
        let cycle = now - (age - 10) % 50;
        match fault(tag) {
            _ if age < 10 => json!({"state": {"waiting": {"reason": "ContainerCreating"}}}),
            Some("pull") => json!({"state": {"waiting": {"reason": "ImagePullBackOff", "message": "not found"}}}),
            fault if fault == Some("crash") || (self.lack_database && name == "web") => looping(ended(0, 1)),
            Some("hang") => running(false),
            Some("late") if now - cycle >= 30 => looping(ended(cycle, cycle + 30)),
            Some("late") if age >= 60 => json!({"ready": true, "restartCount": age / 50,
                "state": {"running": {"startedAt": time(cycle)}}, "lastState": ended(cycle - 50, cycle - 20)}),
            _ => running(true),
        }
    }

    /// Returns the tag and the container of each pod of a Deployment, the new one first.
    pub(crate) fn pods(&self, name: &str, now: i64) -> Vec<(&str, Value)> {
        let rollout = &self.rollouts[name];
        let new = (&*rollout.tag, self.container(name, &rollout.tag, now - rollout.since, now));
        let old = rollout.previous.as_deref().map(|tag| (tag, self.container(name, tag, now % 50 + 1000, now)));
        [new].into_iter().chain(old).filter(|_| name != "worker" && name != "report").collect()
    }

    /// Returns the health of the Deployments in Argo CD's words.
    pub(crate) fn health(&self, now: i64) -> &'static str {
        let lags = |name: &&str| self.pods(name, now).first().is_some_and(|(_, container)| container["ready"] != true);
        let mut lagging = DEPLOYMENTS.iter().map(|(name, _)| *name).filter(lags).peekable();
        match (lagging.peek().is_some(), lagging.any(|name| self.is_overdue(name, now))) {
            (_, true) => "Degraded",
            (true, _) => "Progressing",
            _ => "Healthy",
        }
    }

    fn is_overdue(&self, name: &str, now: i64) -> bool {
        self.rollouts[name].previous.is_some() && now - self.rollouts[name].since >= 600
    }

    /// Ends the old pods that are replaced.
    pub(crate) fn step(&mut self, now: i64) {
        for name in self.rollouts.keys().copied().collect::<Vec<_>>() {
            if self.pods(name, now).first().is_none_or(|(_, container)| container["ready"] == true) {
                self.rollouts.get_mut(name).unwrap().previous = None;
            }
        }
    }

    pub(crate) fn write(&self, world: &World, now: i64) {
        let labels = json!({"helm.toolkit.fluxcd.io/name": "dev", "helm.toolkit.fluxcd.io/namespace": "shop"});
        let metadata = |name: &str| json!({"namespace": self.namespace, "name": name, "labels": labels});
        let spec = |name: &str, tag: &str| json!({"containers": [{"image": image(name, tag)}]});
        let template = |name: &str| json!({"spec": spec(name, &self.rollouts[name].tag)});
        world.put::<CronJob>(json!({"metadata": metadata("report"), "spec": {"jobTemplate": {"spec": {"template": template("report")}}}}));
        let mut present = Vec::new();
        for (name, replicas) in DEPLOYMENTS {
            let pods = self.pods(name, now);
            let ready = pods.iter().filter(|(_, container)| container["ready"] == true).count();
            let reason = if self.is_overdue(name, now) { "ProgressDeadlineExceeded" } else { "" };
            let status = json!({"observedGeneration": 1, "replicas": pods.len(), "updatedReplicas": replicas, "availableReplicas": ready,
                "conditions": [{"type": "Progressing", "reason": reason}]});
            world.put::<Deployment>(json!({"metadata": metadata(name), "spec": {"replicas": replicas, "template": template(name)}, "status": status}));
            for (tag, mut container) in pods {
                let pod = format!("{name}-{tag}");
                let mut metadata = metadata(&pod);
                metadata["labels"]["pod-template-hash"] = tag.into();
                metadata["ownerReferences"] =
                    json!([{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": pod, "uid": pod}]);
                container["name"] = "main".into();
                let conditions =
                    json!([{"type": "Ready", "status": if container["ready"] == true { "True" } else { "False" }}]);
                let status = json!({"conditions": conditions, "containerStatuses": [container]});
                world.put::<Pod>(json!({"metadata": metadata, "spec": spec(name, tag), "status": status}));
                present.push(Key::new(self.namespace, pod));
            }
        }
        let stored = block_on(world.store.list(&Query::<Pod>::all())).unwrap().items;
        stored
            .iter()
            .map(|pod| Key::of(&**pod))
            .filter(|key| !present.contains(key))
            .for_each(|key| world.remove(&key));
    }
}
