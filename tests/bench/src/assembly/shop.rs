//! The servers of the benchmark, and the images and templates in them.

use std::sync::atomic::{AtomicUsize, Ordering};

use konfidence_registry::{HttpRegistry, Settings};
use konfidence_sdk::registry::{Access, Artifact, Digest, Location, Logins, RegistryExt};
use real_apiserver::registry::{self, Distribution};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::Options;
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{Flow, TEMPLATES, object};
use crate::promotion::cluster::Cluster;
use crate::promotion::process::{Controllers, until};
use crate::target::Address;

/// A request limit that is never reached.
pub(super) const UNLIMITED: u32 = 1_000_000;
/// Prefix of the metrics that count requests to registries.
pub(super) const REQUESTS: &str = "konfidence_registry_requests_total";
const TOKEN: &str = "ring-ring";

pub(super) struct Shop {
    pub(super) cluster: Cluster,
    pub(super) registry: Distribution,
    pub(super) client: HttpRegistry,
    hook: String,
    token: NamedTempFile,
    builds: AtomicUsize,
}

impl Shop {
    /// Starts the servers, with ten namespaces and an image for each tag.
    pub(super) async fn start(options: &Options) -> BenchResult<Self> {
        let per_shop = usize::from(options.templates).div_ceil(10);
        let (token, mut settings) = (NamedTempFile::new()?, Settings::default());
        std::fs::write(&token, TOKEN)?;
        settings.qps = UNLIMITED.try_into()?;
        let shop = Self {
            cluster: Cluster::start_with(options.controllers.clone(), 10, per_shop).await?,
            registry: Distribution::start(registry::Options::default())?,
            client: HttpRegistry::new(settings),
            hook: std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string(),
            token,
            builds: AtomicUsize::new(0),
        };
        for image in 0..options.scaled(200) {
            shop.build(image).await?;
        }
        Ok(shop)
    }

    pub(super) fn location(&self, path: &str) -> BenchResult<Location> {
        Ok(Access::default().location(&format!("{}/{path}", self.registry.prefix()).parse()?))
    }

    /// Moves the tag of an image to new content.
    pub(super) async fn build(&self, image: usize) -> BenchResult<Digest> {
        let content = self.builds.fetch_add(1, Ordering::Relaxed).to_string();
        let artifact = Artifact::single("application/vnd.example.service", "text/plain", content.into());
        self.client.push(&self.location(&format!("service-{image}"))?, &artifact, Some("latest")).await?;
        Ok(artifact.digest())
    }

    /// Returns the spec of a template with these images.
    pub(super) fn spec(&self, flow: &Flow, images: impl Iterator<Item = usize>, interval: &str) -> Value {
        let prefix = self.registry.prefix();
        let components = images.map(|image| json!({"name": format!("{prefix}/service-{image}:latest")}));
        let target = format!("{prefix}/{}", flow.name);
        let components: Value = components.collect();
        json!({"uploadTarget": target, "components": components, "reconcileInterval": interval, "settle": "0s"})
    }

    pub(super) async fn connect(&self) -> BenchResult<Connection> {
        Connection::open(self.cluster.address()).await
    }

    /// Starts the controllers with a request limit, and waits until they lead.
    pub(super) async fn controllers(&self, qps: u32) -> BenchResult<Controllers> {
        let environment = [
            ("KONFIDENCE_DOMAINS", "assembly"),
            ("KONFIDENCE_REGISTRY_QPS", &qps.to_string()),
            ("KONFIDENCE_HOOK_LISTEN", &self.hook),
            ("KONFIDENCE_HOOK_TOKEN_FILE", &self.token.path().to_string_lossy()),
        ];
        let mut controllers = Controllers::spawn(&self.cluster, &environment).await?;
        controllers.until_ready().await?;
        until("the controllers lead", async || Ok(controllers.metric("konfidence_leader").await? > 0.0)).await?;
        Ok(controllers)
    }

    /// Opens a connection to the hook of the controllers.
    pub(super) async fn hook(&self) -> BenchResult<Connection> {
        let mut address = Address::plain(&self.hook);
        address.authorization = format!("Bearer {TOKEN}");
        Connection::open(&address).await
    }

    /// Reports a push of an image to the hook.
    pub(super) async fn notify(&self, hook: &mut Connection, image: usize) -> BenchResult {
        let hint = json!({"repository": format!("service-{image}"), "tag": "latest"});
        hook.post(&format!("/hooks/registry/{}", self.registry.host()), &hint).await.map(drop)
    }
}

/// Creates a template with a `mode` of `assemble` or `external`.
pub(super) async fn create(api: &mut Connection, flow: &Flow, mode: &str, spec: &Value) -> BenchResult {
    let mut template = object("VectorTemplate", &flow.name, spec);
    template["metadata"]["annotations"] = json!({"konfidence.cloud/mode": mode});
    api.post(&flow.collection(TEMPLATES), &template).await.map(drop)
}

pub(super) async fn delete(api: &mut Connection, flow: &Flow) -> BenchResult {
    api.send("DELETE", &flow.path(TEMPLATES), "", String::new()).await.map(drop)
}
