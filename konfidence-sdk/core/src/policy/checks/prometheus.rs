//! The check `prometheus`: one range query over the whole run (G61).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::policy::{Outcome, PrometheusCheck};
use serde_json::Value;

use super::{Reading, Run, lookback, presets};
use crate::clock::after;
use crate::condition::{cut, to_the_second};
use crate::outgoing::{Destination, Outgoing, Request, Response};

/// Maximum number of values of a query. Prometheus refuses more than 11,000.
const MAX_VALUES: i64 = 10_000;
/// Maximum number of values that are stored for a plot.
const MAX_POINTS: usize = 60;
/// What an infinite value is stored as, since JSON has none.
const LARGEST: f64 = 1e15;

/// Returns `min` and `max`, or what is wrong with them.
pub(super) fn limits(check: &PrometheusCheck) -> Result<(Option<f64>, Option<f64>), String> {
    let number = |limit: &Value| {
        let number = limit.as_f64().or_else(|| limit.as_str()?.trim().parse().ok());
        number.filter(|it| it.is_finite()).ok_or_else(|| format!("has the limit {limit}; write a number such as 0.01"))
    };
    match (check.min.as_ref().map(number).transpose()?, check.max.as_ref().map(number).transpose()?) {
        (None, None) => Err("can never fail; give it min or max".into()),
        (Some(min), Some(max)) if min > max => Err("can never pass; its min is above its max".into()),
        (min, max) => presets::mistake(check, min, max).map_or(Ok((min, max)), Err),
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

/// The answer to a range query.
struct Values {
    /// Of each series, the values with their Unix times.
    series: Vec<Vec<(i64, f64)>>,
    /// Why good values prove nothing.
    doubt: Option<String>,
}

/// Why a query has no values.
enum Unmeasured {
    /// It can never pass.
    Invalid(String),
    Unanswered(String),
}

async fn query(
    outgoing: &dyn Outgoing,
    server: &str,
    query: String,
    [start, end, step]: [i64; 3],
) -> Result<Values, Unmeasured> {
    let mut request = Request::to(Destination::Server(server.into(), "/api/v1/query_range".into()));
    request.query =
        vec![("query", query), ("start", start.to_string()), ("end", end.to_string()), ("step", step.to_string())];
    let response =
        outgoing.send(&request).await.map_err(|why| Unmeasured::Unanswered(super::unanswered(server, &why)))?;
    values(&response, server).map_err(if response.status == 400 { Unmeasured::Invalid } else { Unmeasured::Unanswered })
}

fn is_beyond(value: f64, (min, max): (Option<f64>, Option<f64>)) -> bool {
    min.is_some_and(|min| value < min) || max.is_some_and(|max| value > max)
}

/// Returns by how many seconds the first value is postponed, if the query has failed before the release and still sees that.
async fn postponement(outgoing: &dyn Outgoing, run: &Run, check: &PrometheusCheck) -> Result<Option<i64>, String> {
    let (Some([committed, rolled_out]), Some(text)) = (run.release, &check.query) else { return Ok(None) };
    let (range, step) = (lookback::of(text), interval(run, check).as_secs());
    let wait = rolled_out.as_second() + range + step - start(run, check).as_second();
    if range == 0 || wait <= 0 {
        return Ok(None);
    }
    let end = committed.as_second();
    let limits = limits(check)?;
    match query(outgoing, &check.server, run.fill(text), [end - range / step * step, end, step]).await {
        Ok(before) => Ok(before.series.iter().flatten().any(|(_, value)| is_beyond(*value, limits)).then_some(wait)),
        Err(Unmeasured::Invalid(_)) => Ok(None),
        Err(Unmeasured::Unanswered(why)) => Err(why),
    }
}

/// Returns the verdict on the values until `now`, or why there is none.
pub(super) async fn measure(
    outgoing: &dyn Outgoing,
    run: &Run,
    check: &PrometheusCheck,
    now: Timestamp,
) -> Result<Reading, String> {
    let postponed_by = postponement(outgoing, run, check).await?;
    let start = after(start(run, check), SignedDuration::from_secs(postponed_by.unwrap_or(0)));
    let reading = if postponed_by.is_some() && now < start {
        Reading::inconclusive(format!(
            "the query already failed before this release, so the check begins at {start}, \
             when the query no longer sees the previous version"
        ))
    } else {
        measure_from(outgoing, run, check, start.as_second(), now).await.unwrap_or_else(Reading::without_evidence)
    };
    Ok(Reading { postponed_by, ..reading })
}

async fn measure_from(
    outgoing: &dyn Outgoing,
    run: &Run,
    check: &PrometheusCheck,
    start: i64,
    now: Timestamp,
) -> Result<Reading, String> {
    let step = interval(run, check).as_secs();
    let (begin, end) = (start - step, now.as_second().min(start + step * MAX_VALUES));
    let preset = check.preset.map(|it| presets::Queries::of(it, run, begin)).transpose()?;
    let text = check.query.clone().or_else(|| preset.as_ref().map(presets::Queries::value)).unwrap_or_default();
    let reading = match query(outgoing, &check.server, run.fill(&text), [start, end, step]).await {
        Ok(values) => judge(run, check, values, [end, step])?,
        // Users are not left with an unwatched vector until the timeout.
        Err(Unmeasured::Invalid(why)) => return Ok(Reading::new(Outcome::Failed, why)),
        Err(Unmeasured::Unanswered(why)) => return Err(why),
    };
    let Some(preset) = preset.filter(|_| reading.outcome == Outcome::Passed) else { return Ok(reading) };
    let counted = query(outgoing, &check.server, run.fill(&preset.requests()), [end, end, step]).await;
    let counted = counted.map_err(|(Unmeasured::Invalid(why) | Unmeasured::Unanswered(why))| why)?;
    let requests = counted.series.iter().flatten().map(|(_, number)| *number).fold(0.0, f64::max);
    let needed = check.min_requests.unwrap_or(presets::MIN_REQUESTS);
    if requests < f64::from(needed) {
        let message = format!("the vector has had {requests} of the {needed} requests that minRequests asks for");
        return Ok(Reading { outcome: Outcome::Inconclusive, message, ..reading });
    }
    Ok(reading)
}

/// Bad values count whatever else is wrong with the answer. Good ones count only in one complete series.
fn judge(run: &Run, check: &PrometheusCheck, answer: Values, [end, step]: [i64; 2]) -> Result<Reading, String> {
    let (min, max) = limits(check)?;
    let is_bad = |value: f64| is_beyond(value, (min, max));
    let mut values: Vec<_> =
        answer.series.into_iter().flatten().filter(|(_, it)| it.is_finite() || is_bad(*it)).collect();
    values.sort_by_key(|(time, value)| (*time, !is_bad(*value)));
    values.dedup_by_key(|(time, _)| *time);
    let mut bad = values.iter().map(|(_, value)| *value).filter(|value| is_bad(*value));
    // A value that is missing is made up for by a later one, so gaps prolong the run.
    let needed = usize::try_from((run.end().as_second() - start(run, check).as_second()) / step + 1).unwrap_or(1);
    let recent = values.last().filter(|(time, _)| *time > end - step);
    let reading = match (bad.nth(usize::try_from(check.failure_limit.unwrap_or(0)).unwrap_or(0)), answer.doubt, recent)
    {
        (Some(value), ..) => {
            let (side, limit) =
                max.filter(|max| value > *max).map_or(("below", min.unwrap_or_default()), |max| ("above", max));
            Reading::new(Outcome::Failed, format!("the value {} is {side} {limit}", rounded(value)))
        }
        (None, Some(doubt), _) => Reading::without_evidence(doubt),
        (None, None, Some((_, value))) if is_bad(*value) => {
            Reading::inconclusive("the last value is beyond its limits")
        }
        (None, None, Some(_)) if values.len() >= needed => {
            Reading::new(Outcome::Passed, "its values are within their limits")
        }
        (None, None, Some(_)) => Reading::inconclusive("it is good so far"),
        (None, None, None) => {
            Reading::without_evidence("the query gives NaN or no recent value; check that the vector gets requests")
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

fn values(response: &Response, server: &str) -> Result<Values, String> {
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
    #[allow(clippy::cast_possible_truncation, reason = "the times are whole seconds")]
    let point = |pair: &Value| Some((pair[0].as_f64()? as i64, pair[1].as_str()?.parse().ok()?));
    let points = |series: &Value| series["values"].as_array().into_iter().flatten().filter_map(point).collect();
    let series: Vec<_> = answer["data"]["result"].as_array().into_iter().flatten().map(points).collect();
    // Prometheus begins its hints on the text of a query so. Other warnings are about stores that have not answered.
    let is_hint = |warning: &Value| warning.as_str().is_some_and(|it| it.starts_with("PromQL "));
    let has_warning = !answer["warnings"].as_array().into_iter().flatten().all(is_hint);
    let doubt = match series.len() {
        // VictoriaMetrics reports such a store with `isPartial`.
        _ if has_warning || answer["isPartial"] == true => {
            Some(format!("server {server} warns that its data may be incomplete; run the query there"))
        }
        0 => Some("the query gives no series; check its labels, and that the vector gets requests".into()),
        1 => None,
        several => Some(format!("the query gives {several} series; aggregate them with sum or max")),
    };
    Ok(Values { series, doubt })
}
