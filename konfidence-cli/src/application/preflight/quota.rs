//! Whether the quotas of a namespace hold a second version of the workloads that run side by side (D67).

use k8s_openapi::api::core::v1::ResourceQuota;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use super::{Finding, State};
use crate::application::layout::{copy, own_objects};
use crate::application::objects::{Object, items};
use crate::application::source::Rendered;
use crate::cluster::Cluster;

const UNITS: [(&str, f64); 11] = [
    ("Ki", 1024.0),
    ("Mi", 1_048_576.0),
    ("Gi", 1_073_741_824.0),
    ("Ti", 1_099_511_627_776.0),
    ("n", 1e-9),
    ("u", 1e-6),
    ("m", 1e-3),
    ("k", 1e3),
    ("M", 1e6),
    ("G", 1e9),
    ("T", 1e12),
];

fn quantity(value: &Value) -> Option<f64> {
    let Some(text) = value.as_str() else { return value.as_f64() };
    let (number, factor) =
        UNITS.iter().find_map(|(unit, factor)| Some((text.strip_suffix(unit)?, *factor))).unwrap_or((text, 1.0));
    Some(number.parse::<f64>().ok()? * factor)
}

/// Returns how much of a quota's `resource` an object takes at least.
fn usage(object: &Object, resource: &str, stage: &Rendered) -> f64 {
    let plural = object.resource().plural;
    if resource.trim_start_matches("count/").split('.').next() == Some(&plural) && !resource.starts_with("services.") {
        return 1.0;
    }
    let layout = &stage.plan.layout;
    let is_it = |name: &String| {
        *name == object.name() || layout.copy.as_ref().is_some_and(|it| it.name_of(name) == object.name())
    };
    let minimum = layout.autoscalers.iter().find(|(name, _)| is_it(name)).map(|(_, it)| f64::from(it.min));
    let replicas = minimum.or(object.json["spec"]["replicas"].as_f64()).unwrap_or(1.0);
    let (side, name) = resource.split_once('.').unwrap_or(("requests", resource));
    let of_container =
        |it: &Value| quantity(&it["resources"][side][name]).or(quantity(&it["resources"]["limits"][name]));
    match resource {
        _ if !object.is_workload() => 0.0,
        "pods" | "count/pods" => replicas,
        _ => replicas * items(&object.pod()["containers"]).iter().filter_map(of_container).sum::<f64>(),
    }
}

/// A quota that cannot be read is no finding, because the release itself reports one that is too small.
pub(super) async fn room(cluster: &Cluster, stage: &Rendered) -> Vec<Finding> {
    let (copied, namespace) = (copy::objects(stage), &stage.plan.namespace);
    if copied.is_empty() {
        return Vec::new();
    }
    let listed = Api::<ResourceQuota>::namespaced(cluster.client.clone(), namespace).list(&ListParams::default()).await;
    listed.iter().flatten().flat_map(|quota| lacks(&quota.name_any(), &json!(quota), &copied, stage)).collect()
}

/// A version that is still draining may take the room for now, so only a quota that can never hold two is refused.
fn lacks(name: &str, quota: &Value, copied: &[Object], stage: &Rendered) -> Vec<Finding> {
    let is_scoped = !quota["spec"]["scopes"].is_null() || !quota["spec"]["scopeSelector"].is_null();
    let limits = quota["spec"]["hard"].as_object().into_iter().flatten().filter(|_| !is_scoped);
    let findings = limits.filter_map(|(resource, limit)| {
        let (most, used) = (quantity(limit)? * (1.0 + 1e-9), quantity(&quota["status"]["used"][resource]).unwrap_or(0.0));
        let second: f64 = copied.iter().map(|it| usage(it, resource, stage)).sum();
        let first: f64 = own_objects(stage).iter().map(|it| usage(it, resource, stage)).sum();
        let (level, verb) = if first + second > most { (State::Missing, "cannot hold") } else { (State::Note, "now has no room for") };
        (second > 0.0 && first.max(used) + second > most).then(|| {
            let (namespace, needed) = (&stage.plan.namespace, ((first.max(used) + second) * 1e3).ceil() / 1e3);
            let unless = if level == State::Note { "unless an earlier version is still to be retired, " } else { "" };
            let text = format!(
                "the ResourceQuota {name} of {namespace} {verb} a second version of the workloads in `sideBySide`, because \
                 {resource} is limited to {}: {unless}have an admin raise it to {needed}, and further if they are scaled \
                 up, or name fewer workloads",
                limit.as_str().unwrap_or_default()
            );
            Finding::new(level, text)
        })
    });
    findings.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn d67_a_quota_that_can_never_hold_two_versions_is_refused() {
        let pod = json!({"containers": [{"resources": {"requests": {"cpu": "250m"}, "limits": {"memory": "1Gi"}}}]});
        let web =
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": 2, "template": {"spec": pod}}});
        let stage = Rendered { objects: vec![Object::new(web, "")], ..Rendered::default() };
        for (resource, limit, used, expected) in [
            ("cpu", "1", "500m", None),
            ("requests.cpu", "1", "750m", Some(State::Note)),
            ("requests.memory", "4G", "0", Some(State::Missing)),
            ("pods", "3", "2", Some(State::Missing)),
            ("count/deployments.apps", "1", "1", Some(State::Missing)),
        ] {
            let quota = json!({"spec": {"hard": {resource: limit}}, "status": {"used": {resource: used}}});
            assert_eq!(lacks("small", &quota, &stage.objects, &stage).pop().map(|it| it.state), expected, "{resource}");
        }
    }
}
