//! The client that controllers and tools share.

mod bearer;
mod plugin;

use std::env::consts::{ARCH, OS};
use std::panic::{self, AssertUnwindSafe};
use std::time::Duration;

use http::HeaderValue;
use http::header::USER_AGENT;
use kube::client::{AuthError, ClientBuilder};
use kube::{Client, Config};

use tower::util::MapFutureLayer;

use crate::within;

/// Timeout for the head of any response, above the server's own of a minute. kube has none, so one lost request would
/// block a watch for ever.
const HEAD_TIMEOUT: Duration = Duration::from_secs(70);

/// Returns a client that sends every request once, with a generic name: see [`connect_as`].
///
/// # Errors
/// Those of building the TLS and authentication layers.
pub fn connect(config: Config) -> Result<Client, kube::Error> {
    connect_as("client", config)
}

/// Returns a client for `config` that sends every request once and calls itself `konfidence-<program>`.
///
/// Name, version and platform form the `User-Agent` that audit logs show, unless `config` already has one.
///
/// By default kube repeats any request after 429, 503 or 504, up to fifteen times and for minutes. After a 504 a write
/// may have happened: the repetition would conflict with it, and the transition would be attributed to another writer
/// (P47). Also, a key that waits inside a write is out of reach of the queue's back-off and wake-ups.
///
/// A `tokenFile` is read again every minute and after a 401, and takes precedence over `token`. An exec plugin runs once
/// in this call, which blocks until it ends, and again when its token expires or is refused.
///
/// [`crate::access`] finds the configuration of a cluster.
///
/// # Errors
/// Those of building the TLS and authentication layers.
pub fn connect_as(program: &str, mut config: Config) -> Result<Client, kube::Error> {
    config.default_retry = false;
    let agent = format!("konfidence-{program}/{} ({OS}/{ARCH})", env!("CARGO_PKG_VERSION"));
    if let (true, Ok(agent)) = (config.headers.iter().all(|(name, _)| name != USER_AGENT), HeaderValue::try_from(agent))
    {
        config.headers.push((USER_AGENT, agent));
    }
    if config.auth_info.auth_provider.is_none() {
        let taken = bearer::take_over(&mut config.auth_info).map_err(kube::Error::Auth)?;
        let client = build(config)?;
        let client = match taken.bearer {
            Some(bearer) => bearer.authorize(client),
            None => client,
        };
        return Ok(client.with_valid_until(taken.valid_until));
    }
    // kube runs the provider's command here, and panics if its token is not valid in a header.
    let hook = panic::take_hook();
    panic::set_hook(Box::new(|_| {}));
    let built = panic::catch_unwind(AssertUnwindSafe(|| build(config)));
    panic::set_hook(hook);
    let unsendable = "the token of the plugin has characters that cannot be sent in a header";
    built.map_err(|_| kube::Error::Auth(AuthError::AuthExec(unsendable.into())))?
}

fn build(config: Config) -> Result<Client, kube::Error> {
    let in_time = |response| async { within(HEAD_TIMEOUT, response).await? };
    Ok(ClientBuilder::try_from(config)?.with_layer(&MapFutureLayer::new(in_time)).build())
}
