use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::registry::{Credential, Outage, RegistryError};
use konfidence_types::pipeline::argocd::AppProject;
use konfidence_types::pipeline::{Cluster, Conditions, Environment, Kitchen, Product, Registry, label};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::ProbeError;
use crate::orders::tests::fixture::Bakery;

const KITCHEN: &str = "kokumi/default";
const SECRET: &str = "kokumi/kokumi-signing-key";

fn secret(key: &str, value: &str) -> Value {
    json!({"data": {key: ByteString(value.into())}})
}

/// Returns the reason of `SigningKeyReady` and the published key.
fn signing(bakery: &Bakery) -> (String, String) {
    let kitchen = bakery.get::<Kitchen>(KITCHEN);
    let published = kitchen.status.clone().unwrap().signing.unwrap().public_key;
    (kitchen.condition("SigningKeyReady").unwrap().reason.clone(), published)
}

#[test]
fn k112_a_lost_key_is_replaced_only_once_it_is_trusted() {
    let mut bakery = Bakery::new();
    let (_, first) = signing(&bakery);
    bakery.delete::<Secret>(SECRET);
    bakery.wait(60);
    assert_eq!(signing(&bakery), ("KeyMissing".into(), first.clone()));
    bakery.assert_ready::<Kitchen>(KITCHEN, "Failed", "restore it");
    assert!(bakery.find::<Secret>(SECRET).is_none());

    bakery.spec::<Kitchen>(KITCHEN, json!({"signing": {"trustedKeys": [{"name": "old", "publicKey": first}]}}));
    let (reason, second) = signing(&bakery);
    assert!(reason == "KeyReady" && second != first);
    assert_eq!(bakery.events.reasons(), ["SigningKeyCreated"]);

    bakery.apply::<Secret>(SECRET, secret("key.pem", "rye"));
    bakery.wait(60);
    assert_eq!(signing(&bakery), ("KeyInvalid".into(), second));
}

#[test]
fn k111_the_key_is_read_again_only_while_there_is_a_product() {
    let mut bakery = Bakery::new();
    let product = json!(bakery.get::<Product>("till").spec);
    bakery.delete::<Product>("till");
    bakery.delete::<Secret>(SECRET);
    bakery.wait(600);
    assert_eq!(signing(&bakery).0, "KeyReady");
    bakery.spec::<Product>("till", product);
    bakery.wait(60);
    assert_eq!(signing(&bakery).0, "KeyMissing");
}

#[test]
fn k111_a_deleted_kitchen_returns_with_its_key() {
    let mut bakery = Bakery::new();
    let before = signing(&bakery);
    bakery.delete::<Kitchen>(KITCHEN);
    bakery.spec::<Kitchen>("default", json!({}));
    assert_eq!(signing(&bakery), before);
    assert!(bakery.get::<Kitchen>("default").conditions().is_empty());
}

#[test]
fn k113_the_pipeline_namespace_keeps_its_cluster() {
    let (mut bakery, name) = (Bakery::new(), "kokumi/in-cluster");
    bakery.delete::<Cluster>(name);
    bakery.apply::<Cluster>(name, json!({"metadata": {"labels": null}}));
    let cluster = bakery.get::<Cluster>(name);
    assert!(cluster.is_ready() && cluster.labels()[label::IN_CLUSTER] == "true");
    assert_eq!(cluster.status.clone().unwrap().server.unwrap(), "https://kubernetes.default.svc");
    assert!(bakery.find::<Cluster>("in-cluster").is_none());
}

#[test]
fn k114_three_failed_probes_in_a_row_end_readiness() {
    let mut bakery = Bakery::new();
    bakery.spec::<Cluster>("eu", json!({"connection": "Kubeconfig", "kubeconfig": {"secretRef": {"name": "eu"}}}));
    bakery.assert_ready::<Cluster>("eu", "SecretNotFound", "create it");
    bakery.apply::<Secret>("eu", secret("value", "https://eu.example"));
    let (down, refused) =
        (Some(ProbeError::Unreachable("reset".into())), Some(ProbeError::Invalid("a program".into())));
    for (outage, reason) in [
        (&None, "Ready"),
        (&down, "Ready"),
        (&down, "Ready"),
        (&None, "Ready"),
        (&down, "Ready"),
        (&down, "Ready"),
        (&down, "Unreachable"),
        (&Some(ProbeError::Unauthorized), "Unauthorized"),
        (&None, "Ready"),
        (&refused, "SecretInvalid"),
    ] {
        bakery.outside.outage.lock().unwrap().clone_from(outage);
        bakery.wait(30);
        bakery.assert_ready::<Cluster>("eu", reason, "");
        assert_eq!(bakery.get::<Cluster>("eu").status.clone().unwrap().server.unwrap(), "https://eu.example");
    }
}

#[test]
fn k89_a_registry_is_probed_on_change_and_every_five_minutes() {
    let (mut bakery, name) = (Bakery::new(), "kokumi/in-cluster");
    bakery.registry.configure("registry.example", |it| it.outage = Some(RegistryError::unavailable(Outage::Dns)));
    bakery.wait(299);
    bakery.assert_ready::<Registry>(name, "Connected", "");
    bakery.wait(1);
    bakery.assert_ready::<Registry>(name, "Unreachable", "registry.example: dns");
    bakery.registry.configure("mill.example", |it| it.readers = vec![Credential::password("baker", "rye")]);
    bakery.spec::<Registry>(name, json!({"url": "oci://mill.example"}));
    bakery.assert_ready::<Registry>(name, "Unauthorized", "demands credentials");
}

#[test]
fn k108_an_environment_follows_its_clusters_and_its_project() {
    let mut bakery = Bakery::new();
    let deployer = json!({"type": "ArgoCD", "argoCD": {"project": "shops"}});
    bakery.spec::<Environment>("lab", json!({"clusterSelector": {}, "deployer": deployer}));
    bakery.assert_ready::<Environment>("lab", "NoClusters", "");
    bakery.spec::<Cluster>("here", json!({"connection": "InCluster"}));
    bakery.spec::<Cluster>("eu", json!({"connection": "Kubeconfig", "kubeconfig": {"secretRef": {"name": "eu"}}}));
    bakery.assert_ready::<Environment>("lab", "ProjectNotFound", "");
    bakery.spec::<AppProject>("argocd/shops", json!({"sourceNamespaces": ["bakery"]}));
    bakery.assert_ready::<Environment>("lab", "Ready", "");
    assert_eq!(json!(bakery.get::<Environment>("lab").status)["clusters"], json!({"selected": 2, "ready": 1}));
}
