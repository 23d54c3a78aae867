//! Explanation of a VectorDeployment: its template, each of its objects, and the next step.

use konfidence_types::Conditions;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::{DeploymentReason, VectorDeployment};
use konfidence_types::deployer::DeployerReason::{self, Deploying, VectorDeployed, WriteRefused};

use super::decide::{judge, obstacle, readiness, reported};
use super::load::{Slot, Subject, View};
use super::workload::Readiness;
use super::{Action, Deployer};
use crate::kernel::FactState::{self, Blocked, Done, Failed, Note, Waiting};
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
                let verdict = reported(&view.deployment)
                    .filter(|_| !is_known)
                    .map(Fact::reported)
                    .unwrap_or(verdict.reason(reason.as_str()));
                root(verdict.state, &view.deployment)
                    .with([template.object(ObjectRef::named(&view.template)), verdict])
                    .with(view.objects.iter().flatten().map(|slot| object(slot, view)))
                    .with(results(&view.deployment))
                    .with(next(plan))
            }
            Subject::Withheld(deployment, refusal) => {
                root(Note, deployment).with(reported(deployment).map(Fact::reported)).with([Fact::withheld(refusal)])
            }
            Subject::Foreign(deployment) => {
                let reported = deployment.conditions().iter().map(Fact::reported);
                let silent =
                    Fact::new("wait", Waiting, "no deployer has answered; check that one runs for this landscape");
                without_template(facts).with(reported).with(deployment.conditions().is_empty().then_some(silent))
            }
            Subject::Nothing => without_template(facts),
        }
    }
}

fn without_template(facts: &Facts<'_, Deployer>) -> Fact {
    let why = "another deployer reports on it, unless a DeploymentTarget names one in spec.template";
    Fact::new("deployment", Note, format!("no template deploys VectorDeployment {}: {why}", facts.key))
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

/// Returns what delivery has found wrong with the Services of a deployed vector (R9, R10).
fn results(deployment: &VectorDeployment) -> Option<Fact> {
    let ready = deployment.condition(READY)?;
    let is_own = !ready.message.is_empty() && ready.reason != DeploymentReason::VectorNotDeployed.as_str();
    let state = if ready.status == "True" { Note } else { Blocked };
    is_own.then(|| Fact::new("results", state, format!("{}: {}", ready.reason, ready.message)))
}

fn next(plan: &Plan<Deployer>) -> Option<Fact> {
    Fact::next_steps(plan.actions().into_iter().filter(|action| *action != Action::ConfirmDeployment))
}
