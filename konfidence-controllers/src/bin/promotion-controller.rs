//! The promotion controller: `promotion-controller --help`.

use std::process::ExitCode;

use clap::Parser;
use konfidence_controllers::arguments::Arguments;
use konfidence_controllers::domains::alone;
use konfidence_controllers::usage;

/// Promotes vectors, one at a time, in order.
#[derive(Parser)]
#[command(version)]
struct Cli {
    #[command(flatten)]
    arguments: Arguments,

    #[command(flatten)]
    flags: alone::PromotionFlags,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = usage::parse::<Cli>();
    alone::promotion(cli.arguments, cli.flags).await
}
