//! Rate and processor time beside the bare client, and latency beside a noisy namespace.

use std::time::Duration;

use tokio::time::interval;

use super::api::Flow;
use super::cluster::Cluster;
use super::driver::{Driver, new_vector};
use super::process::{Controllers, until_idle};
use super::sides::{Side, start_cluster};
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

/// What one side achieved in a round.
#[derive(Default)]
struct Turn {
    rates: Vec<f64>,
    /// Seconds for 1,000 promotions in the last burst: of the side, of kube-apiserver and of etcd.
    cpu: [f64; 3],
}

pub(super) async fn measure(options: &Options, figures: &mut Figures) -> BenchResult {
    let (cluster, mut flows) = start_cluster(options).await?;
    for round in 0..options.rounds.get() {
        let mut turns = [Turn::default(), Turn::default()];
        for side in [round % 2, 1 - round % 2] {
            let process = [Side::Ours, Side::Bare][side].start(&cluster).await?;
            turns[side] = turn(options, &cluster, &flows, process.id()?).await?;
            process.stop().await?;
        }
        flows.rotate_left(options.size(BURSTS[0]));
        let turns = turns.each_ref();
        for (index, count) in BURSTS.into_iter().enumerate() {
            let (name, rates) = (format!("{} flows at once", options.size(count)), turns.map(|it| it.rates[index]));
            figures.compare(&name, "promotions/s", rates).must(AtLeast(0.92)).aim(AtLeast(0.98));
        }
        let [[ours, server, etcd], [bare, ..]] = turns.map(|turn| turn.cpu);
        figures.add("CPU per 1000 promotions, s", ours).must(AtMost(2.0)).aim(AtMost(1.2));
        for (name, seconds) in [("bare", bare), ("kube-apiserver", server), ("etcd", etcd)] {
            figures.add(format!("CPU per 1000 promotions, {name}, s"), seconds);
        }
    }
    beside_noise(options, &cluster, figures).await
}

async fn turn(options: &Options, cluster: &Cluster, flows: &[Flow], process: u32) -> BenchResult<Turn> {
    let [etcd, server] = cluster.target.real()?.process_ids()?;
    let cpu = || BenchResult::Ok([cpu_seconds(process)?, cpu_seconds(server)?, cpu_seconds(etcd)?]);
    let mut driver = Driver::open(cluster.address()).await?;
    // The controllers open their connections on demand.
    driver.at_once(&flows[..flows.len().min(2 * WORKERS)]).await?;
    until_idle(server).await?;
    let mut turn = Turn::default();
    for count in BURSTS.map(|count| options.size(count)) {
        let before = cpu()?;
        let [_, time] = driver.at_once(&flows[..count]).await?;
        let after = cpu()?;
        turn.rates.push(count as f64 / time.as_secs_f64());
        turn.cpu = [0, 1, 2].map(|index| (after[index] - before[index]) * 1e3 / count as f64);
    }
    Ok(turn)
}

/// Times the flows of one project, in turn with and without changes in another.
async fn beside_noise(options: &Options, cluster: &Cluster, figures: &mut Figures) -> BenchResult {
    let count = options.size(100);
    let (others, flows) = (cluster.flows(0..count), cluster.flows(count..2 * count));
    let controllers = Controllers::start(cluster, &[]).await?;
    let (mut driver, mut api) = (Driver::open(cluster.address()).await?, Connection::open(cluster.address()).await?);
    let (mut quiet, mut noisy, mut others) = (Vec::new(), Vec::new(), others.iter().cycle());
    for flows in (0..options.rounds.get()).flat_map(|_| flows.chunks(STRETCH)) {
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
        let timed = async { driver.in_turn(flows).await.inspect(|_| done.set(true)) };
        noisy.extend(tokio::try_join!(timed, changes)?.0);
    }
    let [quiet, noisy] = [quiet, noisy].map(|times| percentile(&times, 99));
    figures.add("beside a quiet namespace, p99, ms", quiet);
    figures.add("beside a noisy namespace, p99, ms", noisy);
    figures.add("noisy : quiet", noisy / quiet).must(AtMost(2.0)).aim(AtMost(1.2));
    controllers.stop().await
}
