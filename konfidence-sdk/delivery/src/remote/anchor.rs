//! Anchors: their names, and whether a Stage of the hub is the one that its anchor remembers (L4, L10, L11).

use konfidence_sdk_core::internal::marks::{Marked, generation};
use konfidence_sdk_core::kernel::{Seen, controller_reference};
use konfidence_sdk_core::store::Key;
use konfidence_types::Conditions;
use konfidence_types::cluster::{Anchor, AnchorSpec, CLUSTER, CONNECTED, REMOVE_FROM};
use konfidence_types::delivery::{ActiveVector, DeliveredStage};
use kube::ResourceExt;

/// The anchor of a vector has its id as the name.
const OF_STAGE: &str = "stage.";

pub(super) fn key_of(stage: &Key<DeliveredStage>) -> Key<Anchor> {
    Key::new(stage.namespace(), format!("{OF_STAGE}{}", stage.name()))
}

/// Returns the name of the Stage that the anchor `name` stands for, unless it stands for a vector.
pub(super) fn stage_named(name: &str) -> Option<&str> {
    name.strip_prefix(OF_STAGE)
}

pub(super) fn new(key: &Key<Anchor>, spec: AnchorSpec) -> Anchor {
    let mut anchor = Anchor::new(key.name(), spec);
    anchor.metadata.namespace = Some(key.namespace().into());
    anchor
}

/// Returns the anchor of the vector `id`, which goes with that of its Stage.
pub(super) fn of_vector(stage: &Anchor, id: &str) -> Anchor {
    let mut spec = AnchorSpec::default();
    (spec.cluster, spec.stage) = (stage.spec.cluster.clone(), stage.spec.stage.clone());
    let mut anchor = new(&Key::new(stage.namespace().unwrap_or_default(), id), spec);
    anchor.metadata.owner_references = Some(vec![controller_reference(stage)]);
    anchor
}

/// What an agent may do for a Stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tie {
    /// It follows the Stage.
    Follows,
    /// It would follow, but the hub does not count it as being in contact (L15).
    Disconnected,
    /// The Stage differs from its anchor, or did and has not been resumed (L11).
    Held,
    /// It is to take the Stage out of its cluster (L14).
    Removed,
    /// It has an anchor, and the hub has no such Stage for this cluster (L13).
    Orphaned,
    /// The Stage is not for this cluster and has no anchor, or its anchor is another agent's.
    Foreign,
    /// Neither side has it.
    Absent,
}

pub(super) fn tie(cluster: &str, stage: &Seen<DeliveredStage>, anchor: Option<&Anchor>) -> Tie {
    let own = stage.present().filter(|it| it.value(&CLUSTER).is_some_and(|name| name == cluster));
    match (own, anchor) {
        (_, Some(anchor)) if anchor.spec.cluster != cluster => Tie::Foreign,
        (None, Some(_)) => Tie::Orphaned,
        (None, None) if stage.is_absent() => Tie::Absent,
        (None, None) => Tie::Foreign,
        (Some(stage), Some(anchor)) if anchor.spec.held_since.is_some() || differs(stage, anchor) => Tie::Held,
        (Some(stage), _) if stage.value(&REMOVE_FROM).is_some_and(|name| name == cluster) => Tie::Removed,
        (Some(stage), _) if stage.is(CONNECTED) => Tie::Follows,
        (Some(_), _) => Tie::Disconnected,
    }
}

pub(super) fn active_of(stage: &DeliveredStage) -> Option<&ActiveVector> {
    stage.status.as_ref()?.active.as_ref()?.get().ok()
}

/// Returns whether `stage` fails to be a later state of the one that `anchor` remembers.
fn differs(stage: &DeliveredStage, anchor: &Anchor) -> bool {
    let spec = &anchor.spec;
    // Delivery stops by itself at a record that it cannot read (R79).
    let is_unusable = stage.status.as_ref().and_then(|it| it.active.as_ref()).is_some_and(|it| it.get().is_err());
    let id = active_of(stage).map(|record| &record.vector_deployment);
    // A backup from the middle of a rollout has the right generation, and would route to a vector that has been retired.
    let has_record = spec.active.as_ref().is_none_or(|known| id == Some(&known.vector_deployment))
        || (id.is_some() && id == spec.committing.as_ref());
    spec.uid != stage.metadata.uid || Some(generation(stage)) < spec.generation || !(has_record || is_unusable)
}

/// Returns `spec` after the agent has seen `stage`.
pub(super) fn raised(mut spec: AnchorSpec, stage: &DeliveredStage) -> AnchorSpec {
    (spec.stage, spec.uid, spec.generation) = (stage.name_any(), stage.uid(), Some(generation(stage)));
    if let Some(record) = active_of(stage) {
        spec.committing.take_if(|id| *id == record.vector_deployment);
        spec.active = Some(record.clone());
        spec.vector_history = stage.status.iter().flat_map(|status| status.vector_history.clone()).collect();
    }
    spec
}
