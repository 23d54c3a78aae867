//! The metrics of assembly (A88). No label names a template.

use std::fmt;
use std::sync::Arc;

use konfidence_kube::store::Change;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::kernel::{Observer, Report};
use konfidence_sdk::store::{Key, Strict};
use konfidence_sdk::types::{VectorTemplate, VectorTemplateReason as Reason, condition, condition_type};
use konfidence_sdk_assembly::{Action, Assembly};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

use crate::metrics::{By, seconds};

/// Bucket bounds in seconds, from a push to a nearby registry to a long copy.
const DURATION: [f64; 10] = [0.05, 0.2, 0.5, 1.0, 2.0, 5.0, 15.0, 60.0, 300.0, 3600.0];
/// The reason under which a template counts until it has a `Ready` of this domain.
const PENDING: &str = "Pending";

#[derive(Clone)]
pub(super) struct AssemblyMetrics {
    domain: Assembly,
    templates: By<Gauge>,
    assemblies: By<Counter>,
    duration: Histogram,
    notifications: By<Counter>,
}

impl AssemblyMetrics {
    pub(super) fn register(registry: &mut Registry, domain: &Assembly, clock: &Arc<dyn Clock>) -> Self {
        registry.register_collector(Box::new(Lag(domain.clone(), clock.clone())));
        let from_drift = "From the detection of drift to the publication of its vector";
        Self {
            domain: domain.clone(),
            templates: By::new(registry, "templates", "reason", "Assembled templates, by the reason of Ready")
                .with(Reason::ALL)
                .with(&[PENDING]),
            assemblies: By::new(registry, "assemblies", "reason", "Vectors that this process published, by reason")
                .with(&[Reason::VectorCreated, Reason::VectorAdopted]),
            duration: seconds(registry, "assembly_duration", from_drift, &DURATION),
            notifications: By::new(
                registry,
                "assembly_notifications",
                "result",
                "Notifications of registries, by result",
            )
            .with(&["accepted", "refused"]),
        }
    }

    pub(super) fn count_templates(&self, change: &Change<Strict<VectorTemplate>>) {
        self.templates.follow(change, |template| {
            let ready = template.status.as_ref().and_then(|it| condition(&it.conditions, condition_type::READY));
            let reason = ready.and_then(|ready| ready.reason.parse().ok()).map_or(PENDING, Reason::as_str);
            self.domain.settings().assembles(&template.metadata).then_some(reason)
        });
    }

    pub(super) fn count_notification(&self, is_accepted: bool) {
        self.notifications.of(if is_accepted { "accepted" } else { "refused" }).inc();
    }
}

impl Observer<Assembly> for AssemblyMetrics {
    fn step(&self, key: &Key<VectorTemplate>, report: &Report<Assembly>) {
        if let (Action::Publish { reason, took, .. }, None) = (report.step.action, report.failure()) {
            tracing::info!(template = %key, %reason, "published a vector");
            self.assemblies.of(reason).inc();
            if let Some(took) = took {
                self.duration.observe(took.as_secs_f64());
            }
        }
    }
}

/// The age of the oldest unanswered check. It is computed at each scrape, because it grows while nothing happens.
struct Lag(Assembly, Arc<dyn Clock>);

impl fmt::Debug for Lag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Lag")
    }
}

impl Collector for Lag {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let lag = self.0.oldest_check().map_or(0.0, |begun| self.1.now().duration_since(begun).as_secs_f64().max(0.0));
        let (gauge, help) = (ConstGauge::new(lag), "Age of the oldest check that waits for a registry.");
        gauge.encode(encoder.encode_descriptor(
            "assembly_check_lag",
            help,
            Some(&Unit::Seconds),
            gauge.metric_type(),
        )?)
    }
}
