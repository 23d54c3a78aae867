//! Test fixture: the embedded API server behind a client that records requests and injects faults.
//!
//! With `start_paused` a whole day of it takes no time; the server's clock, the controllers' clock and the runtime's
//! timers are one.

#![allow(dead_code, reason = "each test binary uses its own part of this module")]
#![allow(unreachable_pub, reason = "as above")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "clippy knows tests by their attribute only")]

use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use http::StatusCode;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_apiserver::ApiServer;
use konfidence_kube::health::Health;
use konfidence_kube::process::Process;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::store::{Key, Object, ObjectStore, Patch, Precondition, Version};
use konfidence_sdk::types::{
    Component, Landscape, LandscapeSpec, SourceRef, Stage, StageSpec, TargetRef, VectorPromotion,
    VectorPromotionConfig, VectorPromotionConfigSpec, VectorTemplate, VectorTemplateSpec, crds, label,
};
use kube::Client;
use serde_json::{Value, json};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
pub use wire::Call;

/// The project's namespace and the managed namespace of its landscape `eu`.
pub const PROJECT: &str = "bakery";
pub const MANAGED: &str = "bakery-eu";

/// A clock that follows the runtime's timers.
#[derive(Clone, Copy, Debug)]
pub struct VirtualClock {
    start: Timestamp,
    since: Instant,
}

impl VirtualClock {
    pub fn start() -> Self {
        Self { start: "2026-03-01T12:00:00Z".parse().unwrap(), since: Instant::now() }
    }
}

impl Clock for VirtualClock {
    fn now(&self) -> Timestamp {
        self.start + self.since.elapsed()
    }
}

/// Chooses the fault for a request, if any.
pub type Injector = dyn Fn(&Call) -> Option<Fault> + Send + Sync;

/// A fault of one request.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// Answered with this code and never seen by the server.
    Refused(StatusCode),
    /// Answered as the authorizer does.
    NoRole,
    /// Answered with 200 and no content.
    Empty,
    /// Done by the server, and the answer lost: 504.
    AnswerLost,
    /// Delayed before it reaches the server.
    Slow(Duration),
    /// Each event of a watch is delayed.
    Late(Duration),
}

pub struct Cluster {
    pub server: ApiServer,
    pub clock: VirtualClock,
    /// The test's own store: uncached, unrecorded, without faults.
    pub store: KubeStore,
    calls: Arc<Mutex<Vec<Call>>>,
    fault: Arc<Mutex<Option<Box<Injector>>>>,
}

impl Cluster {
    /// Starts a cluster with Konfidence's kinds.
    pub async fn new() -> Self {
        Self::with_crds(crds::all()).await
    }

    /// Starts a cluster with these kinds and the namespaces [`PROJECT`] and [`MANAGED`].
    pub async fn with_crds(crds: Vec<CustomResourceDefinition>) -> Self {
        let clock = VirtualClock::start();
        let server = ApiServer::builder().clock(clock).crds(crds).build().unwrap();
        let store = KubeStore::direct(Client::new(server.service(), "default"));
        let cluster = Self { server, clock, store, calls: Arc::default(), fault: Arc::default() };
        for namespace in [PROJECT, MANAGED] {
            let mut object = Namespace::default();
            object.metadata.name = Some(namespace.into());
            if namespace == MANAGED {
                let labels = [(label::LANDSCAPE, "eu"), (label::PARENT, PROJECT)];
                object.metadata.labels = Some(labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
            }
            cluster.create(&object).await;
        }
        cluster
    }

    /// Returns a client whose requests are recorded and subject to faults.
    pub fn client(&self) -> Client {
        let (calls, fault) = (self.calls.clone(), self.fault.clone());
        let router = self.server.service().layer(middleware::from_fn(move |request: Request, next: Next| {
            let (calls, fault) = (calls.clone(), fault.clone());
            async move { inject(&calls, &fault, request, next).await }
        }));
        Client::new(router, "default")
    }

    pub fn inject(&self, fault: impl Fn(&Call) -> Option<Fault> + Send + Sync + 'static) {
        *self.fault.lock().unwrap() = Some(Box::new(fault));
    }

    pub fn clear_faults(&self) {
        *self.fault.lock().unwrap() = None;
    }

    /// Takes the requests recorded since the last call.
    pub fn calls(&self) -> Vec<Call> {
        std::mem::take(&mut *self.calls.lock().unwrap())
    }

    /// Takes the recorded requests and describes the writes, except events: `patch stages dev`.
    pub fn writes(&self) -> Vec<String> {
        let calls = self.calls();
        let writes = calls.iter().filter(|call| call.writes() && call.resource != "events");
        writes.map(Call::summary).collect()
    }

    /// Runs the process that `configure` builds in the background.
    pub fn run(&self, configure: impl FnOnce(Process) -> Process) -> Running {
        let process = configure(Process::new(self.client()).with_clock(Arc::new(self.clock)));
        let health = process.health().clone();
        let stop = CancellationToken::new();
        let task = tokio::spawn({
            let stop = stop.clone();
            async move { process.run(&stop).await }
        });
        Running { health, stop, task }
    }

    pub async fn create<K: Object>(&self, object: &K) -> Arc<K> {
        self.store.create(object).await.unwrap()
    }

    pub async fn get<K: Object>(&self, namespace: &str, name: &str) -> Arc<K> {
        self.find(namespace, name).await.unwrap_or_else(|| panic!("there is no {namespace}/{name}"))
    }

    pub async fn find<K: Object>(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        self.store.get_live(&Key::new(namespace, name)).await.unwrap()
    }

    pub async fn delete<K: Object>(&self, namespace: &str, name: &str) {
        ObjectStore::<K>::delete(&self.store, &Key::new(namespace, name), &Precondition::NONE).await.unwrap();
    }

    pub async fn promotions(&self) -> Vec<Arc<VectorPromotion>> {
        let mut all = self.store.list_live(&konfidence_sdk::store::Query::within(PROJECT)).await.unwrap().items;
        all.sort_by_key(|promotion: &Arc<VectorPromotion>| promotion.spec.sequence);
        all
    }

    /// Returns the states of the promotions, by sequence.
    pub async fn states(&self) -> Vec<String> {
        let state =
            |promotion: &Arc<VectorPromotion>| promotion.status.as_ref().and_then(|status| status.state.clone());
        self.promotions().await.iter().map(|promotion| state(promotion).unwrap_or_default()).collect()
    }

    /// Creates the Landscape `eu` with the status that its controller would write.
    pub async fn landscape(&self) {
        let mut landscape = Landscape::new("eu", LandscapeSpec::default());
        landscape.metadata.namespace = Some(PROJECT.into());
        let created = self.create(&landscape).await;
        let status = json!({"status": {"namespace": MANAGED}});
        self.store.patch_status(&Key::of(&*created), &Patch::new(Version::of(&*created), status)).await.unwrap();
    }

    pub async fn stage(&self, name: &str) {
        let mut stage = Stage::new(name, StageSpec::default());
        stage.metadata.namespace = Some(MANAGED.into());
        self.create(&stage).await;
    }

    pub async fn template(&self, name: &str) {
        let spec = VectorTemplateSpec {
            upload_target: "registry.example/bakery".into(),
            components: vec![Component { name: "registry.example/bakery//bread".into(), as_: None }],
            ..VectorTemplateSpec::default()
        };
        let mut template = VectorTemplate::new(name, spec);
        template.metadata.namespace = Some(PROJECT.into());
        self.create(&template).await;
    }

    /// Creates a config from the template `menu` to the Stage `target`.
    pub async fn config(&self, name: &str, target: &str, requires_approval: Option<bool>) {
        let mut spec = VectorPromotionConfigSpec::new(SourceRef::template("menu"), TargetRef::stage("eu", target));
        spec.require_approval = requires_approval;
        let mut config = VectorPromotionConfig::new(name, spec);
        config.metadata.namespace = Some(PROJECT.into());
        self.create(&config).await;
    }

    /// Creates the Landscape, the Stage `dev`, the template `menu` and the automatic config `menu-to-dev`.
    pub async fn flow(&self) {
        self.landscape().await;
        self.stage("dev").await;
        self.template("menu").await;
        self.config("menu-to-dev", "dev", None).await;
    }

    /// Sets the latest vector of the template `menu`.
    pub async fn assemble(&self, vector: &str) {
        let status = json!({"status": {"latestVector": vector}});
        self.change_status::<VectorTemplate>(PROJECT, "menu", status).await;
    }

    pub async fn change_status<K: Object>(&self, namespace: &str, name: &str, merge: Value) -> Arc<K> {
        let object: Arc<K> = self.get(namespace, name).await;
        self.store.patch_status(&Key::of(&*object), &Patch::new(Version::of(&*object), merge)).await.unwrap()
    }

    pub async fn change<K: Object>(&self, namespace: &str, name: &str, merge: Value) -> Arc<K> {
        let object: Arc<K> = self.get(namespace, name).await;
        self.store.patch(&Key::of(&*object), &Patch::new(Version::of(&*object), merge)).await.unwrap()
    }
}

async fn inject(
    calls: &Mutex<Vec<Call>>,
    fault: &Mutex<Option<Box<Injector>>>,
    request: Request,
    next: Next,
) -> Response {
    let Some(call) = Call::of(request.method(), request.uri(), Value::Null) else { return next.run(request).await };
    let injected = fault.lock().unwrap().as_ref().and_then(|fault| fault(&call));
    calls.lock().unwrap().push(call);
    match injected {
        None => next.run(request).await,
        Some(Fault::Refused(code)) => status(code, &format!("injected: {code}")),
        Some(Fault::NoRole) => status(StatusCode::FORBIDDEN, r#"it is forbidden: User "baker" cannot do that"#),
        Some(Fault::Empty) => Response::default(),
        Some(Fault::AnswerLost) => {
            next.run(request).await;
            status(StatusCode::GATEWAY_TIMEOUT, "injected: the answer is lost")
        }
        Some(Fault::Slow(by)) => {
            tokio::time::sleep(by).await;
            next.run(request).await
        }
        Some(Fault::Late(by)) => next.run(request).await.map(|body| {
            // The delays of chunks do not add up.
            let (sender, receiver) = tokio::sync::mpsc::unbounded_channel();
            tokio::spawn(async move {
                let mut pieces = body.into_data_stream();
                while let Some(piece) = pieces.next().await {
                    if sender.send((Instant::now() + by, piece)).is_err() {
                        return;
                    }
                }
            });
            Body::from_stream(futures::stream::unfold(receiver, |mut receiver| async move {
                let (at, piece) = receiver.recv().await?;
                tokio::time::sleep_until(at).await;
                Some((piece, receiver))
            }))
        }),
    }
}

fn status(code: StatusCode, message: &str) -> Response {
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "status": "Failure", "metadata": {},
        "message": message, "reason": "", "code": code.as_u16(),
    });
    (code, [(http::header::CONTENT_TYPE, "application/json")], status.to_string()).into_response()
}

/// A process that runs in the background.
pub struct Running {
    pub health: Health,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Running {
    pub async fn ready(&self) {
        until("the process is ready", async || self.health.is_ready().0).await;
    }

    pub async fn stop(self) {
        self.stop.cancel();
        self.task.await.unwrap();
    }
}

/// Polls until the condition holds.
pub async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    for _ in 0..6_000 {
        if holds().await {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("timed out waiting until: {what}");
}

/// Waits for running work to finish, but not until a resync.
pub async fn rest() {
    tokio::time::sleep(Duration::from_secs(10)).await;
}
