//! All controllers in one process: `konfidence-controllers --help`.

mod echo;
mod removal;

use std::process::ExitCode;
use std::sync::Arc;

use clap::Parser;
use konfidence_controllers::arguments::Arguments;
use konfidence_controllers::domains::{self, Entry, Flags};
use konfidence_controllers::usage;
use konfidence_sdk::clock::SystemClock;

/// The image links musl, whose allocator has one lock for all threads.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs any set of Konfidence's controllers in one process.
#[derive(Parser)]
#[command(version)]
struct Cli {
    /// The domains to run.
    #[arg(long, env = "KONFIDENCE_DOMAINS", value_parser = domains::parser(), value_delimiter = ',', default_values_t = domains::defaults().collect::<Vec<_>>())]
    domains: Vec<Entry>,

    /// Runs no domain, and answers the requests with which `konfidence doctor` tries a Gateway.
    #[arg(long, hide = true)]
    answer_doctor: bool,

    /// Runs no domain, and suspends Flux's object of each application. `helm uninstall` runs this first.
    #[arg(long)]
    suspend_applications: bool,

    #[command(flatten)]
    arguments: Arguments,

    #[command(flatten)]
    flags: Flags,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = usage::parse::<Cli>();
    if cli.answer_doctor {
        return echo::serve().await;
    }
    if cli.suspend_applications {
        return removal::suspend(&cli.arguments.namespaces).await;
    }
    cli.arguments.run_domains(cli.domains, cli.flags, Arc::new(SystemClock)).await
}
