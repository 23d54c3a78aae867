//! Cost of one pass against the number of finished resources, over the store in memory.
//!
//! The whole fleet is one group, so that every point evaluates as many entries. A measured pass finds all slots taken,
//! so it loads and decides once and writes nothing.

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

use super::fleet::{self, MAX_CONCURRENT};
use crate::{BenchResult, report};

/// Number of measurements at each point, of which the median is reported.
const ROUNDS: usize = 31;

/// A rollout that was stopped at one point, with its measurements in milliseconds.
struct Point {
    finished: i64,
    store: MemoryStore,
    upgrades: Reconciler<Upgrades>,
    plan: Key<UpgradePlan>,
    passes: Vec<f64>,
    scans: Vec<f64>,
}

impl Point {
    /// Upgrades a new fleet until at least `wanted` of its resources are finished.
    async fn reach(bindings: u32, wanted: u32) -> BenchResult<Self> {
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
        let mut finished = 0;
        while finished < i64::from(wanted) {
            for key in in_flight(&store).await? {
                kratix.reconcile(&key).await?;
            }
            upgrades.reconcile(&plan).await?;
            let counted = store.get(&run).await?.as_deref().map(fleet::upgraded);
            finished = counted.filter(|counted| *counted > finished).ok_or("the run makes no progress")?;
        }
        Ok(Self { finished, store, upgrades, plan, passes: Vec::new(), scans: Vec::new() })
    }
}

/// Measures at four points, and prints the table.
pub(super) async fn measure(bindings: u32) -> BenchResult {
    let mut points = Vec::new();
    for finished in [0, bindings / 4, bindings / 2, bindings - MAX_CONCURRENT] {
        points.push(Point::reach(bindings, finished).await?);
    }
    // In turns, so that all points see the same machine, and no scan finds what its pass left in the processor's cache.
    for _ in 0..ROUNDS {
        for point in &mut points {
            let begin = thread_time()?;
            point.upgrades.reconcile(&point.plan).await?;
            point.passes.push(thread_time()? - begin);
        }
        for point in &mut points {
            let begin = thread_time()?;
            black_box(in_flight(&point.store).await?);
            point.scans.push(thread_time()? - begin);
        }
    }
    let (mut table, mut first) = (Table::new(), None);
    table.set_header(["finished", "pass, ms", "scan, ms", "pass : scan", "pass : first pass", "scan : first scan"]);
    for Point { finished, passes, scans, .. } in points {
        let [pass, scan] = [passes, scans].map(|times| report::median(times).unwrap_or_default());
        let [first_pass, first_scan] = *first.get_or_insert([pass, scan]);
        let figures = [pass, scan, pass / scan, pass / first_pass, scan / first_scan].map(|it| format!("{it:.2}"));
        table.add_row([finished.to_string()].into_iter().chain(figures));
    }
    report::print(table);
    Ok(())
}

/// Scans all bindings for those whose wanted version is not applied.
async fn in_flight(store: &MemoryStore) -> BenchResult<Vec<Key<ResourceBinding>>> {
    let all = store.list(&Query::<ResourceBinding>::all()).await?.items;
    Ok(all.iter().filter(|it| it.spec.version != it.applied_version()).map(|it| Key::of(&**it)).collect())
}

/// Returns the processor time of this thread in milliseconds. The future of `main` never changes its thread.
fn thread_time() -> BenchResult<f64> {
    // The kernel updates the figure when it schedules.
    std::thread::yield_now();
    let statistics = std::fs::read_to_string("/proc/thread-self/schedstat")?;
    Ok(statistics.split(' ').next().unwrap_or_default().parse::<f64>()? / 1e6)
}
