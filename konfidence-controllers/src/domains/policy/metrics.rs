//! The metrics of policies: a gauge from the cache, and counters from the steps.

use konfidence_kube::store::Change;
use konfidence_sdk::kernel::{Domain, Observer, Report};
use konfidence_sdk::policy::Action;
use konfidence_sdk::types::Conditions;
use konfidence_sdk::types::condition_type::READY;
use konfidence_sdk::types::policy::{Outcome, PolicyReason, StagePolicy};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Default)]
pub(super) struct PolicyMetrics {
    policies: Family<[(&'static str, &'static str); 1], Gauge>,
    clearances: Counter,
    overrides: Counter,
    aborts: Counter,
}

impl PolicyMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let all = Self::default();
        registry.register("stage_policies", "StagePolicies, by the reason of Ready", all.policies.clone());
        registry.register(
            "gate_clearances",
            "Clearances for promotions whose gates were all open",
            all.clearances.clone(),
        );
        registry.register(
            "gate_overrides",
            "Clearances and allowances that rested on an override",
            all.overrides.clone(),
        );
        registry.register(
            "verifications_failed",
            "Rollouts and deployments of pipelines that a check or a timeout ended",
            all.aborts.clone(),
        );
        for reason in PolicyReason::ALL {
            all.policies.get_or_create_owned(&[("reason", reason.as_str())]);
        }
        all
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
            self.policies.get_or_create(&[("reason", reason.as_str())]).inc_by(sign);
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
