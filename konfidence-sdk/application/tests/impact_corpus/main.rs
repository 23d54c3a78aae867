//! The impact, on public reports of harmful upgrades and on single edits.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

#[path = "../../../impact/tests/corpus/mod.rs"]
mod corpus;
mod edits;
mod history;
mod reports;
mod stages;
mod waivers;

use konfidence_sdk_application::Object;
use konfidence_sdk_application::format::{Chart, StagePlan};
use konfidence_sdk_application::impact::{Direction, Impact, StoredStage};
use konfidence_sdk_core::registry::Digest;
use serde_json::Value;

/// Returns the plan of a chart.
fn plan() -> StagePlan {
    let mut plan = StagePlan::default();
    plan.namespace = "default".into();
    plan.chart = Some(Chart::new(Digest::of(b""), "shop".into(), Value::Null, [].into()));
    plan
}

/// Returns what a push stores of these manifests. It marks a Secret that the chart fills anew with each upgrade.
fn stored(plan: StagePlan, manifests: &str) -> StoredStage {
    let mut objects: Vec<_> = Object::parse_all(manifests, "").unwrap().iter().map(|it| it.json().clone()).collect();
    for object in objects.iter_mut().filter(|object| object["kind"] == "Secret") {
        let hook = object["metadata"]["annotations"]["helm.sh/hook"].as_str();
        if object.to_string().contains("<generated>") && hook.is_none_or(|phases| phases.contains("upgrade")) {
            object["metadata"]["annotations"]["konfidence.cloud/regenerated"] = "true".into();
        }
    }
    StoredStage::new(plan, objects)
}

fn impact(before: &str, after: &str) -> Impact {
    Impact::between(Some(&stored(plan(), before)), &stored(plan(), after), Direction::Forward)
}
