//! What a process remembers of a VectorDeployment between passes. It paces requests and keeps a message steady; safety
//! does not rest on it.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::readiness::Readiness;
use konfidence_sdk_core::deployers::{STYLE, write_id};
use konfidence_sdk_core::event::{Event, Severity};
use konfidence_sdk_core::kernel::retried::RetriedJob;
use konfidence_sdk_core::kernel::{RefusedWrites, Report, Task, WriteId};
use konfidence_sdk_core::registry::vector::Content;
use konfidence_sdk_core::store::ObjectRef;
use konfidence_types::deployer::DeployerEvent;
use serde_json::Value;

use super::snapshot::{Slot, Subject};
use super::{Action, Deployer, Snapshot};

/// Minimum time between two equal updates of an object, so that a writer who keeps undoing them causes few writes.
const UPDATES_APART: SignedDuration = SignedDuration::from_secs(10);

/// What a process remembers of a VectorDeployment between passes. It paces requests; safety does not rest on it.
#[derive(Debug, Default)]
pub struct Memory {
    pub(super) refused: RefusedWrites<WriteId>,
    pub(super) reading: Option<RetriedJob<std::sync::Arc<Content>, String>>,
    /// The last update of each object, by [`Slot::title`].
    updates: BTreeMap<String, Update>,
    /// The last failure of each object that has not been ready since. Flux drops its message during the next attempt.
    failures: BTreeMap<String, String>,
    /// When the record was first read without its VectorDeployment.
    pub(super) retired_since: Option<Timestamp>,
}

#[derive(Debug)]
struct Update {
    write: WriteId,
    at: Timestamp,
    /// The stored spec, if the write left it as it was: the server adds or drops that difference by itself.
    unchanged_spec: Option<Value>,
}

impl Memory {
    pub(super) fn last_failure(&self, slot: &Slot) -> Option<&String> {
        self.failures.get(&slot.title())
    }

    /// Returns whether `write` is known to have no effect on the stored object of `slot`.
    pub(super) fn has_no_effect(&self, slot: &Slot, write: &WriteId) -> bool {
        let unchanged = self.last_update(slot, write).and_then(|update| update.unchanged_spec.as_ref());
        unchanged.is_some_and(|spec| slot.found().is_some_and(|stored| stored.spec == *spec))
    }

    /// Returns the earliest time at which `write` may be repeated.
    pub(super) fn next_update(&self, slot: &Slot, write: &WriteId) -> Option<Timestamp> {
        self.last_update(slot, write).map(|update| after(update.at, UPDATES_APART))
    }

    fn last_update(&self, slot: &Slot, write: &WriteId) -> Option<&Update> {
        self.updates.get(&slot.title()).filter(|update| update.write == *write)
    }

    /// Notes what a decision has read.
    pub(super) fn read(&mut self, snapshot: &Snapshot, now: Timestamp) {
        let since = self.retired_since.map_or(now, |since| since.min(now));
        self.retired_since = matches!(snapshot.0, Subject::Retired(..)).then_some(since);
        self.updates.values_mut().for_each(|update| update.at = update.at.min(now));
        let view = snapshot.view();
        match (&mut self.reading, view.and_then(|view| view.vector.as_ref()?.attempt.as_ref())) {
            (Some(task), Some(seen)) => task.decided(seen, now),
            (reading, _) => *reading = None,
        }
        let Some(view) = view else { return };
        for slot in view.slots() {
            match slot.readiness(view) {
                Readiness::Failing(why) => _ = self.failures.insert(slot.title(), why),
                Readiness::Pending(_) => {}
                _ => _ = self.failures.remove(&slot.title()),
            }
        }
    }

    /// Notes the result of a step, and returns the event that depends on it.
    pub(super) fn note(&mut self, snapshot: &Snapshot, report: &Report<Deployer>) -> Option<Event> {
        let Task::Write(write) = &report.step.task else { return None };
        let refusal = self.refused.note(write_id(write), report);
        match (&report.step.action, &report.result) {
            // A refused create is reported by the condition and its event.
            (Action::Create(_), _) => None,
            (Action::Update(kind), Ok(written)) => {
                let view = snapshot.view()?;
                let slot = view.slots().find(|slot| slot.kind == *kind && slot.name() == write.target.name)?;
                let unchanged_spec = slot.found().filter(|_| written.is_nothing()).map(|it| it.spec.clone());
                self.updates.insert(slot.title(), Update { write: write_id(write), at: report.at, unchanged_spec });
                let (object, reason) = (ObjectRef::of(&*view.deployment), DeployerEvent::ObjectUpdated.as_str());
                let note = format!("{} was given the spec that is recorded for this vector", slot.title());
                (!written.is_nothing()).then(|| STYLE.event(object, Severity::Normal, reason, note))
            }
            _ => {
                let reason = DeployerEvent::WriteRefused.as_str();
                refusal.map(|message| STYLE.event((&write.target).into(), Severity::Warning, reason, message))
            }
        }
    }
}
