//! The upgrade controller: `upgrade-controller --help`.

use std::process::ExitCode;

use clap::Parser;
use konfidence_controllers::arguments::{Arguments, DomainName};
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
    cli.arguments.run(vec![DomainName::Upgrade]).await
}
