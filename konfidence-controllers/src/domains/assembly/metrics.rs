//! The metrics of assembly (A88). No label names a template.

use std::fmt;
use std::sync::Arc;

use konfidence_kube::store::Change;
use konfidence_sdk::assembly::{Action, Assembly};
use konfidence_sdk::clock::Clock;
use konfidence_sdk::kernel::{Observer, Report};
use konfidence_sdk::store::{Key, Strict};
use konfidence_sdk::types::{VectorTemplate, VectorTemplateReason as Reason, condition, condition_type};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

type Label = [(&'static str, &'static str); 1];

/// Bucket bounds in seconds, from a push to a nearby registry to a long copy.
const DURATION: [f64; 10] = [0.05, 0.2, 0.5, 1.0, 2.0, 5.0, 15.0, 60.0, 300.0, 3600.0];
/// The reason under which a template counts until it has a `Ready` of this domain.
const PENDING: &str = "Pending";

#[derive(Clone)]
pub(super) struct AssemblyMetrics {
    domain: Assembly,
    templates: Family<Label, Gauge>,
    assemblies: Family<Label, Counter>,
    duration: Histogram,
    notifications: Family<Label, Counter>,
}

impl AssemblyMetrics {
    /// Creates every series: an absent gauge looks like a failed scrape, and `increase` misses a counter's first step.
    pub(super) fn register(registry: &mut Registry, domain: &Assembly, clock: &Arc<dyn Clock>) -> Self {
        let (templates, assemblies, notifications) = Default::default();
        let all =
            Self { domain: domain.clone(), templates, assemblies, duration: Histogram::new(DURATION), notifications };
        registry.register("templates", "Assembled templates, by the reason of Ready", all.templates.clone());
        registry.register("assemblies", "Vectors that this process published, by reason", all.assemblies.clone());
        let help = "From the detection of drift to the publication of its vector";
        registry.register_with_unit("assembly_duration", help, Unit::Seconds, all.duration.clone());
        registry.register(
            "assembly_notifications",
            "Notifications of registries, by result",
            all.notifications.clone(),
        );
        registry.register_collector(Box::new(Lag(domain.clone(), clock.clone())));

        for reason in Reason::ALL.iter().map(|reason| reason.as_str()).chain([PENDING]) {
            all.templates.get_or_create_owned(&[("reason", reason)]);
        }
        for reason in [Reason::VectorCreated, Reason::VectorAdopted] {
            all.assemblies.get_or_create_owned(&[("reason", reason.as_str())]);
        }
        for result in ["accepted", "refused"] {
            all.notifications.get_or_create_owned(&[("result", result)]);
        }
        all
    }

    pub(super) fn count_templates(&self, change: &Change<Strict<VectorTemplate>>) {
        for (side, sign) in [(&change.after, 1), (&change.before, -1)] {
            if let Some(Ok(template)) = side
                && self.domain.settings().assembles(&template.metadata)
            {
                let ready = template.status.as_ref().and_then(|it| condition(&it.conditions, condition_type::READY));
                let reason = ready.and_then(|ready| ready.reason.parse().ok()).map_or(PENDING, Reason::as_str);
                self.templates.get_or_create(&[("reason", reason)]).inc_by(sign);
            }
        }
    }

    pub(super) fn count_notification(&self, is_accepted: bool) {
        self.notifications.get_or_create(&[("result", if is_accepted { "accepted" } else { "refused" })]).inc();
    }
}

impl Observer<Assembly> for AssemblyMetrics {
    fn step(&self, key: &Key<VectorTemplate>, report: &Report<Assembly>) {
        if let (Action::Publish { reason, took, .. }, None) = (report.step.action, report.failure()) {
            tracing::info!(template = %key, %reason, "published a vector");
            self.assemblies.get_or_create(&[("reason", reason.as_str())]).inc();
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
