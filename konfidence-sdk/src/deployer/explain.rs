//! Explanation of a VectorDeployment: its template, each of its objects, and the next step.

use konfidence_types::condition;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::{DeploymentReason, VectorDeployment};
use konfidence_types::deployer::DeployerReason::{self, Deploying, VectorDeployed, WriteRefused};

use super::decide::{judge, obstacle, readiness, reported};
use super::load::{Slot, Subject, View};
use super::workload::Readiness;
use super::{Action, Deployer};
use crate::kernel::FactState::{self, Active, Blocked, Done, Failed, Note, Waiting};
use crate::kernel::{Explain, Fact, Facts, Plan};
use crate::store::ObjectRef;

impl Explain for Deployer {
    fn explain(facts: &Facts<'_, Self>, plan: &Plan<Self>) -> Fact {
        let root = |state, deployment: &VectorDeployment| {
            let text = format!("VectorDeployment {} deploys {}", facts.key, deployment.spec.vector);
            Fact::new("deployment", state, text).object(ObjectRef::of(deployment))
        };
        match &facts.snapshot.0 {
            Subject::Templated(view) => {
                let (_, (reason, message)) = judge(facts, view);
                let template = Fact::new("template", Note, format!("template: {}", view.template));
                let verdict = Fact::new("verdict", state_of(reason), format!("{reason}: {message}"));
                // Only the controller remembers a refusal, and only it has read the vector.
                let is_refused = reported(&view.deployment).is_some_and(|it| it.reason == WriteRefused.as_str());
                let is_known = !is_refused && view.vector.is_none();
                let verdict =
                    last_reported(&view.deployment).filter(|_| !is_known).unwrap_or(verdict.reason(reason.as_str()));
                root(verdict.state, &view.deployment)
                    .with([template.object(ObjectRef::named(&view.template)), verdict])
                    .with(view.objects.iter().flatten().map(|slot| object(slot, view)))
                    .with(results(&view.deployment))
                    .with(next(plan))
            }
            Subject::Withheld(deployment, refusal) => root(Note, deployment)
                .with(last_reported(deployment))
                .with([Fact::new("withheld", Note, format!("a fuller explanation needs more rights: {refusal}"))]),
            Subject::Nothing => {
                let why = "another deployer reports on it, unless a DeploymentTarget names one in spec.template";
                Fact::new("deployment", Note, format!("no template deploys VectorDeployment {}: {why}", facts.key))
            }
        }
    }
}

fn state_of(reason: DeployerReason) -> FactState {
    match reason {
        VectorDeployed => Done,
        Deploying => Waiting,
        _ => Blocked,
    }
}

fn object(slot: &Slot, view: &View) -> Fact {
    let (state, text) = match readiness(slot) {
        _ if obstacle(slot, view).is_some() => (Blocked, "cannot be created".into()),
        _ if slot.is_missing() => (Waiting, "does not exist".into()),
        Readiness::Ready => (Done, "is ready".into()),
        Readiness::Pending(why) => (Waiting, why),
        Readiness::Failing(why) => (Failed, why),
    };
    Fact::new("object", state, format!("{} {} {text}", slot.kind, slot.name()))
        .object(slot.object())
        .detail("manifest", serde_json::to_value(&slot.wanted).ok())
}

fn last_reported(deployment: &VectorDeployment) -> Option<Fact> {
    let it = reported(deployment)?;
    let text = format!("the controller last reported {}={} ({}): {}", it.type_, it.status, it.reason, it.message);
    Some(Fact::new("reported", Note, text))
}

/// Returns what delivery has found wrong with the Services of a deployed vector (R9, R10).
fn results(deployment: &VectorDeployment) -> Option<Fact> {
    let ready = condition(&deployment.status.as_ref()?.conditions, READY)?;
    let is_own = !ready.message.is_empty() && ready.reason != DeploymentReason::VectorNotDeployed.as_str();
    let state = if ready.status == "True" { Note } else { Blocked };
    is_own.then(|| Fact::new("results", state, format!("{}: {}", ready.reason, ready.message)))
}

fn next(plan: &Plan<Deployer>) -> Option<Fact> {
    let actions = plan.actions().into_iter().filter(|action| *action != Action::ConfirmDeployment);
    let steps: Vec<_> = actions.map(|action| action.to_string()).collect();
    (!steps.is_empty()).then(|| Fact::new("next", Active, format!("next: {}", steps.join(", "))).detail("steps", steps))
}
