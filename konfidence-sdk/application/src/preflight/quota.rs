//! Whether a quota holds a second version of the workloads that run side by side (D67).

use k8s_openapi::api::core::v1::ResourceQuota;
use kube::ResourceExt;

use crate::object::Object;
use crate::object::json::quantity;
use crate::stage::RenderedStage;

/// A limit is raised by this factor, so that a sum of fractions that equals it is not taken for more.
const TOLERANCE: f64 = 1.0 + 1e-9;

/// A resource of which a quota has too little.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Shortage {
    /// Whether the quota can never hold two versions. Otherwise one that is still draining may take the room for now.
    pub is_lasting: bool,
    /// The cause and the remedy.
    pub message: String,
}

/// Returns the resources of which `quota` has too little for the copy of `stage`. A quota with scopes is not judged.
pub fn shortages(stage: &RenderedStage, quota: &ResourceQuota) -> Vec<Shortage> {
    let spec = quota.spec.as_ref().filter(|spec| spec.scopes.is_none() && spec.scope_selector.is_none());
    let copied = stage.objects_side_by_side();
    let mut shortages = Vec::new();
    for (resource, limit) in spec.and_then(|spec| spec.hard.as_ref()).into_iter().flatten() {
        let Some(most) = quantity(&limit.0).map(|limit| limit * TOLERANCE) else { continue };
        let used = quota.status.as_ref().and_then(|status| quantity(&status.used.as_ref()?.get(resource)?.0));
        let first: f64 = stage.installed().iter().map(|object| usage(object, resource, stage)).sum();
        let second: f64 = copied.iter().map(|object| usage(object, resource, stage)).sum();
        let needed = first.max(used.unwrap_or(0.0)) + second;
        if second <= 0.0 || needed <= most {
            continue;
        }
        let is_lasting = first + second > most;
        let verb = if is_lasting { "cannot hold" } else { "now has no room for" };
        let unless = if is_lasting { "" } else { "unless an earlier version is still to be retired, " };
        let message = format!(
            "the ResourceQuota {} of {} {verb} a second version of the workloads in `sideBySide`, because {resource} is \
             limited to {}: {unless}have an admin raise it to {}, and further if they are scaled up, or name fewer workloads",
            quota.name_any(),
            stage.namespace(),
            limit.0,
            (needed * 1e3).ceil() / 1e3
        );
        shortages.push(Shortage { is_lasting, message });
    }
    shortages
}

/// Returns how much of a quota's `resource` an object takes at least.
fn usage(object: &Object, resource: &str, stage: &RenderedStage) -> f64 {
    let counted_kind = resource.trim_start_matches("count/").split('.').next();
    // `services.loadbalancers` counts only some Services, and a copy is none of those.
    if counted_kind == Some(&object.resource().plural) && !resource.starts_with("services.") {
        return 1.0;
    }
    if !object.is_workload() {
        return 0.0;
    }
    let per_pod = match resource {
        "pods" | "count/pods" => 1.0,
        _ => object.pods.containers.iter().filter_map(|container| container.amount(resource)).sum(),
    };
    per_pod * f64::from(least_replicas(object, stage))
}

fn least_replicas(workload: &Object, stage: &RenderedStage) -> i32 {
    let is_workload =
        |name: &str| name == workload.name() || stage.copy().is_some_and(|copy| copy.name_of(name) == workload.name());
    let autoscaler = stage.plan.layout.autoscalers.iter().find(|(name, _)| is_workload(name));
    autoscaler.map(|(_, autoscaler)| autoscaler.min).or(workload.pods.replicas).unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::config::Config;

    #[test]
    fn d67_a_quota_that_can_never_hold_two_versions_is_refused() {
        let config =
            "{project: shop, registry: registry.example/shop, manifests: ., stages: {dev: }, sideBySide: [web]}";
        let web = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, template: {spec: \
                   {containers: [{resources: {requests: {cpu: 250m}, limits: {memory: 1Gi}}}]}}}}";
        let objects = Object::parse_all(web, "").unwrap();
        let stage = RenderedStage::of_manifests(&Config::parse(config).unwrap(), "dev", objects).unwrap();
        for (resource, limit, used, is_lasting) in [
            ("cpu", "1", "500m", None),
            ("requests.cpu", "1", "750m", Some(false)),
            ("requests.memory", "4G", "0", Some(true)),
            ("pods", "3", "2", Some(true)),
            ("count/deployments.apps", "1", "1", Some(true)),
        ] {
            let quota = json!({"spec": {"hard": {resource: limit}}, "status": {"used": {resource: used}}});
            let found = shortages(&stage, &serde_json::from_value(quota).unwrap()).pop();
            assert_eq!(found.map(|shortage| shortage.is_lasting), is_lasting, "{resource}");
        }
    }
}
