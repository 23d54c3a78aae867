//! The bare client: for each change of a template, the five writes and the event of a promotion.
//!
//! It decides nothing, keeps only versions, and parses no response. It receives the same watches as the controllers,
//! but reads only that of templates. The controllers later find its promotions and must have nothing to correct.

use std::collections::HashMap;
use std::sync::Arc;

use futures::future::try_join_all;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_types::annotation;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::task::JoinSet;

use super::WORKERS;
use super::api::{API_VERSION, CONFIGS, EVENTS, Flow, PROMOTIONS, STAGES, TEMPLATES, Watch, list, text};
use crate::BenchResult;
use crate::client::{Connection, field, version};
use crate::target::Address;

const MANAGER: &str = "?fieldManager=konfidence-promotion-controller";

/// The shortest JSON response to a write that the API offers.
const METADATA_ONLY: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";

/// What the writes of a flow need.
#[derive(Default)]
struct Known {
    sequence: u64,
    config_uid: String,
    config_version: String,
    stage_version: String,
}

/// Works until it is killed; prints a line when it is ready. With `least`, it asks for the shortest responses.
/// It has one thread, like the controllers.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(location: &str, least: bool) -> BenchResult {
    let address = &Address::of(location).await?;
    let mut flows = HashMap::<Flow, Mutex<Known>>::new();
    for kind in [CONFIGS, STAGES] {
        for page in list(address, kind).await? {
            for object in serde_json::from_slice::<Value>(&page)?["items"].as_array().into_iter().flatten() {
                let known = flows.entry(Flow::of(object)).or_default().get_mut();
                let version = text(object, "/metadata/resourceVersion").into();
                if kind == STAGES {
                    known.stage_version = version;
                } else {
                    (known.config_uid, known.config_version) = (text(object, "/metadata/uid").into(), version);
                    known.sequence = object["status"]["sequence"].as_u64().unwrap_or_default();
                }
            }
        }
    }
    let mut tasks = JoinSet::<BenchResult>::new();
    for mut watch in try_join_all([CONFIGS, STAGES, PROMOTIONS].map(|kind| Watch::open(address, kind))).await? {
        tasks.spawn(async move {
            loop {
                watch.next().await?;
            }
        });
    }
    // The server ends a watch that is not read, so changes wait in a queue.
    let (mut templates, (queue, changes)) =
        (Watch::open(address, TEMPLATES).await?, tokio::sync::mpsc::unbounded_channel());
    tasks.spawn(async move {
        loop {
            queue.send(templates.next().await?)?;
        }
    });
    let (flows, changes) = (Arc::new(flows), Arc::new(Mutex::new(changes)));
    for _ in 0..WORKERS {
        let (flows, changes, mut connection) = (flows.clone(), changes.clone(), Connection::open(address).await?);
        connection.accept = least.then_some(METADATA_ONLY);
        tasks.spawn(async move {
            loop {
                let change = changes.lock().await.recv().await.ok_or("the watch has ended")?;
                let template = &serde_json::from_str::<Value>(&change)?["object"];
                let mut known = flows.get(&Flow::of(template)).ok_or("a template has no flow")?.lock().await;
                promote(&mut connection, template, &mut known).await?;
            }
        });
    }
    println!("ready");
    tasks.join_next().await.ok_or("there is no task")??
}

async fn promote(connection: &mut Connection, template: &Value, known: &mut Known) -> BenchResult {
    known.sequence += 1;
    let (flow, vector, now) = (Flow::of(template), text(template, "/status/latestVector"), SystemClock.now());
    let (name, stage) = (format!("{}-{}", flow.name, known.sequence), format!("{}-eu/{}", flow.shop, flow.name));
    let conditions = |status: &str, reason: &str, message: &str| {
        json!([{
            "type": "Succeeded", "status": status, "reason": reason, "message": message,
            "observedGeneration": 1, "lastTransitionTime": format!("{now:.0}"),
        }])
    };

    let source = format!("{}/{}", text(template, "/metadata/uid"), text(template, "/metadata/resourceVersion"));
    let mut promotion = flow.promotion(known.sequence, vector);
    promotion["metadata"] = json!({
        "name": name,
        "labels": {"konfidence.cloud/promotion-config": flow.name},
        "annotations": {annotation::CONFIG_GENERATION: "1", annotation::SOURCE_VERSION: source},
        "ownerReferences": [{
            "apiVersion": API_VERSION, "kind": "VectorPromotionConfig", "name": flow.name, "uid": known.config_uid,
            "controller": true,
        }],
    });
    let created = connection.post(&(flow.collection(PROMOTIONS) + MANAGER), &promotion).await?;
    let mut own_version = version(&created).unwrap_or_default().to_owned();
    // The owner's uid is in the response too.
    let created = String::from_utf8_lossy(&created).replace(&format!(r#""uid":"{}""#, known.config_uid), "");
    let uid = field(created.as_bytes(), "uid");

    let status = format!("{}/{name}/status", flow.collection(PROMOTIONS));
    let running =
        conditions("False", "PromotionRunning", &format!("vector {vector} is being written to Stage {stage}"));
    let reference = json!({"apiGroup": "konfidence.cloud", "kind": "Stage", "namespace": flow.namespace(STAGES), "name": flow.name});
    let start = json!({"status": {"state": "InProgress", "conditions": running, "promotedStageRef": reference}});
    patch(connection, &status, &mut own_version, start).await?;

    let record = json!({"owner": known.config_uid, "sequence": known.sequence, "promotion": uid, "vector": vector});
    let annotations = json!({
        annotation::PROMOTED_BY: format!("{}/{name}", flow.shop),
        annotation::PROMOTIONS: json!({&flow.name: record}).to_string(),
    });
    let write = json!({"metadata": {"annotations": annotations}, "spec": {"vector": vector}});
    patch(connection, &flow.path(STAGES), &mut known.stage_version, write).await?;

    let message = format!("Stage {stage} carries vector {vector}");
    let succeeded = conditions("True", "PromotionSucceeded", &message);
    let finish = json!({"status": {"state": "Succeeded", "conditions": succeeded}});
    patch(connection, &status, &mut own_version, finish).await?;

    let mirror = json!({"status": {
        "sequence": known.sequence, "lastPromotionConditions": succeeded, "lastSuccessfulPromotionConditions": succeeded,
    }});
    patch(connection, &format!("{}/status", flow.path(CONFIGS)), &mut known.config_version, mirror).await?;

    let event = json!({
        "metadata": {"name": name}, "type": "Normal", "reason": "PromotionSucceeded", "action": "Promote",
        "message": message, "eventTime": format!("{now:.6}"), "lastTimestamp": format!("{now:.0}"),
        "reportingComponent": "konfidence.cloud/promotion-controller", "reportingInstance": "bare",
        "involvedObject":
            {"apiVersion": API_VERSION, "kind": "VectorPromotion", "namespace": flow.shop, "name": name, "uid": uid},
    });
    connection.post(&flow.collection(EVENTS), &event).await.map(drop)
}

/// Patches the version `expected`, and replaces that by the new one.
async fn patch(connection: &mut Connection, path: &str, expected: &mut String, mut merge: Value) -> BenchResult {
    merge["metadata"]["resourceVersion"] = expected.as_str().into();
    let response = connection.patch(&format!("{path}{MANAGER}"), &merge).await?;
    *expected = version(&response).ok_or("a response has no version")?.into();
    Ok(())
}
