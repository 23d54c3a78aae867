//! Construction of writes, and their projection onto the members.

use konfidence_types::{Condition, EventReason, Stage, SucceededReason, annotation, condition_type};
use serde_json::{Value, json};

use super::Deciding;
use super::member::Member;
use crate::condition::{Moves, merge, with};
use crate::event::{Event, Severity};
use crate::kernel::{Expected, Then};
#[cfg(feature = "ablation")]
use crate::promotion::ablation;
use crate::promotion::memory::{describe, reported_message};
use crate::promotion::objects::record::{Record, RecordedHold};
use crate::promotion::objects::state::Phase;
use crate::promotion::steps::{Action, Step, Write, step};
use crate::store::{Key, ObjectRef, Version};

/// A new `Succeeded` condition with its status fields and event.
pub(super) struct Transition {
    pub(super) action: Action,
    pub(super) status: &'static str,
    pub(super) reason: SucceededReason,
    pub(super) message: String,
    /// Further fields of the status.
    pub(super) fields: Value,
    /// The event to emit, unless an earlier write has reported the transition.
    pub(super) event: Option<(EventReason, Severity)>,
}

impl Deciding<'_> {
    /// Adds `step` to the plan, unless its write was refused and is not yet due again. Returns whether it was added.
    pub(super) fn push(&mut self, mut step: Step) -> bool {
        let mut keeps_failing = self.memory.keeps_failing(&step, self.now);
        if !self.memory.refused.is_empty() {
            let id = self.snapshot.write_id(&step);
            if let Some(refused) = self.memory.refused.get(&id) {
                // Only a new refusal replaces the stored message. Two controllers that got different ones would
                // otherwise overwrite each other's for ever.
                let is_new = self.facts.failures.iter().any(|failed| failed.step.action == step.action);
                let reported = self.config().filter(|_| !is_new).and_then(|config| reported_message(config, &step));
                self.refusal.get_or_insert_with(|| describe(&step, reported.unwrap_or(&refused.message)));
                keeps_failing = true;
                if self.now < refused.until {
                    self.plan.wake_at(refused.until);
                    return false;
                }
            }
        }
        if keeps_failing {
            // The pass continues, so that the next decision reports the failure (P58).
            step.on_failure.uncertain = Then::DecideAgain;
        }
        self.plan.push(step);
        true
    }

    /// Sets `Succeeded` on the member at `index`. Returns whether the step is planned.
    pub(super) fn write_transition(&mut self, index: usize, transition: Transition) -> bool {
        let Some(member) = self.members.get(index) else { return false };
        let condition = merge(
            member.succeeded(),
            condition_type::SUCCEEDED,
            (transition.status, transition.reason.as_str()),
            transition.message.clone(),
            member.stored.metadata.generation,
            Moves::OnReason,
            self.now,
        );
        let event =
            transition.event.map(|(reason, severity)| promotion_event(member, reason, severity, transition.message));
        self.write_condition(index, transition.action, condition, transition.fields, event)
    }

    /// Writes one condition and the derived state on the member at `index`. Returns whether the step is planned; if
    /// not, the member is unchanged.
    pub(super) fn write_condition(
        &mut self,
        index: usize,
        action: Action,
        condition: Condition,
        fields: Value,
        event: Option<Event>,
    ) -> bool {
        let Some(member) = self.members.get(index) else { return false };
        let conditions = with(member.conditions(), condition);
        let state = Phase::with_conditions(&member.stored, &conditions).state().as_str();
        let mut status = json!({"conditions": conditions, "state": state});
        if let (Some(status), Value::Object(fields)) = (status.as_object_mut(), fields) {
            status.extend(fields);
        }
        let write = Write::status(&member.key(), member.version(), json!({ "status": status }));
        let mut step = step(action, member.reference(), write);
        // A start is reported only if the promotion is still live at the end of the pass (P47).
        if action == Action::Start { &mut step.held } else { &mut step.events }.extend(event);
        let is_written = self.push(step);
        if let Some(member) = self.members.get_mut(index).filter(|_| is_written) {
            member.write(conditions);
        }
        is_written
    }

    /// Writes one annotation on the member at `index`, which moves no transition time.
    pub(super) fn annotate(&mut self, index: usize, action: Action, name: &str, value: &str) -> bool {
        let Some(member) = self.members.get(index) else { return false };
        let merge = json!({"metadata": {"annotations": {name: value}}});
        let write = Write::patch(&member.key(), member.version(), merge);
        self.push(step(action, member.reference(), write))
    }

    /// Writes vector, record and promoted-by annotation in one patch that changes nothing else (P34). A Stage that
    /// already has the vector gets only the annotations (P35).
    pub(super) fn write_stage(&mut self, index: usize, stage: &Stage, action: Action) {
        let Some(member) = self.members.get(index) else { return };
        let record = Record {
            owner: self.snapshot.owner().unwrap_or_default().to_owned(),
            sequence: member.sequence(),
            promotion: member.uid().to_owned(),
            vector: member.vector().to_owned(),
            hold: RecordedHold::of(&member.stored),
        };
        let records =
            crate::promotion::objects::record::Records::of(stage).text_with(self.snapshot.key.name(), &record);
        let mut merge = json!({"metadata": {"annotations": {
            annotation::PROMOTED_BY: member.key().to_string(),
            annotation::PROMOTIONS: records,
        }}});
        for (name, value) in super::clearance::changed_marks(&member.stored, stage, self.now) {
            merge["metadata"]["annotations"][name] = value.into();
        }
        if stage.spec.vector != member.vector() {
            merge["spec"] = json!({"vector": self.pinned_vector(index)});
        }
        self.push(step(action, member.reference(), stage_write(stage, merge)));
    }

    /// Returns the vector that the member at `index` pins, whatever its source holds by now (S4).
    fn pinned_vector(&self, index: usize) -> Option<String> {
        ablate!(WritesCurrentVector => if let Some(vector) = ablation::current_vector(self) { return Some(vector) });
        self.members.get(index).map(|member| member.vector().to_owned())
    }
}

/// Builds an event on a promotion, whose note names the vector (P47).
pub(super) fn promotion_event(member: &Member, reason: EventReason, severity: Severity, message: String) -> Event {
    Event {
        regarding: ObjectRef::of(&*member.stored),
        severity,
        reason: reason.as_str(),
        action: "Promote",
        note: if message.contains(member.vector()) {
            message
        } else {
            format!("vector {}: {message}", member.vector())
        },
        identity: None,
    }
}

/// Builds a patch that expects exactly the viewed version of `stage`, even after another step has written it (R6).
pub(super) fn stage_write(stage: &Stage, merge: Value) -> Write {
    Write::patch(&Key::of(stage), Expected::Exactly(Version::of(stage)), merge)
}
