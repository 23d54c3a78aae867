//! The objects that stand in for the hub after a rollback in the agent's cluster (L33).
//!
//! The agent runs its usual domains over them, so that rollback follows the same rules as any other. They live in its memory, and
//! the anchor gets a copy before each write to the cluster. So a restarted agent goes on where it was.

use std::sync::Arc;

use konfidence_sdk_core::kernel::controller_reference;
use konfidence_sdk_core::marks::{ABORTED, CLEARED, Cleared, Marked, ROLLED_BACK, generation};
use konfidence_sdk_core::store::Object;
use konfidence_types::cluster::{AgentNotes, Anchor, CLUSTER, LocalRollback};
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::{
    DeploymentTarget, StageVersion, StageVersionSpec, VectorDeployment, VectorDeploymentSpec, label,
};
use konfidence_types::extension::ADOPTED;
use konfidence_types::{Stage, StageSpec};
use kube::core::ObjectMeta;
use kube::{Resource, ResourceExt};
use serde_json::{Value, json};

use super::settings::OF_USERS;
use crate::{stage_of, vector_id};

/// Returns the Stage that `anchor` stands for, its children and the targets of its landscape, if it has been rolled back in this
/// cluster. A store has to take them with their uids and generations. They have no resource version.
pub fn stand_in(anchor: &Anchor) -> Vec<Value> {
    let Some(rollback) = anchor.spec.rollbacks.first() else { return Vec::new() };
    let mut stage = stored_stage(anchor).unwrap_or_else(|| first_stage(anchor));
    if Some(generation(&stage)) < anchor.spec.generation {
        ask_for(&mut stage, anchor, rollback);
    }
    let mut objects = vec![json!(stage)];
    if anchor.spec.objects.is_empty() {
        objects.extend(first_children(&stage, anchor, rollback));
    }
    let stored = anchor.spec.objects.iter().filter_map(|text| serde_json::from_str::<Value>(text).ok());
    objects.extend(stored.filter(|object| object["kind"] != *Stage::kind(&())));
    objects.extend(targets(anchor));
    objects
}

/// Returns the Stage as the agent has last stored it in `anchor`.
pub(super) fn stored_stage(anchor: &Anchor) -> Option<Stage> {
    serde_json::from_str(anchor.spec.objects.first()?).ok()
}

pub(super) fn text_of<K: Object>(object: &K) -> String {
    let mut object = object.clone();
    (object.meta_mut().resource_version, object.meta_mut().managed_fields) = (None, None);
    serde_json::to_string(&object).unwrap_or_default()
}

pub(super) fn texts_of_children<K: Object>(stage: &str, objects: &[Arc<K>]) -> Vec<String> {
    let children = objects.iter().filter(|object| stage_of(&object.name_any()) == Some(stage));
    children.map(|child| text_of(&**child)).collect()
}

fn metadata(anchor: &Anchor, name: &str, uid: String) -> ObjectMeta {
    ObjectMeta {
        namespace: anchor.namespace(),
        name: Some(name.into()),
        uid: Some(uid),
        generation: Some(1),
        creation_timestamp: anchor.creation_timestamp(),
        ..ObjectMeta::default()
    }
}

/// Returns the Stage as the agent last saw it on the hub. It has no mark, because a rollback needs no gate and no step.
fn first_stage(anchor: &Anchor) -> Stage {
    let spec = &anchor.spec;
    let mut stage = Stage::new(&spec.stage, StageSpec::default());
    stage.metadata =
        ObjectMeta { generation: Some(0), ..metadata(anchor, &spec.stage, spec.uid.clone().unwrap_or_default()) };
    let mut annotations = spec.settings.clone().unwrap_or_default().annotations;
    annotations.retain(|name, _| OF_USERS.contains(&&**name) || name == ADOPTED.name());
    stage.metadata.annotations = Some(annotations);
    stage.put(&CLUSTER, Some(&spec.cluster));
    let mut notes = AgentNotes::default();
    notes.serial = spec.serial;
    let status = stage.status.get_or_insert_default();
    status.agent = Some(Box::new(notes));
    status.active = spec.active.clone().map(Into::into);
    status.vector_history.clone_from(&spec.vector_history);
    stage
}

/// Changes `stage` as the promotion of a rollback would.
fn ask_for(stage: &mut Stage, anchor: &Anchor, rollback: &LocalRollback) {
    stage.metadata.generation = anchor.spec.generation;
    stage.spec.vector.clone_from(&rollback.vector);
    stage.put(&ABORTED, None);
    stage.put(&ROLLED_BACK, Some(&anchor.spec.rolled_back));
    stage.put(&CLEARED, Some(&Cleared { vector: rollback.vector.clone(), rollback: true, ..Cleared::default() }));
}

/// Returns the children that delivery would not create by itself, although their vectors run: those of the kept vector, and those
/// of a candidate, which needs its drain.
fn first_children(stage: &Stage, anchor: &Anchor, rollback: &LocalRollback) -> Vec<Value> {
    let Some(record) = &anchor.spec.active else { return Vec::new() };
    let mut objects = Vec::new();
    if let Some(kept) = record.kept.as_ref().filter(|kept| anchor.spec.vector_history.contains(&kept.vector)) {
        let [version, mut deployment] = children(stage, anchor, &kept.vector, kept.stage_generation);
        // Delivery looks at its endpoints before it gives it the users, and its deployer reports anew at once.
        let since = anchor.creation_timestamp();
        let ready =
            json!({"type": READY, "status": "True", "reason": "Kept", "message": "", "lastTransitionTime": since});
        deployment["status"] = json!({"conditions": [ready]});
        objects.extend([version, deployment]);
    }
    let earliest = anchor.spec.rollbacks.last().unwrap_or(rollback);
    if earliest.from != record.vector && !earliest.from.is_empty() {
        objects.extend(children(stage, anchor, &earliest.from, earliest.from_generation));
    }
    objects
}

fn children(stage: &Stage, anchor: &Anchor, vector: &str, generation: i64) -> [Value; 2] {
    let name = &anchor.spec.stage;
    let id = vector_id(name, vector, generation);
    let child = |kind: &str, owner| ObjectMeta {
        labels: Some([(label::STAGE_NAME.into(), name.clone())].into()),
        owner_references: Some(vec![owner]),
        ..metadata(anchor, &id, format!("{}-{kind}-{id}", stage.uid().unwrap_or_default()))
    };
    let mut version = StageVersion::new(&id, StageVersionSpec::new(name, generation, vector));
    version.metadata = child("version", controller_reference(stage));
    let mut deployment = VectorDeployment::new(&id, VectorDeploymentSpec::new(vector));
    deployment.metadata = child("deployment", controller_reference(&version));
    [json!(version), json!(deployment)]
}

fn targets(anchor: &Anchor) -> Vec<Value> {
    let specs = anchor.spec.settings.iter().flat_map(|settings| &settings.targets);
    let target = |(name, spec): (&String, &String)| {
        let mut target = DeploymentTarget::new(name, serde_json::from_str(spec).ok()?);
        target.metadata = metadata(anchor, name, format!("{}-target-{name}", anchor.namespace()?));
        Some(json!(target))
    };
    specs.filter_map(target).collect()
}
