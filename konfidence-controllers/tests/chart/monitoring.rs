//! Alerts and dashboard.

use std::fs;

use serde_json::{Value, json};

use crate::chart::cluster::{Shell, has};

/// Returns the groups of alerts, and one that records the query of each panel, with `domains` besides the default ones.
fn groups(domains: &[&str]) -> Vec<Value> {
    let enabled: Vec<_> = domains.iter().map(|name| format!("domains.{name}.enabled=true")).collect();
    let text = Shell::new().run(&format!(
        "helm -n konfidence-system template konfidence deploy/chart --show-only templates/monitoring.yaml \
            --set monitoring.alerts=true,monitoring.dashboard=true,{}",
        enabled.join(",")
    ));
    let documents: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
    let of = |kind| documents.iter().find(|it| it["kind"] == kind).unwrap();
    let dashboard = of("ConfigMap")["data"]["konfidence-system.konfidence.json"].as_str().unwrap();
    let dashboard: Value = serde_json::from_str(dashboard).unwrap();
    let record =
        |panel: &Value| json!({"record": format!("panel{}", panel["id"]), "expr": panel["targets"][0]["expr"]});
    let panels: Vec<_> = dashboard["panels"].as_array().unwrap().iter().map(record).collect();
    let mut groups = of("PrometheusRule")["spec"]["groups"].as_array().unwrap().clone();
    groups.push(json!({"name": "panels", "rules": panels}));
    groups
}

/// Asserts that `exported` has every metric, label and label value that a query names, with `domain` turned on.
pub(crate) fn assert_queries_match(domain: &str, exported: &str) {
    // The chart refuses the deployer without delivery.
    let domains = if domain == "deployer" { vec!["delivery", domain] } else { vec![domain] };
    assert_exported(&queries(&domains), exported);
}

/// As [`assert_queries_match`], for the queries of `domain` alone.
pub(crate) fn assert_own_queries_match(domain: &str, exported: &str) {
    let (mut own, others) = (queries(&[domain]), queries(&["promotion"]));
    own.retain(|query| !others.contains(query));
    assert!(!own.is_empty());
    assert_exported(&own, exported);
}

fn queries(domains: &[&str]) -> Vec<String> {
    let rules = groups(domains).into_iter().flat_map(|group| group["rules"].as_array().unwrap().clone());
    rules.map(|rule| rule["expr"].as_str().unwrap().to_owned()).collect()
}

fn assert_exported(queries: &[String], exported: &str) {
    for query in queries {
        let grouping =
            query.split("by (").skip(1).flat_map(|rest| rest.split_once(')').unwrap().0.split([',', ' ', '_']));
        assert!(query.contains("konfidence_"), "{query}");
        for selector in query.split("konfidence_").skip(1) {
            let (name, rest) = selector.split_once(r#"{namespace="konfidence-system""#).unwrap();
            let name = format!("konfidence_{name}");
            let series: String =
                exported.lines().filter(|line| line.split(['{', ' ']).next() == Some(&*name)).collect();
            assert!(!series.is_empty(), "{query}: no such metric");
            let matchers = rest.split_once('}').unwrap().0.split(|it: char| !it.is_alphabetic());
            let words: Vec<_> = series.split(|it: char| !it.is_alphabetic()).collect();
            for word in matchers.chain(grouping.clone()) {
                assert!(words.contains(&word), "{query}: no {word} in {series}");
            }
        }
    }
}

/// Each alert, and a series (one value a minute) that makes it fire beside a leader.
const CAUSES: [(&str, &str, &str, &str); 33] = [
    ("AgentSilent", "cluster_last_contact_timestamp_seconds", r#"cluster="eu""#, "60x20"),
    ("AgentTokenExpiring", "cluster_token_expiry_timestamp_seconds", r#"cluster="eu""#, "86400x20"),
    ("Down", "leader", r#"domain="promotion""#, "_"),
    ("NoLeader", "leader", r#"domain="upgrade""#, "1x5"),
    ("LeaseFlapping", "leader", r#"domain="upgrade""#, "1 0 1 0 1 0 1 0 1x20"),
    ("WatchFailing", "check_failing", r#"probe="readyz",check="promotion/watch/Stage""#, "1x20"),
    ("NotReady", "check_failing", r#"probe="readyz",check="promotion/crds""#, "1x20"),
    ("QueueStalled", "reconciles_total", r#"domain="promotion",outcome="unavailable""#, "0+1x20"),
    ("QueueHung", "check_failing", r#"probe="healthz",check="promotion/queue""#, "0x5 1 0x15"),
    ("PromotionBlocked", "promotions", r#"state="Blocked""#, "1x20"),
    ("PromotionStalled", "promotions", r#"state="InProgress""#, "1x20"),
    ("PromotionFailed", "promotion_transitions_total", r#"reason="PromotionTimedOut""#, "0x10 1x10"),
    ("StageNotServing", "stages", r#"serving_reason="RouteRejected""#, "1x20"),
    ("ReturnFailed", "stage_returns", r#"reason="ReturnFailed""#, "1x20"),
    ("ActivationFailed", "activations_total", r#"result="failed""#, "0x10 1x10"),
    ("DeploymentBlocked", "vector_deployments", r#"reason="InvalidTemplate""#, "1x20"),
    ("RollbackWaiting", "git_returns_waiting", "", "1x20"),
    ("GitRepositoryFailing", "git_stages_failing", r#"repository="git.example/deploy",cause="AccessRefused""#, "50x20"),
    ("GitReleaseFailed", "git_releases_failed_total", "", "0x10 1x10"),
    ("GitTokenExpiring", "git_stages_token_expiring", r#"repository="git.example/deploy""#, "3x20"),
    ("ClusterGrantExpiring", "git_stages_grant_expiring", r#"cluster="dev""#, "3x20"),
    ("GateOverridden", "gate_overrides_total", "", "0x10 1x10"),
    ("VerificationFailed", "verifications_failed_total", "", "0x10 1x10"),
    ("PolicyNotReady", "stage_policies", r#"reason="Invalid""#, "1x20"),
    ("NotificationsFailing", "notifications_failed_total", "", "0+1x20"),
    ("TemplateNotReady", "templates", r#"reason="TagNotFound""#, "1x20"),
    ("PipelineBlocked", "pipeline_stages_waiting", r#"gate="upstream",reason="SignatureInvalid""#, "1x20"),
    ("PipelineUnrecorded", "pipeline_stages_unrecorded", "", "1x20"),
    ("PipelineStarved", "pipeline_stages_starved", "", "1x20"),
    ("PipelineDegraded", "pipeline_degradations_total", "", "0x10 1x10"),
    ("PipelineRenderFailed", "pipeline_renders_total", r#"result="failed""#, "0x10 1x10"),
    ("UpgradeBlocked", "upgrade_runs_waiting", r#"reason="StartRefused""#, "1x20"),
    ("UpgradeFailed", "upgrade_run_duration_seconds_count", r#"reason="HealthCheckFailed""#, "0x10 1x10"),
];

#[test]
fn each_alert_fires_for_its_cause_and_no_other() {
    if !has(&["helm", "promtool"]) {
        return;
    }
    let series = |name, labels, values| json!({"series": format!(r#"konfidence_{name}{{namespace="konfidence-system",{labels}}}"#), "values": values});
    let tests = CAUSES.map(|(alert, name, labels, values)| {
        let leader = series("leader", r#"domain="landscape""#, if alert == "Down" { "_" } else { "1x20" });
        json!({"interval": "1m", "input_series": [leader, series(name, labels, values)], "promql_expr_test": [{
            "expr": r#"count by (alertname) (ALERTS{alertstate="firing"})"#, "eval_time": "20m",
            "exp_samples": [{"labels": format!(r#"{{alertname="Konfidence{alert}"}}"#), "value": 1}],
        }]})
    });
    let domains = ["assembly", "cluster", "delivery", "deployer", "git", "notification", "pipeline", "upgrade"];
    let (shell, rules) = (Shell::new(), json!({"groups": groups(&domains)}).to_string());
    assert_eq!(rules.matches(r#""alert":"#).count(), CAUSES.len());
    fs::write(shell.0.path().join("rules"), rules).unwrap();
    fs::write(shell.0.path().join("tests"), json!({"rule_files": ["rules"], "tests": tests.as_slice()}).to_string())
        .unwrap();
    shell.run("promtool check rules $T/rules; promtool test rules $T/tests");
}
