//! Anchors: their names, and whether a Stage of the hub is the one that its anchor remembers (L4, L10, L11).

use konfidence_sdk_core::kernel::{Seen, controller_reference};
use konfidence_sdk_core::marks::remote::{ACTIVATED, MAX_ACTIVATED, activated};
use konfidence_sdk_core::marks::{MAX_ROLLED_BACK, Marked, ROLLED_BACK, generation};
use konfidence_sdk_core::store::Key;
use konfidence_types::cluster::{Anchor, AnchorSpec, CLUSTER, CONNECTED, REMOVE_FROM};
use konfidence_types::delivery::ActiveVector;
use konfidence_types::{Conditions, Stage};
use kube::ResourceExt;

use crate::vector_id;

/// The anchor of a vector has its id as the name.
const OF_STAGE: &str = "stage.";

pub(super) fn key_of(stage: &Key<Stage>) -> Key<Anchor> {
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

/// Whose Stages an agent's domains follow.
#[derive(Clone, Debug, Default)]
pub(super) struct Party {
    pub(super) cluster: String,
    /// Whether these are not the hub's, but the agent's own copies of those that were rolled back in its cluster (L33).
    pub(super) stands_in: bool,
}

pub(super) fn tie(party: &Party, stage: &Seen<Stage>, anchor: Option<&Anchor>) -> Tie {
    let cluster = &*party.cluster;
    let own = stage.present().filter(|it| it.value(&CLUSTER).is_some_and(|name| name == cluster));
    match (own, anchor) {
        (_, Some(anchor)) if anchor.spec.cluster != cluster => Tie::Foreign,
        (Some(stage), Some(anchor)) if party.stands_in && !anchor.spec.rollbacks.is_empty() => {
            if differs(stage, anchor) { Tie::Held } else { Tie::Follows }
        }
        _ if party.stands_in => Tie::Foreign,
        (None, Some(_)) => Tie::Orphaned,
        (None, None) if stage.is_absent() => Tie::Absent,
        (None, None) => Tie::Foreign,
        (Some(stage), Some(anchor)) if anchor.spec.held_since.is_some() || differs(stage, anchor) => Tie::Held,
        (Some(stage), _) if stage.value(&REMOVE_FROM).is_some_and(|name| name == cluster) => Tie::Removed,
        (Some(stage), _) if stage.is(CONNECTED) => Tie::Follows,
        (Some(_), _) => Tie::Disconnected,
    }
}

/// Returns the number of the settings that the agent has last followed, as far as `stage` knows (L30).
pub(super) fn serial_of(stage: &Stage) -> Option<i64> {
    stage.status.as_ref()?.agent.as_ref()?.serial
}

/// Returns whether `stage` fails to be a later state of the one that `anchor` remembers.
fn differs(stage: &Stage, anchor: &Anchor) -> bool {
    let spec = &anchor.spec;
    // Delivery stops by itself at a record that it cannot read (R79).
    let is_unusable = stage.status.as_ref().and_then(|it| it.active.as_ref()).is_some_and(|it| it.get().is_err());
    let record = stage.active();
    let is_known = |known: &ActiveVector| {
        record.is_some_and(|it| (&it.vector_deployment, &it.vector) == (&known.vector_deployment, &known.vector))
    };
    let is_committed = record.is_some_and(|it| {
        let id = vector_id(&spec.stage, &it.vector, it.stage_generation);
        it.vector_deployment == id && spec.committing == Some(id)
    });
    // A backup from the middle of a rollout has the right generation, and would route to a vector that has been retired.
    let has_record = spec.active.as_ref().is_none_or(is_known) || is_committed || is_unusable;
    spec.uid != stage.metadata.uid
        || Some(generation(stage)) < spec.generation
        || serial_of(stage) < spec.serial
        || !has_record
}

/// Returns `spec` after the agent has seen `stage`.
pub(super) fn raised(mut spec: AnchorSpec, stage: &Stage) -> AnchorSpec {
    let vector = &stage.spec.vector;
    let on_stage = stage.value(&ROLLED_BACK).unwrap_or_default();
    // A replaced hub does not know what was rolled back, so only a new request for a vector ends that.
    let is_new_request = spec.vector.as_ref() != Some(vector);
    spec.rolled_back.retain(|it| !(on_stage.contains(it) || (is_new_request && it == vector)));
    spec.rolled_back.splice(..0, on_stage);
    spec.rolled_back.truncate(MAX_ROLLED_BACK);

    (spec.stage, spec.uid, spec.generation) = (stage.name_any(), stage.uid(), Some(generation(stage)));
    spec.vector = Some(vector.clone());
    spec.serial = serial_of(stage);
    let Some(record) = stage.active() else { return spec };
    spec.committing.take_if(|id| *id == record.vector_deployment);
    // The agent's token can write the Stage's list, so the anchor takes it only once, and then adds its own commits (L27).
    match &spec.active {
        None => spec.vector_history = first_history(stage, record),
        Some(known) if known.vector_deployment != record.vector_deployment => {
            spec.vector_history.insert(0, record.vector.clone());
            spec.vector_history.truncate(MAX_ACTIVATED);
            spec.displaced_by = None;
        }
        Some(_) => {}
    }
    spec.active = Some(record.clone());
    spec
}

fn first_history(stage: &Stage, record: &ActiveVector) -> Vec<String> {
    if stage.has(&ACTIVATED) {
        return activated(stage, &stage.spec.vector, record.vector == stage.spec.vector);
    }
    stage.status.iter().flat_map(|status| status.vector_history.clone()).collect()
}

/// Returns whether the Stage of `anchor` has asked for `vector`, now or as one that became active.
pub(super) fn knows(anchor: &Anchor, vector: &String) -> bool {
    let spec = &anchor.spec;
    spec.vector.as_ref() == Some(vector)
        || spec.active.as_ref().is_some_and(|record| record.vector == *vector)
        || spec.vector_history.contains(vector)
}
