//! The status of an Application. It has no `observedGeneration`, so each part has to show that it is recent.

use konfidence_types::git::GitTarget;
use serde_json::Value;

use super::State::{Degraded, Failed, Ready, Waiting, Working};
use super::kinds::Body;
use super::{Name, Report, cause, items, text, workloads};
use crate::access::identity;
use crate::record::Before;

/// Returns the sources of a spec, or of what was compared.
pub(super) fn sources(holder: &Value) -> &[Value] {
    Some(items(&holder["sources"]))
        .filter(|sources| !sources.is_empty())
        .unwrap_or(std::slice::from_ref(&holder["source"]))
}

/// Returns the revision in `holder` of the source that follows our branch.
pub(super) fn revision<'a>(application: &Body, holder: &'a Value, target: &GitTarget) -> Option<&'a str> {
    let index = sources(&application.spec).iter().position(|source| {
        let branch = text(&source["targetRevision"]).trim_start_matches("refs/heads/");
        identity(text(&source["repoURL"])) == identity(&target.url) && ["", "HEAD", &target.branch].contains(&branch)
    })?;
    Some(text(holder["revisions"].get(index).unwrap_or(&holder["revision"])))
}

pub(crate) fn phase(application: &Body) -> &str {
    text(&application.status["operationState"]["phase"])
}

pub(super) fn is_local(application: &Body) -> bool {
    let destination = &application.spec["destination"];
    destination["server"] == "https://kubernetes.default.svc" || destination["name"] == "in-cluster"
}

/// Returns the resources of git. Leftovers that are not pruned would keep the Application `OutOfSync` for good.
pub(super) fn resources(application: &Body) -> impl Iterator<Item = &Value> {
    items(&application.status["resources"])
        .iter()
        .filter(|resource| resource["requiresPruning"] != true && resource["hook"] != true)
}

fn title(resource: &Value) -> String {
    ["kind", "namespace", "name"].map(|part| text(&resource[part])).join("/")
}

fn out_of_sync(application: &Body) -> impl Iterator<Item = String> {
    resources(application).filter(|resource| resource["status"] != "Synced").map(title)
}

pub(super) fn cannot_compare(application: &Body) -> bool {
    !["Synced", "OutOfSync"].contains(&text(&application.status["sync"]["status"]))
}

fn is_degraded(application: &Body) -> bool {
    application.status["health"]["status"] == "Degraded"
}

/// Returns the workloads that have to be read, because the health of the whole Application says nothing about them.
pub(crate) fn doubtful_workloads(application: &Body) -> Vec<Name> {
    let is_doubtful =
        (is_degraded(application) || application.status["health"]["status"] == "Suspended") && is_local(application);
    let workloads = resources(application).filter(|resource| is_doubtful && resource["group"] == "apps");
    workloads.filter_map(|resource| Name::parse(&title(resource)).ok()).collect()
}

fn syncs_by_itself(application: &Body) -> bool {
    let automated = &application.spec["syncPolicy"]["automated"];
    automated.is_object() && automated["enabled"] != false
}

pub(super) fn before(application: &Body) -> Before {
    Before {
        attempt: text(&application.status["operationState"]["startedAt"]).into(),
        was_degraded: is_degraded(application) || cannot_compare(application),
        drifting: out_of_sync(application).collect(),
    }
}

/// Returns `value` without its empty parts, which Argo CD leaves out of `comparedTo`.
fn essence(value: &Value) -> Value {
    let entries = match value {
        Value::Object(map) => map.iter().map(|(key, entry)| (key.clone(), essence(entry))),
        Value::Array(list) if !list.is_empty() => return list.iter().map(essence).collect(),
        _ if value.is_array() || *value == "" || *value == false => return Value::Null,
        _ => return value.clone(),
    };
    let map: serde_json::Map<_, _> = entries.filter(|(_, entry)| !entry.is_null()).collect();
    if map.is_empty() { Value::Null } else { map.into() }
}

pub(super) fn report(application: &Body, own_workloads: &[Body], before: &Before, is_our_sync: bool) -> Report {
    let status = &application.status;
    let operation = &status["operationState"];
    if !sources(&application.spec).iter().map(essence).eq(sources(&status["sync"]["comparedTo"]).iter().map(essence)) {
        return (Waiting, "has changed since Argo CD compared it".into());
    }
    match phase(application) {
        "Failed" | "Error" if is_our_sync => return (Failed, format!("has failed to sync{}", cause(operation))),
        "Running" | "Terminating" if is_our_sync => return (Working, format!("is being synced{}", cause(operation))),
        "Running" | "Terminating" => {
            return (
                Waiting,
                "is blocked by an earlier sync; if that lasts, end it with `argocd app terminate-op`".into(),
            );
        }
        _ if !application.operation.is_null() => return (Working, "is about to be synced".into()),
        _ => {}
    }
    // While git is down, Argo CD still assesses what runs.
    if cannot_compare(application) && is_degraded(application) && !before.was_degraded {
        return health(application, own_workloads, before);
    }
    if cannot_compare(application) {
        return (
            if before.was_degraded { Waiting } else { Working },
            format!("cannot be compared with git{}", cause(&status["conditions"][0])),
        );
    }
    // Argo CD drops a child's empty fields, which keeps its parent out of sync. The child itself has to show the new version.
    let drifts = |resource: &String| before.drifting.contains(resource) || resource.starts_with("Application/");
    if let Some(resource) = out_of_sync(application).find(|resource| !(is_our_sync && drifts(resource))) {
        return match (is_our_sync, syncs_by_itself(application)) {
            (_, false) => (Waiting, "waits for a sync by hand".into()),
            (false, true) => (Waiting, "has not begun to sync; a sync window may be closed".into()),
            (true, true) => (Working, format!("has {resource} out of sync")),
        };
    }
    if text(&status["reconciledAt"]) < text(&operation["finishedAt"]) {
        return (Working, "has not been assessed since its sync".into());
    }
    health(application, own_workloads, before)
}

fn health(application: &Body, own_workloads: &[Body], before: &Before) -> Report {
    let health = &application.status["health"];
    let has = |kinds: &[&str]| resources(application).any(|resource| kinds.contains(&text(&resource["kind"])));
    let of_workloads = own_workloads.iter().map(workloads::report).max().filter(|_| !has(&["Rollout", "DaemonSet"]));
    let of_workloads = of_workloads.map(|(state, text)| (state, format!("has a workload that {text}")));
    match text(&health["status"]) {
        "Healthy" => (Ready, "is synced and healthy".into()),
        // A suspended CronJob gives the same word as a paused Rollout.
        "Suspended" => of_workloads.unwrap_or((Waiting, "is paused".into())),
        "Degraded" if before.was_degraded => of_workloads.unwrap_or((
            Waiting,
            "was Degraded before the commit, so it cannot confirm this one; fix its other resources".into(),
        )),
        "Degraded" => (Degraded, format!("is Degraded{}", cause(health))),
        other => (Working, format!("is {}{}", if other.is_empty() { "not assessed" } else { other }, cause(health))),
    }
}
