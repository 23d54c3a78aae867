//! Command line of Konfidence: an embedded server for development, a demo, and the operations on promotions and upgrades.
//!
//! Each command has a file, except that `promotions` and `configs` have the operations of a kind together. Commands
//! on a cluster share `cluster`; all commands fail with a [`failure::Failure`], whose variants are the exit codes.
#![cfg_attr(
    not(feature = "full"),
    allow(dead_code, reason = "`impact` alone needs only some of what the commands share")
)]

#[cfg(not(feature = "full"))]
mod alone;
mod failure;
mod format;
#[cfg(feature = "full")]
#[path = "full.rs"]
mod full;
mod impact;
mod input;

use std::process::ExitCode;
use std::time::Duration;

use tokio::runtime::Runtime;

#[cfg(not(feature = "full"))]
use alone::read;
use failure::Failure;
use format::complain;
#[cfg(feature = "full")]
#[allow(clippy::wildcard_imports, reason = "its modules are those of the crate")]
use full::*;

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
