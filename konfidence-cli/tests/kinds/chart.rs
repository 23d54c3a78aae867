//! What the chart renders for all domains together.

use std::fs;

use konfidence_controllers::domains;
use real_apiserver::tools;
use serde_json::{Value, json};

use crate::pipeline::world::{ROOT, text};
use crate::support::run;

fn render(template: &str, values: &[String]) -> Vec<Value> {
    let mut helm = tools::command("helm");
    helm.args(["template", "konfidence", &format!("{ROOT}/deploy/chart"), "--namespace=konfidence-system"]);
    helm.arg(format!("--show-only=templates/{template}")).args(values.iter().map(|value| format!("--set={value}")));
    serde_saphyr::from_multiple(&run(helm.env("KUBECONFIG", "/dev/null")).ok()).unwrap()
}

#[test]
fn one_dashboard_shows_every_domain_and_the_api() {
    if !tools::has(&["helm"], "the dashboard") {
        return;
    }
    // An agent is a release of its own, whose metrics are those of the domains beside it.
    let of_hub = || domains::ALL.iter().filter(|it| it.name != "agent");
    let mut values: Vec<_> = of_hub().map(|it| format!("domains.{}.enabled=true", it.name)).collect();
    values
        .push("monitoring.dashboard=true,api.enabled=true,api.behindProxy=true,api.publicUrl=https://a.example".into());
    values.push("domains.application.registry=registry.example/shop".into());
    let [map] = &render("monitoring.yaml", &values)[..] else { panic!("the dashboard is one ConfigMap") };
    let dashboard: Value = serde_json::from_str(text(&map["data"]["konfidence-system.konfidence.json"])).unwrap();
    let panels = dashboard["panels"].as_array().unwrap();

    // Landscapes, applications and git have no metrics of their own, and appear in the panels of the process and of delivery.
    for domain in of_hub().filter(|it| !["application", "git", "landscape"].contains(&it.name)) {
        let table = fs::read_to_string(format!("{ROOT}/deploy/chart/domains/{}/monitoring.yaml", domain.name)).unwrap();
        let title = serde_saphyr::from_str::<Value>(&table).unwrap()["panels"][0]["title"].take();
        assert!(panels.iter().any(|panel| panel["title"] == title), "{}", domain.name);
    }
    let metrics = fs::read_to_string(format!("{ROOT}/konfidence-api/src/metrics.rs")).unwrap();
    let names: Vec<_> = metrics.split('"').filter(|part| part.starts_with("konfidence_api_")).collect();
    assert!(!names.is_empty() && names.iter().all(|name| json!(panels).to_string().contains(name)), "{names:?}");
}

#[test]
fn a_new_stage_is_waited_for_only_where_delivery_reports_on_it() {
    if !tools::has(&["helm"], "the definitions of the chart") {
        return;
    }
    let default = |has_delivery: bool| {
        let all = render("definitions.yaml", &[format!("domains.delivery.enabled={has_delivery}")]);
        let stages = all.iter().find(|it| it["spec"]["names"]["plural"] == "stages").unwrap();
        stages["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"]["default"].clone()
    };
    assert_eq!([default(false), default(true)], [Value::Null, json!({"observedGeneration": -1})]);
}
