//! Durability of `konfidence dev --data-dir`: killed at any moment, it restarts with every write that it acknowledged. A
//! write that it did not acknowledge is stored completely or not at all.
//!
//! Writers, each with objects of its own, write until the server is killed. The responses are their history; after the
//! restart every object must be as in the history, or as the one write without a response would have made it.

#![allow(clippy::expect_used, clippy::panic, reason = "what fails in a helper fails its test")]

mod churn;
mod history;
mod server;
mod watcher;
mod writer;

use std::time::Duration;

use konfidence_sdk_core::store::engine::seeded;
use tokio::sync::watch;
use tokio::time::timeout;

use history::Facts;
use server::Server;

/// Number of servers that run concurrently, each with a data directory and writers of its own.
const RUNS: u64 = 4;
/// Number of concurrent writers of each server.
const WRITERS: u64 = 5;
/// Maximum number of acknowledged writes before a kill.
const MAX_ACKNOWLEDGED: u64 = 24;
/// Maximum time from the last of these to the kill, in microseconds, so that it hits any part of the next writes.
const MAX_DELAY: u64 = 20_000;
/// Number of kills under load for each one during a start.
const KILLS_PER_EARLY_KILL: u64 = 8;

/// Returns the number of kills of each server under load. `cargo xtask faults` asks for the full size.
fn kills() -> u64 {
    if std::env::var("KONFIDENCE_FAULTS").as_deref() == Ok("full") { 50 } else { 9 }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kills_under_load_lose_no_acknowledged_write() {
    let runs: Vec<_> = (0..RUNS).map(|seed| tokio::spawn(run(seed))).collect();
    let mut acknowledged = 0;
    for run in runs {
        acknowledged += run.await.expect("every history holds");
    }
    // A run with few writes proves nothing.
    assert!(acknowledged > RUNS * kills() * MAX_ACKNOWLEDGED / 4, "{acknowledged} acknowledged writes");
    println!("{} kills, {acknowledged} acknowledged writes", RUNS * kills());
}

/// Kills one server repeatedly; returns the number of acknowledged writes.
async fn run(seed: u64) -> u64 {
    let folder = crate::support::folder();
    let mut chance = seeded(seed);
    let mut writers: Vec<writer::Writer> = (0..WRITERS).map(writer::Writer::new).collect();
    let mut churn = churn::Churn::default();
    let mut facts = Facts::default();
    for kill in 0..kills() {
        if kill % KILLS_PER_EARLY_KILL == 0 {
            Server::spawn(&folder).kill_after(Duration::from_micros(chance() % 400_000)).await;
        }
        let server = Server::start(&folder).await;
        let api = server.api();
        if kill == 0 {
            writer::prepare(&api).await;
        }
        facts.check(&api, &mut writers, kill).await;
        churn.check(&api, kill).await;
        let watcher = watcher::Watcher::start(&api, &facts);
        let progress = watch::Sender::new(0);
        let running: Vec<_> =
            writers.drain(..).map(|writer| tokio::spawn(writer.run(api.clone(), chance(), progress.clone()))).collect();
        let churning = tokio::spawn(churn.run(api));
        let enough = 1 + chance() % MAX_ACKNOWLEDGED;
        let mut progress = progress.subscribe();
        let reached =
            timeout(crate::support::DEADLINE, progress.wait_for(|acknowledged| *acknowledged >= enough)).await.is_ok();
        assert!(reached, "kill {kill}: the server does not respond");
        tokio::time::sleep(Duration::from_micros(chance() % MAX_DELAY)).await;
        server.kill().await;
        for writer in running {
            writers.push(writer.await.expect("no assertion of a writer fails"));
        }
        churn = churning.await.expect("no assertion of the churn fails");
        facts.seen(watcher.end().await);
    }
    let server = Server::start(&folder).await;
    facts.check(&server.api(), &mut writers, kills()).await;
    churn.check(&server.api(), kills()).await;
    server.kill().await;
    writers.iter().map(|writer| writer.acknowledged).sum()
}
