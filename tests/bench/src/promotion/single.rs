//! The binaries with one domain, beside those of an earlier build.

use super::Options;
use super::driver::Driver;
use super::sides::{Pair, Side, start_cluster};
use super::slices::SLICE;
use super::speed::promote;
use super::table::Limit::AtMost;
use super::table::{Figures, percentile};
use crate::BenchResult;
use crate::target::memory;

pub(super) async fn measure(options: &Options, figures: &mut Figures) -> BenchResult {
    let [new, old] = &options.single[..] else { return Ok(()) };
    let mut compare = |name: &str, [new, old]: [f64; 2], limit| {
        figures.add(name, new);
        figures.add(format!("{name}, earlier"), old);
        figures.add(format!("{name}, ratio"), new / old).aim(AtMost(limit));
    };
    for binary in ["promotion-controller", "landscape-controller", "upgrade-controller"] {
        let sizes = [new.join(binary).metadata()?.len(), old.join(binary).metadata()?.len()];
        compare(&format!("{binary}, MB"), sizes.map(|size| size as f64 / 1e6), 0.35);
    }
    let ((mut one, flows), (mut other, _)) = (start_cluster(options).await?, start_cluster(options).await?);
    for round in 0..options.rounds.get() {
        [one.binary, other.binary] = [new, old].map(|folder| folder.join("promotion-controller"));
        let mut pair = Pair::start([Side::Ours; 2], [&one, &other]).await?;
        let achieved = promote(&mut pair, &flows, flows.len(), SLICE).await?;
        compare("CPU per 1000 promotions, s", achieved.map(|achieved| achieved.cpu[0]), 1.05);
        // Only now does each flow have two promotions.
        if round == 0 {
            let [new, old] = pair.0.each_ref().map(|side| memory(side.processes[0], "VmRSS:"));
            compare("resident memory, MB", [new?, old?].map(|bytes| bytes as f64 / 1e6), 0.7);
        }
        // The server may have closed a connection that was idle during the burst.
        let mut drivers = [Driver::open(one.address()).await?, Driver::open(other.address()).await?];
        let mut times = [Vec::new(), Vec::new()];
        for flow in flows.chunks(1).take(options.size(100)) {
            for (driver, times) in drivers.iter_mut().zip(&mut times) {
                times.extend(driver.in_turn(flow).await?);
            }
        }
        compare("source to Stage, p50 in ms", times.map(|times| percentile(&times, 50)), 1.05);
        pair.stop().await?;
        std::mem::swap(&mut one, &mut other);
    }
    Ok(())
}
