//! The command line of a build without the feature `full`, which has only `impact`.

use clap::{Parser, Subcommand};

use crate::failure::Failure;
use crate::format::quote;
use crate::impact;

const INSTALL: &str =
    "install Konfidence again without `--no-default-features`, as in `cargo install --locked --path konfidence-cli`";

/// Says what a deployment would break or delete
#[derive(Parser)]
#[command(name = "konfidence", version, after_help = format!("This build has only `impact`. For the other commands, {INSTALL}."))]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Impact(Box<impact::Impact>),
    #[command(external_subcommand)]
    Omitted(Vec<String>),
}

/// Reads the command line, and returns the work that it asks for.
pub(crate) fn read() -> impl Future<Output = Result<(), Failure>> {
    let cli = Cli::try_parse_from(impact::separated(std::env::args_os().collect())).unwrap_or_else(|error| {
        if !error.use_stderr() {
            error.exit()
        }
        // It quotes the user's words, which must not control the terminal.
        error.to_string().lines().for_each(quote);
        std::process::exit(error.exit_code())
    });
    async {
        match cli.command {
            Command::Impact(command) => Box::pin(command.run()).await,
            Command::Omitted(words) => {
                Err(Failure::Usage(format!("this build has only the command `impact`: for `{}`, {INSTALL}", words[0])))
            }
        }
    }
}
