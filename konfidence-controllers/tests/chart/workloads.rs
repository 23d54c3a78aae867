//! What only a kubelet, a network plugin or Prometheus would notice: selectors and ports that miss the pods.

use clap::{Args, Command, FromArgMatches};
use konfidence_controllers::arguments::Arguments;
use serde_json::Value;

use crate::chart::cluster::{Shell, has};

#[test]
fn selectors_and_ports_meet_the_pods() {
    if !has(&["helm"]) {
        return;
    }
    let defaults = Arguments::augment_args(Command::new("controllers")).get_matches_from(["controllers"]);
    let listens = Arguments::from_arg_matches(&defaults).unwrap().listen.port();
    for (layout, deployments) in [("combined", 1), ("separate", 2)] {
        let render = format!("helm template konfidence deploy/chart --set layout={layout},monitoring.podMonitor=true");
        let objects: Vec<Value> = serde_saphyr::from_multiple(&Shell::new().run(&render)).unwrap();
        let specs = |kind: &'static str| objects.iter().filter(move |it| it["kind"] == kind).map(|it| &it["spec"]);
        assert_eq!(specs("Deployment").count(), deployments);
        for pod in specs("Deployment").map(|it| &it["template"]) {
            let selecting = |kind, selector: &str| {
                let matches = |(name, value): (&String, &Value)| pod["metadata"]["labels"][name] == *value;
                let found =
                    specs(kind).filter(|it| it[selector]["matchLabels"].as_object().unwrap().iter().all(matches));
                let found: Vec<_> = found.collect();
                assert_eq!(found.len(), 1, "{layout}: {kind}");
                found[0]
            };
            selecting("PodDisruptionBudget", "selector");
            let container = &pod["spec"]["containers"][0];
            let port = &container["ports"][0];
            assert_eq!(port["containerPort"], listens);
            assert_eq!(selecting("NetworkPolicy", "podSelector")["ingress"][0]["ports"][0]["port"], listens);
            assert_eq!(selecting("PodMonitor", "selector")["podMetricsEndpoints"][0]["port"], port["name"]);
            for probe in ["livenessProbe", "readinessProbe"] {
                assert_eq!(container[probe]["httpGet"]["port"], port["name"]);
            }
        }
    }
}
