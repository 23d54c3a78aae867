//! The stage that the controllers take through the API, and the renaming that makes every other stage a copy of it.

use konfidence_sdk_delivery::{route_name, vector_id};
use serde_json::{Value, json};

use crate::BenchResult;
use crate::client::Connection;
use crate::promotion::api::{Flow, ROUTES, STAGES, group, text};

pub(crate) const VERSIONS: &str = "stageversions";
pub(crate) const DEPLOYMENTS: &str = "vectordeployments";
pub(crate) const ACTIVATIONS: &str = "vectoractivations";

/// Number of landscapes.
pub(crate) const LANDSCAPES: usize = 10;
/// The vectors of a stage's two generations.
pub(crate) const VECTORS: [&str; 2] = ["registry.example/bakery/menu:1.0.0", "registry.example/bakery/menu:1.1.0"];
/// Their Services, which the stages of a landscape share.
pub(crate) const SERVICES: [&str; 2] = ["blue", "green"];

/// One object of a stage: its kind, and the generation of the Stage that it belongs to.
pub(crate) type Part = (&'static str, i64);

/// The objects of a stage that serves its first vector, owners before what they own.
pub(crate) const SETTLED: [Part; 5] = [(STAGES, 1), (VERSIONS, 1), (DEPLOYMENTS, 1), (ACTIVATIONS, 1), (ROUTES, 1)];
/// What is new or changed while it waits for the deployer of its second vector.
pub(crate) const WAITING: [Part; 3] = [(STAGES, 2), (VERSIONS, 2), (DEPLOYMENTS, 2)];

/// A stage, named as the flows of the promotion benchmark are.
pub(crate) struct Stage(Flow);

impl Stage {
    pub(crate) fn pattern() -> Self {
        Self(Flow { shop: "sample".into(), name: "pattern".into() })
    }

    /// Returns a stage whose neighbours are in other landscapes.
    pub(crate) fn numbered(number: usize) -> Self {
        Self(Flow { shop: format!("shop-{:02}", number % LANDSCAPES), name: format!("stage-{number:05}") })
    }

    /// Returns the number of the stage that an object belongs to.
    pub(crate) fn number_of(object: &Value) -> Option<usize> {
        text(object, "/metadata/name").rsplit_once("stage-")?.1.get(..5)?.parse().ok()
    }

    pub(crate) fn namespace(&self) -> String {
        self.0.namespace(STAGES)
    }

    pub(crate) fn name(&self, (kind, generation): Part) -> String {
        match kind {
            STAGES => self.0.name.clone(),
            ROUTES => route_name(&self.0.name),
            _ => vector_id(&self.0.name, VECTORS[usize::from(generation > 1)], generation),
        }
    }

    pub(crate) fn collection(&self, kind: &str) -> String {
        format!("{}/namespaces/{}/{kind}", group(kind), self.namespace())
    }

    pub(crate) fn path(&self, part: Part) -> String {
        format!("{}/{}", self.collection(part.0), self.name(part))
    }

    pub(crate) async fn read(&self, api: &mut Connection, part: Part) -> BenchResult<Value> {
        Ok(serde_json::from_slice(&api.get(&self.path(part)).await?)?)
    }

    /// Reports the vector of `generation` as a deployer in full mode does.
    pub(crate) async fn report_ready(&self, api: &mut Connection, generation: i64) -> BenchResult {
        let (service, ports) = (SERVICES[usize::from(generation > 1)], json!([{"name": "http", "port": 80}]));
        let spec = json!({"Namespace": self.namespace(), "K8sName": service, "ServicePorts": ports, "Ingress": {"Enabled": true}});
        let results = json!({"menu": [{"name": "shop", "type": "http-k8s-service", "spec": spec}]});
        let status = json!({"status": {"conditions": [condition("Ready", &json!(1))], "deploymentResults": results}});
        api.patch(&format!("{}/status", self.path((DEPLOYMENTS, generation))), &status).await.map(drop)
    }

    /// Reports `route` as programmed, as a Gateway does.
    pub(crate) async fn report_programmed(&self, api: &mut Connection, route: &Value) -> BenchResult {
        let conditions = ["Accepted", "ResolvedRefs"].map(|type_| condition(type_, &route["metadata"]["generation"]));
        let parent = json!({"parentRef": route["spec"]["parentRefs"][0], "controllerName": CONTROLLER, "conditions": conditions});
        api.patch(&format!("{}/status", self.path((ROUTES, 1))), &json!({"status": {"parents": [parent]}}))
            .await
            .map(drop)
    }
}

/// The `controllerName` of the class of all Gateways.
pub(crate) const CONTROLLER: &str = "bakery.example/gateway";

fn condition(type_: &str, generation: &Value) -> Value {
    json!({
        "type": type_, "status": "True", "reason": type_, "message": "", "observedGeneration": generation,
        "lastTransitionTime": "2026-09-01T06:00:00Z",
    })
}

/// The uids of the pattern's objects.
pub(crate) struct Renaming(Vec<String>);

impl Renaming {
    pub(crate) async fn read(api: &mut Connection, parts: &[Part]) -> BenchResult<Self> {
        let mut uids = Vec::new();
        for part in parts {
            uids.push(text(&Stage::pattern().read(api, *part).await?, "/metadata/uid").to_owned());
        }
        Ok(Self(uids))
    }

    /// Turns JSON of the pattern into that of the stage `number`.
    pub(crate) fn apply(&self, json: &str, number: usize) -> String {
        let (from, to) = (Stage::pattern(), Stage::numbered(number));
        let names = [(VERSIONS, 1), (VERSIONS, 2), (STAGES, 1)].map(|part| (from.name(part), to.name(part)));
        let uids = self.0.iter().map(|uid| (uid.clone(), format!("{uid:.24}{number:012}")));
        let pairs = names.into_iter().chain([(from.namespace(), to.namespace())]).chain(uids);
        pairs.fold(json.to_owned(), |json, (from, to)| json.replace(&from, &to))
    }
}
