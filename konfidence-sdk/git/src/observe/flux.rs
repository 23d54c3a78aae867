//! The status of a HelmRelease or a `Kustomization`.

use konfidence_types::git::GitTarget;

use super::kinds::Body;
use super::workloads::WorkloadName;
use super::{condition, items, text};
use crate::record::{Before, Health};

/// The reasons with which Flux waits for another object, and has applied nothing.
const WAITS: [&str; 3] = ["DependencyNotReady", "SourceNotReady", "ArtifactFailed"];

/// Returns the commit of a revision such as `main@sha1:4f2a…`, which stands in this `field` of the status.
pub(super) fn revision<'a>(kustomization: &'a Body, field: &str, target: &GitTarget) -> Option<&'a str> {
    let (branch, digest) = text(&kustomization.status[field]).rsplit_once('@')?;
    let is_ours = kustomization.spec["sourceRef"]["kind"] == "GitRepository"
        && branch.trim_start_matches("refs/heads/") == target.branch;
    digest.rsplit(':').next().filter(|_| is_ours)
}

/// Returns the group, the kind, the namespace and the name of each object that it has applied.
pub(crate) fn applied(object: &Body) -> impl Iterator<Item = [&str; 4]> {
    items(&object.status["inventory"]["entries"]).iter().filter_map(|entry| {
        let [namespace, name, group, kind] = text(&entry["id"]).split('_').collect::<Vec<_>>()[..] else { return None };
        Some([group, kind, namespace, name])
    })
}

pub(super) fn inventory(object: &Body) -> Vec<WorkloadName> {
    applied(object)
        .filter_map(|[group, kind, namespace, name]| WorkloadName::new(group, kind, namespace, name))
        .collect()
}

/// Returns whether `workload` belongs to a HelmRelease. Flux labels all that it installs, but not the chart's hooks.
pub(super) fn installs(release: &Body, workload: &Body) -> bool {
    if workload.label("helm.toolkit.fluxcd.io/name").is_some() {
        return workload.label("helm.toolkit.fluxcd.io/name") == Some(release.name())
            && workload.label("helm.toolkit.fluxcd.io/namespace") == Some(release.namespace());
    }
    let helm_name = text(&release.status["history"][0]["name"]);
    let is_hook = workload.metadata.annotations.as_ref().is_some_and(|all| all.contains_key("helm.sh/hook"));
    is_hook && workload.label("app.kubernetes.io/instance").is_none_or(|instance| instance == helm_name)
}

pub(crate) fn waits_for_another(object: &Body) -> bool {
    WAITS.contains(&text(&condition(object, "Ready")["reason"]))
}

/// With `valuesFrom`, new values change only the digest, and not the generation.
pub(super) fn before(object: &Body) -> Before {
    let attempt = ["lastAttemptedGeneration", "lastAttemptedRevision", "lastAttemptedConfigDigest"];
    let health = match text(&condition(object, "Ready")["status"]) {
        "True" => Health::Healthy,
        "False" if !waits_for_another(object) => Health::Degraded,
        _ => Health::Progressing,
    };
    let attempt = attempt.map(|field| object.status[field].to_string().replace('"', "")).join(" ");
    Before { attempt, health, had_comparison_error: false }
}
