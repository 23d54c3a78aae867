//! The status of an Application. It has no `observedGeneration`, so each part has to show that it is recent.

use konfidence_types::git::GitTarget;
use serde_json::Value;

use super::kinds::Body;
use super::workloads::WorkloadName;
use super::{items, text};
use crate::access::identity;
use crate::glob::resolve;
use crate::record::{Before, Health};

/// Returns the sources of a spec, of what was compared, or of a sync's result. That of a hydrator is the one that it renders.
pub(crate) fn sources(parent: &Value) -> &[Value] {
    let only = parent["sourceHydrator"].get("drySource").unwrap_or(&parent["source"]);
    let several = items(&parent["sources"]);
    if several.is_empty() || parent["sourceHydrator"].is_object() { std::slice::from_ref(only) } else { several }
}

/// Returns whether Argo CD renders the Application's source into another branch, and syncs that.
pub(crate) fn has_hydrator(application: &Body) -> bool {
    application.spec["sourceHydrator"].is_object()
}

/// Returns the hydration that has failed, if the last one has.
pub(crate) fn failed_hydration(application: &Body) -> Option<&Value> {
    Some(&application.status["sourceHydrator"]["currentOperation"])
        .filter(|it| has_hydrator(application) && it["phase"] == "Failed")
}

pub(crate) fn is_in_repository(source: &Value, target: &GitTarget) -> bool {
    identity(text(&source["repoURL"])) == identity(&target.url)
}

/// Returns the revision in `parent` of the source that follows our branch.
pub(super) fn revision<'a>(application: &'a Body, parent: &'a Value, target: &GitTarget) -> Option<&'a str> {
    let following = |branches: &[&str]| {
        sources(&application.spec).iter().position(|source| {
            let branch = text(&source["targetRevision"]).trim_start_matches("refs/heads/");
            is_in_repository(source, target) && branches.contains(&branch)
        })
    };
    // `HEAD` is our branch only if no source names that. A chart at `HEAD` may get its values from another branch.
    let index = following(&[&target.branch]).or_else(|| following(&["", "HEAD"]))?;
    let revision = text(parent["revisions"].get(index).unwrap_or(&parent["revision"]));
    if !has_hydrator(application) {
        return Some(revision);
    }
    // Of any other rendered commit, such as the merge of one, it is not known what it was rendered from. The images then decide.
    let hydration = &application.status["sourceHydrator"]["lastSuccessfulOperation"];
    hydration["drySHA"].as_str().filter(|_| !revision.is_empty() && hydration["hydratedSHA"] == revision)
}

/// Returns the folders and the files of values that the Application names in our repository.
pub(crate) fn paths(application: &Body, target: &GitTarget) -> Vec<String> {
    let mut paths = Vec::new();
    for source in sources(&application.spec) {
        let folder = source["path"].as_str().filter(|_| is_in_repository(source, target));
        paths.extend(folder.and_then(|folder| resolve("", folder)));
        for file in items(&source["helm"]["valueFiles"]).iter().map(text) {
            paths.extend(match file.strip_prefix('$').and_then(|rest| rest.split_once('/')) {
                Some((_, in_other_source)) => resolve("", in_other_source),
                None => folder.and_then(|folder| resolve(folder, file)),
            });
        }
    }
    paths
}

pub(crate) fn operation(application: &Body) -> &Value {
    &application.status["operationState"]
}

pub(crate) fn result(application: &Body) -> &Value {
    &operation(application)["syncResult"]
}

pub(crate) fn phase(application: &Body) -> &str {
    text(&operation(application)["phase"])
}

/// Returns whether the last sync has only pretended to apply. Its phase and its result look like those of any other.
pub(crate) fn is_dry_run(application: &Body) -> bool {
    operation(application)["operation"]["sync"]["dryRun"] == true
}

pub(super) fn is_local(application: &Body) -> bool {
    let destination = &application.spec["destination"];
    text(&destination["server"]).starts_with("https://kubernetes.default.svc") || destination["name"] == "in-cluster"
}

/// Returns the resources of git. Leftovers that are not pruned would keep the Application `OutOfSync` for good.
pub(crate) fn resources(application: &Body) -> impl Iterator<Item = &Value> {
    items(&application.status["resources"])
        .iter()
        .filter(|resource| resource["requiresPruning"] != true && resource["hook"] != true)
}

pub(crate) fn has_resource(application: &Body, kind: &str) -> bool {
    resources(application).any(|resource| resource["kind"] == kind)
}

pub(crate) fn title(resource: &Value) -> String {
    format!("{} {}/{}", text(&resource["kind"]), text(&resource["namespace"]), text(&resource["name"]))
}

/// Returns the resources that differ from git. Argo CD drops a child Application's empty fields, so those always may.
pub(crate) fn out_of_sync(application: &Body) -> impl Iterator<Item = String> {
    resources(application).filter(|it| it["status"] == "OutOfSync" && it["kind"] != "Application").map(title)
}

pub(crate) fn is_hook(synced: &Value) -> bool {
    !text(&synced["hookType"]).is_empty()
}

/// Returns its workloads, with the hooks of its last sync.
pub(super) fn inventory(application: &Body) -> Vec<WorkloadName> {
    let hooks = items(&result(application)["resources"]).iter().filter(|synced| is_hook(synced));
    let names = resources(application).chain(hooks).filter_map(|resource| {
        let [group, kind, namespace, name] = ["group", "kind", "namespace", "name"].map(|key| text(&resource[key]));
        WorkloadName::new(group, kind, namespace, name)
    });
    names.collect()
}

pub(crate) fn cannot_compare(application: &Body) -> bool {
    !["Synced", "OutOfSync"].contains(&text(&application.status["sync"]["status"]))
}

/// Returns whether what it has last compared with git is its present spec.
pub(crate) fn has_compared_its_spec(application: &Body) -> bool {
    let compared = sources(&application.status["sync"]["comparedTo"]);
    if has_hydrator(application) {
        let synced = &application.spec["sourceHydrator"]["syncSource"];
        return matches!(compared, [only] if only["targetRevision"] == synced["targetBranch"] && only["path"] == synced["path"]);
    }
    sources(&application.spec).iter().map(essence).eq(compared.iter().map(essence))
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

pub(crate) fn syncs_by_itself(application: &Body) -> bool {
    let automated = &application.spec["syncPolicy"]["automated"];
    automated.is_object() && automated["enabled"] != false
}

pub(crate) fn health_word(application: &Body) -> &str {
    text(&application.status["health"]["status"])
}

pub(super) fn before(application: &Body) -> Before {
    Before {
        attempt: text(&operation(application)["startedAt"]).into(),
        health: match health_word(application) {
            "Healthy" | "Suspended" => Health::Healthy,
            "Degraded" => Health::Degraded,
            _ => Health::Progressing,
        },
        had_comparison_error: cannot_compare(application),
    }
}

/// Returns whether a sync has failed, and is being tried again.
pub(crate) fn is_retrying(application: &Body) -> bool {
    ["Running", "Terminating"].contains(&phase(application)) && operation(application)["retryCount"].as_i64() > Some(0)
}
