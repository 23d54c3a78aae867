//! Metrics (P49), as `OpenMetrics`: every label from a list that is known when the program is built.
//!
//! Names of objects or namespaces are never labels: their number has no bound.

mod promotion;
mod series;
mod upgrade;

use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use konfidence_kube::health::Health;
use konfidence_kube::process::Controller;
use konfidence_kube::telemetry::{PassResult, Telemetry};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::upgrade::Upgrades;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::{Family, MetricConstructor};
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

use promotion::PromotionMetrics;
pub(crate) use series::{By, Labels, metric, seconds, sides};
use upgrade::UpgradeMetrics;

/// Bucket bounds in seconds, up to a week of waiting for approval.
pub(crate) const WAIT: [f64; 12] =
    [1.0, 2.0, 5.0, 15.0, 60.0, 300.0, 900.0, 3600.0, 14_400.0, 43_200.0, 86_400.0, 604_800.0];

/// Bucket bounds in seconds, from an in-process reconcile to one that waits for an unreachable server.
const RECONCILE: [f64; 10] = [0.001, 0.005, 0.02, 0.1, 0.5, 1.0, 5.0, 15.0, 30.0, 60.0];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct WriteLabels {
    kind: String,
    verb: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CheckLabels {
    probe: &'static str,
    check: String,
}

#[derive(Clone)]
pub(crate) struct Buckets(pub(crate) &'static [f64]);

impl MetricConstructor<Histogram> for Buckets {
    fn new_metric(&self) -> Histogram {
        Histogram::new(self.0.iter().copied())
    }
}

/// The registry that the endpoint encodes. Clones share it.
#[derive(Clone)]
pub(crate) struct SharedRegistry(Arc<RwLock<Registry>>);

impl SharedRegistry {
    /// Lets a domain register its own metrics, whose names get the prefix `konfidence_`.
    pub(crate) fn add<T>(&self, register: impl FnOnce(&mut Registry) -> T) -> T {
        register(&mut self.0.write().unwrap_or_else(PoisonError::into_inner))
    }
}

/// All metrics of a process. Clones share them.
#[derive(Clone)]
pub struct Metrics {
    pub(crate) registry: SharedRegistry,
    reconciles: Family<Labels<2>, Counter>,
    durations: Family<Labels<1>, Histogram, Buckets>,
    writes: Family<WriteLabels, Counter>,
    leader: By<Gauge>,
    checks: Family<CheckLabels, Gauge>,
    promotion: PromotionMetrics,
    upgrade: UpgradeMetrics,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("konfidence");
        let reconciles = metric(&mut registry, "reconciles", "Reconciles by how they ended");
        let durations = Family::new_with_constructor(Buckets(&RECONCILE));
        registry.register_with_unit("reconcile_duration", "How long reconciles take", Unit::Seconds, durations.clone());
        let writes = metric(&mut registry, "write_requests", "Write requests to the API server, events apart");
        let leader = By::new(&mut registry, "leader", "domain", "1 while this process leads the domain");
        let checks = metric(&mut registry, "check_failing", "1 while a check of /healthz or /readyz fails");
        let registry = SharedRegistry(Arc::new(RwLock::new(registry)));
        let (promotion, upgrade) = (registry.add(PromotionMetrics::register), registry.add(UpgradeMetrics::register));
        Self { registry, reconciles, durations, writes, leader, checks, promotion, upgrade }
    }
}

impl Telemetry for Metrics {
    fn reconciled(&self, domain: &'static str, ended: PassResult, took: Duration) {
        self.reconciles.get_or_create_owned(&[("domain", domain), ("outcome", ended.as_str())]).inc();
        self.durations.get_or_create_owned(&[("domain", domain)]).observe(took.as_secs_f64());
    }

    fn leads(&self, domain: &'static str, leads: bool) {
        self.leader.of(domain).set(leads.into());
    }

    fn wrote(&self, kind: &str, verb: &'static str) {
        self.writes.get_or_create_owned(&WriteLabels { kind: kind.to_owned(), verb }).inc();
    }
}

impl Metrics {
    /// Returns a controller of `promotions` that records the domain's own metrics here.
    pub fn instrument(&self, promotions: Promotions) -> Controller<Promotions> {
        let metrics = Arc::new(self.promotion.clone());
        Controller::new(promotions).observed_by(metrics.clone()).on_change(move |change| metrics.count_states(change))
    }

    /// Returns a controller of `upgrades` that records the domain's own metrics here.
    pub fn instrument_upgrades(&self, upgrades: Upgrades) -> Controller<Upgrades> {
        let metrics = Arc::new(self.upgrade.clone().started());
        Controller::new(upgrades).observed_by(metrics.clone()).on_change(move |change| metrics.count_runs(change))
    }

    /// Records the present result of every health check.
    pub(crate) fn sample(&self, health: &Health) {
        health.for_each(|probe, check, passes| {
            self.checks.get_or_create(&CheckLabels { probe, check: check.to_owned() }).set((!passes).into());
        });
    }

    /// Encodes all metrics in the `OpenMetrics` text format.
    ///
    /// # Errors
    /// Those of the encoder; writing to a `String` does not fail.
    pub fn text(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        let registry = self.registry.0.read().unwrap_or_else(PoisonError::into_inner);
        prometheus_client::encoding::text::encode(&mut text, &registry)?;
        Ok(text)
    }
}
