//! A Product of plain manifests, so that no Helm is needed, whose second version is on its way through seven stages.

use flate2::Compression;
use flate2::write::GzEncoder;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::store::Key;
use konfidence_sdk_core::registry::{Artifact, media_type};
use konfidence_sdk_pipeline::{self as pipeline, User};
use konfidence_types::pipeline::{Conditions, Order, Preparation, Product, Serving};
use serde_json::{Value, json};

use super::{Bakery, GROUP, PROJECT};
use crate::failure::Failure;

/// The repository of the manifests.
const MANIFESTS: &str = "manifests/storefront";

/// A stage, and its soak in seconds.
type Upstream = (&'static str, u32);

/// Each stage: its name, its Environment, and the stages that it runs after with their soaks.
const STAGES: [(&str, &str, &[Upstream]); 7] = [
    ("dev", "dev", &[]),
    ("qa", "qa", &[]),
    ("staging-web", "staging", &[("dev", 0), ("qa", 0)]),
    ("staging-kiosk", "staging", &[("staging-web", 0)]),
    ("canary", "prod", &[("staging-kiosk", 900)]),
    ("web", "prod", &[("canary", 0)]),
    ("kiosk", "prod", &[("canary", 0)]),
];

fn object(kind: &str, name: &str, spec: &Value) -> Value {
    let metadata = json!({"namespace": PROJECT, "name": name, "labels": {"bakery": "all"}});
    json!({"apiVersion": "delivery.kokumi.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})
}

/// Returns the key of the Order or the Serving of a stage.
pub(crate) fn key<K>(stage: &str) -> Key<K> {
    Key::new(PROJECT, format!("storefront-{stage}"))
}

/// Returns the Cluster, and Environments of these names that deploy to it through Argo CD.
pub(crate) fn platform(environments: &[&str]) -> impl Iterator<Item = Value> {
    let spec = json!({
        "clusterSelector": {"matchLabels": {"bakery": "all"}},
        "deployer": {"type": "ArgoCD", "argoCD": {"project": "default"}},
    });
    let cluster = object("Cluster", "in-cluster", &json!({"connection": "InCluster"}));
    [cluster].into_iter().chain(environments.iter().map(move |name| object("Environment", name, &spec)))
}

/// Returns the Order of a stage.
pub(crate) fn order(stage: &str, environment: &str, promotion: &Value) -> Value {
    let spec =
        json!({"productRef": {"name": "storefront"}, "environmentRef": {"name": environment}, "promotion": promotion});
    object("Order", key::<Order>(stage).name(), &spec)
}

fn orders(has_gates: bool) -> impl Iterator<Item = Value> {
    STAGES.into_iter().map(move |(name, environment, after)| {
        let after = after.iter().map(|(order, soak)| json!({"order": key::<Order>(order).name(), "soakSeconds": soak}));
        let mode = if environment == "prod" { "Manual" } else { "Automatic" };
        let mut promotion = json!({"mode": mode, "after": after.collect::<Vec<_>>()});
        if name == "web" {
            promotion["approvals"] = json!({"requiredApprovals": 2, "allowedGroups": [GROUP]});
        }
        let promotion = if has_gates { promotion } else { json!({"mode": "Automatic"}) };
        order(name, environment, &promotion)
    })
}

pub(super) async fn open(bakery: &Bakery<'_>) -> Result<(), Failure> {
    let (_, product) = bakery.release("3.3.2").await?;
    // The first version reaches all stages at once. Through the gates it would take a quarter of an hour.
    bakery.apply(platform(&["dev", "qa", "staging", "prod"]).chain([product]).chain(orders(false))).await?;
    for (stage, ..) in STAGES {
        bakery.until(key(stage), |serving: &Serving| serving.deployed()?.deployment_record.as_ref().map(drop)).await?;
    }
    bakery.apply(orders(true).chain([bakery.release("3.4.0").await?.1])).await?;

    let revision = |product: &Product| {
        let status = product.status.as_ref()?;
        status.source.as_ref().filter(|source| source.version == "3.4.0").and(status.revision.clone())
    };
    let revision = bakery.until(Key::new(PROJECT, "storefront"), revision).await?;
    let (ben, now) = (User::new("ben", [GROUP]), SystemClock.now());
    let canary = bakery.prepared("canary", &revision).await?;
    pipeline::promote(&bakery.store, &key("canary"), Some(canary.name()), &ben, now, &|_| true)
        .await
        .map_err(Failure::other)?;
    let (web, approve) = (bakery.prepared("web", &revision).await?, konfidence_types::pipeline::Decision::Approve);
    pipeline::vote(&bakery.store, &web, &ben, approve, "", now, &|_| true).await.map_err(Failure::other)?;
    bakery.prepared("kiosk", &revision).await.map(drop)
}

impl Bakery<'_> {
    /// Pushes the manifests of a version, and returns their reference and the Product that names it.
    pub(crate) async fn release(&self, version: &str) -> Result<(String, Value), Failure> {
        let text =
            format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: storefront\ndata:\n  version: {version}\n");
        let (mut archive, mut header) =
            (tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast())), tar::Header::new_gnu());
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, "storefront.yaml", text.as_bytes()).map_err(Failure::other)?;
        let layer = archive.into_inner().and_then(GzEncoder::finish).map_err(Failure::other)?;
        let artifact = Artifact::single("application/vnd.konfidence.demo", media_type::LAYER, layer.into());
        let reference = self.push(MANIFESTS, version, &artifact).await?;
        let source = json!({"url": format!("oci://{}", self.repository(MANIFESTS)?), "version": version});
        Ok((reference, object("Product", "storefront", &json!({"source": source}))))
    }

    /// Waits until a stage has a Ready Preparation of `revision`, and returns its key.
    async fn prepared(&self, stage: &str, revision: &str) -> Result<Key<Preparation>, Failure> {
        let mut seen = None;
        loop {
            let next = |order: &Order| {
                order.status.as_ref()?.latest_preparation_name.clone().filter(|it| Some(it) != seen.as_ref())
            };
            let name = self.until(key(stage), next).await?;
            let preparation = Key::new(PROJECT, &*name);
            let is_wanted = |it: &Preparation| it.is_ready().then(|| it.spec.product_revision == revision);
            if self.until(preparation.clone(), is_wanted).await? {
                return Ok(preparation);
            }
            seen = Some(name);
        }
    }
}
