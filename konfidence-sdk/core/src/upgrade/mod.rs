//! Fleet upgrades: the resources of a Kratix Promise move to a new version, group by group.
//!
//! A plan creates runs on its schedule, or a user creates one. A run freezes the plan and the matching bindings in a
//! snapshot, patches `spec.version` of one group's bindings within the group's limit and gates, and counts what Kratix
//! reports. The rules are those of `docs/spec/upgrade.md`. The unit of serialization is the plan with all its runs.
//!
//! # Transitions of a run
//!
//! The first row that matches applies.
//!
//! | state | condition | next state |
//! |---|---|---|
//! | none | scheduled, and not recorded by its plan | none |
//! | not terminal | being deleted | Cancelled |
//! | not terminal | restored from a backup | Cancelled |
//! | none, Pending | superseded | unchanged |
//! | Pending, InProgress | snapshot deleted or changed | Failed |
//! | none, Pending | no valid plan, or no target revision | unchanged |
//! | none, Pending | suspended, or another run has the turn | Pending |
//! | none, Pending | otherwise | InProgress |
//! | InProgress | target revision deleted, or too many failures | Failed |
//! | InProgress | a rollback holds what is left | Failed |
//! | InProgress | last group closed | Completed |
//!
//! # Safety without a lease
//!
//! ```text
//!   plan.status.turn ──→ run.status…starting ──→ binding.spec.version
//!   one run at a time    what may be started     conditional on the binding as it was read
//!                          │
//!                          └─ an entry leaves the list only after its binding changed: by the start, or by a fence
//! ```
//!
//! A controller that decided on an old view conflicts on one of the three, or starts a resource that is still counted.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::kratix::{PromiseRevision, ResourceBinding};
use konfidence_types::upgrade::{UpgradePlan, UpgradeRun};
use kube::core::PartialObjectMeta;

use crate::clock::{SystemClock, after};
use crate::event::{Event, NoEvents};
use crate::kernel::{
    Budget, CheckResult, Decision, Domain, Facts, KindVisitor, NoEffect, Reader, Reconciler, Report, domain_store,
};
use crate::store::{Key, StoreError};

mod affected;
mod decide;
mod evaluate;
mod explain;
mod fleet;
mod labels;
mod memory;
mod migrate;
mod operations;
mod outlook;
mod plan;
mod preview;
mod progress;
mod run;
mod snapshot;
mod steps;
mod view;

pub use fleet::BindingScope;
pub use memory::UpgradeMemory;
pub use operations::UpgradeRefusal;
pub use plan::{InvalidPlan, validate};
pub use preview::{GroupPreview, Preview};
pub use progress::{EntryOutcome, GroupProgress};
pub use snapshot::Entry;
pub use steps::UpgradeAction;
pub use view::{UpgradeCheck, UpgradeView};

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait UpgradeStore:
        UpgradePlan, UpgradeRun, ResourceBinding, PromiseRevision, ConfigMap, PartialObjectMeta<ConfigMap>
}

#[cfg(any(test, feature = "mock"))]
crate::overlay! {
    /// A memory store with some kinds mocked, for injecting one specific error into an otherwise real flow.
    UpgradeOverlay {
        plans: UpgradePlan,
        runs: UpgradeRun,
        bindings: ResourceBinding,
        revisions: PromiseRevision,
        config_maps: ConfigMap,
        config_map_metadata: PartialObjectMeta<ConfigMap>,
    }
}

type Read<'a> = Reader<'a, dyn UpgradeStore>;

/// Configuration of this domain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpgradeSettings {
    /// Namespace of the snapshots' ConfigMaps; by default `kratix-platform-system` (U26).
    pub namespace: String,
    /// Maximum time from a decision to the starts that it sends; by default 30 s (U99).
    pub start_within: SignedDuration,
}

impl Default for UpgradeSettings {
    fn default() -> Self {
        Self { namespace: "kratix-platform-system".into(), start_within: SignedDuration::from_secs(30) }
    }
}

/// The domain of upgrade plans and their runs.
#[derive(Clone, Debug, Default)]
pub struct Upgrades {
    /// The configuration that every view includes.
    pub settings: UpgradeSettings,
}

impl Upgrades {
    /// Returns the reconciler of this domain over `store`, with the system clock and without events;
    /// [`with_clock`](Reconciler::with_clock) and [`with_events`](Reconciler::with_events) replace them.
    ///
    /// ```
    /// use konfidence_sdk::json;
    /// use konfidence_sdk::store::{Key, MemoryStore, ObjectStore};
    /// use konfidence_sdk::types::kratix::{PromiseRevision, ResourceBinding};
    /// use konfidence_sdk::types::upgrade::{RolloutGroup, UpgradePlan, UpgradePlanSpec, UpgradeRun, UpgradeRunSpec};
    /// use konfidence_sdk::upgrade::{UpgradeSettings, Upgrades};
    ///
    /// # futures::executor::block_on(async {
    /// let store = MemoryStore::new();
    /// let (oven, left) = (json!({"name": "oven"}), json!({"namespace": "harbour", "name": "left"}));
    /// store.insert_raw::<PromiseRevision>(json!({"metadata": oven, "spec": {"promiseRef": oven, "version": "v2"}}))?;
    /// store.insert_raw::<ResourceBinding>(json!({
    ///     "metadata": left,
    ///     "spec": {"promiseRef": oven, "resourceRef": left, "version": "v1"},
    ///     "status": {"lastAppliedVersion": "v1"},
    /// }))?;
    /// let plan = UpgradePlan::new("ovens", UpgradePlanSpec::new("oven", ["v1"], "v2", [RolloutGroup::rest("all")]));
    /// store.create(&plan).await?;
    /// store.create(&UpgradeRun::new("ovens-monday", UpgradeRunSpec::new("ovens"))).await?;
    ///
    /// Upgrades::over(store.clone(), UpgradeSettings::default()).reconcile(&Key::of(&plan)).await?;
    ///
    /// let binding = store.get(&Key::<ResourceBinding>::new("harbour", "left")).await?.unwrap();
    /// assert_eq!(binding.spec.version, "v2");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub fn over(store: impl UpgradeStore + 'static, settings: UpgradeSettings) -> Reconciler<Self> {
        Reconciler::new(Self { settings }, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}

impl Domain for Upgrades {
    const NAME: &'static str = "upgrade";
    // After a pause within the load, an earlier time would backdate soaks and reset newer stamps as future ones (U108).
    const TIME_BEFORE_READS: bool = false;
    const REPORTER: Option<&'static str> = Some("UpgradeRunController");
    // Each failed start changes what is tried next, so one tenant's failures are no reason to back off (U101).
    const BUDGET: Budget = Budget { fruitless: Budget::DEFAULT.decisions, ..Budget::DEFAULT };
    type Store = dyn UpgradeStore;
    type Key = Key<UpgradePlan>;
    type Snapshot = UpgradeView;
    type Action = UpgradeAction;
    type Check = UpgradeCheck;
    type Effect = NoEffect;
    type Memory = UpgradeMemory;

    async fn load(&self, read: &Read<'_>, key: &Self::Key, memory: &UpgradeMemory) -> Result<UpgradeView, StoreError> {
        UpgradeView::load(read, &self.settings, key, memory).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        decide::decide(facts)
    }

    async fn verify(
        &self,
        read: &Read<'_>,
        key: &Self::Key,
        view: &mut UpgradeView,
        check: &UpgradeCheck,
    ) -> Result<CheckResult, StoreError> {
        view.verify(read, key, check).await.map(CheckResult::from)
    }

    fn events(view: &UpgradeView) -> Vec<Event> {
        view.warnings.clone()
    }

    fn decided(memory: &mut UpgradeMemory, view: &UpgradeView, now: Timestamp) {
        memory.keep(view, now);
    }

    fn note(memory: &mut UpgradeMemory, view: &UpgradeView, report: &Report<Self>) -> Vec<Event> {
        memory.note(view, report).into_iter().collect()
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        affected::kinds(kinds);
    }
}

/// Converts a length to the type of the counts in a status.
fn count(length: usize) -> i64 {
    length.try_into().unwrap_or(i64::MAX)
}
