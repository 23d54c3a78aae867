//! The HTTP endpoints `/healthz`, `/readyz` and `/metrics`.

use std::collections::VecDeque;

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::serve::Listener;
use http::{StatusCode, header};
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use konfidence_kube::health;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use crate::metrics::Metrics;

/// Maximum number of open connections. Beyond it the oldest is closed, so that idle ones neither use up the file
/// descriptors nor keep a probe out.
const MAX_CONNECTIONS: usize = 128;

/// Returns the router of the endpoints.
fn router(health: health::Health, metrics: Metrics) -> Router {
    changing_router(watch::channel((health, metrics)).1)
}

/// Returns the router of a program that replaces its process, and with it the checks and the metrics.
pub(crate) fn changing_router(current: watch::Receiver<(health::Health, Metrics)>) -> Router {
    type Current = State<watch::Receiver<(health::Health, Metrics)>>;
    Router::new()
        .route("/healthz", get(async |State(current): Current| checked(current.borrow().0.is_alive())))
        .route("/readyz", get(async |State(current): Current| checked(current.borrow().0.is_ready())))
        .route("/metrics", get(async |State(current): Current| exposed(&current.borrow())))
        .with_state(current)
}

fn checked((passes, text): (bool, String)) -> (StatusCode, String) {
    (if passes { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }, text)
}

fn exposed((health, metrics): &(health::Health, Metrics)) -> Response {
    metrics.sample(health);
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    match metrics.text() {
        Ok(text) => ([(header::CONTENT_TYPE, kind)], text).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Serves the endpoints until the handle is dropped, which closes all connections: a client must not delay the exit.
pub(crate) fn serve(listener: TcpListener, health: health::Health, metrics: Metrics) -> AbortOnDropHandle<()> {
    serve_routes(listener, router(health, metrics))
}

/// Serves `routes` as [`serve`] serves the endpoints.
pub(crate) fn serve_routes(mut listener: TcpListener, routes: Router) -> AbortOnDropHandle<()> {
    let service = TowerToHyperService::new(routes);
    AbortOnDropHandle::new(tokio::spawn(async move {
        let mut open = VecDeque::<AbortOnDropHandle<_>>::new();
        loop {
            let (socket, _) = Listener::accept(&mut listener).await;
            open.retain(|connection| !connection.is_finished());
            if open.len() == MAX_CONNECTIONS {
                open.pop_front();
            }
            let connection = http1::Builder::new().serve_connection(TokioIo::new(socket), service.clone());
            open.push_back(AbortOnDropHandle::new(tokio::spawn(connection)));
        }
    }))
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use axum::body::Body;
    use http::Request;
    use tower::ServiceExt;

    use super::*;

    async fn ask(router: &Router, path: &str) -> (StatusCode, String) {
        let response = router.clone().oneshot(Request::get(path).body(Body::empty()).unwrap()).await.unwrap();
        let status = response.status();
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    #[tokio::test]
    async fn a_process_is_not_ready_before_its_first_check() {
        let router = router(health::Health::default(), Metrics::default());
        assert_eq!(ask(&router, "/readyz").await.0, StatusCode::SERVICE_UNAVAILABLE);
    }

    #[tokio::test]
    async fn readiness_lists_its_checks_and_fails_with_any() {
        let health = health::Health::default();
        let crds = health.latch("promotion/crds", "not looked at yet");
        health.gate("promotion/caches", || Ok(()));
        let router = router(health, Metrics::default());
        crds.set(Some("CRD stages.konfidence.cloud is not installed".into()));
        let (status, text) = ask(&router, "/readyz").await;
        assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(text, "[-] promotion/crds: CRD stages.konfidence.cloud is not installed\n[+] promotion/caches\n");
        crds.set(None);
        assert_eq!(ask(&router, "/readyz").await.0, StatusCode::OK);
    }

    #[tokio::test]
    async fn health_is_about_progress_and_not_about_readiness() {
        let health = health::Health::default();
        health.gate("promotion/crds", || Err("missing".into()));
        let stuck = Arc::new(Mutex::new(false));
        let state = stuck.clone();
        health.progress("promotion/queue", move || {
            if *state.lock().unwrap() { Err("a reconcile has been running for 700 s".into()) } else { Ok(()) }
        });
        let router = router(health, Metrics::default());
        assert_eq!(ask(&router, "/healthz").await, (StatusCode::OK, "[+] promotion/queue\n".into()));
        *stuck.lock().unwrap() = true;
        assert_eq!(ask(&router, "/healthz").await.0, StatusCode::SERVICE_UNAVAILABLE);
    }

    #[tokio::test]
    async fn metrics_are_served_as_openmetrics() {
        let (status, text) = ask(&router(health::Health::default(), Metrics::default()), "/metrics").await;
        assert_eq!(status, StatusCode::OK);
        assert!(text.ends_with("# EOF\n"));
    }
}
