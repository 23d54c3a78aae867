//! Benchmark of assembly against the real registry and a real API server; `tests/bench/README.md` explains its figures.
//!
//! ```text
//!   this process   pushes images, sends notifications, and watches the templates; it is also the bare client
//!   controllers    the binary that users run, with the domain assembly
//!   servers        kube-apiserver with etcd; distribution, twice for the copy
//! ```

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

mod bare;
mod changes;
mod copy;
mod shop;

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
    /// Number of templates; the limits are meant for 1000. The tags and the copied bytes shrink with it
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(60..))]
    templates: u16,

    /// Path of konfidence-controllers; by default the one beside this program
    #[arg(long)]
    controllers: Option<PathBuf>,

    /// Directory for assembly.md and assembly.json
    #[arg(long, default_value = "target/bench")]
    output: PathBuf,
}

impl Options {
    /// Returns what `number` is for 1,000 templates, in proportion.
    fn scaled(&self, number: usize) -> usize {
        number * usize::from(self.templates) / 1000
    }
}

/// Measures and writes the table. Fails afterwards if a figure misses what it must reach.
pub(crate) async fn run(options: &Options) -> BenchResult {
    let (mut figures, begin) = (Figures::default(), Instant::now());
    let shop = Shop::start(options).await?;
    eprintln!("{:.0?}: a copy", begin.elapsed());
    copy::measure(options, &shop, &mut figures).await?;
    eprintln!("{:.0?}: one template", begin.elapsed());
    let memory = changes::latency(options, &shop, &mut figures).await?;
    eprintln!("{:.0?}: many templates", begin.elapsed());
    changes::fleet(options, &shop, memory, &mut figures).await?;

    let (seconds, processors) = (begin.elapsed().as_secs(), std::thread::available_parallelism()?);
    let run = json!({"templates": options.templates, "seconds": seconds, "processors": processors});
    figures.write(&options.output, "assembly", &run)?;
    println!("{}\nThe run took {seconds} s.", figures.markdown());
    let missed: Vec<_> = figures.missed().map(|name| format!("missed: {name}")).collect();
    if missed.is_empty() { Ok(()) } else { Err(missed.join("\n").into()) }
}
