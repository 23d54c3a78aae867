//! Our servers, each in a process of its own that ends with its standard input.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, Bytes};
use http::header::CONTENT_TYPE;
use http::{Response, StatusCode};
use konfidence_apiserver::{ApiServer, persist};
use konfidence_sdk::clock::SystemClock;
use konfidence_sdk::store::engine::Options;
use tokio::net::TcpListener;

use crate::{BenchResult, failed};

/// Length of a response of the floor, about that of an object, in bytes.
const LENGTH: usize = 900;

/// Runs the embedded server, in memory or over a directory.
pub(crate) async fn embedded(directory: Option<&Path>) -> BenchResult {
    let broken = failed("the embedded server");
    let mut server = ApiServer::builder().our_kinds();
    if let Some(directory) = directory {
        let options = Options::new(Arc::new(SystemClock));
        server = server.engine(persist::open(directory, options).map_err(|error| broken(&error))?);
    }
    let server = server.build().map_err(|error| broken(&error))?;
    let listener = listen().await?;
    server.serve(listener, parent_ends()).await.map_err(|error| broken(&error))
}

/// Runs a server that reads a request, responds, and does nothing else.
pub(crate) async fn floor() -> BenchResult {
    async fn respond(body: Bytes) -> Response<Body> {
        let text = format!(r#"{{"metadata":{{"resourceVersion":"{}"}},"x":"{}"}}"#, body.len(), "x".repeat(LENGTH));
        let mut response = Response::new(Body::from(text));
        *response.status_mut() = StatusCode::OK;
        response.headers_mut().insert(CONTENT_TYPE, http::HeaderValue::from_static("application/json"));
        response
    }
    let listener = listen().await?;
    let served = axum::serve(listener, Router::new().fallback(respond)).with_graceful_shutdown(parent_ends());
    served.await.map_err(|error| failed("the floor")(&error))
}

/// Listens on a free port and prints the URL.
async fn listen() -> BenchResult<TcpListener> {
    let broken = failed("a listener");
    let listener = TcpListener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.map_err(|error| broken(&error))?;
    println!("http://{}", listener.local_addr().map_err(|error| broken(&error))?);
    Ok(listener)
}

/// Waits until the standard input is closed.
pub(crate) async fn parent_ends() {
    // The read ends when the process that measures does: it sends nothing.
    let _ = tokio::task::spawn_blocking(|| std::io::stdin().read_line(&mut String::new())).await;
}
