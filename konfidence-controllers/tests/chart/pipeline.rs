//! The domain `pipeline`: its switch, the rights of its controller, and those of users.

use std::fs;

use konfidence_sdk_sim::argocd;
use real_apiserver::registry::{Distribution, Options};
use serde_json::{Value, json};

use crate::chart::cluster::{Cluster, Shell, has};
use crate::chart::monitoring::assert_own_queries_match;

const RESERVED: &str = "is reserved for the Konfidence controllers";

#[test]
fn k97_k116_the_domain_is_off_or_confined_to_what_it_needs() {
    if !has(&["helm"]) {
        return;
    }
    let (shell, template) = (Shell::new(), "helm template k deploy/chart --set domains.pipeline.argocdNamespace=cd");
    assert!(!shell.run(template).contains("kokumi"));
    let on = format!("{template},domains.pipeline.enabled=true");
    shell.fails(&format!("{on},domains.landscape.enabled=false,'namespaces={{shop}}'"), "add kokumi to namespaces");

    let objects: Vec<Value> = serde_saphyr::from_multiple(&shell.run(&on)).unwrap();
    let mut grants = Vec::new();
    for role in
        objects.iter().filter(|it| it["metadata"]["name"].as_str().unwrap().starts_with("k-pipeline-controller"))
    {
        let rules = role["rules"].as_array().into_iter().flatten();
        for rule in rules.filter(|rule| rule["apiGroups"][0] != "delivery.kokumi.dev") {
            grants.push(json!([rule["resources"][0], role["metadata"]["namespace"], rule["verbs"]]).to_string());
        }
    }
    grants.sort();
    let expected = [
        r#"["applications","cd",["get","list","watch","create","patch","delete"]]"#,
        r#"["appprojects","cd",["get","list","watch"]]"#,
        r#"["secrets","kokumi",["create"]]"#,
        r#"["secrets",null,["get"]]"#,
    ];
    assert_eq!(grants, expected);
    let pod = &objects.iter().find(|it| it["kind"] == "Deployment").unwrap()["spec"]["template"]["spec"];
    assert_eq!(pod["containers"][0]["volumeMounts"], json!([{"name": pod["volumes"][0]["name"], "mountPath": "/tmp"}]));
    assert!(pod["containers"][0]["args"].to_string().contains("--argocd-namespace=cd"));
    assert!(
        objects.iter().any(|it| it["kind"] == "NetworkPolicy" && it["metadata"]["name"] == "k-controllers-registries")
    );
}

/// K91, K98, K114, K117
#[tokio::test]
async fn a_namespaced_release_deploys_and_enforces_the_rights() {
    let Some(cluster) = has(&["docker-registry"]).then(Cluster::start).flatten() else { return };
    let (shell, registry) = (&cluster.shell, Distribution::start(Options::default()).unwrap());
    let (host, folder) = (registry.host(), shell.0.path());
    let definitions: String = argocd::definitions().iter().map(|it| json!(it).to_string()).collect();
    fs::write(folder.join("argocd.json"), definitions).unwrap();
    fs::write(folder.join("project.json"), json!(argocd::default_project("argocd")).to_string()).unwrap();
    shell.run(&format!(
        "for name in kokumi argocd shop; do kubectl create namespace $name; done
        kubectl create -f $T/argocd.json
        helm package examples/promotion-pipeline/chart -d $T; helm push $T/till-1.0.0.tgz oci://{host}/charts --plain-http
        helm -n konfidence-system install konfidence deploy/chart --create-namespace --set 'namespaces={{shop,kokumi}}' \
            --set crds.install=true,domains.landscape.enabled=false,domains.promotion.enabled=false,domains.pipeline.enabled=true \
            --set extraArgs={{--helm=$(command -v helm)}},'projects.shop.namespaces={{shop}}' \
            $(for role in viewer editor approver admin; do echo --set projects.shop.roles.$role[0].kind=User,projects.shop.roles.$role[0].name=$role; done)
        kubectl create -f $T/project.json
        kubectl -n shop create secret generic eu --from-file value=<(kubectl config view --flatten)"
    ));
    let pod = cluster.pod("konfidence-system", "konfidence-controllers").await;
    cluster.await_probes(&pod).await;
    let registry = create("Registry", "in-cluster", &format!("url: \"oci://{host}\", scheme: HTTP"));
    shell.run(&format!(
        "kubectl -n kokumi {registry}; kubectl -n shop {}
        for folder in local promotion-pipeline/platform promotion-pipeline; do
            kubectl kustomize examples/$folder | sed s/127.0.0.1:5050/{host}/ | kubectl -n shop apply -f -
        done",
        create("Cluster", "eu", "connection: Kubeconfig, kubeconfig: {secretRef: {name: eu}}")
    ));
    shell.until("kubectl -n argocd get applications", "kokumi-shop-till-dev").await;
    shell.until("kubectl -n shop get clusters.delivery.kokumi.dev eu", "True").await;
    let metrics = shell.run(&pod.get("/metrics"));
    assert!(metrics.contains(r#"konfidence_pipeline_promotions_total{mode="automatic"} 1"#), "{metrics}");
    assert_own_queries_match("pipeline", &metrics);

    shell.run("kubectl apply -f konfidence-controllers/tests/chart/users.yaml");
    rights(shell).await;
    // The garbage collector and the finalizer need no right that the chart withholds.
    shell.run("kubectl -n shop delete order till-dev; kubectl -n shop wait --for=delete serving/till-dev --timeout=2m");
    assert_eq!(shell.run("kubectl -n argocd get applications"), "");
}

fn create(kind: &str, name: &str, spec: &str) -> String {
    let head = format!("apiVersion: delivery.kokumi.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}");
    format!("create -f - <<< '{head}\nspec: {{{spec}}}'")
}

async fn rights(shell: &Shell) {
    let digest = format!("sha256:{}", "0".repeat(64));
    let vote = |voter: &str, group: &str| {
        let approver =
            format!("approver: {{issuer: kubernetes, subject: {voter}, username: {voter}, groups: [{group}]}}");
        let preparation = format!("preparationRef: {{name: it, uid: it, artifactDigest: \"{digest}\"}}");
        let time = "submittedTime: \"2026-03-02T05:00:00.000000Z\"";
        create(
            "Approval",
            "vote",
            &format!("orderName: till-prod, decision: Reject, {approver}, {preparation}, {time}"),
        )
    };
    let promote = r#"patch serving till-prod --type merge -p '{"spec": {"preparationName": "it"}}'"#;
    let forge = r#"patch serving till-dev --subresource status --type merge -p '{"status": {"history": null}}'"#;
    let disown = r#"patch serving till-dev --type merge -p '{"metadata": {"ownerReferences": null}}'"#;
    let registry = |secret: &str| create("Registry", "mill", &format!("url: \"oci://127.0.0.1:1\", {secret}"));
    let cases = [
        ("viewer", "get kokumi", ""),
        ("viewer", promote, "cannot patch"),
        ("editor", promote, ""),
        ("approver", promote, ""),
        ("editor", "label environment prod a=b", "cannot patch"),
        ("admin", "label environment prod a=b", ""),
        ("writer", forge, RESERVED),
        ("editor", disown, RESERVED),
        ("writer", &create("Serving", "own", "orderName: own"), RESERVED),
        ("writer", &vote("writer", ""), "needs the permission approve on preparations"),
        ("approver", &vote("ada", ""), "your own user name, approver"),
        ("approver", &vote("approver", "bakers"), "groups of your own"),
        ("approver --as-group bakers", &vote("approver", "bakers"), ""),
        ("writer", "delete approval vote", RESERVED),
        ("writer", "label approval vote a=b", RESERVED),
        ("admin", &registry("secretRef: {name: eu}"), "needs the permission get on that Secret"),
        (
            "admin",
            &create("Cluster", "us", "connection: Kubeconfig, kubeconfig: {secretRef: {name: eu}}"),
            "get on that Secret",
        ),
        ("admin", "label clusters.delivery.kokumi.dev eu a=b", ""),
        ("writer", &registry("certSecretRef: {name: eu}"), ""),
    ];
    for (user, request, denial) in cases {
        // Roles and policies come into force some moments after they are written.
        let kubectl = format!("kubectl -n shop --as {user} {request}");
        let script = if denial.is_empty() { kubectl } else { format!("! {kubectl} --dry-run=server 2>&1") };
        shell.until(&script, denial).await;
    }
}
