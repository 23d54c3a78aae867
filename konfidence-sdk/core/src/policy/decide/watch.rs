//! The watch: the checks that go on after a vector has become active (G53, G54).

use konfidence_types::condition_type::{READY, SERVING};
use konfidence_types::delivery::ActiveVector;
use konfidence_types::git::{RELEASE_FAILED, UNREADY};
use konfidence_types::policy::Outcome;
use konfidence_types::{Condition, ServingReason, Stage, StageReason, condition};

use super::Rules;
use super::rollout::Draft;
use crate::condition::foreign;
use crate::event::Severity;
use crate::marks::journal::Decision;
use crate::marks::ledger::note_passed;
use crate::marks::{Marked, RECALLED, Recall, UNPROVEN, generation, is_unproven, vector_history};
use crate::policy::Action;
use crate::policy::progress::Progress;
use crate::policy::steps::STYLE;
use crate::release::way_back::way_back;
use crate::store::ObjectRef;

/// Maximum number of unproven vectors that a Stage remembers, which is more than `vectorHistory` has.
const MAX_UNPROVEN: usize = 20;

/// Enters the vector of `draft` as unproven, or removes it.
fn set_unproven(draft: &mut Draft, is_unproven: bool) {
    let (vector, mut all) = (draft.stage.spec.vector.clone(), draft.stage.value(&UNPROVEN).unwrap_or_default());
    all.retain(|it| *it != vector);
    if is_unproven {
        all.insert(0, vector);
        all.truncate(MAX_UNPROVEN);
    }
    draft.stage.put(&UNPROVEN, Some(&all).filter(|all| !all.is_empty()));
}

fn reported<'a>(stage: &'a Stage, type_: &str) -> Option<&'a Condition> {
    condition(&stage.status.as_ref()?.conditions, type_)
        .filter(|it| it.observed_generation == stage.metadata.generation)
}

/// Returns why the route leads to no pod. The Gateway then answers by itself, and counts that for no Service.
fn outage(stage: &Stage) -> Option<String> {
    // Through git, the pods are seen, and an outage that the vector has not caused does not fail it (V20).
    if let Some(unready) = reported(stage, UNREADY) {
        return (unready.reason == RELEASE_FAILED).then(|| unready.message.clone());
    }
    reported(stage, READY).filter(|it| it.reason == StageReason::ActiveVectorNotReady.as_str())?;
    reported(stage, SERVING).filter(|it| it.reason == ServingReason::BackendNotReady.as_str())?;
    Some("a Service has lost its ready endpoints after the vector became active".into())
}

impl Rules<'_> {
    /// Keeps a vector from being promoted onward, with the same write that allows its commit.
    pub(super) fn await_proof(draft: &mut Draft) {
        if draft.progress.as_ref().is_some_and(|it| it.is_beyond_steps() && it.rollout.watch.is_some()) {
            set_unproven(draft, true);
        }
    }

    /// Follows the active vector until its watch has ended.
    pub(super) fn watch(&mut self, draft: &mut Draft) {
        let view = self.view;
        if !is_unproven(&view.stage, view.vector()) {
            return;
        }
        let skipped = self.gates.skipped_steps().filter(|_| Recall::of(&view.stage).is_none());
        draft.progress = view.progress().or_else(|| self.new_watch()).filter(|_| skipped.is_none());
        let Some(progress) = &mut draft.progress else {
            if skipped.is_some() || !view.is_doubtful() {
                self.note_overrides(draft, skipped.as_slice());
                set_unproven(draft, false);
            }
            return;
        };
        if !progress.is_watched {
            progress.enter_next(view.active_vector().and_then(ActiveVector::since).unwrap_or(self.now));
            progress.is_watched = true;
        }
        let Some(run) = view.run() else { return };
        progress.entered = progress.entered.max(Some(run.since));
        let (readings, deadline) = (self.read(progress, &run), progress.deadline().unwrap_or(self.now));
        let failed = readings.iter().find(|it| it.outcome == Outcome::Failed);
        let failure =
            failed.map(|it| format!("check {} failed after the vector became active: {}", it.name, it.message));
        let is_ready = reported(&view.stage, READY).is_some_and(|it| it.status == "True");
        if let Some(reason) = failure.or_else(|| outage(&view.stage)) {
            progress.has_ended = true;
            self.recall(draft, &reason);
        } else if self.now < run.end() {
            self.plan.wake_at(run.end());
        } else if is_ready && readings.iter().all(|it| it.outcome == Outcome::Passed) {
            draft.progress = None;
            note_passed(&mut draft.stage, readings.into_iter().map(|reading| reading.name));
            set_unproven(draft, false);
        } else if self.now < deadline {
            self.plan.wake_at(deadline);
        } else if readings.iter().all(|it| it.measured.is_some()) {
            // Without evidence against it, the vector keeps its users. It stays unproven.
            (progress.has_ended, progress.readings) = (true, readings);
        }
    }

    /// Returns a watch for an unproven vector that has come back without steps, by a rollback or a restore.
    fn new_watch(&self) -> Option<Progress> {
        let rollout = self.view.rollout().filter(|it| it.watch.is_some() && !self.view.is_doubtful())?.clone();
        let step = i32::try_from(rollout.steps.len()).unwrap_or(0) + 2;
        Some(Progress {
            id: self.view.id(),
            rollout,
            step,
            entered: Some(self.now),
            is_watched: true,
            ..Progress::default()
        })
    }

    fn recall(&self, draft: &mut Draft, reason: &str) {
        let (stage, vector, reason) = (&*self.view.stage, self.view.vector(), foreign(reason));
        let good = way_back(stage, &vector_history(stage), vector).into_iter().find(|earlier| earlier.flaw.is_none());
        let to = good.filter(|earlier| !earlier.undoes_commit).map(|earlier| earlier.vector);
        let note = format!("{vector}: {reason}");
        draft.events.push(STYLE.event(ObjectRef::of(stage), Severity::Warning, "WatchFailed", note));
        draft.journal.note(Decision::Recalled(reason.clone()), self.now);
        draft.stage.put(&RECALLED, Some(&Recall { generation: generation(stage), vector: vector.into(), to, reason }));
        draft.action = Action::Abort;
    }
}
