//! Argo CD and Flux, as far as their statuses go. `recordings` has what the real ones report in `tests/node/git/verdicts.sh`.

use futures::executor::block_on;
use konfidence_sdk::git::Git;
use konfidence_sdk_git::kinds::{Application, HelmRelease, Kustomization};
use serde_json::{Value, json};

use super::workloads::{DEPLOYMENTS, Tags, Workloads, fault, image};
use super::{COMPONENTS, tags_in};
use crate::host::{FILE, URL, remote};
use crate::world::World;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tool {
    ArgoCd,
    /// A HelmRelease with its values inline, which rolls back and retries three times.
    Values,
    /// A HelmRelease with `valuesFrom`, which stalls at its first failure.
    ValuesFrom,
    Kustomization,
}

/// One sync or upgrade.
#[derive(Clone, Default)]
struct Attempt {
    revision: String,
    tags: Tags,
    generation: i64,
    started: i64,
    /// When its present try began, and how many have failed.
    tried: i64,
    failures: i64,
    /// Argo CD's phase, or the reason of Flux's condition `Ready`.
    state: &'static str,
}

pub(crate) struct Applier {
    pub(crate) tool: Tool,
    /// The seconds between two fetches.
    pub(crate) interval: i64,
    pub(crate) is_window_closed: bool,
    pub(crate) is_asked_to_sync: bool,
    /// The commit that was fetched, and its tags. For Argo CD that commit is empty while git is down.
    revision: String,
    tags: Tags,
    generation: i64,
    attempt: Attempt,
    /// The tags of the last good upgrade.
    deployed: Tags,
    /// What it has reported, in the form of the recordings.
    pub(crate) shapes: Vec<String>,
}

impl Applier {
    pub(crate) fn new(tool: Tool, tags: &Tags) -> Self {
        let state = if tool == Tool::ArgoCd { "Succeeded" } else { "UpgradeSucceeded" };
        Self {
            tool,
            interval: 60,
            is_window_closed: false,
            is_asked_to_sync: false,
            revision: String::new(),
            tags: tags.clone(),
            generation: 1,
            attempt: Attempt { tags: tags.clone(), generation: 1, state, ..Attempt::default() },
            deployed: tags.clone(),
            shapes: Vec::new(),
        }
    }

    pub(crate) fn step(&mut self, world: &World, workloads: &mut Workloads, now: i64) {
        let stored = match self.tool {
            _ if self.shapes.is_empty() => Value::Null,
            Tool::ArgoCd => world.get::<Application>(),
            Tool::Kustomization => Value::Null,
            _ => world.get::<HelmRelease>(),
        };
        let is_nudged = !stored["metadata"]["annotations"].is_null();
        if stored.is_null() || now % self.interval == 0 || (is_nudged && self.tool == Tool::ArgoCd) {
            self.fetch(world);
        }
        let shape = match self.tool {
            Tool::ArgoCd => {
                self.sync(workloads, stored["status"]["operationState"]["phase"] == "Terminating", now);
                self.write_application(world, workloads, now)
            }
            Tool::Kustomization => self.apply(world, workloads, now),
            _ => {
                self.upgrade(workloads, is_nudged, now);
                self.write_helm_release(world, workloads)
            }
        };
        if self.shapes.last() != Some(&shape) {
            self.shapes.push(shape);
        }
    }

    fn fetch(&mut self, world: &World) {
        match block_on(world.host.head(&remote(), std::time::Duration::ZERO)) {
            Ok(head) => {
                let tags = tags_in(&world.host.git.file("main", FILE).unwrap());
                self.generation += i64::from(self.tool == Tool::Values && tags != self.tags);
                (self.revision, self.tags) = (head, tags);
            }
            Err(_) if self.tool == Tool::ArgoCd => self.revision.clear(),
            Err(_) => {}
        }
    }

    fn begin(&mut self, state: &'static str, now: i64) {
        let (revision, tags, generation) = (self.revision.clone(), self.tags.clone(), self.generation);
        self.attempt = Attempt { revision, tags, generation, started: now, tried: now, failures: 0, state };
    }

    fn sync(&mut self, workloads: &mut Workloads, is_terminated: bool, now: i64) {
        let attempt = &mut self.attempt;
        if attempt.state != "Running" {
            // Hooks are not compared, and a commit is synced only once.
            let is_due = !workloads.has(&self.tags) && attempt.revision != self.revision;
            if (is_due || self.is_asked_to_sync) && !self.is_window_closed && !self.revision.is_empty() {
                self.is_asked_to_sync = false;
                self.begin("Running", now);
            }
        } else if is_terminated || attempt.failures == 5 {
            attempt.state = "Failed";
        } else if self.is_window_closed {
        } else if fault(&attempt.tags["migrate"]).is_none() {
            workloads.apply(&attempt.tags, now);
            attempt.state = "Succeeded";
        } else if now - attempt.tried >= 5 << attempt.failures {
            (attempt.tried, attempt.failures) = (now, attempt.failures + 1);
        }
    }

    fn write_application(&self, world: &World, workloads: &Workloads, now: i64) -> String {
        let attempt = &self.attempt;
        let namespace = workloads.namespace;
        let resource = |name: &str| {
            let (group, kind) = match name {
                "report" => ("batch", "CronJob"),
                "migrate" => ("batch", "Job"),
                _ => ("apps", "Deployment"),
            };
            let is_synced = workloads.rollouts.get(name).is_some_and(|rollout| rollout.tag == self.tags[name]);
            let status = if is_synced { "Synced" } else { "OutOfSync" };
            json!({"group": group, "kind": kind, "namespace": namespace, "name": name, "status": status})
        };
        let synced = COMPONENTS.iter().filter(|name| **name == "migrate" || attempt.state == "Succeeded").map(|name| {
            let mut synced = resource(name);
            synced["images"] = json!([image(name, &attempt.tags[name])]);
            synced["hookType"] = if *name == "migrate" { "PreSync" } else { "" }.into();
            synced
        });
        let pods = DEPLOYMENTS
            .iter()
            .flat_map(|(name, _)| workloads.pods(name, now).into_iter().map(|(tag, _)| image(name, tag)));
        let source = json!({"repoURL": URL, "targetRevision": "main", "path": "chart"});
        let sync = if self.revision.is_empty() {
            "Unknown"
        } else if workloads.has(&self.tags) {
            "Synced"
        } else {
            "OutOfSync"
        };
        let is_blocked = self.is_window_closed && attempt.state == "Running";
        let server = if namespace == "seen" { "https://kubernetes.default.svc" } else { "https://elsewhere.example" };
        world.put::<Application>(json!({
            "metadata": {"namespace": "shop", "name": "dev"},
            "spec": {"source": source, "destination": {"server": server, "namespace": namespace}, "syncPolicy": {"automated": {}}},
            "status": {
                "sync": {"status": sync, "revision": self.revision, "comparedTo": {"source": source}},
                "health": {"status": workloads.health(now)},
                "resources": COMPONENTS.iter().filter(|name| **name != "migrate").map(|name| resource(name)).collect::<Value>(),
                "summary": {"images": pods.collect::<Value>()},
                "operationState": {"phase": attempt.state, "startedAt": attempt.started.to_string(), "retryCount": attempt.failures,
                    "message": if is_blocked { "Sync operation blocked by sync window" } else { "" },
                    "syncResult": {"revision": attempt.revision, "resources": synced.collect::<Value>()}},
            },
        }));
        format!("{sync},{},{},{}", workloads.health(now), attempt.state, count(attempt.failures))
    }

    fn upgrade(&mut self, workloads: &mut Workloads, is_nudged: bool, now: i64) {
        let attempt = &mut self.attempt;
        if attempt.state == "Progressing" {
            let has_migrated = fault(&attempt.tags["migrate"]).is_none();
            if has_migrated {
                workloads.apply(&attempt.tags, now);
            }
            if has_migrated && workloads.health(now) == "Healthy" {
                (attempt.state, self.deployed) = ("UpgradeSucceeded", attempt.tags.clone());
            } else if !has_migrated || now - attempt.tried >= 300 {
                attempt.failures += 1;
                let rolls_back = self.tool == Tool::Values && attempt.failures < 4;
                attempt.state = if rolls_back { "RollbackSucceeded" } else { "UpgradeFailed" };
                if rolls_back {
                    workloads.apply(&self.deployed, now);
                }
            }
            return;
        }
        // A stalled HelmRelease is reconciled only when it changes itself.
        let is_reconciled =
            self.tool == Tool::Values || is_nudged || (now % 60 == 30 && attempt.state != "UpgradeFailed");
        if is_reconciled && (attempt.tags != self.tags || attempt.generation != self.generation) {
            // What Helm has rolled back to needs no upgrade.
            let is_deployed = attempt.state == "RollbackSucceeded" && self.deployed == self.tags;
            self.begin(if is_deployed { "UpgradeSucceeded" } else { "Progressing" }, now);
        } else if attempt.state == "RollbackSucceeded" {
            (attempt.state, attempt.tried) = ("Progressing", now);
        }
    }

    fn write_helm_release(&self, world: &World, workloads: &Workloads) -> String {
        let attempt = &self.attempt;
        let ready = match attempt.state {
            "UpgradeSucceeded" => "True",
            "Progressing" => "Unknown",
            _ => "False",
        };
        // The store counts generations itself, so a condition of an earlier one has none.
        let generation = i64::from(attempt.generation == self.generation);
        let mut conditions =
            vec![json!({"type": "Ready", "status": ready, "reason": attempt.state, "observedGeneration": generation})];
        let stalled = if attempt.state == "UpgradeFailed" { "RetriesExceeded" } else { "" };
        let remediated = if attempt.state == "RollbackSucceeded" { attempt.state } else { "" };
        for (type_, reason) in
            [("Stalled", stalled), ("Remediated", remediated)].into_iter().filter(|(_, reason)| !reason.is_empty())
        {
            conditions.push(json!({"type": type_, "status": "True", "reason": reason}));
        }
        world.put::<HelmRelease>(json!({
            "metadata": {"namespace": "shop", "name": "dev"},
            "spec": {
                "chart": {"spec": {"chart": "./chart", "sourceRef": {"kind": "GitRepository"}}},
                "targetNamespace": workloads.namespace,
                "values": (self.tool == Tool::Values).then_some(&self.tags),
            },
            "status": {"conditions": conditions, "upgradeFailures": attempt.failures, "lastAttemptedGeneration": attempt.generation,
                "lastAttemptedConfigDigest": json!(attempt.tags).to_string()},
        }));
        format!("{},{stalled},{remediated},{}", attempt.state, count(attempt.failures))
    }

    /// A `Kustomization` without health checks is ready as soon as it has applied.
    fn apply(&self, world: &World, workloads: &mut Workloads, now: i64) -> String {
        if now % 60 == 0 {
            workloads.apply(&self.tags, now);
        }
        let deployments = DEPLOYMENTS.iter().map(|(name, _)| format!("{name}_apps_Deployment"));
        let entries = deployments
            .chain(["report_batch_CronJob".into()])
            .map(|id| json!({"id": format!("{}_{id}", workloads.namespace)}));
        if now % 60 == 0 || self.shapes.is_empty() {
            let revision = format!("main@sha1:{}", self.revision);
            world.put::<Kustomization>(json!({
                "metadata": {"namespace": "shop", "name": "dev"},
                "spec": {"sourceRef": {"kind": "GitRepository"}},
                "status": {"conditions": [{"type": "Ready", "status": "True", "observedGeneration": 1}],
                    "lastAppliedRevision": revision, "lastAttemptedRevision": revision, "inventory": {"entries": entries.collect::<Value>()}},
            }));
        }
        String::new()
    }
}

/// Both programs leave a counter out while it is zero.
fn count(number: i64) -> String {
    if number == 0 { String::new() } else { number.to_string() }
}
