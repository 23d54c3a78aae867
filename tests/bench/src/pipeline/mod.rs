//! Benchmark of pipelines on a real API server and registry; `tests/bench/README.md` explains its figures.
//!
//! ```text
//!   this process   changes Products, reports every Application as healthy at once, and is the bare client
//!   servers        kube-apiserver with etcd, and the `distribution` registry
//!   controllers    the binary that users run, with the real `helm`
//! ```
#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

mod renders;
mod rest;
mod shop;
mod soaks;

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use tokio::time::Instant;

use self::shop::Shop;
use crate::BenchResult;
use crate::promotion::table::Figures;

/// Options of the benchmark.
#[derive(Args)]
pub(crate) struct Options {
    /// Number of Products at rest, each with five Orders; the limits are meant for 200
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u16).range(4..10_000))]
    products: u16,
    /// Path of konfidence-controllers; by default the one beside this program
    #[arg(long)]
    controllers: Option<PathBuf>,
    /// Directory for pipeline.md and pipeline.json
    #[arg(long, default_value = "target/bench")]
    output: PathBuf,
}

/// Measures and writes the table. Fails afterwards if a figure misses what it must reach.
pub(crate) async fn run(options: &Options) -> BenchResult {
    let (mut figures, begin, products) = (Figures::default(), Instant::now(), usize::from(options.products));
    let shop = Shop::start(options.controllers.clone()).await?;
    eprintln!("{:.0?}: Orders at rest", begin.elapsed());
    rest::measure(&shop, products, &mut figures).await?;
    eprintln!("{:.0?}: renders", begin.elapsed());
    renders::measure(&shop, products / 4, &mut figures).await?;
    eprintln!("{:.0?}: soaks", begin.elapsed());
    soaks::measure(&shop, (products / 20).max(2), &mut figures).await?;

    let (seconds, processors) = (begin.elapsed().as_secs(), std::thread::available_parallelism()?);
    figures.write(
        &options.output,
        "pipeline",
        &json!({"products": products, "seconds": seconds, "processors": processors}),
    )?;
    println!("{}\nThe run took {seconds} s.", figures.markdown());
    let missed: Vec<_> = figures.missed().map(|name| format!("missed: {name}")).collect();
    if missed.is_empty() { Ok(()) } else { Err(missed.join("\n").into()) }
}
