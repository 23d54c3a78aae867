//! The metrics of delivery (R67): gauges from its caches, counters and a histogram from its steps.

use konfidence_kube::store::Change;
use konfidence_sdk::delivery::{Action, Delivery, RouteWrite, Unit};
use konfidence_sdk::kernel::{Failure, Observer, Report};
use konfidence_sdk::types::delivery::{ActivationPhase, ActivationReason, DeliveredStage, VectorActivation};
use konfidence_sdk::types::{ServingReason, condition, condition_type};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{self, Registry};

use crate::metrics::WAIT;

type Label = [(&'static str, &'static str); 1];

const RESULTS: [(ActivationPhase, &str); 3] = [
    (ActivationPhase::Succeeded, "succeeded"),
    (ActivationPhase::Failed, "failed"),
    (ActivationPhase::Skipped, "skipped"),
];

#[derive(Clone)]
pub(super) struct DeliveryMetrics {
    activations: Family<Label, Counter>,
    duration: Histogram,
    waiting: Family<Label, Gauge>,
    route_writes: Family<Label, Counter>,
    route_conflicts: Counter,
    stages: Family<Label, Gauge>,
    retired: Counter,
}

impl DeliveryMetrics {
    /// Creates every series: an absent gauge looks like a failed scrape, and `increase` misses a counter's first step.
    pub(super) fn register(registry: &mut Registry) -> Self {
        let (activations, waiting, route_writes, route_conflicts, stages, retired) = Default::default();
        let duration = Histogram::new(WAIT);
        let all = Self { activations, duration, waiting, route_writes, route_conflicts, stages, retired };
        registry.register("activations", "Activations that this process ended, by result", all.activations.clone());
        let help = "From the creation of an activation to its commit";
        registry.register_with_unit("activation_duration", help, registry::Unit::Seconds, all.duration.clone());
        registry.register("activation_waiting", "Activations in progress, by reason", all.waiting.clone());
        registry.register("route_writes", "Writes of routes, by purpose", all.route_writes.clone());
        registry.register("route_conflicts", "Writes of routes that met a newer version", all.route_conflicts.clone());
        registry.register("stages", "Stages, by the reason of Serving", all.stages.clone());
        registry.register("stage_versions_retired", "StageVersions that this process deleted", all.retired.clone());

        for (_, result) in RESULTS {
            all.activations.get_or_create_owned(&[("result", result)]);
        }
        for action in ["flip", "repair", "other"] {
            all.route_writes.get_or_create_owned(&[("action", action)]);
        }
        for reason in ActivationReason::ALL.iter().take_while(|reason| **reason != ActivationReason::Activated) {
            all.waiting.get_or_create_owned(&[("reason", reason.as_str())]);
        }
        for reason in ServingReason::ALL {
            all.stages.get_or_create_owned(&[("serving_reason", reason.as_str())]);
        }
        all
    }

    pub(super) fn count_stages(&self, change: &Change<DeliveredStage>) {
        count(&self.stages, "serving_reason", change, |stage| {
            let serving = condition(&stage.status.as_ref()?.conditions, condition_type::SERVING)?;
            serving.reason.parse().ok().map(ServingReason::as_str)
        });
    }

    pub(super) fn count_activations(&self, change: &Change<VectorActivation>) {
        count(&self.waiting, "reason", change, |activation| {
            let (_, waiting) = activation.phase().filter(|(phase, _)| *phase == ActivationPhase::InProgress)?;
            waiting.reason.parse().ok().map(ActivationReason::as_str)
        });
    }
}

/// Moves a changed object from one series of `gauges` to another. `value` parses the label, since others can write a status.
fn count<K>(
    gauges: &Family<Label, Gauge>,
    label: &'static str,
    change: &Change<K>,
    value: fn(&K) -> Option<&'static str>,
) {
    for (side, sign) in [(&change.after, 1), (&change.before, -1)] {
        if let Some(Ok(object)) = side
            && let Some(value) = value(object)
        {
            gauges.get_or_create(&[(label, value)]).inc_by(sign);
        }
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
                self.route_writes.get_or_create(&[("action", purpose)]).inc();
            }
            (Action::Finish(phase), None) => {
                if let Some((_, result)) = RESULTS.into_iter().find(|(ended, _)| ended == phase) {
                    self.activations.get_or_create(&[("result", result)]).inc();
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

    #[tokio::test]
    async fn r67_an_activation_and_its_stage_are_counted() {
        let (mut registry, store) = (Registry::with_prefix("konfidence"), MemoryStore::new());
        let metrics = Arc::new(DeliveryMetrics::register(&mut registry));
        let labels = json!({"konfidence.cloud/type": "landscape", "konfidence.cloud/landscape": "eu"});
        store.insert_raw::<Namespace>(json!({"metadata": {"name": "eu", "labels": labels}})).unwrap();
        let stage = json!({"metadata": {"namespace": "eu", "name": "dev"}, "spec": {"vector": "menu:1"}});
        store.insert_raw::<DeliveredStage>(stage).unwrap();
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
}
