//! Rate and processor time beside the bare client, and latency beside a noisy namespace.

use std::time::Duration;

use tokio::time::{interval, sleep};

use super::api::{Flow, TIMEOUT};
use super::cluster::Cluster;
use super::driver::{Driver, new_vector};
use super::process::{Controllers, until_idle};
use super::sides::{Contender, Pair, Side, start_cluster};
use super::slices::{SLICE, alternate};
use super::table::Limit::{AtLeast, AtMost};
use super::table::{Figures, percentile};
use super::{Options, WORKERS};
use crate::BenchResult;
use crate::client::Connection;
use crate::target::cpu_seconds;

/// Numbers of flows that change at once.
const BURSTS: [usize; 2] = [200, 1000];

/// Number of samples after which quiet and noise take turns, so that a slow phase of the machine meets both.
const STRETCH: usize = 20;

/// Number of times that a round promotes each flow beside quiet and noise. With fewer samples, a few pauses of the server
/// decide the 99th percentile.
const REPETITIONS: usize = 4;

/// Time for which the noise runs before its samples, so that a backlog can build up.
const LEAD: Duration = Duration::from_secs(1);

/// What one side achieved.
pub(super) struct Achieved {
    rate: f64,
    /// Seconds for 1,000 promotions: of the side, of kube-apiserver and of etcd.
    pub(super) cpu: [f64; 3],
}

pub(super) async fn measure(options: &Options, figures: &mut Figures) -> BenchResult {
    let ((one, flows), (other, _)) = (start_cluster(options).await?, start_cluster(options).await?);
    let (mut clusters, [few, many]) = ([&one, &other], BURSTS.map(|count| options.size(count)));
    let rates = |achieved: &[Achieved; 2]| [achieved[0].rate, achieved[1].rate];
    for _ in 0..options.rounds.get() {
        let mut pair = warmed([Side::Ours, Side::Bare], clusters, &flows).await?;
        // Timers run on in a stopped process, so slices alone would hide half of a delay.
        for (count, slice, method) in [(few, SLICE, ""), (few, TIMEOUT, ", without slices"), (many, SLICE, "")] {
            let achieved = promote(&mut pair, &flows, count, slice).await?;
            let name = format!("{count} flows at once{method}");
            figures.compare(&name, "promotions/s", rates(&achieved)).must(AtLeast(0.77)).aim(AtLeast(0.98));
            if count == many {
                report_cpu(achieved.map(|achieved| achieved.cpu), figures);
            }
        }
        pair.stop().await?;
        // Shows the random error.
        let mut pair = warmed([Side::Bare; 2], clusters, &flows).await?;
        let [bare, again] = rates(&promote(&mut pair, &flows, few, SLICE).await?);
        figures.add(format!("{few} flows at once, bare : bare"), bare / again);
        pair.stop().await?;
        clusters.reverse();
    }
    drop(other);
    beside_noise(options, &one, figures).await
}

fn report_cpu([ours, bare]: [[f64; 3]; 2], figures: &mut Figures) {
    figures.compare("CPU per 1000 promotions", "s", [ours[0], bare[0]]).must(AtMost(2.56));
    figures.compare("CPU per 1000 promotions, kube-apiserver", "s", [ours[1], bare[1]]);
    figures.add("CPU per 1000 promotions, etcd, s", ours[2]);
}

/// Starts both sides, and lets them open their connections, which the controllers do on demand.
async fn warmed(sides: [Side; 2], clusters: [&Cluster; 2], flows: &[Flow]) -> BenchResult<Pair> {
    let mut pair = Pair::start(sides, clusters).await?;
    for Contender { driver, processes: [_, server, _], .. } in &mut pair.0 {
        driver.at_once(&flows[..flows.len().min(2 * WORKERS)]).await?;
        until_idle(*server).await?;
    }
    Ok(pair)
}

/// Lets each side promote all `flows`, `at_once` at a time. A single small burst varies by a fifth.
pub(super) async fn promote(
    pair: &mut Pair,
    flows: &[Flow],
    at_once: usize,
    slice: Duration,
) -> BenchResult<[Achieved; 2]> {
    let processes = pair.0.each_ref().map(|side| side.processes);
    let cpu = |side: usize| processes[side].into_iter().map(cpu_seconds).collect::<BenchResult<Vec<_>>>();
    let (before, mut times) = ([cpu(0)?, cpu(1)?], [Duration::ZERO; 2]);
    for burst in flows.chunks(at_once) {
        let taken = alternate(slice, pair.0.each_mut().map(|it| (it.processes, it.driver.at_once(burst)))).await?;
        times = [0, 1].map(|side| times[side] + taken[side]);
    }
    let (after, count) = ([cpu(0)?, cpu(1)?], flows.len() as f64);
    Ok([0, 1].map(|side| Achieved {
        rate: count / times[side].as_secs_f64(),
        cpu: [0, 1, 2].map(|process| (after[side][process] - before[side][process]) * 1e3 / count),
    }))
}

/// Times the flows of one project, in turn with and without changes in another.
async fn beside_noise(options: &Options, cluster: &Cluster, figures: &mut Figures) -> BenchResult {
    let count = options.size(100);
    let (others, flows) = (cluster.flows(0..count), cluster.flows(count..2 * count));
    let controllers = Controllers::start(cluster, &[]).await?;
    let (mut driver, mut api) = (Driver::open(cluster.address()).await?, Connection::open(cluster.address()).await?);
    let (mut quiet, mut noisy, mut others) = (Vec::new(), Vec::new(), others.iter().cycle());
    for flows in (0..REPETITIONS * options.rounds.get()).flat_map(|_| flows.chunks(STRETCH)) {
        quiet.extend(driver.in_turn(flows).await?);
        let done = std::cell::Cell::new(false);
        let changes = async {
            let mut ticks = interval(Duration::from_millis(100));
            for flow in others.by_ref().take_while(|_| !done.get()) {
                ticks.tick().await;
                api.publish(flow, &new_vector()).await?;
            }
            until_idle(controllers.id).await
        };
        let timed = async {
            sleep(LEAD).await;
            driver.in_turn(flows).await.inspect(|_| done.set(true))
        };
        noisy.extend(tokio::try_join!(timed, changes)?.0);
    }
    let [quiet, noisy] = [quiet, noisy].map(|times| percentile(&times, 99));
    figures.add("beside a quiet namespace, p99, ms", quiet);
    figures.add("beside a noisy namespace, p99, ms", noisy);
    figures.add("noisy : quiet", noisy / quiet).must(AtMost(2.35)).aim(AtMost(1.2));
    controllers.stop().await
}
