//! A proxy between the controllers and the API server, which stops them after one chosen write.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::response::Response;
use http::request::Parts;
use http::{Method, Request};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

/// The `nth` successful write of `resource` that contains `text`.
#[derive(Clone, Copy)]
pub(crate) struct After {
    pub(crate) resource: &'static str,
    pub(crate) text: &'static str,
    pub(crate) nth: usize,
}

enum Wire {
    Open,
    Armed(After, oneshot::Sender<()>),
    /// No request passes any more.
    Tripped,
}

pub(crate) struct Tripwire {
    /// The kubeconfig that leads here.
    pub(crate) kubeconfig: PathBuf,
    wire: Arc<Mutex<Wire>>,
}

impl Tripwire {
    /// Starts it, with the address and the credentials of the kubeconfig `upstream`.
    pub(crate) async fn before(upstream: &Path, folder: &Path) -> Self {
        let upstream = Kubeconfig::read_from(upstream).unwrap();
        let config = Config::from_custom_kubeconfig(upstream, &KubeConfigOptions::default()).await.unwrap();
        let (listener, wire) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), Arc::new(Mutex::new(Wire::Open)));
        let kubeconfig = folder.join("tripwire");
        let server = format!("http://{}", listener.local_addr().unwrap());
        let clusters = json!([{"name": "it", "cluster": {"server": server}}]);
        let contexts = json!([{"name": "it", "context": {"cluster": "it"}}]);
        let text = json!({"current-context": "it", "clusters": clusters, "contexts": contexts}).to_string();
        fs::write(&kubeconfig, text).unwrap();
        let client = konfidence_kube::client::connect(config).unwrap();
        let router = axum::Router::new().fallback(forward).with_state((wire.clone(), client));
        tokio::spawn(axum::serve(listener, router).into_future());
        Self { kubeconfig, wire }
    }

    /// Lets that write reach the server, and withholds its response. The result completes then.
    pub(crate) fn arm(&self, after: After) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        *self.wire.lock().unwrap() = Wire::Armed(after, sender);
        receiver
    }

    pub(crate) fn reset(&self) {
        *self.wire.lock().unwrap() = Wire::Open;
    }
}

impl Wire {
    fn note_write(&mut self, path: &str, body: &str) {
        let Self::Armed(after, _) = self else { return };
        after.nth -= usize::from(path.contains(after.resource) && body.contains(after.text));
        if after.nth == 0
            && let Self::Armed(_, tripped) = std::mem::replace(self, Self::Tripped)
        {
            tripped.send(()).unwrap();
        }
    }
}

async fn forward(State((wire, upstream)): State<(Arc<Mutex<Wire>>, Client)>, mut head: Parts, body: Bytes) -> Response {
    let pass = async || {
        if matches!(*wire.lock().unwrap(), Wire::Tripped) {
            std::future::pending::<()>().await;
        }
    };
    pass().await;
    head.headers.remove(http::header::HOST);
    let (is_write, path) = (head.method != Method::GET, head.uri.path().to_owned());
    let response = upstream.send(Request::from_parts(head, body.clone().into())).await.unwrap();
    if is_write && response.status().is_success() {
        wire.lock().unwrap().note_write(&path, &String::from_utf8_lossy(&body));
    }
    pass().await;
    response.map(Body::new)
}
