//! The check `prometheus`: one range query over the whole run (G61).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::policy::{Outcome, Preset, PrometheusCheck};
use serde_json::Value;

use super::{Reading, Run};
use crate::clock::after;
use crate::condition::{cut, to_the_second};
use crate::outgoing::{Destination, Outgoing, Request, Response};

/// Maximum number of values of a query. Prometheus refuses more than 11,000.
const MAX_VALUES: i64 = 10_000;
/// Maximum number of values that are stored for a plot.
const MAX_POINTS: usize = 60;
/// What an infinite value is stored as, since JSON has none.
const LARGEST: f64 = 1e15;

/// The exposed Services of a vector in the metrics of Traefik, whose label has changed with version 3.7.6.
const SERVICES: &str = r#"service=~"(.*-svc-)?${namespace}-(${services})-(http-)?[0-9]+@kubernetesgateway""#;

/// Returns a query over the requests of the last minute, but none from before the Unix time `begin`.
fn preset(preset: Preset, begin: i64) -> String {
    // `rate` misses the first errors of a series, and those of a new vector are always the first.
    let increase = |label: &str, name: &str, codes: &str| {
        let series = format!("traefik_service_{name}{{{SERVICES}{codes}}}");
        let earlier = format!("({series} offset 1m and on () vector(time()) >= {}) or {series} @ {begin}", begin + 60);
        format!("sum by ({label}) (({series} - ({earlier})) >= 0 or {series})")
    };
    let [errors, all] = [r#",code=~"5..""#, ""].map(|codes| increase("service", "requests_total", codes));
    match preset {
        Preset::TraefikErrorRate => format!("max(({errors} or 0 * {all}) / {all})"),
        _ => format!("histogram_quantile(0.99, {})", increase("le", "request_duration_seconds_bucket", "")),
    }
}

/// Returns `min` and `max`, or what is wrong with them.
pub(super) fn limits(check: &PrometheusCheck) -> Result<(Option<f64>, Option<f64>), String> {
    let number = |limit: &Value| {
        let number = limit.as_f64().or_else(|| limit.as_str()?.trim().parse().ok());
        number.filter(|it| it.is_finite()).ok_or_else(|| format!("has the limit {limit}; write a number such as 0.01"))
    };
    match (check.min.as_ref().map(number).transpose()?, check.max.as_ref().map(number).transpose()?) {
        (None, None) => Err("can never fail; give it min or max".into()),
        (Some(min), Some(max)) if min > max => Err("can never pass; its min is above its max".into()),
        limits => Ok(limits),
    }
}

pub(super) fn interval(run: &Run, check: &PrometheusCheck) -> SignedDuration {
    let shortest = run.duration.saturating_add(run.timeout).as_secs() / MAX_VALUES + 1;
    SignedDuration::from_secs(check.interval.map_or(15, |it| it.as_signed_duration().as_secs()).max(shortest))
}

/// Returns the time of the first value. A preset leaves out one interval, in which requests of the step before are still scraped.
pub(super) fn start(run: &Run, check: &PrometheusCheck) -> Timestamp {
    let lead = interval(run, check).saturating_mul(if check.preset.is_some() { 2 } else { 1 });
    to_the_second(after(after(run.since, check.delay.unwrap_or_default().as_signed_duration()), lead))
}

/// Returns the verdict on the values until `now`, or why there is none.
pub(super) async fn measure(
    outgoing: &dyn Outgoing,
    run: &Run,
    check: &PrometheusCheck,
    now: Timestamp,
) -> Result<Reading, String> {
    let (start, step, (min, max)) = (start(run, check).as_second(), interval(run, check).as_secs(), limits(check)?);
    let query =
        check.query.clone().or(check.preset.filter(|_| run.services.is_some()).map(|it| preset(it, start - step)));
    let query = run.fill(&query.ok_or("a preset needs the route of a Stage; write a query")?);
    let end = now.as_second().min(start + step * MAX_VALUES);
    let mut request = Request::to(Destination::Server(check.server.clone(), "/api/v1/query_range".into()));
    request.query =
        vec![("query", query), ("start", start.to_string()), ("end", end.to_string()), ("step", step.to_string())];
    let response = outgoing.send(&request).await.map_err(|why| super::unanswered(&check.server, &why))?;
    let mut values = match series(&response, &check.server) {
        // It can never pass, so users are not left with an unwatched vector until the timeout.
        Err(why) if response.status == 400 => return Ok(Reading::new(Outcome::Failed, why)),
        values => values?,
    };

    let is_bad = |value: f64| min.is_some_and(|min| value < min) || max.is_some_and(|max| value > max);
    values.retain(|(_, value)| value.is_finite() || is_bad(*value));
    let bad: Vec<_> = values.iter().map(|(_, value)| *value).filter(|value| is_bad(*value)).collect();
    // A value that is missing is made up for by a later one, so gaps prolong the run.
    let needed = usize::try_from((run.end().as_second() - start) / step + 1).unwrap_or(1);
    let reading = match (bad.get(usize::try_from(check.failure_limit.unwrap_or(0)).unwrap_or(0)), values.last()) {
        (Some(value), _) => {
            let (side, limit) =
                max.filter(|max| value > max).map_or(("below", min.unwrap_or_default()), |max| ("above", max));
            Reading::new(Outcome::Failed, format!("the value {} is {side} {limit}", rounded(*value)))
        }
        (None, Some((time, value))) if *time > end - step && is_bad(*value) => {
            Reading::inconclusive("the last value is beyond its limits")
        }
        (None, Some((time, _))) if *time > end - step && values.len() >= needed => {
            Reading::new(Outcome::Passed, "its values are within their limits")
        }
        (None, Some((time, _))) if *time > end - step => Reading::inconclusive("it is good so far"),
        (None, _) => {
            Reading::inconclusive("the query gives NaN or no recent value; check that the vector gets requests")
        }
    };
    // Of neighbouring values a bad one is kept, so that the plot shows why a check has failed.
    let groups = values.chunks(values.len().div_ceil(MAX_POINTS).max(1));
    let points = groups.filter_map(|group| group.iter().max_by_key(|(_, value)| is_bad(*value)));
    let points = points.map(|(time, value)| (*time, rounded(*value).clamp(-LARGEST, LARGEST))).collect();
    Ok(Reading { points, min, max, ..reading })
}

/// Rounds to four significant digits.
fn rounded(value: f64) -> f64 {
    format!("{value:.3e}").parse().unwrap_or(value)
}

/// Returns the values of the only series of a response.
fn series(response: &Response, server: &str) -> Result<Vec<(i64, f64)>, String> {
    let body = response
        .body
        .as_deref()
        .ok_or_else(|| format!("server {server} answered with more than 1 MiB; aggregate the query to one series"))?;
    let answer: Value = serde_json::from_slice(body).unwrap_or_default();
    if answer["errorType"] == "bad_data" || answer["errorType"] == "execution" {
        return Err(format!(
            "the query is invalid ({}); correct it, and retry",
            cut(answer["error"].as_str().unwrap_or_default(), 200)
        ));
    }
    if response.status != 200 || answer["status"] != "success" || answer["data"]["resultType"] != "matrix" {
        return Err(format!(
            "server {server} answered {} without the result of a query; check that it is a working Prometheus",
            response.status
        ));
    }
    if answer["warnings"].get(0).is_some() {
        return Err(format!("server {server} warns that its data may be incomplete; run the query there"));
    }
    match answer["data"]["result"].as_array().map_or(&[][..], Vec::as_slice) {
        [] => Err("the query gives no series; check its labels, and that the vector gets requests".into()),
        [series] => {
            #[allow(clippy::cast_possible_truncation, reason = "the times are whole seconds")]
            let point = |pair: &Value| Some((pair[0].as_f64()? as i64, pair[1].as_str()?.parse().ok()?));
            Ok(series["values"].as_array().into_iter().flatten().filter_map(point).collect())
        }
        several => Err(format!("the query gives {} series; aggregate them with sum or max", several.len())),
    }
}
