//! What a process remembers of one template. A restart loses it, and the next decision continues from the record.

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::Written;
use konfidence_sdk_core::kernel::retried::RetriedJob;
use konfidence_sdk_core::registry::Digest;
use konfidence_sdk_core::registry::ocm::Progress;
use konfidence_types::{Condition, VectorTemplate, annotation, condition, condition_type};

use super::checks::{Answer, Question, Subscription};
use super::fault::Fault;
use super::keys::Keys;
use super::push::{self, Order, Pushed};
use super::record::Record;
use super::steps::{Requests, Work};
use super::{Action, Assembly, Effect, Snapshot, Template, annotated};

/// The checks, the Secrets and the push of one template. Dropping it ends its work in the background.
#[derive(Default)]
pub struct Memory {
    /// The template that all of this is about.
    pub(super) uid: Option<String>,
    pub(super) subscription: Option<Subscription>,
    /// The requests that have been served. `None` before the first check.
    pub(super) requests: Option<Requests>,
    pub(super) secrets: Option<Secrets>,
    pub(super) drift: Option<Drifting>,
    pub(super) push: Option<Push>,
    /// Number of consecutive reservations that followed a collision.
    pub(super) collisions: u32,
    /// Answers about the vector that was just published, which save reading it back.
    known: Vec<(Question, Answer)>,
    /// The last `Ready` that this process wrote, and when.
    pub(super) reported: Option<(Condition, Timestamp)>,
    pub(super) has_warned_of_record: bool,
    pub(super) has_warned_of_clock: bool,
}

/// The last reading of a template's Secrets (A62).
pub(super) struct Secrets {
    pub(super) keys: Result<Arc<Keys>, Fault>,
    pub(super) generation: Option<i64>,
    pub(super) requests: Requests,
    pub(super) read_at: Timestamp,
    /// Number of checks that had ended by then.
    pub(super) serial: u64,
    /// Number of consecutive readings that failed.
    pub(super) failures: u32,
}

/// Drift that is not published yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Drifting {
    pub(super) first_seen: Timestamp,
    /// The desired content and since when it is unchanged, while the template settles (A33).
    pub(super) content: Option<(Digest, Timestamp)>,
    /// When all tags were last checked again at the end of that time.
    pub(super) rechecked_at: Option<Timestamp>,
    pub(super) is_refreshed_by_user: bool,
}

impl Drifting {
    pub(super) fn new(first_seen: Timestamp) -> Self {
        Self { first_seen, content: None, rechecked_at: None, is_refreshed_by_user: false }
    }
}

pub(super) struct Push {
    pub(super) order: Arc<Order>,
    pub(super) task: RetriedJob<Pushed, Fault>,
    pub(super) progress: Progress,
    pub(super) reported_at: Timestamp,
    /// Whether a refresh has asked for the next attempt at once.
    pub(super) is_hurried: bool,
}

pub(super) fn requests(template: &VectorTemplate) -> Requests {
    let value = |name| annotated(&template.metadata, name).map(str::to_owned);
    let reserved = Record::of(template).reserved.map(|reserved| reserved.version.time());
    Requests { annotations: [annotation::REFRESH, annotation::ASSEMBLE].map(value), reserved }
}

impl Memory {
    pub(super) fn questions(&self) -> impl Iterator<Item = &Question> {
        self.subscription.iter().flat_map(|subscription| &subscription.asking.questions)
    }

    /// Returns whether `requests` asks for a refresh that has not begun.
    pub(super) fn is_refreshed_by(&self, requests: &Requests) -> bool {
        self.requests.as_ref().is_some_and(|served| served != requests)
    }

    pub(super) fn read(&mut self, snapshot: &Snapshot, now: Timestamp) {
        let Some(template) = &snapshot.template else { return };
        self.uid.get_or_insert_with(|| template.metadata.uid.clone().unwrap_or_default());
        self.has_warned_of_record = Record::stored(template).is_some_and(|record| record.is_err());
        if let Some(keys) = snapshot.keys.clone() {
            let before = self.secrets.as_ref().map_or(0, |secrets| secrets.failures);
            self.secrets = Some(Secrets {
                failures: if keys.is_ok() { 0 } else { before.saturating_add(1) },
                keys,
                generation: template.metadata.generation,
                requests: requests(template),
                read_at: now,
                serial: snapshot.serial,
            });
        }
    }

    pub(super) fn perform(&mut self, domain: &Assembly, Effect(work): &Effect) {
        match work {
            Work::Ask { asking, requests, now } => {
                let refreshes = self.is_refreshed_by(requests);
                let subscription = self.subscription.get_or_insert_with(|| Subscription::new(&domain.checks, asking));
                subscription.ask(asking, &self.known, refreshes, *now);
                self.known.retain(|(question, _)| !asking.questions.contains(question) && !asking.questions.is_empty());
                if self.requests.as_ref().is_some_and(|served| requests.has_refresh_by_user(served)) {
                    self.drift.get_or_insert(Drifting::new(*now)).is_refreshed_by_user = true;
                }
                self.requests = Some(requests.clone());
                if let Some(push) = &mut self.push {
                    push.is_hurried |= refreshes;
                }
            }
            Work::Push(order) => {
                let progress = Progress::default();
                let work = push::push(domain.ports.clone(), Arc::clone(order), progress.clone());
                let task = RetriedJob::start(&domain.background, order.key.clone(), None, work);
                self.push = Some(Push {
                    order: Arc::clone(order),
                    task,
                    progress,
                    reported_at: order.started,
                    is_hurried: false,
                });
            }
            Work::Reported(now) => self.push.iter_mut().for_each(|push| push.reported_at = *now),
            Work::Abandon => self.push = None,
            Work::Drift(drift) => self.drift = *drift,
            Work::Recheck(now) => {
                if let (Some(subscription), Some(drift)) = (&mut self.subscription, &mut self.drift) {
                    subscription.ask(&subscription.asking.clone(), &[], true, *now);
                    drift.rechecked_at = Some(*now);
                }
            }
            Work::Reset => *self = Self::default(),
        }
    }

    /// Notes a step that succeeded, which was decided at `now`.
    pub(super) fn done(&mut self, action: &Action, written: &Written, now: Timestamp) {
        if matches!(action, Action::Report(_) | Action::Publish { .. }) {
            let ready = |it: Arc<Template>| condition(&it.status.as_ref()?.conditions, condition_type::READY).cloned();
            self.reported = written.object().and_then(ready).map(|ready| (ready, now));
        }
        match *action {
            Action::Reserve { version, is_after_collision, is_ahead } => {
                self.requests.iter_mut().for_each(|served| served.reserved = Some(version));
                self.collisions = if is_after_collision { self.collisions.saturating_add(1) } else { 0 };
                self.has_warned_of_clock = is_ahead;
                self.drift.get_or_insert(Drifting::new(now));
                self.push = None;
            }
            Action::Publish { .. } => {
                (self.collisions, self.drift) = (0, None);
                if let Some(Push { order, task, .. }) = self.push.take()
                    && let Some(Ok(Pushed::Stored { held, .. })) = task.attempt().result
                {
                    let (keyring, vector) = (&order.desired.keys.keyring, &order.vector);
                    let signed =
                        order.desired.keys.cosign.iter().map(|key| Question::signed(keyring, vector, &held, key));
                    self.known = signed.map(|question| (question, Answer::Yes)).collect();
                    self.known.push((Question::vector(keyring, vector), Answer::Vector(held)));
                }
            }
            _ => {}
        }
    }
}
