//! The workloads of an applier in one namespace, whether a cache or live lists have the objects.

use std::collections::BTreeSet;

use super::kinds::Body;
use super::workloads::{Progress, Workload, WorkloadKind, WorkloadName};
use super::{Kind, Observed, canaries, flux};

/// The objects of one namespace, by kind.
pub(super) trait Objects {
    fn may_read(&self, kind: &str) -> bool;

    fn get(&self, kind: &str, name: &str) -> Option<Body>;

    /// Returns at least the pods of a workload, the Jobs of a CronJob, or the workloads of a HelmRelease.
    fn list(&self, kind: &str, owner: &str) -> Vec<Body>;

    /// Returns the Rollout that takes its template from this Deployment.
    fn rollout_of(&self, deployment: &str) -> Option<Body>;
}

/// Adds the workloads that `observed` has applied in `namespace`, and names those that are missing.
pub(super) fn add_workloads(observed: &mut Observed, namespace: &str, objects: &impl Objects) {
    let name = |kind, name: &str| WorkloadName { kind, namespace: namespace.into(), name: name.into() };
    let mut names: BTreeSet<_> = observed.inventory().into_iter().filter(|it| it.namespace == namespace).collect();
    if let Some(release) = observed.body.as_ref().filter(|_| observed.name.kind == Kind::HelmRelease) {
        for kind in WorkloadKind::BUILT_IN.into_iter().chain([WorkloadKind::Rollout]) {
            // Flagger may copy the labels of its target to the primary.
            let is_installed = |body: &&Body| flux::installs(release, body) && body.owner("Canary").is_none();
            let bodies = objects.list(kind.as_str(), release.name());
            names.extend(bodies.iter().filter(is_installed).map(|body| name(kind, body.name())));
        }
    }
    let mut bodies = Vec::new();
    for name in names {
        match objects.get(name.kind.as_str(), &name.name) {
            Some(body) => bodies.push((name, body)),
            None if objects.may_read(name.kind.as_str()) => observed.missing.push(name),
            None => observed.has_unread_rollout = true,
        }
    }
    let templates = bodies.iter().filter_map(|(_, body)| canaries::referenced_by(body));
    let templates: BTreeSet<_> = templates.map(str::to_owned).collect();
    for (name, body) in bodies {
        let is_idle = name.kind == WorkloadKind::Deployment && body.spec["replicas"] == 0;
        if is_idle && templates.contains(&name.name) {
            continue;
        }
        let mut workload = match flagger_primary(&name, objects) {
            Some(primary) => with_flagger(name, &body, &primary, objects),
            None if is_idle => of_idle_deployment(name, &body, observed.has_unread_rollout, objects),
            None => read(name, &body, objects),
        };
        workload.cluster.clone_from(&observed.name.cluster);
        observed.workloads.push(workload);
    }
}

fn read(name: WorkloadName, body: &Body, objects: &impl Objects) -> Workload {
    let referenced = canaries::referenced_by(body).and_then(|deployment| objects.get("Deployment", deployment));
    let completed = referenced.map(|deployment| canaries::with_template(body.clone(), &deployment));
    let pods = objects.list("Pod", &name.name);
    let jobs = if name.kind == WorkloadKind::CronJob { objects.list("Job", &name.name) } else { Vec::new() };
    Workload::new(name, completed.as_ref().unwrap_or(body), &pods).with_jobs(&jobs)
}

/// A Deployment without replicas may be only the template of a Rollout that another applier has created, or that is not read.
fn of_idle_deployment(name: WorkloadName, body: &Body, has_unread_rollout: bool, objects: &impl Objects) -> Workload {
    if let Some(rollout) = objects.rollout_of(&name.name) {
        let name = WorkloadName { kind: WorkloadKind::Rollout, name: rollout.name().into(), ..name };
        return read(name, &rollout, objects);
    }
    let workload = read(name, body, objects);
    if has_unread_rollout {
        return Workload { progress: Progress::Unknown(canaries::unread("Rollout")), ..workload };
    }
    workload
}

/// Returns the copy of a workload from which Flagger serves.
fn flagger_primary(target: &WorkloadName, objects: &impl Objects) -> Option<Body> {
    objects.get(target.kind.as_str(), &format!("{}-primary", target.name)).filter(|it| it.owner("Canary").is_some())
}

fn with_flagger(name: WorkloadName, body: &Body, primary: &Body, objects: &impl Objects) -> Workload {
    let canary = primary.owner("Canary").and_then(|canary| objects.get("Canary", canary));
    let primary = read(WorkloadName { name: primary.name().into(), ..name.clone() }, primary, objects);
    canaries::with_primary(read(name, body, objects), body, primary, canary.as_ref())
}
