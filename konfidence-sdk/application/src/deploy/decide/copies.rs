//! The copies of the next record: their addresses, their replicas (D60, D61), and their end (D62).

use std::collections::BTreeSet;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_types::delivery::ActivationPhase::InProgress;
use konfidence_types::delivery::VectorActivation;
use konfidence_types::deployer::COPY_LABEL;
use konfidence_types::deployer::DeployerReason::Deploying;
use kube::ResourceExt;

use super::pass::Pass;
use super::restarts;
use crate::deploy::flux::name_of;
use crate::deploy::record::{
    APPLIED_REPLICAS, Attempt, IN_PLACE, Phase, Release, RunningCopy, Way, id_of_copy, name_of_copy,
};

/// Maximum number of copies that have pods at once: the active one, one that is drained or kept, and the candidate.
const MAX_COPIES: usize = 3;
/// How long a vector that has become active keeps the replicas with which it took over.
const FLOORS_LAST: SignedDuration = SignedDuration::from_mins(5);
/// How long the pods of an aborted vector stay for inspection and a quick retry, unless another vector needs the room.
const KEPT_AFTER_ABORT: SignedDuration = SignedDuration::from_mins(3);

/// Returns the report while earlier copies leave no room for that of a new vector (D168). A way back never waits.
pub(super) fn holdup(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release) -> Option<Verdict> {
    ablate!(UnlimitedCopies => return None);
    let own = &release.copy().filter(|_| pass.way_of(release) != Way::Again)?.id;
    let with_pods = pass.view.pods.values().filter_map(|deployment| deployment.labels().get(COPY_LABEL));
    let others: BTreeSet<_> =
        with_pods.chain(pass.next.copies.keys()).filter(|id| *id != own && *id != IN_PLACE).collect();
    let is_full = others.len() >= MAX_COPIES;
    // Delivery keeps a copy for longer while the active one is down, and that must not hold up a fix.
    let end = after(after(attempt.since, pass.drain_period()), pass.drain_period().max(KEPT_AFTER_ABORT));
    let message = "three earlier vectors still have pods, and it starts when the first of them is drained";
    (is_full && !pass.has_come(end)).then(|| (Deploying, message.into()))
}

pub(super) fn ask_for(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release) {
    let Some(copy) = release.copy() else { return };
    let mut running =
        RunningCopy::for_attempt(pass.next.copies.remove(&copy.id), release, &attempt.id, pass.next.attempts);
    restarts::defer_autoscalers(pass, &mut running, release, attempt.course.is_in_place);
    pass.next.copies.insert(copy.id.clone(), running);
}

/// Brings each copy up to date, and retires those that nothing needs any more.
pub(super) fn tend(pass: &mut Pass<'_>) {
    for (id, mut running) in pass.next.copies.clone() {
        // The phase of the attempt, if this is its copy.
        let phase = pass.next.candidate().filter(|(_, release)| has_copy(release, &id)).map(|(it, _)| it.phase.clone());
        let phase = phase.as_ref();
        let has_served = !running.served.is_empty();
        note_vectors(pass, &mut running, &id, phase);
        note_addresses(pass, &mut running);
        let is_due = phase.map_or(!running.served.is_empty(), |phase| *phase >= Phase::Start);
        running.is_started |= is_due && running.addresses.len() >= running.copy().services.len();
        running.was_selected |= phase >= Some(&Phase::Switch);
        scale(pass, &mut running, phase);
        restarts::stand_in_for_autoscalers(pass, &mut running);
        restarts::note_restarts(pass, &mut running);
        restarts::note_rotation(pass, &mut running);
        if phase.is_some() || !running.served.is_empty() {
            running.idle_since = None;
        } else if has_ended(pass, &mut running, has_served) {
            pass.next.copies.remove(&id);
            pass.next.retired.insert(id);
            // Its pods may have been the last to need a dropped account (D78).
            pass.next.cleanup.is_pending |= !pass.next.cleanup.dropped.is_empty();
            continue;
        }
        pass.next.copies.insert(id, running);
    }
    pass.next.retired = retired_copies(pass);
}

/// Notes the vectors that have been active with the copy `id`, until delivery retires them.
fn note_vectors(pass: &Pass<'_>, running: &mut RunningCopy, id: &str, phase: Option<&Phase>) {
    running.served.retain(|vector| pass.view.deployments.iter().any(|it| it.name_any() == *vector));
    let is_active = pass.next.active_release().is_some_and(|active| has_copy(active, id));
    if let Some(vector) = pass.next.active.as_ref().filter(|_| is_active) {
        running.served.insert(vector.clone());
        if phase.is_none() {
            running.vector.clone_from(vector);
        }
    }
}

/// Notes the address of each Service. That of a missing one is given up if no pod knows it, or if Flux cannot restore it:
/// a rebuilt cluster may have another range, or have given the address to another Service (D114).
fn note_addresses(pass: &Pass<'_>, running: &mut RunningCopy) {
    let copy = running.copy().clone();
    let has_pods = copy.deployments.keys().any(|name| pass.view.pods.contains_key(&copy.name_of(name)));
    for name in &copy.services {
        match pass.view.addresses.get(&copy.name_of(name)) {
            Some(address) => _ = running.addresses.insert(name.clone(), address.clone()),
            None if !has_pods => {
                running.addresses.remove(name);
                running.is_started = false;
            }
            None if failure_of(pass, running).is_some() => _ = running.addresses.remove(name),
            None => {}
        }
    }
}

/// Returns why Flux cannot apply the objects of a copy.
pub(super) fn failure_of(pass: &Pass<'_>, running: &RunningCopy) -> Option<String> {
    let name = name_of_copy(&running.copy().id);
    pass.view.slots.iter().find(|slot| slot.name() == name)?.failure()
}

/// Returns the ids of the copies whose `Kustomization` exists, and is to be deleted.
fn retired_copies(pass: &Pass<'_>) -> BTreeSet<String> {
    let record = &pass.next;
    // Once a record is whole again, what it does not know is left from one that was lost.
    let is_whole = record.active.is_some() && record.attempt.is_none() && record.is_installation_ready();
    let stored = pass.view.stored.objects.iter().filter_map(|(_, object)| id_of_copy(name_of(object)));
    let unknown = stored.filter(|id| !record.copies.contains_key(*id));
    unknown.filter(|id| is_whole || record.retired.contains(*id)).map(str::to_owned).collect()
}

/// Returns whether a copy that no vector needs can be stopped. Delivery has drained one that `has_served` until now.
fn has_ended(pass: &mut Pass<'_>, running: &mut RunningCopy, has_served: bool) -> bool {
    if may_have_users(pass, running) {
        running.idle_since = None;
        return false;
    }
    if has_served || !running.is_started {
        return true;
    }
    let drain = pass.drain_period();
    let time = if pass.next.attempt.is_some() { drain } else { drain.max(KEPT_AFTER_ABORT) };
    let since = *running.idle_since.get_or_insert(pass.now);
    pass.has_come(after(since, time))
}

/// Returns whether a Service of the application or the stage's route may still lead to a copy.
fn may_have_users(pass: &Pass<'_>, running: &RunningCopy) -> bool {
    let is_selected = pass.next.installed.as_ref().is_some_and(|it| it.adjustments.selects(&running.copy().id));
    let is_being_left = running.was_selected && !pass.next.is_installation_ready();
    let activation = pass.view.activation(&running.vector).and_then(VectorActivation::phase);
    is_selected || is_being_left || activation.is_some_and(|(phase, _)| phase == InProgress)
}

/// Sets the replica counts of a copy (D60). `phase` is that of the attempt, if this is its copy.
fn scale(pass: &mut Pass<'_>, running: &mut RunningCopy, phase: Option<&Phase>) {
    for name in running.copy().deployments.clone().into_keys() {
        match phase {
            Some(Phase::Start | Phase::Verify) => raise_to_need(pass, running, name),
            Some(_) => {}
            None => keep_count_of_user(pass, running, name),
        }
    }
    if phase.is_some() || running.floors.is_empty() {
        running.floors_end = None;
        return;
    }
    let end = *running.floors_end.get_or_insert(after(pass.now, FLOORS_LAST));
    if pass.has_come(end) {
        running.floors.clear();
        running.floors_end = None;
    }
}

/// Gives a Deployment of a candidate as many replicas as all traffic needs.
fn raise_to_need(pass: &Pass<'_>, running: &mut RunningCopy, name: String) {
    let need = need(pass, running, &name);
    if need <= running.replicas(&name) {
        return;
    }
    // Where nothing says how many it should have, it keeps what it has taken over.
    if running.autoscaler(&name).is_some() || running.count_in_files(&name).is_some() {
        running.floors.insert(name, need);
    } else {
        running.counts.insert(name, need);
    }
}

/// Records the count that a user has given a Deployment, so that Flux does not undo it.
fn keep_count_of_user(pass: &Pass<'_>, running: &mut RunningCopy, name: String) {
    let Some(stored) = pass.view.pods.get(&running.copy().name_of(&name)) else { return };
    let replicas = running.replicas(&name);
    let is_applied = stored.annotations().get(APPLIED_REPLICAS) == Some(&replicas.to_string());
    if is_applied && stored.spec.replicas != replicas {
        running.floors.remove(&name);
        running.counts.insert(name, stored.spec.replicas);
    }
}

/// Returns how many replicas of a Deployment of `running` all traffic needs: as many as now have it.
pub(super) fn need(pass: &Pass<'_>, running: &RunningCopy, name: &str) -> i32 {
    let serving = pass.next.active_release().map_or(Some(running.copy()), Release::copy);
    let serving = serving.filter(|copy| copy.deployments.contains_key(name));
    let in_copy = serving.map_or(0, |copy| pass.view.ready_replicas(&copy.name_of(name)));
    let in_place = pass.view.ready_replicas(name);
    let limit = match running.autoscaler(name) {
        Some(autoscaler) => autoscaler.max,
        // A Deployment that its files switch off is verified that way.
        None if running.count_in_files(name) == Some(0) => 0,
        None => i32::MAX,
    };
    in_copy.max(in_place).min(limit)
}

/// Returns the percentage of the traffic that a copy can take, and why, unless that is all.
pub(super) fn shortage(pass: &Pass<'_>, running: &RunningCopy) -> Option<(i32, String)> {
    let shortages = running.copy().deployments.keys().filter_map(|name| {
        let own = running.copy().name_of(name);
        let need = need(pass, running, name).max(running.replicas(name).min(1));
        let ready = pass.view.ready_replicas(&own);
        let why = format!("Deployment {own} has {ready} of {need} replicas ready");
        (ready < need).then(|| (ready.saturating_mul(100) / need, why))
    });
    shortages.min()
}

/// Gives a candidate a deadline while it lacks replicas. Otherwise only a policy limits its steps (D34).
pub(super) fn with_limit_on_shortage(pass: &Pass<'_>, attempt: &Attempt, release: &Release) -> Attempt {
    if attempt.phase != Phase::Verify {
        return attempt.clone();
    }
    let is_short = pass.next.copy_of(release).is_some_and(|running| shortage(pass, running).is_some());
    let end = after(pass.now, release.plan.timeout.as_signed_duration());
    Attempt { deadline: is_short.then(|| attempt.deadline.unwrap_or(end)), ..attempt.clone() }
}

fn has_copy(release: &Release, id: &str) -> bool {
    release.copy().is_some_and(|copy| copy.id == id)
}
