//! A job in the background that is repeated until it succeeds: its result, its failures in a row, and when it is due again.

use jiff::Timestamp;

use crate::kernel::{BackOff, Background, DomainKey, Job, JobState};

/// An error that can also stand for a job that ended without a result, for example by a panic.
pub trait Interrupted {
    fn interrupted() -> Self;
}

impl Interrupted for String {
    fn interrupted() -> Self {
        "the read was interrupted".into()
    }
}

/// The latest attempt of some work, in a domain's memory. Dropping it cancels the work.
#[derive(Debug)]
pub struct RetriedJob<T, E> {
    job: Job<Result<T, E>>,
    begun: JobAttempt<T, E>,
}

/// An attempt as one decision sees it.
#[derive(Clone, Debug)]
pub struct JobAttempt<T, E> {
    /// `None` while it runs.
    pub result: Option<Result<T, E>>,
    /// The result of the attempt before it.
    earlier: Option<Result<T, E>>,
    earlier_failures: u32,
    /// When a decision first saw its result.
    ended: Option<Timestamp>,
}

impl<T: Clone + Send + 'static, E: Clone + Send + Interrupted + 'static> RetriedJob<T, E> {
    /// Starts `work`, whose end wakes `key`. `before` is the job that it repeats.
    pub fn start<K: DomainKey>(
        background: &Background<K>,
        key: K,
        before: Option<&Self>,
        work: impl Future<Output = Result<T, E>> + Send + 'static,
    ) -> Self {
        let before = before.map(Self::attempt);
        let earlier_failures = before.as_ref().map_or(0, JobAttempt::failures);
        let earlier = before.and_then(|before| before.result.or(before.earlier));
        Self {
            job: background.spawn([key], work),
            begun: JobAttempt { result: None, earlier, earlier_failures, ended: None },
        }
    }

    pub fn attempt(&self) -> JobAttempt<T, E> {
        let result = match self.job.state() {
            JobState::Running => None,
            JobState::Done(result) => Some(result),
            JobState::Lost => Some(Err(E::interrupted())),
        };
        JobAttempt { result, ..self.begun.clone() }
    }

    /// Notes what a decision has `seen`. A job has no clock, so its end is the time of the first decision that sees it.
    pub fn decided(&mut self, seen: &JobAttempt<T, E>, now: Timestamp) {
        self.begun.ended = seen.result.as_ref().map(|_| seen.ended(now));
    }
}

impl<T, E> JobAttempt<T, E> {
    pub fn is_running(&self) -> bool {
        self.result.is_none()
    }

    /// Returns its result, or while it runs the one before. A status that shows this costs no write for a repetition.
    pub fn latest(&self) -> Option<&Result<T, E>> {
        self.result.as_ref().or(self.earlier.as_ref())
    }

    /// Returns the number of failures in a row, up to and including this attempt.
    pub fn failures(&self) -> u32 {
        if matches!(self.result, Some(Err(_))) { self.earlier_failures.saturating_add(1) } else { 0 }
    }

    /// Returns when it ended. A clock that was set back does not move that into the future.
    pub fn ended(&self, now: Timestamp) -> Timestamp {
        self.ended.map_or(now, |ended| ended.min(now))
    }

    /// Returns when it is repeated, if it has failed.
    pub fn retry_at(&self, back_off: BackOff, now: Timestamp) -> Option<Timestamp> {
        matches!(self.result, Some(Err(_))).then(|| back_off.until(self.failures(), self.ended(now)))
    }
}
