//! The status of a held Stage. It has only what the anchor knows, because the rest is from a backup (L11, L32, L35).

use jiff::Timestamp;
use konfidence_sdk_core::event::Event;
use konfidence_sdk_core::kernel::Notes;
use konfidence_types::cluster::{AgentNotes, Anchor, CONNECTED, ClusterReason, HELD, POD_FAILING};
use konfidence_types::delivery::AnsweringReason::SeveralVectors;
use konfidence_types::delivery::condition_type::{
    ACTIVE_VECTOR_DOWN, ANSWERING, CHANGED_BY_HAND, CHECKING, DEPLOYMENT_FAILING, GATEWAY_PENDING, HOOK_FAILED, IMPACT,
    REMARKS, RETURN_INCOMPLETE, RETURNED, SIDE_BY_SIDE, WATCH_FAILED,
};
use konfidence_types::gateway::HttpRoute;
use konfidence_types::{Conditions, Stage, StageStatus};
use kube::ResourceExt;

use super::overview::{RollbackState, answering, state_of_rollback};
use super::{note_unknown, rollback};
use crate::steps::STYLE;

/// The conditions that describe the cluster, and that nothing brings up to date during a hold.
const OUTDATED: [&str; 14] = [
    ACTIVE_VECTOR_DOWN,
    ANSWERING,
    CHECKING,
    DEPLOYMENT_FAILING,
    GATEWAY_PENDING,
    IMPACT,
    POD_FAILING,
    REMARKS,
    CHANGED_BY_HAND,
    HOOK_FAILED,
    RETURN_INCOMPLETE,
    RETURNED,
    SIDE_BY_SIDE,
    WATCH_FAILED,
];

pub(super) fn status(
    stage: &Stage,
    anchor: &Anchor,
    route: Option<&HttpRoute>,
    now: Timestamp,
) -> (StageStatus, Vec<Event>) {
    let (spec, vectors) = (&anchor.spec, answering(anchor, route));
    let mut notes = Notes::of(STYLE, stage, now);
    let is_mixed = vectors.len() > 1;
    OUTDATED.into_iter().filter(|type_| *type_ != ANSWERING || !is_mixed).for_each(|type_| notes.remove(type_));
    if is_mixed {
        notes.set(ANSWERING, true, SeveralVectors, serde_json::Value::from(vectors.clone()));
    }
    let (reason, message) = cause(stage, anchor, &vectors);
    if notes.set(HELD, true, reason, &message) {
        notes.warn(reason, &message);
    }
    for (held, since) in notes.conditions.iter_mut().filter(|it| it.type_ == HELD).zip(&spec.held_since) {
        held.last_transition_time = since.clone();
    }
    // Otherwise the hub writes `Ready` and `Serving`.
    if stage.is(CONNECTED) {
        note_unknown(&mut notes, reason, &message);
    }

    let mut status = stage.status.clone().unwrap_or_default();
    status.conditions = notes.conditions;
    if let Some(record) = spec.active.clone() {
        (status.active, status.vector_history) = (Some(record.into()), spec.vector_history.clone());
    }
    let mut agent = AgentNotes::default();
    agent.serial = spec.serial;
    agent.settings.clone_from(&spec.settings);
    agent.rolled_back.clone_from(&spec.rolled_back);
    agent.rollbacks.clone_from(&spec.rollbacks);
    status.agent = spec.serial.and(Some(Box::new(agent)));
    (status, notes.events)
}

/// Returns the reason and the message of the hold.
fn cause(stage: &Stage, anchor: &Anchor, answering: &[String]) -> (ClusterReason, String) {
    let (cluster, name) = (&anchor.spec.cluster, stage.name_any());
    // That command takes the namespace of the landscape too.
    let project = rollback::last_flow(stage).map(|(project, _)| project.to_owned()).or_else(|| stage.namespace());
    let resume = format!("`konfidence cluster resume stage/{name} -n {}`", project.unwrap_or_default());
    if let Some(rollback) = anchor.spec.rollbacks.first() {
        let outcome = match state_of_rollback(anchor) {
            Some(RollbackState::Done) => String::new(),
            Some(RollbackState::Failed(cause)) => format!("; that has failed: {cause}"),
            _ => "; that is under way".into(),
        };
        let remedy = if stage.spec.vector == rollback.vector {
            format!("run {resume}")
        } else {
            format!("{}, and run {resume}", rollback::how_to_follow(stage, &rollback.vector))
        };
        let message = format!(
            "{}{outcome}; nothing more is released there until you {remedy}",
            rollback::describe(rollback, cluster)
        );
        return (ClusterReason::RolledBackLocally, message);
    }
    let serving = match answering {
        [] => "whatever runs keeps serving".into(),
        [vector] => format!("{vector} keeps serving"),
        several => format!("{} both keep running, because a release was under way", several.join(" and ")),
    };
    let message = format!(
        "this is not the Stage that the cluster {cluster} has followed, or an older state of it or of its settings, so \
         nothing changes there and {serving}; promote the vector that is to serve, and run {resume}"
    );
    (ClusterReason::HubDiffers, message)
}
