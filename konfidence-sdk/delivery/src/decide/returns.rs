//! The return of a pushed application to an earlier vector, after an abort or by a rollback, and its verification (D95, D97).
//!
//! ```text
//!   abort ────► the deployer installs the active vector ─┬─► Checking: readiness, `http` checks ─► Verified
//!   rollback ─► its vector is deployed, and committed ───┘                 │
//!                         └────────────────────────────────────────────────┴─► ReturnFailed
//! ```
//!
//! A return stays open until it is verified, or until a new vector takes the place of the active one. It only reports, so it holds
//! no vector back.

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::kernel::Notes;
use konfidence_sdk_core::marks::incidents::is_rollback;
use konfidence_sdk_core::marks::{MARK, Marked};
use konfidence_sdk_core::release::active_checks::{ACTIVE_CHECKS, ActiveChecks, CheckRequest};
use konfidence_sdk_core::release::stages::git_target;
use konfidence_types::cluster::CONNECTED;
use konfidence_types::delivery::ReturnReason::{self, ReturnFailed, Returning, Verified};
use konfidence_types::delivery::condition_type::{CHECKING, RETURNED};
use konfidence_types::delivery::{ActiveVector, CheckingReason, DeliveryEvent};
use konfidence_types::deployer::DeployerReason;
use konfidence_types::{Condition, Conditions};

use super::Rules;
use crate::snapshot::Generation;

/// How long the vector may take to be ready and checked, once no other one is in its place.
const TIMEOUT: SignedDuration = SignedDuration::from_mins(2);

/// The state of a return.
pub(super) struct Return {
    pub(super) reason: ReturnReason,
    pub(super) message: String,
    /// Whether it waits for the checks of the active vector.
    is_checking: bool,
}

impl Return {
    fn new(reason: ReturnReason, message: String) -> Self {
        Self { reason, message, is_checking: false }
    }

    fn checking(self) -> Self {
        Self { is_checking: true, ..self }
    }
}

impl Rules<'_> {
    /// Returns whether the Stage asks for an earlier vector by a rollback, and has not committed that.
    pub(crate) fn is_rolling_back(&self) -> bool {
        let Some(current) = self.current.as_ref().filter(|current| !self.is_recorded(&current.id)) else {
            return false;
        };
        let history = self.view.status().map_or(&[][..], |status| &status.vector_history);
        is_rollback(&*self.view.stage, current.vector, history)
    }

    /// Returns the state of the return, if there is one. During a commit, `record` is the new one.
    pub(super) fn state_of_return(&self, record: Option<&ActiveVector>) -> Option<Return> {
        let record = record.filter(|_| self.has_application())?;
        let current = self.current.as_ref()?;
        if !self.is_recorded(&record.vector_deployment) {
            return self.is_rolling_back().then(|| self.verify_return(record));
        }
        self.state_of_rollback(current).or_else(|| self.state_of_return_to_active(record, current))
    }

    /// Returns the state of a rollback before its commit. One that a user has aborted has not failed.
    fn state_of_rollback(&self, current: &Generation<'_>) -> Option<Return> {
        let vector = self.is_rolling_back().then_some(current.vector)?;
        // Through git, a rollback is only a request until git has it, and the active vector runs as before (V75).
        let is_request = git_target(&self.view.targets).is_some()
            && self.record.is_some_and(|record| record.vector != vector && self.displacer(record).is_none());
        if is_request && !matches!(current.verdict(), Some((DeployerReason::ReturnFailed, _))) {
            return None;
        }
        let Some(abort) = self.abort() else {
            return Some(match current.verdict() {
                Some((DeployerReason::ReturnFailed, cause)) => self.failed_return(self.record, vector, &foreign(cause)),
                _ => Return::new(Returning, format!("the rollback to {vector} is under way")),
            });
        };
        let remedy = format!(
            "push a corrected vector, or remove the cause and run `konfidence retry stage/{}`",
            self.name_in_commands()
        );
        let cause = if current.was_stopped() { abort.reason } else { format!("{}; {remedy}", abort.reason) };
        abort.by.is_empty().then(|| self.failed_return(self.record, vector, &cause))
    }

    fn state_of_return_to_active(&self, record: &ActiveVector, current: &Generation<'_>) -> Option<Return> {
        let active = self.view.children(record.stage_generation, &record.vector);
        let verdict = active.verdict().map(|(reason, _)| reason);
        let is_aborted = self.abort().is_some();
        let has_candidate = current.id != active.id && !is_aborted;
        if has_candidate && self.displacer(record).as_deref() == Some(current.vector) {
            return None;
        }
        // The aborted vector never reached git, and the one before it has not failed, so nothing returns (V21).
        if is_aborted && verdict == Some(DeployerReason::Replaced) && git_target(&self.view.targets).is_some() {
            return None;
        }
        let stored = self.view.condition(RETURNED);
        let is_current = |verified: &&Condition| verified.observed_generation == self.view.stage.metadata.generation;
        let verified = stored.filter(|it| it.status == "True" && !has_candidate).filter(is_current);
        // Also a vector that never had users may have changed the database.
        let is_open = (is_aborted && !current.was_stopped() && verified.is_none())
            || matches!(verdict, Some(DeployerReason::Returning | DeployerReason::ReturnFailed))
            || stored.is_some_and(|it| it.status == "False");
        if is_open {
            return Some(self.verify_return(record));
        }
        verified.map(|verified| Return::new(Verified, verified.message.clone()))
    }

    /// Judges the active vector by its deployer's report, its endpoints and its checks.
    fn verify_return(&self, record: &ActiveVector) -> Return {
        let vector = &record.vector;
        let active = self.view.children(record.stage_generation, vector);
        let failed = |cause: &str| self.failed_return(Some(record), vector, cause);
        if let Some((DeployerReason::ReturnFailed | DeployerReason::DeploymentStalled, cause)) = active.verdict() {
            return failed(&foreign(cause));
        }
        if let Some((DeployerReason::Returning | DeployerReason::ClusterUnreachable, progress)) = active.verdict() {
            return Return::new(Returning, format!("{vector} is not back yet: {}", foreign(progress)));
        }
        let is_routed_elsewhere = self.abort().is_some() && self.behind_route(None).iter().any(|other| other != vector);
        if is_routed_elsewhere || self.displacer(record).is_some() {
            return Return::new(Returning, format!("the application rolls back to {vector}"));
        }
        let checks = self.active_checks(record).filter(|checks| checks.request.is_return);
        let unreadiness = self.unreadiness(&active);
        let lack = match (&unreadiness, checks.as_ref().and_then(ActiveChecks::failure)) {
            (Some(unreadiness), _) => unreadiness.as_str(),
            (None, Some((check, cause))) => {
                let remedy = "a later vector may have changed its data, so push a corrected vector, or correct a check that does not fit this one";
                return failed(&format!("it does not pass the check {check}: {cause}; {remedy}")).checking();
            }
            (None, None) if self.has_rollout() && !checks.as_ref().is_some_and(ActiveChecks::is_complete) => {
                "its checks have no result; check that the controllers run the domain policy"
            }
            (None, None) => return Return::new(Verified, describe_success(vector, checks.as_ref())),
        };
        if self.end_of_verification().is_some_and(|end| end <= self.draft.now()) {
            return failed(lack).checking();
        }
        Return::new(Returning, format!("the application is back at {vector}, which is being verified")).checking()
    }

    /// Returns why the active vector cannot take requests.
    fn unreadiness(&self, active: &Generation<'_>) -> Option<String> {
        let outage = self.outage.as_ref().filter(|_| self.is_recorded(&active.id)).map(|outage| outage.message.clone());
        let silence = "its deployer has not reported; check that the controllers run the domain application";
        let reported = || active.verdict().map_or(silence.into(), |(_, message)| foreign(message));
        outage.or_else(|| active.ready_deployment().is_none().then(reported))
    }

    fn failed_return(&self, record: Option<&ActiveVector>, vector: &str, cause: &str) -> Return {
        let who = match self.answering(record).as_slice() {
            [only] if only == vector => String::new(),
            [only] => format!(", and {only} answers"),
            several => format!(", and {} may answer", several.join(" or ")),
        };
        Return::new(ReturnFailed, format!("the automatic rollback to {vector} has failed{who}: {cause}"))
    }

    pub(super) fn has_rollout(&self) -> bool {
        self.view.stage.value(&MARK).is_some_and(|mark| mark.rollout)
    }

    /// Returns the results for the request that the Stage has now.
    pub(super) fn active_checks(&self, record: &ActiveVector) -> Option<ActiveChecks> {
        let request = CheckRequest::of(self.view.stage.conditions(), &record.vector_deployment)?;
        self.view.stage.value(&ACTIVE_CHECKS).filter(|checks| checks.request == request && self.has_rollout())
    }

    /// Returns when a return that is being verified times out. The time without an agent's contact does not count (L22).
    pub(super) fn end_of_verification(&self) -> Option<Timestamp> {
        let checking = self.view.condition(CHECKING).filter(|it| it.reason == CheckingReason::Return.as_str())?;
        let connected = self.view.condition(CONNECTED).map(|it| it.last_transition_time.0);
        Some(after(checking.last_transition_time.0.max(connected.unwrap_or_default()), TIMEOUT))
    }

    /// Sets or removes the conditions `Returned` and `Checking`.
    pub(super) fn note_return(&self, notes: &mut Notes, record: Option<&ActiveVector>) {
        let state = self.state_of_return(record);
        if let Some(Return { reason, message, .. }) = &state {
            if *reason == ReturnFailed && !notes.has_reason(RETURNED, ReturnFailed) {
                notes.warn(DeliveryEvent::ReturnFailed, message);
            }
            notes.set(RETURNED, *reason == Verified, *reason, message);
        } else {
            notes.remove(RETURNED);
        }
        match state {
            Some(state) if state.is_checking => {
                notes.set(
                    CHECKING,
                    true,
                    CheckingReason::Return,
                    "the active vector is checked after an automatic rollback",
                );
            }
            None if self.has_rollout() && record.is_some_and(|record| self.runs_beside(record)) => {
                notes.set(
                    CHECKING,
                    true,
                    CheckingReason::SideBySide,
                    "the active vector is checked beside a candidate",
                );
            }
            _ => notes.remove(CHECKING),
        }
    }
}

fn describe_success(vector: &str, checks: Option<&ActiveChecks>) -> String {
    let passed = checks.map(ActiveChecks::passed).unwrap_or_default();
    let checked =
        if passed.is_empty() { String::new() } else { format!(", and passes the checks {}", passed.join(", ")) };
    format!("the application has returned to {vector}, which is ready{checked}")
}
