//! The domain `upgrade`.

use std::process::ExitCode;

use konfidence_sdk::clock::Clock;
use konfidence_sdk::store::ObjectStore;
use konfidence_sdk::types::upgrade::{UpgradePlan, UpgradeRun};
use konfidence_sdk::upgrade::{UpgradeRefusal, UpgradeSettings, Upgrades};
use konfidence_sdk::{BoxFuture, SignedDuration};

use super::{Assemble, Context, Entry, Parts};
use crate::arguments::Arguments;

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("upgrade", "Upgrades the resources of Kratix Promises").on_by_default();

/// Minimum real time for the starts of one decision (U99). At a speed of 3600 their 30 s would be over in 8 ms.
const MIN_START_WITHIN: SignedDuration = SignedDuration::from_secs(10);

#[derive(clap::Args, Debug, Default)]
struct Flags {}

fn settings(clock: &dyn Clock, snapshot_namespace: &str) -> UpgradeSettings {
    let start_within = UpgradeSettings::default().start_within.max(clock.clock_time(MIN_START_WITHIN));
    UpgradeSettings { namespace: snapshot_namespace.into(), start_within }
}

/// Runs `upgrade-controller`.
pub fn run_alone(arguments: Arguments) -> BoxFuture<'static, ExitCode> {
    arguments.run_alone(const { (ENTRY.name, ENTRY.accepts_namespaces) }, |process, started| {
        let settings = settings(&*started.clock, &started.arguments.snapshot_namespace);
        process.with(started.metrics.instrument_upgrades(Upgrades { settings }))
    })
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let settings = settings(&*context.clock, &context.snapshot_namespace);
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
