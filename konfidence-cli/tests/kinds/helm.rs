//! The real `helm install --wait`, which judges objects with the same library as Flux.

use konfidence_types::catalogue;
use serde_json::Value;

use crate::kinds::health::judge;
use crate::pipeline::world::World;
use crate::support::{Ended, run};

/// Splits an object of the form `KIND NAMESPACE/NAME MEMBERS-OF-THE-SPEC`.
fn parts(object: &str) -> (&str, &str, &str, &str) {
    let [kind, key, spec] = object.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{object}") };
    let (namespace, name) = key.split_once('/').unwrap();
    (kind, namespace, name, spec)
}

fn manifests(world: &World, objects: &[&str]) -> String {
    let document = |object: &&str| {
        let (kind, namespace, name, spec) = parts(object);
        let version = &catalogue::ours().find(|it| it.resource.kind == kind).unwrap().resource.api_version;
        let mode = if kind == "VectorTemplate" { ", annotations: {konfidence.cloud/mode: assemble}" } else { "" };
        let metadata = format!("namespace: {namespace}, name: {name}{mode}");
        format!("---\napiVersion: {version}\nkind: {kind}\nmetadata: {{{metadata}}}\nspec: {{{spec}}}\n")
    };
    objects.iter().map(document).collect::<String>().replace("$HOST", world.registry.host())
}

/// Installs a release of `objects` and of what `script` prints.
fn install(world: &World, release: &str, script: &str, objects: &[&str], options: &str) -> Ended {
    world.clients.write("objects.yaml", manifests(world, objects));
    run(&mut world.command(&format!(
        "mkdir -p {release}/templates; echo '{{apiVersion: v2, name: {release}, version: 1.0.0}}' > {release}/Chart.yaml
        ({script}; cat objects.yaml) > {release}/templates/all.yaml
        helm install {release} ./{release} --wait {options}"
    )))
}

fn get(world: &World, namespace: &str, object: &str) -> Value {
    serde_json::from_str(&world.sh(&format!("konfidence get {object} -n {namespace} -o json"))).unwrap()
}

/// The examples of routing, pipelines and upgrades. Their Stages have no vector.
pub(crate) fn a_release_waits_until_its_objects_are_ready(world: &World) {
    world.push_chart("1.0.0");
    world.sh("kubectl create namespace bakery
        kubectl apply -f $ROOT/examples/fleet-upgrade/1-platform.yaml -f $ROOT/examples/fleet-upgrade/2-ovens.yaml
        kubectl annotate resourcebindings --all -A simulated.konfidence.cloud/attempts-");
    install(world, "landscape", "true", &["Landscape bakery/eu namespace: bakery-eu"], "--timeout=2m").ok();
    assert_eq!(get(world, "bakery", "landscape/eu")["status"]["namespace"], "bakery-eu");

    world.sh("kubectl apply -f $ROOT/examples/routing/2-gateways.yaml");
    let examples = r#"for folder in promotion-pipeline/platform promotion-pipeline; do
            echo ---; kubectl kustomize $ROOT/examples/$folder | sed "s,127.0.0.1:5050,$HOST/shop,; s/Seconds: 60/Seconds: 2/" |
                sed 's/mode: Manual/&\n    approvals: {requiredApprovals: 1, allowedGroups: [head-bakers]}/'
        done; echo ---; cat $ROOT/examples/fleet-upgrade/3-plan.yaml
        awk 'BEGIN {RS="---\n"} /\nkind: (Stage|Vector)/ {printf "---\n%s", $0}' $ROOT/examples/routing/1-project.yaml"#;
    let target = "DeploymentTarget bakery-eu/own type: bakery.example/own, connection: {type: local}";
    install(world, "examples", examples, &[target], "--timeout=2m").ok();
    assert_eq!(world.get("orders/till-prod")["status"]["sequence"], 1);
    assert_eq!(get(world, "bakery", "config/dev-to-prod")["status"]["conditions"][0]["reason"], "TargetResolved");
}

/// Helm ends before its timeout only if it takes every object for ready or failed.
pub(crate) fn a_release_fails_on_what_a_user_has_to_correct(world: &World) {
    let objects = [
        "Landscape bakery/taken namespace: shop",
        "VectorPromotionConfig bakery/to source: {kind: Stage, landscape: eu, name: a}, target: {kind: Stage, landscape: eu, name: b}, requireApproval: false",
        "VectorPromotionConfig bakery/fro source: {kind: Stage, landscape: eu, name: b}, target: {kind: Stage, landscape: eu, name: a}, requireApproval: false",
        "DeploymentTarget bakery-eu/twin type: bakery.example/own, connection: {type: local}",
        "Product shop/stale source: {url: 'oci://$HOST/stale', version: '^1'}",
        "Order shop/stale productRef: {name: stale}, environmentRef: {name: dev}",
        "Order shop/stray productRef: {name: stale}, environmentRef: {name: dev}, promotion: {after: [{order: till-dev}]}",
        "Cluster shop/us connection: Kubeconfig, kubeconfig: {secretRef: {name: empty}}",
        "Registry shop/mill url: 'oci://$HOST/mill', secretRef: {name: empty}",
    ];
    // Nothing makes Helm wait for the first status of these two kinds, so they get it beforehand.
    let unawaited = [
        "Stage shop/stray vector: 'registry.example/bakery//menu:1'",
        "VectorTemplate bakery/twice uploadTarget: '$HOST/twice', components: [{name: '$HOST/a:1'}, {name: '$HOST/a:2'}]",
    ];
    world.clients.write("unawaited.yaml", manifests(world, &unawaited));
    world.sh("kubectl create secret generic empty; kubectl apply --server-side -f unawaited.yaml
        kubectl wait --for=condition=Stalled -f unawaited.yaml --timeout=2m");
    let all = [&unawaited[..], &objects].concat();
    let ended = install(world, "mistakes", "true", &all, "--timeout=2m --take-ownership");
    assert!(!ended.stderr.contains("deadline"), "{}", ended.stderr);
    for object in all {
        assert_judged(world, &ended, object, ". status: Failed", "Degraded");
    }
    let graph = world.sh("konfidence pipeline graph product/stale");
    assert!(graph.contains("\nstray: nothing is rendered: "), "{graph}");
    let product = world.sh("konfidence explain product/stale");
    assert!(product.contains("name one version") && product.contains("Order shop/stale"), "{product}");
}

pub(crate) fn a_release_keeps_waiting_for_what_is_missing(world: &World) {
    let objects = [
        "VectorPromotionConfig bakery/lost source: {kind: VectorTemplate, name: menu}, target: {kind: Stage, landscape: eu, name: lost}",
        "Product shop/unpushed source: {url: 'oci://$HOST/unpushed', version: '1'}",
        "Order shop/lost productRef: {name: lost}, environmentRef: {name: dev}",
        "Cluster shop/lost connection: Kubeconfig, kubeconfig: {secretRef: {name: lost}}",
    ];
    let ended = install(world, "early", "true", &objects, "--timeout=5s");
    assert!(ended.stderr.contains("deadline") && !ended.stderr.contains("status: Failed"), "{}", ended.stderr);
    for object in objects {
        assert_judged(world, &ended, object, "", "Progressing");
    }
}

/// Asserts that Helm names the object as not ready, followed by `verdict`, and that Argo CD would show `health`.
fn assert_judged(world: &World, helm: &Ended, object: &str, verdict: &str, health: &str) {
    let (kind, namespace, name, _) = parts(object);
    assert!(
        helm.stderr.contains(&format!("{kind}/{namespace}/{name} not ready{verdict}")),
        "{object}: {}",
        helm.stderr
    );
    let judged = judge(&get(world, namespace, &format!("{kind}/{name}")));
    assert!(judged.starts_with(health), "{object}: {judged}");
}
