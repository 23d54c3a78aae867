//! Latency beside the bare client.
//!
//! The speed of a shared machine can halve within a second, so the sides alternate with every promotion. They swap
//! servers in the middle of a round.

use super::Options;
use super::api::Flow;
use super::cluster::Cluster;
use super::sides::{Pair, Side, start_cluster};
use super::table::Limit::AtMost;
use super::table::{Figures, percentile};
use crate::BenchResult;

pub(super) async fn measure(options: &Options, figures: &mut Figures) -> BenchResult {
    let ((one, mut flows), (other, _)) = (start_cluster(options).await?, start_cluster(options).await?);
    let (count, mut all) = (options.size(100) + 1, [Vec::new(), Vec::new()]);
    for _ in 0..options.rounds.get() {
        let times = round([Side::Ours, Side::Bare], [&one, &other], &flows[..count]).await?;
        let medians = times.each_ref().map(|times| percentile(times, 50));
        figures.compare("source to Stage, p50", "ms", medians).must(AtMost(1.3)).aim(AtMost(1.05));
        all.iter_mut().zip(times).for_each(|(all, times)| all.extend(times));
        // Shows the error of the method.
        let [bare, again] = round([Side::Bare; 2], [&one, &other], &flows[..count]).await?;
        figures.add("source to Stage, p50, bare : bare", percentile(&bare, 50) / percentile(&again, 50));
        flows.rotate_left(count);
    }
    figures.compare("source to Stage, p99", "ms", all.map(|all| percentile(&all, 99)));
    Ok(())
}

/// Lets each side promote `flows` on each cluster. Returns the milliseconds of each side.
async fn round(sides: [Side; 2], mut clusters: [&Cluster; 2], flows: &[Flow]) -> BenchResult<[Vec<f64>; 2]> {
    let mut times = [Vec::new(), Vec::new()];
    for _ in 0..clusters.len() {
        let mut pair = Pair::start(sides, clusters).await?;
        for (number, flow) in flows.chunks(1).enumerate() {
            for (side, times) in pair.0.iter_mut().zip(&mut times) {
                // The first promotion opens connections.
                times.extend(side.driver.in_turn(flow).await?.into_iter().filter(|_| number > 0));
            }
        }
        pair.stop().await?;
        clusters.reverse();
    }
    Ok(times)
}
