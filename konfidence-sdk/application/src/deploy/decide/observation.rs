//! How far the installed vector is: what Flux has applied, and what then serves (D33, D163, D164).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::workload::WorkloadKind;

use super::pass::{GRANT, PATIENCE, Pass};
use crate::deploy::flux::{Role, Slot};
use crate::deploy::live::{DEPLOYMENTS, JOBS, ObjectName, PODS, SERVICES};
use crate::deploy::progress::Progress;
use crate::deploy::record::{Installed, Phase, Release, Supervision, Way};
use crate::deploy::serving::{self, Expected, Live, Observation};
use crate::format::layout::Service;
use crate::object::{Object, Owner, Ownership};

/// Observes the installed vector, unless Flux waits for it.
pub(super) fn of_installed<'a>(pass: &Pass<'a>) -> Option<Observation<'a>> {
    let (installed, release) = pass.next.installation().filter(|(it, _)| it.is_observed() && pass.has_access())?;
    let mut own: Vec<_> = pass.all_workloads().collect();
    let workloads = own.iter().map(|workload| workload.title()).collect();
    // A way back runs no Job again, and must not fail on one that has failed before.
    if installed.way.is_new() && release.contents.passing.iter().any(|name| name.type_() == JOBS) {
        own.extend(pass.live(JOBS));
    }
    own.retain(|object| object.owner_in(&release.plan) == Owner::Ours);
    own.extend(pass.live_objects(release.contents.objects().filter(|name| name.blank().has_readiness())));
    let live = Live { own, workloads, services: pass.live(SERVICES), pods: pass.live(PODS), now: pass.now };
    let is_in_copy = |title: &str| {
        installed.adjustments.is_split
            && title.split_once(' ').is_some_and(|(kind, name)| release.plan.copies(kind, name))
    };
    let has = |title: &str| release.contents.has(title) && !is_in_copy(title);
    let copy = release.copy().filter(|_| installed.adjustments.is_split).map(|copy| copy.id.as_str());
    let left_out = &installed.precautions.left_out;
    // A worker may lack a broker for as long as the incident lasts, which must not hold a rollback up (D280).
    let has_waited = pass.next.drift.since.is_some_and(|since| after(since, PATIENCE) <= pass.now);
    let awaits_workers = !(installed.is_rollback && has_waited);
    Some(serving::observe(
        &live,
        &Expected { id: &installed.id, copy, has: &has, left_out, backends: &installed.backends, awaits_workers },
    ))
}

/// Returns Flux's object of the application, if it is written for what is to be installed.
pub(super) fn slot<'a>(pass: &Pass<'a>) -> Option<&'a Slot> {
    let without_result = |installed: &Installed| Installed { ready_at: None, ..installed.clone() };
    let [stored, next] = [&pass.view.stored.record, &pass.next].map(|it| it.installed.as_ref().map(without_result));
    pass.view.slot(Role::Application).filter(|_| stored == next)
}

pub(super) fn is_applied(pass: &Pass<'_>) -> bool {
    slot(pass).is_some_and(|slot| slot.progress() == Progress::Ready)
}

/// Notes when the workloads of the installed vector are ready. What they replace is removed only then.
pub(super) fn note_readiness(pass: &mut Pass<'_>) {
    let stamp = slot(pass).filter(|_| is_applied(pass)).and_then(Slot::stamp);
    let Some(installed) = pass.next.installed.as_ref().filter(|it| stamp.is_some() && it.ready_at != stamp) else {
        return;
    };
    let observation = of_installed(pass).filter(|_| !installed.is_ready());
    let is_blind = installed.is_observed() && !installed.is_ready() && observation.is_none();
    let Some(installed) = &mut pass.next.installed else { return };
    if is_blind {
        installed.supervision = Supervision::Flux;
    } else if observation.is_none_or(|observation| observation.readiness == Progress::Ready) {
        installed.ready_at = stamp;
    }
}

/// Returns what keeps the installed vector from serving alone, once Flux has applied it.
pub(super) fn after_apply(pass: &Pass<'_>) -> Progress {
    let cleanup = &pass.next.cleanup;
    let mut spared = cleanup.dropped.intersection(&cleanup.spared).filter(|_| cleanup.is_pending);
    let leftover = spared.find(|name| matches!(name.kind(), "Deployment" | "Service"));
    let leftover = leftover.map_or(Progress::Ready, |name| Progress::Working(format!("{name} is being removed")));
    match of_installed(pass) {
        Some(observation) if pass.next.is_installation_ready() => observation.services.then(|| leftover),
        Some(observation) => observation.readiness,
        None if pass.next.is_installation_ready() => leftover,
        None => Progress::Working(format!("its pods cannot be seen, because {GRANT}")),
    }
}

/// Returns why a Deployment of the installed vector has no ready pod, or is gone from behind its Service, with the remedy.
///
/// A watch shows both, so nothing is read while all is well.
pub(super) fn outage(pass: &Pass<'_>) -> Option<String> {
    let installed = pass.next.installed.as_ref()?;
    if let Some(gone) = missing_backend(pass, installed) {
        let resume = pass.next.drift.is_kept.then(|| format!("konfidence resume stage/{}", pass.next.stage));
        return Some(format!(
            "{gone} does not exist; `{}` restores it at once",
            resume.or(flux_command(pass, "reconcile"))?
        ));
    }
    let down =
        pass.view.deployments_of(&installed.id).filter(|it| it.spec.replicas > 0 && it.status.ready_replicas == 0);
    let names = down.filter_map(|it| Some(ObjectName::new(DEPLOYMENTS, it.metadata.name.as_ref()?)));
    // The cache may be older than the look that has found it ready.
    let is_down = |live: &&Object| live.status()["readyReplicas"].as_i64().unwrap_or(0) == 0;
    let down = pass.live_objects(names).into_iter().find(is_down)?;
    let cause = serving::failure_among(pass.pods_of(&down.title())).map(|pod| format!(", and {pod}"));
    let cause = cause.unwrap_or_default();
    Some(format!("{} has no ready pod{cause}; check its pods, or push another vector", down.title()))
}

/// Describes a Deployment that replaces its pods although no release runs, as after a changed secret.
///
/// Its old pods keep serving if the new ones fail, so nothing else would show that.
pub(super) fn update_at_rest(pass: &Pass<'_>) -> Option<String> {
    let is_releasing = pass.next.attempt.as_ref().is_some_and(|it| it.phase != Phase::Done);
    let is_at_rest = !is_releasing && pass.next.returning.is_none();
    let installed = pass.next.installed.as_ref().filter(|it| it.is_ready() && is_at_rest)?;
    let mixed = pass.view.deployments_of(&installed.id).filter(|it| it.status.replicas > it.status.updated_replicas);
    let names = mixed.filter_map(|it| Some(ObjectName::new(DEPLOYMENTS, it.metadata.name.as_ref()?)));
    let lag = |live: &Object| serving::readiness(live, pass.live(PODS)).text().map(str::to_owned);
    let lag = pass.live_objects(names).into_iter().find_map(lag)?;
    let cause = if installed.is_rollback { "the rollback" } else { "a change without a release, such as a new secret" };
    Some(format!("old pods still run after {cause}: {lag}"))
}

/// Returns a Deployment without which a Service that exists has no workload. A copy reports on its own Deployments.
fn missing_backend(pass: &Pass<'_>, installed: &Installed) -> Option<ObjectName> {
    let is_gone = |title: &String| {
        let unwatched = title.strip_prefix("Deployment ").filter(|name| !pass.view.pods.contains_key(*name));
        unwatched.map(|name| ObjectName::new(DEPLOYMENTS, name)).filter(|name| pass.live_object(name).is_none())
    };
    let mut backends = installed.backends.iter().filter(|_| !installed.adjustments.is_split);
    backends.find_map(|(service, titles)| {
        let gone: Vec<_> = titles.iter().map(is_gone).collect::<Option<_>>()?;
        gone.into_iter()
            .next()
            .filter(|_| pass.has_access() && pass.live_object(&ObjectName::new(SERVICES, service)).is_some())
    })
}

/// Returns the workloads whose pods each Service of `release` should have.
///
/// A Service that no longer selects any workload should still have them if they are there, or if a new one may be their successor.
/// That is one without a Service, or with one that has the earlier selector or had the earlier workloads.
pub(super) fn backends(pass: &Pass<'_>, release: &Release, way: Way) -> BTreeMap<String, BTreeSet<String>> {
    let services = &release.plan.layout.services;
    let mut backends: BTreeMap<_, _> = services.iter().map(|(name, it)| (name.clone(), it.workloads.clone())).collect();
    let Some(active) = pass.next.active_release().filter(|_| way == Way::Forward) else { return backends };
    let may_succeed = |title: &String, earlier: &Service| {
        let mut selecting = services.iter().filter(|(_, service)| service.workloads.contains(title)).peekable();
        let before = |name| active.plan.layout.services.get(name);
        let had_same = |name| before(name).is_some_and(|other| !other.workloads.is_disjoint(&earlier.workloads));
        selecting.peek().is_none()
            || selecting.any(|(name, other)| other.selector == earlier.selector || had_same(name))
    };
    let workloads =
        release.contents.objects().filter(|name| name.blank().is_workload()).map(|name| name.title().to_owned());
    let new: BTreeSet<_> = workloads.filter(|title| !active.contents.has(title)).collect();
    for (name, earlier) in &active.plan.layout.services {
        let still_there: BTreeSet<_> =
            earlier.workloads.iter().filter(|title| release.contents.has(title)).cloned().collect();
        let successors = new.iter().filter(|title| may_succeed(title, earlier)).cloned();
        let expected = if still_there.is_empty() { successors.collect() } else { still_there };
        if release.contents.has(&format!("Service {name}")) && !expected.is_empty() {
            backends.entry(name.clone()).or_insert(expected);
        }
    }
    backends
}

/// Returns a sentence with its remedy if a user has suspended the application's object of Flux.
pub(super) fn suspension(pass: &Pass<'_>) -> Option<String> {
    let suspended = pass.view.slot(Role::Application).filter(|slot| slot.is_suspended())?;
    Some(format!("{} is suspended; run `{}`", suspended.title(), flux_command(pass, "resume")?))
}

/// Returns the command of Flux with this verb for the application's object.
fn flux_command(pass: &Pass<'_>, verb: &str) -> Option<String> {
    let slot = pass.view.slot(Role::Application)?;
    let kind = if slot.wanted.kind == WorkloadKind::HelmRelease { "helmrelease" } else { "kustomization" };
    // Without that option, Flux leaves a Helm release alone whose chart and values have not changed.
    let force = if (verb, kind) == ("reconcile", "helmrelease") { " --force" } else { "" };
    Some(format!("flux -n {} {verb} {kind} {}{force}", pass.landscape(), slot.name()))
}
