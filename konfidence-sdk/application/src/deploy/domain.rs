//! The domain as the kernel drives it.

use jiff::Timestamp;
use konfidence_sdk_core::deployers::write_id;
use konfidence_sdk_core::event::Event;
use konfidence_sdk_core::kernel::retried::RetriedJob;
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, KindVisitor, NoCheck, Reader, Report, Task,
};
use konfidence_sdk_core::store::{Key, ObjectRef, StoreError};
use konfidence_types::Stage;

use super::live::{Access, LiveError, Survey};
use super::load::{self, Snapshot, Subject};
use super::memory::Memory;
use super::steps::{Action, Effect};
use super::store::ApplicationStore;
use super::{Applications, affected, decide};

impl Domain for Applications {
    const NAME: &'static str = "application";
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn ApplicationStore;
    type Key = Key<Stage>;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = NoCheck;
    type Effect = Effect;
    type Memory = Memory;

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        memory: &Memory,
    ) -> Result<Snapshot, StoreError> {
        let mut snapshot = load::load(read, &self.settings, key, memory).await?;
        if let Subject::Stage(view) = &mut snapshot.0 {
            match &self.live {
                Some(live) => view.runs_workloads = live.runs_workloads(),
                None => view.survey.access = Access::NotOffered,
            }
        }
        Ok(snapshot)
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        Ok(decide::decide(facts))
    }

    async fn verify(
        &self,
        _: &Reader<'_, Self::Store>,
        _: &Self::Key,
        _: &mut Snapshot,
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }

    fn background(&self) -> Option<&Background<Self::Key>> {
        Some(&self.background)
    }

    async fn perform(&self, effect: &Effect, memory: &mut Memory) -> Result<(), Failure> {
        match effect {
            Effect::Read(read) => {
                let work = read.clone().run(self.vectors.clone());
                let job = RetriedJob::start(&self.background, read.stage.clone(), memory.read_of(&read.vector), work);
                memory.reading = Some((read.vector.clone(), job));
            }
            Effect::Inspect(inspect) => {
                let work = inspect.clone().run(self.vectors.clone(), self.live.clone());
                let before = memory.inspection_of(&inspect.attempt);
                let job = RetriedJob::start(&self.background, inspect.stage.clone(), before, work);
                memory.inspecting = Some((inspect.attempt.clone(), job));
            }
            Effect::Look(stage, place, looks, now) => {
                let mut survey = memory.used_survey.take().unwrap_or_default();
                if let Some(live) = &self.live {
                    survey.take(&**live, place, looks).await.map_err(|error| store_error(stage, error))?;
                }
                memory.survey = Some(Survey { asked_at: Some(*now), ..survey });
            }
            Effect::Change(stage, place, change) => {
                if let Some(live) = &self.live {
                    live.send(&change.request(place)).await.map_err(|error| failure(stage, error))?;
                }
            }
        }
        Ok(())
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, now: Timestamp) {
        memory.used_survey = memory.survey.take();
        let view = if let Subject::Stage(view) = &snapshot.0 { Some(view) } else { None };
        match (&mut memory.reading, view.and_then(|view| view.reading.as_ref())) {
            (Some((_, job)), Some(seen)) => job.decided(seen, now),
            (reading, _) => *reading = None,
        }
        match (&mut memory.inspecting, view.and_then(|view| view.inspection.as_ref())) {
            (Some((_, job)), Some(seen)) => job.decided(seen, now),
            (inspecting, _) => *inspecting = None,
        }
    }

    fn note(memory: &mut Memory, _: &Snapshot, report: &Report<Self>) -> Vec<Event> {
        // A refusal is reported by the condition of the vector.
        match &report.step.task {
            Task::Write(write) => _ = memory.refused.note(write_id(write), report),
            Task::Effect(Effect::Change(.., change)) => _ = memory.refused_changes.note(change.id(), report),
            _ => {}
        }
        Vec::new()
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        affected::kinds(kinds);
    }
}

fn store_error(stage: &Key<Stage>, error: LiveError) -> StoreError {
    StoreError::Unavailable { object: ObjectRef::named(stage), message: error.message, outage: false, source: None }
}

/// Classifies the failure of a write to a live object.
fn failure(stage: &Key<Stage>, error: LiveError) -> Failure {
    match error.code {
        404 | 409 => StoreError::Conflict { object: ObjectRef::named(stage) }.into(),
        _ if error.is_transient() => store_error(stage, error).into(),
        // The text about an invalid object quotes its values.
        code => {
            let message =
                if code == 403 { error.message } else { format!("the server answers with the status {code}") };
            Failure::Refused { server_message: message.clone(), message }
        }
    }
}
