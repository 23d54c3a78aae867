//! A stand-in for Flux and the kubelet: each Kustomization gets a Service and a web server, until it is deleted.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http::HeaderMap;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use konfidence_sdk::store::Object;
use konfidence_sdk::types::deployer::{Kustomization, OciRepository};
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use kube::core::NamespaceResourceScope;
use kube::{Api, Client, Resource, ResourceExt};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::world::{ADDRESS, until};

/// Every backend that was started, by its vector id. One without a guard has been told to stop.
type Backends = Mutex<BTreeMap<String, (SocketAddr, Option<DropGuard>)>>;

pub(crate) struct Flux {
    pub(crate) is_paused: Arc<AtomicBool>,
    backends: Arc<Backends>,
    /// Ends before the API server does.
    _task: JoinSet<()>,
}

fn api<K: Object<Scope = NamespaceResourceScope>>(client: &Client) -> Api<K> {
    Api::namespaced(client.clone(), "bakery-lab")
}

impl Flux {
    pub(crate) fn start(client: Client) -> Self {
        let (is_paused, backends) = (Arc::<AtomicBool>::default(), Arc::<Backends>::default());
        let (shared, mut task) = ((is_paused.clone(), backends.clone()), JoinSet::new());
        task.spawn(async move {
            let (is_paused, backends) = shared;
            loop {
                tokio::time::sleep(Duration::from_millis(200)).await;
                if !is_paused.load(Ordering::Relaxed) {
                    pass(&client, &backends).await;
                }
            }
        });
        Self { is_paused, backends, _task: task }
    }

    /// Waits until all backends of `stage` but one refuse connections.
    pub(crate) async fn until_only_one_runs(&self, stage: &str) {
        let of_stage = |(id, (address, _)): (&String, &(SocketAddr, _))| id.starts_with(stage).then_some(*address);
        let addresses: Vec<_> = self.backends.lock().unwrap().iter().filter_map(of_stage).collect();
        assert!(addresses.len() > 1);
        until("the retired backends have stopped", async || {
            let connections = futures::future::join_all(addresses.iter().map(TcpStream::connect)).await;
            connections.iter().flatten().count() == 1
        })
        .await;
    }
}

async fn pass(client: &Client, backends: &Backends) {
    let listed = api::<Kustomization>(client).list(&ListParams::default()).await.unwrap().items;
    for (id, (_, running)) in &mut *backends.lock().unwrap() {
        running.take_if(|_| !listed.iter().any(|it| it.name_any() == *id));
    }
    for kustomization in
        listed.iter().filter(|it| it.as_ref().status.as_ref().is_none_or(|it| it.conditions.is_empty()))
    {
        let (id, spec) = (kustomization.name_any(), &kustomization.as_ref().spec);
        let source = api::<OciRepository>(client).get(spec["sourceRef"]["name"].as_str().unwrap()).await.unwrap();
        // A port is never used twice, so that a request for a retired vector cannot reach another.
        let port = 9000 + u16::try_from(backends.lock().unwrap().len()).unwrap();
        let (address, running) = serve(port, &id, source.as_ref().spec["ref"]["tag"].as_str().unwrap()).await;
        backends.lock().unwrap().insert(id.clone(), (address, Some(running)));

        let name = format!("shop{}", spec["nameSuffix"].as_str().unwrap());
        let owners = [kustomization.owner_ref(&())];
        let annotations = json!({"konfidence.cloud/deployment-result": "shop", "konfidence.cloud/ingress": "true"});
        let service = json!({
            "metadata": {"name": name, "labels": spec["commonMetadata"]["labels"], "annotations": annotations, "ownerReferences": owners},
            "spec": {"ports": [{"name": "http", "port": 80}]},
        });
        create::<Service>(client, service).await;
        let slice = json!({
            "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}, "ownerReferences": owners},
            "addressType": "IPv4",
            "endpoints": [{"addresses": [ADDRESS], "conditions": {"ready": true}}],
            "ports": [{"name": "http", "port": port}],
        });
        create::<EndpointSlice>(client, slice).await;
        report_ready::<OciRepository>(client, &source.name_any()).await;
        report_ready::<Kustomization>(client, &id).await;
    }
}

async fn create<K: Object<Scope = NamespaceResourceScope>>(client: &Client, object: Value) {
    api::<K>(client).create(&PostParams::default(), &serde_json::from_value(object).unwrap()).await.unwrap();
}

async fn report_ready<K: Object<Scope = NamespaceResourceScope>>(client: &Client, name: &str) {
    let ready = json!({
        "type": "Ready", "status": "True", "reason": "Succeeded", "message": "", "observedGeneration": 1,
        "lastTransitionTime": "2026-09-01T06:00:00Z",
    });
    let status = Patch::Merge(json!({"status": {"conditions": [ready]}}));
    api::<K>(client).patch_status(name, &PatchParams::default().validation_strict(), &status).await.unwrap();
}

/// Starts a web server that answers with its version, its vector id, and all values of the two headers.
async fn serve(port: u16, id: &str, version: &str) -> (SocketAddr, DropGuard) {
    let (listener, identity) = (TcpListener::bind((ADDRESS, port)).await.unwrap(), format!("{version} {id}"));
    let router = axum::Router::new().fallback(async move |headers: HeaderMap| {
        let values = |name| headers.get_all(name).iter().map(|it| it.to_str().unwrap()).collect::<Vec<_>>().join(",");
        format!("{identity} {} {}", values("x-vector-id"), values("x-konfidence-stage"))
    });
    let (address, stop) = (listener.local_addr().unwrap(), CancellationToken::new());
    tokio::spawn(axum::serve(listener, router).with_graceful_shutdown(stop.clone().cancelled_owned()).into_future());
    (address, stop.drop_guard())
}
