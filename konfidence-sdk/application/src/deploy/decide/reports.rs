//! The conditions of each VectorDeployment of a Stage (D33). Only a vector that is installed or has a copy can be ready.

use konfidence_sdk_core::deployers::{STYLE, Verdict};
use konfidence_sdk_core::kernel::Notes;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::condition_type::{SIDE_BY_SIDE, VECTOR_DEPLOYED};
use konfidence_types::delivery::{ReleaseStep, VectorDeployment};
use konfidence_types::deployer::DeployerEvent;
use konfidence_types::deployer::DeployerReason::{
    self, Deploying, DeploymentStalled, FluxMissing, InvalidLandscape, InvalidVector, Migrating, NameOccupied,
    Preparing, Replaced, ReturnFailed, Returning, Starting, Superseded, UpdateFailed, Updating, VectorDeployed,
    WriteRefused,
};
use kube::core::ResourceExt;

use super::attempt::FETCHING;
use super::pass::Pass;
use super::{copies, observation, remarks, watch};
use crate::deploy::flux::{Role, Slot};
use crate::deploy::progress::Progress;
use crate::deploy::record::{Attempt, Installed, Phase, Return, RunningCopy, Way, name_of_copy};
use crate::deploy::results;
use crate::deploy::steps::{self, Action, Step, Write};

/// Returns the reports that are due: those that a vector is not ready, and those that one is.
pub(super) fn due(pass: &mut Pass<'_>) -> (Vec<Step>, Vec<Step>) {
    let mut withdrawals = Vec::new();
    let mut confirmations = Vec::new();
    for deployment in &pass.view.deployments {
        let verdict = verdict(pass, &deployment.name_any());
        let reports = if verdict.0 == VectorDeployed { &mut confirmations } else { &mut withdrawals };
        reports.extend(report(pass, deployment, verdict));
    }
    (pass.draft.permitted(withdrawals), pass.draft.permitted(confirmations))
}

/// Returns the write of a status that does not show the verdict yet.
fn report(pass: &Pass<'_>, deployment: &VectorDeployment, (reason, message): Verdict) -> Option<Step> {
    let id = deployment.name_any();
    let is_deployed = reason == VectorDeployed;
    let mut notes = Notes::of(STYLE, deployment, pass.now);
    let is_news = !notes.has_reason(VECTOR_DEPLOYED, reason);
    if is_news && is_deployed {
        notes.normal(DeployerEvent::VectorDeployed, &message);
    } else if is_news && needs_user(reason) {
        notes.warn(DeployerEvent::VectorNotDeployed, format!("{reason}: {message}"));
    }
    for type_ in [VECTOR_DEPLOYED, READY] {
        notes.set(type_, is_deployed, reason, &message);
    }
    notes.stall(READY, needs_user(reason));
    note_step(pass, &mut notes, &id);
    remarks::note(pass, &mut notes, &id);
    watch::note(pass, &mut notes, &id);

    let mut status = deployment.status.clone().unwrap_or_default();
    status.conditions = notes.conditions;
    status.application_namespace.clone_from(&pass.next.shared_namespace);
    status.capacity = capacity(pass, &id);
    status.displaced_by = pass.next.displaced_by.clone().filter(|_| pass.next.active.as_ref() == Some(&id));
    if let Some(release) = pass.next.releases.get(&id).filter(|_| is_deployed && status.deployment_results.is_none()) {
        status.deployment_results = results::of(&release.plan.layout, &release.plan.namespace);
    }
    if deployment.status.as_ref() == Some(&status) {
        return None;
    }
    let write = Write::edit_status(deployment, |it| it.status = Some(status));
    Some(steps::write(Action::Report, write).with_events(notes.events))
}

/// Sets the condition `SideBySide` to the step of a vector (D66). One that is given up keeps the step in which it was.
fn note_step(pass: &Pass<'_>, notes: &mut Notes, id: &str) {
    let Some(release) = pass.next.releases.get(id) else { return };
    let Some(copy) = release.copy() else {
        // Until it knows better, delivery takes a vector to be like the active one.
        if !pass.next.copies.is_empty() {
            notes.set(SIDE_BY_SIDE, false, "InPlace", "the vector is updated in place");
        }
        return;
    };
    let step = match pass.next.attempt.as_ref().filter(|it| it.id == id).map(|it| &it.phase) {
        _ if pass.view.active() == Some(id) => ReleaseStep::Complete,
        None => return,
        Some(Phase::Start) => ReleaseStep::Starting,
        Some(Phase::Verify) => ReleaseStep::Verifying,
        Some(Phase::Done) => ReleaseStep::Complete,
        Some(phase) if *phase < Phase::Start => ReleaseStep::Preparing,
        Some(_) => ReleaseStep::Settling,
    };
    notes.set(SIDE_BY_SIDE, true, step, format!("side by side: {}", copy.names()));
}

/// Returns the percentage of the traffic that a candidate can take, unless that is all (D61).
fn capacity(pass: &Pass<'_>, id: &str) -> Option<i32> {
    let (_, release) = pass.next.candidate().filter(|(it, _)| it.id == id && it.phase == Phase::Verify)?;
    let (percentage, _) = copies::shortage(pass, pass.next.copy_of(release)?)?;
    Some(percentage)
}

/// Returns the reason and the message of `VectorDeployed` for the vector with this id.
fn verdict(pass: &Pass<'_>, id: &str) -> Verdict {
    let is_current = pass.view.current().as_deref() == Some(id);
    let is_active = pass.next.active.as_deref() == Some(id);
    match pass.next.returning.as_ref().filter(|_| is_active && pass.view.hindrance.is_none()) {
        Some(Return::Failed(failure)) => return (ReturnFailed, failure.clone()),
        Some(_) => {
            let awaited = pass.awaited_by_return.as_deref().unwrap_or("Flux has yet to apply it again");
            return (Returning, awaited.into());
        }
        None => {}
    }
    if let Some(holdup) = pass.holdup.as_ref().filter(|_| is_current || pass.view.hindrance.is_some()) {
        return holdup.clone();
    }
    if let Some(abort) = pass.view.abort().filter(|_| is_current) {
        let is_installed = pass.next.installed.as_ref().is_some_and(|installed| installed.id == id);
        let stays = is_installed && pass.next.active.as_ref().is_none_or(|active| *active == id);
        let stays = if stays { "; it stays installed, because no earlier vector is known" } else { "" };
        return (UpdateFailed, format!("{abort}{stays}"));
    }
    let attempt = pass.next.attempt.clone().filter(|it| it.id == id);
    if let Some(attempt) = attempt.as_ref().filter(|it| it.phase != Phase::Done && is_current) {
        return verdict_on_attempt(pass, attempt);
    }
    let is_wanted = attempt.is_some() || is_active;
    let own = pass.next.releases.get(id).and_then(|release| pass.next.copy_of(release)).filter(|_| is_wanted);
    let copy = own.or_else(|| pass.next.copies.values().find(|running| running.served.contains(id)));
    match (copy, &pass.next.installed) {
        (Some(running), _) if let Some(outage) = outage(pass, running) => outage,
        (_, Some(installed)) if installed.id == id && is_wanted => health(pass, installed),
        (Some(_), _) => (VectorDeployed, "the pods of this vector run".into()),
        _ if pass.view.active() == Some(id) && !is_current => (Replaced, "a newer vector has taken its place".into()),
        _ if is_current => (Deploying, "it waits for the end of the previous vector's attempt".into()),
        _ => (Superseded, "the Stage asks for another vector".into()),
    }
}

fn verdict_on_attempt(pass: &Pass<'_>, attempt: &Attempt) -> Verdict {
    let Some(release) = pass.next.releases.get(&attempt.id).cloned() else { return (Deploying, String::new()) };
    if let Some(running) = pass.next.copy_of(&release).filter(|_| attempt.phase >= Phase::Verify) {
        let shortage = copies::shortage(pass, running).filter(|_| attempt.phase == Phase::Verify);
        if let Some(verdict) = outage(pass, running).or(shortage.map(|(_, why)| (VectorDeployed, why))) {
            return verdict;
        }
    }
    let (reason, doing) = match attempt.phase {
        Phase::Fetch | Phase::Inspected(_) => (Deploying, FETCHING.to_owned()),
        Phase::Handover => (Updating, "the update is being prepared".into()),
        Phase::Stores(_) if !attempt.course.is_in_place => {
            (Preparing, "new stateful workloads and ServiceAccounts are being created".into())
        }
        Phase::Stores(_) => (Migrating, "what the migrations need is being created".into()),
        Phase::Migration(index) => (Migrating, format!("the migration {} runs", release.migration(index))),
        Phase::Update | Phase::Done => (Updating, "the application is being updated".into()),
        Phase::AfterUpdate(index) => {
            let job = release.later_job(index);
            (if release.copy().is_some() { VectorDeployed } else { Updating }, format!("the hook {job} runs"))
        }
        Phase::Prepare => {
            (Preparing, "the vector gets Services of its own, and the others are kept from its pods".into())
        }
        Phase::Start => (Starting, "its pods start".into()),
        Phase::Verify => (VectorDeployed, "its pods are ready".into()),
        Phase::Switch => (VectorDeployed, "the application's Services move to the vector".into()),
        Phase::Drain => (VectorDeployed, "the pods that ran in place finish their requests".into()),
        Phase::HandoverToSettle | Phase::Settle => {
            (VectorDeployed, "the application's Services, workers and stateful workloads move to the vector".into())
        }
    };
    match &pass.awaited_by_attempt {
        Some(awaited) => (reason, format!("{doing}: {awaited}")),
        None => (reason, doing),
    }
}

/// Returns the verdict on a copy that lacks a Service, or has a Deployment without a ready pod.
fn outage(pass: &Pass<'_>, running: &RunningCopy) -> Option<Verdict> {
    let failure = copies::failure_of(pass, running).map(|why| format!("{why}; remove that cause"));
    let mut services = running.copy().services.iter().map(|name| running.copy().name_of(name));
    if let Some(gone) = services.find(|own| !pass.view.addresses.contains_key(own)) {
        let namespace = pass.landscape();
        let owner = name_of_copy(&running.copy().id);
        let remedy = format!("`flux -n {namespace} reconcile kustomization {owner}` restores it at once");
        return Some((Deploying, format!("Service {gone} is missing; {}", failure.unwrap_or(remedy))));
    }
    let names = running.copy().deployments.keys().filter(|name| running.replicas(name) > 0);
    let down = names.map(|name| running.copy().name_of(name)).find(|own| pass.view.ready_replicas(own) == 0)?;
    let remedy = failure.unwrap_or_else(|| "check its pods, or push another vector".into());
    Some((Deploying, format!("Deployment {down} has no ready pod; {remedy}")))
}

/// Returns the verdict on the installed vector. Flux reports `Unknown` during each routine check, which changes nothing.
fn health(pass: &Pass<'_>, installed: &Installed) -> Verdict {
    let is_stored = pass.view.stored.record.installed.as_ref().is_some_and(|stored| stored.id == installed.id);
    let slot = pass.view.slot(Role::Application).filter(|_| is_stored);
    let was_ready = installed.is_ready() && installed.ready_at == slot.and_then(Slot::stamp);
    match slot.map_or(Progress::Working("it is being installed again".into()), Slot::progress) {
        Progress::Ready | Progress::Working(_) if was_ready || installed.way == Way::Adjust => {
            // Delivery has to make a rollback active also while a worker is down.
            let awaits_commit = installed.is_rollback && pass.view.active() != Some(&installed.id);
            match observation::outage(pass).filter(|_| was_ready && !awaits_commit) {
                Some(outage) => (Deploying, outage),
                None => (VectorDeployed, "the application runs this vector".into()),
            }
        }
        Progress::Failed(_) if let Some(job) = slot.and_then(Slot::failed_hook) => {
            let log = format!("kubectl -n {} logs job/{job}", pass.namespace());
            let remedy = format!(
                "see `{log}`, and then run the same push again or `konfidence retry stage/{}`",
                pass.next.stage
            );
            (DeploymentStalled, format!("the hook {job} has failed, so the pods may lack a new secret value; {remedy}"))
        }
        Progress::Failed(why) => (DeploymentStalled, format!("{why}; remove the cause, or push another vector")),
        Progress::Working(why) | Progress::Retrying(why) => (Deploying, why),
        Progress::Ready => {
            (Deploying, observation::after_apply(pass).text().unwrap_or("Flux has just reported on it").into())
        }
    }
}

fn needs_user(reason: DeployerReason) -> bool {
    matches!(
        reason,
        DeploymentStalled
            | FluxMissing
            | InvalidLandscape
            | InvalidVector
            | NameOccupied
            | ReturnFailed
            | UpdateFailed
            | WriteRefused
    )
}
