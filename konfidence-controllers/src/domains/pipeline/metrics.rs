//! The metrics of pipelines (K96): gauges from the cache of Servings, counters and histograms from steps.

use konfidence_kube::store::Change;
use konfidence_sdk::kernel::{Observer, Report};
use konfidence_sdk::types::pipeline::condition_type::{
    APPROVED, CHECKS_PASSED, QUEUED, READY, RECORDED, STARVED, UPSTREAM_DEPLOYED, VERIFIED,
};
use konfidence_sdk::types::pipeline::{
    AccessReason, ApprovedReason, BackendReason, ChecksReason, Conditions, EvidenceReason, Mode, QueuedReason,
    RecordedReason, Serving, UpstreamReason,
};
use konfidence_sdk_pipeline::{Orders, ServingAction, ServingUnit, Servings, Transition, orders};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use crate::metrics::{By, Labels, WAIT, metric, seconds, sides};

/// Each reason of `Queued`, with the label of its gate, the condition that explains it, and a usual reason of that.
const GATES: [(QueuedReason, &str, &str, &str); 8] = [
    (QueuedReason::WaitingForPreparation, "preparation", QUEUED, "WaitingForPreparation"),
    (QueuedReason::WaitingForUpstream, "upstream", UPSTREAM_DEPLOYED, "SignatureInvalid"),
    (QueuedReason::WaitingForChecks, "checks", CHECKS_PASSED, "ScanMissing"),
    (QueuedReason::WaitingForApprovals, "approvals", APPROVED, "AwaitingApprovals"),
    (QueuedReason::WaitingForEvidence, "evidence", VERIFIED, "SigningKeyNotReady"),
    (QueuedReason::WaitingForBackend, "backend", READY, "ProjectNotPermitted"),
    (QueuedReason::WaitingForWindow, "window", QUEUED, "WaitingForWindow"),
    (QueuedReason::Recording, "recording", RECORDED, "Recording"),
];

#[derive(Clone)]
pub(super) struct PipelineMetrics {
    waiting: Family<Labels<2>, Gauge>,
    starved: Gauge,
    unrecorded: Gauge,
    renders: By<Counter>,
    promotions: By<Counter>,
    degradations: Counter,
    queue_time: Histogram,
    lead_time: Histogram,
}

impl PipelineMetrics {
    /// Creates a series for each gate and for each counter: `increase` misses a counter's first step.
    pub(super) fn register(registry: &mut Registry) -> Self {
        let registry = registry.sub_registry_with_prefix("pipeline");
        let from_creation = "From the creation of a Preparation to its first healthy deployment";
        let all = Self {
            waiting: metric(registry, "stages_waiting", "Stages whose candidate waits, by gate and reason"),
            starved: metric(registry, "stages_starved", "Stages whose upstream stage outpaces its soak"),
            unrecorded: metric(registry, "stages_unrecorded", "Stages with a signed record that is outstanding"),
            renders: By::new(registry, "renders", "result", "Preparations that this process created, and new failures")
                .with(&["succeeded", "failed"]),
            promotions: By::new(registry, "promotions", "mode", "Promotions by this process, by mode")
                .with(&["automatic", "manual"]),
            degradations: metric(registry, "degradations", "Degradations that this process recorded"),
            queue_time: seconds(registry, "queue_time", "From becoming the candidate to the promotion", &WAIT),
            lead_time: seconds(registry, "lead_time", from_creation, &WAIT),
        };
        for (_, gate, _, reason) in GATES {
            all.waiting.get_or_create_owned(&[("gate", gate), ("reason", reason)]);
        }
        all
    }

    pub(super) fn count_stages(&self, change: &Change<Serving>) {
        for (serving, sign) in sides(change) {
            if let Some(labels) = waiting(serving) {
                self.waiting.get_or_create(&labels).inc_by(sign);
            }
            self.starved.inc_by(sign * i64::from(serving.is(STARVED)));
            self.unrecorded.inc_by(sign * i64::from(serving.condition(RECORDED).is_some() && !serving.is(RECORDED)));
        }
    }
}

/// Returns the labels of a stage that waits. The reason is parsed, since others can write a status.
fn waiting(serving: &Serving) -> Option<Labels<2>> {
    fn known<R: std::str::FromStr + Into<&'static str>>(reason: &str) -> Option<&'static str> {
        reason.parse::<R>().ok().map(Into::into)
    }
    let queued = serving.condition(QUEUED)?.reason.parse().ok()?;
    let (_, gate, condition, _) = GATES.into_iter().find(|(reason, ..)| *reason == queued)?;
    let vocabularies = [
        known::<UpstreamReason>,
        known::<ChecksReason>,
        known::<ApprovedReason>,
        known::<EvidenceReason>,
        known::<AccessReason>,
        known::<BackendReason>,
        known::<RecordedReason>,
        known::<QueuedReason>,
    ];
    let reason = serving.condition(condition).and_then(|it| vocabularies.iter().find_map(|known| known(&it.reason)));
    Some([("gate", gate), ("reason", reason.unwrap_or("Other"))])
}

impl Observer<Orders> for PipelineMetrics {
    fn step(&self, _: &orders::Unit, report: &Report<Orders>) {
        let result = match (report.step.action, report.failure()) {
            (orders::Action::CreatePreparation, None) => "succeeded",
            (orders::Action::ReportFailure, None) => "failed",
            _ => return,
        };
        self.renders.of(result).inc();
    }
}

impl Observer<Servings> for PipelineMetrics {
    fn step(&self, _: &ServingUnit, report: &Report<Servings>) {
        let (ServingAction::Report(transitions), None) = (&report.step.action, report.failure()) else { return };
        for transition in transitions {
            match transition {
                Transition::Promoted { mode, queued } => {
                    let mode = if *mode == Mode::Automatic { "automatic" } else { "manual" };
                    self.promotions.of(mode).inc();
                    self.queue_time.observe(queued.as_secs_f64());
                }
                Transition::Healthy { since_rendering: Some(age) } => self.lead_time.observe(age.as_secs_f64()),
                Transition::Degraded => _ = self.degradations.inc(),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;

    fn serving(conditions: &[(&str, &str, &str)]) -> Arc<Serving> {
        let condition = |(type_, status, reason): &(_, _, _)| json!({"type": type_, "status": status, "reason": reason, "message": "", "lastTransitionTime": "2026-03-02T05:00:00Z"});
        let status = json!({"conditions": conditions.iter().map(condition).collect::<Vec<_>>()});
        Arc::new(
            serde_json::from_value(json!({"metadata": {}, "spec": {"orderName": "eu"}, "status": status})).unwrap(),
        )
    }

    #[test]
    fn k96_gauges_follow_the_conditions_of_servings() {
        let mut registry = Registry::default();
        let metrics = PipelineMetrics::register(&mut registry);
        let raised = |before: Option<&Arc<Serving>>, after: &Arc<Serving>| {
            metrics.count_stages(&Change { before: before.cloned().map(Ok), after: Some(Ok(after.clone())) });
            let mut text = String::new();
            prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
            text.lines()
                .filter_map(|line| line.strip_prefix("pipeline_stages_")?.strip_suffix(" 1"))
                .collect::<Vec<_>>()
                .join(" ")
        };
        let queued = (QUEUED, "True", "WaitingForUpstream");
        let soaking = serving(&[queued, (UPSTREAM_DEPLOYED, "False", "Soaking"), (STARVED, "True", "")]);
        assert_eq!(raised(None, &soaking), r#"waiting{gate="upstream",reason="Soaking"} starved"#);
        let forged = serving(&[queued, (UPSTREAM_DEPLOYED, "False", "Rye"), (RECORDED, "False", "Recording")]);
        assert_eq!(raised(Some(&soaking), &forged), r#"waiting{gate="upstream",reason="Other"} unrecorded"#);
    }
}
