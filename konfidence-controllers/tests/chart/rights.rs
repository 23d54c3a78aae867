//! Roles and admission policies, in a release that has adopted the plain manifests.

use std::fmt::Debug;
use std::time::Duration;

use konfidence_kube::store::KubeStore;
use konfidence_sdk::promotion::{Promotions, Refusal};
use konfidence_sdk::store::Key;
use kube::Api;
use kube::api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, Patch, PatchParams, PostParams};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::chart::cluster::{Cluster, TIMEOUT, documented};
use crate::chart::monitoring::assert_queries_match;

/// The cases include those of R85, A103, G9, G85 and D100.
#[tokio::test]
async fn an_adopted_installation_enforces_the_rights() {
    let Some(cluster) = Cluster::start() else { return };
    let shell = &cluster.shell;
    shell.run(
        "kubectl create namespace kratix-platform-system; kubectl create namespace mill
        kubectl apply -f deploy/crds -f deploy/manifests -f deploy/manifests/kratix
        kubectl apply -f konfidence-controllers/tests/chart/users.yaml",
    );
    let pod = cluster.pod("konfidence-system", "konfidence-controllers").await;
    cluster.await_probes(&pod).await;
    cluster.declare("bakery").await;
    shell.run(&documented("--take-ownership").replace("values.yaml", "konfidence-controllers/tests/chart/values.yaml"));
    // The number of replicas is a field that kubectl had set, and that the adoption did not change.
    shell.run("helm -n konfidence-system upgrade konfidence deploy/chart --reset-then-reuse-values --set replicas=3");
    let deployments = shell.run("kubectl -n konfidence-system get deploy -o jsonpath={..image},{..spec.replicas}");
    assert_eq!(deployments, "registry.example/konfidence:adopted,3");
    operations(&cluster).await;
    let metrics = shell.run(&pod.get("/metrics"));
    assert!(metrics.contains(r#"konfidence_leader{domain="promotion"} 1"#), "{metrics}");
    assert_queries_match("upgrade", &metrics);

    drop(pod);
    shell.run(
        "helm -n konfidence-system upgrade konfidence deploy/chart --reset-then-reuse-values --set domains.cluster.enabled=true",
    );
    requests(&cluster).await;
    // It holds promotions and a suspended config, which a user deletes only with `approve`.
    shell.run("kubectl delete namespace mill --timeout 2m");
}

#[track_caller]
fn assert_needs(right: &str, result: Result<impl Debug, Refusal>) {
    let message = result.unwrap_err().to_string();
    assert!(message.contains(&format!("needs the permission {right} on vectorpromotions")), "{message}");
}

/// Runs each operation of the SDK without its right, and then with a shipped role.
async fn operations(cluster: &Cluster) {
    let user = async |who| Promotions::over(KubeStore::direct(cluster.client(who).await));
    let (writer, editor, approver) = (user("writer").await, user("editor").await, user("approver").await);
    let config = Key::new("bakery", "dev-to-test");
    let [first, second] = [1, 2].map(|n| Key::new("bakery", format!("dev-to-test-{n}")));
    cluster.shell.until("kubectl --as approver -n bakery get vectorpromotion dev-to-test-1", "Waiting").await;

    assert_needs("reject", writer.reject(&first, "writer", "burnt").await);
    approver.reject(&first, "approver", "burnt").await.unwrap();
    assert_needs("retry", user("writer+promote").await.retry(&first, "writer").await);
    editor.retry(&first, "editor").await.unwrap();
    assert_needs("approve", writer.approve(&second, "writer").await);
    approver.approve(&second, "approver").await.unwrap();
    cluster.await_vector("bakery", "test", "menu:1").await;

    assert_needs("promote", writer.promote(&config, "menu:0", "writer").await);
    editor.promote(&config, "menu:0", "editor").await.unwrap();
    assert_needs("promote", writer.release(&config, "writer").await);
    assert_needs("approve", editor.release(&config, "editor").await);
    approver.release(&config, "approver").await.unwrap();
    editor.suspend(&config).await.unwrap();
    assert_needs("approve", editor.resume(&config).await);
    approver.resume(&config).await.unwrap();

    let (automatic, unusual) = (Key::new("bakery", "menu-to-dev"), r#"MILL\o'neil "jr""#);
    assert_needs("approve", editor.promote(&automatic, "menu:0", "editor").await);
    user(r#"MILL\o'neil "jr"+approvers"#).await.promote(&automatic, "menu:0", unusual).await.unwrap();
    cluster.await_vector("bakery", "dev", "menu:0").await;
    assert_needs("approve", editor.release(&automatic, "editor").await);
    approver.release(&automatic, "approver").await.unwrap();
    cluster.shell.run("kubectl --as owner -n bakery patch vectortemplate menu --subresource status --type merge -p {}");
}

/// Sends the requests of `rights.cases`.
async fn requests(cluster: &Cluster) {
    let cases = std::fs::read_to_string("tests/chart/rights.cases").unwrap();
    let cases = cases.replace("TOO_LONG", &"a".repeat(8192));
    let (deadline, mut terms, mut wrong) = (Instant::now() + TIMEOUT, Vec::new(), Vec::new());
    for line in cases.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(term) = line.split_once(" = ") {
            terms.push(term);
            continue;
        }
        let expanded = terms.iter().rev().fold(line.to_owned(), |line, (term, text)| line.replace(term, text));
        let (request, denial) = expanded.split_once(" => ").map_or((&*expanded, None), |(it, why)| (it, Some(why)));
        loop {
            match (send(cluster, request, denial.is_some()).await, denial) {
                (Ok(()), None) => {}
                (Err(kube::Error::Api(status)), Some(why)) if status.code == 403 && status.message.contains(why) => {}
                // Roles and policies come into force some moments after they are written.
                _ if Instant::now() < deadline => {
                    sleep(Duration::from_millis(200)).await;
                    continue;
                }
                (other, _) => wrong.push(format!("{line}\n    {:?}", other.map_err(|error| error.to_string()))),
            }
            break;
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

async fn send(cluster: &Cluster, request: &str, dry_run: bool) -> kube::Result<()> {
    let mut words = request.splitn(5, ' ');
    let [who, verb, kind, name, body] = [(); 5].map(|()| words.next().unwrap_or_default());
    let (group, version, namespace) = match kind {
        "ConfigMap" => ("", "v1", Some("kratix-platform-system")),
        "Namespace" => ("", "v1", None),
        "UpgradePlan" | "UpgradeRun" => ("platform.syntasso.io", "v1alpha1", None),
        _ => ("konfidence.cloud", "v1alpha1", Some("mill")),
    };
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
    let api: Api<DynamicObject> = match (cluster.client(who).await, namespace) {
        (client, Some(namespace)) => Api::namespaced_with(client, namespace, &resource),
        (client, None) => Api::all_with(client, &resource),
    };
    let mut body: Value = serde_saphyr::from_str(&format!("{{{body}}}")).unwrap();
    let patch = PatchParams { dry_run, ..PatchParams::default() };
    match verb {
        "gets" => api.get(name).await.map(drop),
        "patches" => api.patch(name, &patch, &Patch::Merge(body)).await.map(drop),
        "reports" => api.patch_status(name, &patch, &Patch::Merge(serde_json::json!({"status": body}))).await.map(drop),
        "deletes" => api.delete(name, &DeleteParams { dry_run, ..DeleteParams::default() }).await.map(drop),
        "creates" => {
            body["metadata"]["name"] = name.into();
            (body["apiVersion"], body["kind"]) = (resource.api_version.into(), kind.into());
            let object = serde_json::from_value(body).unwrap();
            api.create(&PostParams { dry_run, ..PostParams::default() }, &object).await.map(drop)
        }
        _ => panic!("{request}"),
    }
}
