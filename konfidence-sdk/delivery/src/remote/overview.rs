//! A Stage as the agent's own cluster knows it, for an admin who cannot ask the hub (L34).

use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::marks::{Abort, generation};
use konfidence_sdk_core::store::{Key, ObjectStore, StoreError};
use konfidence_types::Conditions;
use konfidence_types::cluster::{Anchor, LocalRollback, POD_FAILING};
use konfidence_types::condition_type::{READY, STALLED};
use konfidence_types::delivery::ReturnReason::ReturnFailed;
use konfidence_types::delivery::condition_type::RETURNED;
use konfidence_types::gateway::HttpRoute;
use kube::ResourceExt;
use serde::Serialize;

use super::{anchor, rollback, stand_in};
use crate::route::has_users;
use crate::{route_name, vector_id};

/// How far a rollback in the agent's cluster is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase", tag = "state", content = "message")]
#[non_exhaustive]
pub enum RollbackState {
    /// The agent has not begun it.
    Requested,
    /// With what it waits for.
    Running(String),
    /// The vector is active, and ready.
    Done,
    /// With the cause.
    Failed(String),
}

/// What an anchor and its route say about a Stage.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AnchoredStage {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The name under which the cluster has joined the hub.
    pub cluster: String,
    /// The vector that it asks for. An agent of an earlier release does not record that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vector: Option<String>,
    /// The vectors that may answer its users.
    pub answering: Vec<String>,
    /// The vector to which a rollback would go.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_good: Option<String>,
    /// The last rollback in this cluster, until the agent follows its hub again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<LocalRollback>,
    /// How far that is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub progress: Option<RollbackState>,
    /// A sentence for each thing that an admin should know.
    pub notes: Vec<String>,
}

impl AnchoredStage {
    /// Reads the route of `anchor`. Returns `None` for the anchor of a vector.
    ///
    /// # Errors
    /// If the route cannot be read.
    pub async fn read<S: ObjectStore<HttpRoute> + ?Sized>(
        store: &S,
        anchor: &Anchor,
    ) -> Result<Option<Self>, StoreError> {
        let (spec, namespace) = (&anchor.spec, anchor.namespace().unwrap_or_default());
        if anchor::stage_named(&anchor.name_any()).is_none() {
            return Ok(None);
        }
        let route =
            Reader::cached(store).optional().get(&Key::<HttpRoute>::new(&namespace, route_name(&spec.stage))).await?;
        let progress = state_of_rollback(anchor);
        Ok(Some(Self {
            namespace,
            name: spec.stage.clone(),
            cluster: spec.cluster.clone(),
            vector: spec.vector.clone(),
            answering: answering(anchor, route.found().map(|route| &**route)),
            last_good: spec.vector.as_ref().and(rollback::last_good(spec).ok().cloned()),
            rollback: spec.rollbacks.first().cloned(),
            notes: notes(anchor, progress.as_ref()),
            progress,
        }))
    }
}

/// Returns the vectors that the route sends users to, and those that an application's own Services may lead to.
pub(super) fn answering(anchor: &Anchor, route: Option<&HttpRoute>) -> Vec<String> {
    let spec = &anchor.spec;
    let asked = spec.vector.as_ref().zip(spec.generation);
    let left = spec.rollbacks.iter().map(|rollback| (&rollback.from, rollback.from_generation));
    let kept = spec.active.iter().flat_map(|record| &record.kept).map(|kept| (&kept.vector, kept.stage_generation));
    let is_routed = |(vector, generation): &(&String, i64)| {
        route.is_some_and(|route| has_users(route, &vector_id(&spec.stage, vector, *generation)))
    };
    let routed = asked.into_iter().chain(left).chain(kept).filter(is_routed).map(|(vector, _)| vector);
    let mut vectors = Vec::new();
    for vector in routed.chain(&spec.displaced_by).chain(spec.active.as_ref().map(|record| &record.vector)) {
        if !vectors.contains(vector) {
            vectors.push(vector.clone());
        }
    }
    vectors
}

pub(super) fn state_of_rollback(anchor: &Anchor) -> Option<RollbackState> {
    let rollback = anchor.spec.rollbacks.first()?;
    let stage = stand_in::stored_stage(anchor).filter(|stage| Some(generation(stage)) == anchor.spec.generation);
    let Some(stage) = stage else { return Some(RollbackState::Requested) };
    let current = |type_| stage.condition(type_).filter(|it| it.observed_generation == stage.metadata.generation);
    let is_active = stage.active().is_some_and(|record| record.stage_generation == generation(&stage));
    let open_return = current(RETURNED).filter(|returned| returned.status != "True");
    let failed_return = open_return.filter(|returned| returned.reason == ReturnFailed.as_str());
    let abort = Abort::of(&stage, &rollback.vector).map(|abort| abort.reason);
    if let Some(cause) = abort.or_else(|| failed_return.or(current(STALLED)).map(|failure| failure.message.clone())) {
        return Some(RollbackState::Failed(cause));
    }
    let awaited = match current(READY) {
        Some(ready) if ready.status != "True" => &ready.message,
        Some(_) if let Some(returned) = open_return => &returned.message,
        Some(_) if is_active => return Some(RollbackState::Done),
        _ => "the agent has begun it",
    };
    let pod = stage.condition(POD_FAILING).map(|pod| format!("; {}", pod.message)).unwrap_or_default();
    Some(RollbackState::Running(format!("{awaited}{pod}")))
}

fn notes(anchor: &Anchor, progress: Option<&RollbackState>) -> Vec<String> {
    let spec = &anchor.spec;
    let mut notes = Vec::from_iter(spec.rollbacks.first().map(|rollback| rollback::describe(rollback, &spec.cluster)));
    notes.extend(match progress {
        Some(RollbackState::Requested) => Some("the agent has not begun that rollback; check that it runs".into()),
        Some(RollbackState::Running(awaited)) => Some(format!("that rollback is under way: {awaited}")),
        Some(RollbackState::Failed(cause)) => Some(format!("that rollback has failed: {cause}")),
        Some(RollbackState::Done) => None,
        None => rollback::is_aborted(spec).then(|| "its last rollout was aborted".into()),
    });
    if spec.orphaned {
        notes.push("the hub no longer has it for this cluster".into());
    } else if spec.held_since.is_some() {
        notes.push("it does not follow the hub until `konfidence cluster resume` is run there".into());
    }
    notes
}
