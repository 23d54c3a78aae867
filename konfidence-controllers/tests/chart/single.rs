//! The binaries with one domain: what they contain, and their work with the roles that the chart gives them.

use std::collections::BTreeSet;

use konfidence_kube::store::KubeStore;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::Key;
use konfidence_sdk_sim::kratix;
use serde_json::json;

use crate::chart::cluster::{Cluster, Pod, Shell, documented};

const BINARIES: [(&str, &str); 3] = [
    ("promotion", env!("CARGO_BIN_EXE_promotion-controller")),
    ("landscape", env!("CARGO_BIN_EXE_landscape-controller")),
    ("upgrade", env!("CARGO_BIN_EXE_upgrade-controller")),
];

#[test]
fn a_single_binary_contains_only_its_domain() {
    let shared = ["controllers", "kube", "kube_access", "sdk", "sdk_base", "sdk_core", "types"];
    // Three domains are modules of the crate that all others share.
    let pattern = r"\bkonfidence_\K(sdk_core::\K(promotion|upgrade|policy)(?=::decide)|\w+(?=::))";
    for (domain, binary) in BINARIES {
        let found = Shell::new().run(&format!("nm --demangle '{binary}' | grep -oP '{pattern}' | sort -u"));
        let parts = found.lines().filter(|part| !shared.contains(part)).map(|part| part.trim_start_matches("sdk_"));
        assert_eq!(parts.collect::<BTreeSet<_>>(), [domain].into());
    }
}

/// Starts a single binary in the place of the chart's Deployment for its domain.
async fn start(cluster: &Cluster, (domain, binary): (&str, &str)) -> Pod {
    let name = format!("konfidence-{domain}-controller");
    let mut container = cluster.container("konfidence-system", &name);
    container.arguments.retain(|argument| !argument.starts_with("--domains="));
    container.start_binary(binary, &cluster.account("konfidence-system", &name)).await
}

#[tokio::test]
async fn the_single_binaries_work_with_the_roles_of_the_chart() {
    let Some(cluster) = Cluster::start() else { return };
    let shell = &cluster.shell;
    let definitions: String = kratix::definitions().iter().map(|it| json!(it).to_string()).collect();
    std::fs::write(shell.0.path().join("kratix.json"), definitions).unwrap();
    shell.run("kubectl create -f $T/kratix.json; kubectl create namespace kratix-platform-system");
    let install = documented("layout=separate,replicas=0");
    shell.run(&format!("{} --set domains.upgrade.enabled=true,domains.policy.enabled=true", install.trim_end()));
    let _pods = futures::future::join_all(BINARIES.map(|binary| start(&cluster, binary))).await;

    cluster.declare("bakery").await;
    shell.until("kubectl -n bakery wait --for condition=Ready landscape lab eu", "").await;
    supersedes_and_promotes(&cluster).await;
    holds_a_new_stage_for_its_policy(&cluster).await;
    upgrades_a_resource(shell).await;
}

async fn supersedes_and_promotes(cluster: &Cluster) {
    let shell = &cluster.shell;
    let state = |name| format!("kubectl -n bakery get vectorpromotion {name} -o jsonpath={{.status.state}}");
    shell.until(&state("dev-to-test-1"), "Waiting").await;
    let newer = r#"--subresource status --type merge -p '{"status": {"latestVector": "menu:2"}}'"#;
    shell.run(&format!("kubectl -n bakery patch vectortemplate menu {newer}"));
    shell.until(&state("dev-to-test-2"), "Waiting").await;
    let promotions = Promotions::over(KubeStore::direct(cluster.client("admin+system:masters").await));
    promotions.approve(&Key::new("bakery", "dev-to-test-2"), "admin").await.unwrap();
    cluster.await_vector("bakery", "test", "menu:2").await;
    shell.until(&state("dev-to-test-1"), "Superseded").await;
}

async fn holds_a_new_stage_for_its_policy(cluster: &Cluster) {
    let shell = &cluster.shell;
    shell.run(
        "kubectl create namespace cafe; kubectl -n cafe create -f - <<< '
        apiVersion: konfidence.cloud/v1alpha1
        kind: StagePolicy
        metadata: {name: lab}
        spec: {target: {landscape: lab}, gates: [{name: two-people, approvals: {required: 2}}]}'",
    );
    cluster.declare("cafe").await;
    // The domain policy does not run yet, so nothing has marked the Stage.
    let status = "kubectl -n cafe get vectorpromotion menu-to-dev-1 -o jsonpath={.status}";
    shell.until(status, r#""state":"Waiting""#).await;
    let _policy = cluster.pod("konfidence-system", "konfidence-policy-controller").await;
    shell.until("kubectl -n cafe wait --for condition=Enforced stagepolicy lab", "").await;
    assert_eq!(shell.run("kubectl -n cafe-lab get stage dev -o jsonpath={.spec.vector}"), "");
    shell.run(r#"kubectl -n cafe patch stagepolicy lab --type merge -p '{"spec": {"lifted": true}}'"#);
    cluster.await_vector("cafe", "dev", "menu:1").await;
}

async fn upgrades_a_resource(shell: &Shell) {
    let create = |object| shell.run(&format!("kubectl create -f - <<< '{object}'"));
    let report = |version| {
        let status = json!({"status": {"lastAppliedVersion": version}});
        shell.run(&format!(
            "kubectl -n bakery patch resourcebinding bread --subresource status --type merge -p '{status}'"
        ))
    };
    create(json!(kratix::revision("oven", "v1")));
    create(json!(kratix::revision("oven", "v2")));
    create(json!(kratix::binding("bakery", "bread", "oven", "v1")));
    report("v1");
    create(json!({
        "apiVersion": "platform.syntasso.io/v1alpha1", "kind": "UpgradePlan", "metadata": {"name": "ovens"},
        "spec": {
            "promiseRef": {"name": "oven"}, "upgradePath": {"from": ["v1"], "to": "v2"},
            "rolloutGroups": [{"name": "all", "selectors": {"matchAll": true}}],
        },
    }));
    shell.run("kubectl create -f examples/fleet-upgrade/runs");
    shell.until("kubectl -n bakery get resourcebinding bread -o jsonpath={.spec.version}", "v2").await;
    report("v2");
    shell
        .until("kubectl get upgraderun monday -o jsonpath={.status.state}/{.status.completedResources}", "Completed/1")
        .await;
}
