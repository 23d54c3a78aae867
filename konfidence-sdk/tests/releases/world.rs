//! The Stages `eu/test` and `eu/prod` under five domains, with a deployer and a Gateway that answer at once.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex};

pub(super) use futures::executor::block_on;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::application::Applications;
use konfidence_sdk::policy::OverrideFor;
use konfidence_sdk::promotion::Asked;
use konfidence_types::cluster::Anchor;
use konfidence_types::delivery::{EndpointSlice, Service, VectorActivation, VectorDeployment};
use konfidence_types::gateway::{Gateway, GatewayClass, HttpRoute};
use konfidence_types::policy::PREVIEW_HEADER;
pub(super) use konfidence_types::policy::{Author, StagePolicy};
use konfidence_types::{GoDuration, SourceRef, TargetRef};
pub(super) use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig};
pub(super) use serde_json::{Value, json};

use super::invariants::{Invariants, Killed, share};
use konfidence_sdk::application::LiveObjects;
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::delivery::{Delivery, Settings};
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::history::Histories;
use konfidence_sdk::notification::Notifications;
use konfidence_sdk::outgoing::{NoResponse, Outgoing, Request, Response};
use konfidence_sdk::project::{self, Endorsed, Place, Project};
use konfidence_sdk::promotion::Promotions;
pub(super) use konfidence_sdk::store::Key;
use konfidence_sdk::store::{MemoryStore, Object};
use konfidence_sdk_core::kernel::{Domain, Reconciler, Runner, StoreOver, WatchOver};
use konfidence_sdk_core::policy::{Checks, Policies, Readings, Refusal, RolloutState, StageGates, StageName};
use konfidence_sdk_delivery::remote::{Contacts, Keeper, Tethered, stand_in};
use konfidence_sdk_deployer::VectorSource;
pub(super) use konfidence_sdk_sim::internal::fixture::NamedObjects;
use konfidence_sdk_sim::internal::fixture::{condition_of, describe, pass_time};

/// A Tuesday.
const START: &str = "2026-09-01T06:00:00Z";
pub(super) const HOUR: i64 = 3600;

type Answer = Box<dyn Fn(&Request) -> Result<Response, String> + Send>;
/// Runs a domain until it is idle, and returns its next wake-up.
type Process = Box<dyn FnMut() -> Option<Timestamp>>;

/// An error that says `too slow` stands for a request that was sent, and not answered whole and in time.
struct Outside(Arc<Mutex<(Answer, Vec<Request>)>>);

#[async_trait::async_trait]
impl Outgoing for Outside {
    async fn send(&self, request: &Request) -> Result<Response, String> {
        let (answer, sent) = &mut *self.0.lock().unwrap();
        sent.push(request.clone());
        answer(request)
    }

    async fn probe(&self, request: &Request) -> Result<Response, NoResponse> {
        let unanswered =
            |why: String| if why == "too slow" { NoResponse::Unfinished(why) } else { NoResponse::Unreached(why) };
        self.send(request).await.map_err(unanswered)
    }
}

pub(super) struct World {
    pub(super) store: MemoryStore,
    pub(super) clock: ManualClock,
    /// That of the Stages.
    pub(super) namespace: String,
    pub(super) promotions: Reconciler<Promotions>,
    pub(super) policies: Reconciler<Policies>,
    pub(super) invariants: Arc<Invariants>,
    /// The domains that are down, or `deployer`.
    pub(super) down: Vec<&'static str>,
    /// The `Ingress` of the next deployments.
    pub(super) ingress: Value,
    /// The names of their results.
    pub(super) paths: Vec<&'static str>,
    /// Where the domain `application` reads vectors. `None`: it does not run.
    pub(super) vectors: Option<VectorSource>,
    /// The objects that run, as that domain reaches them.
    pub(super) live: Option<Arc<dyn LiveObjects>>,
    /// Whether the cluster `eu` has an agent, whose domains are down as `agent`.
    pub(super) has_agent: bool,
    /// Whether only the domains run that an agent starts after a rollback in its cluster.
    pub(super) stands_in: bool,
    outside: Arc<Mutex<(Answer, Vec<Request>)>>,
    processes: Vec<(&'static str, Process)>,
}

pub(super) fn vector(version: u32) -> String {
    format!("registry.example/bakery//menu:{version}")
}

pub(super) fn prod() -> StageName {
    StageName::new("bakery", "eu", "prod")
}

/// Parses `name` or `name:group`.
pub(super) fn user(text: &str) -> Author {
    let mut parts = text.split(':');
    Author::new(parts.next().unwrap(), parts.map(Into::into).collect())
}

pub(super) fn yaml(text: &str) -> Value {
    serde_saphyr::from_str(&format!("{{{text}}}")).unwrap()
}

pub(super) fn settings() -> Settings {
    let mut settings = Settings::default();
    settings.warm_up = SignedDuration::ZERO;
    settings
}

/// Returns `response` with a change.
pub(super) fn changed(mut response: Response, change: impl FnOnce(&mut Response)) -> Response {
    change(&mut response);
    response
}

#[track_caller]
pub(super) fn assert_has(text: &impl ToString, part: &str) {
    let text = text.to_string();
    assert!(text.contains(part), "{part:?} is not in {text:?}");
}

fn holds(type_: &str, generation: &Value) -> Value {
    json!({"type": type_, "status": "True", "reason": type_, "message": "", "lastTransitionTime": START, "observedGeneration": generation})
}

impl World {
    /// Each Stage has a template and a config of its name.
    pub(super) fn new() -> Self {
        Self::without(Vec::new())
    }

    /// Returns a world in which some domains have never run.
    pub(super) fn without(down: Vec<&'static str>) -> Self {
        let clock = ManualClock::new(START.parse().unwrap());
        let store = MemoryStore::with_clock(Arc::new(clock.clone()));
        let project = ["test", "prod"].into_iter().fold(
            Project::builder("bakery").landscape("eu", ["test", "prod"]),
            |project, name| {
                let project =
                    project.template(name, "registry.example/bakery//menu", ["registry.example/bakery//bread:1.0.0"]);
                project.config(name, SourceRef::template(name), TargetRef::stage("eu", name))
            },
        );
        let project = block_on(project.create(store.clone())).unwrap();
        let stage = block_on(project.stage(Place { landscape: "eu", name: "prod" })).unwrap();
        let namespace = stage.metadata.namespace.clone().unwrap();
        let mut world = Self {
            promotions: Promotions::over(store.clone()).with_clock(clock.clone()),
            policies: Policies::over(store.clone()).with_clock(clock.clone()),
            invariants: Arc::new(Invariants::new(&store, &namespace)),
            down,
            ingress: json!({"Enabled": true}),
            paths: vec!["shop"],
            vectors: None,
            live: None,
            has_agent: false,
            stands_in: false,
            outside: Arc::new(Mutex::new((Box::new(|_| Ok(Response::new(200, ""))), Vec::new()))),
            processes: Vec::new(),
            store,
            clock,
            namespace,
        };
        world.write::<GatewayClass>("proxy", yaml("spec: {controllerName: example.com/proxy}"));
        let spec = yaml("gatewayClassName: proxy, listeners: [{name: http, protocol: HTTP}]");
        world.write::<Gateway>(
            "konfidence-router",
            json!({"spec": spec, "status": {"conditions": [holds("Programmed", &json!(1))]}}),
        );
        world.restart();
        world.settle();
        world
    }

    /// Returns a world in which prod serves version 1, and has then got a policy.
    pub(super) fn with(policy: &str) -> Self {
        let mut world = Self::new();
        world.publish("prod", 1);
        world.policy("main", policy);
        world
    }

    pub(super) fn restart(&mut self) {
        let applications = self.live.clone().into_iter().fold(Applications::default(), Applications::with_live_objects);
        let applications = self.vectors.clone().map(|it| applications.with_vectors(it));
        if self.stands_in {
            self.exchange_hub(stand_in(&serde_json::from_value(self.get::<Anchor>("stage.prod")).unwrap()));
            let tethered = Tethered::to_stand_in(self.store.clone(), "eu");
            self.processes = vec![
                self.process(Keeper::of_stand_in("eu")),
                ("agent", self.process_over(Delivery::new(settings()).in_agent(), tethered.clone())),
            ];
            let deployer = applications.map(|domain| ("application", self.process_over(domain, tethered)));
            return self.processes.extend(deployer);
        }
        let outside = self.outside.clone();
        let outgoing = Arc::new(Outside(outside));
        let promotions = Promotions::default();
        promotions.await_policies(self.store.clone());
        self.processes = vec![
            self.process(promotions),
            self.process(Histories::default()),
            self.process(Delivery::new(settings())),
            self.process(Policies::new(Checks::new(outgoing.clone(), "bakery"))),
            self.process(Notifications::new(outgoing.clone(), Some("https://console.example"))),
        ];
        self.processes.extend(applications.map(|domain| {
            if self.has_agent {
                ("agent", self.process_over(domain, Tethered::to_hub(self.store.clone(), "eu")))
            } else {
                self.process(domain)
            }
        }));
        if self.has_agent {
            let tethered = Tethered::to_hub(self.store.clone(), "eu");
            self.processes.extend([
                self.process(Contacts::new("bakery")),
                self.process(Keeper::new("eu")),
                ("agent", self.process_over(Delivery::new(settings()).in_agent(), tethered.clone())),
                ("agent", self.process_over(Readings::new(Checks::new(outgoing, "bakery")), tethered)),
            ]);
        }
    }

    fn process<D: Domain<Store: StoreOver<MemoryStore> + WatchOver<MemoryStore>>>(
        &self,
        domain: D,
    ) -> (&'static str, Process) {
        (D::NAME, self.process_over(domain, self.store.clone()))
    }

    fn process_over<S, D: Domain<Store: StoreOver<S> + WatchOver<MemoryStore>>>(&self, domain: D, store: S) -> Process {
        let reconciler = Reconciler::over(domain, store, Arc::new(self.clock.clone()), Arc::new(NoEvents));
        let mut runner =
            Runner::new(Box::leak(Box::new(reconciler.observed_by(self.invariants.clone()))), self.store.clone());
        Box::new(move || {
            block_on(runner.run_until_idle()).unwrap();
            runner.wake_up()
        })
    }

    /// Runs `body`, and restarts the controllers if they are killed in it.
    pub(super) fn surviving<T>(&mut self, body: impl FnOnce(&mut Self) -> T) -> Option<T> {
        catch_unwind(AssertUnwindSafe(|| body(self)))
            .map_err(|cause| if cause.is::<Killed>() { self.restart() } else { resume_unwind(cause) })
            .ok()
    }

    /// Lets everything that is not down work once, and returns the next wake-up. After a kill, that is now.
    pub(super) fn round(&mut self) -> Option<Timestamp> {
        self.deploy_and_program();
        self.surviving(|world| {
            world.processes.iter_mut().filter(|(name, _)| !world.down.contains(name)).filter_map(|(_, run)| run()).min()
        })
        .unwrap_or(Some(self.clock.now()))
    }

    pub(super) fn settle(&mut self) -> Option<Timestamp> {
        for _ in 0..200 {
            let (before, wake_up) = (self.revision(), self.round());
            if before == self.revision() {
                return wake_up;
            }
        }
        panic!("the controllers do not come to rest: {}", self.get::<Stage>("prod"));
    }

    /// Only the wake-ups that the domains have asked for make them act.
    pub(super) fn wait(&mut self, seconds: i64) {
        pass_time(&self.clock.clone(), seconds, || self.settle());
    }

    fn deploy_and_program(&self) {
        for deployment in self.all::<VectorDeployment>() {
            let id = deployment["metadata"]["name"].as_str().unwrap();
            if deployment["status"]["deploymentResults"].is_null() && !self.down.contains(&"deployer") {
                if self.has_agent && self.get::<Service>(id).is_null() {
                    super::clusters::create_service(self, &deployment);
                }
                self.write::<Service>(id, yaml("spec: {ports: [{port: 80}]}"));
                let labels = json!({"kubernetes.io/service-name": id, "konfidence.cloud/vector-deployment-name": id});
                self.write::<EndpointSlice>(
                    id,
                    json!({"metadata": {"labels": labels}, "endpoints": [{}], "ports": [{"name": "", "port": 80}]}),
                );
                let spec = json!({"Namespace": self.namespace, "K8sName": id, "ServicePorts": [{"port": 80}], "Ingress": self.ingress});
                let results = json!({"menu": self.paths.iter().map(|name| json!({"name": name, "type": "http-k8s-service", "spec": spec})).collect::<Value>()});
                self.write::<VectorDeployment>(
                    id,
                    json!({"status": {"conditions": [holds("Ready", &json!(1))], "deploymentResults": results}}),
                );
            }
        }
        for route in self.all::<HttpRoute>() {
            let conditions = ["Accepted", "ResolvedRefs"].map(|type_| holds(type_, &route["metadata"]["generation"]));
            let parent = json!({"parentRef": route["spec"]["parentRefs"][0], "controllerName": "example.com/proxy", "conditions": conditions});
            self.write::<HttpRoute>(
                route["metadata"]["name"].as_str().unwrap(),
                json!({"status": {"parents": [parent]}}),
            );
        }
    }

    /// Returns `status/reason: message`.
    pub(super) fn condition<K: Object>(&self, name: &str, type_: &str) -> String {
        describe(condition_of(&self.get::<K>(name), type_))
    }

    pub(super) fn revision(&self) -> u64 {
        self.store.engine().revision()
    }

    pub(super) fn answer(&self, answer: impl Fn(&Request) -> Result<Response, String> + Send + 'static) {
        self.outside.lock().unwrap().0 = Box::new(answer);
    }

    /// Answers as the Gateway does: it marks the response to a request that has the preview header of a vector.
    pub(super) fn answer_through_gateway(&self, status: u16, body: Result<&'static str, &'static str>) {
        let store = self.store.clone();
        self.answer(move |request| {
            let activations = store.collection::<VectorActivation>().list(None).items;
            let previewed = activations.iter().find(|activation| {
                let secret = &activation.json()["metadata"]["uid"];
                request.headers.iter().any(|(name, value)| *name == PREVIEW_HEADER && secret == value)
            });
            let mark = previewed.map(|activation| (PREVIEW_HEADER.into(), activation.name().into()));
            Ok(changed(Response::new(status, body?), |it| it.headers = mark.into_iter().collect()))
        });
    }

    /// Takes the outgoing requests since the last call.
    pub(super) fn sent(&self) -> Vec<Request> {
        std::mem::take(&mut self.outside.lock().unwrap().1)
    }
}

/// Objects, each in the namespace in which its kind belongs.
impl NamedObjects for World {
    fn memory(&self) -> &MemoryStore {
        &self.store
    }

    fn key<K: Object>(&self, name: &str) -> Key<K> {
        match &*K::kind(&()) {
            "GatewayClass" | "Namespace" | "UpgradeRun" => Key::new("", name),
            "Stage" | "VectorDeployment" | "VectorActivation" | "Service" | "EndpointSlice" | "Gateway"
            | "HTTPRoute" | "Job" | "Deployment" | "DeploymentTarget" | "OCIRepository" | "Kustomization"
            | "HelmRelease" | "Anchor" | "Pod" => Key::new(&self.namespace, name),
            "ConfigMap" if name.ends_with(".application") => Key::new("konfidence-system", name),
            _ => Key::new("bakery", name),
        }
    }
}

/// What users do to prod, and see of it. Each action takes a second.
impl World {
    pub(super) fn policy(&mut self, name: &str, fields: &str) {
        let mut spec = yaml("target: {landscape: eu, stages: [prod]}");
        json_patch::merge(&mut spec, &yaml(fields));
        self.write::<StagePolicy>(name, json!({"spec": spec}));
        self.wait(1);
    }

    pub(super) fn publish(&mut self, stage: &str, version: u32) {
        block_on(self.promotions.publish(&self.key(stage), &vector(version))).unwrap();
        self.wait(1);
    }

    pub(super) fn promote(&mut self, version: u32, by: &str, reason: &str) {
        block_on(self.promotions.promote(&self.key("prod"), &vector(version), Asked::by(by).comment(reason))).unwrap();
        self.wait(1);
    }

    pub(super) fn newest(&self) -> VectorPromotion {
        let all = self.all::<VectorPromotion>().into_iter().filter(|it| it["spec"]["target"]["name"] == "prod");
        serde_json::from_value(all.max_by_key(|it| it["spec"]["sequence"].as_i64()).unwrap()).unwrap()
    }

    fn project(&self) -> Project<MemoryStore> {
        Project::open(self.store.clone(), "bakery").with_clock(Arc::new(self.clock.clone()))
    }

    pub(super) fn approve(&mut self, by: &str) -> Result<Endorsed, String> {
        let result = block_on(self.project().approve(&self.newest().metadata.name.unwrap(), &user(by).into()));
        self.wait(1);
        result.map_err(|refusal| refusal.to_string())
    }

    pub(super) fn roll_back(&mut self) -> Endorsed {
        self.roll_back_to(None).unwrap()
    }

    /// Rolls prod back as the command does.
    pub(super) fn roll_back_to(&mut self, to: Option<&str>) -> Result<Endorsed, String> {
        let result = block_on(self.project().roll_back(
            Place { landscape: "eu", name: "prod" },
            to,
            &project::Request::by("olga").comment("it burns"),
        ));
        self.wait(1);
        result.map_err(|refusal| refusal.to_string())
    }

    /// Overrides a gate of the newest promotion for an hour.
    pub(super) fn overrule(&mut self, gate: &str) {
        block_on(self.policies.override_gates(
            &prod(),
            OverrideFor::Promotion(&self.newest()),
            &[gate.into()],
            GoDuration::from_secs(3600),
            &user("olga:on-call"),
            "a hotfix",
        ))
        .unwrap();
        self.wait(1);
    }

    pub(super) fn proceed(&self) -> Result<(), Refusal> {
        let attempt = self.gates().rollout.map(|it| it.attempt).unwrap_or_default();
        block_on(self.policies.continue_rollout(&prod(), &attempt, &user("anna"), "")).map(drop)
    }

    pub(super) fn pause(&self) -> Result<(), Refusal> {
        block_on(self.policies.pause_rollout(&prod(), &user("anna"), "lunch")).map(drop)
    }

    pub(super) fn lift(&mut self, policy: &str) {
        block_on(self.policies.lift(&self.key(policy), "olga")).unwrap();
        self.wait(1);
    }

    /// Lets test follow prod.
    pub(super) fn promote_onward(&self) {
        let spec = yaml(
            "requireApproval: false, source: {kind: Stage, landscape: eu, name: prod}, target: {kind: Stage, landscape: eu, name: test}",
        );
        self.write::<VectorPromotionConfig>("onward", json!({"spec": spec}));
    }

    pub(super) fn abort(&self) -> Result<(), Refusal> {
        block_on(self.policies.abort(&prod(), None, "anna", "it looks wrong")).map(drop)
    }

    pub(super) fn retry(&self) -> Result<(), Refusal> {
        block_on(self.policies.retry_rollout(&prod(), None, None, "anna")).map(drop)
    }

    pub(super) fn gates(&self) -> StageGates {
        block_on(self.policies.gates(&prod())).unwrap()
    }

    /// Returns the reasons of the gates that hold the newest waiting promotion.
    pub(super) fn closed(&self) -> Vec<&'static str> {
        self.gates().promotions[0].gates.iter().filter(|it| !it.passes()).map(|it| it.reason).collect()
    }

    pub(super) fn rollout(&self) -> RolloutState {
        self.gates().rollout.unwrap()
    }

    pub(super) fn route(&self) -> Value {
        self.get::<HttpRoute>("konfidence-stage-prod")
    }

    /// Settles, and returns the active version, the one that prod asks for, and the percentage of that in the route.
    pub(super) fn state(&mut self) -> (u32, u32, i64) {
        self.settle();
        let (stage, version) = (self.get::<Stage>("prod"), |it: &Value| {
            it.as_str().and_then(|it| it.rsplit(':').next()?.parse().ok()).unwrap_or(0)
        });
        (version(&stage["status"]["active"]["vector"]), version(&stage["spec"]["vector"]), share(&stage, &self.route()))
    }
}
