//! The presets under the real `promtool`, with the metrics of Traefik scraped every 15 seconds.

use std::io::Write;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::Preset::{TraefikClientErrorRise, TraefikErrorRate, TraefikLatencyP99};
use super::*;

/// The step begins after half an hour, and is judged two minutes later.
const BEGIN: i64 = 1800;

/// Returns a counter of a Service that grows by `each` with every scrape. The candidate `new` has none before the step.
fn counter(name: &str, service: &str, labels: &str, each: f64) -> Value {
    let values = if service == "new" { format!("_x120 0+{each}x8") } else { format!("0+{each}x128") };
    let series = format!(r#"traefik_service_{name}{{service="shop-{service}-http-80@kubernetesgateway",{labels}}}"#);
    json!({"series": series, "values": values})
}

fn responses(all: &[(&str, u16, f64)]) -> Vec<Value> {
    all.iter().map(|(service, code, each)| counter(REQUESTS, service, &format!(r#"code="{code}""#), *each)).collect()
}

/// Returns the default buckets for requests that take these seconds, in these numbers.
fn durations(all: &[(f64, f64)]) -> Vec<Value> {
    let bucket = |bound: &str| {
        let number = all.iter().filter(|it| it.0 <= bound.parse().unwrap()).fold(0.0, |sum, it| sum + it.1);
        counter("request_duration_seconds_bucket", "new", &format!(r#"le="{bound}""#), number)
    };
    let sum = counter("request_duration_seconds_sum", "new", "", all.iter().map(|it| it.0 * it.1).sum());
    ["0.1", "0.3", "1.2", "5", "+Inf"].map(bucket).into_iter().chain([sum]).collect()
}

#[test]
fn g65_the_presets_measure_what_they_say() {
    let run = Run {
        namespace: "shop".into(),
        services: Some(vec!["new".into()]),
        previous: vec!["old".into()],
        ..Run::default()
    };
    let of = |preset| query(preset, &run, BEGIN);
    let cases = [
        (of(TraefikErrorRate), responses(&[("new", 200, 7.0), ("new", 499, 3.0), ("old", 500, 9.0)]), 0.3),
        (of(TraefikErrorRate), responses(&[("new", 404, 10.0)]), 0.0),
        (of(TraefikClientErrorRise), responses(&[("new", 404, 10.0), ("old", 200, 10.0)]), 1.0),
        (
            of(TraefikClientErrorRise),
            responses(&[("new", 200, 7.0), ("new", 404, 3.0), ("old", 200, 8.0), ("old", 401, 2.0)]),
            0.1,
        ),
        (of(TraefikLatencyP99), durations(&[(0.35, 100.0)]), 0.35),
        (of(TraefikLatencyP99), durations(&[(0.01, 90.0), (4.0, 10.0)]), 4.09),
        (requests(BEGIN), responses(&[("new", 200, 2.0), ("old", 200, 9.0)]), 16.0),
    ];
    let tests = cases.map(|(query, series, value)| {
        let expr = format!("round({}, 0.01)", run.fill(&query));
        let expected = json!({"expr": expr, "eval_time": "32m", "exp_samples": [{"labels": "{}", "value": value}]});
        json!({"interval": "15s", "input_series": series, "promql_expr_test": [expected]})
    });
    let mut promtool =
        match Command::new("promtool").args(["test", "rules", "/dev/stdin"]).stdin(Stdio::piped()).spawn() {
            Err(_) if std::env::var_os("CI").is_none() => return eprintln!("SKIPPED: the presets need promtool"),
            spawned => spawned.unwrap(),
        };
    promtool.stdin.take().unwrap().write_all(json!({"tests": tests}).to_string().as_bytes()).unwrap();
    assert!(promtool.wait().unwrap().success());
}
