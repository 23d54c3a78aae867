//! Faults in what is stored: statuses of other versions, restores from a backup, and writes that the checks must notice.

use std::sync::Arc;

use e2e::{Fault, until};
use http::StatusCode;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::store::{Key, Object, ObjectStore, Precondition};
use konfidence_sdk_core::promotion::Phase;
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{UpgradePlan, UpgradeRun};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, annotation, crds};
use kube::ResourceExt;
use kube::api::{PostParams, Request};
use serde_json::{Value, json};

use crate::world::{KRATIX, World, merge};

/// Orders of a restore: Landscapes, Stages, templates, configs, promotions, upgrade plans, runs and their ConfigMaps.
pub(crate) const ORDERS: [&str; 6] = ["lstcpumr", "rmupctsl", "lspurtcm", "mrcltpsu", "ptmuslrc", "srlcuptm"];

/// Kills the controllers with executions half done and promotions queued behind them, then runs `edit` unchecked.
async fn after_a_crash<T>(world: &World, edit: impl Future<Output = T>) -> T {
    let process = world.unelected().await;
    let proxy = process.proxy.clone();
    let crash = async {
        world.progress().await;
        world.interrupt(&process.proxy, Fault::Refused(StatusCode::SERVICE_UNAVAILABLE)).await;
        until("promotions queue up", async || world.promotions(Phase::Ready).len() >= 3).await;
        process.kill().await;
    };
    world.under_load(crash).await;
    until("its last writes are over", async || !proxy.answers(e2e::Call::writes).contains(&None)).await;
    world.history.catch_up().await;
    world.history.state().by_hand = true;
    let result = edit.await;
    world.history.catch_up().await;
    world.history.state().by_hand = false;
    result
}

/// Removes fields from every status of a kind, and adds an unknown field and an unknown condition. Returns how many.
async fn rewrite<K: Object>(world: &World, missing: &[&str]) -> usize {
    let objects = world.history.all::<K>();
    for object in &objects {
        let mut conditions = json!(**object)["status"]["conditions"].as_array().cloned().unwrap_or_default();
        let time = "2026-03-01T12:00:00Z";
        conditions.push(
            json!({"type": "Proofed", "status": "False", "reason": "Cold", "message": "", "lastTransitionTime": time}),
        );
        let mut status = json!({"crust": {"thin": true}, "conditions": conditions});
        for field in missing {
            status[field] = Value::Null;
        }
        // The server takes a moment to use the wider schema.
        until("the unknown field is stored", async || {
            merge(&world.controllers, &**object, json!({"status": status})).await.unwrap()["status"]["crust"]
                .is_object()
        })
        .await;
    }
    objects.len()
}

pub(crate) async fn other_versions(world: &World) {
    let edit = async {
        for mut crd in crds::all() {
            let schema = crd.spec.versions[0].schema.as_mut().unwrap().open_api_v3_schema.as_mut().unwrap();
            let Some(status) = schema.properties.as_mut().unwrap().get_mut("status") else { continue };
            status.x_kubernetes_preserve_unknown_fields = Some(true);
            e2e::redefine(world.admin.client(), &crd).await;
        }
        rewrite::<VectorPromotion>(world, &["state", "promotedStageRef", "supersededBy"]).await
            + rewrite::<VectorPromotionConfig>(world, &["sequence", "observedGeneration", "lastPromotionConditions"])
                .await
            + rewrite::<Landscape>(world, &["namespace", "projectName"]).await
            + rewrite::<UpgradePlan>(world, &["phase", "observedGeneration", "activeRunRef", "turn"]).await
            + rewrite::<UpgradeRun>(world, &["totalResources", "completedResources"]).await
    };
    let evidence = format!("{} statuses rewritten", Box::pin(after_a_crash(world, edit)).await);
    world.settle(world.unelected().await, "missing and unknown status fields", &evidence).await;
    let configs = world.history.state().audit.store().collection::<VectorPromotionConfig>().list(None).items;
    assert!(configs.iter().all(|it| it.json()["status"]["crust"].is_object()), "unknown fields survive");
}

/// Deletes the objects of a kind. Returns the requests that restore them without uid, times, owners and status.
async fn back_up<K: Object>(world: &World) -> Vec<http::Request<Vec<u8>>> {
    let is_ours = |it: &Arc<K>| K::kind(&()) != "ConfigMap" || it.namespace().as_deref() == Some(KRATIX);
    let mut requests = Vec::new();
    for object in world.history.all::<K>().into_iter().filter(is_ours) {
        if !object.finalizers().is_empty() {
            merge(world.admin.client(), &*object, json!({"metadata": {"finalizers": null}})).await.unwrap();
        }
        world.admin.delete(&Key::of(&*object), &Precondition::NONE).await.unwrap();
        let mut manifest = json!(*object);
        manifest.as_object_mut().unwrap().remove("status");
        let kept = ["name", "namespace", "labels", "annotations", "finalizers"];
        manifest["metadata"].as_object_mut().unwrap().retain(|field, _| kept.contains(&&**field));
        let collection = Request::new(K::url_path(&(), object.namespace().as_deref()));
        requests.push(collection.create(&PostParams::default(), manifest.to_string().into_bytes()).unwrap());
    }
    assert!(!requests.is_empty());
    requests
}

/// Restores all objects under running controllers, which get the time to act on each kind before the next. The
/// templates get `new_vectors`, or their old ones again.
pub(crate) async fn restore(world: &World, order: &str, new_vectors: bool) {
    let mut templates = Vec::new();
    // Dependants come first, or the garbage collector would take them.
    let backup = async {
        templates = world.history.all::<VectorTemplate>();
        [
            ('p', back_up::<VectorPromotion>(world).await),
            ('c', back_up::<VectorPromotionConfig>(world).await),
            ('t', back_up::<VectorTemplate>(world).await),
            ('s', back_up::<Stage>(world).await),
            ('l', back_up::<Landscape>(world).await),
            ('m', back_up::<ConfigMap>(world).await),
            ('r', back_up::<UpgradeRun>(world).await),
            ('u', back_up::<UpgradePlan>(world).await),
        ]
    };
    let mut backup = after_a_crash(world, backup).await;
    backup.sort_by_key(|(kind, _)| order.find(*kind).unwrap());
    let (process, upgraded) = (world.candidate(0).await, world.history.state().upgraded);
    let (mut restored, mut taken) = (0, 0);
    for (kind, requests) in backup {
        for request in requests {
            match world.admin.client().request::<Value>(request).await {
                Ok(_) => restored += 1,
                Err(kube::Error::Api(status)) if status.code == 409 && kind == 'p' => taken += 1,
                Err(error) => panic!("{error}"),
            }
        }
        world.history.catch_up().await;
        for template in templates.iter().filter(|_| kind == 't') {
            if new_vectors {
                world.publish().await;
            } else {
                merge(world.admin.client(), &**template, json!({"status": template.status})).await.unwrap();
            }
        }
        process.proxy.wire.rest().await;
    }
    until("the restored runs end", async || world.history.all::<UpgradeRun>().iter().all(|it| it.is_terminal())).await;
    assert_eq!(world.history.state().upgraded, upgraded, "U8: they start nothing");
    // Before the next vector, which could free a flow that is stuck.
    let rest = || world.history.state().audit.at_rest(SystemClock.now());
    let converges = e2e::soon(async || {
        world.approve().await;
        rest().is_ok()
    });
    assert!(converges.await, "{order}: {:?}", rest());
    world.under_load(world.progress()).await;
    let evidence = format!("{restored} objects restored, {taken} names taken meanwhile");
    world.settle(process, &format!("restore in the order `{order}`"), &evidence).await;
}

/// Writes what a broken controller would, and expects each violation from the history.
pub(crate) async fn forgeries(world: &World) {
    async fn forge<K: Object>(world: &World, object: &K, patch: Value) -> Vec<&'static str> {
        merge(&world.controllers, object, patch).await.unwrap();
        world.history.catch_up().await;
        world.history.state().violations.drain(..).map(|violation| violation.statement).collect()
    }
    world.publish().await;
    world.history.catch_up().await;
    assert_eq!(world.history.state().audit.at_rest(SystemClock.now()).unwrap_err().statement, "S6");
    let stage = world.history.all::<Stage>().remove(0);
    assert_eq!(forge(world, &*stage, json!({"spec": {"vector": "menu:0"}})).await, ["S4"]);
    let succeeded = world.promotions(Phase::Succeeded).into_iter().filter(|it| it.spec.target.name == "rye");
    let old = succeeded.max_by_key(|it| it.spec.sequence).unwrap();
    let owner = world.history.all::<VectorPromotionConfig>()[0].uid();
    let record = json!({"rye": {"owner": owner, "sequence": old.spec.sequence, "promotion": old.uid()}}).to_string();
    let late =
        json!({"metadata": {"annotations": {annotation::PROMOTIONS: record}}, "spec": {"vector": old.spec.vector}});
    assert_eq!(forge(world, &*stage, late).await, ["S2", "only forwards"]);
    let oven = world.history.all::<ResourceBinding>().remove(0);
    assert_eq!(forge(world, &*oven, json!({"spec": {"version": "v1"}})).await, ["I3", "only forwards"]);
}
