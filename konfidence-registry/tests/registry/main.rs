//! The client and the cryptography, against servers on loopback and the real programs.
#![allow(clippy::unwrap_used, clippy::panic)]

mod client;
#[cfg(feature = "cloud-identity")]
mod cloud;
mod outgoing;
mod quirks;
mod real;
mod signing;

use axum::Router;
use konfidence_registry::{HttpRegistry, Settings};
use konfidence_sdk::registry::{Access, Location, Logins};
use tokio::net::TcpListener;

/// Serves `router` until the test ends, and returns `127.0.0.1:PORT`.
async fn serve(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move { axum::serve(listener, router).await });
    host
}

/// Returns the settings of a client that never waits for its turn.
fn unlimited() -> Settings {
    let mut settings = Settings::default();
    settings.qps = 100_000.try_into().unwrap();
    settings
}

fn client() -> HttpRegistry {
    HttpRegistry::new(unlimited())
}

fn at(reference: &str, access: &Access) -> Location {
    access.location(&reference.parse().unwrap())
}
