//! The watches of an observed cluster whose API server is busy.

#![allow(clippy::unwrap_used, reason = "clippy knows tests by their attribute only")]

use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::{Body, Bytes};
use http::{Request, Response};
use konfidence_controllers::domains::WatchedClusters;
use konfidence_sdk::git::Clusters;
use serde_json::json;
use tokio::time::{Instant, sleep};

/// Returns the seconds at which pods are listed and watched within 150, if all but lists get a 429 for `busy` seconds.
async fn requests_for_pods(busy: u64) -> Vec<(&'static str, u64)> {
    let began = Instant::now();
    let requests = Arc::new(Mutex::new(Vec::new()));
    let noted = requests.clone();
    let server = tower::service_fn(move |request: Request<kube::client::Body>| {
        let (uri, second) = (request.uri().to_string(), began.elapsed().as_secs());
        let is_watch = uri.contains("watch=true");
        if uri.contains("/pods") {
            noted.lock().unwrap().push((if is_watch { "watch" } else { "list" }, second));
        }
        let response = if uri.contains("limit=") && !is_watch {
            Response::builder().body(json!({"metadata": {"resourceVersion": "1"}, "items": []}).to_string().into())
        } else if second < busy {
            Response::builder().status(429).header("retry-after", "8").body("Too many requests".into())
        } else if is_watch {
            Response::builder().body(Body::from_stream(futures::stream::pending::<Result<Bytes, Infallible>>()))
        } else {
            Response::builder().body(json!({"versions": ["v1"], "serverAddressByClientCIDRs": []}).to_string().into())
        };
        std::future::ready(response)
    });
    let clusters = WatchedClusters::default();
    clusters.connect(kube::Client::new(server, "default"));
    clusters.watch(None);
    sleep(Duration::from_secs(150)).await;
    requests.lock().unwrap().clone()
}

/// A cluster that was lost is listed again.
#[tokio::test(start_paused = true)]
async fn v119_a_busy_server_is_lost_only_after_100_seconds() {
    let requests = requests_for_pods(30).await;
    assert_eq!(requests[..6], [("list", 0), ("watch", 0), ("watch", 8), ("watch", 16), ("watch", 24), ("watch", 32)]);
    assert!(requests[6..].iter().all(|(verb, _)| *verb == "watch"), "{requests:?}");
    assert!(requests_for_pods(1000).await.contains(&("list", 101)));
}
