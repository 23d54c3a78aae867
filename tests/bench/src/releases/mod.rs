//! Benchmarks of gates, rollouts, histories and notifications on a real API server; `tests/bench/README.md` explains them.
#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

pub(crate) mod history;
pub(crate) mod policy;
mod replay;
pub(crate) mod rollout;

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::Args;
use futures::future::try_join_all;
use serde_json::{Value, json};

use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{Flow, object};
use crate::promotion::cluster::Cluster;
use crate::promotion::process::{Controllers, until_idle};
use crate::promotion::table::Figures;

const WRITES: &str = "konfidence_write_requests_total";

/// Options of the three benchmarks.
#[derive(Args)]
pub(crate) struct Options {
    /// Divisor of the numbers of stages and samples; the limits are meant for 1
    #[arg(long, default_value = "1")]
    shrink: NonZeroUsize,
    /// Path of konfidence-controllers; by default the one beside this program
    #[arg(long)]
    controllers: Option<PathBuf>,
    /// Directory for the table and its JSON
    #[arg(long, default_value = "target/bench")]
    output: PathBuf,
}

impl Options {
    fn size(&self, full: usize) -> usize {
        full.div_ceil(self.shrink.get())
    }

    /// Starts a server with 1,000 flows at rest, ten to a project.
    async fn cluster(&self) -> BenchResult<(Cluster, Vec<Flow>)> {
        let (cluster, numbers) =
            (Cluster::start_with(self.controllers.clone(), self.size(100), 10).await?, 0..10 * self.size(100));
        cluster.store_flows(numbers.clone()).await?;
        let flows = cluster.flows(numbers);
        Ok((cluster, flows))
    }

    /// Writes the table. Fails afterwards if a figure misses what it must reach.
    fn report(&self, name: &str, figures: &Figures) -> BenchResult {
        figures.write(&self.output, name, &json!({"shrink": self.shrink}))?;
        println!("{}", figures.markdown());
        let missed: Vec<_> = figures.missed().map(|name| format!("missed: {name}")).collect();
        if missed.is_empty() { Ok(()) } else { Err(missed.join("\n").into()) }
    }
}

/// Starts the controllers of `domains`, and waits until they have done what they find.
async fn start(cluster: &Cluster, domains: &str, environment: &[(&str, &str)]) -> BenchResult<Controllers> {
    let mut controllers =
        Controllers::spawn(cluster, &[&[("KONFIDENCE_DOMAINS", domains)], environment].concat()).await?;
    controllers.until_ready().await?;
    until_quiet(&mut controllers).await?;
    Ok(controllers)
}

async fn until_quiet(controllers: &mut Controllers) -> BenchResult {
    loop {
        let before = controllers.metric(WRITES).await?;
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        until_idle(controllers.id).await?;
        if controllers.metric(WRITES).await? <= before {
            return Ok(());
        }
    }
}

/// Returns the resident megabytes of new controllers at rest.
async fn memory(cluster: &Cluster, domains: &str) -> BenchResult<f64> {
    let controllers = start(cluster, domains, &[]).await?;
    let size = controllers.megabytes("VmRSS:")?;
    controllers.stop().await.map(|()| size)
}

/// Runs `requests` for every flow, on eight connections.
async fn for_each(
    cluster: &Cluster,
    flows: &[Flow],
    requests: impl AsyncFn(&mut Connection, &Flow) -> BenchResult,
) -> BenchResult {
    let work = flows.chunks(flows.len().div_ceil(8)).map(async |flows| {
        let mut api = Connection::open(cluster.address()).await?;
        for flow in flows {
            requests(&mut api, flow).await?;
        }
        Ok(())
    });
    try_join_all(work).await.map(drop)
}

fn record(flow: &Flow, type_: &str, user: &str, attempt: &str) -> Value {
    let spec = json!({
        "type": type_, "stage": format!("eu/{}", flow.name), "vector": "registry.example/bakery//menu:1.0.0", "attempt": attempt,
        "author": {"name": user}, "reason": "tasted", "gates": ["hours"], "duration": "1h",
    });
    object("GateRecord", &format!("{}-{user}", flow.name), &spec)
}

/// Serves `router` on a free loopback port until the process ends, and returns `HOST:PORT`.
async fn serve(router: axum::Router) -> BenchResult<String> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?.to_string();
    tokio::spawn(axum::serve(listener, router).into_future());
    Ok(address)
}
