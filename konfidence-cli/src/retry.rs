//! Repetition of reads that a busy server asks to send again later.
//!
//! A controller has a queue that backs off, but a command has only this one chance. Writes are sent once, as by every
//! client of Konfidence.

use std::time::Duration;

use http::header::RETRY_AFTER;
use http::{Method, Request, Response, StatusCode};
use kube::Client;
use kube::client::Body;

/// Maximum number of repetitions of one request, as in client-go.
const MAX_REPETITIONS: usize = 10;

/// Maximum of all waits for one request. It is below the store's timeout of a read, so that the error is the server's.
const MAX_WAIT: Duration = Duration::from_secs(25);

/// Wait after a 429 that names none in seconds.
const DEFAULT_WAIT: Duration = Duration::from_secs(1);

/// Returns a client that sends by `client`, and repeats reads.
pub(crate) fn reads(client: Client) -> Client {
    let namespace = client.default_namespace().to_owned();
    Client::new(tower::service_fn(move |request| send(client.clone(), request)), namespace)
}

async fn send(client: Client, request: Request<Body>) -> kube::Result<Response<Body>> {
    let (head, body) = request.into_parts();
    // The review that returns the caller's name is sent as POST, but stores nothing.
    let is_read = head.method == Method::GET || head.uri.path().ends_with("/selfsubjectreviews");
    let mut left = MAX_WAIT;
    for _ in 0..MAX_REPETITIONS {
        let Some(copy) = body.try_clone().filter(|_| is_read) else { break };
        let response = client.send(Request::from_parts(head.clone(), copy)).await?;
        let Some(wait) = requested_wait(&response).filter(|wait| *wait <= left) else { return Ok(response) };
        drop(response);
        left = left.saturating_sub(wait);
        tokio::time::sleep(wait).await;
    }
    client.send(Request::from_parts(head, body)).await
}

fn requested_wait(response: &Response<Body>) -> Option<Duration> {
    let seconds = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    match response.status() {
        StatusCode::TOO_MANY_REQUESTS => Some(seconds.map_or(DEFAULT_WAIT, Duration::from_secs)),
        status => seconds.filter(|_| status.is_server_error()).map(Duration::from_secs),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tokio::time::Instant;

    use super::*;

    /// Sends a request to a server that refuses `times` requests. Returns the last status, the number of requests, and
    /// the seconds that passed.
    async fn outcome(line: &str, status: u16, retry_after: &'static str, times: usize) -> (u16, usize, u64) {
        let (requests, began) = (Arc::new(AtomicUsize::new(0)), Instant::now());
        let counted = requests.clone();
        let server = tower::service_fn(move |_: Request<Body>| {
            let status = if counted.fetch_add(1, Ordering::Relaxed) < times { status } else { 200 };
            std::future::ready(Response::builder().status(status).header(RETRY_AFTER, retry_after).body(Body::empty()))
        });
        let (method, path) = line.split_once(' ').unwrap();
        let request = Request::builder().method(method).uri(path).body(Body::from(Vec::new())).unwrap();
        let response = reads(Client::new(server, "bakery")).send(request).await.unwrap();
        (response.status().as_u16(), requests.load(Ordering::Relaxed), began.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn reads_follow_retry_after_within_limits() {
        assert_eq!(outcome("GET /a", 429, "3", 2).await, (200, 3, 6));
        assert_eq!(outcome("GET /a", 429, "", 1).await, (200, 2, 1));
        assert_eq!(outcome("GET /a", 503, "2", 1).await, (200, 2, 2));
        assert_eq!(outcome("POST /v1/selfsubjectreviews?", 429, "1", 1).await, (200, 2, 1));
        assert_eq!(outcome("GET /a", 429, "0", 99).await, (429, 11, 0));
        assert_eq!(outcome("GET /a", 429, "10", 99).await, (429, 3, 20));
        assert_eq!(outcome("GET /a", 429, "3600", 1).await, (429, 1, 0));
        assert_eq!(outcome("GET /a", 503, "", 1).await, (503, 1, 0));
        assert_eq!(outcome("PATCH /a", 429, "1", 1).await, (429, 1, 0));
    }
}
