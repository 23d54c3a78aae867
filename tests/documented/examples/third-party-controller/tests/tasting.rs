//! Test of the controllers against an API server in the same process: no cluster, no port, nothing to install.

use std::time::Duration;

use konfidence_apiserver::ApiServer;
use konfidence_kube::CancellationToken;
use konfidence_sdk::types::{Landscape, Stage, VectorPromotionConfig};
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, CustomResourceExt};
use serde_json::{Value, json};
use third_party_controller::{Tasting, controllers};

/// Applies an object, and gives the controllers a second of virtual time.
async fn apply<K: konfidence_sdk::store::Object>(api: &Api<K>, name: &str, spec: Value) -> kube::Result<()> {
    let object = json!({"apiVersion": K::api_version(&()), "kind": K::kind(&()), "spec": spec});
    api.patch(name, &PatchParams::apply("test"), &Patch::Apply(object)).await?;
    tokio::time::sleep(Duration::from_secs(1)).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn every_promoted_vector_is_tasted() -> Result<(), Box<dyn std::error::Error>> {
    let server = ApiServer::builder().our_kinds().crds([Tasting::crd()]).build()?;
    let client = Client::new(server.service(), "default");
    let process = controllers(client.clone());
    tokio::spawn(async move { process.run(&CancellationToken::new()).await });

    apply(&Api::<Landscape>::default_namespaced(client.clone()), "eu", json!({"namespace": "bakery-eu"})).await?;
    let stages = Api::<Stage>::namespaced(client.clone(), "bakery-eu");
    let tastings = Api::<Tasting>::namespaced(client.clone(), "bakery-eu");
    apply(&stages, "test", json!({})).await?;
    apply(&tastings, "test", json!({"taster": "anna"})).await?;
    let stage = |name| json!({"kind": "Stage", "landscape": "eu", "name": name});
    let config = json!({"source": stage("dev"), "target": stage("test"), "requireApproval": false});
    apply(&Api::<VectorPromotionConfig>::default_namespaced(client), "dev-to-test", config).await?;

    for vector in ["bakery//menu:1", "bakery//menu:2"] {
        apply(&stages, "dev", json!({"vector": vector})).await?;
        assert_eq!(tastings.get("test").await?.status.unwrap_or_default().vector, vector);
    }

    // The server validates this kind like any other.
    assert!(apply(&tastings, "dev", json!({"taster": ""})).await.unwrap_err().to_string().contains("spec.taster"));
    Ok(())
}
