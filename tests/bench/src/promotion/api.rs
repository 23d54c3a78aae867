//! Flows, and untyped requests for their objects.

use std::time::Duration;

use http_body_util::BodyExt;
use hyper::body::{Bytes, Incoming};
use serde_json::{Value, json};

use crate::BenchResult;
use crate::client::{Connection, field, version};
use crate::target::Address;

pub(crate) const API_VERSION: &str = "konfidence.cloud/v1alpha1";
pub(crate) const TEMPLATES: &str = "vectortemplates";
pub(crate) const CONFIGS: &str = "vectorpromotionconfigs";
pub(crate) const STAGES: &str = "stages";
pub(crate) const PROMOTIONS: &str = "vectorpromotions";
pub(crate) const ROUTES: &str = "httproutes";
pub(crate) const EVENTS: &str = "events";
/// The kinds of a flow, owners before what they own.
pub(crate) const KINDS: [&str; 4] = [TEMPLATES, CONFIGS, STAGES, PROMOTIONS];

/// Timeout for anything that the benchmark waits for.
pub(crate) const TIMEOUT: Duration = Duration::from_mins(2);

/// A template, a Stage and the automatic config between them, all of one name.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Flow {
    /// Namespace of the project; that of its Landscape has the suffix `-eu`.
    pub(crate) shop: String,
    pub(crate) name: String,
}

impl Flow {
    /// Returns the flow of a template, config or Stage.
    pub(crate) fn of(object: &Value) -> Self {
        let shop = text(object, "/metadata/namespace").trim_end_matches("-eu").into();
        Self { shop, name: text(object, "/metadata/name").into() }
    }

    pub(crate) fn namespace(&self, kind: &str) -> String {
        if kind == STAGES { format!("{}-eu", self.shop) } else { self.shop.clone() }
    }

    pub(crate) fn collection(&self, kind: &str) -> String {
        format!("{}/namespaces/{}/{kind}", group(kind), self.namespace(kind))
    }

    pub(crate) fn path(&self, kind: &str) -> String {
        format!("{}/{}", self.collection(kind), self.name)
    }

    pub(crate) fn stage(&self) -> Value {
        object("Stage", &self.name, &json!({}))
    }

    /// Returns a config that deletes no promotion, so that every round costs the same writes.
    pub(crate) fn config(&self, name: &str) -> Value {
        object("VectorPromotionConfig", name, &self.with_references(json!({"keepLastPromotions": 1000})))
    }

    pub(crate) fn promotion(&self, sequence: u64, vector: &str) -> Value {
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

pub(crate) fn object(kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

pub(crate) fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

pub(crate) fn group(kind: &str) -> String {
    match kind {
        EVENTS => "/api/v1".into(),
        ROUTES => "/apis/gateway.networking.k8s.io/v1".into(),
        "helmreleases" => "/apis/helm.toolkit.fluxcd.io/v2".into(),
        "applications" | "appprojects" => "/apis/argoproj.io/v1alpha1".into(),
        "approvals" | "clusters" | "environments" | "kitchens" | "orders" | "preparations" | "products"
        | "registries" | "servings" => "/apis/delivery.kokumi.dev/v1alpha1".into(),
        _ => format!("/apis/{API_VERSION}"),
    }
}

impl Connection {
    pub(crate) async fn get(&mut self, path: &str) -> BenchResult<Bytes> {
        self.send("GET", path, "", String::new()).await
    }

    pub(crate) async fn post(&mut self, path: &str, body: &Value) -> BenchResult<Bytes> {
        self.send("POST", path, "application/json", body.to_string()).await
    }

    pub(crate) async fn patch(&mut self, path: &str, body: &Value) -> BenchResult<Bytes> {
        self.send("PATCH", path, "application/merge-patch+json", body.to_string()).await
    }

    /// Gives the source of `flow` a new vector.
    pub(crate) async fn publish(&mut self, flow: &Flow, vector: &str) -> BenchResult {
        let status = json!({"status": {"latestVector": vector}});
        self.patch(&format!("{}/status", flow.path(TEMPLATES)), &status).await.map(drop)
    }
}

/// Returns all objects of a kind in unparsed pages of 500.
pub(crate) async fn list(address: &Address, kind: &str) -> BenchResult<Vec<Bytes>> {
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
pub(crate) struct Watch {
    body: Incoming,
    buffer: Vec<u8>,
    _connection: Connection,
}

impl Watch {
    /// Watches from now on.
    pub(crate) async fn open(address: &Address, kind: &str) -> BenchResult<Self> {
        let mut connection = Connection::open(address).await?;
        let empty = connection.get(&format!("{}/namespaces/none/{kind}", group(kind))).await?;
        let now = version(&empty).ok_or("a list has no version")?;
        let path = format!("{}/{kind}?watch=true&resourceVersion={now}", group(kind));
        let body = connection.start("GET", &path, "", String::new()).await?;
        Ok(Self { body, buffer: Vec::new(), _connection: connection })
    }

    /// Returns the next event, unparsed.
    pub(crate) async fn next(&mut self) -> BenchResult<String> {
        loop {
            if let Some(end) = self.buffer.iter().position(|byte| *byte == b'\n') {
                return Ok(String::from_utf8(self.buffer.drain(..=end).collect())?);
            }
            let frame = self.body.frame().await.ok_or("a watch has ended")??;
            self.buffer.extend_from_slice(&frame.into_data().unwrap_or_default());
        }
    }

    /// Waits for `count` events that contain `text`.
    pub(crate) async fn expect(&mut self, mut count: usize, text: &str) -> BenchResult {
        while count > 0 {
            let event = tokio::time::timeout(TIMEOUT, self.next()).await;
            count -= usize::from(event.map_err(|_| format!("{count} events with {text} are missing"))??.contains(text));
        }
        Ok(())
    }
}
