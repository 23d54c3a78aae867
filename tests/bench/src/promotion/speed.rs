//! Rate and processor time beside the bare client, and latency beside a noisy namespace.

use std::time::Duration;

use tokio::time::interval;

use super::api::{Flow, TIMEOUT};
use super::cluster::Cluster;
use super::driver::{Driver, new_vector};
use super::process::{Controllers, until_idle};
use super::sides::{Running, Side, start_cluster};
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

/// What one side achieved.
struct Achieved {
    rate: f64,
    /// Seconds for 1,000 promotions: of the side, of kube-apiserver and of etcd.
    cpu: [f64; 3],
}

pub(super) async fn measure(options: &Options, figures: &mut Figures) -> BenchResult {
    let ((one, flows), (other, _)) = (start_cluster(options).await?, start_cluster(options).await?);
    let (mut clusters, [few, many]) = ([&one, &other], BURSTS.map(|count| options.size(count)));
    let ratio = |[one, other]: [Achieved; 2]| one.rate / other.rate;
    for _ in 0..options.rounds.get() {
        let mut pair = Pair::start([Side::Ours, Side::Bare], clusters, &flows).await?;
        let (small, large) = (pair.promote(&flows, few, SLICE).await?, pair.promote(&flows, many, SLICE).await?);
        // Timers run on in a stopped process, so slices would hide half of a delay.
        let unsliced = pair.promote(&flows, few, TIMEOUT).await?;
        pair.stop().await?;
        // Shows the random error.
        let mut pair = Pair::start([Side::Bare; 2], clusters, &flows).await?;
        let control = pair.promote(&flows, few, SLICE).await?;
        pair.stop().await?;
        clusters.reverse();

        for (count, [ours, bare]) in [(few, &small), (many, &large)] {
            let name = format!("{count} flows at once");
            figures.compare(&name, "promotions/s", [ours.rate, bare.rate]).must(AtLeast(0.92)).aim(AtLeast(0.98));
        }
        figures.add(format!("{few} flows at once, without slices, ours : bare"), ratio(unsliced));
        figures.add(format!("{few} flows at once, bare : bare"), ratio(control));
        let [ours, bare] = large.map(|achieved| achieved.cpu);
        figures.add("CPU per 1000 promotions, s", ours[0]).must(AtMost(2.0)).aim(AtMost(1.2));
        figures.add("CPU per 1000 promotions, bare, s", bare[0]);
        figures.compare("CPU per 1000 promotions, kube-apiserver", "s", [ours[1], bare[1]]);
        figures.add("CPU per 1000 promotions, etcd, s", ours[2]);
    }
    drop(other);
    beside_noise(options, &one, figures).await
}

/// Two sides, each on a cluster of its own.
struct Pair([Contender; 2]);

impl Pair {
    async fn start(sides: [Side; 2], clusters: [&Cluster; 2], flows: &[Flow]) -> BenchResult<Self> {
        let start = |side: usize| Contender::start(sides[side], clusters[side], flows);
        Ok(Self([start(0).await?, start(1).await?]))
    }

    /// Lets each side promote all `flows`, `at_once` at a time. A single small burst varies by a fifth.
    async fn promote(&mut self, flows: &[Flow], at_once: usize, slice: Duration) -> BenchResult<[Achieved; 2]> {
        let (before, mut times) = ([self.0[0].cpu()?, self.0[1].cpu()?], [Duration::ZERO; 2]);
        for burst in flows.chunks(at_once) {
            let taken = alternate(slice, self.0.each_mut().map(|it| (it.processes, it.driver.at_once(burst)))).await?;
            times = [0, 1].map(|side| times[side] + taken[side]);
        }
        let (after, count) = ([self.0[0].cpu()?, self.0[1].cpu()?], flows.len() as f64);
        Ok([0, 1].map(|side| Achieved {
            rate: count / times[side].as_secs_f64(),
            cpu: [0, 1, 2].map(|process| (after[side][process] - before[side][process]) * 1e3 / count),
        }))
    }

    async fn stop(self) -> BenchResult {
        let [one, other] = self.0;
        one.running.stop().await?;
        other.running.stop().await
    }
}

/// A side that is ready for a burst.
struct Contender {
    running: Running,
    driver: Driver,
    /// The side, kube-apiserver and etcd.
    processes: [u32; 3],
}

impl Contender {
    async fn start(side: Side, cluster: &Cluster, flows: &[Flow]) -> BenchResult<Self> {
        let [etcd, server] = cluster.target.real()?.process_ids()?;
        let (running, mut driver) = (side.start(cluster).await?, Driver::open(cluster.address()).await?);
        // The controllers open their connections on demand.
        driver.at_once(&flows[..flows.len().min(2 * WORKERS)]).await?;
        until_idle(server).await?;
        Ok(Self { processes: [running.id()?, server, etcd], running, driver })
    }

    fn cpu(&self) -> BenchResult<Vec<f64>> {
        self.processes.into_iter().map(cpu_seconds).collect()
    }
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
