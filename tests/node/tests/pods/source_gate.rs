//! A vector that is bad in `dev` does not reach `prod`, with the default settings.

use crate::guide;
use crate::neighbours::script;
use crate::project::Project;
use crate::shell::{run, until};

/// R110
#[test]
#[ignore = "runs on a node"]
fn a_vector_whose_pods_never_start_is_not_written_to_prod() {
    guide::install();
    let it = Project::create("routed", 8000, "flux", "");
    run(r"kubectl create -f - <<END
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata: {namespace: routed-lab, name: prod}
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata: {namespace: routed, name: to-prod}
spec: {source: {kind: Stage, landscape: lab, name: dev}, target: {kind: Stage, landscape: lab, name: prod}}
END");

    it.release("1.0.0", r#"sed -i 's/command: .*/command: ["false"]/' web.yaml"#);
    it.until_status_says("HealthCheckFailed");
    let approved = run("konfidence approve to-prod-1 -n routed 2>&1");
    assert!(approved.contains("does not run in"), "{approved}");
    until("konfidence explain vectorpromotion/to-prod-1 -n routed -o json", "SourceNotActive");

    it.release("1.1.0", "");
    until(&request_to("dev"), "web: 1.1.0");
    run("konfidence approve to-prod-2 -n routed --wait");
    until(&request_to("prod"), "web: 1.1.0");
    let generation = run(&it.kubectl("get stage prod -o jsonpath={.metadata.generation}"));
    assert_eq!(generation, "2", "prod has had another vector than 1.1.0");
}

fn request_to(stage: &str) -> String {
    format!("curl --silent -H 'x-konfidence-stage: {stage}' $GATEWAY_URL/web")
}

/// R110
#[test]
#[ignore = "runs on a node"]
fn unfreeze_does_not_release_a_push_that_is_down_in_dev() {
    guide::install();
    let team = |commands: &str| run(&script("frozen", "frozen-dev", commands));
    let vector_of_prod = "kubectl -n frozen-prod get stage prod -o jsonpath={.spec.vector}";
    team(
        r#"files 'version: 1.0.0' 'calls: ""'; init; konfidence setup --yes --ca-file $REGISTRY_CA
        konfidence push --wait --version 1.0.0
        konfidence approve to-prod-1 -m '1.0.0 need not wait' --wait
        konfidence freeze stage/prod -m weekend"#,
    );
    // The pod of 1.1.0 is unready while it has a certain file.
    team(
        r#"files 'version: 1.1.0' 'calls: ""'
        sed -i 's|tcpSocket: {port: 8080}|exec: {command: [test, "!", -e, /tmp/down]}|' app/templates/all.yaml
        konfidence push --wait --version 1.1.0; konfidence approve to-prod-2"#,
    );
    // After the two minutes, only the freeze holds the promotion.
    let source_gate = r"--for 'jsonpath={.metadata.annotations.konfidence\.cloud/source-active}'";
    run(&format!("kubectl -n frozen wait vectorpromotion/to-prod-2 {source_gate} --timeout 5m"));

    team("k exec deployment/frozen -- touch /tmp/down");
    until("konfidence status -n frozen", "is down in dev/dev");
    team("konfidence unfreeze stage/prod");
    until("konfidence explain vectorpromotion/to-prod-2 -n frozen -o json", "VectorFailed");

    team("k exec deployment/frozen -- rm /tmp/down; k wait stage/dev --for condition=Ready --timeout 3m");
    assert_eq!(run(vector_of_prod), "registry.test/frozen/vector:1.0.0");
    // The approval still counts once 1.1.0 has run for two good minutes.
    until("kubectl get --raw /api/v1/namespaces/frozen-prod/services/frozen:80/proxy/", "frozen 1.1.0");
}
