//! What happens to the workloads between two releases: changes by hand, and crashes (D282 to D284, D287).

use std::collections::BTreeMap;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::list;
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::incidents::{DRIFT_CORRECTION, SUSPENDED};
use konfidence_sdk_core::workloads::pods::crash_loop;

use super::pass::Pass;
use super::{install, observation};
use crate::deploy::flux::{Role, Slot};
use crate::deploy::live::{DEPLOYMENTS, ObjectName};
use crate::deploy::record::{Release, Shape};
use crate::object::{Object, Ownership, STOPPED};

/// Time between two looks at what no watch reports: the pods, and the objects that are no Deployments.
const PACE: SignedDuration = SignedDuration::from_mins(1);
/// How long a container has to run until Kubernetes forgets its crashes.
const RECOVERY: SignedDuration = SignedDuration::from_mins(10);

pub(super) fn tend(pass: &mut Pass<'_>) {
    resume_on_request(pass);
    let Some(release) = pass.next.installed_release().filter(|_| pass.next.is_installation_ready()).cloned() else {
        return;
    };
    pass.next.drift.is_kept = release.plan.keeps_changes || is_suspended(pass);
    if pass.view.runs_workloads && pass.has_access() {
        let names = compared(pass, &release);
        let live = pass.live_objects(names.clone());
        note_changes(pass, &release, &names, &live);
        note_crashes(pass, &live);
        if pass.next.drift.crashing.is_some() || names.iter().any(|name| name.type_() != DEPLOYMENTS) {
            pass.draft.plan.wake_at(after(pass.now, PACE));
        }
    }
    // A Kustomization always corrects drift. A HelmRelease need not, and has to stay awake for new secret values. But those
    // would undo a change too, and so would Flux after a `helm rollback`.
    let stays_awake = release.plan.chart.is_some() && pass.next.drift.changes.is_empty() && !is_suspended(pass);
    pass.next.drift.is_held = pass.next.drift.is_kept && !stays_awake;
}

fn is_suspended(pass: &Pass<'_>) -> bool {
    pass.view.stage.value(&DRIFT_CORRECTION).is_some_and(|value| value == SUSPENDED)
}

/// Applies the installed vector again after `konfidence resume`, unless Flux is at that anyway.
fn resume_on_request(pass: &mut Pass<'_>) {
    let request = pass.view.stage.value(&DRIFT_CORRECTION).filter(|value| value != SUSPENDED);
    if request.is_some() && request != pass.next.resumed && pass.next.installed.is_some() {
        pass.next.resumed = request;
        if pass.next.is_installation_ready() {
            install::restore(pass);
        }
    }
}

/// Returns each workload, CronJob and Service of the installed vector, under the names with which they run.
pub(super) fn compared(pass: &Pass<'_>, release: &Release) -> Vec<ObjectName> {
    let copy = release.copy().filter(|_| pass.next.installed.as_ref().is_some_and(|it| it.adjustments.is_split));
    let as_it_runs = |name: ObjectName| match copy
        .filter(|_| name.type_() == DEPLOYMENTS && release.plan.copies(name.kind(), name.name()))
    {
        Some(copy) => ObjectName::new(DEPLOYMENTS, &copy.name_of(name.name())),
        None => name,
    };
    let is_compared =
        |name: &ObjectName| matches!(name.kind(), "CronJob" | "DaemonSet" | "Deployment" | "Service" | "StatefulSet");
    release.contents.objects().filter(is_compared).map(as_it_runs).collect()
}

fn note_changes(pass: &mut Pass<'_>, release: &Release, names: &[ObjectName], live: &[&Object]) {
    // While Flux applies, its own writes would pass for changes.
    let Some(slot) = observation::slot(pass).filter(|slot| !slot.is_at_work() || slot.is_suspended()) else { return };
    let is_copy_applied = !pass.view.slots.iter().filter(|it| it.wanted.role == Role::Copy).any(Slot::is_at_work);
    let drift = &mut pass.next.drift;
    if drift.values != slot.values_digest() {
        slot.values_digest().clone_into(&mut drift.values);
        drift.shapes.retain(|title, _| !release.contents.has(title));
    }
    let since = *drift.since.get_or_insert(pass.now);
    let mut changes = BTreeMap::new();
    for name in names {
        let title = name.title();
        let is_in_place = release.contents.has(title);
        let change = match (live.iter().find(|workload| workload.title() == title), drift.shapes.get(title)) {
            (Some(workload), _) if workload.is_foreign_to(&release.plan) || workload.annotation(STOPPED).is_some() => {
                None
            }
            _ if !is_in_place && !is_copy_applied => drift.changes.get(title).cloned(),
            (Some(_), Some(_)) if name.kind() == "Service" => None,
            (Some(workload), Some(shape)) => {
                shape.change_of(workload, since, is_in_place && !release.contents.autoscaled.contains(name))
            }
            (Some(workload), None) if let Some(shape) = Shape::as_applied(workload, since) => {
                drift.shapes.insert(title.into(), shape);
                None
            }
            (Some(_), None) => Some("was edited while Flux applied it".into()),
            (None, shape) => shape.filter(|_| is_in_place).map(|_| "is deleted".into()),
        };
        changes.extend(change.map(|change| (title.to_owned(), foreign(&change))));
    }
    if !drift.is_kept {
        drift.undone.extend(drift.changes.keys().cloned());
    }
    drift.undone.retain(|title| !changes.contains_key(title));
    drift.changes = changes;
}

/// Notes a workload that keeps crashing. It is ready most of the time, so the note outlasts the moments in which it is not.
fn note_crashes(pass: &mut Pass<'_>, live: &[&Object]) {
    let lacks_pod = |workload: &Object| {
        workload.status()["readyReplicas"].as_i64().unwrap_or(0) < workload.pods.replicas.unwrap_or(0).into()
    };
    let since = after(pass.now, -RECOVERY);
    let mut suspects = live.iter().filter(|workload| pass.next.drift.crashing.is_some() || lacks_pod(workload));
    pass.next.drift.crashing = suspects.find_map(|workload| {
        let pods = pass.pods_of(&workload.title());
        let (pod, cause) = pods.into_iter().find_map(|pod| Some((pod, crash_loop(pod.status(), since)?)))?;
        let log = format!("kubectl -n {} logs --previous {}", pass.namespace(), pod.name());
        Some(foreign(&format!("{} is in CrashLoopBackOff: {cause}; see `{log}`", workload.title())))
    });
}

/// Says what becomes of changes by hand, and what has become of earlier ones.
pub(super) fn remarks(pass: &Pass<'_>) -> Vec<String> {
    let record = &pass.view.stored.record;
    let drift = &record.drift;
    let stage = pass.draft.facts.key.name();
    let chart = record.installed_release().and_then(|release| release.plan.chart.as_ref());
    let suspend = format!("`konfidence suspend stage/{stage}`");
    let mut remarks = Vec::from_iter(drift.crashing.clone());
    if is_suspended(pass) || (drift.is_kept && !drift.changes.is_empty()) {
        let cause = if is_suspended(pass) { "drift correction is suspended until it is resumed; " } else { "" };
        let has_secrets = chart.is_some_and(|chart| !chart.secrets.is_empty());
        let secrets = if has_secrets { "; new secret values wait for that too" } else { "" };
        remarks.push(format!(
            "{cause}changes by hand stay until the next release or `konfidence resume stage/{stage}`, which restore only what the files set{secrets}"
        ));
    } else if !drift.changes.is_empty() {
        let exception = if chart.is_some() { ", apart from replica counts and added fields" } else { "" };
        remarks.push(format!("Flux undoes changes by hand within ten minutes{exception}; {suspend} keeps them"));
    } else if !drift.undone.is_empty() {
        let workloads = list(&Vec::from_iter(&drift.undone), " and ");
        remarks
            .push(format!("the change by hand of {workloads} has been undone; {suspend} keeps Flux from doing that"));
    }
    remarks
}
