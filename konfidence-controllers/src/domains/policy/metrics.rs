//! The metrics of policies: a gauge from the cache, and counters from the steps.

use konfidence_kube::store::Change;
use konfidence_sdk::kernel::{Domain, Observer, Report};
use konfidence_sdk::types::Conditions;
use konfidence_sdk::types::condition_type::READY;
use konfidence_sdk::types::policy::{Outcome, PolicyReason, StagePolicy};
use konfidence_sdk_core::policy::Action;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::metrics::{By, metric};

#[derive(Clone)]
pub(super) struct PolicyMetrics {
    policies: By<Gauge>,
    clearances: Counter,
    overrides: Counter,
    aborts: Counter,
}

impl PolicyMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        Self {
            policies: By::new(registry, "stage_policies", "reason", "StagePolicies, by the reason of Ready")
                .with(PolicyReason::ALL),
            clearances: metric(registry, "gate_clearances", "Clearances for promotions whose gates were all open"),
            overrides: metric(registry, "gate_overrides", "Clearances and allowances that rested on an override"),
            aborts: metric(
                registry,
                "verifications_failed",
                "Rollouts and deployments of pipelines that a check or a timeout ended",
            ),
        }
    }

    pub(super) fn count_policies(&self, change: &Change<StagePolicy>) {
        for (policy, sign) in [(&change.after, 1), (&change.before, -1)] {
            let reason = match policy {
                Some(Ok(policy)) => {
                    policy.condition(READY).and_then(|it| it.reason.parse().ok()).unwrap_or(PolicyReason::Marking)
                }
                Some(Err(_)) => PolicyReason::InvalidPolicy,
                None => continue,
            };
            self.policies.of(reason).inc_by(sign);
        }
    }
}

impl<D: Domain<Action = Action>> Observer<D> for PolicyMetrics {
    fn step(&self, _: &D::Key, report: &Report<D>) {
        match report.step.action {
            _ if report.failure().is_some() => {}
            Action::Clear => _ = self.clearances.inc(),
            Action::Override => _ = self.overrides.inc(),
            Action::Abort | Action::Verify(Outcome::Failed) => _ = self.aborts.inc(),
            _ => {}
        }
    }
}
