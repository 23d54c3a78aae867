//! Values that adapt the chart to the conventions of a cluster, given in a file as users write them.

use serde_json::{Value, json};

use crate::chart::cluster::{Shell, has};

/// Renders every kind of object of the chart with `values`. Returns all objects and the pod, or `None` without Helm.
fn render(values: &str) -> Option<(Vec<Value>, Value)> {
    has(&["helm"]).then(|| {
        let all = "--values deploy/chart/ci/manifests-values.yaml --set crds.install=true";
        let rendered = Shell::new().run(&format!("helm template deploy/chart {all} --values - <<< '{values}'"));
        let documents = rendered.split("\n---\n").map(|text| serde_saphyr::from_str(text).unwrap());
        let objects: Vec<Value> = documents.collect();
        let pod = objects.iter().find(|it| it["kind"] == "Deployment").unwrap()["spec"]["template"].clone();
        (objects, pod)
    })
}

#[test]
fn labels_are_on_objects_and_pods_and_in_no_selector() {
    let values = "{commonLabels: {owner: platform, budget: 4711815}, podLabels: {cost-centre: bakery},
        monitoring: {labels: {budget: shared}}}";
    let Some((objects, pod)) = render(values) else { return };
    for object in &objects {
        let (kind, labels) = (object["kind"].as_str().unwrap(), &object["metadata"]["labels"]);
        let is_monitoring = ["PodMonitor", "PrometheusRule", "ConfigMap"].contains(&kind);
        assert_eq!(labels["owner"], "platform", "{kind}");
        assert_eq!(labels["budget"], if is_monitoring { "shared" } else { "4711815" }, "{kind}");
        let count = |label| object.to_string().matches(label).count();
        let in_pod = usize::from(kind == "Deployment");
        assert_eq!((count(r#""owner":"platform""#), count("cost-centre")), (1 + in_pod, in_pod), "{kind}");
    }
    let labels = &pod["metadata"]["labels"];
    assert_eq!([&labels["owner"], &labels["cost-centre"]], ["platform", "bakery"]);
}

#[test]
fn a_tag_of_digits_stays_as_written() {
    let Some((_, pod)) = render("image: {tag: 4711815}") else { return };
    assert_eq!(pod["spec"]["containers"][0]["image"], "registry.example/konfidence:4711815");
}

#[test]
fn extra_variables_and_volumes_reach_the_container() {
    let values = "{
        extraEnv: [{name: LIMIT, value: 2000000}, {name: ZONE, valueFrom: {configMapKeyRef: {name: site, key: zone}}}],
        extraEnvFrom: [{configMapRef: {name: proxy}}],
        extraVolumes: [{name: roots, configMap: {name: roots}}],
        extraVolumeMounts: [{name: roots, mountPath: /roots}]}";
    let Some((_, pod)) = render(values) else { return };
    let container = &pod["spec"]["containers"][0];
    let zone = json!({"name": "ZONE", "valueFrom": {"configMapKeyRef": {"name": "site", "key": "zone"}}});
    assert_eq!(container["env"].as_array().unwrap()[3..], [json!({"name": "LIMIT", "value": "2000000"}), zone]);
    assert_eq!(container["envFrom"], json!([{"configMapRef": {"name": "proxy"}}]));
    assert_eq!(container["volumeMounts"], json!([{"name": "roots", "mountPath": "/roots"}]));
    assert_eq!(pod["spec"]["volumes"], json!([{"name": "roots", "configMap": {"name": "roots"}}]));
}

#[test]
fn the_api_may_patch_a_stage_only_with_the_domain_policy() {
    if !has(&["helm"]) {
        return;
    }
    for has_policy in [false, true] {
        let api = "api.enabled=true,api.behindProxy=true,api.publicUrl=https://konfidence.example";
        let render = format!("helm template deploy/chart --set {api},domains.policy.enabled={has_policy}");
        let rendered =
            Shell::new().run(&format!("{render} --kube-version 1.36.0 --show-only templates/api-roles.yaml"));
        let objects: Vec<Value> = serde_saphyr::from_multiple(&rendered).unwrap();
        let rules = objects.iter().filter_map(|it| it["rules"].as_array()).flatten();
        let mut of_stages = rules.filter(|rule| rule["resources"].as_array().unwrap().contains(&json!("stages")));
        assert_eq!(of_stages.any(|rule| rule["verbs"].to_string().contains("patch")), has_policy);
    }
}
