//! The Konfidence API and its console, for a cluster: `konfidence-api --help`.

use std::process::ExitCode;

use konfidence_api::Arguments;
use konfidence_controllers::usage;

/// The image links musl, whose allocator has one lock for all threads.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> ExitCode {
    usage::parse::<Arguments>().run().await
}
