//! The network policies of the pods that start before the update (D89).
//!
//! A new policy would isolate the pods that serve, and without it the new pods may lack a connection. So these get copies of the
//! new policies, which select them alone. Policies only add to what is allowed, so the old ones do not stand in their way.

use kube::core::SelectorExt;
use serde_json::Value;

use super::copy::without_marks;
use crate::object::json::{labels, selector};
use crate::object::{Kind, Object};

/// Marks the pods of a migration that has copies of policies.
const MIGRATION_LABEL: &str = "konfidence.cloud/migration";

/// Returns the network policies that select the pods of one of `workloads`.
///
/// If only Helm can render one of them it returns none, because the others alone would allow too little.
pub(super) fn policies_of<'a>(workloads: &[&Object], installed: &[&'a Object]) -> Vec<&'a Object> {
    let mut policies = installed.to_vec();
    policies.retain(|policy| policy.is(Kind::NetworkPolicy) && workloads.iter().any(|pods| selects(policy, pods)));
    if policies.iter().any(|policy| policy.varies()) { Vec::new() } else { policies }
}

fn selects(policy: &Object, workload: &Object) -> bool {
    let spec = &policy.json()["spec"];
    let written = &spec["podSelector"];
    let of_pods = &workload.json()["spec"]["template"]["metadata"];
    // The API server refuses what has another type here, and says so when it is applied.
    let is_map = |value: &&Value| value.is_object() || value.is_null();
    let is_valid = [spec, &written["matchLabels"], of_pods, &of_pods["labels"]].iter().all(is_map);
    is_valid && (written.is_null() || selector(written).is_some_and(|it| it.matches(&labels(&of_pods["labels"]))))
}

/// Labels the pods of the migration `job`, and returns the copies of their policies. Flux gives those the Job's suffix.
pub(super) fn for_migration(job: &mut Object, installed: &[&Object]) -> Vec<Object> {
    let has_pods = !job.pods.containers.is_empty();
    let policies = if has_pods { policies_of(&[job], installed) } else { Vec::new() };
    if !policies.is_empty() {
        job.edit(|json| json["spec"]["template"]["metadata"]["labels"][MIGRATION_LABEL] = "true".into());
    }
    let narrow = |policy: &Object| {
        let mut json = without_marks(policy);
        json["spec"]["podSelector"]["matchLabels"][MIGRATION_LABEL] = "true".into();
        Object::new(json, &policy.origin)
    };
    policies.into_iter().map(narrow).collect()
}
