//! Work outside the store that is retried until it succeeds: resolving, rendering, signing and probing.
//!
//! Each key has at most one attempt, which runs as a job in the background. Losing it only repeats the work.

use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use jiff::Timestamp;
use konfidence_sdk_core::condition::Moves;
use konfidence_sdk_core::kernel::retried::{Interrupted, JobAttempt, RetriedJob};
use konfidence_sdk_core::kernel::{BackOff, Background, DomainKey, NoteStyle, Notes};
use konfidence_sdk_core::registry::Failure;
use konfidence_types::pipeline::AccessReason;
use konfidence_types::pipeline::condition_type::READY;

use super::access::Denied;

/// The style of the conditions and events that report attempts. Their messages quote charts and servers.
pub(super) const STYLE: NoteStyle = NoteStyle::new("Prepare", Moves::OnStatus).one_line(2048);

/// Why an attempt failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    /// `None`: the general reason of the condition that reports it.
    pub(super) reason: Option<&'static str>,
    pub(super) message: String,
    /// Whether something is only missing or does not answer. Otherwise a user has to act, and the object is `Stalled`.
    pub(super) is_transient: bool,
}

impl Problem {
    pub(super) fn new(reason: impl Into<&'static str>, message: impl Into<String>) -> Self {
        let reason = reason.into();
        let is_transient = matches!(reason.parse(), Ok(AccessReason::RegistryNotFound | AccessReason::SecretNotFound));
        Self { reason: Some(reason), message: message.into(), is_transient }
    }

    /// Describes a problem with the general reason that may pass by itself.
    pub(super) fn transient(message: impl Into<String>) -> Self {
        Self { reason: None, message: message.into(), is_transient: true }
    }

    /// Sets `Ready=False` and `Stalled`, and returns whether the reason or the message is new.
    pub(super) fn report(&self, notes: &mut Notes, general: impl Into<&'static str>) -> bool {
        let is_new = notes.set(READY, false, self.reason_or(general), &self.message);
        notes.stall(READY, !self.is_transient);
        is_new
    }

    pub(super) fn reason_or(&self, general: impl Into<&'static str>) -> &'static str {
        self.reason.unwrap_or_else(|| general.into())
    }
}

impl Interrupted for Problem {
    fn interrupted() -> Self {
        Self::transient("the controller was interrupted, and tries again")
    }
}

impl From<String> for Problem {
    fn from(message: String) -> Self {
        Self { reason: None, message, is_transient: false }
    }
}

impl From<Denied> for Problem {
    fn from(denied: Denied) -> Self {
        Self::new(denied.reason, denied.message)
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        let is_transient = failure.error.is_transient() || failure.is_not_found();
        Denied::of(&failure).map_or_else(|| Self { is_transient, ..failure.to_string().into() }, Self::from)
    }
}

/// Sets `Ready` to true, or to unknown, and removes what a [`Problem`] has reported.
pub(super) fn report_progress(
    notes: &mut Notes,
    status: impl Into<Option<bool>>,
    reason: impl Into<String>,
    message: impl fmt::Display,
) {
    notes.set(READY, status, reason, message);
    notes.stall(READY, false);
}

/// What an attempt is about.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Purpose {
    /// All that its result depends on. An attempt for another goal is dropped.
    pub(super) goal: String,
    /// Versions of the objects whose change retries a failed attempt at once.
    pub(super) retry_trigger: String,
}

/// The start of an attempt, as the effect of a step.
#[derive(Clone)]
pub struct Start<K, T> {
    key: K,
    purpose: Purpose,
    work: Arc<dyn Fn() -> BoxFuture<'static, Result<T, Problem>> + Send + Sync>,
}

impl<K, T: Send + 'static> Start<K, T> {
    /// Describes `work` on `input`. An input that could not be gathered fails like the work itself, with the same back-off.
    pub(super) fn new<I: Clone + Send + Sync + 'static, F: Future<Output = Result<T, Problem>> + Send + 'static>(
        key: K,
        purpose: Purpose,
        input: Result<I, Problem>,
        work: fn(I) -> F,
    ) -> Self {
        let work = Arc::new(move || -> BoxFuture<'static, _> {
            let input = input.clone();
            Box::pin(async move { work(input?).await })
        });
        Self { key, purpose, work }
    }
}

impl<K: PartialEq, T> PartialEq for Start<K, T> {
    fn eq(&self, other: &Self) -> bool {
        (&self.key, &self.purpose) == (&other.key, &other.purpose)
    }
}

impl<K: fmt::Debug, T> fmt::Debug for Start<K, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "start {} for {:?}", self.purpose.goal, self.key)
    }
}

/// What a process remembers of a key: its latest attempt.
pub struct Memory<T>(Option<(Purpose, RetriedJob<T, Problem>)>);

impl<T> Default for Memory<T> {
    fn default() -> Self {
        Self(None)
    }
}

/// An attempt to reach a goal, as one decision sees it.
#[derive(Clone, Debug)]
pub(super) struct GoalAttempt<T> {
    purpose: Purpose,
    pub(super) run: JobAttempt<T, Problem>,
}

impl<T: Clone + Send + 'static> Memory<T> {
    /// Returns the attempt for `goal`, if that is the latest.
    pub(super) fn attempt(&self, goal: &str) -> Option<GoalAttempt<T>> {
        let (purpose, task) = self.0.as_ref().filter(|(purpose, _)| purpose.goal == goal)?;
        Some(GoalAttempt { purpose: purpose.clone(), run: task.attempt() })
    }

    /// Notes the attempt that a decision has `seen`, and cancels one that is no longer wanted.
    pub(super) fn decided(&mut self, seen: Option<&GoalAttempt<T>>, now: Timestamp) {
        match (&mut self.0, seen) {
            (Some((_, task)), Some(seen)) => task.decided(&seen.run, now),
            (latest, _) => *latest = None,
        }
    }

    pub(super) fn start<K: DomainKey>(&mut self, start: &Start<K, T>, background: &Background<K>) {
        let before = self.0.as_ref().filter(|(purpose, _)| purpose.goal == start.purpose.goal).map(|(_, task)| task);
        self.0 =
            Some((start.purpose.clone(), RetriedJob::start(background, start.key.clone(), before, (start.work)())));
    }
}

impl<T> GoalAttempt<T> {
    /// Returns when a failed attempt is repeated.
    pub(super) fn retry_at(&self, purpose: &Purpose, now: Timestamp) -> Timestamp {
        self.run.retry_at(BackOff::PROMPT, now).filter(|_| self.purpose == *purpose).unwrap_or(now)
    }
}
