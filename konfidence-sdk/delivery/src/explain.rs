//! Explanation of a Stage's delivery: what is wanted, what is served, what is waited for, and what stays (R72).

use konfidence_sdk_core::kernel::FactState::{self, Active, Blocked, Done, Failed, Note, Waiting};
use konfidence_sdk_core::kernel::{Explain, Fact, Facts, Plan, Task};
use konfidence_sdk_core::store::{Key, Listed, ObjectRef};
use konfidence_types::condition_type::{READY, SERVING, STALLED};
use konfidence_types::delivery::{ActivationReason, DeploymentTarget, TargetReason, VectorDeployment};
use konfidence_types::{Conditions, ServingReason, Stage, StageReason};
use kube::core::ResourceExt;

use super::decide::{Kept, Rules, judge_target};
use super::snapshot::{Subject, reported};
use super::{Delivery, release_steps, remote, route, stage_reports, vector_id};

/// The reasons that rest on the controller's memory, so that no other process arrives at them.
const REMEMBERED: [ServingReason; 3] =
    [ServingReason::WriteRefused, ServingReason::RouteAltered, ServingReason::RouteContested];

impl Explain for Delivery {
    fn explain(facts: &Facts<'_, Self>, plan: &Plan<Self>) -> Fact {
        let root = |state| Fact::new("delivery", state, format!("delivery of {}", facts.key));
        match &facts.snapshot.0 {
            Subject::Stage(view) => {
                let reports = stage_reports(view.stage.conditions());
                let Ok(rules) = Rules::apply(facts, view) else { return root(Note).with(reports) };
                let wait = wait(&rules);
                let states = reports.iter().chain(&wait).map(|fact| fact.state).filter(|state| *state != Note);
                let state = states.min_by_key(|state| *state != Failed);
                let state = state.unwrap_or(if plan.steps.is_empty() { Done } else { Active });
                let stored = view.stage.conditions().iter().filter(|it| it.type_ != STALLED);
                let remembered = stored.filter(|it| it.reason.parse().is_ok_and(|it| REMEMBERED.contains(&it)));
                // Why a version stays follows from the record, which a halted Stage cannot be trusted to have.
                let others = if rules.halted.is_none() { rules.other_versions() } else { Vec::new() };
                root(state)
                    .object(ObjectRef::of(&*view.stage))
                    .with([wanted(&view.stage).detail("route", planned_route(&rules))])
                    .with(reports)
                    .with(rules.halted.is_none().then(|| serving(&rules)))
                    .with(
                        rules
                            .split_in_use()
                            .map(|(kind, text)| Fact::new("split", Note, text).detail("split", format!("{kind:?}"))),
                    )
                    .with(release_steps(view.stage.conditions()))
                    .with(wait)
                    .with(remembered.map(Fact::reported))
                    .with(next(plan))
                    .with(others.into_iter().map(|(version, why)| kept(&rules, ObjectRef::of(version), why)))
            }
            Subject::Withheld(stage, refusal) => {
                let stored = [READY, SERVING].into_iter().filter_map(|it| stage.condition(it));
                root(Note)
                    .object(ObjectRef::of(&**stage))
                    .with([wanted(stage)])
                    .with(stage_reports(stage.conditions()))
                    .with(stored.map(Fact::reported))
                    .with(release_steps(stage.conditions()))
                    .with([Fact::withheld(refusal)])
            }
            Subject::Remote(stage) => {
                let reported = remote::reported(stage);
                let first = reported.iter().map(|it| it.state).find(|it| ![Done, Note].contains(it));
                root(first.unwrap_or(Done)).object(ObjectRef::of(&**stage)).with([wanted(stage)]).with(reported)
            }
            Subject::Results(deployment, _) => {
                root(Note).with(reported(deployment, READY).map(Fact::reported)).with(next(plan))
            }
            Subject::Targets(targets) => root(Note).with(targets.items.iter().map(|it| target(it, targets))),
            Subject::Nothing => Fact::new("delivery", Note, format!("nothing is delivered for {}", facts.key)),
        }
    }
}

fn wanted(stage: &Stage) -> Fact {
    let vector = &*stage.spec.vector;
    if vector.is_empty() {
        return Fact::new("wanted", Note, "wanted: no vector");
    }
    let id = vector_id(&stage.name_any(), vector, super::snapshot::wanted_generation_of(stage));
    Fact::new("wanted", Note, format!("wanted: {vector} as {id}")).detail("vector", vector).detail("id", id)
}

/// Returns the route that the candidate will switch to, whether or not its preflight passes.
fn planned_route(rules: &Rules<'_>) -> Option<serde_json::Value> {
    let plan = rules.candidate()?.plan().filter(|plan| !plan.rules.is_empty())?;
    serde_json::to_value(rules.route_of_plan(plan).route(rules.wanted_gateway().as_ref())).ok()
}

fn serving(rules: &Rules<'_>) -> Fact {
    let (reason, message) = rules.serving(rules.record);
    let (state, text) = match reason {
        ServingReason::RouteProgrammed | ServingReason::InPlace | ServingReason::SideBySide => (Done, message),
        ServingReason::RouteUpdating | ServingReason::Updating => (Active, message),
        ServingReason::NeverActivated | ServingReason::NoExposedResults => (Note, format!("not serving: {message}")),
        // Another fact has the message.
        ServingReason::ReturnFailed | ServingReason::CheckFailing if !rules.is_rolling_back() => {
            (Blocked, format!("not serving: {reason}"))
        }
        _ if rules.wait.as_ref().is_some_and(|wait| wait.message == message) => {
            (Blocked, format!("not serving: {reason}"))
        }
        _ => (Blocked, format!("not serving: {message}")),
    };
    let route = rules.view.own_route();
    Fact::new("serving", state, text)
        .reason(reason.as_str())
        .detail("id", route.and_then(route::served_id))
        .detail("gateway", route.and_then(|route| route.gateways().next()).map(|gateway| gateway.to_string()))
        .detail("hosts", route.map(|route| route.spec.hostnames.clone()).filter(|hosts| !hosts.is_empty()))
        .detail("paths", route.map(route::paths))
}

fn wait(rules: &Rules<'_>) -> Option<Fact> {
    let (reason, state, message, object, stored) = if let Some(wait) = &rules.wait {
        let stored = rules.candidate().and_then(|it| it.phase()).map(|(_, condition)| condition);
        (wait.reason.as_str(), state_of(wait.reason), wait.message.clone(), wait.object.clone(), stored)
    } else {
        let (reason, message) = rules.ready();
        let state = match reason {
            StageReason::Active | StageReason::VectorEmpty => return None,
            StageReason::ActivationFailed => Failed,
            StageReason::Deploying | StageReason::MigrationRequired | StageReason::ActiveVectorNotReady => Waiting,
            StageReason::Activating => Active,
            _ => Blocked,
        };
        let deployment = rules.current.as_ref().filter(|_| state == Waiting);
        let deployment = deployment.map(|it| Key::<VectorDeployment>::new(rules.view.namespace_name(), &it.id));
        (reason.as_str(), state, message, deployment.as_ref().map(ObjectRef::named), rules.view.condition(READY))
    };
    let since = stored.filter(|it| it.reason == reason).map(|it| it.last_transition_time.0.to_string());
    let when = since.as_ref().map(|since| format!(" since {since}")).unwrap_or_default();
    let mut fact = Fact::new("wait", state, format!("{reason}{when}: {message}")).reason(reason).detail("since", since);
    fact.object = object;
    Some(fact)
}

fn state_of(reason: ActivationReason) -> FactState {
    use ActivationReason::{
        BackendNotFound, BackendNotReady, DeploymentNotReady, PreviousRouteTerminating, Settling, TooFewReplicas,
        WaitingForGateway, WarmingUp,
    };
    match reason {
        WarmingUp | WaitingForGateway | Settling => Active,
        DeploymentNotReady | BackendNotFound | BackendNotReady | PreviousRouteTerminating | TooFewReplicas => Waiting,
        _ => Blocked,
    }
}

fn next(plan: &Plan<Delivery>) -> Option<Fact> {
    let writes = plan.steps.iter().filter(|step| matches!(step.task, Task::Write(_)));
    let later = || plan.wake_up.map(|at| Fact::new("next", Waiting, format!("next: look again at {at:.0}")).until(at));
    Fact::next_steps(writes.map(|step| &step.action)).or_else(later)
}

fn kept(rules: &Rules<'_>, version: ObjectRef, why: Kept) -> Fact {
    let (reason, state, text) = match why {
        Kept::Active => ("Active", Note, "is the active vector".into()),
        Kept::Routed => ("Routed", Waiting, "stays while the route may send requests to it".into()),
        Kept::Unsettled => {
            ("RouteNotSettled", Waiting, "stays until the Gateway has programmed the final route".into())
        }
        Kept::Draining(end) => ("Draining", Waiting, format!("is retired after the drain, at {end:.0}")),
        Kept::Previous => ("KeptForRollback", Note, "is kept running for a rollback".into()),
        Kept::Fallback => ("ActiveVectorNotReady", Waiting, "stays while the active vector is not ready".into()),
        Kept::ForInspection => ("Inspection", Note, "never became active, and stays for inspection".into()),
        Kept::Drained | Kept::Surplus => ("Retiring", Active, "is retired next".into()),
    };
    let until = if let Kept::Draining(end) = why { Some(end) } else { None };
    let name = rules.name_of(&version.name);
    let noun = if name == version.name { "StageVersion" } else { "vector" };
    Fact::new("kept", state, format!("{noun} {name} {text}")).reason(reason).until(until).object(version)
}

fn target(target: &DeploymentTarget, targets: &Listed<DeploymentTarget>) -> Fact {
    let (reason, message) = judge_target(target, targets);
    let state = if reason == TargetReason::Accepted { Done } else { Blocked };
    Fact::new("target", state, format!("{}: {message}", target.name_any()))
        .reason(reason.as_str())
        .object(ObjectRef::of(target))
}
