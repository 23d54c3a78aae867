//! The states of plans, runs and bindings in one line, without times and uids.

use konfidence_sdk_core::store::engine::Document;
use konfidence_types::Condition;
use konfidence_types::kratix::{MANUAL_RECONCILIATION, ResourceBinding};
use konfidence_types::upgrade::{GroupStatus, UpgradePlan, UpgradeRun};
use kube::core::ResourceExt;

pub(super) fn object(kind: &str, object: &Document) -> Option<String> {
    let mut parts = Vec::new();
    let is_usual = |it: &Condition| {
        matches!(&*it.reason, "PlanValid" | "PlanFound" | "PromiseRevisionReady")
            || matches!(&*it.type_, "Ready" | "Reconciling")
    };
    let reasons = |conditions: Vec<Condition>| conditions.into_iter().filter(|it| !is_usual(it)).map(|it| it.reason);
    match kind {
        "UpgradePlan" => {
            let status = object.parse::<UpgradePlan>().ok()?.status.clone()?;
            parts.extend(status.phase);
            parts.extend(status.turn.map(|turn| format!("turn of {}", turn.name)));
            parts.extend(status.last_run.map(|run| format!("last run {}", run.name)));
            parts.extend(reasons(status.conditions));
        }
        "UpgradeRun" => {
            let status = object.parse::<UpgradeRun>().ok()?.status.clone()?;
            parts.extend(status.state);
            parts.extend(status.superseded_by.map(|run| format!("superseded by {run}")));
            for GroupStatus { name, total, succeeded, failed, skipped, starting, .. } in status.rollout_groups {
                parts.push(format!("{name} {succeeded}+{failed}+{skipped}/{total}"));
                parts.extend(starting.iter().map(|entry| format!("lists {}", entry.name)));
            }
            parts.extend(reasons(status.conditions));
        }
        "ResourceBinding" => {
            let binding = object.parse::<ResourceBinding>().ok()?;
            parts.push(format!("wants {}, has {}", binding.spec.version, binding.applied_version()));
            parts.extend(binding.labels().get(MANUAL_RECONCILIATION).map(|_| "to be retried".to_owned()));
            parts.extend(binding.status.iter().flat_map(|it| &it.conditions).map(|it| it.reason.clone()));
        }
        _ => {}
    }
    Some(parts.join(", "))
}
