//! Rendering, installation, upgrade and removal.

use crate::chart::cluster::{Cluster, Shell, has};

const HELM: &str = "helm -n konfidence-system";

#[test]
fn the_chart_is_clean_and_refuses_wrong_values() {
    if !has(&["helm"]) {
        return;
    }
    let shell = Shell::new();
    shell.run("helm lint --strict deploy/chart --values deploy/chart/ci/manifests-values.yaml");
    assert!(shell.run("helm show chart deploy/chart").contains(concat!("appVersion: ", env!("CARGO_PKG_VERSION"))));
    for (values, message) in [
        ("namespaces={bakery}", "set domains.landscape.enabled=false"),
        ("domains.agent.enabled=true", "`konfidence cluster join`"),
        ("domains.baking.enabled=true", "no such domain"),
        ("domains.promotion.enabled=false,domains.landscape.enabled=false", "no domain is enabled"),
        (r"podLabels.app\.kubernetes\.io/name=oven", "remove it from commonLabels and podLabels"),
        ("extraEnv[0].name=RUST_LOG", "logLevel sets RUST_LOG"),
        ("api.publicUrl=https://oven.example/console", "publicUrl"),
        ("api.sessionLifetime=8hours", "sessionLifetime"),
        ("registries.hosts={https://oven.example}", "hosts"),
        ("rights.breakGlassGroup=bakers", "breakGlassGroup"),
        ("rights.breakGlassGroups={system:authenticated}", "name a narrower group"),
        ("rights.breakGlassGroups={system:serviceaccounts:mill,system:serviceaccounts}", "serviceaccounts exempts"),
    ] {
        shell.fails(&format!("helm template deploy/chart --set '{values}'"), message);
    }
    assert_eq!(shell.run("find deploy -type l"), "", "agents that pack a checkout drop links");
    // The words policy, cluster and agent do not only name domains, so they count only as a value or a key.
    let words = r#"ls deploy/chart/domains | sed -E 's/^(policy|cluster|agent)$/"&"\ndomains.&/'"#;
    let named = shell.attempt(&format!("{words} | grep -rwif - deploy/chart/templates"));
    assert_eq!(named, Err(String::new()), "the templates name no domain");
}

#[tokio::test]
async fn a_release_upgrades_its_definitions_and_leaves_them() {
    let Some(cluster) = Cluster::start() else { return };
    let shell = &cluster.shell;
    // Another product's definition of runs, and a chart whose configs lack a field.
    shell.run(&format!(
        "sed 's/ skip:/ omit:/' deploy/crds/upgraderuns.* | kubectl create -f -
        cp -rL deploy/chart $T/old
        sed -i 's/^version: .*/version: 0.0.1/' $T/old/Chart.yaml
        sed -i 's/ suspend:/ pause:/' $T/old/definitions/vectorpromotionconfigs.*
        kubectl create namespace konfidence-system
        kubectl label namespace konfidence-system pod-security.kubernetes.io/warn=restricted
        {HELM} template konfidence deploy/chart --set layout=separate,monitoring.dashboard=true |
            kubectl apply --server-side --dry-run=server --warnings-as-errors -f -
        helm package deploy/chart -d $T
        {HELM} install konfidence $T/old"
    ));
    let pod = cluster.pod("konfidence-system", "konfidence-controllers").await;
    shell.until(&format!("! {} -v=8 2>&1", pod.get("/readyz")), "lacks spec.suspend").await;
    assert!(shell.run(&pod.get("/metrics")).contains(r#"check_failing{probe="readyz",check="promotion/crds"} 1"#));

    shell.run(&format!("{HELM} upgrade konfidence $T/konfidence-*.tgz"));
    cluster.await_probes(&pod).await;
    cluster.declare("bakery").await;
    cluster.await_vector("bakery", "dev", "menu:1").await;
    let take_over = format!("{HELM} upgrade konfidence deploy/chart --set domains.upgrade.enabled=true");
    shell.fails(&take_over, "upgraderuns.platform.syntasso.io");

    drop(pod);
    shell.run(&format!("{HELM} uninstall konfidence"));
    let kinds = "deploy,sa,clusterroles,clusterrolebindings,validatingadmissionpolicies";
    assert_eq!(shell.run(&format!("kubectl get {kinds} -A -l app.kubernetes.io/name=konfidence -o name")), "");
    let definitions = shell.run("kubectl get crds -o yaml");
    assert_eq!(definitions.matches("kind: CustomResourceDefinition").count(), 6);
    assert!(definitions.contains(" omit:") && !definitions.contains("deletionTimestamp:"));
    cluster.await_vector("bakery", "dev", "menu:1").await;
}

#[tokio::test]
async fn two_namespaced_releases_work_side_by_side() {
    let Some(cluster) = Cluster::start() else { return };
    let (shell, install) = (&cluster.shell, "install konfidence deploy/chart --create-namespace");
    shell.run(&format!("{HELM} {install} --set layout=separate,domains.promotion.enabled=false"));
    let _landscapes = cluster.pod("konfidence-system", "konfidence-landscape-controller").await;
    for project in ["east", "west"] {
        cluster.declare(project).await;
        let values = format!("domains.landscape.enabled=false,namespaces={{{project},{project}-lab,{project}-eu}}");
        shell.run(&format!("helm -n {project}-system {install} --set '{values}'"));
    }
    let overlapping = format!("helm -n third {install} --set 'domains.landscape.enabled=false,namespaces={{east}}'");
    shell.fails(&overlapping, "overlaps the one with the policy konfidence-east-system-");
    let edit = r#"patch stage dev --dry-run=server --type merge -p '{"spec": {"vector": "menu:9"}}'"#;
    shell.run("kubectl create clusterrolebinding root --clusterrole cluster-admin --user root");
    let mut pods = Vec::new();
    for (project, other) in [("west", "east"), ("east", "west")] {
        let policy = format!("konfidence-{project}-system-stages");
        shell.until(&format!("! kubectl --as root -n {project}-lab {edit} 2>&1"), &policy).await;
        let pod = cluster.pod(&format!("{project}-system"), "konfidence-controllers").await;
        cluster.await_probes(&pod).await;
        cluster.await_vector(project, "dev", "menu:1").await;
        let account = format!("system:serviceaccount:{project}-system:konfidence-controllers");
        shell.fails(&format!("kubectl --as {account} -n {other}-lab get stages"), "Forbidden");
        pods.push(pod);
    }
}
