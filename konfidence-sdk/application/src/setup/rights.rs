//! The rights in a project: those of the account as which Flux applies vectors, of Konfidence, and of a CI job (D36, D74).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::deployer::APPLICATION_ACCOUNT;
use serde_json::{Value, json};

use crate::object::{Kind, Object, Property, kinds_with};
use crate::stage::RenderedStage;

const READ: [&str; 3] = ["get", "list", "watch"];
const WRITE: [&str; 3] = ["create", "update", "patch"];

fn rule(group: &str, resources: &[&str], verbs: &[&str]) -> Value {
    json!({"apiGroups": [group], "resources": resources, "verbs": verbs})
}

/// Returns the rules of the account as which Flux applies the objects of `stage`.
pub(super) fn of_deployer(stage: &RenderedStage) -> Vec<Value> {
    let mut granted = Vec::new();
    for (group, kinds) in kinds_with(Property::Granted) {
        let of_kind = |kind| Object::new(json!({"apiVersion": format!("{group}/v1"), "kind": kind}), "");
        granted.extend(kinds.into_iter().map(of_kind));
    }
    let mut resources = BTreeMap::<_, BTreeSet<String>>::new();
    for object in granted.iter().chain(stage.objects_of_any_release()).filter(|object| !object.is_cluster_wide()) {
        resources.entry((object.group(), may_delete(object, stage))).or_default().insert(object.resource().plural);
    }

    let mut rules = Vec::new();
    for ((group, may_delete), plurals) in resources {
        let plurals: Vec<_> = plurals.iter().map(String::as_str).collect();
        let verbs: Vec<_> = READ.into_iter().chain(WRITE).chain(may_delete.then_some("delete")).collect();
        rules.push(rule(group, &plurals, &verbs));
    }
    // The deployer deletes such a StatefulSet when a release lacks it. Any other is only scaled to zero.
    let without_data = stage.objects.iter().filter(|object| object.is(Kind::StatefulSet) && !object.pods.have_claim());
    let names: Vec<_> = without_data.map(Object::name).collect();
    if !names.is_empty() {
        let mut deletion = rule("apps", &["statefulsets"], &["delete"]);
        deletion["resourceNames"] = names.into();
        rules.push(deletion);
    }
    // Flux reads these to judge the health of a workload.
    rules.extend([rule("", &["pods"], &READ), rule("apps", &["replicasets"], &READ)]);
    // A StatefulSet does not replace a pod that never became ready, so a return has to delete that.
    rules.push(rule("", &["pods"], &["delete"]));
    rules
}

/// Returns the rule with which that account compares the secret values of an adopted release with those in the landscape.
pub(super) fn of_deployer_in_landscape(stage: &RenderedStage) -> Option<Value> {
    let names: BTreeSet<_> = stage.plan.chart.as_ref()?.secrets.values().map(|secret| &secret.name).collect();
    let mut reading = rule("", &["secrets"], &["get"]);
    reading["resourceNames"] = json!(names);
    (!names.is_empty()).then_some(reading)
}

/// Returns the rules of Konfidence's controllers in the namespace of a stage: they may act as its account, and as no other.
pub(super) fn of_controllers() -> Vec<Value> {
    let mut impersonation = rule("", &["serviceaccounts"], &["impersonate"]);
    impersonation["resourceNames"] = json!([APPLICATION_ACCOUNT]);
    vec![impersonation]
}

/// Helm's history and the copies for a migration are Secrets, and Helm deletes a hook before it runs it again.
fn may_delete(object: &Object, stage: &RenderedStage) -> bool {
    let holds_no_data = object.has(Property::Stateless) || object.has(Property::Disposable);
    holds_no_data || object.is(Kind::Secret) || (stage.is_chart() && object.is_disposable_hook())
}

/// Returns the rules of the account for a CI job in the namespace of the project, where it publishes to `template`.
pub(super) fn of_pusher_in_project(template: &str) -> Vec<Value> {
    let followed = [
        "gaterecords",
        "landscapes",
        "stagepolicies",
        "stages",
        "vectorpromotionconfigs",
        "vectorpromotions",
        "vectortemplates",
    ];
    // Another template of the project may feed a flow that needs no approval.
    let mut publishing = rule("konfidence.cloud", &["vectortemplates/status"], &["get", "patch"]);
    publishing["resourceNames"] = json!([template]);
    vec![rule("konfidence.cloud", &followed, &READ), publishing, rule("", &["namespaces"], &["get"])]
}

/// Returns the rule with which it stores the Secrets of these `names`. With `create` it could get the token of an account.
pub(super) fn to_store_secrets(names: &[&str]) -> Value {
    let mut storing = rule("", &["secrets"], &["get", "update"]);
    storing["resourceNames"] = json!(names);
    storing
}

/// Returns the rule with which it records that for the history.
pub(super) fn to_record_secrets() -> Value {
    rule("konfidence.cloud", &["gaterecords"], &["create"])
}

/// Returns its rules in a shared namespace, which show it nothing of the neighbours.
pub(super) fn of_pusher_beside_neighbours() -> Vec<Value> {
    let is_of_landscape = |rule: &Value| {
        rule["apiGroups"][0].as_str().is_some_and(|it| it.ends_with("fluxcd.io") || it == "konfidence.cloud")
    };
    of_pusher_in_stage().into_iter().filter(|rule| !is_of_landscape(rule)).collect()
}

/// Returns its rules in the namespace of a stage, with which it checks that a release can work there.
pub(super) fn of_pusher_in_stage() -> Vec<Value> {
    vec![
        rule("konfidence.cloud", &["deploymenttargets", "stages", "vectoractivations"], &READ),
        rule("", &["namespaces"], &["get"]),
        rule("", &["resourcequotas"], &["list"]),
        rule("helm.toolkit.fluxcd.io", &["helmreleases"], &["get"]),
        rule("kustomize.toolkit.fluxcd.io", &["kustomizations"], &["get"]),
        rule("authorization.k8s.io", &["localsubjectaccessreviews"], &["create"]),
    ]
}
