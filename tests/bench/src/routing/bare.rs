//! The bare client: for each VectorDeployment that becomes ready, the reads and writes of a flip.
//!
//! It decides nothing, keeps only versions, and parses no response. It sends what the controllers wrote for the pattern,
//! renamed. They later find its flips and must have nothing to correct.

use std::collections::HashMap;
use std::sync::Arc;

use futures::future::try_join_all;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::task::JoinSet;

use super::WORKERS;
use super::pattern::{ACTIVATIONS, DEPLOYMENTS, Renaming, SERVICES, SETTLED, Stage, VERSIONS, WAITING};
use crate::BenchResult;
use crate::client::{Connection, version};
use crate::promotion::api::{EVENTS, ROUTES, STAGES, Watch, list, text};
use crate::target::Address;

const MANAGER: &str = "?fieldManager=konfidence-delivery-controller";
/// Stands for the `resourceVersion` in the body of a patch.
const VERSION: &str = "VERSION";

/// The bodies of the writes of a flip, and the versions of Stages and routes.
struct Known {
    renaming: Renaming,
    activation: String,
    plan: String,
    route: String,
    event: String,
    stage: String,
    versions: HashMap<(&'static str, usize), String>,
}

/// Works until it is killed; prints a line when it is ready. It has one thread, like the controllers.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(location: &str) -> BenchResult {
    let address = &Address::of(location).await?;
    let (known, mut tasks) = (Arc::new(Known::read(address).await?), JoinSet::<BenchResult>::new());
    for mut watch in
        try_join_all([STAGES, VERSIONS, ACTIVATIONS, ROUTES].map(|kind| Watch::open(address, kind))).await?
    {
        tasks.spawn(async move {
            loop {
                watch.next().await?;
            }
        });
    }
    // The server ends a watch that is not read, so changes wait in a queue.
    let (mut deployments, (queue, changes)) =
        (Watch::open(address, DEPLOYMENTS).await?, tokio::sync::mpsc::unbounded_channel());
    tasks.spawn(async move {
        loop {
            queue.send(deployments.next().await?)?;
        }
    });
    let changes = Arc::new(Mutex::new(changes));
    for _ in 0..WORKERS {
        let (known, changes, mut connection) = (known.clone(), changes.clone(), Connection::open(address).await?);
        tasks.spawn(async move {
            loop {
                let change = changes.lock().await.recv().await.ok_or("the watch has ended")?;
                let number = Stage::number_of(&serde_json::from_str::<Value>(&change)?["object"]);
                known.flip(&mut connection, number.ok_or("a VectorDeployment has no stage")?).await?;
            }
        });
    }
    println!("ready");
    tasks.join_next().await.ok_or("there is no task")??
}

impl Known {
    async fn read(address: &Address) -> BenchResult<Self> {
        let mut versions = HashMap::new();
        for kind in [STAGES, ROUTES] {
            for page in list(address, kind).await? {
                for object in serde_json::from_slice::<Value>(&page)?["items"].as_array().into_iter().flatten() {
                    let version = text(object, "/metadata/resourceVersion").to_owned();
                    versions.extend(Stage::number_of(object).map(|number| ((kind, number), version)));
                }
            }
        }
        let (api, pattern) = (&mut Connection::open(address).await?, Stage::pattern());
        let (mut activation, route) =
            (pattern.read(api, (ACTIVATIONS, 2)).await?, pattern.read(api, (ROUTES, 2)).await?);
        let conditions = pattern.read(api, (STAGES, 2)).await?["status"]["conditions"].take();
        let events = api.get(&format!("{}?fieldSelector=reason=RoutePatched", pattern.collection(EVENTS))).await?;
        let mut event = serde_json::from_slice::<Value>(&events)?["items"][0].take();
        event["metadata"] = json!({"name": "pattern.flip"});

        let (metadata, status) = (activation["metadata"].take(), activation["status"].take());
        activation["metadata"] = json!({"name": metadata["name"], "ownerReferences": metadata["ownerReferences"]});
        let status_patch =
            |status: Value| json!({"metadata": {"resourceVersion": VERSION}, "status": status}).to_string();
        let (labels, annotations) = (&route["metadata"]["labels"], &route["metadata"]["annotations"]);
        let metadata = json!({"resourceVersion": VERSION, "labels": labels, "annotations": annotations});
        Ok(Self {
            renaming: Renaming::read(api, &[&SETTLED[..], &WAITING].concat()).await?,
            activation: activation.to_string(),
            plan: status_patch(status),
            route: json!({"metadata": metadata, "spec": route["spec"]}).to_string(),
            event: event.to_string(),
            stage: status_patch(json!({"conditions": conditions})),
            versions,
        })
    }

    async fn flip(&self, api: &mut Connection, number: usize) -> BenchResult {
        let (stage, json, merge) = (Stage::numbered(number), "application/json", "application/merge-patch+json");
        let (namespace, service) = (stage.namespace(), SERVICES[1]);
        let body = |pattern: &str, version: &str| self.renaming.apply(pattern, number).replace(VERSION, version);
        let stored = |kind| self.versions.get(&(kind, number)).ok_or("a stage was not listed");

        // The server has no such kind.
        _ = api.get(&stage.collection("artifactdeployments")).await;
        api.get(&stage.path((STAGES, 2))).await?;
        let created =
            api.send("POST", &(stage.collection(ACTIVATIONS) + MANAGER), json, body(&self.activation, "")).await?;
        api.get(&format!("/api/v1/namespaces/{namespace}/services/{service}")).await?;
        let slices = format!("/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices");
        api.get(&format!("{slices}?labelSelector=kubernetes.io/service-name%3D{service}")).await?;
        let plan = body(&self.plan, version(&created).ok_or("an activation has no version")?);
        api.send("PATCH", &format!("{}/status{MANAGER}", stage.path((ACTIVATIONS, 2))), merge, plan).await?;
        api.get(&stage.path((STAGES, 2))).await?;
        api.send("PATCH", &(stage.path((ROUTES, 2)) + MANAGER), merge, body(&self.route, stored(ROUTES)?)).await?;
        api.send("POST", &stage.collection(EVENTS), json, body(&self.event, "")).await?;
        let status = format!("{}/status{MANAGER}", stage.path((STAGES, 2)));
        api.send("PATCH", &status, merge, body(&self.stage, stored(STAGES)?)).await.map(drop)
    }
}
