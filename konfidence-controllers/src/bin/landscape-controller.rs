//! The landscape controller: `landscape-controller --help`.

use std::process::ExitCode;

use clap::Parser;
use konfidence_controllers::arguments::{Arguments, DomainName};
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
    cli.arguments.run(vec![DomainName::Landscape]).await
}
