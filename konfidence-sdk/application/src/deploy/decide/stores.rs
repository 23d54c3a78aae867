//! The order of stores: one starts only when the pods of the one that it replaces are gone (D75).

use super::pass::{Awaiting, GRANT, Pass};
use crate::deploy::flux::{Role, Slot};
use crate::deploy::inspection::belongs_to;
use crate::deploy::live::{Access, Change, SERVICES};
use crate::deploy::record::Release;
use crate::object::Store;
use crate::object::{Kind, Object, STOPPED};

/// Without the live objects no store can be stopped, so none may take the place of another.
pub(super) fn require_the_same(pass: &Pass<'_>, release: &Release) -> Awaiting {
    let Some(present) = pass.next.installed_release().filter(|_| pass.view.survey.access != Access::NothingRuns) else {
        return Ok(());
    };
    for store in release.contents.stores.iter().filter(|store| !present.contents.has(&store.title)) {
        let mut dropped = present.contents.stores.iter().filter(|earlier| !release.contents.has(&earlier.title));
        if let Some(earlier) = dropped.find(|earlier| store.succeeds(earlier)) {
            return Err(format!("{} has to stop before {} starts, but {GRANT}", earlier.title, store.title));
        }
    }
    Ok(())
}

/// Stops what each store of `target` replaces, and only when its pods are gone resumes one that was stopped.
pub(super) fn put_in_order(pass: &mut Pass<'_>, target: &Release) -> Awaiting {
    let mut result = Ok(());
    for store in &target.contents.stores {
        let workloads = pass.workloads(target);
        let present = workloads.iter().copied().find(|workload| workload.title() == store.title);
        if present.is_some_and(|present| present.annotation(STOPPED).is_none()) {
            continue;
        }
        let mut has_room = await_apply(pass, store, &workloads);
        for earlier in replaced_by(pass, store, target, &workloads) {
            has_room = has_room.and(stop(pass, earlier, &format!("{} takes its place", store.title)));
        }
        if let Some(stopped) = present.filter(|_| has_room.is_ok()) {
            has_room = pass.change(Change::resume(stopped), None).and(Err(format!("{} starts again", store.title)));
        }
        result = result.and(has_room);
    }
    result
}

/// Resumes a `store` that an earlier attempt or release has left stopped, unless that has to wait for another one to end.
pub(super) fn resume_if_alone(pass: &mut Pass<'_>, target: &Release, store: &Store) -> Awaiting {
    let workloads = pass.workloads(target);
    let Some(stopped) = workloads.iter().find(|it| it.title() == store.title && it.is_stopped()) else { return Ok(()) };
    let may_run = |other: &&Object| {
        !other.is_stopped() || pass.next.active_release().is_some_and(|active| active.contents.has(&other.title()))
    };
    if replaced_by(pass, store, target, &workloads).iter().any(may_run) {
        return Ok(());
    }
    pass.change(Change::resume(stopped), None).and(Err(format!("{} starts again", store.title)))
}

/// Returns the live stores whose place `store` takes.
fn replaced_by<'a>(pass: &Pass<'a>, store: &Store, target: &Release, workloads: &[&'a Object]) -> Vec<&'a Object> {
    let mut others = workloads.to_vec();
    others.retain(|other| other.is_store() && !other.is(Kind::DaemonSet) && !target.contents.has(&other.title()));
    if !others.is_empty() {
        let services: Vec<_> = pass.live(SERVICES).iter().collect();
        let recorded = |other: &Object| pass.next.installed_release()?.contents.store(&other.title()).cloned();
        others.retain(|other| {
            let earlier = recorded(other).unwrap_or_else(|| Store::of(other, &services, None));
            belongs_to(other, &services, &target.plan, &target.contents) && store.succeeds(&earlier)
        });
    }
    others
}

/// Waits while Flux may be about to create a store that `store` would have to replace.
fn await_apply(pass: &Pass<'_>, store: &Store, workloads: &[&Object]) -> Awaiting {
    let Some(installed) = pass.next.installed_release().filter(|it| !it.contents.has(&store.title)) else {
        return Ok(());
    };
    let slot =
        pass.view.slot(Role::Application).filter(|slot| !slot.is_suspended() && !pass.next.is_installation_ready());
    let is_applying = slot.is_some_and(Slot::is_at_work);
    let is_missing = |other: &&Store| workloads.iter().all(|workload| workload.title() != other.title);
    match installed.contents.stores.iter().filter(is_missing).find(|other| store.succeeds(other)) {
        Some(coming) if is_applying => Err(format!("Flux may still create {}", coming.title)),
        _ => Ok(()),
    }
}

/// Scales a store to zero for this `reason`, and waits until its pods are gone.
pub(super) fn stop(pass: &mut Pass<'_>, store: &Object, reason: &str) -> Awaiting {
    let title = store.title();
    if !store.is_stopped() {
        pass.change(Change::stop(store), Some(format!("{title} is scaled to zero, because {reason}")))?;
    } else if store.is_observed() && pass.pods_of(&title).iter().all(|pod| pod.has_ended()) {
        return Ok(());
    }
    Err(format!("the pods of {title} end, because {reason}"))
}
