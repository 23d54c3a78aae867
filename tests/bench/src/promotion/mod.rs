//! Benchmark of the cost of promotions on a real API server; `tests/bench/README.md` explains its figures.
//!
//! ```text
//!   this process   stores flows, changes their sources, watches the results
//!   server         kube-apiserver, etcd and the garbage collector; a new one for each group of rows
//!   controllers    the binary that users run      } processes of their own, which take turns
//!   bare client    the same writes, no decision   } on equal flows
//! ```

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

pub(crate) mod api;
pub(crate) mod bare;
pub(crate) mod cluster;
mod decide;
pub(crate) mod driver;
mod history;
mod installed;
mod latency;
pub(crate) mod process;
pub(crate) mod proxy;
mod scale;
mod sides;
mod single;
pub(crate) mod slices;
mod speed;
pub(crate) mod table;
mod traffic;

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use serde_json::json;
use tokio::time::Instant;

use self::table::Figures;
use crate::BenchResult;

/// Number of workers of either side, and of connections that change sources.
const WORKERS: usize = 16;

/// Rows that are measured together.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Rows {
    /// Time from a change of the source to the Stage, beside the bare client
    Latency,
    /// Rate and processor time beside the bare client; a noisy namespace
    Speed,
    /// Requests and bytes of a promotion; rest, leases, User-Agent
    Traffic,
    /// Memory, cold start and cost per event against the number of flows
    Scale,
    /// New configs and new targets in a namespace with many promotions
    History,
    /// Instructions and allocations of one decision; needs valgrind
    Decide,
    /// Size, memory and speed of the binaries with one domain; measured only with --single
    Single,
}

/// Options of the benchmark.
#[derive(Args)]
pub(crate) struct Options {
    /// Groups of rows to measure
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Rows::value_variants().to_vec())]
    rows: Vec<Rows>,

    /// Divisor of the numbers of flows and samples; the limits are meant for 1
    #[arg(long, default_value = "1")]
    shrink: NonZeroUsize,

    /// Number of measurements, of which the median is reported
    #[arg(long, default_value = "5")]
    rounds: NonZeroUsize,

    /// Path of konfidence-controllers; by default the one beside this program
    #[arg(long)]
    controllers: Option<PathBuf>,

    /// Two folders that have promotion-controller, landscape-controller and upgrade-controller
    #[arg(long, num_args = 2, value_names = ["NEW", "EARLIER"])]
    single: Vec<PathBuf>,

    /// Run both sides under the chart's service account, with its roles and admission policies
    #[arg(long)]
    installed: bool,

    /// Directory for promotion.md and promotion.json
    #[arg(long, default_value = "target/bench")]
    output: PathBuf,
}

impl Options {
    fn size(&self, full: usize) -> usize {
        full.div_ceil(self.shrink.get())
    }
}

/// Returns the path of a program that was built with this one.
fn sibling(name: &str) -> BenchResult<PathBuf> {
    Ok(std::env::current_exe()?.with_file_name(name))
}

/// Measures and writes the table. Fails afterwards if a group failed or a figure misses what it must reach.
pub(crate) async fn run(options: &Options) -> BenchResult {
    let (mut figures, mut failures, begin) = (Figures::default(), Vec::new(), Instant::now());
    for rows in &options.rows {
        eprintln!("{:.0?}: {rows:?}", begin.elapsed());
        let measured = match rows {
            Rows::Latency => latency::measure(options, &mut figures).await,
            Rows::Speed => speed::measure(options, &mut figures).await,
            Rows::Traffic => traffic::measure(options, &mut figures).await,
            Rows::Scale => scale::measure(options, &mut figures).await,
            Rows::History => history::measure(options, &mut figures).await,
            Rows::Single => single::measure(options, &mut figures).await,
            Rows::Decide => decide::measure(options, &mut figures).await,
        };
        failures.extend(measured.err().map(|error| format!("{rows:?}: {error}")));
        let run = json!({
            "installed": options.installed, "rounds": options.rounds, "shrink": options.shrink, "seconds": begin.elapsed().as_secs(),
            "processors": std::thread::available_parallelism()?, "failures": failures,
        });
        figures.write(&options.output, "promotion", &run)?;
    }
    println!("{}", figures.markdown());
    failures.extend(figures.missed().map(|name| format!("missed: {name}")));
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n").into()) }
}
