//! A client of the API that validates every answer against the OpenAPI document (W12).

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use jsonschema::Validator;
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use tokio::time::timeout;

use crate::{TIMEOUT, until};

const BASE: &str = "/konfidence/v1";

/// A client of one server, with the headers of one user. Clones share connections.
#[derive(Clone)]
pub struct Api {
    origin: String,
    headers: Vec<(String, String)>,
    client: Client<HttpConnector, Full<Bytes>>,
    document: Arc<OnceCell<Value>>,
    /// By the text of their schema.
    validators: Arc<Mutex<HashMap<String, Validator>>>,
}

/// An answer.
#[derive(Debug)]
pub struct Reply {
    /// Its status.
    pub status: u16,
    /// Its headers.
    pub headers: HeaderMap,
    /// Its body as it was sent.
    pub body: Bytes,
}

impl Reply {
    /// Returns its body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Returns its body as JSON; null if it is none.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// Returns the body of a success.
    #[track_caller]
    pub fn ok(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.text());
        self.json()
    }

    /// Returns the status and the `code` of a problem, such as `412 changed`; `200` for a success.
    pub fn outcome(&self) -> String {
        format!("{} {}", self.status, self.json()["code"].as_str().unwrap_or_default()).trim().to_owned()
    }

    /// Returns a header; empty if it is absent.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }
}

/// An open stream of events.
#[derive(Debug)]
pub struct Events(Incoming);

impl Events {
    /// Waits for the next piece of the stream. Returns `None` at its end.
    pub async fn next(&mut self) -> Option<String> {
        let frame = timeout(TIMEOUT, self.0.frame()).await.expect("an event")?.ok()?;
        Some(String::from_utf8_lossy(&frame.into_data().ok()?).into_owned())
    }
}

impl Api {
    /// Returns a client of the server at `origin`, such as `http://127.0.0.1:7410`.
    pub fn new(origin: &str) -> Self {
        let (client, (headers, document, validators)) =
            (Client::builder(TokioExecutor::new()).build_http(), Default::default());
        Self { origin: origin.to_owned(), headers, client, document, validators }
    }

    /// Returns the server's origin.
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// Returns a client that also sends this header.
    #[must_use]
    pub fn with(&self, name: &str, value: &str) -> Self {
        let mut api = self.clone();
        api.headers.retain(|(other, _)| other != name);
        api.headers.push((name.to_owned(), value.to_owned()));
        api
    }

    async fn open(&self, method: &str, target: &str, body: String) -> Response<Incoming> {
        let mut request = Request::builder().method(method).uri(format!("{}{target}", self.origin));
        for (name, value) in &self.headers {
            request = request.header(name, value.as_bytes());
        }
        let response = timeout(TIMEOUT, self.client.request(request.body(body.into()).expect("a request"))).await;
        response.expect("an answer in time").unwrap_or_else(|error| panic!("{method} {target}: {error:?}"))
    }

    /// Sends a request for any path, and does not validate the answer.
    pub async fn send(&self, method: &str, target: &str, body: impl Into<String>) -> Reply {
        let (head, body) = self.open(method, target, body.into()).await.into_parts();
        Reply {
            status: head.status.as_u16(),
            headers: head.headers,
            body: body.collect().await.expect("a body").to_bytes(),
        }
    }

    /// Reads a route.
    pub async fn get(&self, route: &str) -> Reply {
        self.checked("get", route, self.send("GET", &format!("{BASE}{route}"), "").await).await
    }

    /// Reads a route until the value at the JSON `pointer` is `expected`, and returns the body.
    pub async fn until(&self, route: &str, pointer: &str, expected: impl Into<Value>) -> Value {
        let expected = expected.into();
        until(async || {
            let body = self.get(route).await.json();
            if body.pointer(pointer) == Some(&expected) {
                Ok(body)
            } else {
                Err(format!("{route}: {pointer} is not {expected} in {body:#}"))
            }
        })
        .await
    }

    /// Sends an action, with `If-Match` unless `etag` is empty.
    pub async fn post(&self, route: &str, etag: &str, body: Value) -> Reply {
        let api = self.with("content-type", "application/json");
        let api = if etag.is_empty() { api } else { api.with("if-match", etag) };
        self.checked("post", route, api.send("POST", &format!("{BASE}{route}"), body.to_string()).await).await
    }

    /// Opens the stream of events, or returns the status that refuses it.
    pub async fn events(&self, query: &str) -> Result<Events, u16> {
        let response = self.open("GET", &format!("{BASE}/events{query}"), String::new()).await;
        if response.status() == 200 { Ok(Events(response.into_body())) } else { Err(response.status().as_u16()) }
    }

    async fn checked(&self, method: &str, route: &str, reply: Reply) -> Reply {
        let read = async || {
            let reply = self.send("GET", &format!("{BASE}/openapi.json"), "").await;
            if reply.status == 200 { Ok(reply.json()) } else { Err(reply) }
        };
        let document = match self.document.get_or_try_init(read).await {
            Ok(document) => document,
            Err(refusal) => {
                assert_eq!(reply.status, refusal.status, "a client that may not read the document is refused");
                return reply;
            }
        };
        let segments: Vec<_> = route.split('?').next().unwrap_or_default().split('/').collect();
        let fits = |pattern: &str| {
            pattern.split('/').count() == segments.len()
                && pattern.split('/').zip(&segments).all(|(it, segment)| it.starts_with('{') || it == *segment)
        };
        let mut paths = document["paths"].as_object().into_iter().flatten();
        let operation = paths.find_map(|(pattern, path)| path.get(method).filter(|_| fits(pattern)));
        let responses = &operation.unwrap_or(&document["paths"]["/me"]["get"])["responses"];
        let response =
            if reply.status == 200 && operation.is_some() { &responses["200"] } else { &responses["default"] };
        let schema = &response["content"][reply.header("content-type")]["schema"];
        assert!(!schema.is_null(), "{method} {route}: the document has no such response: {reply:?}");

        let (mut validators, body) = (self.validators.lock().expect("no other test has failed"), reply.json());
        let validator = validators.entry(schema.to_string()).or_insert_with(|| {
            let schema = json!({"allOf": [schema], "components": document["components"]});
            jsonschema::draft202012::new(&schema).unwrap_or_else(|error| panic!("{route}: invalid schema: {error}"))
        });
        let errors: Vec<_> = validator.iter_errors(&body).map(|it| format!("{}: {it}", it.instance_path())).collect();
        drop(validators);
        assert!(errors.is_empty(), "{method} {route} differs from the OpenAPI document: {errors:#?}");
        reply
    }
}
