//! A real server with landscapes, their Gateways, and many stages.
//!
//! The stages are copies of the pattern, `managedFields` included, that are stored straight in etcd: through the API,
//! 1,000 serving stages would be 17,000 writes.

use std::ops::Range;

use base64::prelude::{BASE64_STANDARD, Engine};
use real_apiserver::definitions::GATEWAY_API;
use serde_json::{Value, json};
use tokio::process::Command;

use super::WORKERS;
use super::pattern::{
    ACTIVATIONS, CONTROLLER, DEPLOYMENTS, LANDSCAPES, Part, Renaming, SERVICES, SETTLED, Stage, VECTORS, VERSIONS,
    WAITING,
};
use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{ROUTES, STAGES, group, object};
use crate::promotion::cluster::{BATCH, Cluster};
use crate::promotion::process::{Controllers, until, until_idle};
use crate::target::Address;

pub(crate) struct Fleet(pub(crate) Cluster);

impl Fleet {
    /// Starts a server on which only the pattern serves.
    pub(crate) async fn start(controllers: Option<std::path::PathBuf>) -> BenchResult<Self> {
        let fleet = Self(Cluster::start_with(controllers, LANDSCAPES, 1).await?);
        let mut kubectl = Command::new(fleet.0.target.real()?.binaries().kubectl());
        kubectl.args(["--kubeconfig", &fleet.0.target.location(), "apply", "--server-side", "--filename"]);
        let applied = kubectl.arg(GATEWAY_API.fetch()?).output().await?;
        if !applied.status.success() {
            return Err(String::from_utf8_lossy(&applied.stderr).into());
        }
        let (mut api, pattern) = (fleet.connect().await?, Stage::pattern());
        let gateway_api = |kind: &str, name: &str, spec| json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec});
        let class = gateway_api("GatewayClass", "proxy", json!({"controllerName": CONTROLLER}));
        until("routes are served", async || Ok(api.get(&pattern.collection(ROUTES)).await.is_ok())).await?;
        api.post(&format!("{}/gatewayclasses", group(ROUTES)), &class).await?;
        for namespace in (0..LANDSCAPES).map(Stage::numbered).chain([Stage::pattern()]).map(|it| it.namespace()) {
            let spec =
                json!({"gatewayClassName": "proxy", "listeners": [{"name": "http", "protocol": "HTTP", "port": 80}]});
            let gateway = gateway_api("Gateway", "konfidence-router", spec);
            api.post(&format!("{}/namespaces/{namespace}/gateways", group(ROUTES)), &gateway).await?;
            for name in SERVICES {
                let service = json!({"metadata": {"name": name}, "spec": {"ports": [{"name": "http", "port": 80}]}});
                api.post(&format!("/api/v1/namespaces/{namespace}/services"), &service).await?;
                // No request is sent to this address.
                let slice = json!({
                    "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
                    "addressType": "IPv4", "endpoints": [{"addresses": ["192.0.2.1"]}], "ports": [{"name": "http", "port": 80}],
                });
                api.post(&format!("/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"), &slice).await?;
            }
        }

        let controllers = fleet.spawn(&[]).await?;
        let stage = object("Stage", &pattern.name((STAGES, 1)), &json!({"vector": VECTORS[0]}));
        api.post(&pattern.collection(STAGES), &stage).await?;
        until_pattern_has(&mut api, (DEPLOYMENTS, 1), "uid").await?;
        pattern.report_ready(&mut api, 1).await?;
        until_pattern_has(&mut api, (ROUTES, 1), "konfidence-router").await?;
        let route = pattern.read(&mut api, (ROUTES, 1)).await?;
        pattern.report_programmed(&mut api, &route).await?;
        until_pattern_has(&mut api, (VERSIONS, 1), "VectorActivated").await?;
        until_idle(controllers.id).await?;
        controllers.stop().await?;
        Ok(fleet)
    }

    pub(crate) async fn connect(&self) -> BenchResult<Connection> {
        Connection::open(self.0.address()).await
    }

    /// Starts the controllers of delivery, by default with flips of one write, and waits until they are ready.
    pub(crate) async fn spawn(&self, environment: &[(&str, &str)]) -> BenchResult<Controllers> {
        let workers = WORKERS.to_string();
        let own =
            [("KONFIDENCE_DOMAINS", "delivery"), ("KONFIDENCE_WARM_UP", "0"), ("KONFIDENCE_CONCURRENCY", &*workers)];
        let mut controllers = Controllers::spawn(&self.0, &[&own, environment].concat()).await?;
        controllers.until_ready().await?;
        Ok(controllers)
    }

    /// Starts them, and fails if they find anything to write.
    pub(crate) async fn start_settled(&self, environment: &[(&str, &str)]) -> BenchResult<Controllers> {
        let mut controllers = self.spawn(environment).await?;
        controllers.settle().await?;
        Ok(controllers)
    }

    /// Stores stages that serve their first vector.
    pub(crate) async fn store_settled(&self, numbers: Range<usize>) -> BenchResult {
        self.store(&SETTLED, &Renaming::read(&mut self.connect().await?, &SETTLED).await?, numbers).await
    }

    /// Lets settled stages wait for their second vector. The pattern goes on to its flip, which the bare client imitates.
    pub(crate) async fn store_waiting(&self, numbers: Range<usize>) -> BenchResult {
        let (mut api, pattern, controllers) = (self.connect().await?, Stage::pattern(), self.spawn(&[]).await?);
        api.patch(&pattern.path((STAGES, 2)), &json!({"spec": {"vector": VECTORS[1]}})).await?;
        until_pattern_has(&mut api, (STAGES, 2), "Deploying").await?;
        controllers.stop().await?;
        self.store(&WAITING, &Renaming::read(&mut api, &[&SETTLED[..], &WAITING].concat()).await?, numbers).await?;

        let controllers = self.spawn(&[]).await?;
        pattern.report_ready(&mut api, 2).await?;
        until_pattern_has(&mut api, (ACTIVATIONS, 2), "WaitingForGateway").await?;
        until_pattern_has(&mut api, (STAGES, 2), "WaitingForGateway").await?;
        until_idle(controllers.id).await?;
        controllers.stop().await
    }

    async fn store(&self, parts: &[Part], renaming: &Renaming, numbers: Range<usize>) -> BenchResult {
        let mut etcd = Connection::open(&Address::plain(&self.0.target.real()?.etcd_url())).await?;
        let (mut api, numbers) = (self.connect().await?, numbers.collect::<Vec<_>>());
        for &part @ (kind, _) in parts {
            let mut pattern = Stage::pattern().read(&mut api, part).await?;
            pattern["metadata"].as_object_mut().and_then(|metadata| metadata.remove("resourceVersion"));
            let group = pattern["apiVersion"].as_str().and_then(|it| it.split('/').next()).unwrap_or_default();
            let json = pattern.to_string();
            for batch in numbers.chunks(BATCH) {
                let put = |&number: &usize| {
                    let stage = Stage::numbered(number);
                    let key = format!("/registry/{group}/{kind}/{}/{}", stage.namespace(), stage.name(part));
                    let [key, value] = [key, renaming.apply(&json, number)].map(|it| BASE64_STANDARD.encode(it));
                    json!({"requestPut": {"key": key, "value": value}})
                };
                etcd.post("/v3/kv/txn", &json!({"success": batch.iter().map(put).collect::<Value>()})).await?;
                let last = format!("{}?resourceVersion=0", Stage::numbered(batch[batch.len() - 1]).path(part));
                until("the server's cache has the stored objects", async || Ok(api.get(&last).await.is_ok())).await?;
            }
        }
        Ok(())
    }
}

async fn until_pattern_has(api: &mut Connection, part: Part, text: &str) -> BenchResult {
    let path = Stage::pattern().path(part);
    let has = async || Ok(api.get(&path).await.is_ok_and(|object| String::from_utf8_lossy(&object).contains(text)));
    until(&format!("{path} has {text}"), has).await
}
