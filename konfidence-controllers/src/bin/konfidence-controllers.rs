//! All controllers in one process: `konfidence-controllers --help`.

use std::process::ExitCode;

use clap::{Parser, ValueEnum};
use konfidence_controllers::arguments::{Arguments, DomainName};
use konfidence_controllers::usage;

/// The image links musl, whose allocator has one lock for all threads.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs any set of Konfidence's controllers in one process.
#[derive(Parser)]
#[command(version)]
struct Cli {
    /// The domains to run.
    #[arg(long, env = "KONFIDENCE_DOMAINS", value_enum, value_delimiter = ',', default_values_t = DomainName::value_variants().to_vec())]
    domains: Vec<DomainName>,

    #[command(flatten)]
    arguments: Arguments,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = usage::parse::<Cli>();
    cli.arguments.run(cli.domains).await
}
