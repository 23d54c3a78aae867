//! Benchmark of all domains in one process, under the roles and policies of the chart; `tests/bench/README.md` explains its
//! figures.
//!
//! ```text
//!   this process   pushes images; acts as Flux and the backends; sends requests; times the writes between them
//!   controllers    the binary that users run
//!   servers        kube-apiserver with etcd, distribution and Traefik, in a network namespace
//! ```

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

mod installation;
mod pushes;
mod unused;

use std::env;
use std::path::PathBuf;

use clap::Args;
use real_apiserver::definitions::{Definitions, FLUX_HELM, FLUX_SOURCE, GATEWAY_API};
use real_apiserver::network;
use serde_json::json;
use tokio::time::Instant;

use self::installation::Installation;
use crate::BenchResult;
use crate::promotion::table::Figures;

/// Set in the network namespace, to the paths of the definitions.
const DEFINITIONS: &str = "KONFIDENCE_BENCH_DEFINITIONS";

/// Options of the benchmark.
#[derive(Args)]
pub(crate) struct Options {
    /// Number of timed pushes
    #[arg(long, default_value_t = 25, value_parser = clap::value_parser!(u16).range(1..=200))]
    pushes: u16,

    /// Seconds for which requests at rest are counted; below 60, work that is repeated every minute may be missed
    #[arg(long, default_value_t = 65, value_parser = clap::value_parser!(u16).range(1..))]
    rest: u16,

    /// Path of konfidence-controllers; by default the one beside this program
    #[arg(long)]
    controllers: Option<PathBuf>,

    /// Directory for chain.md and chain.json
    #[arg(long, default_value = "target/bench")]
    output: PathBuf,
}

/// Measures and writes the table. Fails afterwards if a figure misses what it must reach.
pub(crate) async fn run(options: &Options) -> BenchResult {
    if !network::is_entered() {
        return repeat_in_a_network_namespace();
    }
    let (mut figures, begin) = (Figures::default(), Instant::now());
    let installation = Installation::start(options).await?;
    eprintln!("{:.0?}: unused domains", begin.elapsed());
    unused::measure(options, &installation, &mut figures).await?;
    eprintln!("{:.0?}: pushes", begin.elapsed());
    pushes::measure(options, &installation, &mut figures).await?;

    let (seconds, processors) = (begin.elapsed().as_secs(), std::thread::available_parallelism()?);
    let run = json!({"pushes": options.pushes, "rest": options.rest, "seconds": seconds, "processors": processors});
    figures.write(&options.output, "chain", &run)?;
    println!("{}\nThe run took {seconds} s.", figures.markdown());
    let missed: Vec<_> = figures.missed().map(|name| format!("missed: {name}")).collect();
    if missed.is_empty() { Ok(()) } else { Err(missed.join("\n").into()) }
}

fn repeat_in_a_network_namespace() -> BenchResult {
    // Nothing can be downloaded in there.
    real_apiserver::build()?;
    let fetched = [GATEWAY_API, FLUX_SOURCE, FLUX_HELM].map(Definitions::fetch);
    let definitions = env::join_paths(fetched.into_iter().collect::<Result<Vec<_>, _>>()?)?;
    let mut inner = network::enter(env::current_exe()?, &[]).ok_or("it needs user namespaces, unshare and ip")?;
    let status = inner.args(env::args_os().skip(1)).env(DEFINITIONS, definitions).status()?;
    if status.success() { Ok(()) } else { Err(format!("the benchmark ended with {status}").into()) }
}
