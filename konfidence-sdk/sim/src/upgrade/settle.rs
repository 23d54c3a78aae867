//! The end of a world of upgrades: every run ends (I12), and a crash changes no result (I10).

use std::collections::BTreeSet;

use jiff::SignedDuration;
use konfidence_sdk_core::store::Key;
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{UpgradeCondition, UpgradePlan, UpgradeRun, annotation};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::{Fleet, actors, all};
use crate::kratix::PAUSED;
use crate::{Author, Cluster, SimStep, Violation, World, violates};

/// Time for which schedules go on: enough for one trigger.
const SCHEDULED: SignedDuration = SignedDuration::from_mins(11);

pub(super) fn settle(world: &mut World<Fleet>) -> Result<(), Violation> {
    let crash_after = world.edit(Author::User, |fleet, _| fleet.crash_after)?;
    world.crash_after += crash_after;
    world.run_for(SCHEDULED, 200, |_| Ok(false))?;
    world.run_for(SignedDuration::from_hours(12), 400, |world| world.edit(Author::User, unblock))?;
    world.events().take();
    world.check_rest()?;
    if let Some(event) = world.events().take().first() {
        return violates("I3", format!("at rest, {} emits {}", event.regarding, event.reason));
    }
    if crash_after == 0 {
        return Ok(());
    }
    let mut undisturbed = World::new(world.scenario());
    undisturbed.step(&SimStep::Settle { healthy: 1 })?;
    compare(world, &undisturbed)
}

/// Establishes the premises of I12, and stops the schedules. Returns whether anything changed.
fn unblock(fleet: &mut Fleet, cluster: &Cluster) -> bool {
    let before = cluster.revision();
    actors::install_revisions(cluster);
    for (name, mut spec) in fleet.plans.iter().cloned() {
        spec["suspend"] = json!(true);
        let (key, plan) = (Key::<UpgradePlan>::cluster(name), json!({"spec": spec}));
        cluster.patch(&key, &plan);
        cluster.create(&key, plan);
    }
    for run in all::<UpgradeRun>(cluster.store()).iter().filter(|run| !run.is_terminal()) {
        if run.spec.suspend == Some(true) {
            cluster.patch(&Key::of(&**run), &json!({"spec": {"suspend": false}}));
        }
        if run.condition(UpgradeCondition::Approved).is_some_and(|it| it.status == "False") {
            actors::approve(cluster, run);
        }
    }
    for binding in all::<ResourceBinding>(cluster.store()).iter().filter(|it| it.annotations().contains_key(PAUSED)) {
        cluster.patch(&Key::of(&**binding), &json!({"metadata": {"annotations": {PAUSED: null}}}));
    }
    cluster.revision() > before
}

/// Checks that two worlds at rest have the same plans, runs and bindings (I10).
pub(crate) fn compare(crashed: &World<Fleet>, undisturbed: &World<Fleet>) -> Result<(), Violation> {
    let [crashed, undisturbed] = [crashed, undisturbed].map(|world| {
        let (store, mut fields) = (world.store(), BTreeSet::new());
        let kinds = [
            store.collection::<UpgradePlan>(),
            store.collection::<UpgradeRun>(),
            store.collection::<ResourceBinding>(),
        ];
        for object in kinds.iter().flat_map(|kind| kind.list(None).items) {
            flatten(object.name(), object.json(), &mut fields);
        }
        fields
    });
    match (crashed.difference(&undisturbed).next(), undisturbed.difference(&crashed).next()) {
        (None, None) => Ok(()),
        (Some(field), _) => violates("I10", format!("only with the crash, {field}")),
        (_, Some(field)) => violates("I10", format!("only without the crash, {field}")),
    }
}

fn flatten(path: &str, value: &Value, fields: &mut BTreeSet<String>) {
    match value {
        _ if ["At", "Time", "resourceVersion", "/checkpoint", annotation::FENCED]
            .iter()
            .any(|end| path.ends_with(end)) => {}
        Value::Object(all) => all.iter().for_each(|(name, it)| flatten(&format!("{path}.{name}"), it, fields)),
        Value::Array(all) => all.iter().enumerate().for_each(|(at, it)| flatten(&format!("{path}[{at}]"), it, fields)),
        _ => _ = fields.insert(format!("{path} is {value}")),
    }
}
