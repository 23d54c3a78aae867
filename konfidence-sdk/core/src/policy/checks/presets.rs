//! The ready-made queries over the metrics of Traefik, Istio and Envoy Gateway (G65). Each judges the requests of the last minute, but
//! none from before the Unix time `begin`.

use konfidence_types::policy::{Preset, PrometheusCheck};

use super::Run;

/// Number of requests that a preset needs to pass, by default.
pub(super) const MIN_REQUESTS: i32 = 20;

/// How a proxy counts requests.
struct Metrics {
    proxy: &'static str,
    requests: &'static str,
    /// A histogram, and how many of its units make a second.
    durations: (&'static str, u32),
    /// Its highest bucket by default, in seconds.
    top_bucket: f64,
    /// The label that tells destinations apart, and its pattern, in which `(*)` stands for those of one vector, and
    /// `(landscape)` for the namespace of the route.
    destination: (&'static str, &'static str),
    /// Further matchers of every series.
    scope: &'static str,
    server_errors: &'static str,
    client_errors: &'static str,
}

const TRAEFIK: Metrics = Metrics {
    proxy: "Traefik",
    requests: "traefik_service_requests_total",
    durations: ("traefik_service_request_duration_seconds", 1),
    top_bucket: 5.0,
    // The label has changed with version 3.7.6.
    destination: ("service", "(.*-svc-)?${namespace}-(*)-(http-)?[0-9]+@kubernetesgateway"),
    scope: "",
    // It records 499 if the client has given up.
    server_errors: r#",code=~"5..|499""#,
    client_errors: r#",code=~"4..",code!="499""#,
};

const ISTIO: Metrics = Metrics {
    proxy: "Istio",
    requests: "istio_requests_total",
    durations: ("istio_request_duration_milliseconds", 1000),
    top_bucket: 3600.0,
    destination: ("destination_service_name", "(*)"),
    // A sidecar of the application would count each request again.
    scope: r#",destination_service_namespace="${namespace}",reporter="source""#,
    // It records 0 if the client has given up.
    server_errors: r#",response_code=~"5..|0""#,
    client_errors: r#",response_code=~"4..""#,
};

/// Its clusters are named after the positions of rules and backends, and not after Services.
const ENVOY: Metrics = Metrics {
    proxy: "Envoy",
    requests: "envoy_cluster_upstream_rq_xx",
    durations: ("envoy_cluster_upstream_rq_time", 1000),
    top_bucket: 3600.0,
    destination: ("envoy_cluster_name", "httproute/(landscape)/konfidence-stage-${stage}/rule/(*)(/backend/[0-9]+)?"),
    scope: "",
    server_errors: r#",envoy_response_code_class="5""#,
    client_errors: r#",envoy_response_code_class="4""#,
};

fn metrics(preset: Preset) -> &'static Metrics {
    match preset {
        Preset::IstioErrorRate | Preset::IstioLatencyP99 | Preset::IstioClientErrorRise => &ISTIO,
        Preset::EnvoyErrorRate | Preset::EnvoyLatencyP99 => &ENVOY,
        _ => &TRAEFIK,
    }
}

fn is_latency(preset: Preset) -> bool {
    matches!(preset, Preset::TraefikLatencyP99 | Preset::IstioLatencyP99 | Preset::EnvoyLatencyP99)
}

/// The queries of one preset for one run.
pub(super) struct Queries<'a> {
    preset: Preset,
    metrics: &'static Metrics,
    run: &'a Run,
    /// The pattern of the vector's destinations.
    own: String,
    begin: i64,
}

impl<'a> Queries<'a> {
    /// Fails if the metrics cannot tell anything about the vector alone.
    pub(super) fn of(preset: Preset, run: &'a Run, begin: i64) -> Result<Self, &'static str> {
        let (metrics, services) =
            (metrics(preset), run.services.as_ref().ok_or("a preset needs the route of a Stage; write a query")?);
        let own = if metrics.proxy == ENVOY.proxy { &run.destinations } else { services };
        if own.is_empty() && !services.is_empty() {
            return Err("in the core split Envoy counts both vectors together; use the split Full, or write a query");
        }
        Ok(Self { preset, metrics, run, own: own.join("|"), begin })
    }

    fn label(&self, destinations: &str) -> String {
        let pattern = self.metrics.destination.1.replace("(landscape)", &self.run.owner.0);
        pattern.replace("(*)", &format!("({destinations})"))
    }

    fn series(&self, name: &str, destinations: &str, codes: &str) -> String {
        let Metrics { destination: (label, _), scope, .. } = self.metrics;
        format!(r#"{name}{{{label}=~"{}"{scope}{codes}}}"#, self.label(destinations))
    }

    /// `rate` misses the first errors of a series, and those of a new vector are always the first.
    fn increase(&self, by: &str, name: &str, codes: &str) -> String {
        let (series, begin) = (self.series(name, &self.own, codes), self.begin);
        let earlier = format!("({series} offset 1m and on () vector(time()) >= {}) or {series} @ {begin}", begin + 60);
        format!("sum by ({by}) (({series} - ({earlier})) >= 0 or {series})")
    }

    /// Returns the share of some codes for each destination.
    fn share(&self, codes: &str) -> String {
        let [some, all] =
            [codes, ""].map(|codes| self.increase(self.metrics.destination.0, self.metrics.requests, codes));
        format!("({some} or 0 * {all}) / {all}")
    }

    pub(super) fn value(&self) -> String {
        match self.preset {
            Preset::TraefikClientErrorRise | Preset::IstioClientErrorRise => self.client_error_rise(),
            preset if is_latency(preset) => self.latency(),
            _ => format!("max({})", self.share(self.metrics.server_errors)),
        }
    }

    /// Returns a query of the number of requests since `begin`.
    pub(super) fn requests(&self) -> String {
        let (series, begin) = (self.series(self.metrics.requests, &self.own, ""), self.begin);
        format!("sum(({series} - {series} @ {begin}) >= 0 or {series})")
    }

    /// Buckets are wide, and a quantile is placed near the end of its bucket. So the value is at most what the requests of
    /// that bucket and above can have taken on average: the sum of all durations, divided by their number.
    fn latency(&self) -> String {
        let (name, per_second) = self.metrics.durations;
        let [buckets, sum] =
            [("le", "bucket"), ("", "sum")].map(|(by, it)| self.increase(by, &format!("{name}_{it}"), ""));
        let faster = format!("max({buckets} < 0.99 * scalar(max({buckets}))) or vector(0)");
        format!(
            "clamp_max(histogram_quantile(0.99, {buckets}), scalar({sum} / (max({buckets}) - ({faster})))) / {per_second}"
        )
    }

    /// Compares each path with what the previous vector answered there in the half hour before `begin`.
    fn client_error_rise(&self) -> String {
        let (Metrics { requests, destination: (label, _), client_errors, .. }, run, begin) =
            (self.metrics, self.run, self.begin);
        let by_path = |shares: String, services: &mut dyn Iterator<Item = &String>| {
            let labelled = services.enumerate().fold(shares, |query, (path, service)| {
                format!(r#"label_replace({query}, "path", "{path}", "{label}", "{}")"#, self.label(service))
            });
            format!("max by (path) ({labelled})")
        };
        let new = by_path(self.share(client_errors), &mut run.services.iter().flatten());
        let [errors, all] = [*client_errors, ""].map(|codes| {
            format!(
                "sum by ({label}) (increase({}[30m] @ {begin}))",
                self.series(requests, &run.previous.join("|"), codes)
            )
        });
        let old = by_path(format!("({errors} / {all}) >= 0"), &mut run.previous.iter());
        let zero = |path| format!(r#"label_replace(vector(0), "path", "{path}", "", "")"#);
        let baselines: Vec<_> = [old].into_iter().chain((0..run.previous.len()).map(zero)).collect();
        format!("max({new} - ({}))", baselines.join(" or "))
    }
}

/// Returns why the limits of `check` can never tell a bad vector from a good one.
pub(super) fn mistake(check: &PrometheusCheck, min: Option<f64>, max: Option<f64>) -> Option<String> {
    let Some(preset) = check.preset else {
        let is_set = check.min_requests.is_some() || check.top_bucket.is_some();
        return is_set.then(|| "has a query, so minRequests and topBucket have no effect; remove them".into());
    };
    let Metrics { proxy, top_bucket, .. } = metrics(preset);
    let top = check.top_bucket.map_or(*top_bucket, |it| it.as_signed_duration().as_secs_f64());
    match max {
        Some(_) if min.is_some_and(|min| min > 0.0) => Some("has a min, but lower values of a preset are better; remove it".into()),
        None => Some("can never fail, because lower values of a preset are better; give it a max and no min".into()),
        Some(max) if max < 0.0 => Some("can never pass; its max is below 0".into()),
        Some(max) if is_latency(preset) => (max >= top).then(|| {
            format!("can never fail, because {proxy} measures up to {top} seconds; write a lower max in seconds, or set topBucket")
        }),
        Some(max) => (max >= 1.0).then(|| "can never fail, because a share is at most 1; write 0.01 for one percent".into()),
    }
}

#[cfg(test)]
mod tests;
