//! The landscape controller: `landscape-controller --help`.

use std::process::ExitCode;

use clap::Parser;
use konfidence_controllers::arguments::Arguments;
use konfidence_controllers::domains::alone;
use konfidence_controllers::usage;

/// Creates and owns the namespaces of Landscapes.
#[derive(Parser)]
#[command(version)]
struct Cli {
    #[command(flatten)]
    arguments: Arguments,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = usage::parse::<Cli>();
    alone::landscape(cli.arguments).await
}
