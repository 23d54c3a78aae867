//! The metrics of delivery (R67): gauges from its caches, counters and a histogram from its steps.

use konfidence_kube::store::Change;
use konfidence_sdk::kernel::{Failure, Observer, Report};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::delivery::condition_type::RETURNED;
use konfidence_sdk::types::delivery::{ActivationPhase, ActivationReason, ReturnReason, VectorActivation};
use konfidence_sdk::types::git::{GIT_NOT_READ, UNREADY};
use konfidence_sdk::types::{ServingReason, condition, condition_type};
use konfidence_sdk_delivery::{Action, Delivery, RouteWrite, Unit};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use crate::metrics::{By, WAIT, metric, seconds};

const RESULTS: [(ActivationPhase, &str); 3] = [
    (ActivationPhase::Succeeded, "succeeded"),
    (ActivationPhase::Failed, "failed"),
    (ActivationPhase::Skipped, "skipped"),
];

#[derive(Clone)]
pub(super) struct DeliveryMetrics {
    activations: By<Counter>,
    duration: Histogram,
    waiting: By<Gauge>,
    route_writes: By<Counter>,
    route_conflicts: Counter,
    stages: By<Gauge>,
    returns: By<Gauge>,
    retired: Counter,
}

impl DeliveryMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        Self {
            activations: By::new(registry, "activations", "result", "Activations that this process ended, by result")
                .with(&RESULTS.map(|(_, result)| result)),
            duration: seconds(
                registry,
                "activation_duration",
                "From the creation of an activation to its commit",
                &WAIT,
            ),
            waiting: By::new(registry, "activation_waiting", "reason", "Activations in progress, by reason")
                .with(ActivationReason::ALL.split(|it| *it == ActivationReason::Activated).next().unwrap_or_default()),
            route_writes: By::new(registry, "route_writes", "action", "Writes of routes, by purpose")
                .with(&["flip", "repair", "other"]),
            route_conflicts: metric(registry, "route_conflicts", "Writes of routes that met a newer version"),
            stages: By::new(registry, "stages", "serving_reason", "Stages, by the reason of Serving")
                .with(ServingReason::ALL),
            returns: By::new(registry, "stage_returns", "reason", "Stages, by the reason of Returned")
                .with(ReturnReason::ALL),
            retired: metric(registry, "stage_versions_retired", "StageVersions that this process deleted"),
        }
    }

    pub(super) fn count_stages(&self, change: &Change<Stage>) {
        self.stages.follow(change, |stage| {
            let conditions = &stage.status.as_ref()?.conditions;
            // Nobody can tell whether such a Stage serves, and its repository has an alert of its own (V86).
            let awaits_git = condition(conditions, UNREADY).is_some_and(|unready| unready.reason == GIT_NOT_READ);
            condition(conditions, condition_type::SERVING).filter(|_| !awaits_git)?.reason.parse::<ServingReason>().ok()
        });
        self.returns.follow(change, |stage| {
            condition(&stage.status.as_ref()?.conditions, RETURNED)?.reason.parse::<ReturnReason>().ok()
        });
    }

    pub(super) fn count_activations(&self, change: &Change<VectorActivation>) {
        self.waiting.follow(change, |activation| {
            let (_, waiting) = activation.phase().filter(|(phase, _)| *phase == ActivationPhase::InProgress)?;
            waiting.reason.parse::<ActivationReason>().ok()
        });
    }
}

impl Observer<Delivery> for DeliveryMetrics {
    fn step(&self, _: &Unit, report: &Report<Delivery>) {
        match (&report.step.action, report.failure()) {
            (Action::Route(_) | Action::DeleteRoute | Action::Fence, Some(Failure::Conflict(_))) => {
                self.route_conflicts.inc();
            }
            (action @ (Action::Route(_) | Action::DeleteRoute | Action::Fence), None) => {
                let purpose = match action {
                    Action::Route(RouteWrite::Flip) => "flip",
                    Action::Route(RouteWrite::Repair) => "repair",
                    _ => "other",
                };
                self.route_writes.of(purpose).inc();
            }
            (Action::Finish(phase), None) => {
                if let Some((_, result)) = RESULTS.into_iter().find(|(ended, _)| ended == phase) {
                    self.activations.of(result).inc();
                }
            }
            (Action::Commit { took }, None) => self.duration.observe(took.as_secs_f64()),
            (Action::Retire, None) => _ = self.retired.inc(),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use konfidence_sdk::delivery::Settings;
    use konfidence_sdk::json;
    use konfidence_sdk::store::{Key, MemoryStore, Namespace, ObjectStore, Patch, Version};
    use konfidence_sdk::types::delivery::VectorDeployment;

    use super::*;

    #[test]
    fn v86_a_stage_that_waits_for_git_has_no_fault_of_its_own() {
        for (reason, expected) in [(GIT_NOT_READ, 0), ("OtherCause", 1)] {
            let metrics = DeliveryMetrics::register(&mut Registry::default());
            let conditions = [("Serving", "BackendNotReady"), (UNREADY, reason)].map(|(type_, reason)| {
                json!({"type": type_, "status": "", "reason": reason, "message": "", "lastTransitionTime": "2026-09-01T06:00:00Z"})
            });
            let stage = json!({"metadata": {}, "spec": {"vector": "v1"}, "status": {"conditions": conditions}});
            metrics.count_stages(&Change {
                before: None,
                after: Some(Ok(Arc::new(serde_json::from_value(stage).unwrap()))),
            });
            assert_eq!(metrics.stages.of("BackendNotReady").get(), expected, "{reason}");
        }
    }

    #[tokio::test]
    async fn r67_an_activation_and_its_stage_are_counted() {
        let (mut registry, store) = (Registry::with_prefix("konfidence"), MemoryStore::new());
        let metrics = Arc::new(DeliveryMetrics::register(&mut registry));
        let labels = json!({"konfidence.cloud/type": "landscape", "konfidence.cloud/landscape": "eu"});
        store.insert_raw::<Namespace>(json!({"metadata": {"name": "eu", "labels": labels}})).unwrap();
        let stage = json!({"metadata": {"namespace": "eu", "name": "dev"}, "spec": {"vector": "menu:1"}});
        store.insert_raw::<Stage>(stage).unwrap();
        let delivery = Delivery::over(store.clone(), Settings::default()).observed_by(metrics.clone());
        let unit = Unit::Stage(Key::new("eu", "dev"));
        delivery.reconcile(&unit).await.unwrap();

        let key = Key::<VectorDeployment>::new("eu", konfidence_sdk::delivery::vector_id("dev", "menu:1", 1));
        let version = Version::of(&*store.get(&key).await.unwrap().unwrap());
        let ready = json!({"type": "Ready", "status": "True", "reason": "Up", "message": "", "lastTransitionTime": "2026-09-01T06:00:00Z"});
        store.patch_status(&key, &Patch::new(version, json!({"status": {"conditions": [ready]}}))).await.unwrap();
        delivery.reconcile(&unit).await.unwrap();
        metrics.count_stages(&Change { before: None, after: store.get(&Key::new("eu", "dev")).await.unwrap().map(Ok) });

        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        for series in [
            r#"konfidence_activations_total{result="succeeded"} 1"#,
            "konfidence_activation_duration_seconds_count 1",
            r#"konfidence_stages{serving_reason="NoExposedResults"} 1"#,
            r#"konfidence_activation_waiting{reason="RouteRejected"} 0"#,
        ] {
            assert!(text.contains(series), "{series} is not in {text}");
        }
    }

    #[test]
    fn d97_a_failed_return_is_counted() {
        let metrics = DeliveryMetrics::register(&mut Registry::default());
        let failed = json!({"type": "Returned", "status": "False", "reason": "ReturnFailed", "message": "", "lastTransitionTime": "2026-09-01T06:00:00Z"});
        let stage = serde_json::from_value(json!({"metadata": {}, "spec": {}, "status": {"conditions": [failed]}}));
        metrics.count_stages(&Change { before: None, after: Some(Ok(Arc::new(stage.unwrap()))) });
        assert_eq!(metrics.returns.of(ReturnReason::ReturnFailed).get(), 1);
    }
}
