//! `konfidence detach`, and the plain tools after it.

use std::thread;
use std::time::Duration;

use super::sample::{Requests, Sample, request_at};
use super::side_by_side::{PORT, ROUTE, SPLIT, equip, routed, set_up};
use crate::shell::{attempt, run, until};

/// A route for files that have none, so that it is the only way in.
const ONLY_ROUTE: &str = "sed -i 's|^  dev:.*|  dev:\\n    route: {gateway: edge/public, hosts: [HOST], paths: {/: web}}|' \
    $top/konfidence.yaml\n";

/// D105, D106
#[test]
#[ignore = "runs on a node"]
fn a_stage_goes_back_to_helm_or_kubectl_without_a_failed_request() {
    equip();
    let chart = Sample::chart("dates");
    let overlays = Sample::overlays("kiwis");
    thread::scope(|scope| {
        scope.spawn(|| {
            detach(&chart, &[SPLIT, ROUTE].concat(), &routed(&chart));
            detach(&Sample::overlays("olives"), "", "");
        });
        detach(&overlays, &[SPLIT, &ONLY_ROUTE.replace("HOST", "kiwis.example")].concat(), "");
        detach(&Sample::chart("melons"), "", "");
    });
}

/// Releases version 2 with the `settings` of konfidence.yaml and the `edit` of its files, detaches it, and applies version 3.
fn detach(sample: &Sample, settings: &str, edit: &str) {
    let name = sample.name;
    set_up(sample);
    sample.query("insert into orders values ('bread')");
    let checkout = sample.checkout(2, &[settings, edit].concat());
    run(&format!(
        "{checkout}konfidence init --setup-only --ca-file $REGISTRY_CA; kubectl apply -f setup.yaml; konfidence push --wait"
    ));
    let mut clients = vec![Requests::start(sample)];
    if !settings.is_empty() {
        until(&format!("curl -sf -H 'Host: {name}.example' node:{PORT}"), "web 2");
        until(&sample.kubectl("get deployment/web httproute/own --ignore-not-found | wc -l"), "0");
        let ask = move || request_at(("node", PORT), &format!("{name}.example"));
        clients.push(Requests::of(1, Duration::from_millis(200), ask));
    }

    let command = format!("konfidence detach stage/dev -n {name} --ca-file $REGISTRY_CA");
    let suspended = sample.kubectl("get helmreleases,kustomizations -o 'jsonpath={..spec.suspend}'");
    let before = run(&suspended);
    run(&sample.kubectl("create role reader --verb get,list --resource '*.*'"));
    run(&sample.kubectl("create rolebinding reader --role reader --user reader"));
    let refusal = attempt(&format!("{command} -n {name}-dev --as reader")).unwrap_err();
    assert!(refusal.contains("delete stages") && run(&suspended) == before, "{refusal}");
    // The first run is interrupted, side by side before the copies have been drained.
    let printed = run(&format!("{command} --timeout 2s 2>&1 || {command}"));
    assert_eq!(printed.contains("the only way in"), !settings.is_empty() && edit.is_empty(), "{printed}");
    let left = sample.kubectl("get stages,helmreleases,kustomizations,ocirepositories -o name");
    let marked =
        sample.kubectl("get all,configmaps,pvc -o name -l 'konfidence.cloud/copy,konfidence.cloud/copy!=in-place'");
    assert_eq!(run(&format!("{left}; {marked}")), "");
    assert!(
        !run(&sample.kubectl("get services,statefulsets,pvc -o yaml --show-managed-fields")).contains("konfidence")
    );

    let apply = if sample.is_chart {
        // A rollback to the last revision of Flux must not bring the selectors of a copy back.
        format!(
            "helm upgrade {name} ./app -n {name}-dev --wait; helm rollback {name} -n {name}-dev --wait; helm upgrade {name} ./app -n {name}-dev --wait"
        )
    } else {
        [sample.kubectl("delete job db-migrate"), sample.kubectl("apply -k app/overlays/dev")].join("\n")
    };
    run(&format!("{}{apply}", sample.checkout(3, edit)));
    sample.until_it_serves(3);
    for requests in clients {
        assert_eq!(requests.finish(), [""; 0], "{name}");
    }
    assert_eq!(sample.query("select item from orders"), "bread");
    run(&format!("kubectl delete namespace {name} {name}-dev {name}-prod --wait=false"));
}
