//! The `http` checks of an application's active vector, for as long as delivery asks for them (D95, D98).
//!
//! They are a unit of their own, because those of a candidate run at the same time. They open and abort nothing: delivery
//! reports their results.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::delivery::condition_type::{CHECKING, SIDE_BY_SIDE};
use konfidence_types::delivery::{ReleaseStep, VectorActivation};
use konfidence_types::policy::{Check, Outcome};
use konfidence_types::{Condition, Stage, condition};
use kube::ResourceExt;

use super::checks::Run;
use super::load::{self, Read};
use super::snapshot::StageView;
use super::{Action, Policies, Reading, StageName, has_rollout};
use crate::clock::after;
use crate::kernel::{Facts, Plan, Step, Write};
use crate::marks::{ALLOWANCE, Marked};
use crate::release::active_checks::{ACTIVE_CHECKS, ActiveChecks, CheckRequest, CheckState};
use crate::store::{Key, StoreError};

/// How long a check may fail after a return. The pods of the other vector and the proxies need a moment to follow.
const RETURN_GRACE: SignedDuration = SignedDuration::from_secs(20);

fn conditions(stage: &Stage) -> &[Condition] {
    stage.status.as_ref().map_or(&[], |status| &status.conditions)
}

/// Returns whether this unit has anything to check or to remove on `stage`.
pub(super) fn concerns(stage: &Stage) -> bool {
    stage.has(&ACTIVE_CHECKS) || (has_rollout(stage) && condition(conditions(stage), CHECKING).is_some())
}

/// Reads a Stage with the host name and the readings of its active vector, in place of those of its candidate.
pub(super) async fn load(read: &Read<'_>, name: &StageName) -> Result<Option<StageView>, StoreError> {
    let view = load::stage_view(read, name).await?;
    let Some(mut view) = view.filter(|view| concerns(&view.stage)) else { return Ok(None) };
    let activation = match view.key_of_active_activation() {
        Some(key) => read.optional().get(&key).await?.present().cloned(),
        None => None,
    };
    view.set_active_activation(activation.as_ref());
    Ok(Some(view))
}

impl StageView {
    pub(super) fn key_of_active_activation(&self) -> Option<Key<VectorActivation>> {
        Some(Key::new(self.stage.namespace()?, &self.active_vector()?.vector_deployment))
    }

    pub(super) fn set_active_activation(&mut self, activation: Option<&Arc<VectorActivation>>) {
        let status = activation.and_then(|activation| activation.status.as_ref());
        self.host = status.and_then(|status| status.host.clone());
        self.readings = status.and_then(|status| status.readings_as_active.clone());
    }

    fn check_request(&self) -> Option<CheckRequest> {
        let active = self.active_vector().filter(|_| has_rollout(&self.stage))?;
        CheckRequest::of(conditions(&self.stage), &active.vector_deployment)
    }

    /// Returns the `http` checks of the policy as it is now, so that a corrected one counts at once.
    fn http_checks(&self) -> impl Iterator<Item = &Check> {
        let rollout = self.rollout().filter(|_| !self.is_doubtful());
        rollout.into_iter().flat_map(|rollout| &rollout.checks).filter(|check| check.http.is_some())
    }

    /// Returns those that reach the active vector. While the route is split, the Gateway may pass a request to the candidate.
    fn checks_of_active(&self) -> Vec<Check> {
        let has_route = self.active_vector().is_some_and(|active| !active.rules.is_empty());
        let has_share = self.stage.value(&ALLOWANCE).is_some_and(|allowance| allowance.traffic > 0);
        let is_split = has_route && has_share && self.routed().is_some();
        let calls_service = |check: &Check| check.http.as_ref().is_some_and(|http| http.service.is_some());
        self.http_checks().filter(|check| calls_service(check) || !is_split).cloned().collect()
    }

    /// Returns the run that delivery asks for.
    pub(super) fn active_run(&self) -> Option<Run> {
        self.active_run_of(self.checks_of_active())
    }

    /// Returns the same run in an agent, which has the checks from the hub's annotation.
    pub(super) fn active_run_in_agent(&self) -> Option<Run> {
        let request = self.check_request()?;
        self.active_run_of(self.stage.value(&ACTIVE_CHECKS).filter(|stored| stored.request == request)?.checks)
    }

    fn active_run_of(&self, checks: Vec<Check>) -> Option<Run> {
        let request = self.check_request()?;
        Some(Run {
            attempt: request.id.clone(),
            checks,
            since: request.since.max(self.observed_since()?),
            vector: self.active_vector()?.vector.clone(),
            id: request.id,
            stage: self.name.name.clone(),
            namespace: crate::release::stages::namespace_of_services(&self.stage),
            host: self.host.clone(),
            slows_down: request.is_return,
            ..Run::default()
        })
    }

    /// Returns whether the candidate has yet to start its pods.
    fn is_preparing(&self) -> bool {
        let step = condition(conditions(&self.stage), SIDE_BY_SIDE);
        step.is_some_and(|step| step.reason == ReleaseStep::Preparing.as_str())
    }
}

pub(super) fn decide(facts: &Facts<'_, Policies>, view: &StageView, plan: &mut Plan<Policies>) {
    let stored = view.stage.value(&ACTIVE_CHECKS);
    let wanted = match (view.check_request(), view.active_run()) {
        (Some(request), Some(run)) => {
            let readings = run.evaluate(facts, &view.evidence, &view.records, plan);
            let results = judge(view, &request, &readings, is_in_grace(&request, &run, facts.now, plan));
            // Only a return waits for an answer, so a rollout without such checks costs no write.
            let is_needed = request.is_return || view.http_checks().next().is_some();
            is_needed.then_some(ActiveChecks { request, checks: run.checks, results })
        }
        // L22: the agent does not act now.
        (Some(_), None) => return,
        // If the candidate is aborted, the return needs to know what failed before it.
        (None, _) => stored.clone().filter(|stored| !stored.request.is_return && view.is_changing()),
    };
    if wanted != stored || wanted.is_some() != view.stage.has(&ACTIVE_CHECKS) {
        let write = Write::edit(&*view.stage, |stage| stage.put(&ACTIVE_CHECKS, wanted.as_ref()));
        plan.push(Step::write(Action::Report, write));
    }
}

/// Returns whether a failure does not count yet, and asks for a pass when it does.
fn is_in_grace(request: &CheckRequest, run: &Run, now: Timestamp, plan: &mut Plan<Policies>) -> bool {
    let end = after(run.since, RETURN_GRACE);
    let is_in_grace = request.is_return && now < end;
    if is_in_grace {
        plan.wake_at(end);
    }
    is_in_grace
}

/// Returns the stored results that still count. A return takes over from its rollout which checks had failed before that.
fn known_results(view: &StageView, request: &CheckRequest) -> BTreeMap<String, CheckState> {
    let stored = view.stage.value(&ACTIVE_CHECKS).filter(|stored| stored.request.id == request.id);
    let Some(ActiveChecks { request: answered, mut results, .. }) = stored else { return BTreeMap::new() };
    results.retain(|name, state| {
        let is_carried_over = request.is_return && *state == CheckState::FailedBefore;
        (answered == *request || is_carried_over) && view.http_checks().any(|check| check.name == *name)
    });
    results
}

/// Returns the results after these readings. One that says nothing, as after a restart, leaves its result as it is.
fn judge(
    view: &StageView,
    request: &CheckRequest,
    readings: &[Reading],
    is_in_grace: bool,
) -> BTreeMap<String, CheckState> {
    let mut results = known_results(view, request);
    for reading in readings {
        let has_failed = reading.outcome == Outcome::Failed;
        let state = match results.get(&reading.name) {
            _ if reading.outcome == Outcome::Passed => CheckState::Passes,
            _ if is_in_grace || !(has_failed || reading.lacks_evidence) => continue,
            Some(CheckState::FailedBefore) => continue,
            None if !request.is_return && view.is_preparing() => CheckState::FailedBefore,
            // A server that has never answered says nothing about the candidate's effect. A return needs the evidence.
            None if !request.is_return && !has_failed => continue,
            _ => CheckState::Fails(reading.message.clone()),
        };
        results.insert(reading.name.clone(), state);
    }
    results
}
