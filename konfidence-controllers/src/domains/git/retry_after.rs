//! Reads that wait for a busy API server (V119).
//!
//! A server answers 429 while it fills its cache of a kind, as after each restart. kube's errors lack the header
//! `Retry-After`, and its own retries cannot be added to a client that exists already.

use std::time::Duration;

use http::header::RETRY_AFTER;
use http::{Request, Response, StatusCode};
use kube::Client;
use kube::client::Body;
use tokio::time::{Instant, sleep};

/// Maximum time for which a request is repeated. A watch sees no failing pod meanwhile.
const MAX_WAIT: Duration = Duration::from_secs(100);

/// Returns a client for requests without a body, which repeats each one after a 429 when the server asks for it.
pub(super) fn obeying(client: &Client) -> Client {
    let client = client.clone();
    Client::new(tower::service_fn(move |request| send(client.clone(), request)), "default")
}

async fn send(client: Client, request: Request<Body>) -> Result<Response<Body>, kube::Error> {
    let (head, _) = request.into_parts();
    let began = Instant::now();
    loop {
        let response = client.send(Request::from_parts(head.clone(), Body::empty())).await?;
        let seconds = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse::<u32>().ok());
        let pause = Duration::from_secs(seconds.unwrap_or(1).max(1).into());
        if response.status() != StatusCode::TOO_MANY_REQUESTS || began.elapsed() + pause > MAX_WAIT {
            return Ok(response);
        }
        drop(response);
        sleep(pause).await;
    }
}
