//! The events of a pass: emitted at once, held until its end, or stored before the next step.

use super::domain::Domain;
use super::step::{Step, Task};
use super::write::Target;
use crate::event::{Event, EventSink};

/// The events that wait for the end of a pass (K-h), each with the object whose later steps may retract it.
#[derive(Default)]
pub(super) struct HeldEvents(Vec<(Option<Target>, Event)>);

impl HeldEvents {
    /// Emits or holds the events of a step that succeeded.
    pub(super) fn done<D: Domain>(&mut self, step: &Step<D>, events: &dyn EventSink) {
        let target = match &step.task {
            Task::Write(write) => Some(&write.target),
            _ => None,
        };
        if step.retracts {
            self.0.retain(|(of, _)| of.is_none() || of.as_ref() != target);
        }
        step.events.iter().cloned().for_each(|event| events.emit(event));
        self.0.extend(step.held.iter().map(|event| (target.cloned(), event.clone())));
    }

    /// Emits what was not retracted.
    pub(super) fn emit(self, events: &dyn EventSink) {
        self.0.into_iter().for_each(|(_, event)| events.emit(event));
    }
}
