//! What users and Kratix do to a fleet.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::kernel::Target;
use konfidence_sdk_core::store::Key;
use konfidence_types::kratix::{PromiseRevision, ResourceBinding};
use konfidence_types::upgrade::{UpgradePlan, UpgradeRun};
use serde_json::{Value, json};

use super::{Fleet, OVENS, PROMISE, VERSIONS, all};
use crate::Cluster;
use crate::kratix::rules::{self, Next};
use crate::kratix::{self, ATTEMPTS, Behaviour, HEALTH, PAUSED};

const SCRIPTS: [(&str, &str); 7] = [
    (ATTEMPTS, "0s fails: cold"),
    (ATTEMPTS, "1m fails: cold; 0s"),
    (HEALTH, "5s unhealthy: burnt"),
    (HEALTH, "0s; 2m unhealthy: burnt"),
    (HEALTH, "5s degraded"),
    (HEALTH, "none"),
    (PAUSED, "true"),
];

/// What users do to a plan, its runs and its resources.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum FleetAction {
    /// A run is created under one of three names, sometimes as a preview.
    CreateRun,
    /// A run is suspended or resumed.
    Suspend,
    /// The next group of a run is approved.
    Approve,
    /// A run is told to skip one resource, or none.
    Skip,
    /// A run is deleted.
    DeleteRun,
    /// The `ConfigMap` of a snapshot is deleted.
    DeleteSnapshot,
    /// The plan gets another limit, target or group name, is suspended, becomes invalid, or is put back.
    EditPlan,
    /// The plan is created again, with a new uid.
    ReplacePlan,
    /// The plan is deleted.
    DeletePlan,
    /// The version of a binding is set by hand.
    SetVersion,
    /// A resource gets another script of attempts or health, or is paused.
    Rescript,
    /// A reconcile of the request resets the labels of its binding, perhaps to another ring.
    Relabel,
    /// A binding is created again, with a new uid and without status.
    RecreateBinding,
    /// A binding goes with its request.
    DeleteBinding,
    /// A webhook begins or ends refusing patches of a binding.
    Refuse,
    /// The revision `v2` is deleted, which takes its requests with it, or installed again.
    ToggleRevision,
    /// The controller will crash after one of its writes while the world settles, and the result is compared with
    /// that of an undisturbed world (I10). Only for worlds in which nothing else happens.
    ScheduleCrash,
}

impl FleetAction {
    /// All actions.
    pub const ALL: &[Self] = &[
        Self::CreateRun,
        Self::Suspend,
        Self::Approve,
        Self::Skip,
        Self::DeleteRun,
        Self::DeleteSnapshot,
        Self::EditPlan,
        Self::ReplacePlan,
        Self::DeletePlan,
        Self::SetVersion,
        Self::Rescript,
        Self::Relabel,
        Self::RecreateBinding,
        Self::DeleteBinding,
        Self::Refuse,
        Self::ToggleRevision,
        Self::ScheduleCrash,
    ];
}

impl Fleet {
    pub(super) fn edit(&mut self, cluster: &Cluster, action: FleetAction, key: usize, pick: usize) -> Option<String> {
        let (name, spec) = self.plans.get(key)?;
        let plan = Key::<UpgradePlan>::cluster(*name);
        let (oven, choice) = (pick % OVENS.len(), pick / OVENS.len());
        let binding = Key::<ResourceBinding>::new(OVENS[oven].0, OVENS[oven].1);
        let run = || one_of(all::<UpgradeRun>(cluster.store()), choice);
        match action {
            FleetAction::CreateRun => cluster.create(
                &Key::<UpgradeRun>::cluster(format!("{name}-{}", ["noon", "dusk", "night"][choice % 3])),
                json!({"spec": {"upgradePlanRef": {"name": name}, "suspend": oven == 1}}),
            ),
            FleetAction::Suspend => {
                let run = run()?;
                cluster.patch(&Key::of(&*run), &json!({"spec": {"suspend": run.spec.suspend != Some(true)}}))
            }
            FleetAction::Approve => approve(cluster, &*run()?),
            FleetAction::Skip => {
                let run = run()?;
                let skip = json!([{"namespace": binding.namespace(), "name": binding.name()}]);
                cluster.patch(&Key::of(&*run), &json!({"spec": {"skip": run.spec.skip.is_empty().then_some(skip)}}))
            }
            FleetAction::DeleteRun => cluster.delete(&Key::of(&*run()?)),
            FleetAction::DeleteSnapshot => cluster.delete(&one_of(cluster.all::<ConfigMap>(), pick)?.0),
            FleetAction::EditPlan => cluster.patch(&plan, &json!({"spec": edited(spec.clone(), pick)})),
            FleetAction::ReplacePlan => {
                cluster.delete(&plan);
                cluster.create(&plan, json!({"spec": spec}))
            }
            FleetAction::DeletePlan => cluster.delete(&plan),
            FleetAction::SetVersion => {
                let version = ["v1", "v2", "v1", "v3", "latest"][choice % 5];
                cluster.patch(&binding, &json!({"spec": {"version": version}}))
            }
            FleetAction::Rescript => {
                let (name, script) = SCRIPTS[choice % SCRIPTS.len()];
                cluster.patch(&binding, &json!({"metadata": {"annotations": {name: script}}}))
            }
            FleetAction::Relabel => {
                let labels = json!({"ring": OVENS[choice % OVENS.len()].2});
                let stored: Arc<ResourceBinding> = cluster.get(&binding)?.parse().ok()?;
                cluster.patch(&binding, &rules::reset_labels(&stored, labels))
            }
            FleetAction::RecreateBinding => {
                let version = cluster.get(&binding).map_or(json!("v1"), |it| it.json()["spec"]["version"].clone());
                cluster.delete(&binding);
                self.create_binding(cluster, oven, &json!({"spec": {"version": version}, "status": null}))
            }
            FleetAction::DeleteBinding => cluster.delete(&binding),
            FleetAction::Refuse => {
                let mut refused = cluster.refused();
                let begins = !refused.remove(&Target::of(&binding)) && refused.insert(Target::of(&binding));
                Some(format!("lets a webhook {} {binding}", if begins { "refuse" } else { "admit" }))
            }
            FleetAction::ToggleRevision => {
                install_revisions(cluster).or_else(|| cluster.delete(&Key::of(&kratix::revision(PROMISE, "v2"))))
            }
            FleetAction::ScheduleCrash => {
                self.crash_after = 1 + pick % 50;
                Some(format!("schedules a crash after write {}", self.crash_after))
            }
        }
    }

    pub(super) fn create_binding(&self, cluster: &Cluster, oven: usize, merge: &Value) -> Option<String> {
        let (namespace, name, ring) = OVENS[oven];
        let mut binding = json!(kratix::binding(namespace, name, PROMISE, "v1"));
        binding["metadata"]["labels"]["ring"] = json!(ring);
        for merge in self.ovens.get(oven).into_iter().chain([merge]).filter(|merge| !merge.is_null()) {
            json_patch::merge(&mut binding, merge);
        }
        cluster.create(&Key::<ResourceBinding>::new(namespace, name), binding)
    }
}

fn one_of<T>(mut all: Vec<T>, pick: usize) -> Option<T> {
    Some(all.swap_remove(pick.checked_rem(all.len())?))
}

fn edited(mut spec: Value, pick: usize) -> Value {
    spec["suspend"] = Value::Null;
    match pick % 8 {
        limit @ 1..=3 => spec["rolloutGroups"][0]["maxConcurrent"] = json!(limit),
        4 => spec["rolloutGroups"][0]["name"] = json!("tasting"),
        5 => spec["upgradePath"] = json!({"from": ["v1", "v2"], "to": "v3"}),
        6 => spec["upgradePath"]["from"] = json!(["/(/"]),
        7 => spec["suspend"] = json!(true),
        _ => {}
    }
    spec
}

pub(super) fn approve(cluster: &Cluster, run: &UpgradeRun) -> Option<String> {
    let groups = run.status.as_ref()?.rollout_groups.get(..=run.spec.approvals.len())?;
    let approvals: Value = groups.iter().map(|it| json!({"group": it.name, "approver": "the head baker"})).collect();
    cluster.patch(&Key::of(run), &json!({"spec": {"approvals": approvals}}))
}

/// Creates the revisions that are missing.
pub(super) fn install_revisions(cluster: &Cluster) -> Option<String> {
    let created = VERSIONS.map(|version| {
        let mut revision = kratix::revision(PROMISE, version);
        revision.metadata.finalizers = Some(vec!["kratix.io/resource-request-cleanup".to_owned()]);
        revision.status = Some(json!({"latest": version == "v3"}));
        cluster.create(&Key::of(&revision), json!(revision))
    });
    created.into_iter().flatten().next()
}

fn work(cluster: &Cluster) -> impl Iterator<Item = (Next, Arc<ResourceBinding>)> {
    let (revisions, behaviour, now) = (all(cluster.store()), Behaviour::default(), cluster.now());
    let bindings = all::<ResourceBinding>(cluster.store()).into_iter();
    bindings.map(move |binding| (rules::next(&binding, &revisions, &behaviour, now), binding))
}

fn terminating(cluster: &Cluster) -> Option<Arc<PromiseRevision>> {
    all::<PromiseRevision>(cluster.store()).into_iter().find(|it| it.metadata.deletion_timestamp.is_some())
}

pub(super) fn next_tick(cluster: &Cluster) -> Option<Timestamp> {
    let due = work(cluster).filter_map(|(next, _)| match next {
        Next::Write(..) => Some(cluster.now()),
        Next::Wait(until) => until,
    });
    due.chain(terminating(cluster).map(|_| cluster.now())).min()
}

/// Makes one write of Kratix.
pub(super) fn tick(cluster: &Cluster, pick: usize) -> Option<String> {
    let due = work(cluster).filter(|(next, _)| matches!(next, Next::Write(..)));
    if let Some((Next::Write(action, merge), binding)) = one_of(due.collect(), pick) {
        let key = Key::of(&*binding);
        return cluster.patch(&key, &merge).map(|_| format!("{action} for {key}"));
    }
    let revision = terminating(cluster)?;
    match all::<ResourceBinding>(cluster.store()).iter().find(|it| it.spec.version == revision.spec.version) {
        Some(binding) => cluster.delete(&Key::of(&**binding)),
        None => cluster.patch(&Key::of(&*revision), &json!({"metadata": {"finalizers": null}})),
    }
}
