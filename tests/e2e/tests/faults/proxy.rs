//! The HTTP proxy between one process and the API server: a [`Wire`] on a port, which can also cut watches.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::response::Response;
use e2e::{Call, Wire};
use futures::{StreamExt, TryStreamExt, stream};
use http::header::{HOST, USER_AGENT};
use kube::Client;
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio_util::sync::{CancellationToken, DropGuard};

#[derive(Default)]
pub(crate) struct Proxy {
    pub(crate) wire: Arc<Wire>,
    /// Breaks the connections of all open watches.
    pub(crate) cut: Arc<Notify>,
    /// Number of watches that were cut.
    pub(crate) broken: AtomicUsize,
    /// Number of watches that the server ended with 410.
    pub(crate) expired: AtomicUsize,
    /// Each request with the status of its answer, once there is one.
    requests: Mutex<Vec<(Call, Option<u16>)>>,
}

impl Proxy {
    /// Serves until the guard is dropped, and returns its URL.
    pub(crate) async fn serve(self: &Arc<Self>, upstream: &Client) -> (String, DropGuard) {
        let (listener, stop) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), CancellationToken::new());
        let url = format!("http://{}", listener.local_addr().unwrap());
        // In a task of its own, a request still reaches the server when its sender has died.
        let router = axum::Router::new().fallback(|state: State<(Arc<Self>, Client)>, request: Request| async {
            tokio::spawn(forward(state, request)).await.unwrap_or_default()
        });
        let server = axum::serve(listener, router.with_state((self.clone(), self.wire.client(upstream))));
        tokio::spawn(server.with_graceful_shutdown(stop.clone().cancelled_owned()).into_future());
        (url, stop.drop_guard())
    }

    /// Returns the statuses of the selected requests.
    pub(crate) fn answers(&self, selects: impl Fn(&Call) -> bool) -> Vec<Option<u16>> {
        self.requests.lock().unwrap().iter().filter(|(call, _)| selects(call)).map(|(_, status)| *status).collect()
    }

    /// Returns the number of write requests, except for leases and events.
    pub(crate) fn writes(&self) -> usize {
        self.answers(|call| call.writes() && !["leases", "events"].contains(&&*call.resource)).len()
    }
}

async fn forward(State((proxy, upstream)): State<(Arc<Proxy>, Client)>, request: Request) -> Response {
    let (mut head, body) = request.into_parts();
    head.headers.remove(HOST);
    let agent = format!("konfidence-{}/{} ", crate::process::NAME, env!("CARGO_PKG_VERSION"));
    assert!(head.headers.remove(USER_AGENT).unwrap().as_bytes().starts_with(agent.as_bytes()));
    let Ok(body) = to_bytes(body, usize::MAX).await else { return Response::default() };
    let call = Call::of(&head.method, &head.uri, Value::Null).unwrap();
    let index = {
        let mut requests = proxy.requests.lock().unwrap();
        requests.push((call.clone(), None));
        requests.len() - 1
    };
    let cut = proxy.cut.clone().notified_owned();
    let Ok(answer) = upstream.send(Request::from_parts(head, body.into())).await else { return Response::default() };
    proxy.requests.lock().unwrap()[index].1 = Some(answer.status().as_u16());
    if call.verb != "watch" {
        return answer.map(Body::new);
    }
    answer.map(|body| {
        let counts = proxy.clone();
        let events = Body::new(body).into_data_stream().inspect_ok(move |chunk| {
            counts.expired.fetch_add(String::from_utf8_lossy(chunk).matches(r#""code":410"#).count(), SeqCst);
        });
        let mut events = Box::pin(events.take_until(Box::pin(cut)));
        Body::from_stream(stream::poll_fn(move |context| {
            events.poll_next_unpin(context).map(|next| {
                next.or_else(|| {
                    events.take_result()?;
                    proxy.broken.fetch_add(1, SeqCst);
                    Some(Err(axum::Error::new("cut")))
                })
            })
        }))
    })
}
