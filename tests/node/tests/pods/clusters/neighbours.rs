//! Two stages in a namespace `apps`: one on the hub, and one behind an agent. The hub has no kubelet, so only the second has pods.

use std::time::Duration;

use super::guide::{commands, start_hub};
use crate::applications::sample::{Requests, request};
use crate::neighbours::script;
use crate::shell;

/// D201, D206
#[test]
#[ignore = "runs on a node"]
fn a_stage_in_apps_rolls_back_without_the_hub() {
    let mut hub = start_hub();
    let team = |commands: &str| script("shop", "apps", commands);
    shell::run(&team(
        "kubectl create namespace apps; login; files 'calls: \"\"'; plainly --wait
        helm install blog ./app --namespace apps --wait",
    ));
    let address = shell::run("kubectl -n apps get service shop -o jsonpath={.spec.clusterIP}");
    shell::until(&format!("curl -sf {address}"), "shop 1");
    let requests = Requests::of(1, Duration::from_millis(300), move || request(&address));

    let set_up =
        "kubectl create namespace apps; init --stages eu,dev --cluster eu=eu --namespace eu=apps --namespace dev=apps
        konfidence setup";
    hub.run(&team(&[set_up, &commands("3."), &commands("4.")].join("\n")));
    let targets =
        hub.run("kubectl get deploymenttargets -A -o 'jsonpath={..metadata.namespace} {..applicationNamespace}'");
    assert_eq!(targets, "shop-dev shop-eu apps apps");

    // Without Flux on the hub, `push` would refuse the stage there.
    let publish = |version: u32| {
        hub.run(&team(&format!(
            "files 'version: {version}' 'calls: \"\"'; konfidence push --no-publish --version {version}; kf publish application {version}"
        )));
    };
    publish(1);
    let stop = hub.until("konfidence explain stage/eu -n shop-eu", "--accept");
    assert!(stop.contains("of the Helm release shop: Deployment shop, Service shop;"), "{stop}");
    hub.run(&team(r#"accept eu "$(konfidence explain stage/eu -n shop-eu)""#));
    publish(2);
    hub.until("kubectl --context eu -n shop-eu get anchor stage.eu -o jsonpath={.spec.active.vector}", "vector:2");

    let rollback = hub.script(
        "kill -KILL $(cat hub.pid); konfidence --context eu rollback stage/eu -n shop-eu --reason 'it burns' --wait
        kubectl --context eu get --raw /api/v1/namespaces/apps/services/shop:80/proxy/",
    );
    hub.server.while_stopped(|_| assert!(shell::run(&rollback).contains("shop 1"))).unwrap();
    assert_eq!(requests.finish(), [""; 0]);
    assert_eq!(shell::run("kubectl -n apps get deployment blog -o jsonpath={.metadata.generation}"), "1");
}
