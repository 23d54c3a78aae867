//! The binary as a server, and requests to it.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use futures::AsyncBufRead;
use http::Request;
use hyper_util::client::legacy;
use hyper_util::rt::TokioExecutor;
use kube::{Client, Error};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use crate::support::{DEADLINE, konfidence};

/// `konfidence dev` over a data directory.
pub(crate) struct Server {
    child: Child,
    api: Api,
}

/// Requests to one run of the server.
#[derive(Clone)]
pub(crate) struct Api {
    client: Client,
    /// `http://127.0.0.1:4711`.
    url: String,
}

/// Result of a request.
pub(crate) enum Response {
    Ok(Value),
    /// The server refused it.
    Refused(u16, String),
    /// The connection broke, so that the result is unknown.
    Unknown,
}

impl Server {
    /// Starts the process without waiting for it to be ready.
    pub(crate) fn spawn(folder: &Path) -> Self {
        let mut command = Command::from(konfidence());
        command.args(["dev", "--listen", "127.0.0.1:0", "--data-dir"]).arg(folder.join("data"));
        // The history expects no writes but its own, and delivery would report on its Stages.
        command.arg("--domains=promotion,landscape,upgrade");
        command.stdout(Stdio::piped()).kill_on_drop(true);
        // Without TLS: loading certificates takes long, and there is a client for each of two hundred servers.
        let client = Client::new(legacy::Client::builder(TokioExecutor::new()).build_http(), "default");
        Self { child: command.spawn().expect("it starts"), api: Api { client, url: String::new() } }
    }

    /// Starts it and waits until it is ready.
    pub(crate) async fn start(folder: &Path) -> Self {
        let mut server = Self::spawn(folder);
        let mut lines = BufReader::new(server.child.stdout.take().expect("piped")).lines();
        let line = tokio::time::timeout(DEADLINE, lines.next_line()).await.expect("it is ready in time");
        let line = line.expect("text").expect("it restarts");
        line.strip_prefix("ready: ").expect("the ready line").clone_into(&mut server.api.url);
        server
    }

    pub(crate) fn api(&self) -> Api {
        self.api.clone()
    }

    pub(crate) async fn kill(mut self) {
        self.child.kill().await.expect("SIGKILL");
    }

    pub(crate) async fn kill_after(self, delay: Duration) {
        tokio::time::sleep(delay).await;
        self.kill().await;
    }
}

impl Api {
    pub(crate) async fn send(&self, method: &str, path: &str, body: Option<&Value>) -> Response {
        let content = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let bytes = body.map(|body| body.to_string().into_bytes()).unwrap_or_default();
        let request = Request::builder().method(method).uri(self.url.clone() + path).header("content-type", content);
        match self.client.request::<Value>(request.body(bytes).expect("a request")).await {
            Ok(value) => Response::Ok(value),
            Err(Error::Api(status)) => Response::Refused(status.code, status.message.clone()),
            Err(_) => Response::Unknown,
        }
    }

    /// Opens a watch.
    pub(crate) async fn watch(&self, path: &str) -> Option<impl AsyncBufRead + use<>> {
        let request = Request::get(self.url.clone() + path).body(Vec::new()).expect("a request");
        self.client.request_stream(request).await.ok()
    }

    /// Reads an object; asserts that the server responds.
    pub(crate) async fn get(&self, path: &str) -> Option<Value> {
        match self.send("GET", path, None).await {
            Response::Ok(value) => Some(value),
            Response::Refused(404, _) => None,
            Response::Refused(code, message) => panic!("GET {path}: {code} {message}"),
            Response::Unknown => panic!("GET {path}: no response"),
        }
    }
}
