//! Operations, explanations and previews of upgrades. The tests write what Kratix would.

mod explaining;
mod previewing;
mod steering;

use std::sync::Arc;

use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::store::{FaultyStore, Key, MemoryStore, Object, ObjectStore, RecordingStore};
use konfidence_sdk::types::kratix::{PromiseRevision, ResourceBinding};
use konfidence_sdk::types::upgrade::{ResourceRef, UpgradePlan, UpgradeRun, UpgradeRunSpec};
use konfidence_sdk::upgrade::{UpgradeSettings, Upgrades};
use konfidence_sdk::{Timestamp, Value, json};
use konfidence_sdk_sim::internal::fixture;

/// The plan `ovens` with the groups `trial` (rye, spelt) and, after an approval, `shops` (wheat).
struct Bakery {
    memory: MemoryStore,
    store: Arc<RecordingStore<FaultyStore<MemoryStore>>>,
    upgrades: Reconciler<Upgrades>,
}

fn plan() -> Key<UpgradePlan> {
    Key::cluster("ovens")
}

fn monday() -> Key<UpgradeRun> {
    Key::cluster("monday")
}

fn oven(name: &str) -> ResourceRef {
    ResourceRef { namespace: "bakery".into(), name: name.into() }
}

impl Bakery {
    fn new() -> Self {
        let now: Timestamp = "2027-03-01T12:00:00Z".parse().unwrap();
        let memory = MemoryStore::with_clock(Arc::new(now));
        let promise = json!({"name": "oven"});
        let revision = json!({"metadata": promise, "spec": {"promiseRef": promise, "version": "v2"}});
        memory.insert_raw::<PromiseRevision>(revision).unwrap();
        let spec = json!({"promiseRef": promise, "upgradePath": {"from": ["v1"], "to": "v2"}, "rolloutGroups": [
            {"name": "trial", "selectors": {"matchLabels": {"site": "trial"}}, "maxConcurrent": "50%"},
            {"name": "shops", "selectors": {"matchLabels": {"site": "shop"}}, "approval": "Before"},
        ]});
        memory.insert_raw::<UpgradePlan>(json!({"metadata": {"name": "ovens"}, "spec": spec})).unwrap();
        let store = Arc::new(RecordingStore::new(FaultyStore::new(memory.clone(), 0)));
        let upgrades = Upgrades::over(store.clone(), UpgradeSettings::default()).with_clock(now);
        Self { memory, store, upgrades }
            .with("rye", "trial", "v1")
            .with("spelt", "trial", "v1")
            .with("wheat", "shop", "v1")
    }

    fn with(self, name: &str, site: &str, version: &str) -> Self {
        let binding = json!({
            "metadata": {"namespace": "bakery", "name": name, "labels": {"site": site}},
            "spec": {"promiseRef": {"name": "oven"}, "resourceRef": oven(name), "version": version},
            "status": {"lastAppliedVersion": version},
        });
        self.memory.insert_raw::<ResourceBinding>(binding).unwrap();
        self
    }

    /// Returns the bakery after the run `monday` has started rye.
    async fn rolling() -> Self {
        let bakery = Self::new();
        bakery.run("monday").await;
        bakery
    }

    async fn run(&self, name: &str) {
        self.memory.create(&UpgradeRun::new(name, UpgradeRunSpec::new("ovens"))).await.unwrap();
        self.reconcile().await;
    }

    /// Creates the run of today's trigger at `hour`.
    fn schedule(&self, hour: u8) {
        let annotations = json!({"platform.syntasso.io/trigger-time": format!("2027-03-01T{hour}:00:00Z")});
        let metadata = json!({"name": format!("ovens-20270301-{hour}00"), "annotations": annotations});
        let run = json!({"metadata": metadata, "spec": UpgradeRunSpec::new("ovens")});
        self.memory.insert_raw::<UpgradeRun>(run).unwrap();
    }

    async fn reconcile(&self) {
        self.upgrades.reconcile(&plan()).await.unwrap();
    }

    async fn get<K: Object>(&self, key: &Key<K>) -> Arc<K> {
        self.memory.get(key).await.unwrap().unwrap()
    }

    fn patch<K: Object>(&self, key: &Key<K>, merge: Value) {
        fixture::patch(&self.memory, key, merge);
    }

    /// Reports the ovens as upgraded, without a reconcile.
    fn apply(&self, names: &[&str]) {
        for name in names {
            let status = json!({"status": {"lastAppliedVersion": "v2"}});
            self.patch(&Key::<ResourceBinding>::new("bakery", *name), status);
        }
    }

    /// Reconciles, and returns whether the oven has been started.
    async fn starts(&self, name: &str) -> bool {
        self.reconcile().await;
        self.get(&Key::<ResourceBinding>::new("bakery", name)).await.spec.version == "v2"
    }
}
