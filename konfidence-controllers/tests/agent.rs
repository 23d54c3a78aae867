//! The binary as an agent between two embedded servers, of which its own has no Flux. The tests on the node have real ones.

#![allow(clippy::unwrap_used, reason = "clippy knows tests by their attribute only")]

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk::store::{Namespace, Object};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::cluster::Anchor;
use konfidence_sdk::types::delivery::DeploymentTarget;
use kube::CustomResourceExt;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio::process::Command;

use crate::cluster::{Cluster, MANAGED, PROJECT, until};

/// Serves `cluster` on a port, and returns its kubeconfig.
async fn served(cluster: &Cluster) -> NamedTempFile {
    let (listener, server) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), cluster.server.clone());
    let config = json!({
        "clusters": [{"name": "it", "cluster": {"server": format!("http://{}", listener.local_addr().unwrap())}}],
        "users": [{"name": "it", "user": {}}], "current-context": "it",
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it", "namespace": PROJECT}}],
    });
    tokio::spawn(async move { server.serve(listener, std::future::pending()).await });
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, config.to_string()).unwrap();
    file
}

async fn create<K: Object>(cluster: &Cluster, namespace: &str, name: &str, mut object: Value) {
    (object["metadata"]["namespace"], object["metadata"]["name"]) = (namespace.into(), name.into());
    cluster.create::<K>(&serde_json::from_value(object).unwrap()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_hub_learns_that_a_cluster_has_no_flux() {
    let (hub, own) = (Cluster::new().await, Cluster::with_crds(vec![Anchor::crd()]).await);
    let spec = json!({"type": "konfidence.cloud/services", "connection": {"type": "agent", "cluster": "eu"}, "template": "flux"});
    create::<DeploymentTarget>(&hub, MANAGED, "services", json!({"spec": spec})).await;
    create::<Stage>(&hub, MANAGED, "prod", json!({"spec": {"vector": "registry.example/bakery/menu:1"}})).await;
    hub.change::<Stage>(MANAGED, "prod", json!({"metadata": {"annotations": {"konfidence.cloud/cluster": "eu"}}}))
        .await;
    let connected = json!({"type": "Connected", "status": "True", "reason": "InContact", "message": "", "lastTransitionTime": "2026-03-01T12:00:00Z"});
    hub.change_status::<Stage>(MANAGED, "prod", json!({"status": {"conditions": [connected]}})).await;
    create::<Lease>(&hub, PROJECT, "agent.eu", json!({})).await;
    own.change::<Namespace>("", MANAGED, json!({"metadata": {"labels": {"konfidence.cloud/type": "landscape"}}})).await;
    let template = serde_saphyr::from_str(include_str!("../../examples/deployer/flux.yaml")).unwrap();
    create::<ConfigMap>(&own, PROJECT, "flux", template).await;

    let kubeconfigs = [served(&hub).await, served(&own).await];
    let mut agent = Command::new(env!("CARGO_BIN_EXE_konfidence-controllers"));
    agent.args([
        "--listen=127.0.0.1:0",
        "--domains=agent,delivery,deployer",
        "--agent-cluster=eu",
        "--namespaces",
        MANAGED,
    ]);
    agent
        .args(["--namespace", PROJECT, "--template-namespace", PROJECT, "--hub-kubeconfig"])
        .arg(kubeconfigs[0].path());
    let _agent =
        agent.env("KUBECONFIG", kubeconfigs[1].path()).env("RUST_LOG", "warn").kill_on_drop(true).spawn().unwrap();
    let says = async |text| json!(hub.get::<Stage>(MANAGED, "prod").await.status).to_string().contains(text);
    until("the Stage names the cause", async || says("does not serve OCIRepository").await).await;
}
