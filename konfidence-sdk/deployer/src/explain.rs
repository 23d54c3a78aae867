//! Explanation of a VectorDeployment: its template, each of its objects, and the next step.

use konfidence_sdk_core::deployers::readiness::Readiness;
use konfidence_sdk_core::kernel::FactState::{self, Blocked, Done, Failed, Note, Waiting};
use konfidence_sdk_core::kernel::{Explain, Fact, Facts, Plan, Task};
use konfidence_sdk_core::store::ObjectRef;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::condition_type::VECTOR_DEPLOYED;
use konfidence_types::delivery::{DeploymentReason, VectorDeployment};
use konfidence_types::deployer::DeployerReason::{self, Deploying, Superseded, VectorDeployed, WriteRefused};
use konfidence_types::{Condition, Conditions};

use super::decide::{judge, obstacle};
use super::snapshot::{Origin, Slot, Subject, View};
use super::{Action, Deployer, spec};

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
                // Only the controller remembers a refusal and Flux's last failure, and only it has read the vector.
                let is_retried =
                    reason == Deploying && view.slots().any(|it| matches!(it.readiness(view), Readiness::Pending(_)));
                let is_refused = reported(&view.deployment).is_some_and(|it| it.reason == WriteRefused.as_str());
                let is_known = !is_refused && !is_retried && view.vector.is_none();
                let record = matches!(view.origin, Origin::Record(_)).then(|| {
                    let text = format!("the objects are recorded in the ConfigMap {}", view.record_key);
                    Fact::new("record", Note, text).object(ObjectRef::named(&view.record_key))
                });
                let verdict = reported(&view.deployment)
                    .filter(|_| !is_known)
                    .map(Fact::reported)
                    .unwrap_or(verdict.reason(reason.as_str()));
                root(verdict.state, &view.deployment)
                    .with([template.object(ObjectRef::named(&view.template)), verdict])
                    .with(view.slots().map(|slot| object(slot, view)))
                    .with(record)
                    .with(results(&view.deployment))
                    .with(next(plan, is_known))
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
            Subject::Nothing | Subject::Retired(_) => without_template(facts),
        }
    }
}

fn reported(deployment: &VectorDeployment) -> Option<&Condition> {
    deployment.condition(VECTOR_DEPLOYED)
}

fn without_template(facts: &Facts<'_, Deployer>) -> Fact {
    let why = "another deployer reports on it, unless a DeploymentTarget names one in spec.template";
    Fact::new("deployment", Note, format!("no template deploys VectorDeployment {}: {why}", facts.key))
}

fn state_of(reason: DeployerReason) -> FactState {
    match reason {
        VectorDeployed => Done,
        Deploying => Waiting,
        Superseded => Note,
        _ => Blocked,
    }
}

fn object(slot: &Slot, view: &View) -> Fact {
    let (state, text) = match slot.readiness(view) {
        _ if obstacle(slot, view).is_some() => (Blocked, "cannot be created".into()),
        _ if slot.is_missing() => (Waiting, "does not exist".into()),
        Readiness::Ready => (Done, "is ready".into()),
        Readiness::Unreported(why) | Readiness::Pending(why) => (Waiting, why),
        Readiness::Failing(why) | Readiness::Stalled(why) => (Failed, why),
    };
    let suspended = if slot.present().is_some_and(spec::is_suspended) { "; it is suspended" } else { "" };
    Fact::new("object", state, format!("{} {text}{suspended}", slot.title()))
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

/// Unless the verdict `is_known` here, the status that this plan would write is not the controller's.
fn next(plan: &Plan<Deployer>, is_known: bool) -> Option<Fact> {
    let actions = plan.steps.iter().filter(|step| !matches!(step.task, Task::Guard(_))).map(|step| &step.action);
    Fact::next_steps(actions.filter(|action| is_known || **action != Action::Report))
}
