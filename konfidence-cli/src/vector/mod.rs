//! `konfidence vector`: the commands for vectors in a registry and for the templates that assemble them.
//!
//! [`show`], [`diff`] and [`verify`] read registries with the user's Docker login; [`request`] writes to a template.

mod diff;
pub(crate) mod request;
mod show;
mod source;
mod verify;

use clap::{Args, Subcommand};

pub(crate) use self::source::{Reader, RegistryArgs};
use crate::failure::Failure;

/// Show, compare and verify vectors, or ask a template to assemble a new vector
#[derive(Args)]
pub(crate) struct Vector {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Show(show::Show),
    Diff(diff::Diff),
    Verify(verify::Verify),
    Refresh(request::Refresh),
    Assemble(request::Assemble),
}

impl Vector {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        match self.command {
            Command::Show(command) => command.run().await,
            Command::Diff(command) => command.run().await,
            Command::Verify(command) => command.run().await,
            Command::Refresh(command) => command.run().await,
            Command::Assemble(command) => command.run().await,
        }
    }
}
