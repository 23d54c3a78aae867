//! The servers, and one namespace with an Environment and a chart.

use std::convert::Infallible;
use std::env;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use konfidence_sdk_sim::argocd;
use konfidence_types::pipeline::definitions;
use real_apiserver::registry::{self, Clients, Distribution};
use real_apiserver::tools;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{Watch, group, text};
use crate::promotion::cluster::Cluster;
use crate::promotion::process::{Controllers, until, until_idle};
use crate::target::Address;

const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples/promotion-pipeline/chart");

/// Returns the path of the objects of a kind in the namespace that has them.
pub(super) fn collection(kind: &str) -> String {
    let namespace = match kind {
        "applications" | "appprojects" => "argocd",
        "registries" => "kokumi",
        _ => "shop",
    };
    format!("{}/namespaces/{namespace}/{kind}", group(kind))
}

pub(super) struct Shop {
    /// First, so that it ends before the server.
    _argocd: JoinSet<()>,
    pub(super) cluster: Cluster,
    pub(super) clients: Clients,
    pub(super) registry: Distribution,
    helm: String,
    changes: AtomicUsize,
}

impl Shop {
    pub(super) async fn start(controllers: Option<PathBuf>) -> BenchResult<Self> {
        let helm = env::split_paths(&tools::path()).map(|folder| folder.join("helm")).find(|it| it.is_file());
        let helm = helm.ok_or("there is no helm: run `cargo xtask tools`")?.display().to_string();
        let (cluster, registry) =
            (Cluster::start_with(controllers, 0, 1).await?, Distribution::start(registry::Options::default())?);
        let mut api = Connection::open(cluster.address()).await?;
        for name in ["kokumi", "argocd", "shop"] {
            api.post("/api/v1/namespaces", &json!({"metadata": {"name": name}})).await?;
        }
        for definition in definitions().into_iter().chain(argocd::definitions()) {
            api.post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", &json!(definition)).await?;
            until("a kind is served", async || Ok(api.get(&collection(&definition.spec.names.plural)).await.is_ok()))
                .await?;
        }
        api.post(&collection("appprojects"), &json!(argocd::default_project("argocd"))).await?;
        let argocd = stand_in(cluster.address().clone());
        let (clients, changes) = (registry.clients(), AtomicUsize::new(0));
        let shop = Self { _argocd: JoinSet::from_iter([argocd]), cluster, clients, registry, helm, changes };

        shop.clients.run(&format!("helm package {CHART}"));
        shop.clients.run("helm push till-1.0.0.tgz oci://HOST/charts");
        shop.clients.push_image("till:1", "till");
        let url = format!("oci://{}", shop.registry.host());
        shop.create("Registry", "registries", "in-cluster", json!({"url": url, "scheme": "HTTP"})).await?;
        shop.create("Cluster", "clusters", "here", json!({"connection": "InCluster"})).await?;
        let deployer = json!({"type": "ArgoCD", "argoCD": {"project": "default"}});
        shop.create("Environment", "environments", "lab", json!({"clusterSelector": {}, "deployer": deployer})).await?;
        Ok(shop)
    }

    pub(super) async fn connect(&self) -> BenchResult<Connection> {
        Connection::open(self.cluster.address()).await
    }

    pub(super) async fn watch(&self, kind: &str) -> BenchResult<Watch> {
        Watch::open(self.cluster.address(), kind).await
    }

    /// Starts the controllers, without a limit on their requests to the registry, and waits until they are at rest.
    pub(super) async fn controllers(&self, environment: &[(&str, &str)]) -> BenchResult<Controllers> {
        let own = [
            ("KONFIDENCE_DOMAINS", "pipeline"),
            ("KONFIDENCE_HELM", &self.helm),
            ("KONFIDENCE_REGISTRY_QPS", "100000"),
        ];
        let mut controllers = Controllers::spawn(&self.cluster, &[&own, environment].concat()).await?;
        controllers.until_ready().await?;
        until_idle(controllers.id).await?;
        Ok(controllers)
    }

    async fn create(&self, kind: &str, plural: &str, name: &str, spec: Value) -> BenchResult {
        let object = json!({"apiVersion": "delivery.kokumi.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec});
        self.connect().await?.post(&collection(plural), &object).await.map(drop)
    }

    /// Creates a Product, and for each of `promotions` an Order `NAME-NUMBER` with values of its own.
    pub(super) async fn create_pipeline(&self, name: &str, promotions: impl Iterator<Item = Value>) -> BenchResult {
        for (number, promotion) in promotions.enumerate() {
            let (product, values) = (json!({"name": name}), json!({"replicas": number}));
            let spec = json!({"productRef": product, "environmentRef": {"name": "lab"}, "values": values, "promotion": promotion});
            self.create("Order", "orders", &format!("{name}-{number}"), spec).await?;
        }
        let host = self.registry.host();
        let spec = json!({
            "source": {"url": format!("oci://{host}/charts/till"), "version": "1.0.0"},
            "render": {"helm": {"values": {"image": format!("{host}/till:1")}}},
            "overrides": {"values": {"policy": "All"}},
        });
        self.create("Product", "products", name, spec).await
    }

    /// Gives a Product a new revision, which changes what each Order renders.
    pub(super) async fn change(&self, api: &mut Connection, product: &str) -> BenchResult {
        let values = json!({"greeting": format!("change {}", self.changes.fetch_add(1, Ordering::Relaxed))});
        let patch = json!({"spec": {"render": {"helm": {"values": values}}}});
        api.patch(&format!("{}/{product}", collection("products")), &patch).await.map(drop)
    }
}

/// Waits for the next object of a watch that `holds`.
pub(super) async fn next(watch: &mut Watch, mut holds: impl FnMut(&Value) -> bool) -> BenchResult<Value> {
    let found = async {
        loop {
            let object = serde_json::from_str::<Value>(&watch.next().await?)?["object"].take();
            if holds(&object) {
                return Ok(object);
            }
        }
    };
    tokio::time::timeout(crate::promotion::api::TIMEOUT, found).await.map_err(|_| "the pipeline does not move on")?
}

/// Waits until a stage has stored the deployment record of a sequence, and returns that entry.
pub(super) async fn until_recorded(servings: &mut Watch, order: &str, sequence: usize) -> BenchResult<Value> {
    let is_it = |entry: &Value| entry["sequence"] == sequence && entry["deploymentRecord"].is_string();
    let mut serving =
        next(servings, |it| it["metadata"]["name"] == order && is_it(&it["status"]["history"][0])).await?;
    Ok(serving["status"]["history"][0].take())
}

/// Stands in for Argo CD. The server ends its watch if it falls behind while Applications are stored in bulk.
async fn stand_in(address: Address) {
    loop {
        let Err(error) = report_healthy(&address).await;
        eprintln!("the stand-in for Argo CD starts again: {error}");
        sleep(Duration::from_millis(100)).await;
    }
}

async fn report_healthy(address: &Address) -> BenchResult<Infallible> {
    let (mut api, mut applications) = (Connection::open(address).await?, Watch::open(address, "applications").await?);
    loop {
        let application = serde_json::from_str::<Value>(&applications.next().await?)?["object"].take();
        let (source, destination) = (&application["spec"]["source"], &application["spec"]["destination"]);
        let compared = json!({"source": source, "destination": destination});
        let sync = json!({"status": "Synced", "revision": source["targetRevision"], "comparedTo": compared});
        if application["status"]["sync"] != sync {
            let path = format!("{}/{}", collection("applications"), text(&application, "/metadata/name"));
            let healthy = json!({"status": {"sync": sync, "health": {"status": "Healthy"}}});
            // The server closes a connection that has been idle.
            if api.patch(&path, &healthy).await.is_err() {
                api = Connection::open(address).await?;
                api.patch(&path, &healthy).await?;
            }
        }
    }
}
