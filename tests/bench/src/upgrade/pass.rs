//! Cost of one pass against the number of finished resources, over the store in memory.
//!
//! The whole fleet is one group, so that every point evaluates as many entries. A measured pass finds all
//! slots taken, so it loads and decides once and writes nothing.

use std::hint::black_box;
use std::sync::Arc;

use comfy_table::Table;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::store::{Key, MemoryStore, ObjectStore, Query};
use konfidence_sdk::upgrade::{UpgradeSettings, Upgrades};
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::UpgradePlan;
use serde_json::json;
use tokio::time::Instant;

use super::fleet::{self, MAX_CONCURRENT};
use crate::{BenchResult, report};

/// Number of measurements at each point, of which the median is reported.
const ROUNDS: usize = 31;

/// Rolls a fleet out, measures at four points, and prints the table.
pub(super) async fn measure(bindings: u32) -> BenchResult {
    let now = SystemClock.now();
    let store = MemoryStore::with_clock(Arc::new(now));
    for number in 0..bindings {
        store.insert_raw::<ResourceBinding>(json!(fleet::binding(number)))?;
    }
    for revision in fleet::revisions() {
        store.create(&revision).await?;
    }
    let plan = Key::of(&*store.create(&fleet::plan(&[])?).await?);
    let run = Key::of(&*store.create(&fleet::run()).await?);
    let upgrades = Upgrades::over(store.clone(), UpgradeSettings::default()).with_clock(now);
    let kratix = super::kratix("0s")?.over(store.clone()).with_clock(now);
    upgrades.reconcile(&plan).await?;

    let mut table = Table::new();
    table.set_header(["finished", "pass, ms", "scan, ms", "pass : scan", "pass : first pass", "scan : first scan"]);
    let (mut finished, mut first) = (0, None);
    for point in [0, bindings / 4, bindings / 2, bindings - MAX_CONCURRENT] {
        while finished < i64::from(point) {
            let all = store.list(&Query::<ResourceBinding>::all()).await?.items;
            for binding in all.iter().filter(|binding| is_in_flight(binding)) {
                kratix.reconcile(&Key::of(&**binding)).await?;
            }
            upgrades.reconcile(&plan).await?;
            let counted = store.get(&run).await?.as_deref().map(fleet::upgraded);
            finished = counted.filter(|counted| *counted > finished).ok_or("the run makes no progress")?;
        }
        let [pass, scan] = medians(&upgrades, &store, &plan).await?;
        let [first_pass, first_scan] = *first.get_or_insert([pass, scan]);
        let figures = [pass, scan, pass / scan, pass / first_pass, scan / first_scan].map(|it| format!("{it:.2}"));
        table.add_row([finished.to_string()].into_iter().chain(figures));
    }
    report::print(table);
    Ok(())
}

fn is_in_flight(binding: &ResourceBinding) -> bool {
    binding.spec.version != binding.applied_version()
}

/// Returns the milliseconds of a pass, and of a scan that lists the bindings and counts those in flight.
async fn medians(
    upgrades: &Reconciler<Upgrades>,
    store: &MemoryStore,
    plan: &Key<UpgradePlan>,
) -> BenchResult<[f64; 2]> {
    let (mut passes, mut scans) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let begin = Instant::now();
        upgrades.reconcile(plan).await?;
        passes.push(begin.elapsed().as_secs_f64() * 1e3);

        let begin = Instant::now();
        black_box(
            store.list(&Query::<ResourceBinding>::all()).await?.items.iter().filter(|it| is_in_flight(it)).count(),
        );
        scans.push(begin.elapsed().as_secs_f64() * 1e3);
    }
    Ok([passes, scans].map(|times| report::median(times).unwrap_or_default()))
}
