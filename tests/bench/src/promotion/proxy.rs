//! A proxy that counts requests and bytes. Nothing is timed through it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::Router;
use axum::body::{Body, Bytes};
use http::header::USER_AGENT;
use http::request::Parts;
use http::{Request, Response, StatusCode};
use http_body_util::BodyExt;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use wire::Call;

use crate::BenchResult;
use crate::client::Connection;
use crate::target::Address;

/// What has passed. Bytes are those of bodies, watch events included and leases not.
#[derive(Default)]
pub(crate) struct Traffic {
    /// All requests but those for leases.
    pub(crate) calls: Vec<Call>,
    /// The same as they were sent.
    pub(crate) requests: Vec<Request<Bytes>>,
    pub(crate) leases: Vec<Call>,
    pub(crate) agents: BTreeSet<String>,
    pub(crate) sent: usize,
    pub(crate) received: usize,
}

/// A proxy on a free port, which adds the credentials.
pub(crate) struct Proxy {
    pub(crate) url: String,
    kubeconfig: NamedTempFile,
    traffic: Arc<Mutex<Traffic>>,
    _server: JoinSet<std::io::Result<()>>,
}

impl Proxy {
    pub(crate) async fn start(address: &Address) -> BenchResult<Self> {
        let (listener, kubeconfig) = (TcpListener::bind("127.0.0.1:0").await?, NamedTempFile::new()?);
        let url = format!("http://{}", listener.local_addr()?);
        let config = json!({
            "clusters": [{"name": "proxy", "cluster": {"server": url}}], "users": [{"name": "proxy", "user": {}}],
            "contexts": [{"name": "proxy", "context": {"cluster": "proxy", "user": "proxy"}}], "current-context": "proxy",
        });
        std::fs::write(&kubeconfig, config.to_string())?;
        let traffic = Arc::<Mutex<Traffic>>::default();
        let (address, counted) = (address.clone(), traffic.clone());
        let router = Router::new().fallback(move |head: Parts, body: Bytes| async move {
            forward(&address, counted, Request::from_parts(head, body)).await.map_err(|_| StatusCode::BAD_GATEWAY)
        });
        let server = JoinSet::from_iter([axum::serve(listener, router).into_future()]);
        Ok(Self { url, kubeconfig, traffic, _server: server })
    }

    /// Returns the variable that leads the controllers here.
    pub(crate) fn variable(&self) -> (&str, &str) {
        ("KUBECONFIG", self.kubeconfig.path().to_str().unwrap_or_default())
    }

    /// Returns the traffic since the last call.
    pub(crate) fn take(&self) -> Traffic {
        std::mem::take(&mut lock(&self.traffic))
    }
}

fn lock(traffic: &Mutex<Traffic>) -> MutexGuard<'_, Traffic> {
    traffic.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn forward(to: &Address, traffic: Arc<Mutex<Traffic>>, request: Request<Bytes>) -> BenchResult<Response<Body>> {
    let call = Call::of(request.method(), request.uri(), Value::Null).ok_or("a request is for no resource")?;
    let is_lease = call.resource == "leases";
    {
        let mut traffic = lock(&traffic);
        traffic.agents.insert(request.headers().get(USER_AGENT).map_or(Ok(""), |agent| agent.to_str())?.into());
        if is_lease {
            traffic.leases.push(call);
        } else {
            traffic.calls.push(call);
            traffic.requests.push(request.clone());
            traffic.sent += request.body().len();
        }
    }
    let (head, body) = Connection::open(to).await?.forward(request).await?.into_parts();
    let body = body.map_frame(move |frame| {
        lock(&traffic).received += frame.data_ref().filter(|_| !is_lease).map_or(0, Bytes::len);
        frame
    });
    Ok(Response::from_parts(head, Body::new(body)))
}
