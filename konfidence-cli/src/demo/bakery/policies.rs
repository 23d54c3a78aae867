//! The policies of the bakery, and the bad release that one of them catches.

use konfidence_sdk::history::Unit;
use konfidence_sdk::store::Key;
use konfidence_types::policy::StagePolicy;
use konfidence_types::{Conditions, condition, condition_type};
use serde_json::{Value, json};

use super::{Bakery, GROUP, PROJECT};
use crate::failure::Failure;

impl Bakery<'_> {
    async fn enforce(&self, name: &str, spec: Value) -> Result<(), Failure> {
        let metadata = json!({"namespace": PROJECT, "name": name});
        self.apply([json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy", "metadata": metadata, "spec": spec})]).await?;
        let is_ready =
            |it: &StagePolicy| (condition(it.conditions(), condition_type::READY)?.status == "True").then_some(());
        self.until(Key::new(PROJECT, name), is_ready).await
    }

    /// Gives a Stage in `eu` a gate of two votes, and steps that watch the error rate.
    pub(crate) async fn require_canary(&self, stage: &str) -> Result<(), Failure> {
        let query =
            json!({"server": "main", "preset": "TraefikErrorRate", "max": 0.01, "failureLimit": 1, "interval": "1s"});
        let steps = [10, 50, 100].map(|traffic| json!({"traffic": traffic, "duration": "5m", "checks": ["errors"]}));
        let spec = json!({
            "target": {"landscape": "eu", "stages": [stage]},
            "gates": [{"name": "two-bakers", "approvals": {"required": 2}}],
            "rollout": {"steps": steps, "checks": [{"name": "errors", "prometheus": query}]},
        });
        self.enforce("canary", spec).await
    }

    pub(super) async fn require_office_hours(&self, landscape: &str) -> Result<(), Failure> {
        let window =
            json!({"kind": "allow", "schedule": "0 9 * * MON-THU", "duration": "7h", "timeZone": "America/New_York"});
        let gates = json!([
            {"name": "hours", "window": window, "overriders": {"groups": [GROUP]}},
            {"name": "two-bakers", "approvals": {"required": 2}},
        ]);
        self.enforce("office-hours", json!({"target": {"landscape": landscape}, "gates": gates})).await
    }

    /// Waits until the rollout of a Stage in `eu` is aborted and its traffic is back, and returns the cause.
    pub(crate) async fn until_aborted(&self, stage: &str) -> Result<String, Failure> {
        let is_stalled = |it: &konfidence_types::Stage| {
            condition(&it.status.as_ref()?.conditions, condition_type::STALLED).map(drop)
        };
        self.until(Key::new(format!("{PROJECT}-eu"), stage), is_stalled).await?;
        self.until(Unit::stage(PROJECT, "eu", stage).key(), |it| {
            Some(it.spec.releases.first().filter(|it| it.aborted)?.failure.clone())
        })
        .await
    }
}
