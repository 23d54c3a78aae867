//! The patches of Kustomize by which an installation differs from its vector.

use std::collections::BTreeSet;

use konfidence_sdk_core::release::stages::EXPECTS_PODS;
use konfidence_types::delivery::label::DEPLOYMENT_NAME;
use konfidence_types::deployer::COPY_LABEL;
use serde_json::{Value, json};

use crate::deploy::record::{
    ACCOUNT_FIELDS, Adjustments, Drift, IN_PLACE, Installed, KeptField, Release, Supervision, pointer_of_pods,
};
use crate::format::Patch;
use crate::format::layout::{CopyLayout, Layout};
use crate::object::{KEPT_BY_US, Property, kinds_with};

/// The annotation of every hook.
const HOOK: &str = "helm.sh/hook";
/// The annotation of a hook that is held back, with the name of the installation whose pods it waits for (D165).
pub(in crate::deploy) const AWAITS: &str = "konfidence.cloud/awaits";
/// The annotation of such a hook with the `parallelism` and the `activeDeadlineSeconds` that its chart has given it, in JSON.
pub(in crate::deploy) const OWN_LIMITS: &str = "konfidence.cloud/own-limits";

/// Returns the adjustments, and then the precautions.
pub(super) fn of_installation(release: &Release, installed: &Installed) -> Vec<Value> {
    let mut patches = adjustments(&installed.adjustments, &release.plan.layout);
    for KeptField { store, pointer, value } in &installed.precautions.fields {
        // A merging patch would reorder the containers, and so restart the pods.
        patches.push(for_object(store, &json!([{"op": "replace", "path": pointer, "value": value}])));
    }
    patches.extend(installed.precautions.lose_account.iter().map(|title| without_account(release, title)));
    patches.extend(installed.precautions.left_out.iter().map(|title| removal(title)));
    patches
}

/// Returns the patch that takes the account from a workload. The server would restore a missing field from its twin.
fn without_account(release: &Release, title: &str) -> Value {
    let set = |field, name| json!({"op": "add", "path": format!("{}/{field}", pointer_of_pods(title)), "value": name});
    // Emptied fields keep the pods that never had the account, but Flux drops those from a folder of manifests.
    let operations = match release.plan.chart {
        Some(_) => json!(ACCOUNT_FIELDS.map(|field| set(field, ""))),
        None => json!([set("serviceAccountName", "default")]),
    };
    for_object(title, &operations)
}

fn adjustments(adjustments: &Adjustments, layout: &Layout) -> Vec<Value> {
    let taken_out = layout.copy.iter().filter(|_| adjustments.is_split).flat_map(|copy| &copy.patches);
    let mut patches: Vec<_> = taken_out.map(Patch::for_kustomize).collect();
    for (kind, name) in adjustments.labelled.iter().filter_map(|title| title.split_once(' ')) {
        let labels = json!({COPY_LABEL: IN_PLACE});
        let metadata = json!({"name": name, "labels": labels});
        let spec = json!({"template": {"metadata": {"labels": labels}}});
        let labelled = json!({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec});
        patches.push(patch("apps", kind, name, &labelled));
    }
    for (name, selector) in &adjustments.selectors {
        patches.push(patch("", "Service", name, &setting("/spec/selector", &json!(selector))));
    }
    for (deployment, floor) in &adjustments.floors {
        let Some(autoscaler) = layout.autoscalers.get(deployment) else { continue };
        let raised = setting("/spec/minReplicas", &json!(floor));
        patches.push(patch("autoscaling", "HorizontalPodAutoscaler", &autoscaler.name, &raised));
    }
    for name in layout.replaced_routes.iter().filter(|_| adjustments.is_routed) {
        let deletion = json!({"$patch": "delete", "apiVersion": "v1", "kind": "Any", "metadata": {"name": name}});
        patches.push(patch("gateway.networking.k8s.io", "HTTPRoute", name, &deletion));
    }
    patches
}

/// Returns the patches that leave a way back only the hooks that are config, or `None` if it has no such hook (D93).
pub(super) fn config_hooks_alone(release: &Release, installed: &Installed) -> Option<Vec<Value>> {
    release.contents.config_hooks.difference(&installed.precautions.left_out).next()?;
    let mut kinds = BTreeSet::from(["Job", "Pod"]);
    let mut patches = Vec::new();
    for title in &release.contents.other_hooks {
        match title.split_once(' ') {
            Some(("ConfigMap" | "Secret", _)) => patches.push(removal(title)),
            // The name of another hook may have the release's revision in it.
            Some((kind, _)) => _ = kinds.insert(kind),
            None => {}
        }
    }
    let target = json!({"kind": Vec::from_iter(kinds).join("|"), "annotationSelector": HOOK});
    patches.push(json!({"target": target, "patch": deletion().to_string()}));
    Some(patches)
}

/// Returns the patches with which Helm, which no longer waits for the pods, waits for a hook without a pod in their place (D165).
///
/// `suspend` would not do, because Flux takes a suspended Job for one that has succeeded.
pub(super) fn hold_late_hooks(release: &Release, installed: &Installed) -> Vec<Value> {
    ablate!(HooksDoNotWait => return Vec::new());
    let of_hook = |name: &String| {
        let own_limits = release.contents.hook_limits.get(name).map(Value::to_string);
        let annotations = json!({AWAITS: installed.name(), OWN_LIMITS: own_limits.unwrap_or("{}".into())});
        let held = json!({
            "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "any", "annotations": annotations},
            "spec": {"parallelism": 0, "activeDeadlineSeconds": null},
        });
        json!({"target": {"kind": "Job", "name": name, "annotationSelector": HOOK}, "patch": held.to_string()})
    };
    release.contents.late_hooks.iter().map(of_hook).collect()
}

/// Returns the patches that keep all but the stateless kinds (D30), and that say which vector an object is of (R97, D163).
///
/// A pattern of Kustomize cannot exclude kinds, so every object is marked first, and the stateless ones lose the mark.
pub(super) fn marks(release: &Release, installed: &Installed, (keep, value): (&str, &str)) -> Vec<Value> {
    let marked = merging(&json!({"annotations": {keep: value, KEPT_BY_US: "true"}}));
    let mut patches = vec![json!({"target": {"annotationSelector": format!("{keep}!={value}")}, "patch": marked})];
    // In a merging patch, Kustomize would turn null into the text "null".
    let without =
        |name: &str| json!({"op": "remove", "path": format!("/metadata/annotations/{}", name.replace('/', "~1"))});
    let unmarked = json!([without(keep), without(KEPT_BY_US)]).to_string();
    for (group, kinds) in kinds_with(Property::Stateless) {
        let target = json!({"group": format!("({group})"), "kind": kinds.join("|"), "annotationSelector": KEPT_BY_US});
        patches.push(json!({"target": target, "patch": unmarked}));
    }
    // Flux makes another attempt only if the spec has changed, which the comment sees to.
    let labelled = merging(&json!({"labels": {DEPLOYMENT_NAME: installed.id}}));
    let again = if installed.supervision == (Supervision::Inherited { was_retried: true }) { ", again" } else { "" };
    let repeats = installed.repeats.map(|count| format!(", repeat {count}")).unwrap_or_default();
    let labelled = format!("{labelled}\n# attempt {}{again}{repeats}", installed.attempt);
    patches.push(json!({"target": {"group": "()", "kind": "Service"}, "patch": labelled}));
    if !installed.is_inherited() {
        patches.extend(for_observation(release, installed));
        patches.extend(retain_claims(release));
    }
    patches
}

fn for_observation(release: &Release, installed: &Installed) -> Vec<Value> {
    let label = |group: &str, kind: &str, labels: Value| {
        let target = json!({"group": group, "kind": kind, "annotationSelector": format!("!{HOOK}")});
        json!({"target": target, "patch": merging(&json!({"labels": labels}))})
    };
    let of_vector = json!({DEPLOYMENT_NAME: installed.id});
    let mut patches = vec![
        label("(apps|batch)", "DaemonSet|Deployment|Job|StatefulSet", of_vector),
        // The controllers watch the Deployments that have this label.
        label("(apps)", "Deployment", json!({COPY_LABEL: IN_PLACE})),
    ];
    for (service, _) in installed.backends.iter().filter(|(_, backends)| !backends.is_subset(&release.contents.idle)) {
        let target = json!({"group": "()", "kind": "Service", "name": service});
        patches.push(json!({"target": target, "patch": merging(&json!({"labels": {EXPECTS_PODS: "true"}}))}));
    }
    patches
}

/// Returns the patches without which Kubernetes may delete the claim of a pod that a release or a repair takes away (D166).
fn retain_claims(release: &Release) -> Vec<Value> {
    ablate!(ScalingDeletesClaims => return Vec::new());
    let spec = json!({"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Retain"}});
    let retained = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "any"}, "spec": spec});
    let with_templates = release.contents.stores.iter().filter(|store| !store.sizes.is_empty());
    with_templates.map(|store| for_object(&store.title, &retained)).collect()
}

fn patch(group: &str, kind: &str, name: &str, patch: &Value) -> Value {
    json!({"target": {"group": format!("({group})"), "kind": kind, "name": name}, "patch": patch.to_string()})
}

fn setting(path: &str, value: &Value) -> Value {
    json!([{"op": "add", "path": path, "value": value}])
}

fn for_object(title: &str, patch: &Value) -> Value {
    let (kind, name) = title.split_once(' ').unwrap_or_default();
    Patch::new(kind, &regex::escape(name).replace("\\-", "-"), patch).for_kustomize()
}

fn deletion() -> Value {
    json!({"$patch": "delete", "apiVersion": "v1", "kind": "Any", "metadata": {"name": "any"}})
}

/// Returns the patch that leaves out the object `KIND NAME`.
pub(super) fn removal(title: &str) -> Value {
    for_object(title, &deletion())
}

/// Returns the patches with which Flux leaves the changed Deployments of a copy and its config as they are (D283).
///
/// A copy is not suspended for that, because its replica counts still change, and Flux would not delete its objects.
pub(super) fn keeping_changes(drift: &Drift, copy: &CopyLayout) -> Vec<Value> {
    let only_creates = merging(&json!({"annotations": {"kustomize.toolkit.fluxcd.io/ssa": "IfNotPresent"}}));
    let names = copy.deployments.keys().map(|name| copy.name_of(name));
    let changed = names.filter(|name| drift.changes.contains_key(&format!("Deployment {name}")));
    let targets =
        changed.map(|name| json!({"kind": "Deployment", "name": name})).chain([json!({"kind": "ConfigMap|Secret"})]);
    targets.map(|target| json!({"target": target, "patch": only_creates})).collect()
}

/// Returns a patch of the metadata of any object.
pub(super) fn merging(metadata: &Value) -> String {
    let mut patch = json!({"apiVersion": "v1", "kind": "Any", "metadata": metadata});
    patch["metadata"]["name"] = "any".into();
    patch.to_string()
}
