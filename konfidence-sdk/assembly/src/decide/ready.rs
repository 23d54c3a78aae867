//! The status of a template: `Ready`, the published vector, and the events that go with them (A27, A40, A42, A88).

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::{Notes, Step, Write};
use konfidence_sdk_core::registry::Reference;
use konfidence_sdk_core::registry::vector::{Content, Difference};
use konfidence_types::{Changes, Condition, VectorTemplateReason as Reason, VectorTemplateStatus, condition_type};

use super::Decider;
use crate::checks::{Answer, Held};
use crate::fault::Fault;
use crate::push::Order;
use crate::steps::{STYLE, TAGS_SELECTED};
use crate::{Action, Template, latest_vector};

/// Minimum time before a process writes the same `Ready` again (A112).
const REPEAT: SignedDuration = SignedDuration::from_secs(10);

/// Returns whether `reason` is a failure, rather than a success or a wait that a user has chosen.
fn is_failure(reason: Reason) -> bool {
    reason > Reason::Suspended && reason != Reason::WaitingForBase
}

/// Returns whether a user has to act. What is missing or does not answer may appear without that.
fn is_stalled(reason: Reason) -> bool {
    use Reason::{BaseNotFound, RateLimited, RegistryUnavailable, SecretNotFound, TagNotFound, WaitingForBase};
    !matches!(reason, BaseNotFound | WaitingForBase | SecretNotFound | TagNotFound | RateLimited | RegistryUnavailable)
}

impl Decider<'_> {
    fn notes(&self) -> Notes {
        let conditions = self.template.status.as_ref().map_or(&[][..], |status| &status.conditions);
        Notes::new(STYLE, &**self.template, conditions, self.now)
    }

    pub(super) fn report_fault(&mut self, fault: &Fault) {
        let is_known = !matches!(fault.reason, Reason::RateLimited | Reason::RegistryUnavailable);
        let mut notes = self.notes();
        if notes.set(condition_type::READY, is_known.then_some(false), fault.reason, &fault.message)
            && is_failure(fault.reason)
        {
            notes.warn("AssemblyFailed", &fault.message);
        }
        notes.stall(condition_type::READY, is_stalled(fault.reason));
        self.write_status(Action::Report(fault.reason), notes, |_| {});
    }

    pub(super) fn report_current(&mut self, vector: &Reference, held: &Held) {
        let version = vector.version().map_or_else(|| vector.to_string(), str::to_owned);
        let mut notes = self.notes();
        // The message of the publication stays for as long as it is true, so that a check writes nothing (A40).
        let kept = notes.get(condition_type::READY).filter(|ready| ready.message.contains(&version));
        let kept = kept.and_then(|ready| Some((ready.reason.parse::<Reason>().ok()?, ready.message.clone())));
        let kept = kept.filter(|(reason, _)| matches!(reason, Reason::VectorCreated | Reason::VectorAdopted));
        let (reason, message) = kept.unwrap_or_else(|| (Reason::NoDriftDetected, format!("{version} is up to date")));
        succeed(&mut notes, reason, &message);
        // Another writer's vector is verified by now, and promotion learns that from the digest (A117).
        self.write_status(Action::Report(reason), notes, |status| {
            status.latest_vector_digest = Some(held.manifest.digest.to_string());
        });
    }

    pub(super) fn publish(&mut self, order: &Order, held: &Held, was_there: bool) {
        let (version, previous) = (order.reservation.version, latest_vector(self.template));
        let changes = self.changes(previous, &held.content);
        let (reason, message) = if was_there && previous.is_none() {
            (Reason::VectorAdopted, format!("found {version} with the same content"))
        } else {
            let counts = changes
                .as_ref()
                .map(|it| format!(", {} added, {} removed, {} changed", it.added, it.removed, it.changed));
            let count = held.content.components.len();
            let components = format!("{count} component{}", if count == 1 { "" } else { "s" });
            (Reason::VectorCreated, format!("assembled {version}: {components}{}", counts.unwrap_or_default()))
        };
        let mut notes = self.notes();
        succeed(&mut notes, reason, &message);
        notes.normal(reason, &message);
        let took = self.memory.drift.and_then(|drift| self.now.duration_since(drift.first_seen).try_into().ok());
        let vector = format!("{}:{version}", self.template.spec.upload_target);
        self.write_status(Action::Publish { reason, took }, notes, |status| {
            status.latest_vector = Some(vector);
            status.latest_vector_digest = Some(held.manifest.digest.to_string());
            status.changes = changes;
        });
    }

    /// Returns the changes against the vector `previous`, unless that could not be read.
    fn changes(&self, previous: Option<&str>, content: &Content) -> Option<Changes> {
        let Some(previous) = previous else {
            return Some(
                Difference::between(&Content::new(content.format, Vec::new(), None), content).to_changes(None),
            );
        };
        let reference: Reference = previous.parse().ok()?;
        self.snapshot.checks.iter().find_map(|(question, checked)| match &checked.answer {
            Some(Answer::Vector(held)) if *question.reference() == reference => {
                Some(Difference::between(&held.content, content).to_changes(Some(previous)))
            }
            _ => None,
        })
    }

    /// Returns when `ready` may be written, if this process has just written it and another writer has replaced it.
    /// Two processes can see a registry differently for a while, and each write of one wakes the other.
    fn contested_until(&self, ready: &Condition) -> Option<Timestamp> {
        let (own, at) = self.memory.reported.as_ref()?;
        let is_same = (&own.reason, &own.message, own.observed_generation)
            == (&ready.reason, &ready.message, ready.observed_generation);
        Some(after(*at, REPEAT)).filter(|until| is_same && (*at..*until).contains(&self.now))
    }

    /// Sets the condition that says which tag each range has chosen, and why (A114).
    fn report_tags(&self, notes: &mut Notes) {
        let accounts = self.snapshot.checks.iter().filter_map(|(question, checked)| match &checked.answer {
            Some(Answer::Component(_, _, account)) if checked.failing.is_none() => {
                Some((question, account.as_deref()?))
            }
            _ => None,
        });
        // A publication asks no question, and the snapshot may still have those of an earlier spec.
        let current = accounts.filter(|(question, _)| self.questions.is_empty() || self.questions.contains(question));
        let mut accounts: Vec<_> = current.map(|(_, account)| account).collect();
        accounts.sort_unstable();
        if accounts.is_empty() {
            notes.remove(TAGS_SELECTED);
        } else {
            notes.set(TAGS_SELECTED, true, "Highest", accounts.join(". "));
        }
    }

    /// Writes the status, unless it is as it should be.
    fn write_status(&mut self, action: Action, mut notes: Notes, change: impl FnOnce(&mut VectorTemplateStatus)) {
        self.report_tags(&mut notes);
        let contested = notes.get(condition_type::READY).and_then(|ready| self.contested_until(ready));
        let mut status = self.template.status.clone().unwrap_or_default();
        (status.conditions, status.observed_generation) = (notes.conditions, self.template.metadata.generation);
        change(&mut status);
        if Some(&status) == self.template.status.as_ref() {
            return;
        }
        if let (Action::Report(_), Some(until)) = (action, contested) {
            self.plan.wake_at(until);
        } else {
            let write = Write::edit_status::<Template>(self.template, |template| template.status = Some(status));
            self.plan.push(Step::write(action, write).with_events(notes.events));
        }
    }
}

fn succeed(notes: &mut Notes, reason: Reason, message: &str) {
    let before = notes.get(condition_type::READY).and_then(|ready| ready.reason.parse().ok());
    notes.set(condition_type::READY, true, reason, message);
    notes.stall(condition_type::READY, false);
    if before.is_some_and(is_failure) {
        notes.normal("AssemblyRecovered", message);
    }
}
