//! The stand-in for Flux on an API server, with one for the kubelet: each workload gets a Service and a web server,
//! until it is deleted.
//!
//! It serves the tests that stop the controllers after a chosen write or restart the API server. `tests/node` has the real Flux.

use std::collections::BTreeMap;
use std::error::Error;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http::HeaderMap;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use konfidence_registry::HttpRegistry;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::registry::{Keyring, Logins, Reference, RegistryExt};
use konfidence_sdk::store::Object;
use konfidence_sdk::types::deployer::{HelmRelease, Kustomization, OciRepository};
use konfidence_sdk_sim::internal::flux;
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use kube::core::NamespaceResourceScope;
use kube::{Api, Client, ResourceExt};
use real_apiserver::network::ADDRESS;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::routing::world::until;

/// Every backend that was started, by its vector id. One without a guard has been told to stop.
type Backends = Mutex<BTreeMap<String, (SocketAddr, Option<DropGuard>)>>;

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// What is run, and where a backend gets the version with which it answers.
pub(crate) enum Workload {
    /// The version is the tag of its source.
    Kustomization,
    /// The version is the content of the image in its values, which is pulled with these logins.
    HelmRelease(Keyring),
}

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
    pub(crate) fn start(client: Client, workload: Workload) -> Self {
        let (is_paused, backends) = (Arc::<AtomicBool>::default(), Arc::<Backends>::default());
        let (shared, mut task) = ((is_paused.clone(), backends.clone()), JoinSet::new());
        task.spawn(async move {
            let (is_paused, backends) = shared;
            loop {
                tokio::time::sleep(Duration::from_millis(200)).await;
                let passed = match workload {
                    _ if is_paused.load(Ordering::Relaxed) => Ok(()),
                    Workload::Kustomization => pass::<Kustomization>(&client, &workload, &backends).await,
                    Workload::HelmRelease(_) => pass::<HelmRelease>(&client, &workload, &backends).await,
                };
                if let Err(error) = passed {
                    eprintln!("the stand-in for Flux tries again: {error}");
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

impl Workload {
    /// Returns the version that `spec` runs from `source`.
    async fn pull(&self, source: &OciRepository, spec: &Value) -> Outcome<String> {
        let Self::HelmRelease(logins) = self else {
            return Ok(source.as_ref().spec["ref"]["tag"].as_str().unwrap().to_owned());
        };
        let [repository, tag] = ["repository", "tag"].map(|field| spec["values"]["image"][field].as_str().unwrap());
        let image: Reference = format!("http://{repository}@{}", tag.split_once('@').unwrap().1).parse()?;
        let (registry, at) = (HttpRegistry::default(), logins.location(&image));
        let (_, manifest) = registry.read_manifest(&at, &image.digest().unwrap().into()).await?;
        Ok(String::from_utf8(registry.read_blob(&at, &manifest.layers[0]).await?.into())?)
    }
}

/// Continues where an earlier pass has failed, as one does while a server restarts.
async fn pass<K>(client: &Client, workload: &Workload, backends: &Backends) -> Outcome
where
    K: Object<Scope = NamespaceResourceScope>,
{
    let listed = api::<K>(client).list(&ListParams::default()).await?.items;
    for (id, (_, running)) in &mut *backends.lock().unwrap() {
        running.take_if(|_| !listed.iter().any(|it| it.name_any() == *id));
    }
    for object in listed.iter().filter(|object| flux::is_due(&json!(object))) {
        let (id, spec) = (object.name_any(), json!(object)["spec"].take());
        let source = api::<OciRepository>(client).get(flux::source_name(&json!(object)).unwrap()).await?;
        let version = workload.pull(&source, &spec).await?;
        if !backends.lock().unwrap().contains_key(&id) {
            // A port is never used twice, so that a request for a retired vector cannot reach another.
            let port = 9000 + u16::try_from(backends.lock().unwrap().len()).unwrap();
            let (address, running) = serve(port, &id, &version).await;
            backends.lock().unwrap().insert(id.clone(), (address, Some(running)));
        }
        let port = backends.lock().unwrap()[&id].0.port();

        let suffix = spec["nameSuffix"].as_str().or(spec["releaseName"].as_str()).unwrap();
        let (name, owners) = (format!("shop{suffix}"), [object.owner_ref(&())]);
        let annotations = json!({"konfidence.cloud/deployment-result": "shop", "konfidence.cloud/ingress": "true"});
        let service = json!({
            "metadata": {"name": name, "labels": spec["commonMetadata"]["labels"], "annotations": annotations, "ownerReferences": owners},
            "spec": {"ports": [{"name": "http", "port": 80}]},
        });
        create::<Service>(client, service).await?;
        // Kubernetes copies the labels of a Service to its slices.
        let mut labels = spec["commonMetadata"]["labels"].clone();
        labels["kubernetes.io/service-name"] = json!(name);
        let slice = json!({
            "metadata": {"name": name, "labels": labels, "ownerReferences": owners},
            "addressType": "IPv4",
            "endpoints": [{"addresses": [ADDRESS], "conditions": {"ready": true}}],
            "ports": [{"name": "http", "port": port}],
        });
        create::<EndpointSlice>(client, slice).await?;
        let source = report_ready(client, &source, &[]).await?;
        report_ready(client, object, &[source]).await?;
    }
    Ok(())
}

async fn create<K: Object<Scope = NamespaceResourceScope>>(client: &Client, object: Value) -> Outcome {
    match api::<K>(client).create(&PostParams::default(), &serde_json::from_value(object)?).await {
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
        created => Ok(created.map(drop)?),
    }
}

/// Returns the object with its new status.
async fn report_ready<K>(client: &Client, object: &K, sources: &[Value]) -> Outcome<Value>
where
    K: Object<Scope = NamespaceResourceScope>,
{
    let Some(patch) = flux::reconcile(&json!(object), sources, flux::Outcome::Succeeds, SystemClock.now()) else {
        return Ok(json!(object));
    };
    let strict = PatchParams::default().validation_strict();
    Ok(json!(api::<K>(client).patch_status(&object.name_any(), &strict, &Patch::Merge(patch)).await?))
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
