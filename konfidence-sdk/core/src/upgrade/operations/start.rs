//! The creation of a manual run.

use std::sync::Arc;

use konfidence_types::upgrade::{UpgradePlan, UpgradeRun, UpgradeRunSpec};

use super::UpgradeRefusal;
use crate::condition::cut;
use crate::kernel::Reconciler;
use crate::store::{Key, StoreError};
use crate::upgrade::run::Stored;
use crate::upgrade::{Upgrades, validate};

/// Maximum number of characters of the plan's name within the name of a run. The time and a number follow.
const MAX_STEM: usize = 230;
/// Maximum number of runs of one plan that are named after the same second.
const MAX_NAMESAKES: usize = 20;

impl Reconciler<Upgrades> {
    /// Creates a manual run of a plan (U117). Without `name` it is `<plan>-YYYYMMDD-HHMMSS`, in UTC. A `suspended` run
    /// only takes its snapshot (U54). Each call creates a run; it queues behind one that is active (U60).
    ///
    /// ```
    /// # use konfidence_sdk::store::{Key, MemoryStore, ObjectStore};
    /// # use konfidence_sdk::types::upgrade::{RolloutGroup, UpgradePlan, UpgradePlanSpec};
    /// # use konfidence_sdk::upgrade::{UpgradeRefusal, UpgradeSettings, Upgrades};
    /// # futures::executor::block_on(async {
    /// let store = MemoryStore::new();
    /// let plan = UpgradePlan::new("ovens", UpgradePlanSpec::new("oven", ["v1"], "v2", [RolloutGroup::rest("all")]));
    /// store.create(&plan).await?;
    ///
    /// let upgrades = Upgrades::over(store, UpgradeSettings::default());
    /// let run = upgrades.start_run(&Key::of(&plan), Some("monday"), false).await?;
    /// assert_eq!(run.spec.upgrade_plan_ref.name, "ovens");
    /// # Ok::<(), UpgradeRefusal>(())
    /// # }).unwrap();
    /// ```
    ///
    /// # Errors
    /// An [`UpgradeRefusal`] if the plan does not exist, is being deleted or is invalid, or if `name` is taken.
    pub async fn start_run(
        &self,
        plan: &Key<UpgradePlan>,
        name: Option<&str>,
        suspended: bool,
    ) -> Result<Arc<UpgradeRun>, UpgradeRefusal> {
        let found = self.store().get_live(plan).await?.filter(|found| !found.is_deleting());
        let found = found.ok_or_else(|| UpgradeRefusal::PlanNotFound { plan: plan.clone() })?;
        validate(&found).map_err(|invalid| UpgradeRefusal::PlanInvalid { plan: plan.clone(), invalid })?;

        let spec = UpgradeRunSpec { suspend: suspended.then_some(true), ..UpgradeRunSpec::new(plan.name()) };
        // With the seconds, this is never the name of a scheduled run (U16).
        let stem = cut(plan.name(), MAX_STEM).trim_end_matches(['.', '-']);
        let dated = format!("{stem}-{}", self.clock().now().strftime("%Y%m%d-%H%M%S"));
        let mut others = (2..=MAX_NAMESAKES).filter(|_| name.is_none()).map(|number| format!("{dated}-{number}"));
        let mut run = UpgradeRun::new(name.unwrap_or(&dated), spec);
        loop {
            match self.store().create(&run).await {
                Err(StoreError::AlreadyExists { .. }) => {
                    run.metadata.name = Some(others.next().ok_or(UpgradeRefusal::RunExists { run: Key::of(&run) })?);
                }
                created => return Ok(created?),
            }
        }
    }
}
