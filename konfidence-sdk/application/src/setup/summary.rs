//! What a set-up file grants, in a few lines for the admin who applies it (D144).
//!
//! It is read from the file's own objects, so an edit that `init` has not made shows too.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::first_of;
use konfidence_types::delivery::annotation::{ALLOWED_HOSTS, BOUND_HOSTS};
use serde_json::Value;

use crate::config::{CI_VALUES, TEMPLATE};
use crate::object::json::{items, text};
use crate::object::{Kind, Object, Property, kinds_with};
use crate::stage::ENFORCE;

/// Returns a line about the namespaces, one about each role with its holders, one about the flows, and one about all else.
pub fn summary(objects: &[Object]) -> Vec<String> {
    let namespaces = objects.iter().filter(|object| object.is(Kind::Namespace)).map(namespace);
    let mut lines = vec![format!("namespaces: {}", first_of(namespaces, usize::MAX, ", "))];

    let shared = first_of(super::shared_namespaces(objects), usize::MAX, ", ");
    lines.extend((!shared.is_empty()).then(|| {
        format!("shared, and left as it is: {shared}; a push can read the Secrets of the other applications there")
    }));
    // The same grant in several namespaces is one line.
    let mut grants = BTreeMap::<(String, String), Vec<&str>>::new();
    for binding in objects.iter().filter(|object| object.kind_name().ends_with("RoleBinding")) {
        let role = &binding.json()["roleRef"];
        let is_bound = |other: &&Object| {
            let is_visible = other.is_cluster_wide() || other.namespace() == binding.namespace();
            role["kind"] == other.kind_name() && role["name"] == other.name() && is_visible
        };
        let is_ours = !binding.is_cluster_wide() && text(&role["name"]).starts_with("konfidence-");
        let rights = objects.iter().rfind(is_bound).map(|role| rights(items(&role.json()["rules"]), is_ours));
        let rights =
            rights.unwrap_or_else(|| format!("do all that {} {} allows", text(&role["kind"]), text(&role["name"])));
        grants.entry((holders(binding), rights)).or_default().push(binding.namespace().unwrap_or("the whole cluster"));
    }
    lines.extend(
        grants.iter().map(|((holders, rights), places)| format!("in {}, {holders} may {rights}", places.join(" and "))),
    );

    lines.extend(flows(objects));
    lines.extend(objects.iter().filter(|object| object.kind_name() == "StagePolicy").map(gates));
    let others =
        first_of(objects.iter().filter(|object| !is_described(object, objects)).map(Object::title), usize::MAX, ", ");
    lines.extend((!others.is_empty()).then(|| format!("it also applies {others}")));
    lines
}

/// Returns a line for each of the project's `live` policies that `objects` lack. To apply those removes no gate.
#[doc(hidden)]
pub fn other_policies(objects: &[Object], live: &[Object]) -> Vec<String> {
    let is_in_force = |policy: &&Object| policy.json()["spec"]["lifted"] != true;
    let is_other = |policy: &&Object| objects.iter().all(|own| own.title() != policy.title());
    let others = live.iter().filter(is_in_force).filter(is_other);
    others.map(|policy| format!("{}; it is only in the cluster, and stays", gates(policy))).collect()
}

/// Returns a line for each way of a vector. A way that branches off from another begins at that stage.
fn flows(objects: &[Object]) -> Vec<String> {
    let mut lines = Vec::<String>::new();
    let mut before = "";
    for flow in objects.iter().filter(|object| object.kind_name() == "VectorPromotionConfig") {
        let spec = &flow.json()["spec"];
        let source = text(&spec["source"]["name"]);
        let target = text(&spec["target"]["name"]);
        let end = format!("to {target}{}", if spec["requireApproval"] == true { " after an approval" } else { "" });
        match (spec["source"]["kind"] == "Stage", lines.last_mut()) {
            (true, Some(line)) if source == before => line.extend([", then ", &end]),
            (true, _) => lines.push(format!("from {source} it also goes {end}")),
            (false, _) if source == TEMPLATE => lines.push(format!("a push goes {end}")),
            (false, _) => lines.push(format!("a push with --stage {target} goes {end}")),
        }
        before = target;
    }
    lines
}

/// Names each gate of a policy.
fn gates(policy: &Object) -> String {
    let spec = &policy.json()["spec"];
    let describe = |gate: &Value| match gate["approvals"]["required"].as_i64() {
        Some(1) => "one approval".to_owned(),
        Some(count) => format!("{count} approvals"),
        None => format!("the gate {}", text(&gate["name"])),
    };
    let gates = first_of(items(&spec["gates"]).iter().map(describe), usize::MAX, " and ");
    let stages = first_of(items(&spec["target"]["stages"]).iter().map(text), usize::MAX, " and ");
    let place = if stages.is_empty() { text(&spec["target"]["landscape"]) } else { &stages };
    format!("the policy {} has {} for {place}", policy.name(), if gates.is_empty() { "no gate" } else { &gates })
}

fn namespace(namespace: &Object) -> String {
    let level = namespace.label(ENFORCE).map(|level| format!("Pod Security {level}"));
    let hosts = [ALLOWED_HOSTS, BOUND_HOSTS].into_iter().filter_map(|name| namespace.annotation(name));
    let remarks = first_of(level.into_iter().chain(hosts.map(|hosts| format!("hosts {hosts}"))), usize::MAX, "; ");
    if remarks.is_empty() { namespace.name().into() } else { format!("{} ({remarks})", namespace.name()) }
}

fn holders(binding: &Object) -> String {
    let holder = |subject: &Value| match (text(&subject["kind"]), subject["namespace"].as_str()) {
        ("ServiceAccount", Some(home)) if Some(home) != binding.namespace() => {
            format!("{home}/{}", text(&subject["name"]))
        }
        ("ServiceAccount", _) => text(&subject["name"]).to_owned(),
        (kind, _) => format!("the {} {}", kind.to_lowercase(), text(&subject["name"])),
    };
    first_of(items(&binding.json()["subjects"]).iter().map(holder), usize::MAX, " and ")
}

/// Describes rules by what they let change. The kinds that every application may write have one name together,
/// and so has what a role that `is_ours` reads.
fn rights(rules: &[Value], is_ours: bool) -> String {
    let granted = kinds_with(Property::Granted).into_values().flatten();
    let usual: BTreeSet<_> = granted
        .map(|kind| Object::new(serde_json::json!({"apiVersion": "v1", "kind": kind}), "").resource().plural)
        .collect();
    let mut by_verb = BTreeMap::<&str, BTreeSet<String>>::new();
    for rule in rules {
        let verbs: Vec<_> = items(&rule["verbs"]).iter().map(text).collect();
        let names = first_of(items(&rule["resourceNames"]).iter().map(text), usize::MAX, ",");
        // A review only asks what is allowed.
        for resource in items(&rule["resources"]).iter().map(text).filter(|it| *it != "localsubjectaccessreviews") {
            let is_usual = is_ours && usual.contains(resource) && names.is_empty();
            let holds_data = ["*", "persistentvolumeclaims", "statefulsets"].contains(&resource);
            for verb in &verbs {
                let (verb, subject) = match *verb {
                    "get" | "list" | "watch" if is_ours && resource != "secrets" && resource != "*" => {
                        ("read", "the state of a release".into())
                    }
                    "get" | "list" | "watch" => ("read", format!("{resource} {names}")),
                    "delete" if is_usual && !holds_data => ("write", "the usual kinds of an application".into()),
                    "create" | "patch" | "update" if is_usual => ("write", "the usual kinds of an application".into()),
                    "create" | "patch" | "update" => ("write", format!("{resource} {names}")),
                    verb => (verb, format!("{resource} {names}")),
                };
                by_verb.entry(verb).or_default().insert(subject.trim_end().to_owned());
            }
        }
    }
    let phrases =
        by_verb.iter().rev().map(|(verb, subjects)| format!("{verb} {}", first_of(subjects, usize::MAX, ", ")));
    first_of(phrases, usize::MAX, "; ")
}

/// Returns whether the other lines cover an object, or it is one that every set-up has within its own namespaces.
fn is_described(object: &Object, all: &[Object]) -> bool {
    let is_within = all.iter().any(|own| own.is(Kind::Namespace) && object.namespace() == Some(own.name()))
        || super::shared_namespaces(all).iter().any(|shared| object.namespace() == Some(shared));
    let is_usual = object.group() == "konfidence.cloud"
        || matches!(object.kind, Kind::Role | Kind::RoleBinding | Kind::ServiceAccount);
    object.is(Kind::Namespace)
        || (is_within && (is_usual || [super::files::AUTHORITY, CI_VALUES].contains(&object.name())))
}
