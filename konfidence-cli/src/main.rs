//! Command line of Konfidence: an embedded server for development, a demo, and the operations on promotions and upgrades.
//!
//! Each command has a file, except that [`promotions`] and [`configs`] have the operations of a kind together. Commands
//! on a cluster share [`cluster`]; all commands fail with a [`failure::Failure`], whose variants are the exit codes.
#![cfg_attr(
    not(feature = "full"),
    allow(dead_code, reason = "`impact` alone needs only some of what the commands share")
)]

#[cfg(feature = "full")]
mod admin;
#[cfg(feature = "full")]
mod agents;
#[cfg(not(feature = "full"))]
mod alone;
#[cfg(feature = "full")]
mod application;
#[cfg(feature = "full")]
mod arguments;
#[cfg(feature = "full")]
mod ci;
#[cfg(feature = "full")]
mod clock;
#[cfg(feature = "full")]
mod cluster;
#[cfg(feature = "full")]
mod commands;
#[cfg(feature = "full")]
mod completion;
#[cfg(feature = "full")]
mod configs;
#[cfg(feature = "full")]
mod console;
#[cfg(feature = "full")]
mod crds;
#[cfg(feature = "full")]
mod demo;
#[cfg(feature = "full")]
mod dev;
#[cfg(feature = "full")]
mod embedded;
#[cfg(feature = "full")]
mod explain;
mod failure;
mod format;
#[cfg(feature = "full")]
mod get;
#[cfg(feature = "full")]
mod git;
#[cfg(feature = "full")]
mod help;
#[cfg(feature = "full")]
mod hints;
#[cfg(feature = "full")]
mod history;
mod impact;
mod input;
#[cfg(feature = "full")]
mod kind;
#[cfg(feature = "full")]
mod kubeconfig;
#[cfg(feature = "full")]
mod logins;
#[cfg(feature = "full")]
mod manifest;
#[cfg(feature = "full")]
mod name;
#[cfg(feature = "full")]
mod notify;
#[cfg(feature = "full")]
mod outcome;
#[cfg(feature = "full")]
mod pipeline;
#[cfg(feature = "full")]
mod policy;
#[cfg(feature = "full")]
mod promotions;
#[cfg(feature = "full")]
mod publish;
#[cfg(feature = "full")]
mod retry;
#[cfg(feature = "full")]
mod simulate;
#[cfg(feature = "full")]
mod status;
#[cfg(feature = "full")]
mod upgrade;
#[cfg(feature = "full")]
mod vector;
#[cfg(feature = "full")]
mod verbs;
#[cfg(feature = "full")]
mod version;
#[cfg(feature = "full")]
mod wait;
#[cfg(feature = "full")]
mod wording;

use std::process::ExitCode;
use std::time::Duration;

use tokio::runtime::Runtime;

#[cfg(not(feature = "full"))]
use alone::read;
#[cfg(feature = "full")]
use commands::{Cli, read};
use failure::Failure;
use format::complain;

/// The embedded server allocates and frees many small objects, at which mimalloc is faster than the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Timeout for requests that are in progress when the command ends.
const LAST_WORK: Duration = Duration::from_secs(2);

fn main() -> ExitCode {
    let work = read();
    let runtime = match Runtime::new() {
        Ok(runtime) => runtime,
        Err(error) => {
            complain(format!("error: cannot start the runtime: {error}"));
            return ExitCode::FAILURE;
        }
    };
    let done = runtime.block_on(work);
    // A request in a long computation cannot be interrupted; it is abandoned.
    runtime.shutdown_timeout(LAST_WORK);
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !matches!(failure, Failure::Unread) {
                let remedy = failure::missing_role(&failure.to_string()).map(|remedy| format!("; {remedy}"));
                complain(format!("error: {failure}{}", remedy.unwrap_or_default()));
            }
            ExitCode::from(failure.code())
        }
    }
}
