//! The bare client: the requests of an assembly, over open connections and without a decision.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures::future::try_join_all;
use http::header::{ACCEPT, CONTENT_TYPE, LOCATION};
use http::{HeaderMap, Request};
use http_body_util::BodyExt;
use hyper::body::Bytes;
use konfidence_sdk::Timestamp;
use konfidence_sdk_core::registry::vector::{Component, Content, Format, Vector};
use konfidence_sdk_core::registry::{Digest, media_type};
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use super::shop::Shop;
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{Flow, TEMPLATES};
use crate::target::Address;

/// A bucket of requests like that of the controllers: `qps` a second, with bursts of twice that.
struct Limit {
    interval: Duration,
    full_at: Mutex<Instant>,
    sent: AtomicUsize,
}

struct Worker {
    api: Connection,
    registry: Connection,
}

pub(super) struct Bare<'a> {
    shop: &'a Shop,
    workers: Vec<Worker>,
    versions: AtomicUsize,
}

impl<'a> Bare<'a> {
    pub(super) async fn connect(shop: &'a Shop, workers: usize) -> BenchResult<Self> {
        let open = async |_| -> BenchResult<_> {
            let registry = Connection::open(&Address::plain(shop.registry.host())).await?;
            Ok(Worker { api: shop.connect().await?, registry })
        };
        Ok(Self { shop, workers: try_join_all((0..workers).map(open)).await?, versions: AtomicUsize::new(0) })
    }

    /// Reads a changed image and gives each template a vector. Returns the number of requests to the registry.
    pub(super) async fn assemble(&mut self, image: usize, flows: &[Flow], qps: u32) -> BenchResult<usize> {
        let (full_at, next) = (Mutex::new(Instant::now()), AtomicUsize::new(0));
        let limit = Limit { interval: Duration::from_secs(1) / qps, full_at, sent: AtomicUsize::new(0) };
        let (first, manifests) = (&mut self.workers[0], format!("/v2/service-{image}/manifests"));
        let found = first.send(&limit, "HEAD", &format!("{manifests}/latest"), Bytes::new(), 200).await?;
        let digest: Digest = found.get("docker-content-digest").ok_or("there is no digest")?.to_str()?.parse()?;
        first.send(&limit, "GET", &format!("{manifests}/{digest}"), Bytes::new(), 200).await?;
        let (shop, versions) = (self.shop, &self.versions);
        let work = async |worker: &mut Worker| {
            while let Some(flow) = flows.get(next.fetch_add(1, Ordering::Relaxed)) {
                let version = format!("2026.1.1-{:09}Z", versions.fetch_add(1, Ordering::Relaxed));
                worker.push(shop, &limit, flow, digest, &version).await?;
            }
            BenchResult::Ok(())
        };
        try_join_all(self.workers.iter_mut().map(work)).await?;
        Ok(limit.sent.into_inner())
    }
}

impl Worker {
    async fn push(&mut self, shop: &Shop, limit: &Limit, flow: &Flow, digest: Digest, version: &str) -> BenchResult {
        let target = format!("{}/{}", shop.registry.prefix(), flow.name);
        let component = |image| {
            let requested = format!("{}/service-{image}:latest", shop.registry.prefix());
            let mut component = Component::new(&format!("service-{image}"), "latest", digest).requested_as(&requested);
            component.repository = format!("{}/service-{image}", shop.registry.host()).parse().ok();
            component.media_type = Some(media_type::MANIFEST.to_owned());
            component
        };
        let content = Content::new(Format::Oci, (0..10).map(component).collect(), None);
        let part = json!({"content": digest, "sign": "", "target": target, "version": version});
        let record = json!({"published": part, "reserved": part}).to_string();
        self.api
            .patch(&flow.path(TEMPLATES), &json!({"metadata": {"annotations": {"bakery.example/record": record}}}))
            .await?;

        let artifact = Vector::new(&target.parse()?, version, content).encode(Timestamp::UNIX_EPOCH);
        let (blobs, tag) = (format!("/v2/{}/blobs", flow.name), format!("/v2/{}/manifests/{version}", flow.name));
        let empty = format!("{blobs}/{}", Digest::of(&artifact.blobs[0]));
        let has_config = self.send(limit, "HEAD", &empty, Bytes::new(), 200).await.is_ok();
        for blob in &artifact.blobs[usize::from(has_config)..] {
            let begun = self.send(limit, "POST", &format!("{blobs}/uploads/"), Bytes::new(), 202).await?;
            let location: http::Uri = begun.get(LOCATION).ok_or("there is no location")?.to_str()?.parse()?;
            let path = format!("{}&digest={}", location.path_and_query().ok_or("there is no path")?, Digest::of(blob));
            self.send(limit, "PUT", &path, blob.clone(), 201).await?;
        }
        self.send(limit, "HEAD", &tag, Bytes::new(), 404).await?;
        self.send(limit, "PUT", &tag, artifact.manifest.bytes().clone(), 201).await?;
        self.send(limit, "HEAD", &tag, Bytes::new(), 200).await?;

        let ready = json!({
            "type": "Ready", "status": "True", "reason": "VectorCreated", "lastTransitionTime": "2026-01-01T00:00:00Z",
            "message": format!("assembled {version}: 10 components, 0 added, 0 removed, 1 changed"),
        });
        let entries = json!([{"name": "service-0", "change": "Changed", "from": "latest", "to": "latest"}]);
        let status = json!({"status": {
            "latestVector": format!("{target}:{version}"), "latestVectorDigest": artifact.digest(), "conditions": [ready],
            "changes": {"previousVector": format!("{target}:{version}"), "changed": 1, "entries": entries},
        }});
        self.api.patch(&format!("{}/status", flow.path(TEMPLATES)), &status).await.map(drop)
    }

    async fn send(
        &mut self,
        limit: &Limit,
        method: &str,
        path: &str,
        body: Bytes,
        status: u16,
    ) -> BenchResult<HeaderMap> {
        let full_at = {
            let mut full_at = limit.full_at.lock().unwrap_or_else(PoisonError::into_inner);
            *full_at = (*full_at).max(Instant::now()) + limit.interval;
            *full_at
        };
        // A timer costs a millisecond even if it is due.
        if let Some(due) = full_at.checked_sub(Duration::from_secs(2)).filter(|due| *due > Instant::now()) {
            sleep_until(due).await;
        }
        limit.sent.fetch_add(1, Ordering::Relaxed);
        let request = Request::builder().method(method).uri(path).header(ACCEPT, media_type::MANIFEST);
        let (head, body) =
            self.registry.forward(request.header(CONTENT_TYPE, media_type::MANIFEST).body(body)?).await?.into_parts();
        body.collect().await?;
        if head.status == status { Ok(head.headers) } else { Err(format!("{method} {path}: {}", head.status).into()) }
    }
}
