//! The fixture: a project on a server, with running controllers and a user.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

pub(crate) use e2e::until;
use e2e::{Call, Controllers, Fault, Kind, Server, ShiftedClock, Turn, Wire, poll};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use jiff::SignedDuration;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::events::v1::Event;
use konfidence_controllers::metrics::Metrics;
use konfidence_kube::election::{self, Election};
use konfidence_kube::health::Health;
use konfidence_kube::process::Process;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::kernel::{Domain, Reconciler};
use konfidence_sdk::landscape::Landscapes;
use konfidence_sdk::store::{Key, Object, ObjectStore, Patch, Precondition, Query, StoreError, Version};
use konfidence_sdk_core::indexes::PROMOTIONS_BY_CONFIG;
use konfidence_sdk_core::promotion::{Promotions, Refusal, conditions_of};
use konfidence_types::{
    Component, Condition, Landscape, LandscapeSpec, SourceRef, Stage, StageSpec, TargetRef, VectorPromotion,
    VectorPromotionConfig, VectorPromotionConfigSpec, VectorTemplate, VectorTemplateSpec, condition, condition_type,
};
use kube::api::{DeleteParams, ListParams};
use kube::{Api, ResourceExt};
use libtest_mimic::Trial;
use serde_json::{Value, json};
use tokio::runtime::Builder;

/// Timeout for a whole case.
const CASE_TIMEOUT: Duration = Duration::from_mins(30);

/// Prefixes of the cases that also run over TCP, where only the transport differs: a whole promotion, a burst of watch
/// events, and connections that are cut by a restart.
const OVER_TCP: [&str; 3] = ["c1_", "p8_", "s5_a_restart"];

pub(crate) type Case = for<'a> fn(&'a Fixture) -> LocalBoxFuture<'a, ()>;

/// Returns the tests of a case, one per server.
pub(crate) fn trials(name: &str, case: Case) -> Vec<Trial> {
    let servers = [("in_process", Kind::InProcess), ("over_tcp", Kind::OverTcp), ("real", Kind::Real)];
    let trial = |(server, kind)| {
        Trial::test(format!("{server}::{name}"), move || {
            on(kind, case);
            Ok(())
        })
    };
    let over_tcp = OVER_TCP.iter().any(|prefix| name.starts_with(prefix));
    servers.into_iter().filter(|(_, kind)| over_tcp || *kind != Kind::OverTcp).map(trial).collect()
}

/// Runs a case in a new fixture.
fn on(kind: Kind, case: Case) {
    let turn = Turn::take(kind);
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let Some(server) = Server::of(&turn).await else { return };
        let fixture = Fixture::new(server).await;
        let ended = AssertUnwindSafe(async {
            fixture.set_up().await;
            tokio::time::timeout(CASE_TIMEOUT, case(&fixture)).await.expect("the case ends");
            let mut lacking = fixture.lacking(&fixture.wire);
            lacking.retain(|request| Some(request.as_str()) != fixture.expected_refusal.get());
            assert_eq!(lacking, Vec::<String>::new(), "the controllers lack these rights");
            assert_eq!(fixture.lacking(&fixture.user_wire), Vec::<String>::new(), "the user lacks these rights");
        });
        let ended = ended.catch_unwind().await;
        fixture.end().await;
        ended.unwrap_or_else(|panic| resume_unwind(panic));
    });
}

pub(crate) struct Fixture {
    pub(crate) server: Server,
    pub(crate) clock: ShiftedClock,
    /// The requests of the controllers.
    pub(crate) wire: Arc<Wire>,
    /// The requests of the user.
    pub(crate) user_wire: Arc<Wire>,
    /// The store with all permissions; its requests are not recorded.
    pub(crate) admin: KubeStore,
    /// The store of the user.
    pub(crate) user: KubeStore,
    /// Namespace of the project.
    pub(crate) project: String,
    /// A right that the controllers lack on purpose, and that this case makes them ask for.
    pub(crate) expected_refusal: Cell<Option<&'static str>>,
    managed: RefCell<String>,
    controllers: RefCell<Vec<Controllers>>,
    namespaces: RefCell<Vec<String>>,
    nudges: Cell<u32>,
}

impl Fixture {
    async fn new(server: Server) -> Self {
        let user_wire = Arc::new(Wire::default());
        let fixture = Self {
            clock: ShiftedClock::default(),
            wire: Arc::default(),
            admin: KubeStore::direct(server.admin.clone()),
            user: KubeStore::direct(user_wire.client(&server.approver)),
            user_wire,
            project: format!("e2e-{:x}", SystemClock.now().as_nanosecond()),
            expected_refusal: Cell::default(),
            managed: RefCell::default(),
            controllers: RefCell::default(),
            namespaces: RefCell::default(),
            nudges: Cell::default(),
            server,
        };
        fixture.namespace(&fixture.project).await;
        fixture
    }

    /// Starts the controllers, and waits until they have created the Landscape's namespace.
    async fn set_up(&self) {
        self.start().await;
        self.landscape("eu", None).await;
        until("the landscape has its namespace", async || {
            let landscape: Arc<Landscape> = self.get(&self.project, "eu").await;
            let managed = landscape.status.as_ref().and_then(|status| status.namespace.clone());
            self.managed.replace(managed.unwrap_or_default());
            !self.managed().is_empty()
        })
        .await;
        self.wire.clear();
    }

    async fn end(self) {
        self.wire.clear_faults();
        if self.server.embedded.is_none() {
            // Running controllers delete the managed namespaces with their Landscapes.
            let landscapes: Vec<Arc<Landscape>> = self.all().await;
            for landscape in &landscapes {
                self.delete::<Landscape>(&self.project, &landscape.name_any()).await;
            }
            if !self.controllers.borrow().is_empty() {
                let gone = async {
                    while !self.all::<Landscape>().await.is_empty() {
                        tokio::time::sleep(Duration::from_millis(50)).await;
                    }
                };
                // Best effort: leftovers end with the server, or stay on an existing cluster.
                let _ = tokio::time::timeout(Duration::from_secs(10), gone).await;
            }
            let namespaces: Api<Namespace> = Api::all(self.server.admin.clone());
            for namespace in self.namespaces.take() {
                let _ = namespaces.delete(&namespace, &DeleteParams::default()).await;
            }
        }
        for controllers in self.controllers.take() {
            controllers.kill();
        }
    }

    /// Returns the namespace of the Landscape `eu`.
    pub(crate) fn managed(&self) -> String {
        self.managed.borrow().clone()
    }

    // ---- controllers

    /// Starts one more process with all domains, and waits until it is ready.
    pub(crate) async fn start(&self) {
        self.start_with(&self.wire, &self.clock, None).await;
    }

    pub(crate) async fn start_with(&self, wire: &Arc<Wire>, clock: &ShiftedClock, election: Option<Election>) {
        let controllers = Controllers::start(wire, &self.server.controllers, clock, |process, metrics| {
            let process = process.with(metrics.instrument(Promotions::default())).with(Landscapes::default());
            election.into_iter().fold(process, Process::with_election)
        });
        let health = controllers.health.clone();
        self.controllers.borrow_mut().push(controllers);
        until("the controllers are ready", async || health.is_ready().0).await;
    }

    /// Returns an election in the namespace in which the controllers may hold leases.
    pub(crate) fn election(&self, identity: &str) -> Election {
        let own = self.server.enforces_rights.then(|| e2e::NAMESPACE.to_owned());
        Election::new(own.unwrap_or_else(|| self.project.clone()), identity).with_lease_seconds(Election::MIN_SECONDS)
    }

    /// Deletes the leases that an earlier test left.
    pub(crate) async fn without_leases(&self) {
        let leases: Api<Lease> = Api::namespaced(self.server.admin.clone(), self.election("").namespace());
        for lease in [Promotions::NAME, Landscapes::NAME].map(election::lease_name) {
            let _ = leases.delete(&lease, &DeleteParams::default()).await;
        }
    }

    /// Restarts the controllers, so that their caches have all earlier writes.
    ///
    /// Watches of two kinds have no common order. A write that was decided on an older Stage is refused and sent again,
    /// which is correct, but fails a test that counts requests.
    pub(crate) async fn refresh_caches(&self) {
        self.stop().await;
        self.start().await;
    }

    /// Takes the process that was started last.
    pub(crate) fn last(&self) -> Controllers {
        self.controllers.borrow_mut().pop().expect("a process was started")
    }

    /// Returns the metrics of the oldest running process.
    pub(crate) fn metrics(&self) -> Metrics {
        self.controllers.borrow()[0].metrics.clone()
    }

    /// Returns the health checks of the oldest running process.
    pub(crate) fn health(&self) -> Health {
        self.controllers.borrow()[0].health.clone()
    }

    pub(crate) async fn stop(&self) {
        let controllers = self.last();
        controllers.stop().await;
    }

    /// Describes the controllers' writes in this fixture, except events: `patch stages dev`.
    pub(crate) fn writes(&self) -> Vec<String> {
        let calls = self.calls().into_iter();
        calls.filter(|call| call.writes() && call.resource != "events").map(|call| call.summary()).collect()
    }

    /// Returns the controllers' requests in this fixture's namespaces.
    pub(crate) fn calls(&self) -> Vec<Call> {
        let ours = [self.project.clone(), self.managed()];
        self.wire.calls().into_iter().filter(|call| ours.contains(&call.namespace)).collect()
    }

    /// Returns the permissions that were missing. Other tests' namespaces are ignored: one that is being deleted also
    /// returns `Forbidden`.
    fn lacking(&self, wire: &Wire) -> Vec<String> {
        let ours = [String::new(), self.project.clone(), self.managed()];
        let forbidden = wire.forbidden().into_iter().filter(|call| ours.contains(&call.namespace));
        forbidden.map(|call| call.right()).collect()
    }

    /// Injects a fault into the controllers' writes of Stages.
    pub(crate) fn disturb_stage_writes(&self, injected: Fault) {
        self.wire.inject(move |call| (call.verb == "patch" && call.resource == "stages").then_some(injected));
    }

    /// Waits until the controllers send no more requests.
    pub(crate) async fn rest(&self) {
        self.wire.rest().await;
    }

    /// Advances the controllers' clock and triggers a reconcile of the config.
    pub(crate) async fn advance(&self, config: &str, by: SignedDuration) {
        self.clock.advance(by);
        self.nudge(config).await;
    }

    /// Triggers a reconcile by an irrelevant change.
    pub(crate) async fn nudge(&self, config: &str) {
        self.nudges.set(self.nudges.get() + 1);
        let noise = json!({"metadata": {"annotations": {"bakery.example/seen": self.nudges.get().to_string()}}});
        self.change::<VectorPromotionConfig>(&self.project, config, noise).await;
    }

    // ---- objects

    pub(crate) async fn create<K: Object>(&self, object: &K) -> Arc<K> {
        let created = self.admin.create(object).await;
        created.unwrap_or_else(|error| panic!("{} {}: {error}", K::kind(&()), object.name_any()))
    }

    pub(crate) async fn get<K: Object>(&self, namespace: &str, name: &str) -> Arc<K> {
        self.find(namespace, name).await.unwrap_or_else(|| panic!("there is no {} {namespace}/{name}", K::kind(&())))
    }

    pub(crate) async fn find<K: Object>(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        self.admin.get_live(&Key::new(namespace, name)).await.unwrap()
    }

    /// Lists the project's objects of a kind.
    pub(crate) async fn all<K: Object>(&self) -> Vec<Arc<K>> {
        self.admin.list_live(&Query::within(&self.project)).await.unwrap().items
    }

    /// Applies a merge patch, to the status if it has one, retrying on conflicts.
    pub(crate) async fn change<K: Object>(&self, namespace: &str, name: &str, merge: Value) -> Arc<K> {
        loop {
            match self.try_change(namespace, name, merge.clone()).await {
                Err(StoreError::Conflict { .. }) => {}
                changed => return changed.unwrap(),
            }
        }
    }

    pub(crate) async fn try_change<K: Object>(
        &self,
        namespace: &str,
        name: &str,
        merge: Value,
    ) -> Result<Arc<K>, StoreError> {
        let object: Arc<K> = self.get(namespace, name).await;
        let is_status = merge.get("status").is_some();
        let key = Key::of(&*object);
        let patch = Patch::new(Version::of(&*object), merge);
        if is_status { self.admin.patch_status(&key, &patch).await } else { self.admin.patch(&key, &patch).await }
    }

    pub(crate) async fn delete<K: Object>(&self, namespace: &str, name: &str) {
        ObjectStore::<K>::delete(&self.admin, &Key::new(namespace, name), &Precondition::NONE).await.unwrap();
    }

    pub(crate) async fn namespace(&self, name: &str) {
        let mut namespace = Namespace::default();
        namespace.metadata.name = Some(name.into());
        self.create(&namespace).await;
        self.namespaces.borrow_mut().push(name.into());
    }

    pub(crate) async fn landscape(&self, name: &str, namespace: Option<&str>) {
        let spec = LandscapeSpec { namespace: namespace.map(str::to_owned), ..LandscapeSpec::default() };
        let mut landscape = Landscape::new(name, spec);
        landscape.metadata.namespace = Some(self.project.clone());
        self.create(&landscape).await;
    }

    pub(crate) async fn stage(&self, name: &str) -> Arc<Stage> {
        let mut stage = Stage::new(name, StageSpec::default());
        stage.metadata.namespace = Some(self.managed());
        self.create(&stage).await
    }

    pub(crate) async fn template(&self, name: &str) {
        self.template_in(&self.project, name).await;
    }

    pub(crate) async fn template_in(&self, namespace: &str, name: &str) {
        let spec = VectorTemplateSpec {
            upload_target: "registry.example/bakery".into(),
            components: vec![Component { name: "registry.example/bakery//bread".into(), as_: None }],
            ..VectorTemplateSpec::default()
        };
        let mut template = VectorTemplate::new(name, spec);
        template.metadata.namespace = Some(namespace.into());
        self.create(&template).await;
    }

    /// Creates a config whose target is the Stage `target` of `eu`.
    pub(crate) async fn config(
        &self,
        name: &str,
        source: SourceRef,
        target: &str,
        set: impl FnOnce(&mut VectorPromotionConfigSpec),
    ) -> Arc<VectorPromotionConfig> {
        let mut spec = VectorPromotionConfigSpec::new(source, TargetRef::stage("eu", target));
        set(&mut spec);
        let mut config = VectorPromotionConfig::new(name, spec);
        config.metadata.namespace = Some(self.project.clone());
        self.create(&config).await
    }

    /// Creates the Stage `dev`, the template `menu` and the automatic config `menu-to-dev`, and waits until it
    /// resolves.
    pub(crate) async fn automatic(&self) {
        self.automatic_with(|_| {}).await;
    }

    pub(crate) async fn automatic_with(&self, set: impl FnOnce(&mut VectorPromotionConfigSpec)) {
        self.stage("dev").await;
        self.template("menu").await;
        self.config("menu-to-dev", SourceRef::template("menu"), "dev", set).await;
        self.await_reason("menu-to-dev", "TargetResolved").await;
    }

    /// Creates the same flow with approval required.
    pub(crate) async fn gated(&self) {
        self.automatic_with(|spec| spec.require_approval = Some(true)).await;
    }

    /// Creates a gated flow with `count` waiting candidates.
    pub(crate) async fn candidates(&self, count: usize) {
        self.gated().await;
        for n in 1..=count {
            self.assemble(&format!("menu:{n}")).await;
        }
        self.await_states("menu-to-dev", &vec!["Waiting"; count]).await;
    }

    /// Sets the latest vector of the template `menu`.
    pub(crate) async fn assemble(&self, vector: &str) {
        self.change_status::<VectorTemplate>("menu", json!({"latestVector": vector})).await;
    }

    /// Merges `status` into that of an object of the project, retrying on conflicts.
    pub(crate) async fn change_status<K: Object>(&self, name: &str, status: Value) {
        self.change::<K>(&self.project, name, Value::from_iter([("status", status)])).await;
    }

    /// Creates a hand-made promotion.
    pub(crate) async fn by_hand(&self, config: &str, sequence: i64, vector: &str) -> Arc<VectorPromotion> {
        let promotion = json!({
            "apiVersion": "konfidence.cloud/v1alpha1", "kind": "VectorPromotion",
            "metadata": {"namespace": self.project, "name": format!("{config}-{sequence}")},
            "spec": {
                "vectorPromotionConfigName": config, "vector": vector, "sequence": sequence,
                "source": {"kind": "VectorTemplate", "name": "menu"},
                "target": {"kind": "Stage", "landscape": "eu", "name": "dev"},
            },
        });
        self.create(&serde_json::from_value::<VectorPromotion>(promotion).unwrap()).await
    }

    // ---- observations

    /// Returns the vector of a Stage.
    pub(crate) async fn vector(&self, stage: &str) -> String {
        self.get::<Stage>(&self.managed(), stage).await.spec.vector.clone()
    }

    pub(crate) async fn await_vector(&self, stage: &str, vector: &str) {
        until(&format!("{stage} has {vector}"), async || self.vector(stage).await == vector).await;
    }

    /// Returns the promotions of a config, by sequence.
    pub(crate) async fn promotions(&self, config: &str) -> Vec<Arc<VectorPromotion>> {
        let query = Query::within(&self.project).by(PROMOTIONS_BY_CONFIG, config);
        let mut all: Vec<Arc<VectorPromotion>> = self.admin.list_live(&query).await.unwrap().items;
        all.sort_by_key(|promotion| promotion.spec.sequence);
        all
    }

    pub(crate) async fn promotion(&self, name: &str) -> Arc<VectorPromotion> {
        self.get(&self.project, name).await
    }

    pub(crate) async fn stored_config(&self, name: &str) -> Arc<VectorPromotionConfig> {
        self.get(&self.project, name).await
    }

    pub(crate) async fn states(&self, config: &str) -> Vec<String> {
        let state = |it: &Arc<VectorPromotion>| it.status.as_ref().and_then(|status| status.state.clone());
        self.promotions(config).await.iter().map(|it| state(it).unwrap_or_default()).collect()
    }

    /// Waits until the promotions of the config are in these states, by sequence.
    pub(crate) async fn await_states(&self, config: &str, states: &[&str]) {
        let found = poll(async || self.states(config).await, |found| found == states).await;
        found.unwrap_or_else(|last| panic!("the promotions of {config} are {last:?} and ought to be {states:?}"));
    }

    /// Returns reason and message of a config's `Ready`.
    pub(crate) async fn ready(&self, config: &str) -> (String, String) {
        let config = self.stored_config(config).await;
        let conditions = config.status.as_ref().map(|status| status.conditions.clone()).unwrap_or_default();
        let ready = condition(&conditions, condition_type::READY).cloned();
        ready.map(|ready| (ready.reason, ready.message)).unwrap_or_default()
    }

    /// Waits until `Ready` has this reason, and returns its message.
    pub(crate) async fn await_reason(&self, config: &str, reason: &str) -> String {
        let found = poll(async || self.ready(config).await, |(found, _)| found == reason).await;
        found.unwrap_or_else(|last| panic!("{config} is {last:?} and ought to be {reason}")).1
    }

    /// Returns the reasons of the events about an object of the project, oldest first.
    pub(crate) async fn events(&self, name: &str) -> Vec<String> {
        let events: Api<Event> = Api::namespaced(self.server.admin.clone(), &self.project);
        let mut events = events.list(&ListParams::default()).await.unwrap().items;
        events.sort_by_key(|event| event.event_time.as_ref().map(|time| time.0));
        let about = |event: &Event| event.regarding.as_ref().is_some_and(|it| it.name.as_deref() == Some(name));
        events.into_iter().filter(about).filter_map(|event| event.reason).collect()
    }

    /// Waits until these are the reasons of the events about an object.
    pub(crate) async fn await_events(&self, name: &str, reasons: &[&str]) {
        let found = poll(async || self.events(name).await, |found| found == reasons).await;
        found.unwrap_or_else(|last| panic!("the events about {name} are {last:?} and ought to be {reasons:?}"));
    }

    // ---- operations of the user

    pub(crate) fn key(&self, promotion: &str) -> Key<VectorPromotion> {
        Key::new(&self.project, promotion)
    }

    /// Returns the operations, with the permissions of an approver.
    pub(crate) fn operations(&self) -> Reconciler<Promotions> {
        Promotions::over(self.user.clone()).with_clock(self.clock.clone())
    }

    pub(crate) async fn approve(&self, promotion: &str) -> Result<Arc<VectorPromotion>, Refusal> {
        self.operations().approve(&self.key(promotion), "approver").await
    }

    pub(crate) async fn reject(&self, promotion: &str) -> Result<Arc<VectorPromotion>, Refusal> {
        self.operations().reject(&self.key(promotion), "approver", "it is burnt").await
    }

    pub(crate) async fn retry(&self, promotion: &str) -> Result<Arc<VectorPromotion>, Refusal> {
        self.operations().retry(&self.key(promotion), "approver").await
    }

    pub(crate) async fn promote(&self, config: &str, vector: &str) -> Result<Arc<VectorPromotion>, Refusal> {
        self.operations().promote(&Key::new(&self.project, config), vector, "approver").await
    }
}

/// Returns the condition `Succeeded` of a promotion.
pub(crate) fn succeeded(promotion: &VectorPromotion) -> Condition {
    condition(conditions_of(promotion), condition_type::SUCCEEDED).cloned().expect("it has a result")
}
