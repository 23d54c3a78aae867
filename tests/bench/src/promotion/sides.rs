//! The two programs whose speed is compared, and the flows that they work on.

use tokio::process::Child;

use super::api::Flow;
use super::cluster::Cluster;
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

impl Side {
    /// Starts its process, and waits until the server is idle.
    pub(super) async fn start(self, cluster: &Cluster) -> BenchResult<Running> {
        let running = match self {
            Self::Ours => {
                let ours = Controllers::start(cluster, &[("KONFIDENCE_CONCURRENCY", &WORKERS.to_string())]).await?;
                Running::Ours(ours)
            }
            Self::Bare => Running::Bare(start_bare(&[&cluster.target.location()]).await?),
        };
        let [_, server] = cluster.target.real()?.process_ids()?;
        until_idle(server).await.map(|()| running)
    }
}

/// The process of a side.
pub(super) enum Running {
    Ours(Controllers),
    Bare(Child),
}

impl Running {
    pub(super) fn id(&self) -> BenchResult<u32> {
        match self {
            Self::Ours(ours) => Ok(ours.id),
            Self::Bare(bare) => Ok(bare.id().ok_or("the bare client has ended")?),
        }
    }

    pub(super) async fn stop(self) -> BenchResult {
        match self {
            Self::Ours(ours) => ours.stop().await,
            Self::Bare(mut bare) => Ok(bare.kill().await?),
        }
    }
}
