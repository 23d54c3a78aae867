//! Execution of a plan, step by step.

use jiff::Timestamp;

use super::domain::Domain;
use super::failure::{Failure, Report, Then};
use super::step::{Step, Task};
use super::write::{VersionBook, Written};
use crate::clock::Clock;
use crate::event::EventSink;
use crate::store::StoreError;

/// The domain and the ports of a pass.
pub struct Ports<'a, D: Domain> {
    /// The domain whose rules decide.
    pub domain: &'a D,
    /// The store that is read and written.
    pub store: &'a D::Store,
    /// Source of the current time.
    pub clock: &'a dyn Clock,
    /// Receiver of events.
    pub events: &'a dyn EventSink,
}

impl<D: Domain> Clone for Ports<'_, D> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<D: Domain> Copy for Ports<'_, D> {}

/// Result of executing a plan.
#[derive(Debug)]
pub struct Applied<D: Domain> {
    /// Number of steps that were done.
    pub done: usize,
    /// Whether a step changed something.
    pub changed: bool,
    /// The steps that failed and did not end the pass, in order.
    pub failures: Vec<Report<D>>,
    /// The reason why the execution ended.
    pub end: End,
}

/// Reason why the execution of a plan ended.
#[derive(Debug)]
#[non_exhaustive]
pub enum End {
    /// Every step succeeded, or its failure was accepted.
    Whole,
    /// A failure requires a new decision.
    DecideAgain {
        /// Whether the failure is a conflict.
        conflict: bool,
    },
    /// The time of the pass is over.
    OutOfTime,
    /// A failure ends the pass.
    Failed(Failure),
}

/// Executes one step without emitting its events. `book` holds the versions that earlier steps of the plan returned.
///
/// # Errors
/// The failure of the step.
pub async fn perform_step<D: Domain>(
    ports: &Ports<'_, D>,
    step: &Step<D>,
    book: &mut VersionBook,
    memory: &mut D::Memory,
) -> Result<Written, Failure> {
    if let Some(not_after) = step.not_after.filter(|latest| ports.clock.now() > *latest) {
        return Err(Failure::Late { not_after });
    }
    match &step.task {
        Task::Write(write) => match write.perform(ports.store, book).await {
            Ok(written) => {
                book.note(&write.target, &written);
                if let Some(look) = step.answered {
                    look(&write.op, &written)?;
                }
                Ok(written)
            }
            Err(error @ StoreError::AlreadyExists { .. }) => match &step.adopts {
                Some(guard) if guard.is_kept(ports.store).await? => Ok(Written::no_object(true)),
                _ => Err(error.into()),
            },
            Err(error) => Err(error.into()),
        },
        Task::Guard(guard) => {
            if guard.is_kept(ports.store).await? {
                Ok(Written::no_object(true))
            } else {
                Err(Failure::Overtaken { target: guard.target.clone() })
            }
        }
        Task::Announce(event) => match ports.events.post(event.clone()).await {
            Ok(()) => Ok(Written::no_object(true)),
            Err(message) => Err(Failure::Uncertain { message, outage: false, retry_at: None }),
        },
        Task::Effect(effect) => ports.domain.perform(effect, memory).await.map(|()| Written::no_object(false)),
    }
}

/// Executes `steps`, decided at `now`, in order, and reports each. Stops when a failure ends the plan or `has_time` is
/// false.
///
/// The first step always runs, so that a slow server cannot prevent all progress. A step that
/// [continues](Step::continuing) the previous one runs regardless of the time too.
pub async fn apply<D: Domain>(
    ports: &Ports<'_, D>,
    steps: Vec<Step<D>>,
    now: Timestamp,
    memory: &mut D::Memory,
    has_time: impl Fn() -> bool,
    mut report: impl FnMut(&mut D::Memory, &Report<D>),
) -> Applied<D> {
    let mut book = VersionBook::default();
    let mut applied = Applied { done: 0, changed: false, failures: Vec::new(), end: End::Whole };
    for (number, step) in steps.into_iter().enumerate() {
        if number > 0 && !step.continues && !has_time() {
            applied.end = End::OutOfTime;
            return applied;
        }
        let begun = ports.clock.now();
        let result = perform_step(ports, &step, &mut book, memory).await;
        let took = ports.clock.real_time(ports.clock.now().duration_since(begun).try_into().unwrap_or_default());
        let then = result.as_ref().err().map_or(Then::Accept, |failure| step.on_failure.of(failure));
        let versions = if result.is_err() { book.clone() } else { VersionBook::default() };
        let done = Report { step, result, then, at: now, took, versions };
        report(memory, &done);
        match (&done.result, then) {
            (Ok(written), _) => {
                applied.done += 1;
                applied.changed |= !written.is_nothing();
            }
            (Err(failure), Then::DecideAgain) => {
                applied.end = End::DecideAgain { conflict: failure.needs_new_decision() };
                applied.failures.push(done);
                return applied;
            }
            (Err(_), Then::Fail) => {
                if let Err(failure) = done.result {
                    applied.end = End::Failed(failure);
                }
                return applied;
            }
            (Err(_), Then::Skip | Then::Accept) => {
                if then == Then::Skip {
                    applied.end = End::DecideAgain { conflict: false };
                }
                applied.failures.push(done);
            }
        }
    }
    applied
}
