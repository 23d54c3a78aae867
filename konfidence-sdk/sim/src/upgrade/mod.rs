//! Upgrades in the simulator: five ovens, the [simulated Kratix](super::kratix), and plans that move the ovens to `v2`.

mod actors;
mod check;
mod describe;
mod scenario;
pub(super) mod settle;

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::upgrade::UpgradePlan;
use serde_json::Value;

pub use self::actors::FleetAction;
pub use self::check::UpgradeChecker;
use super::{Cluster, InjectedFault, Plug, Scenario, Violation, World};
use konfidence_sdk_core::store::engine::Document;
use konfidence_sdk_core::store::{Fault, Key, MemoryStore, Object};
use konfidence_sdk_core::upgrade::Upgrades;

const PROMISE: &str = "oven";
const VERSIONS: [&str; 3] = ["v1", "v2", "v3"];
/// Namespace, name and label `ring` of each resource.
const OVENS: [(&str, &str, &str); 5] = [
    ("north", "deck", "trial"),
    ("north", "rack", "trial"),
    ("south", "stone", "trial"),
    ("north", "tunnel", "shops"),
    ("south", "wood", "shops"),
];

/// The plug of the upgrade domain.
#[derive(Clone, Debug)]
pub struct Fleet {
    /// Name and spec of each plan.
    plans: Vec<(&'static str, Value)>,
    /// Merge patches of the first bindings.
    ovens: Vec<Value>,
    /// See [`FleetAction::ScheduleCrash`]; 0: none.
    crash_after: usize,
}

impl Plug for Fleet {
    type Domain = Upgrades;
    type Action = FleetAction;
    type Checker = UpgradeChecker;

    const LIVENESS: &'static str = "I12";
    const NO_POLLING: &'static str = "U86";
    /// Controllers that disagree about the time disagree about windows and deadlines, and overwrite each other's status.
    const MAX_CLOCK_OFFSET: SignedDuration = SignedDuration::from_secs(1);
    const KIND_WEIGHTS: &'static [(&'static str, u32)] =
        &[("ResourceBinding", 6), ("UpgradeRun", 5), ("UpgradePlan", 3), ("ConfigMap", 1), ("PromiseRevision", 1)];
    const PATCH_FAULTS: &'static [InjectedFault] = &[
        InjectedFault { fault: Fault::RequestFailed, applied: false },
        InjectedFault { fault: Fault::RequestFailed, applied: true },
    ];

    fn process(&self) -> Upgrades {
        Upgrades::default()
    }

    fn checker(scenario: &Scenario<Self>, cluster: &Cluster) -> UpgradeChecker {
        UpgradeChecker::new(cluster.store().clone(), scenario.clock_offset.abs())
    }

    fn keys(&self) -> Vec<Key<UpgradePlan>> {
        self.plans.iter().map(|(name, _)| Key::cluster(*name)).collect()
    }

    fn populate(&mut self, cluster: &Cluster) {
        actors::install_revisions(cluster);
        for oven in 0..OVENS.len() {
            self.create_binding(cluster, oven, &Value::Null);
        }
        for plan in 0..self.plans.len() {
            self.act(cluster, FleetAction::ReplacePlan, plan, 0);
            self.act(cluster, FleetAction::CreateRun, plan, 0);
        }
    }

    fn act(&mut self, cluster: &Cluster, action: FleetAction, key: usize, pick: usize) -> Option<String> {
        self.edit(cluster, action, key, pick)
    }

    fn next_tick(&self, cluster: &Cluster) -> Option<Timestamp> {
        actors::next_tick(cluster)
    }

    fn tick(&mut self, cluster: &Cluster, pick: usize) -> Option<String> {
        actors::tick(cluster, pick)
    }

    fn describe(kind: &str, object: &Document) -> String {
        describe::object(kind, object).unwrap_or_default()
    }

    fn settle(world: &mut World<Self>) -> Result<(), Violation> {
        settle::settle(world)
    }
}

fn all<K: Object>(store: &MemoryStore) -> Vec<Arc<K>> {
    store.collection::<K>().list(None).items.iter().filter_map(|object| object.parse().ok()).collect()
}
