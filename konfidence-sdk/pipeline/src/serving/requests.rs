//! The requests of one unit to registries: which are running, what was answered, and what a decision asks next.
//!
//! A decision asks as if the answers were at hand. The [`RegistryRequests`] returns those that have arrived, and turns the other
//! questions into steps. Answers that a decision no longer asks for are forgotten, so a stage at rest holds none.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::retried::{Interrupted, RetriedJob};
use konfidence_sdk_core::kernel::{BackOff, LiveChecks, Plan, Step};
use konfidence_sdk_core::registry::Location;
use konfidence_types::pipeline::EvidenceReason;

use super::load::{Check, ServingCheck};
use super::{ServingAction, ServingUnit, Servings};
use crate::access::Denied;
use crate::gates::{Gate, State, Witness};
use crate::keys::Keys;
use crate::records::{Found, Place, Request, Work};

/// Time after which the status shows that an answer is outstanding.
const PATIENCE: SignedDuration = SignedDuration::from_secs(2);
/// Maximum age of an answer that a promotion begins with, even if the candidate has not waited since.
const FRESH: SignedDuration = SignedDuration::from_mins(10);

type Answer = Result<Found, Gate>;

impl Interrupted for Gate {
    fn interrupted() -> Self {
        Self::unknown(EvidenceReason::SignatureMissing, "got no answer, which is retried")
    }
}

/// How far a request is.
#[derive(Clone, Debug)]
struct Progress {
    /// The latest answer, which may be that of the attempt before the running one.
    answer: Option<Answer>,
    is_running: bool,
    /// The start of the latest attempt.
    asked: Timestamp,
    /// The number of attempts in a row whose answers held a gate, the latest included.
    attempts: u32,
    /// Whether the candidate has waited since the answer arrived (K76).
    is_old: bool,
    /// The id of the keys that it was made with.
    keys: String,
}

/// What a process remembers of a unit of [`Servings`]: its requests to registries.
#[derive(Debug, Default)]
pub struct ServingMemory(BTreeMap<Request, (RetriedJob<Found, Gate>, Progress)>);

/// A step of [`Servings`] that is not a write.
#[derive(Clone, Debug)]
pub struct ServingEffect(Effect);

#[derive(Clone, Debug)]
enum Effect {
    Ask(Box<RequestStart>),
    Forget { gone: Vec<Request>, old: Vec<Request> },
}

/// All that is needed to start a request to the registry.
#[derive(Clone, Debug)]
struct RequestStart {
    unit: ServingUnit,
    request: Request,
    progress: Progress,
    at: Location,
    keys: Arc<Keys>,
    others: Vec<String>,
}

impl PartialEq for ServingEffect {
    fn eq(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Effect::Ask(one), Effect::Ask(other)) => one.request == other.request,
            (Effect::Forget { gone, old }, Effect::Forget { gone: also_gone, old: also_old }) => {
                gone == also_gone && old == also_old
            }
            _ => false,
        }
    }
}

impl ServingMemory {
    pub(super) fn perform(&mut self, domain: &Servings, effect: &ServingEffect) {
        match &effect.0 {
            Effect::Ask(start) => {
                let RequestStart { unit, request, progress, at, keys, others } = (**start).clone();
                let ports = domain.ports.clone();
                let before =
                    self.0.get(&request).filter(|(_, before)| before.keys == progress.keys).map(|(task, _)| task);
                let work = async move { request.send(&ports, &keys, &at, &others).await };
                let task = RetriedJob::start(&domain.background, unit, before, work);
                self.0.insert(start.request.clone(), (task, progress));
            }
            Effect::Forget { gone, old } => {
                self.0.retain(|request, _| !gone.contains(request));
                self.0.iter_mut().for_each(|(request, (_, progress))| progress.is_old |= old.contains(request));
            }
        }
    }

    /// Returns the state of the requests, for a snapshot.
    pub(super) fn answers(&self, keys: Result<Arc<Keys>, String>) -> Answers {
        let progress = self.0.iter().map(|(request, (task, begun))| {
            let attempt = task.attempt();
            (
                request.clone(),
                Progress { answer: attempt.latest().cloned(), is_running: attempt.is_running(), ..begun.clone() },
            )
        });
        Answers { keys, progress: progress.collect(), access: BTreeMap::new() }
    }
}

/// The part of a snapshot that is about registries.
#[derive(Debug)]
pub(super) struct Answers {
    keys: Result<Arc<Keys>, String>,
    progress: BTreeMap<Request, Progress>,
    /// Filled on demand, so that Secrets are read only when a request is sent.
    pub(super) access: BTreeMap<Place, Result<Location, Denied>>,
}

/// The registry's responses that one decision has, and the requests that it still needs.
pub(super) struct RegistryRequests<'a> {
    answers: &'a Answers,
    now: Timestamp,
    wants_fresh: Cell<bool>,
    wanted: RefCell<Wanted>,
}

#[derive(Default)]
struct Wanted {
    asked: BTreeSet<Request>,
    /// The requests to send, with the number of the attempt.
    due: BTreeMap<Request, u32>,
    wake_up: Vec<Timestamp>,
    retry: bool,
}

impl<'a> RegistryRequests<'a> {
    pub(super) fn new(answers: &'a Answers, now: Timestamp) -> Self {
        Self { answers, now, wants_fresh: Cell::new(false), wanted: RefCell::default() }
    }

    /// Stops accepting the answers that were cached while the candidate waited (K76).
    pub(super) fn insist_on_fresh(&self) {
        self.wants_fresh.set(true);
    }

    /// Returns whether this process has just stored `record` about the artifact `subject`.
    pub(super) fn has_stored(&self, subject: &str, record: &str) -> bool {
        self.answers.progress.iter().any(|(request, progress)| {
            matches!((&request.work, &progress.answer), (Work::Store { .. }, Some(Ok(Found::Digest(it)))) if it == record)
                && request.subject == subject
        })
    }

    fn progress(&self, request: &Request) -> Option<&'a Progress> {
        let keys = self.answers.keys.as_ref().ok()?;
        self.answers.progress.get(request).filter(|progress| progress.keys == keys.id)
    }

    /// Plans an attempt.
    fn send(&self, request: &Request, attempt: u32) -> Result<(), Gate> {
        let mut wanted = self.wanted.borrow_mut();
        if let Some(Err(denied)) = self.answers.access.get(&request.place) {
            wanted.retry = true;
            return Err(Gate::closed(denied.reason, format!("cannot be reached: {}", denied.message)));
        }
        wanted.due.insert(request.clone(), attempt);
        Ok(())
    }

    /// Plans the next attempt if its back-off is over.
    fn repeat(&self, request: &Request, progress: &Progress) -> Result<(), Gate> {
        let due = BackOff::PROMPT.until(progress.attempts, progress.asked);
        match progress.is_running {
            true => Ok(()),
            false if self.now >= due => self.send(request, progress.attempts.saturating_add(1)),
            false => {
                self.wanted.borrow_mut().wake_up.push(due);
                Ok(())
            }
        }
    }

    fn outstanding(&self, request: &Request, since: Timestamp) -> Gate {
        let due = after(since, PATIENCE);
        let is_store = matches!(request.work, Work::Store { .. });
        if self.now < due && !is_store {
            self.wanted.borrow_mut().wake_up.push(due);
        }
        let state = if self.now < due { State::Pending } else { State::Unknown };
        Gate::new(state, EvidenceReason::SignatureMissing, if is_store { "is being stored" } else { "is being read" })
    }

    /// Returns the plan that sends what is due. With `has_waited`, the answers at hand will not do for a promotion.
    /// `others` returns the records of an artifact that a status names.
    ///
    /// # Errors
    /// The checks that read the credentials for it.
    pub(super) fn into_plan(
        self,
        unit: &ServingUnit,
        has_waited: bool,
        others: impl Fn(&str) -> Vec<String>,
    ) -> Result<Plan<Servings>, LiveChecks<ServingCheck>> {
        let (answers, Wanted { asked, due, wake_up, retry }) = (self.answers, self.wanted.take());
        let unread: Vec<_> = due.keys().map(|it| &it.place).filter(|it| !answers.access.contains_key(it)).collect();
        if !unread.is_empty() {
            return Err(LiveChecks(unread.into_iter().map(|it| ServingCheck(Check::Access(it.clone()))).collect()));
        }
        let mut plan = Plan { wake_up: wake_up.into_iter().min(), retry, ..Plan::default() };
        let gone: Vec<_> = answers.progress.keys().filter(|request| !asked.contains(request)).cloned().collect();
        let is_read = |request: &Request| asked.contains(request) && !matches!(request.work, Work::Store { .. });
        let reads = || answers.progress.iter().filter(|(request, _)| is_read(request));
        // While one answer is outstanding the others stay fresh, or a slow registry would never let a promotion begin.
        let ages = has_waited && !due.keys().any(is_read) && !reads().any(|(_, progress)| progress.is_running);
        let old = reads().filter(|(_, it)| ages && !it.is_old && matches!(it.answer, Some(Ok(_))));
        let old: Vec<_> = old.map(|(request, _)| request.clone()).collect();
        if !gone.is_empty() || !old.is_empty() {
            plan.push(Step::effect(ServingAction::Forget, ServingEffect(Effect::Forget { gone, old })));
        }
        for (request, attempts) in due {
            let (Ok(keys), Some(Ok(at))) = (&answers.keys, answers.access.get(&request.place)) else { continue };
            let progress = Progress {
                answer: None,
                is_running: true,
                asked: self.now,
                attempts,
                is_old: false,
                keys: keys.id.clone(),
            };
            let others = others(&request.subject);
            let start =
                RequestStart { unit: unit.clone(), request, progress, at: at.clone(), keys: Arc::clone(keys), others };
            plan.push(Step::effect(ServingAction::Ask, ServingEffect(Effect::Ask(Box::new(start)))));
        }
        Ok(plan)
    }
}

impl Witness for RegistryRequests<'_> {
    fn ask(&self, request: &Request) -> Answer {
        if let Err(why) = &self.answers.keys {
            self.wanted.borrow_mut().retry = true;
            return Err(Gate::closed(EvidenceReason::SigningKeyNotReady, format!("has to wait: {why}")));
        }
        self.wanted.borrow_mut().asked.insert(request.clone());
        let progress = self.progress(request);
        let is_fresh = |it: &Progress| !it.is_running && !it.is_old && self.now.duration_since(it.asked) < FRESH;
        match progress.map(|progress| (progress, &progress.answer)) {
            Some((progress, Some(Ok(found)))) if !self.wants_fresh.get() || is_fresh(progress) => Ok(found.clone()),
            Some((progress, Some(Err(gate)))) => self.repeat(request, progress).and(Err(gate.clone())),
            Some((progress, _)) if progress.is_running => Err(self.outstanding(request, progress.asked)),
            _ => self.send(request, 1).and_then(|()| Err(self.outstanding(request, self.now))),
        }
    }

    fn ask_again(&self, request: &Request) {
        // If the access is gone, the gate stays closed with the answer that it has.
        _ = self.progress(request).map(|progress| self.repeat(request, progress));
    }
}
