//! A stage in virtual time: the real domains over a store in memory, with a simulated Flux and simulated pods.
//!
//! | file | plays |
//! |---|---|
//! | `cluster` | the API server of the namespace, and Kubernetes' controllers |
//! | `flux`, `kustomize` | Flux with Helm and Kustomize |
//! | `pushing` | `konfidence push` |
//! | `saved` | a stop and a start of all this, for the stages that a release has recorded |

mod cluster;
mod flux;
mod kustomize;
mod pushing;
mod saved;

use std::collections::BTreeMap;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex, MutexGuard};

use futures::executor::block_on;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::BoxFuture;
use konfidence_sdk::application::{Applications, LiveError, LiveObjects, LiveRequest, VectorSource};
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::delivery::{Delivery, Settings};
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::policy::{Policies, StageName};
use konfidence_sdk::project::{Place, Project, Request};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::registry::{MemoryRegistry, RegistryError};
use konfidence_sdk::store::{Key, MemoryStore, Namespace, Object};
use konfidence_sdk_core::kernel::{Domain, Observer, Reconciler, Report, Runner, StoreOver, Task, WatchOver};
use konfidence_sdk_sim::internal::fixture::{NamedObjects, condition_of, text};
use konfidence_sdk_sim::internal::flux::{self as stand_in, Outcome};
use konfidence_types::delivery::{APPLICATION_TYPE, DeploymentTarget, EndpointSlice, Service};
use konfidence_types::deployer::{COPY_LABEL, Deployment, HelmRelease, Kustomization, OciRepository};
use konfidence_types::{SourceRef, TargetRef, VectorTemplate};
use serde_json::{Value, json};

use self::cluster::Cluster;
use self::flux::Flux;
pub use self::saved::Saved;
use crate::judge::{is_ending, is_ready, name, selects};
use crate::play::{Progress, StageStatus};
use crate::{App, ByHand, Judge, Outage, Seen, Stage};

const PROJECT: &str = "shop";
const REGISTRY: &str = "registry.example/shop";
const HOST: &str = "registry.example";
/// The namespace of an application that shares it.
const SHARED: &str = "apps";
/// Maximum number of seconds for any wait.
const PATIENCE: i64 = 900;
/// Maximum number of writes at one moment.
const MAX_WRITES: usize = 300;
/// Maximum number of requests in a restart and the two minutes after it. Each workload and Service is read once a minute (D282).
const MAX_READS_AT_REST: usize = 40;

/// Runs a domain until it is idle, and returns its next wake-up.
type Process = Box<dyn FnMut() -> Option<Timestamp>>;

/// The cause of the unwinding with which the controllers crash.
struct Crashed;

/// What the controllers share with the world around them.
#[derive(Debug, Default)]
struct Around {
    cluster: Cluster,
    flux: Flux,
    judge: Judge,
    pushed: Vec<App>,
    /// Number of writes after which the controllers crash.
    fuse: Option<usize>,
    /// The namespace of each request about a live object.
    requests: Vec<String>,
    /// Number of writes in the present round.
    writes: usize,
    /// The first state with each phase, while a release is being recorded.
    saved: Option<BTreeMap<String, Saved>>,
}

struct Shared(MemoryStore, Mutex<Around>);

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the simulated cluster")
    }
}

/// One Stage `dev` with its namespace.
pub struct Simulated {
    store: MemoryStore,
    clock: ManualClock,
    /// That of the landscape.
    namespace: String,
    is_shared: bool,
    registry: MemoryRegistry,
    shared: Arc<Shared>,
    processes: Vec<Process>,
    /// What the store has been given of the cluster's objects, by `KIND NAME`.
    mirrored: BTreeMap<String, Value>,
}

impl Around {
    fn check(&mut self) {
        let objects = self.cluster.objects.values().cloned().collect();
        self.judge.after_write(&Seen { objects, ..Seen::default() });
        if self.cluster.had_early_hook {
            self.judge.faults.insert("a hook that follows the update has run before the pods were ready".into());
        }
    }
}

impl LiveObjects for Shared {
    fn send<'a>(&'a self, request: &'a LiveRequest) -> BoxFuture<'a, Result<Value, LiveError>> {
        let mut around = self.1.lock().unwrap();
        around.requests.extend((!request.is_cluster_wide).then(|| request.namespace.clone()));
        let before = around.cluster.version;
        let answer = around.cluster.answer(request).map_err(|code| LiveError::new(code, "refused".into(), Vec::new()));
        if around.cluster.version != before {
            around.check();
        }
        Box::pin(async { answer })
    }
}

impl<D: Domain> Observer<D> for Shared {
    fn step(&self, _: &D::Key, report: &Report<D>) {
        let is_write =
            matches!(report.step.task, Task::Write(_)) || format!("{:?}", report.step.action) == "ChangeLiveObject";
        if !is_write || report.result.is_err() {
            return;
        }
        let mut around = self.1.lock().unwrap();
        around.writes += 1;
        assert!(around.writes < MAX_WRITES, "the controllers write for ever: {:?}", report.step.action);
        around.save_if_new(&self.0);
        let left = around.fuse.take();
        around.fuse = left.and_then(|left| left.checked_sub(1));
        drop(around);
        if left == Some(0) {
            resume_unwind(Box::new(Crashed));
        }
    }
}

impl NamedObjects for Simulated {
    fn memory(&self) -> &MemoryStore {
        &self.store
    }

    fn key<K: Object>(&self, name: &str) -> Key<K> {
        match &*K::kind(&()) {
            "Namespace" => Key::new("", name),
            "VectorTemplate" => Key::new(PROJECT, name),
            "Deployment" | "EndpointSlice" | "Service" if self.is_shared => Key::new(SHARED, name),
            _ => Key::new(&self.namespace, name),
        }
    }
}

impl Simulated {
    /// Returns an empty stage for `app`, with its neighbours.
    pub fn for_app(app: &App) -> Self {
        let clock = ManualClock::new("2026-09-01T06:00:00Z".parse().unwrap());
        let store = MemoryStore::with_clock(Arc::new(clock.clone()));
        let project = Project::builder(PROJECT)
            .landscape("dev", ["dev"])
            .template("application", "registry.example/shop//menu", ["registry.example/shop//bread:1.0.0"])
            .config("to-dev", SourceRef::template("application"), TargetRef::stage("dev", "dev"));
        let project = block_on(project.create(store.clone())).unwrap();
        let dev = block_on(project.stage(Place { landscape: "dev", name: "dev" })).unwrap();
        let namespace = dev.metadata.namespace.clone().unwrap();
        let stage = Self::over(store, clock, &namespace, app.is_shared, Around::default());
        let shared = app.is_shared.then_some(SHARED);
        shared.inspect(|name| stage.write::<Namespace>(name, json!({})));
        stage.write::<Namespace>(&namespace, json!({"metadata": {"labels": {konfidence_types::label::KEEP: "true"}}}));
        stage.write::<DeploymentTarget>(
            "own",
            json!({"spec": {"type": APPLICATION_TYPE, "connection": {"type": "local"}, "applicationNamespace": shared}}),
        );
        stage.write::<VectorTemplate>("application", json!({"spec": {"uploadTarget": format!("{REGISTRY}/vector")}}));
        for object in app.neighbours(shared.unwrap_or(&namespace)) {
            stage.around().cluster.put(object);
        }
        stage
    }

    fn over(store: MemoryStore, clock: ManualClock, namespace: &str, is_shared: bool, around: Around) -> Self {
        let shared = Arc::new(Shared(store.clone(), Mutex::new(around)));
        let registry = MemoryRegistry::new();
        let mut stage = Self {
            store,
            clock,
            namespace: namespace.into(),
            is_shared,
            registry,
            shared,
            processes: Vec::new(),
            mirrored: BTreeMap::new(),
        };
        stage.restart();
        stage
    }

    fn around(&self) -> MutexGuard<'_, Around> {
        self.shared.1.lock().unwrap()
    }

    fn restart(&mut self) {
        let vectors = VectorSource::new(Arc::new(self.registry.clone()), vec![REGISTRY.parse().unwrap()]);
        let applications = Applications::default().with_vectors(vectors).with_live_objects(self.shared.clone());
        let promotions = Promotions::default();
        promotions.await_policies(self.store.clone());
        self.processes = vec![
            self.process(promotions),
            self.process(Delivery::new(Settings::default())),
            self.process(Policies::default()),
            self.process(applications),
        ];
    }

    fn process<D: Domain<Store: StoreOver<MemoryStore> + WatchOver<MemoryStore>>>(&self, domain: D) -> Process {
        let reconciler = Reconciler::over(domain, self.store.clone(), Arc::new(self.clock.clone()), Arc::new(NoEvents));
        let mut runner =
            Runner::new(Box::leak(Box::new(reconciler.observed_by(self.shared.clone()))), self.store.clone());
        Box::new(move || {
            block_on(runner.run_until_idle()).unwrap();
            runner.wake_up()
        })
    }

    /// Lets everything work once. If nothing has changed, time passes. Returns whether anything will happen before `end`.
    fn round(&mut self, end: Timestamp) -> bool {
        let versions = |stage: &Self| (stage.store.engine().revision(), stage.around().cluster.version);
        let before = versions(self);
        let now = self.clock.now();
        self.around().cluster.now = now;
        self.around().writes = 0;
        let running = catch_unwind(AssertUnwindSafe(|| self.processes.iter_mut().filter_map(|run| run()).min()));
        let wake_up = running.unwrap_or_else(|cause| {
            if !cause.is::<Crashed>() {
                resume_unwind(cause);
            }
            self.restart();
            Some(now)
        });
        let is_busy = self.run_flux() | self.around().cluster.run();
        self.around().check();
        self.mirror();
        if before == versions(self) {
            let next = wake_up.into_iter().chain(is_busy.then(|| now + SignedDuration::from_secs(1))).min();
            let Some(next) = next.filter(|next| *next <= end) else { return false };
            self.clock.set(next);
        }
        true
    }

    fn run_flux(&self) -> bool {
        let pull = self.registry.behaviour(HOST).outage.map_or(Outcome::Succeeds, |_| Outcome::Fails("it is down"));
        let is_due = |source: &&Value| {
            stand_in::is_due(source)
                || (condition_of(source, "Ready")["status"] == "True") != (pull == Outcome::Succeeds)
        };
        for source in self.all::<OciRepository>().iter().filter(is_due) {
            let patch = stand_in::reconcile(source, &[], pull, self.clock.now());
            if let Some(patch) = patch {
                self.write::<OciRepository>(name(source), patch);
            }
        }
        let sources = self.all::<OciRepository>();
        let objects = [self.all::<Kustomization>(), self.all::<HelmRelease>()].concat();
        let Around { flux, cluster, .. } = &mut *self.around();
        flux.collect(&objects, cluster);
        let mut is_busy = false;
        for object in &objects {
            let (patch, goes_on) = flux.reconcile(object, &sources, cluster);
            is_busy |= goes_on;
            match patch {
                Some(patch) if object["kind"] == "HelmRelease" => self.write::<HelmRelease>(name(object), patch),
                Some(patch) => self.write::<Kustomization>(name(object), patch),
                None => {}
            }
        }
        is_busy
    }

    /// Gives the store the live objects that the controllers watch.
    fn mirror(&mut self) {
        let [services, pods, mut deployments] =
            ["Service", "Pod", "Deployment"].map(|it| self.around().cluster.all(it));
        deployments.retain(|deployment| deployment["metadata"]["labels"][COPY_LABEL].is_string());
        let slice = |service: &Value| {
            let selected = pods.iter().filter(|pod| selects(service, pod) && !is_ending(pod));
            let endpoints: Value = selected.map(|pod| json!({"conditions": {"ready": is_ready(pod)}})).collect();
            let mut labels = service["metadata"]["labels"].clone();
            labels["kubernetes.io/service-name"] = name(service).into();
            json!({"metadata": {"name": name(service), "labels": labels}, "endpoints": endpoints, "ports": [{"name": "http", "port": 8080}]})
        };
        self.mirror_kind::<EndpointSlice>(&services.iter().map(slice).collect::<Vec<_>>());
        self.mirror_kind::<Service>(&services);
        self.mirror_kind::<Deployment>(&deployments);
    }

    fn mirror_kind<K: Object>(&mut self, objects: &[Value]) {
        for object in objects {
            let mut copy = object.clone();
            copy["metadata"] =
                json!({"labels": object["metadata"]["labels"], "annotations": object["metadata"]["annotations"]});
            if self.mirrored.insert(format!("{} {}", K::kind(&()), name(object)), copy.clone()).as_ref() != Some(&copy)
            {
                if !self.get::<K>(name(object)).is_null() {
                    self.delete::<K>(name(object));
                }
                NamedObjects::create::<K>(self, name(object), copy);
            }
        }
        for gone in self.all::<K>().iter().filter(|stored| objects.iter().all(|object| name(object) != name(stored))) {
            self.mirrored.remove(&format!("{} {}", K::kind(&()), name(gone)));
            self.delete::<K>(name(gone));
        }
    }

    /// Runs until `is_reached` holds, which it returns, or until nothing happens any more.
    fn run_until(&mut self, mut is_reached: impl FnMut(&Self) -> bool) -> bool {
        let end = self.clock.now() + SignedDuration::from_secs(PATIENCE);
        for _ in 0..20_000 {
            let goes_on = self.round(end);
            if is_reached(self) || !goes_on {
                return goes_on || is_reached(self);
            }
        }
        panic!("the controllers do not come to rest: {}", self.status().0);
    }

    /// Returns the Stage.
    pub fn status(&self) -> StageStatus {
        StageStatus(self.get::<konfidence_types::Stage>("dev"))
    }

    /// Gives the account its rights in the shared namespace, or takes them.
    pub fn set_consent(&self, is_given: bool) {
        self.around().cluster.lacks_consent = !is_given;
    }

    /// Returns the namespace of each request about a live object so far.
    pub fn requests(&self) -> Vec<String> {
        self.around().requests.clone()
    }

    /// Returns the live object `KIND NAME`, or null.
    pub fn live(&self, title: &str) -> Value {
        self.around().cluster.get(title).clone()
    }

    /// Accepts the findings that have stopped the last push, whatever they are.
    pub fn accept(&self) {
        let ready = text(&condition_of(&self.status().0, "Ready")["message"]).to_owned();
        let hash = &ready.split_once("--accept ").unwrap().1[..8];
        block_on(self.policies().retry_rollout(&stage_name(), None, Some(hash), "anna")).unwrap();
    }

    /// Lets this many seconds pass.
    pub fn wait(&mut self, seconds: i64) {
        let end = self.clock.now() + SignedDuration::from_secs(seconds);
        while self.round(end) {}
    }

    /// Lets the interval of Flux pass. Only a `Kustomization` restores a replica count then.
    pub fn repair_drift(&mut self) {
        if self.get::<HelmRelease>("konfidence").is_null() {
            self.around().flux.states.get_mut("konfidence").unwrap().retry_at = Some(0);
            self.run_until(|_| false);
        }
    }

    /// Deletes the live object `KIND NAME` by hand.
    pub fn delete_by_hand(&self, title: &str) {
        self.around().cluster.delete(title);
    }

    /// Changes the live object `KIND NAME` by hand, and lets a few seconds pass.
    pub fn patch_by_hand(&mut self, title: &str, patch: &Value) {
        self.around().cluster.merge(title, patch);
        self.wait(5);
    }

    /// Returns what delivery says in `konfidence explain`.
    pub fn explain(&self) -> String {
        let delivery = Delivery::new(Settings::default());
        let delivery = Reconciler::over(delivery, self.store.clone(), Arc::new(self.clock.clone()), Arc::new(NoEvents));
        let stage: konfidence_types::Stage = serde_json::from_value(self.status().0).unwrap();
        block_on(delivery.explain_affected(&stage)).unwrap().to_string()
    }

    fn seen(&self) -> Seen {
        self.status().seen(self.around().cluster.objects.values().cloned().collect())
    }

    /// Returns the operations on the Stage.
    pub fn policies(&self) -> Reconciler<Policies> {
        Policies::over(self.store.clone()).with_clock(self.clock.clone())
    }

    fn promotions(&self) -> Reconciler<Promotions> {
        Promotions::over(self.store.clone()).with_clock(self.clock.clone())
    }

    /// Returns how far the release of the last push is, and accepts its findings.
    fn progress(&self) -> Progress {
        let version = self.around().pushed.last().map_or(0, |app| app.version);
        let progress = self.status().progress_of(version);
        let Progress::Stopped(hash) = progress else { return progress };
        block_on(self.policies().retry_rollout(&stage_name(), None, Some(&hash), "anna")).unwrap();
        Progress::UnderWay
    }
}

fn stage_name() -> StageName {
    StageName::new(PROJECT, "dev", "dev")
}

impl Stage for Simulated {
    fn push(&mut self, app: &App, replaces: bool) {
        let vector = pushing::push(app, &self.namespace, &self.registry, &mut self.around().flux);
        self.around().pushed.push(app.clone());
        block_on(self.promotions().publish(&self.key("application"), &vector)).unwrap();
        if replaces {
            // The release before it may have ended already.
            _ = block_on(self.policies().abort(&stage_name(), None, "anna", "a fix replaces it"));
        }
    }

    fn await_end(&mut self) -> bool {
        self.run_until(|stage| stage.progress() != Progress::UnderWay);
        self.progress() == Progress::Serves
    }

    fn await_state(&mut self, is_reached: &dyn Fn(&Seen) -> bool) -> bool {
        self.run_until(|stage| stage.progress() != Progress::UnderWay || is_reached(&stage.seen()));
        self.progress() == Progress::UnderWay
    }

    fn abort(&mut self) {
        let refusal = block_on(self.policies().abort(&stage_name(), None, "anna", "it fails")).err();
        self.around().judge.faults.extend(refusal.map(|refusal| format!("an abort is refused: {refusal}")));
        self.await_end();
    }

    fn roll_back(&mut self) {
        let before = self.status().active();
        let (project, stage) =
            (Project::open(self.store.clone(), PROJECT).with_clock(Arc::new(self.clock.clone())), stage_name());
        let (place, request) =
            (Place { landscape: &stage.landscape, name: &stage.name }, Request::by("anna").comment("slow"));
        let mut outcome = block_on(project.roll_back(place, None, &request));
        // The vector whose Service a neighbour has taken was failing, so a person has to name it (R110).
        if outcome.as_ref().is_err_and(|refusal| refusal.to_string().contains("Service extra of the active vector")) {
            let earlier = self.status().0["status"]["vectorHistory"][1].take();
            outcome = block_on(project.roll_back(place, earlier.as_str(), &request));
        }
        outcome.unwrap();
        self.run_until(|stage| stage.status().active() != before);
    }

    fn by_hand(&mut self, change: ByHand, app: &App) {
        let (title, patch) = change.patch(app, if self.is_shared { SHARED } else { &self.namespace });
        self.around().cluster.merge(&title.replace('/', " "), &patch);
        self.run_until(|_| false);
        if matches!(change, ByHand::ScaleDatabase | ByHand::StopWorker) {
            self.repair_drift();
        }
    }

    fn set_outage(&mut self, outage: Outage, is_down: bool) {
        match outage {
            Outage::Registry => {
                self.registry.configure(HOST, |it| it.outage = is_down.then_some(RegistryError::Forbidden));
            }
            Outage::Broker if is_down => self
                .around()
                .cluster
                .put(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "outage"}})),
            Outage::Broker => self.delete_by_hand("ConfigMap outage"),
        }
        // They forget the vectors that they have read.
        self.restart();
    }

    fn push_again(&mut self) {
        let app = self.around().pushed.last().unwrap().clone();
        pushing::push_again(&app, self);
    }

    fn linger(&mut self) -> (Seen, String) {
        self.wait(300);
        (self.seen(), self.status().to_string())
    }

    fn create(&mut self, object: &Value) {
        self.around().cluster.put(object.clone());
        // A rollback fetches nothing, so it may reach the object within the next round.
        self.around().check();
    }

    fn resume(&mut self, app: &App) {
        self.around().cluster.merge(&app.front_end().replace('/', " "), &json!({"spec": {"paused": null}}));
    }

    fn crash_after(&mut self, writes: usize) {
        self.around().fuse = Some(writes);
    }

    fn rest(&mut self, app: &App) -> Seen {
        self.run_until(|_| false);
        let (requests, version) = (self.requests().len(), self.around().cluster.version);
        self.clock.set(self.clock.now() + SignedDuration::from_secs(PATIENCE));
        self.restart();
        self.wait(150);
        let serving = condition_of(&self.status().0, "Serving").clone();
        // A Service that the neighbour has taken leads to no pod of the vector, and the Stage is right to say so.
        let serves = serving["status"] == "True" || (app.has_extra && !self.seen().has_own("Service extra"));
        let around = &mut *self.around();
        let is_restless = around.cluster.version != version || around.requests.len() > requests + MAX_READS_AT_REST;
        around
            .judge
            .faults
            .extend(is_restless.then(|| format!("it does not rest: {} requests", around.requests.len() - requests)));
        around.judge.faults.extend((!serves).then(|| format!("it does not serve: {}", text(&serving["message"]))));
        let objects = around.cluster.objects.values().cloned().collect();
        self.status().seen(objects)
    }

    fn seconds(&self) -> u64 {
        self.clock.now().as_second().unsigned_abs()
    }

    fn judge(&mut self, action: &mut dyn FnMut(&mut Judge)) {
        action(&mut self.around().judge);
    }
}
