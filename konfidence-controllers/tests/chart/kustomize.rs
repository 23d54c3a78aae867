//! Installation in another namespace, with the overlay that `docs/install.md` shows.

use crate::chart::cluster::{Cluster, documented};

#[tokio::test]
async fn an_overlay_carries_its_namespace_into_the_policies() {
    let Some(cluster) = Cluster::start() else { return };
    let shell = &cluster.shell;
    shell.run("cp -r deploy $T; mkdir $T/overlay");
    std::fs::write(shell.0.path().join("overlay/kustomization.yaml"), documented("transformers:")).unwrap();
    let rendered = shell.run("kubectl kustomize $T/overlay");
    assert_eq!(rendered.lines().find(|line| line.contains("konfidence-system")), None);

    shell.run("kubectl apply -k $T/overlay; kubectl create namespace kratix-platform-system");
    shell.run(&documented("sed s/konfidence-system/"));
    shell.run("kubectl create clusterrolebinding root --clusterrole cluster-admin --user root");
    let pod = cluster.pod("platform-tools", "konfidence-controllers").await;
    cluster.await_probes(&pod).await;
    // The policies must be in force before the controllers' write can show that they let it pass.
    let stage = r#"{"apiVersion": "konfidence.cloud/v1alpha1", "kind": "Stage",
        "metadata": {"name": "dev"}, "spec": {"vector": "menu:9"}}"#;
    let create = format!("! kubectl --as root create --dry-run=server -f - <<< '{stage}' 2>&1");
    shell.until(&create, "is reserved for the Konfidence controllers").await;
    cluster.declare("bakery").await;
    cluster.await_vector("bakery", "dev", "menu:1").await;
}
