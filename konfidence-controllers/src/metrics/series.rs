//! What the metrics of a domain are made of.

use konfidence_kube::store::Change;
use prometheus_client::encoding::EncodeMetric;
use prometheus_client::metrics::TypedMetric;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Metric, Registry, Unit};

pub(crate) type Labels<const N: usize> = [(&'static str, &'static str); N];

/// Registers a counter, a gauge or a family of them.
pub(crate) fn metric<M: Metric + Clone + Default>(registry: &mut Registry, name: &str, help: &str) -> M {
    let metric = M::default();
    registry.register(name, help, metric.clone());
    metric
}

/// Registers a histogram of durations.
pub(crate) fn seconds(registry: &mut Registry, name: &str, help: &str, buckets: &[f64]) -> Histogram {
    let histogram = Histogram::new(buckets.iter().copied());
    registry.register_with_unit(name, help, Unit::Seconds, histogram.clone());
    histogram
}

/// Counters or gauges that differ in one label.
#[derive(Clone)]
pub(crate) struct By<M>(&'static str, Family<Labels<1>, M>);

impl<M: Metric + EncodeMetric + TypedMetric + Clone + Default> By<M> {
    pub(crate) fn new(registry: &mut Registry, name: &str, label: &'static str, help: &str) -> Self {
        Self(label, metric(registry, name, help))
    }

    /// Creates series in advance: an absent gauge looks like a failed scrape, and `increase` misses a counter's first step.
    pub(crate) fn with(self, values: &[impl Into<&'static str> + Copy]) -> Self {
        for value in values {
            self.of(*value);
        }
        self
    }

    pub(crate) fn of(&self, value: impl Into<&'static str>) -> M {
        self.1.get_or_create_owned(&[(self.0, value.into())])
    }
}

impl By<Gauge> {
    /// Moves a changed object from one series to another. `value` parses the label, since others can write a status.
    pub(crate) fn follow<K, V: Into<&'static str>>(&self, change: &Change<K>, value: impl Fn(&K) -> Option<V>) {
        for (object, sign) in sides(change) {
            if let Some(value) = value(object) {
                self.of(value).inc_by(sign);
            }
        }
    }
}

/// Returns the object after a change with 1, and the one before it with -1.
pub(crate) fn sides<K>(change: &Change<K>) -> impl Iterator<Item = (&K, i64)> {
    let both = [(&change.after, 1), (&change.before, -1)];
    both.into_iter().filter_map(|(side, sign)| Some((side.as_ref()?.as_deref().ok()?, sign)))
}
