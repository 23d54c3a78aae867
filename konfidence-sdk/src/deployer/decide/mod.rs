//! The decision for one VectorDeployment: its condition `VectorDeployed` (R82), then the missing objects (R81).
//!
//! The condition comes first. An object that was gone and has been created again looks like one that its tool is merely
//! reconciling, so after a crash between the two writes the vector would count as deployed without being ready.

use jiff::SignedDuration;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::delivery::condition_type::VECTOR_DEPLOYED;
use konfidence_types::deployer::DeployerReason::{
    Deploying, InvalidTemplate, NameOccupied, TemplateNotFound, VectorDeployed, VectorUnreadable, WriteRefused,
};
use konfidence_types::deployer::{DeployerEvent, Workload};
use konfidence_types::{Condition, Conditions, label};

use super::load::{Reading, Slot, Subject, Verdict, View};
use super::placeholders::Placeholders;
use super::steps::{self, STYLE, Step, write_id};
use super::workload::Readiness;
use super::{Action, Deployer, MANAGER};
use crate::clock::after;
use crate::condition::foreign;
use crate::kernel::{Facts, JobState, Notes, Plan, RefusedWrite, Seen, Task};

/// Interval at which an object is read again that no watch reports, because it lacks our label.
const LOOK_AGAIN: SignedDuration = SignedDuration::from_secs(15);

pub(super) fn decide(facts: &Facts<'_, Deployer>) -> Plan<Deployer> {
    match &facts.snapshot.0 {
        Subject::Templated(view) => judge(facts, view).0,
        Subject::Nothing | Subject::Foreign(_) | Subject::Withheld(..) => Plan { gone: true, ..Plan::default() },
    }
}

/// Returns the plan, and the verdict that it reports.
pub(super) fn judge(facts: &Facts<'_, Deployer>, view: &View) -> (Plan<Deployer>, Verdict) {
    let (mut plan, deployment) = (Plan::default(), &*view.deployment);
    let was_deployed = reported(deployment).is_some_and(|it| it.status == "True");
    let (verdict, creates) = match &view.objects {
        Ok(slots) => follow(facts, view, slots, was_deployed, &mut plan),
        Err(verdict) => (verdict.clone(), Vec::new()),
    };

    let (reason, message) = &verdict;
    let mut notes = Notes::of(STYLE, deployment, facts.now);
    match reason {
        _ if notes.has_reason(VECTOR_DEPLOYED, *reason) => {}
        VectorDeployed => notes.normal(DeployerEvent::VectorDeployed, message),
        Deploying if !was_deployed => {}
        _ => notes.warn(DeployerEvent::VectorNotDeployed, format!("{reason}: {message}")),
    }
    notes.set(VECTOR_DEPLOYED, *reason == VectorDeployed, *reason, message);
    let may_pass = matches!(reason, VectorDeployed | Deploying | TemplateNotFound | VectorUnreadable);
    notes.stall(VECTOR_DEPLOYED, !may_pass);
    // Delivery writes `Ready` only once the vector is deployed.
    notes.reconcile(VECTOR_DEPLOYED, *reason != VectorDeployed);
    if notes.conditions != deployment.conditions() {
        let report = steps::report(deployment, notes);
        match delaying(facts, &report) {
            Some(refused) => plan.wake_at(refused.until),
            None => plan.push(report),
        }
    }
    if creates.iter().any(|step| matches!(step.action, Action::Create(_))) {
        plan.push(steps::confirm_deployment(deployment));
    }
    plan.steps.extend(creates.into_iter().map(Step::continuing));
    (plan, verdict)
}

pub(super) fn reported(deployment: &VectorDeployment) -> Option<&Condition> {
    deployment.condition(VECTOR_DEPLOYED)
}

/// Returns the verdict on the objects, and the steps towards the missing ones.
fn follow(
    facts: &Facts<'_, Deployer>,
    view: &View,
    slots: &[Slot],
    was_deployed: bool,
    plan: &mut Plan<Deployer>,
) -> (Verdict, Vec<Step>) {
    // Such keys are reconciled as soon as the kind is served.
    plan.retry = slots.iter().any(|slot| matches!(slot.stored, Seen::NotServed));
    if slots.iter().any(|slot| is_unwatched(slot, &view.deployment)) {
        plan.wake_at(after(facts.now, LOOK_AGAIN));
    }
    // Nothing is created beside another's object: a Kustomization would apply that owner's source.
    if let Some(obstacle) = slots.iter().find_map(|slot| obstacle(slot, view)) {
        return (obstacle, Vec::new());
    }
    let components = match view.vector.as_ref().map(|reading| components(facts, view, reading, plan)).transpose() {
        Ok(components) => components,
        Err((verdict, read)) => return (verdict, read),
    };
    let mut creates = Vec::new();
    for slot in slots.iter().filter(|slot| slot.is_missing()) {
        let object = components.as_ref().map_or_else(|| slot.wanted.clone(), |values| values.fill_object(&slot.wanted));
        let create = steps::create(&view.deployment, slot, object);
        if let Some(refused) = delaying(facts, &create) {
            plan.wake_at(refused.until);
            let message = format!("{}; correct the template {}, or the role or policy", refused.message, view.template);
            return ((WriteRefused, message), creates);
        }
        creates.push(create);
    }
    let holding = slots.iter().find_map(|slot| match readiness(slot) {
        Readiness::Failing(why) => Some((slot, why)),
        Readiness::Pending(why) if !was_deployed || slot.is_missing() => Some((slot, why)),
        Readiness::Pending(_) | Readiness::Ready => None,
    });
    let verdict = match holding {
        Some((slot, why)) => (Deploying, format!("{} {} {why}", slot.kind, slot.name())),
        None => (VectorDeployed, format!("the objects of the template {} are ready", view.template.name())),
    };
    (verdict, creates)
}

/// Returns the values of the vector's components (R89). Until they are known, returns the verdict, and the step that
/// reads the vector if that is due.
fn components(
    facts: &Facts<'_, Deployer>,
    view: &View,
    reading: &Reading,
    plan: &mut Plan<Deployer>,
) -> Result<Placeholders, (Verdict, Vec<Step>)> {
    let (attempts, mut read) = (&facts.memory.attempts, Vec::new());
    let failed = match reading {
        Reading::Started(JobState::Done(Ok(components))) => {
            return Placeholders::of_components(&view.components, components).map_err(|verdict| (verdict, read));
        }
        Reading::Started(state) => attempts.failure(state, facts.now).or_else(|| attempts.failed.clone()),
        Reading::Wanted(effect) => {
            if attempts.failed.as_ref().is_none_or(|(_, due)| *due <= facts.now) {
                read.push(Step::effect(Action::ReadVector, effect.clone()));
            }
            attempts.failed.clone()
        }
    };
    // The last error stays during the next attempt, which thus costs no write.
    let Some((error, due)) = failed else { return Err(((Deploying, "the vector is being read".into()), read)) };
    if facts.now < due {
        plan.wake_at(due);
    }
    Err(((VectorUnreadable, error), read))
}

/// Returns the state of an object that is ours or missing. A missing one has the text that it will have once it is
/// created, which saves a write.
pub(super) fn readiness(slot: &Slot) -> Readiness {
    match &slot.stored {
        Seen::Found(object) if object.metadata.deletion_timestamp.is_some() => {
            Readiness::Failing("is being deleted, and is created again afterwards".into())
        }
        Seen::Found(object) => slot.kind.readiness(object),
        _ => slot.kind.unreported(),
    }
}

/// Returns why the object can neither be created nor be used.
pub(super) fn obstacle(slot: &Slot, view: &View) -> Option<Verdict> {
    let (kind, name) = (slot.kind, slot.name());
    match &slot.stored {
        Seen::NotServed => {
            let (api_version, tool) = (kind.resource().api_version, kind.tool());
            let unserved = format!("the cluster does not serve {kind} of {api_version}");
            Some((InvalidTemplate, format!("{unserved}, which the template {} has; install {tool}", view.template)))
        }
        Seen::Unreadable(it) => {
            Some((NameOccupied, format!("{kind} {name} cannot be read: {}; delete it", foreign(&it.message))))
        }
        Seen::Found(object) if !is_owned(object, &view.deployment) => {
            let remedy = "delete it, or put ${id} into its name in the template";
            Some((NameOccupied, format!("{kind} {name} already exists with another owner; {remedy}")))
        }
        Seen::Found(_) | Seen::Absent => None,
    }
}

fn is_owned(object: &Workload, deployment: &VectorDeployment) -> bool {
    let mut owners = object.metadata.owner_references.iter().flatten();
    owners.any(|owner| owner.controller == Some(true) && Some(&owner.uid) == deployment.metadata.uid.as_ref())
}

/// Returns whether a change of the object would not lead to a pass for `deployment`.
fn is_unwatched(slot: &Slot, deployment: &VectorDeployment) -> bool {
    let has_label = |object: &Workload| {
        object.metadata.labels.as_ref().and_then(|labels| labels.get(label::MANAGED_BY)).is_some_and(|it| it == MANAGER)
    };
    match &slot.stored {
        Seen::Found(object) => !has_label(object) || !is_owned(object, deployment),
        Seen::Unreadable(_) => true,
        Seen::Absent | Seen::NotServed => false,
    }
}

/// Returns the refusal because of which `step` is not repeated yet.
fn delaying<'a>(facts: &Facts<'a, Deployer>, step: &Step) -> Option<&'a RefusedWrite> {
    let Task::Write(write) = &step.task else { return None };
    facts.memory.refused.delaying(&write_id(write), facts.now)
}
