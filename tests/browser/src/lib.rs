//! What tests and benchmarks use the console with: Chromium, a client of the API, and Node.
//!
//! Every failure is a panic that says what was expected.

#![allow(clippy::expect_used, clippy::panic, clippy::missing_panics_doc, reason = "that is how a test fails")]

mod chromium;
mod client;
pub mod node;
mod process;

use std::time::Duration;

pub use chromium::Browser;
pub use client::{Api, Events, Reply};
pub use process::Process;
use tokio::time::{Instant, sleep};

/// Timeout for anything that is expected, generous for busy machines.
pub const TIMEOUT: Duration = Duration::from_mins(4);

/// Repeats `attempt` until it succeeds, and returns its result. Panics with its last error after [`TIMEOUT`].
pub async fn until<T>(mut attempt: impl AsyncFnMut() -> Result<T, String>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match attempt().await {
            Ok(result) => return result,
            Err(why) => assert!(Instant::now() < deadline, "{why}"),
        }
        sleep(Duration::from_millis(100)).await;
    }
}
