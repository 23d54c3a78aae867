//! A real server that holds many flows.
//!
//! The controllers promote one model flow through the API. All others are copies of its objects, `managedFields`
//! included, that are stored straight in etcd: through the API, 100,000 promotions would be 300,000 writes.

use std::ops::{Range, RangeInclusive};
use std::path::PathBuf;

use base64::prelude::{BASE64_STANDARD, Engine};
use futures::future::try_join_all;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::api::{CONFIGS, Flow, KINDS, PROMOTIONS, STAGES, TEMPLATES, Watch, object, text};
use super::driver::Driver;
use super::process::{Controllers, until};
use super::{Options, installed, sibling};
use crate::client::Connection;
use crate::target::{Address, Kind, Target, config};
use crate::{BenchResult, upgrade};

/// Sequence of the last promotion of a stored flow. The lower ones are left for its history.
pub(crate) const SEQUENCE: u64 = 10;

/// Maximum number of operations in a transaction of etcd.
pub(crate) const BATCH: usize = 128;

/// A server, and the binary to run against it.
pub(crate) struct Cluster {
    pub(crate) target: Target,
    pub(crate) binary: PathBuf,
    /// The kubeconfig of the controllers' service account, if they do not run as the admin.
    account: Option<NamedTempFile>,
    flows_per_shop: usize,
    /// For each of [`KINDS`], the JSON and the uid of the model's object.
    model: Vec<(String, String)>,
}

impl Cluster {
    /// Starts a server with projects and Landscapes, and no flow but the model.
    pub(crate) async fn start(options: &Options, shops: usize, flows_per_shop: usize) -> BenchResult<Self> {
        let mut cluster = Self::start_with(options.controllers.clone(), shops, flows_per_shop).await?;
        if options.installed {
            cluster.account = Some(installed::install(cluster.target.real()?).await?);
        }
        Ok(cluster)
    }

    /// Starts it for the controllers in `binary`, or else for those beside this program.
    pub(crate) async fn start_with(binary: Option<PathBuf>, shops: usize, flows_per_shop: usize) -> BenchResult<Self> {
        let target = Target::start(Kind::Real).await?.ok_or("there is no Go toolchain to build the real server")?;
        upgrade::define(&konfidence_kube::client::connect(config(&target.location()).await?)?).await?;
        let binary = binary.map_or_else(|| sibling("konfidence-controllers"), Ok)?;
        let mut cluster = Self { target, binary, account: None, flows_per_shop, model: Vec::new() };
        let controllers = Controllers::start(&cluster, &[]).await?;

        let mut api = Connection::open(cluster.address()).await?;
        let model = Flow { shop: "sample".into(), name: "model".into() };
        let mut landscapes = Watch::open(cluster.address(), "landscapes").await?;
        for flow in (0..shops).map(|shop| cluster.flow(shop * flows_per_shop)).chain([model.clone()]) {
            api.post("/api/v1/namespaces", &json!({"metadata": {"name": flow.shop}})).await?;
            let landscape = object("Landscape", "eu", &json!({"namespace": flow.namespace(STAGES)}));
            api.post(&flow.collection("landscapes"), &landscape).await?;
            landscapes.expect(1, "LandscapeReconciled").await?;
        }
        let bread = json!({"name": "registry.example/bakery//bread:2.1.0"});
        let menu = json!({"uploadTarget": "registry.example/bakery//menu", "components": [bread]});
        api.post(&model.collection(TEMPLATES), &object("VectorTemplate", &model.name, &menu)).await?;
        api.post(&model.collection(STAGES), &model.stage()).await?;
        api.post(&model.collection(CONFIGS), &model.config(&model.name)).await?;
        Driver::open(cluster.address()).await?.at_once(std::slice::from_ref(&model)).await?;
        controllers.stop().await?;

        for kind in KINDS {
            let path = model.path(kind) + if kind == PROMOTIONS { "-1" } else { "" };
            let mut object: Value = serde_json::from_slice(&api.get(&path).await?)?;
            object["metadata"].as_object_mut().and_then(|metadata| metadata.remove("resourceVersion"));
            cluster.model.push((object.to_string(), text(&object, "/metadata/uid").into()));
        }
        Ok(cluster)
    }

    /// Returns the kubeconfig of the side that is measured.
    pub(crate) fn kubeconfig(&self) -> String {
        self.account.as_ref().map_or_else(|| self.target.location(), |file| file.path().display().to_string())
    }

    pub(crate) fn address(&self) -> &Address {
        &self.target.address
    }

    pub(crate) fn flow(&self, number: usize) -> Flow {
        Flow { shop: format!("shop-{:02}", number / self.flows_per_shop), name: format!("menu-{number:05}") }
    }

    pub(crate) fn flows(&self, numbers: impl IntoIterator<Item = usize>) -> Vec<Flow> {
        numbers.into_iter().map(|number| self.flow(number)).collect()
    }

    /// Stores flows at rest, each with one finished promotion.
    pub(crate) async fn store_flows(&self, numbers: Range<usize>) -> BenchResult {
        try_join_all((0..3).map(|kind| self.store(kind, numbers.clone(), SEQUENCE..=SEQUENCE))).await?;
        self.store(3, numbers, SEQUENCE..=SEQUENCE).await
    }

    /// Stores the nine earlier promotions of each flow.
    pub(crate) async fn store_history(&self, numbers: Range<usize>) -> BenchResult {
        self.store(3, numbers, 1..=SEQUENCE - 1).await
    }

    /// Stores objects of the kind that has the index `kind` in [`KINDS`].
    async fn store(&self, kind: usize, numbers: Range<usize>, sequences: RangeInclusive<u64>) -> BenchResult {
        let mut etcd = Connection::open(&Address::plain(&self.target.real()?.etcd_url())).await?;
        let mut api = Connection::open(self.address()).await?;
        let all: Vec<_> = numbers.flat_map(|number| sequences.clone().map(move |it| (number, it))).collect();
        for batch in all.chunks(BATCH) {
            let (mut puts, mut last) = (Vec::new(), String::new());
            for &(number, sequence) in batch {
                let (flow, plural) = (self.flow(number), KINDS[kind]);
                let name = if plural == PROMOTIONS { format!("{}-{sequence}", flow.name) } else { flow.name.clone() };
                let key = format!("/registry/konfidence.cloud/{plural}/{}/{name}", flow.namespace(plural));
                let [key, value] = [key, self.copy(kind, number, sequence)].map(|it| BASE64_STANDARD.encode(it));
                puts.push(json!({"requestPut": {"key": key, "value": value}}));
                last = format!("{}/{name}?resourceVersion=0", flow.collection(plural));
            }
            etcd.post("/v3/kv/txn", &json!({"success": puts})).await?;
            until("the server's cache has the stored objects", async || Ok(api.get(&last).await.is_ok())).await?;
        }
        Ok(())
    }

    fn copy(&self, kind: usize, number: usize, sequence: u64) -> String {
        let flow = self.flow(number);
        let mut copy = self.model[kind].0.replace("model-1", &format!("model-{sequence}"));
        copy = copy.replace("model", &flow.name).replace("sample", &flow.shop);
        for field in [r#"sequence":"#, r#"sequence\":"#] {
            copy = copy.replace(&format!("{field}1"), &format!("{field}{sequence}"));
        }
        for ((_, uid), plural) in self.model.iter().zip(KINDS) {
            let sequence = if plural == PROMOTIONS { sequence } else { 0 };
            copy = copy.replace(uid, &format!("{uid:.24}{number:08}{sequence:04}"));
        }
        copy
    }
}
