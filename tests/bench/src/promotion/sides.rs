//! The two programs whose speed is compared, and the flows that they work on.

use tokio::process::Child;

use super::api::Flow;
use super::cluster::Cluster;
use super::driver::Driver;
use super::process::{Controllers, start_bare, until_idle};
use super::{Options, WORKERS};
use crate::BenchResult;

/// Number of projects.
const SHOPS: usize = 10;

/// Returns a cluster and its flows, in an order in which neighbours are in different projects.
pub(super) async fn start_cluster(options: &Options) -> BenchResult<(Cluster, Vec<Flow>)> {
    let per_shop = options.size(100);
    let cluster = Cluster::start(options, SHOPS, per_shop).await?;
    cluster.store_flows(0..SHOPS * per_shop).await?;
    let flows = cluster.flows((0..SHOPS * per_shop).map(|index| index % SHOPS * per_shop + index / SHOPS));
    Ok((cluster, flows))
}

#[derive(Clone, Copy)]
pub(super) enum Side {
    Ours,
    Bare,
}

/// Two sides, each on a cluster of its own, since both would answer a change.
pub(super) struct Pair(pub(super) [Contender; 2]);

impl Pair {
    pub(super) async fn start(sides: [Side; 2], clusters: [&Cluster; 2]) -> BenchResult<Self> {
        Ok(Self([Contender::start(sides[0], clusters[0]).await?, Contender::start(sides[1], clusters[1]).await?]))
    }

    pub(super) async fn stop(self) -> BenchResult {
        for contender in self.0 {
            match contender.running {
                Running::Ours(ours) => ours.stop().await?,
                Running::Bare(mut bare) => bare.kill().await?,
            }
        }
        Ok(())
    }
}

/// A side that is ready for changes.
pub(super) struct Contender {
    running: Running,
    pub(super) driver: Driver,
    /// The side, kube-apiserver and etcd.
    pub(super) processes: [u32; 3],
}

impl Contender {
    /// Starts the side's process, and waits until the server is idle.
    async fn start(side: Side, cluster: &Cluster) -> BenchResult<Self> {
        let (id, running) = match side {
            Side::Ours => {
                let ours = Controllers::start(cluster, &[("KONFIDENCE_CONCURRENCY", &WORKERS.to_string())]).await?;
                (ours.id, Running::Ours(ours))
            }
            Side::Bare => {
                let bare = start_bare(&[&cluster.kubeconfig()]).await?;
                (bare.id().ok_or("the bare client has ended")?, Running::Bare(bare))
            }
        };
        let [etcd, server] = cluster.target.real()?.process_ids()?;
        until_idle(server).await?;
        Ok(Self { running, driver: Driver::open(cluster.address()).await?, processes: [id, server, etcd] })
    }
}

/// The process of a side.
enum Running {
    Ours(Controllers),
    Bare(Child),
}
