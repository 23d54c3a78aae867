//! The upgrade controller: `upgrade-controller --help`.

use std::process::ExitCode;

use clap::Parser;
use konfidence_controllers::arguments::Arguments;
use konfidence_controllers::domains::alone;
use konfidence_controllers::usage;

/// Upgrades the resources of Kratix Promises, group by group.
#[derive(Parser)]
#[command(version)]
struct Cli {
    #[command(flatten)]
    arguments: Arguments,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = usage::parse::<Cli>();
    alone::upgrade(cli.arguments).await
}
