//! Faults of real processes on a real API server; `tests/README.md` describes them.
//!
//! A test is a series of scenarios on a server of its own. Tests mostly wait, so they run side by side. With
//! `KONFIDENCE_FAULTS=full`, which `cargo xtask faults` sets, the scenarios have their full sizes.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "clippy knows tests by their attribute only"
)]

mod history;
mod outages;
mod process;
mod proxy;
mod stored;
mod world;

use std::env;
use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};
use world::World;

fn trial(name: &str, flags: &'static [&str], scenarios: impl AsyncFnOnce(&World) + Send + 'static) -> Trial {
    Trial::test(name, move || {
        if real_apiserver::is_available() {
            runtime().block_on(async { Box::pin(scenarios(&Box::pin(World::start(flags)).await)).await });
        }
        Ok(())
    })
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}

fn main() -> ExitCode {
    if env::args().next().as_deref() == Some(process::NAME) {
        return process::act_as_controllers();
    }
    let is_full = env::var("KONFIDENCE_FAULTS").as_deref() == Ok("full");
    let (kills, seconds, restores) = if is_full { (200, 60, 6) } else { (12, 8, 2) };
    let trials = vec![
        trial("paused_leaders_and_wrong_clocks", &[], async move |world| {
            for minutes in [0, 10].into_iter().chain(is_full.then_some(-10)) {
                outages::pause(world, minutes).await;
            }
        }),
        trial("kills_and_a_restart_of_the_server", &[], async move |world| {
            outages::kills(world, kills).await;
            outages::restart(world).await;
        }),
        // The watch cache would hide a compaction from clients.
        trial("compaction_cut_watches_and_errors", &["--watch-cache=false"], async move |world| {
            outages::compaction(world).await;
            outages::cuts(world, seconds).await;
            outages::errors(world, seconds).await;
        }),
        trial("other_versions_restores_and_forgeries", &[], async move |world| {
            stored::other_versions(world).await;
            for (number, order) in stored::ORDERS[..restores].iter().enumerate() {
                stored::restore(world, order, number % 2 == 0).await;
            }
            stored::forgeries(world).await;
        }),
    ];
    let mut arguments = Arguments::from_args();
    arguments.test_threads = arguments.test_threads.or(Some(trials.len()));
    libtest_mimic::run(&arguments, trials).exit_code()
}
