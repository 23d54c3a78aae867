//! Checks of unreadable objects: each stops its own config, with a condition, and no other.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::store::engine::{ChangeType, Document, HistoryEntry};
use konfidence_sdk_core::store::{MemoryStore, Object};
use konfidence_types::{Landscape, ReadyReason, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use serde_json::json;

use super::{Author, Violation, violates};
use crate::promotion::Kind;
use crate::promotion::invariants::FlowAtRest;

/// Returns whether an object of `kind` parses.
pub(super) fn is_readable(kind: Kind, object: &Document) -> bool {
    match kind {
        Kind::Promotion => object.parse::<VectorPromotion>().is_ok(),
        Kind::Config => object.parse::<VectorPromotionConfig>().is_ok(),
        Kind::Stage => object.parse::<Stage>().is_ok(),
        Kind::Landscape => object.parse::<Landscape>().is_ok(),
        Kind::Template => object.parse::<VectorTemplate>().is_ok(),
        Kind::Namespace => object.parse::<Namespace>().is_ok(),
    }
}

/// Checks that a controller writes no unreadable object, except for the status of a config.
pub(super) fn check_write(kind: Kind, event: &HistoryEntry, author: Author) -> Result<(), Violation> {
    if author != Author::Controller || event.change == ChangeType::Added {
        return Ok(());
    }
    let Some(previous) = event.previous.as_ref().filter(|previous| !is_readable(kind, previous)) else {
        return Ok(());
    };
    let is_status_only = kind == Kind::Config && previous.json()["spec"] == event.object.json()["spec"];
    if is_status_only {
        return Ok(());
    }
    violates("unreadable", format!("a controller writes {kind:?} {}, which does not parse", event.object.name()))
}

/// Returns whether all inputs of the flow are readable. Checks that its config reports it if its own objects are not.
pub(super) fn check_readable(store: &MemoryStore, flow: &FlowAtRest<'_>) -> Result<bool, Violation> {
    let config = store.collection::<VectorPromotionConfig>().get(flow.key.namespace(), flow.key.name());
    let names = |it: &Document| it.json()["spec"]["vectorPromotionConfigName"] == json!(flow.key.name());
    let blocks_itself = config.as_ref().is_some_and(|it| !is_readable(Kind::Config, it))
        || unreadable::<VectorPromotion>(store, Some(flow.key.namespace())).iter().any(|it| names(it));
    if blocks_itself {
        if let Some(config) = config.filter(|config| config.json()["metadata"]["deletionTimestamp"].is_null()) {
            let conditions = config.json()["status"]["conditions"].as_array().cloned().unwrap_or_default();
            let reason = json!(ReadyReason::ObjectUnreadable.as_str());
            if !conditions.iter().any(|it| it["type"] == "Ready" && it["reason"] == reason) {
                return violates("unreadable", format!("{} does not report that it is stopped", flow.key));
            }
        }
        return Ok(false);
    }
    let (mut landscapes, mut names) = (BTreeSet::new(), BTreeSet::new());
    for (promotion, _) in flow.members.iter().filter(|(_, phase)| !phase.is_terminal()) {
        landscapes.insert(promotion.spec.target.landscape.clone());
        names.insert(promotion.spec.target.name.clone());
    }
    if let Some(config) = &flow.config {
        landscapes.insert(config.spec.target.landscape.clone());
        landscapes.extend(config.spec.source.landscape.clone());
        names.extend([config.spec.target.name.clone(), config.spec.source.name.clone()]);
    }
    let own = Some(flow.key.namespace());
    let stopped = unreadable::<Landscape>(store, own).iter().any(|it| landscapes.contains(it.name()))
        || unreadable::<Stage>(store, None).iter().any(|it| names.contains(it.name()))
        || unreadable::<VectorTemplate>(store, own).iter().any(|it| names.contains(it.name()));
    Ok(!stopped)
}

fn unreadable<K: Object>(store: &MemoryStore, namespace: Option<&str>) -> Vec<std::sync::Arc<Document>> {
    let all = store.collection::<K>().list(namespace).items;
    all.into_iter().filter(|it| it.parse::<K>().is_err()).collect()
}
