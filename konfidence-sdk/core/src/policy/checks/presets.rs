//! The ready-made queries over the metrics of Traefik (G65). Each judges the requests of the last minute, but none from before the
//! Unix time `begin`.

use konfidence_types::policy::{Preset, PrometheusCheck};

use super::Run;

/// Number of requests that a preset needs to pass, by default.
pub(super) const MIN_REQUESTS: i32 = 20;
/// The highest bucket of durations that Traefik has by default, in seconds.
const TOP_BUCKET: f64 = 5.0;

/// Traefik records 499 if the client has given up.
const SERVER_ERRORS: &str = r#",code=~"5..|499""#;
const CLIENT_ERRORS: &str = r#",code=~"4..",code!="499""#;
const REQUESTS: &str = "requests_total";

/// Matches the label of Services, which has changed with version 3.7.6.
fn label(services: &str) -> String {
    format!("(.*-svc-)?${{namespace}}-({services})-(http-)?[0-9]+@kubernetesgateway")
}

fn series(name: &str, services: &str, codes: &str) -> String {
    format!(r#"traefik_service_{name}{{service=~"{}"{codes}}}"#, label(services))
}

/// `rate` misses the first errors of a series, and those of a new vector are always the first.
fn increase(by: &str, name: &str, codes: &str, begin: i64) -> String {
    let series = series(name, "${services}", codes);
    let earlier = format!("({series} offset 1m and on () vector(time()) >= {}) or {series} @ {begin}", begin + 60);
    format!("sum by ({by}) (({series} - ({earlier})) >= 0 or {series})")
}

/// Returns the share of some codes for each Service.
fn share(codes: &str, begin: i64) -> String {
    let [some, all] = [codes, ""].map(|codes| increase("service", REQUESTS, codes, begin));
    format!("({some} or 0 * {all}) / {all}")
}

pub(super) fn query(preset: Preset, run: &Run, begin: i64) -> String {
    match preset {
        Preset::TraefikErrorRate => format!("max({})", share(SERVER_ERRORS, begin)),
        Preset::TraefikClientErrorRise => client_error_rise(run, begin),
        _ => latency(begin),
    }
}

/// Returns a query of the number of requests since `begin`.
pub(super) fn requests(begin: i64) -> String {
    let series = series(REQUESTS, "${services}", "");
    format!("sum(({series} - {series} @ {begin}) >= 0 or {series})")
}

/// Traefik's buckets are wide, and a quantile is placed near the end of its bucket. So the value is at most what the requests of
/// that bucket and above can have taken on average: the sum of all durations, divided by their number.
fn latency(begin: i64) -> String {
    let [buckets, sum] = [("le", "bucket"), ("", "sum")]
        .map(|(by, it)| increase(by, &format!("request_duration_seconds_{it}"), "", begin));
    let faster = format!("max({buckets} < 0.99 * scalar(max({buckets}))) or vector(0)");
    format!("clamp_max(histogram_quantile(0.99, {buckets}), scalar({sum} / (max({buckets}) - ({faster}))))")
}

/// Compares each path with what the previous vector answered there in the half hour before `begin`.
fn client_error_rise(run: &Run, begin: i64) -> String {
    let by_path = |shares: String, services: &mut dyn Iterator<Item = &String>| {
        let labelled = services.enumerate().fold(shares, |query, (path, service)| {
            format!(r#"label_replace({query}, "path", "{path}", "service", "{}")"#, label(service))
        });
        format!("max by (path) ({labelled})")
    };
    let new = by_path(share(CLIENT_ERRORS, begin), &mut run.services.iter().flatten());
    let [errors, all] = [CLIENT_ERRORS, ""].map(|codes| {
        format!("sum by (service) (increase({}[30m] @ {begin}))", series(REQUESTS, &run.previous.join("|"), codes))
    });
    let old = by_path(format!("({errors} / {all}) >= 0"), &mut run.previous.iter());
    let zero = |path| format!(r#"label_replace(vector(0), "path", "{path}", "", "")"#);
    let baselines: Vec<_> = [old].into_iter().chain((0..run.previous.len()).map(zero)).collect();
    format!("max({new} - ({}))", baselines.join(" or "))
}

/// Returns why the limits of `check` can never tell a bad vector from a good one.
pub(super) fn mistake(check: &PrometheusCheck, min: Option<f64>, max: Option<f64>) -> Option<String> {
    let Some(preset) = check.preset else {
        let is_set = check.min_requests.is_some() || check.top_bucket.is_some();
        return is_set.then(|| "has a query, so minRequests and topBucket have no effect; remove them".into());
    };
    let top = check.top_bucket.map_or(TOP_BUCKET, |it| it.as_signed_duration().as_secs_f64());
    match max {
        Some(_) if min.is_some_and(|min| min > 0.0) => Some("has a min, but lower values of a preset are better; remove it".into()),
        None => Some("can never fail, because lower values of a preset are better; give it a max and no min".into()),
        Some(max) if max < 0.0 => Some("can never pass; its max is below 0".into()),
        Some(max) if preset == Preset::TraefikLatencyP99 => (max >= top).then(|| {
            format!("can never fail, because Traefik measures up to {top} seconds; write a lower max in seconds, or set topBucket")
        }),
        Some(max) => (max >= 1.0).then(|| "can never fail, because a share is at most 1; write 0.01 for one percent".into()),
    }
}

#[cfg(test)]
mod tests;
