//! Benchmark of delivery on a real API server; `tests/bench/README.md` explains its figures.
//!
//! ```text
//!   this process   stores stages; acts as their deployer, and times the writes of their routes
//!   two servers    kube-apiserver, etcd and the garbage collector, with the definitions of the Gateway API
//!   controllers    the binary that users run        } one on each server
//!   bare client    the same requests, no decision   }
//! ```

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

pub(crate) mod bare;
pub(crate) mod fleet;
mod flips;
pub(crate) mod pattern;
mod promotions;
mod rest;

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use tokio::time::Instant;

use self::fleet::Fleet;
use crate::BenchResult;
use crate::promotion::table::Figures;

/// Number of workers of either side, and of connections that report deployments.
const WORKERS: usize = 16;

/// Options of the benchmark.
#[derive(Args)]
pub(crate) struct Options {
    /// Number of stages; the limits are meant for 1000
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(10..))]
    stages: u16,

    /// Path of konfidence-controllers; by default the one beside this program
    #[arg(long)]
    controllers: Option<PathBuf>,

    /// Directory for routing.md and routing.json
    #[arg(long, default_value = "target/bench")]
    output: PathBuf,
}

impl Options {
    fn stages(&self) -> usize {
        self.stages.into()
    }

    /// Returns the number of timed changes on each server.
    fn samples(&self) -> usize {
        self.stages().div_ceil(20).max(5)
    }
}

/// Measures and writes the table. Fails afterwards if a figure misses what it must reach.
pub(crate) async fn run(options: &Options) -> BenchResult {
    let (mut figures, begin) = (Figures::default(), Instant::now());
    let (one, other) =
        tokio::try_join!(Fleet::start(options.controllers.clone()), Fleet::start(options.controllers.clone()))?;
    eprintln!("{:.0?}: settled stages", begin.elapsed());
    rest::measure(options, [&one, &other], &mut figures).await?;
    eprintln!("{:.0?}: flips", begin.elapsed());
    flips::measure(options, [&one, &other], &mut figures).await?;
    eprintln!("{:.0?}: promotions", begin.elapsed());
    promotions::measure(options, [&one, &other], &mut figures).await?;

    let (seconds, processors) = (begin.elapsed().as_secs(), std::thread::available_parallelism()?);
    let run = json!({"stages": options.stages, "seconds": seconds, "processors": processors});
    figures.write(&options.output, "routing", &run)?;
    println!("{}\nThe run took {seconds} s.", figures.markdown());
    let missed: Vec<_> = figures.missed().map(|name| format!("missed: {name}")).collect();
    if missed.is_empty() { Ok(()) } else { Err(missed.join("\n").into()) }
}
