//! The presets under the real `promtool`, with metrics that are scraped every 15 seconds.

use std::io::Write;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::Preset::*;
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
    all.iter()
        .map(|(service, code, each)| counter("requests_total", service, &format!(r#"code="{code}""#), *each))
        .collect()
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
#[ignore = "it needs promtool, so `cargo xtask test` runs it"]
fn g65_the_presets_measure_what_they_say() {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
    let run = Run {
        namespace: "shop".into(),
        owner: ("shop".into(), OwnerReference::default()),
        services: Some(vec!["new".into()]),
        previous: vec!["old".into()],
        stage: "dev".into(),
        destinations: vec!["0/backend/1".into(), "1".into()],
        ..Run::default()
    };
    let of = |preset| Queries::of(preset, &run, BEGIN).unwrap().value();
    let growing = |series: String, each: f64| json!({"series": series, "values": format!("0+{each}x128")});
    let istio = |all: &[(&str, &str, u16, f64)]| -> Vec<Value> {
        let labels = |(reporter, service, code, _): &(&str, &str, u16, f64)| {
            format!(
                r#"reporter="{reporter}",destination_service_namespace="shop",destination_service_name="{service}",response_code="{code}""#
            )
        };
        all.iter().map(|it| growing(format!("istio_requests_total{{{}}}", labels(it)), it.3)).collect()
    };
    let envoy = |name: &str, rule: &str, label: &str, each: f64| {
        growing(
            format!(
                r#"envoy_cluster_upstream_rq_{name}{{envoy_cluster_name="httproute/shop/konfidence-stage-dev/rule/{rule}",{label}}}"#
            ),
            each,
        )
    };
    let classes = [("0/backend/1", 2, 8.0), ("0/backend/1", 5, 2.0), ("0/backend/0", 5, 9.0), ("10", 5, 9.0)]
        .map(|(rule, class, each)| envoy("xx", rule, &format!(r#"envoy_response_code_class="{class}""#), each));
    let times = [
        ("bucket", r#"le="250""#, 0.0),
        ("bucket", r#"le="500""#, 10.0),
        ("bucket", r#"le="+Inf""#, 10.0),
        ("sum", "", 3000.0),
    ]
    .map(|(part, label, each)| envoy(&format!("time_{part}"), "1/backend/0", label, each));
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
        (
            of(IstioErrorRate),
            istio(&[
                ("source", "new", 200, 6.0),
                ("source", "new", 503, 3.0),
                ("source", "new", 0, 1.0),
                ("destination", "new", 200, 6.0),
                ("source", "old", 500, 9.0),
            ]),
            0.4,
        ),
        (
            of(IstioClientErrorRise),
            istio(&[
                ("source", "new", 200, 5.0),
                ("source", "new", 404, 5.0),
                ("source", "old", 200, 9.0),
                ("source", "old", 404, 1.0),
            ]),
            0.4,
        ),
        (of(EnvoyErrorRate), classes.to_vec(), 0.2),
        (of(EnvoyLatencyP99), times.to_vec(), 0.3),
        (
            Queries::of(TraefikErrorRate, &run, BEGIN).unwrap().requests(),
            responses(&[("new", 200, 2.0), ("old", 200, 9.0)]),
            16.0,
        ),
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
