//! Work that needs live reads, in a namespace with many finished promotions: new configs and new targets.

use konfidence_types::SucceededReason;
use tokio::time::{Instant, sleep};
use tokio::try_join;

use super::Options;
use super::api::{CONFIGS, Flow, PROMOTIONS, STAGES, Watch};
use super::cluster::{Cluster, SEQUENCE};
use super::driver::{PAUSE, new_vector};
use super::process::{Controllers, until_idle};
use super::table::Limit::AtMost;
use super::table::{Figures, percentile};
use crate::BenchResult;
use crate::client::Connection;
use crate::target::cpu_seconds;

pub(super) async fn measure(options: &Options, figures: &mut Figures) -> BenchResult {
    let count = options.size(100);
    let cluster = Cluster::start(options, 1, 40 * count).await?;
    for added in [0..4 * count, 4 * count..40 * count] {
        let (is_small, promotions) = (added.start == 0, added.end * 10);
        cluster.store_flows(added.clone()).await?;
        cluster.store_history(added).await?;
        let controllers = Controllers::start(&cluster, &[]).await?;
        for round in 0..options.rounds.get() {
            let used = declare(&cluster, &controllers, count, &format!("{promotions}-{round}")).await?;
            let limits = [("CPU, s", 0.3), ("CPU of kube-apiserver, s", 1.5), ("added peak RSS, MB", 5.0)];
            for ((name, limit), used) in limits.into_iter().zip(used) {
                let name = format!("{count} new configs beside {promotions} promotions: {name}");
                figures.add(name, used).must(is_small.then_some(AtMost(limit))).aim(AtMost(limit));
            }
        }
        if is_small {
            for (name, blocked, first) in [("Blocked healed", true, count), ("drift promoted", false, 2 * count)] {
                let (flows, mut times) = (cluster.flows(first..first + count), Vec::new());
                for sequence in (SEQUENCE + 1..).take(options.rounds.get()) {
                    times.extend(targets_appear(&cluster, &flows, blocked.then_some(sequence)).await?);
                }
                let name = format!("target appears beside {promotions} promotions: {name}");
                figures.add(format!("{name}, p50, ms"), percentile(&times, 50));
                figures.add(format!("{name}, p99, ms"), percentile(&times, 99)).must(AtMost(100.0)).aim(AtMost(30.0));
            }
        }
        controllers.stop().await?;
    }
    Ok(())
}

/// Creates configs. Returns the CPU seconds of controllers and server until they are ready, and the added megabytes.
async fn declare(cluster: &Cluster, controllers: &Controllers, count: usize, suffix: &str) -> BenchResult<[f64; 3]> {
    let [_, server] = cluster.target.real()?.process_ids()?;
    let (mut api, mut configs) =
        try_join!(Connection::open(cluster.address()), Watch::open(cluster.address(), CONFIGS))?;
    until_idle(server).await?;
    // Resets the peak to the current size.
    std::fs::write(format!("/proc/{}/clear_refs", controllers.id), "5")?;
    let used =
        || BenchResult::Ok([cpu_seconds(controllers.id)?, cpu_seconds(server)?, controllers.megabytes("VmHWM:")?]);
    let before = used()?;
    let create = async {
        for flow in cluster.flows(0..count) {
            api.post(&flow.collection(CONFIGS), &flow.config(&format!("{}-{suffix}", flow.name))).await?;
        }
        Ok(())
    };
    try_join!(create, configs.expect(count, "TargetResolved"))?;
    until_idle(controllers.id).await?;
    let after = used()?;
    Ok([0, 1, 2].map(|index| after[index] - before[index]))
}

/// Changes each source while its Stage is missing. Returns the milliseconds from the Stage's creation until it has the
/// vector. With `blocked`, a promotion of that sequence is waiting for it.
async fn targets_appear(cluster: &Cluster, flows: &[Flow], blocked: Option<u64>) -> BenchResult<Vec<f64>> {
    let watch = |kind| Watch::open(cluster.address(), kind);
    let (mut stages, mut configs) = try_join!(watch(STAGES), watch(CONFIGS))?;
    let (mut api, mut times) = (Connection::open(cluster.address()).await?, Vec::new());
    for flow in flows {
        let vector = new_vector();
        api.send("DELETE", &flow.path(STAGES), "", String::new()).await?;
        configs.expect(1, "StageNotFound").await?;
        api.publish(flow, &vector).await?;
        if let Some(sequence) = blocked {
            api.post(&flow.collection(PROMOTIONS), &flow.promotion(sequence, &vector)).await?;
            configs.expect(1, SucceededReason::PromotionTargetUnresolved.as_str()).await?;
        }
        sleep(PAUSE).await;
        let begin = Instant::now();
        api.post(&flow.collection(STAGES), &flow.stage()).await?;
        stages.expect(1, &vector).await?;
        times.push(begin.elapsed().as_secs_f64() * 1e3);
        configs.expect(1, &format!("carries vector {vector}")).await?;
    }
    Ok(times)
}
