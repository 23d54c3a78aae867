//! The domain `upgrade`.

use konfidence_sdk::SignedDuration;
use konfidence_sdk::store::ObjectStore;
use konfidence_sdk::types::upgrade::{UpgradePlan, UpgradeRun};
use konfidence_sdk::upgrade::{UpgradeRefusal, UpgradeSettings, Upgrades};

use super::{Assemble, Context, Entry, Parts};

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("upgrade", "Upgrades the resources of Kratix Promises").on_by_default();

/// Minimum real time for the starts of one decision (U99). At a speed of 3600 their 30 s would be over in 8 ms.
const MIN_START_WITHIN: SignedDuration = SignedDuration::from_secs(10);

#[derive(clap::Args, Debug, Default)]
struct Flags {}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let start_within = UpgradeSettings::default().start_within.max(context.clock.clock_time(MIN_START_WITHIN));
        let settings = UpgradeSettings { namespace: context.snapshot_namespace.clone(), start_within };
        parts.run(context.metrics.instrument_upgrades(Upgrades { settings: settings.clone() }));

        let upgrades = move |store, clock| Upgrades::over(store, settings.clone()).with_clock(clock);
        let of_run = upgrades.clone();
        parts.explain::<UpgradePlan, _>(move |store, clock, plan| {
            let upgrades = upgrades(store.clone(), clock);
            async move {
                if store.get(&plan).await?.is_none() {
                    return Err(UpgradeRefusal::PlanNotFound { plan }.into());
                }
                Ok(Some(upgrades.explain(&plan).await?))
            }
        });
        parts.explain::<UpgradeRun, _>(move |store, clock, run| {
            let upgrades = of_run(store, clock);
            async move { Ok(Some(upgrades.explain_run(&run).await?.ok_or(UpgradeRefusal::RunNotFound { run })?)) }
        });
    }
}
