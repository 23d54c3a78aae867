//! Benchmark of agents on real API servers; `tests/bench/README.md` explains its figures.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

mod flips;
mod many;

use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{group, object};
use crate::promotion::process::Controllers;
use crate::promotion::table::Figures;
use crate::routing::fleet::Fleet;

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/default/leases";

/// Options of the benchmark.
#[derive(Args)]
pub(crate) struct Options {
    /// Number of simulated agents, which is compared with a tenth of it
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u16).range(10..))]
    agents: u16,

    /// Number of timed flips on each side
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(3..))]
    flips: u16,

    /// Path of konfidence-controllers; by default the one beside this program
    #[arg(long)]
    controllers: Option<PathBuf>,

    /// Directory for cluster.md and cluster.json
    #[arg(long, default_value = "target/bench")]
    output: PathBuf,
}

/// Measures and writes the table. Fails afterwards if a figure misses what it must reach.
pub(crate) async fn run(options: &Options) -> BenchResult {
    let (mut figures, start) = (Figures::default(), || Fleet::start(options.controllers.clone()));
    let (local, hub, own) = tokio::try_join!(start(), start(), start())?;
    Box::pin(flips::measure(options.flips.into(), [&local, &hub, &own], &mut figures)).await?;
    drop((hub, own));
    many::measure(options.agents.into(), &local, &mut figures).await?;
    figures.write(&options.output, "cluster", &json!({"agents": options.agents, "flips": options.flips}))?;
    println!("{}", figures.markdown());
    let missed: Vec<_> = figures.missed().map(|name| format!("missed: {name}")).collect();
    if missed.is_empty() { Ok(()) } else { Err(missed.join("\n").into()) }
}

async fn start_hub(hub: &Fleet) -> BenchResult<Controllers> {
    hub.spawn(&[("KONFIDENCE_DOMAINS", "promotion,delivery,policy,history,cluster"), ("POD_NAMESPACE", "default")])
        .await
}

/// Lets `cluster` join, with the landscape in `namespace`.
async fn join(api: &mut Connection, cluster: &str, namespace: &str) -> BenchResult {
    let spec = json!({"type": "bakery.example/oven", "connection": {"type": "agent", "cluster": cluster}});
    let targets = format!("{}/namespaces/{namespace}/deploymenttargets", group("deploymenttargets"));
    api.post(&targets, &object("DeploymentTarget", "oven", &spec)).await?;
    api.post(LEASES, &json!({"metadata": {"name": format!("agent.{cluster}")}})).await.map(drop)
}
