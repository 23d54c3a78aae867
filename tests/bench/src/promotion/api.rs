//! Flows, and untyped requests for their objects.

use std::time::Duration;

use http_body_util::BodyExt;
use hyper::body::{Bytes, Incoming};
use serde_json::{Value, json};

use crate::BenchResult;
use crate::client::{Connection, field, version};
use crate::target::Address;

pub(super) const API_VERSION: &str = "konfidence.cloud/v1alpha1";
pub(super) const TEMPLATES: &str = "vectortemplates";
pub(super) const CONFIGS: &str = "vectorpromotionconfigs";
pub(super) const STAGES: &str = "stages";
pub(super) const PROMOTIONS: &str = "vectorpromotions";
pub(super) const EVENTS: &str = "events";
/// The kinds of a flow, owners before what they own.
pub(super) const KINDS: [&str; 4] = [TEMPLATES, CONFIGS, STAGES, PROMOTIONS];

/// Timeout for anything that the benchmark waits for.
pub(super) const TIMEOUT: Duration = Duration::from_mins(2);

/// A template, a Stage and the automatic config between them, all of one name.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Flow {
    /// Namespace of the project; that of its Landscape has the suffix `-eu`.
    pub(super) shop: String,
    pub(super) name: String,
}

impl Flow {
    /// Returns the flow of a template, config or Stage.
    pub(super) fn of(object: &Value) -> Self {
        let shop = text(object, "/metadata/namespace").trim_end_matches("-eu").into();
        Self { shop, name: text(object, "/metadata/name").into() }
    }

    pub(super) fn namespace(&self, kind: &str) -> String {
        if kind == STAGES { format!("{}-eu", self.shop) } else { self.shop.clone() }
    }

    pub(super) fn collection(&self, kind: &str) -> String {
        format!("{}/namespaces/{}/{kind}", group(kind), self.namespace(kind))
    }

    pub(super) fn path(&self, kind: &str) -> String {
        format!("{}/{}", self.collection(kind), self.name)
    }

    pub(super) fn stage(&self) -> Value {
        object("Stage", &self.name, &json!({}))
    }

    /// Returns a config that deletes no promotion, so that every round costs the same writes.
    pub(super) fn config(&self, name: &str) -> Value {
        object("VectorPromotionConfig", name, &self.with_references(json!({"keepLastPromotions": 1000})))
    }

    pub(super) fn promotion(&self, sequence: u64, vector: &str) -> Value {
        let spec = json!({
            "vectorPromotionConfigName": self.name, "sequence": sequence, "vector": vector, "requireApproval": false,
        });
        object("VectorPromotion", &format!("{}-{sequence}", self.name), &self.with_references(spec))
    }

    fn with_references(&self, mut spec: Value) -> Value {
        spec["source"] = json!({"kind": "VectorTemplate", "name": self.name});
        spec["target"] = json!({"kind": "Stage", "landscape": "eu", "name": self.name});
        spec
    }
}

pub(super) fn object(kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

pub(super) fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

fn group(kind: &str) -> String {
    if kind == EVENTS { "/api/v1".into() } else { format!("/apis/{API_VERSION}") }
}

impl Connection {
    pub(super) async fn get(&mut self, path: &str) -> BenchResult<Bytes> {
        self.send("GET", path, "", String::new()).await
    }

    pub(super) async fn post(&mut self, path: &str, body: &Value) -> BenchResult<Bytes> {
        self.send("POST", path, "application/json", body.to_string()).await
    }

    pub(super) async fn patch(&mut self, path: &str, body: &Value) -> BenchResult<Bytes> {
        self.send("PATCH", path, "application/merge-patch+json", body.to_string()).await
    }

    /// Gives the source of `flow` a new vector.
    pub(super) async fn publish(&mut self, flow: &Flow, vector: &str) -> BenchResult {
        let status = json!({"status": {"latestVector": vector}});
        self.patch(&format!("{}/status", flow.path(TEMPLATES)), &status).await.map(drop)
    }
}

/// Returns all objects of a kind in unparsed pages of 500.
pub(super) async fn list(address: &Address, kind: &str) -> BenchResult<Vec<Bytes>> {
    let (mut connection, mut pages, mut token) = (Connection::open(address).await?, Vec::new(), String::new());
    while pages.is_empty() || !token.is_empty() {
        let page = connection.get(&format!("{}/{kind}?limit=500&continue={token}", group(kind))).await?;
        token = field(list_metadata(&page)?, "continue").unwrap_or_default().into();
        pages.push(page);
    }
    Ok(pages)
}

/// Returns the metadata of a list of custom resources, which follows its items.
fn list_metadata(page: &[u8]) -> BenchResult<&[u8]> {
    const FIELD: &[u8] = b"\"metadata\":";
    Ok(&page[page.windows(FIELD.len()).rposition(|window| window == FIELD).ok_or("a list has no metadata")?..])
}

/// The changes of a kind in all namespaces.
pub(super) struct Watch {
    body: Incoming,
    buffer: Vec<u8>,
    _connection: Connection,
}

impl Watch {
    /// Watches from now on.
    pub(super) async fn open(address: &Address, kind: &str) -> BenchResult<Self> {
        let mut connection = Connection::open(address).await?;
        let empty = connection.get(&format!("{}/namespaces/none/{kind}", group(kind))).await?;
        let now = version(&empty).ok_or("a list has no version")?;
        let path = format!("{}/{kind}?watch=true&resourceVersion={now}", group(kind));
        let body = connection.start("GET", &path, "", String::new()).await?;
        Ok(Self { body, buffer: Vec::new(), _connection: connection })
    }

    /// Returns the next event, unparsed.
    pub(super) async fn next(&mut self) -> BenchResult<String> {
        loop {
            if let Some(end) = self.buffer.iter().position(|byte| *byte == b'\n') {
                return Ok(String::from_utf8(self.buffer.drain(..=end).collect())?);
            }
            let frame = self.body.frame().await.ok_or("a watch has ended")??;
            self.buffer.extend_from_slice(&frame.into_data().unwrap_or_default());
        }
    }

    /// Waits for `count` events that contain `text`.
    pub(super) async fn expect(&mut self, mut count: usize, text: &str) -> BenchResult {
        while count > 0 {
            let event = tokio::time::timeout(TIMEOUT, self.next()).await;
            count -= usize::from(event.map_err(|_| format!("{count} events with {text} are missing"))??.contains(text));
        }
        Ok(())
    }
}
