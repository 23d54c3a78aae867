//! The metrics of the promotion domain (P49): gauges from its cache, counters and histograms from its steps.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use konfidence_kube::kube::ResourceExt;
use konfidence_kube::store::Change;
use konfidence_sdk::kernel::{Observer, Report, Written};
use konfidence_sdk::store::Key;
use konfidence_sdk::types::{
    ApprovedReason, EventReason, PromotionState, SucceededReason, VectorPromotion, VectorPromotionConfig, condition,
    condition_type,
};
use konfidence_sdk_core::promotion::{Action, Phase, Promotions, conditions_of};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::{By, WAIT, seconds};

/// Upper bounds of queue lengths.
const LENGTH: [u64; 8] = [0, 1, 2, 3, 5, 10, 50, 100];

#[derive(Clone)]
pub(super) struct PromotionMetrics {
    promotions: By<Gauge>,
    transitions: By<Counter>,
    drift_to_stage: Histogram,
    approval_wait: Histogram,
    live: Live,
}

impl PromotionMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let promotions =
            By::new(registry, "promotions", "state", "Promotions that exist, by state").with(PromotionState::ALL);
        let help = "Transitions of promotions that this process made, by reason";
        let transitions = By::new(registry, "promotion_transitions", "reason", help)
            .with(&[SucceededReason::PromotionFailed, SucceededReason::PromotionTimedOut]);
        let drift_to_stage =
            seconds(registry, "drift_to_stage", "From the creation of a promotion to its success", &WAIT);
        let approval_wait =
            seconds(registry, "approval_wait", "From the creation of a promotion to its approval", &WAIT);
        let live = Live::default();
        registry.register_collector(Box::new(live.clone()));
        Self { promotions, transitions, drift_to_stage, approval_wait, live }
    }

    pub(super) fn count_states(&self, change: &Change<VectorPromotion>) {
        let [before, after] =
            [&change.before, &change.after].map(|side| side.as_ref().and_then(|side| side.as_ref().ok()));
        let state = |promotion: &Arc<VectorPromotion>| Phase::of_promotion(promotion).state();
        if let Some(promotion) = after.or(before) {
            let key = Key::new(promotion.namespace().unwrap_or_default(), &promotion.spec.vector_promotion_config_name);
            self.state_changed(&key, before.map(state), after.map(state));
        }
    }

    fn state_changed(
        &self,
        config: &Key<VectorPromotionConfig>,
        before: Option<PromotionState>,
        after: Option<PromotionState>,
    ) {
        if before == after {
            return;
        }
        let gauge = |state: PromotionState| self.promotions.of(state.as_str());
        if let Some(state) = before {
            gauge(state).dec();
        }
        if let Some(state) = after {
            gauge(state).inc();
        }
        self.live.moved(config, is_live(before), is_live(after));
    }

    fn count(&self, action: Action, promotion: &VectorPromotion) {
        let created = promotion.metadata.creation_timestamp.as_ref().map(|time| time.0);
        let since_created =
            |at: &Time| created.and_then(|created| Duration::try_from(at.0.duration_since(created)).ok());
        match action {
            Action::Create => self.transition(EventReason::PromotionCreated.as_str()),
            Action::AwaitApproval => self.transition(ApprovedReason::WaitingForApproval.as_str()),
            Action::Supersede | Action::Block | Action::Start | Action::Finish | Action::Fail => {
                let Some(succeeded) = condition(conditions_of(promotion), condition_type::SUCCEEDED) else { return };
                let reason = succeeded.reason.parse::<SucceededReason>().map_or("Other", SucceededReason::as_str);
                self.transition(reason);
                if action == Action::Finish
                    && let Some(took) = since_created(&succeeded.last_transition_time)
                {
                    self.drift_to_stage.observe(took.as_secs_f64());
                }
                let approval = promotion.status.as_ref().and_then(|status| status.approval.as_ref());
                if action == Action::Start
                    && let Some(waited) = approval.and_then(|approval| since_created(&approval.approved_at))
                {
                    self.approval_wait.observe(waited.as_secs_f64());
                }
            }
            _ => {}
        }
    }

    fn transition(&self, reason: &'static str) {
        self.transitions.of(reason).inc();
    }
}

impl Observer<Promotions> for PromotionMetrics {
    fn step(&self, _: &Key<VectorPromotionConfig>, report: &Report<Promotions>) {
        let written = report.result.as_ref().ok().and_then(Written::object::<VectorPromotion>);
        if let Some(promotion) = written {
            self.count(report.step.action.kind, &promotion);
        }
    }
}

fn is_live(state: Option<PromotionState>) -> bool {
    use PromotionState::{Blocked, InProgress, Ready, Waiting};
    matches!(state, Some(Waiting | Ready | InProgress | Blocked))
}

/// Live promotions of each config that has any promotion, shown as a histogram over configs.
///
/// It is a snapshot, not a count since the start: read its buckets as they are, without `rate()`.
#[derive(Clone, Debug, Default)]
struct Live(Arc<Mutex<HashMap<Key<VectorPromotionConfig>, u64>>>);

impl Live {
    fn moved(&self, config: &Key<VectorPromotionConfig>, was: bool, is: bool) {
        let mut lengths = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match (was, is) {
            (false, true) => *lengths.entry(config.clone()).or_default() += 1,
            (true, false) => {
                if let Some(length) = lengths.get_mut(config) {
                    *length -= 1;
                    if *length == 0 {
                        lengths.remove(config);
                    }
                }
            }
            _ => {}
        }
    }
}

impl Collector for Live {
    fn encode(&self, mut encoder: DescriptorEncoder) -> Result<(), fmt::Error> {
        let lengths: Vec<u64> = self.0.lock().unwrap_or_else(PoisonError::into_inner).values().copied().collect();
        let mut metric = encoder.encode_descriptor(
            "config_queue_length",
            "Live promotions per config that has any; a snapshot over configs, not to be rated",
            None,
            MetricType::Histogram,
        )?;
        let mut buckets = Vec::with_capacity(LENGTH.len() + 1);
        let mut above = None;
        for bound in LENGTH {
            let within = lengths.iter().filter(|length| **length <= bound && above.is_none_or(|low| **length > low));
            buckets.push((f64::from(u32::try_from(bound).unwrap_or(u32::MAX)), within.count() as u64));
            above = Some(bound);
        }
        buckets.push((
            f64::INFINITY,
            lengths.iter().filter(|length| above.is_some_and(|low| **length > low)).count() as u64,
        ));
        let sum = u32::try_from(lengths.iter().sum::<u64>()).unwrap_or(u32::MAX);
        metric.encode_histogram::<[(&str, &str); 0]>(f64::from(sum), lengths.len() as u64, &buckets, None)
    }
}

#[cfg(test)]
mod tests {
    use konfidence_kube::telemetry::{PassResult, Telemetry};

    use super::*;
    use crate::metrics::Metrics;

    fn lines(metrics: &Metrics, prefix: &str) -> Vec<String> {
        let text = metrics.text().unwrap();
        text.lines().filter(|line| line.starts_with(prefix)).map(str::to_owned).collect()
    }

    #[test]
    fn p49_gauges_follow_promotions_without_naming_configs() {
        let metrics = Metrics::default();
        let (menu, soup) = (Key::new("bakery", "menu"), Key::new("bakery", "soup"));
        for _ in 0..3 {
            metrics.promotion.state_changed(&menu, None, Some(PromotionState::Waiting));
        }
        metrics.promotion.state_changed(&soup, None, Some(PromotionState::Ready));
        metrics.promotion.state_changed(&soup, Some(PromotionState::Ready), Some(PromotionState::InProgress));
        let text = metrics.text().unwrap();
        assert!(text.contains("konfidence_promotions{state=\"Waiting\"} 3"), "{text}");
        assert!(text.contains("konfidence_promotions{state=\"Ready\"} 0"), "{text}");
        assert!(text.contains("konfidence_config_queue_length_bucket{le=\"1.0\"} 1"), "{text}");
        assert!(text.contains("konfidence_config_queue_length_bucket{le=\"3.0\"} 2"), "{text}");
        assert!(text.contains("konfidence_config_queue_length_bucket{le=\"+Inf\"} 2"), "{text}");
        assert!(text.contains("konfidence_config_queue_length_sum 4"), "{text}");
        assert!(!text.contains("menu"), "{text}");

        for _ in 0..3 {
            metrics.promotion.state_changed(&menu, Some(PromotionState::Waiting), Some(PromotionState::Superseded));
        }
        assert!(metrics.text().unwrap().contains("konfidence_config_queue_length_count 1"));
    }

    #[test]
    fn p49_every_family_is_encoded_as_openmetrics() {
        let metrics = Metrics::default();
        metrics.reconciled("promotion", PassResult::Rest, Duration::from_millis(3));
        metrics.wrote("Stage", "patch");
        metrics.promotion.transition("PromotionSucceeded");
        metrics.promotion.drift_to_stage.observe(3.0);
        metrics.promotion.approval_wait.observe(90.0);
        for line in [
            "konfidence_reconciles_total{domain=\"promotion\",outcome=\"rest\"} 1",
            "konfidence_write_requests_total{kind=\"Stage\",verb=\"patch\"} 1",
            "konfidence_promotion_transitions_total{reason=\"PromotionSucceeded\"} 1",
            "konfidence_drift_to_stage_seconds_count 1",
            "konfidence_approval_wait_seconds_sum 90.0",
        ] {
            assert_eq!(lines(&metrics, line), [line]);
        }
        assert!(metrics.text().unwrap().ends_with("# EOF\n"));
    }
}
