//! The steps of this domain, and the form of its events and messages.

use std::fmt::Display;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::kratix::{MANUAL_RECONCILIATION, PromiseRevision, ResourceBinding};
use konfidence_types::upgrade::{ResourceRef, UpgradeRun, annotation};
use kube::core::ResourceExt;
use serde_json::json;

use super::evaluate::{Start, failure, transition_time};
use super::run::Stored;
use super::{UpgradeStore, Upgrades};
use crate::clock::{MAX_CLOCK_SKEW, after};
use crate::condition::{Moves, cut};
use crate::event::{Event, Severity};
use crate::first_of;
use crate::kernel::{self, Guard, NoteStyle, OnFailure, Op, Then, Write, Written};
use crate::store::{Key, ObjectRef, StoreError, Version};
use crate::text::OneLine;

pub(super) type Step = kernel::Step<Upgrades>;

/// Maximum length of the message of a condition or an event, in bytes (U74).
pub(super) const MAX_MESSAGE: usize = 1000;

/// The style of conditions (U72) and events. An event is stored once, however often a decision repeats it (U74).
pub(super) const STYLE: NoteStyle = NoteStyle::new("Upgrade", Moves::OnStatus).one_line(MAX_MESSAGE).identified();

/// Meaning of a step. The first value of a variant is the name of its run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum UpgradeAction {
    /// Creates the run of a trigger (U16).
    CreateRun(String),
    /// Writes the status of the plan.
    RecordPlan,
    /// Suspends a run that is about to be superseded (U56).
    Suspend(String),
    /// Writes `supersededBy` (U56).
    Supersede(String),
    /// Writes finalizer, identity and owner of a run (U8).
    Adopt(String),
    /// Records in an annotation how far a run has come (U111).
    Checkpoint(String),
    /// Gives the plan's turn to a run (U70).
    TakeTurn(String),
    /// Creates a ConfigMap of a snapshot (U26).
    CreateSnapshot(String),
    /// Deletes a ConfigMap of a snapshot (U28, U78).
    DeleteSnapshot(String),
    /// Stores an event before the status that it describes (U75).
    Announce,
    /// Writes the status of a run after evaluating its bindings.
    Record(String),
    /// Writes the status of a run without having evaluated bindings.
    Report(String),
    /// Reads the target revision live before starts (U64).
    ConfirmRevision,
    /// Sets the version of a binding (U32).
    Start(String, ResourceRef),
    /// Asks Kratix to repeat a failed workflow (U33).
    Retry(String, ResourceRef),
    /// Makes a delayed start conflict (U100).
    Fence(String, ResourceRef),
    /// Deletes a duplicate run, or one beyond the history limit (U96, U102).
    DeleteRun(String),
    /// Removes the finalizer of a run (U78).
    Release(String),
}

/// Returns a write whose refusal stops only the later writes of its run or plan (U85).
pub(super) fn write(action: UpgradeAction, write: Write<dyn UpgradeStore>) -> Step {
    Step::write(action, write).on_failure(OnFailure { refused: Then::DecideAgain, ..OnFailure::STRICT })
}

/// Returns the events and then the write that they describe (U75). A pass does not end in between, or slow events
/// could keep the write from ever being sent.
pub(super) fn announced(events: Vec<Event>, write: Step) -> impl Iterator<Item = Step> {
    let events = events.into_iter().map(|event| Step::announce(UpgradeAction::Announce, event));
    events.chain([write]).map(Step::continuing)
}

/// Returns Promise and version of a revision that is not being deleted (U64).
pub(super) fn offers(revision: &PromiseRevision) -> Option<(&str, &str)> {
    (!revision.is_deleting()).then_some((&revision.spec.promise_ref.name, &revision.spec.version))
}

pub(super) fn confirm(revision: &PromiseRevision) -> Step {
    let guard = Guard::holds(&Key::of(revision), |live| json!(live.and_then(offers)), json!(offers(revision)));
    Step::guard(UpgradeAction::ConfirmRevision, guard)
}

pub(super) fn start(run: &UpgradeRun, resource: &ResourceRef, start: Start<'_>, to: &str, now: Timestamp) -> Step {
    // The start has to be later than a failure that it saw, also within one second or by Kratix' clock (E6a).
    let seen = failure(start.binding).map(transition_time);
    let seen = seen.filter(|seen| start.retry.is_none() && (now..after(now, MAX_CLOCK_SKEW)).contains(seen));
    let acted = seen.map_or(now, |seen| after(seen, SignedDuration::from_secs(1)));
    let mut patch = json!({"metadata": {"annotations": {annotation::ACTED: format!("{acted}/{to}")}}});
    ablate!(StartReplacesLabels => patch["metadata"]["labels"] = json!(null));
    let moves = start.binding.spec.version != to;
    if moves {
        patch["spec"]["version"] = to.into();
        patch["metadata"]["annotations"][annotation::STARTED_BY] = run.id().into();
    }
    if let Some(failed_at) = start.retry {
        patch["metadata"]["labels"][MANUAL_RECONCILIATION] = "true".into();
        patch["metadata"]["annotations"][annotation::RETRIED_BY] = format!("{}/{failed_at}", run.id()).into();
    }
    let action = if moves { UpgradeAction::Start } else { UpgradeAction::Retry };
    let write = Write::patch(&Key::of(start.binding), Version::of(start.binding), patch);
    // After an uncertain failure the next decision judges whether the server or the binding is at fault (U101).
    Step::write(action(run.name().into(), resource.clone()), write)
        .on_failure(OnFailure { uncertain: Then::DecideAgain, ..OnFailure::INDEPENDENT })
        .answered(kept_annotations)
}

/// Fails if admission removed the marks of a start: it would otherwise be repeated without end.
fn kept_annotations(op: &Op, written: &Written) -> Result<(), StoreError> {
    let (Op::Patch(patch), Some(binding)) = (op, written.object::<ResourceBinding>()) else { return Ok(()) };
    let mut sent = patch["metadata"]["annotations"].as_object().into_iter().flatten();
    let dropped = sent.find(|(key, value)| binding.annotations().get(*key).is_none_or(|kept| *value != kept));
    dropped.map_or(Ok(()), |(key, _)| {
        let message = format!("admission removed the annotation {key}");
        Err(StoreError::Forbidden { object: ObjectRef::of(&*binding), message })
    })
}

pub(super) fn fence(run: &UpgradeRun, resource: &ResourceRef, binding: &ResourceBinding) -> Step {
    let version = Version::of(binding);
    let mark = format!("{}/{}", run.id(), version.resource_version);
    let write =
        Write::patch(&Key::of(binding), version, json!({"metadata": {"annotations": {annotation::FENCED: mark}}}));
    // Fences count only with the status write after them, so a pass does not end in between.
    Step::write(UpgradeAction::Fence(run.name().into(), resource.clone()), write)
        .on_failure(OnFailure { uncertain: Then::DecideAgain, ..OnFailure::FENCE })
        .continuing()
}

pub(super) fn normal(object: ObjectRef, reason: &'static str, note: impl Display) -> Event {
    STYLE.event(object, Severity::Normal, reason, note)
}

pub(super) fn warning(object: ObjectRef, reason: &'static str, note: impl Display) -> Event {
    STYLE.event(object, Severity::Warning, reason, note)
}

/// Returns `text` escaped and cut to `bytes`.
pub(super) fn one_line(text: impl Display, bytes: usize) -> String {
    cut(&OneLine(text).to_string(), bytes).to_owned()
}

/// Lists up to five items.
pub(super) fn some_of(items: impl IntoIterator<Item = impl Display>) -> String {
    first_of(items, 5, ", ")
}
