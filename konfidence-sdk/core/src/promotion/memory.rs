//! Process memory of writes that the API server refuses permanently, other than Stage writes (P58).
//!
//! A refused write is reported on the config's `Ready` and in one event, and is retried with the exponential delay of
//! P38. Steps that do not depend on it continue. A write is identified by its content, so a change that alters the
//! write is tried at once and an unrelated change is not. Safety does not depend on this memory: a restarted process
//! tries once more.
//!
//! A write that keeps failing with transient errors, as behind an admission webhook that is down, is treated the same
//! way, but with a short, constant delay.

use jiff::{SignedDuration, Timestamp};
use konfidence_types::{Condition, EventReason, ReadyReason, VectorPromotionConfig, condition, condition_type};
use serde_json::Value;

use super::Promotions;
use super::decide::stage_failure::StageWriteFailure;
use super::snapshot::Snapshot;
use super::steps::{Act, Action, Step, Write};
use crate::clock::after;
use crate::condition::foreign;
use crate::event::{Event, Severity};
use crate::kernel::{Failure, Op, Plan, RefusedWrites, Report, Task, Then, fingerprint};
use crate::store::ObjectRef;

/// Duration of transient failures after which a write is reported, and from then on the delay between its attempts.
const OUTAGE: SignedDuration = SignedDuration::from_secs(30);

/// Delay between attempts of a report that keeps failing too: then the whole server is probably down.
const REPORT_DELAY: SignedDuration = SignedDuration::from_mins(2);

/// Identity of a write by its content, without the times and versions in which attempts differ.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct WriteId {
    action: Action,
    subject: String,
    content: u64,
}

impl WriteId {
    /// Identifies the write of `step` for this generation of the config.
    pub(super) fn new(step: &Step, generation: Option<i64>) -> Self {
        let Act { kind, subject } = &step.action;
        let (subject, content, volatile) = match &step.task {
            // Name and sequence are left out: a creation that admission rewrote has used them up, and the next one
            // would not be delayed.
            Task::Write(Write { op: Op::Create(promotion), .. }) => ("", &promotion["spec"], "sequence"),
            Task::Write(Write { op: Op::PatchStatus(merge), .. }) => (&*subject.name, merge, "lastTransitionTime"),
            _ => (&*subject.name, &Value::Null, ""),
        };
        Self { action: *kind, subject: subject.to_owned(), content: fingerprint(content, &[volatile], generation) }
    }
}

/// Describes the refusal of `step`, ending with the server's `message`.
pub(super) fn describe(step: &Step, message: &str) -> String {
    describe_action(step.action.kind, &step.action.subject.name, message)
}

fn describe_action(action: Action, subject: &str, message: &str) -> String {
    match action {
        Action::Create => format!("promotion {subject} cannot be created: {message}"),
        Action::Delete => format!("promotion {subject} cannot be deleted: {message}"),
        action if action.writes_config() => format!("the status of the config cannot be written: {message}"),
        _ => format!("promotion {subject} cannot be written: {message}"),
    }
}

/// What a controller remembers about one config between reconciles: which writes have failed, and when to retry them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Memory {
    /// The refused writes, and when each may be retried.
    pub(super) refused: RefusedWrites<WriteId>,
    /// The step whose transient failure ended the last passes, and the time of the first one. Boxed, because
    /// every config has a memory and few have a failure.
    pub(super) failing: Option<(Box<Act>, Timestamp)>,
}

impl Memory {
    /// Recovers from the stored `Ready` which write of `plan` is refused. When it is due again is not stored.
    pub(super) fn from_ready(snapshot: &Snapshot, plan: &Plan<Promotions>) -> Option<Self> {
        let config = snapshot.config.found()?;
        // `Ready` cannot report that its own write is refused.
        plan.steps.iter().filter(|step| step.action.kind != Action::ReportReady).find_map(|step| {
            let id = snapshot.write_id(step);
            let message = reported_message(config, step)?.to_owned();
            // `Ready` does not say whether the failure is permanent, so no candidate is shown to pass this write.
            let mut recovered = Self::default();
            recovered.refused.postpone(id, message, Timestamp::MAX, ());
            Some(recovered)
        })
    }

    /// Describes a refused write of `promotion` that is not yet due again.
    pub(super) fn refusal_of(&self, promotion: &str, now: Timestamp) -> Option<String> {
        let mut delayed = self.refused.iter().filter(|(_, refused)| now < refused.until);
        let (id, refused) = delayed.find(|(id, _)| id.subject == promotion && !id.action.writes_config())?;
        Some(describe_action(id.action, promotion, &refused.message))
    }

    /// Returns whether `step` has been failing for so long that its next transient failure is reported.
    pub(super) fn keeps_failing(&self, step: &Step, now: Timestamp) -> bool {
        self.failing.as_ref().is_some_and(|(act, since)| **act == step.action && now.duration_since(*since) >= OUTAGE)
    }

    /// Remembers a failed write, or forgets one that has now succeeded. Returns a warning for the first refusal.
    pub(super) fn note(&mut self, snapshot: &Snapshot, report: &Report<Promotions>) -> Option<Event> {
        let act = &report.step.action;
        let failure = match report.failure() {
            _ if StageWriteFailure::of(report).is_some() => return None,
            Some(Failure::Uncertain { .. }) if report.then == Then::Fail => {
                self.failing.take_if(|(failing, _)| **failing != *act);
                self.failing.get_or_insert_with(|| (Box::new(act.clone()), report.at));
                return None;
            }
            Some(failure @ (Failure::Refused { .. } | Failure::Uncertain { .. })) => failure,
            _ => {
                self.failing.take_if(|(failing, _)| **failing == *act);
                if report.then == Then::Accept && !self.refused.is_empty() {
                    self.refused.forget(&snapshot.write_id(&report.step));
                }
                return None;
            }
        };
        if !self.refuse(snapshot.write_id(&report.step), failure, report.at) {
            return None;
        }
        let mut note = describe(&report.step, &foreign(&failure.to_string()));
        // The next candidate takes the promotion's name, so only the vector says which one may be given up.
        if let Task::Write(Write { op: Op::Create(promotion), .. }) = &report.step.task {
            note =
                format!("{note}; its vector is {}", foreign(promotion["spec"]["vector"].as_str().unwrap_or_default()));
        }
        tracing::warn!(target: "konfidence_sdk_core::promotion::memory", config = %snapshot.key, refused = note, "the API server refuses a write; it is tried again later");
        let config = snapshot.config.found().map(|config| ObjectRef::of(&**config));
        Some(Event {
            regarding: config.unwrap_or_else(|| report.step.action.subject.clone()),
            severity: Severity::Warning,
            reason: EventReason::WriteRefused.as_str(),
            action: "Promote",
            note,
            identity: None,
        })
    }

    /// Counts a failure of `write` and returns whether it is the first.
    fn refuse(&mut self, write: WriteId, failure: &Failure, now: Timestamp) -> bool {
        self.refused.forget_abandoned(now);
        let message = foreign(&failure.to_string());
        if failure.is_refusal() {
            return self.refused.refuse(write, message, now, ());
        }
        let delay = if write.action == Action::ReportReady { REPORT_DELAY } else { OUTAGE };
        self.refused.postpone(write, message, after(now, delay), ())
    }
}

/// Suffix of the `Ready` message that reports a refused write.
const RETRY_HINT: &str = "; it is tried again after a delay, and at once when it changes";

/// Returns the `Ready` message for a refused write.
pub(super) fn ready_message(refusal: &str) -> String {
    format!("{}{RETRY_HINT}", foreign(refusal))
}

/// Returns the stored `Ready` if it reports a refused write for the config's current generation.
pub(super) fn stored_ready(config: &VectorPromotionConfig) -> Option<&Condition> {
    let ready = condition(&config.status.as_ref()?.conditions, condition_type::READY)?;
    let is_refusal = ready.reason == ReadyReason::WriteRefused.as_str();
    (is_refusal && ready.observed_generation == config.metadata.generation).then_some(ready)
}

/// Returns the server's message if the stored `Ready` reports that `step` is refused.
pub(super) fn reported_message<'c>(config: &'c VectorPromotionConfig, step: &Step) -> Option<&'c str> {
    let message = &stored_ready(config)?.message;
    message.strip_suffix(RETRY_HINT).unwrap_or(message).strip_prefix(&describe(step, ""))
}
