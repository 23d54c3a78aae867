//! Pipelines in the simulator: two stages, a lagging Argo CD, a failing registry, and users who interfere.
//!
//! A world runs one domain, so there are two plugs. [`Stages`] runs the Servings on Preparations that it makes itself,
//! and `rendering` runs the Orders.

// This module is built only for tests, which clippy's exception does not see behind a feature.
#![allow(clippy::unwrap_used)]

mod check;
mod platform;
mod rendering;
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::FutureExt;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::ManualClock;
use konfidence_sdk_core::kernel::fixture::{items, text};
use konfidence_sdk_core::registry::memory::Fault;
use konfidence_sdk_core::registry::{Artifact, Digest};
use konfidence_sdk_core::store::{Key, ObjectStore, Patch, Version};
use konfidence_sdk_sim::argocd::{HEALTH, default_project};
use konfidence_sdk_sim::internal::{Next, next};
use konfidence_sdk_sim::{Cluster, Observed, Plug, Scenario, Violation, violates};
use konfidence_types::pipeline::argocd::{AppProject, Application};
use konfidence_types::pipeline::{
    Approval, Cluster as Target, Environment, IN_CLUSTER_SERVER, Order, Preparation, Serving,
};
use serde::Deserialize;
use serde_json::{Value, json};

use self::check::PipelineChecker;
use self::platform::{Platform, key, ready};
use crate::{DEPLOYMENT_RECORD, PROMOTION_RECORD, ServingUnit, Servings, application_name};

const STAGES: [&str; 2] = ["dev", "prod"];
const SOAK: i64 = 30;
/// The record that a forger names.
const FORGED: &str = "sha256:0000000000000000000000000000000000000000000000000000000000000000";
const SCRIPTS: [&str; 5] =
    ["0s degraded", "0s progressing", "3s healthy", "2s fails", "0s healthy; 5s degraded; 9s healthy"];

/// What users do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum StageAction {
    /// Both stages get a Preparation of a new revision.
    Change,
    /// Any Preparation, also one of `dev`, is requested for `prod`, or the request is withdrawn.
    Request,
    ToggleMode,
    Vote,
    /// An Application gets one of [`SCRIPTS`].
    Script,
    /// The second Cluster is selected, or no longer.
    ToggleCluster,
    /// The project admits the namespace, or no longer.
    ToggleProject,
    /// The newest entry of `dev` names a record that does not exist.
    Forge,
    DeleteApplication,
    /// An Application of our name is created by someone else.
    OccupyApplication,
    /// A Serving is deleted, or created again without its history.
    ToggleServing,
}

/// The plug of the Servings.
#[derive(Clone, Debug, Default)]
struct Stages {
    needs_approval: bool,
    /// The seed with which requests to the registry fail until the faults stop.
    registry_faults: Option<u64>,
    platform: Platform,
    clock: Option<ManualClock>,
    changes: usize,
    votes: usize,
    /// The time of Argo CD for each Application. It advances by one phase for each tick, however late that is.
    argo_time: BTreeMap<String, Timestamp>,
    verified: BTreeSet<String>,
    /// For each artifact, the entries that have been healthy.
    healthy_entries: BTreeMap<String, BTreeSet<String>>,
}

fn application(order: &str) -> Key<Application> {
    Key::new("argocd", application_name("bakery", order, "here"))
}

fn owned_by(cluster: &Cluster, order: &str) -> Option<Value> {
    let uid = cluster.get(&key::<Order>(order))?.json()["metadata"]["uid"].clone();
    let owner = json!({"apiVersion": "delivery.kokumi.dev/v1alpha1", "kind": "Order", "name": order, "uid": uid, "controller": true});
    Some(json!({"ownerReferences": [owner]}))
}

fn create_serving(cluster: &Cluster, order: &str) -> Option<String> {
    cluster.create(&key::<Serving>(order), json!({"metadata": owned_by(cluster, order)?, "spec": {"orderName": order}}))
}

fn admit(cluster: &Cluster, admits: bool) -> Option<String> {
    let namespaces = if admits { ["*"] } else { ["others"] };
    cluster.patch(&Key::<AppProject>::new("argocd", "default"), &json!({"spec": {"sourceNamespaces": namespaces}}))
}

fn set_mode(cluster: &Cluster, mode: &str) -> Option<String> {
    cluster.patch(&key::<Order>("prod"), &json!({"spec": {"promotion": {"mode": mode}}}))
}

impl Stages {
    /// Draws a scenario with all actions. Half of them need an approval, and half have no resyncs.
    fn scenario(seed: u64) -> Scenario<Self> {
        use StageAction as A;
        let mut scenario = Scenario::new("stages", Self { needs_approval: seed % 4 < 2, ..Self::default() })
            .with(&[(A::Change, 3), (A::Request, 5), (A::ToggleMode, 2), (A::Vote, 5), (A::Script, 5)])
            .with(&[(A::ToggleCluster, 1), (A::ToggleProject, 1), (A::Forge, 1), (A::DeleteApplication, 1)])
            .with(&[(A::OccupyApplication, 1), (A::ToggleServing, 1)])
            .randomized(seed);
        // A promotion takes a hundred requests, so single turns rarely get that far.
        let faults = &mut scenario.faults;
        (faults.sprint, faults.time, faults.begin, faults.act) = (60, faults.time + 10, 80, faults.act + 15);
        // No request of a sprint fails, so a third of the worlds have few sprints, and the registry fails by itself.
        if seed % 3 == 1 {
            (faults.sprint, faults.turn, faults.act, faults.failed_one_in) = (4, 600, 6, 8);
        }
        scenario.plug.registry_faults = Some(seed);
        scenario.resyncs = seed.is_multiple_of(2);
        scenario
    }

    fn promotion(&self, order: &str) -> Value {
        let approvals = self.needs_approval.then(|| json!({"requiredApprovals": 1, "allowedGroups": ["head-bakers"]}));
        let mut promotion = json!({});
        if order == "prod" {
            json_patch::merge(
                &mut promotion,
                &json!({"after": [{"order": "dev", "soakSeconds": SOAK}], "approvals": approvals}),
            );
        }
        promotion
    }

    fn change(&mut self, cluster: &Cluster) -> Option<String> {
        self.changes += 1;
        let (sequence, revision) = (self.changes, Digest::of(self.changes.to_string()));
        for order in STAGES {
            let name = format!("{order}-r{sequence}");
            let artifact = Artifact::single("application/vnd.kokumi.rendered.v1", "text/plain", name.clone().into());
            let (oci_ref, signature) = self.platform.publish(order, &artifact);
            let spec = json!({
                "orderName": order, "productRevision": revision, "sequence": sequence, "configHash": revision,
                "source": {"url": "", "baseDigest": revision}, "artifact": {"ociRef": oci_ref, "digest": artifact.digest()},
                "targetNamespace": "bakery", "promotion": self.promotion(order),
            });
            let status = json!({"conditions": [ready("Ready")], "attestations": [{"type": "Signature", "ociRef": "", "digest": signature}]});
            cluster.create(
                &key::<Preparation>(&name),
                json!({"metadata": owned_by(cluster, order)?, "spec": spec, "status": status}),
            );
        }
        Some(format!("renders revision {sequence}"))
    }

    /// Votes on the Preparation of `prod` that is `back` older than the newest.
    fn vote(&mut self, cluster: &Cluster, back: usize, voter: &str, decision: &str) -> Option<String> {
        let name = format!("prod-r{}", self.changes.checked_sub(back)?);
        let preparation = cluster.get(&key::<Preparation>(&name))?;
        let (uid, digest) = (&preparation.json()["metadata"]["uid"], &preparation.json()["spec"]["artifact"]["digest"]);
        let spec = json!({
            "orderName": "prod", "preparationRef": {"name": name, "uid": uid, "artifactDigest": digest}, "decision": decision,
            "approver": {"issuer": "kubernetes", "subject": voter, "groups": ["head-bakers"]},
        });
        self.votes += 1;
        cluster.create(&key::<Approval>(&format!("vote-{:04}", self.votes)), json!({"spec": spec}))
    }

    /// Returns the Applications on which Argo CD has something to report, each with its patch and the time of that.
    fn owed(&self, cluster: &Cluster) -> Vec<(Application, Value, Timestamp)> {
        let owed = cluster.all::<Application>().into_iter().filter_map(|(key, stored)| {
            let application = Application::deserialize(stored.json()).ok()?;
            let mut time = self.argo_time.get(key.name()).copied().unwrap_or(Timestamp::UNIX_EPOCH);
            loop {
                match next(&application, time) {
                    Next::Write(merge) => return Some((application, merge, time)),
                    Next::Wait(until) => time = until?,
                }
            }
        });
        owed.collect()
    }
}

impl Plug for Stages {
    type Domain = Servings;
    type Action = StageAction;
    type Checker = PipelineChecker;

    const LIVENESS: &'static str = "I13";
    // Two active controllers that disagree on whether a soak is over undo each other's steps until they agree.
    const MAX_CLOCK_OFFSET: SignedDuration = SignedDuration::from_secs(1);
    const KIND_WEIGHTS: &'static [(&'static str, u32)] =
        &[("Serving", 12), ("Application", 12), ("Preparation", 6), ("AppProject", 2), ("Approval", 3), ("Order", 2)];

    fn process(&self) -> Servings {
        Servings::new(self.platform.ports(), Arc::new(self.clock.clone().unwrap()))
    }

    fn checker(scenario: &Scenario<Self>, _: &Cluster) -> PipelineChecker {
        PipelineChecker::new(scenario.clock_offset.abs().as_secs())
    }

    fn keys(&self) -> Vec<ServingUnit> {
        STAGES.map(|order| ServingUnit::Serving(key(order))).into()
    }

    fn populate(&mut self, cluster: &Cluster) {
        (self.platform, self.clock) = (Platform::install(cluster), Some(cluster.clock().clone()));
        if let Some(seed) = self.registry_faults {
            self.platform.registry.fail_at_random(seed, 30, &Fault::ALL);
        }
        cluster.create(&Key::<AppProject>::new("argocd", "default"), json!(default_project("argocd")));
        for (name, server, label) in [("here", IN_CLUSTER_SERVER, "yes"), ("north", "https://north.example", "no")] {
            let status = json!({"server": server, "conditions": [ready("Ready")]});
            let target =
                json!({"metadata": {"labels": {"use": label}}, "spec": {"connection": "InCluster"}, "status": status});
            cluster.create(&key::<Target>(name), target);
        }
        let deployer = json!({"type": "ArgoCD", "argoCD": {"project": "default"}});
        let spec = json!({"clusterSelector": {"matchLabels": {"use": "yes"}}, "deployer": deployer});
        cluster.create(&key::<Environment>("lab"), json!({"spec": spec}));
        for order in STAGES {
            let spec = json!({"productRef": {"name": "till"}, "environmentRef": {"name": "lab"}, "promotion": {"mode": "Automatic"}});
            cluster.create(&key::<Order>(order), json!({"spec": spec}));
            create_serving(cluster, order);
        }
        self.change(cluster);
    }

    fn act(&mut self, cluster: &Cluster, action: StageAction, _: usize, pick: usize) -> Option<String> {
        let (order, rest) = (STAGES[pick % 2], pick / 2);
        let request = |name: Value| cluster.patch(&key::<Serving>("prod"), &json!({"spec": {"preparationName": name}}));
        match action {
            StageAction::Change => self.change(cluster),
            StageAction::Request if pick % 8 == 7 => request(Value::Null),
            StageAction::Request => {
                let order = if pick.is_multiple_of(8) { "dev" } else { "prod" };
                request(format!("{order}-r{}", self.changes.saturating_sub(rest % 3)).into())
            }

            StageAction::ToggleMode => set_mode(cluster, "Manual").or_else(|| set_mode(cluster, "Automatic")),
            StageAction::Vote if !self.needs_approval => None,
            StageAction::Vote => self.vote(
                cluster,
                rest % 3 / 2,
                ["ada", "bob"][pick % 2],
                if rest % 5 == 4 { "Reject" } else { "Approve" },
            ),
            StageAction::Script => cluster.patch(
                &application(order),
                &json!({"metadata": {"annotations": {HEALTH: SCRIPTS[rest % SCRIPTS.len()]}}}),
            ),
            StageAction::ToggleCluster => ["yes", "no"].into_iter().find_map(|label| {
                cluster.patch(&key::<Target>("north"), &json!({"metadata": {"labels": {"use": label}}}))
            }),
            StageAction::ToggleProject => admit(cluster, true).or_else(|| admit(cluster, false)),
            StageAction::Forge => {
                let mut history = cluster.get(&key::<Serving>("dev"))?.json()["status"]["history"].clone();
                *history.pointer_mut("/0/deploymentRecord")? = FORGED.into();
                cluster.patch(&key::<Serving>("dev"), &json!({"status": {"history": history}}))
            }
            StageAction::DeleteApplication => cluster.delete(&application(order)),
            StageAction::OccupyApplication => cluster.create(&application(order), json!({"spec": {}})),
            StageAction::ToggleServing => {
                create_serving(cluster, order).or_else(|| cluster.delete(&key::<Serving>(order)))
            }
        }
    }

    fn next_tick(&self, cluster: &Cluster) -> Option<Timestamp> {
        (!self.owed(cluster).is_empty()).then(|| cluster.now())
    }

    fn tick(&mut self, cluster: &Cluster, pick: usize) -> Option<String> {
        let mut owed = self.owed(cluster);
        let (application, merge, time) = owed.swap_remove(pick.checked_rem(owed.len())?);
        let (key, patch) = (Key::of(&application), Patch::new(Version::of(&application), merge));
        self.argo_time.insert(key.name().to_owned(), time);
        cluster.store().patch(&key, &patch).now_or_never()?.ok()?;
        Some(format!("Argo CD patches {key}: {}", patch.merge))
    }

    /// Checks I8, which needs the registry.
    fn inspect(&mut self, _: &Cluster, write: Option<&Observed<'_>>) -> Result<(), Violation> {
        let Some(write) = write.filter(|write| write.kind == "Serving") else { return Ok(()) };
        let serving = write.event.object.json();
        let order = text(&serving["metadata"]["name"]);
        for entry in items(&serving["status"]["history"]) {
            let healthy = self.healthy_entries.entry(text(&entry["digest"]).to_owned()).or_default();
            if !entry["healthyClusters"].is_null() {
                healthy.insert(
                    json!([entry["promotionRecord"], entry["healthyTime"], entry["healthyClusters"]]).to_string(),
                );
            }
            for (field, predicate_type) in
                [("promotionRecord", PROMOTION_RECORD), ("deploymentRecord", DEPLOYMENT_RECORD)]
            {
                let Some(record) =
                    entry[field].as_str().filter(|it| *it != FORGED && self.verified.insert((*it).to_owned()))
                else {
                    continue;
                };
                let stored = self.platform.records(order, text(&entry["digest"]), predicate_type);
                if !stored.iter().any(|it| it == record) {
                    return violates("I8", format!("the {field} of {} does not verify", entry["preparationName"]));
                }
                if field == "deploymentRecord" && stored.len() > healthy.len() {
                    return violates(
                        "I8",
                        format!("{} has more deployment records than entries", entry["preparationName"]),
                    );
                }
            }
        }
        Ok(())
    }

    fn heal(&mut self, _: &Scenario<Self>, cluster: &Cluster) {
        self.platform.registry.fail_at_random(0, 0, &[]);
        for (key, stored) in cluster.all::<Application>() {
            if stored.json()["metadata"]["labels"].is_null() {
                cluster.delete(&key);
            }
            cluster.patch(&key, &json!({"metadata": {"annotations": {HEALTH: null}}}));
        }
        for order in STAGES {
            if cluster
                .get(&key::<Serving>(order))
                .is_some_and(|it| !it.json()["metadata"]["deletionTimestamp"].is_null())
            {
                cluster.patch(&key::<Serving>(order), &json!({"metadata": {"finalizers": null}}));
            }
            create_serving(cluster, order);
        }
        admit(cluster, true);
        set_mode(cluster, "Automatic");
        self.change(cluster);
        self.vote(cluster, 0, "ada", "Approve");
    }
}
