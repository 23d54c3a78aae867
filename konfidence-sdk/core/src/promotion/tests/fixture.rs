//! The test fixture: the project `bakery` with the template `menu` and the Landscape `eu`, whose namespace `bakery-eu`
//! holds the Stages `dev` and `test`. The clock starts at noon.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures::executor::block_on;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::{
    Landscape, PromotionState, SourceRef, Stage, StageSpec, TargetRef, VectorPromotion, VectorPromotionConfig,
    VectorPromotionConfigSpec, VectorTemplate, annotation, label,
};
use kube::core::ResourceExt;
use serde_json::{Value, json};

pub(crate) use super::builder::promotion;
use crate::clock::{Clock, ManualClock};
use crate::event::RecordedEvents;
use crate::kernel::{
    self, Applied, CheckResult, Decision, Domain, Fact, Facts, Interrupted, KindTable, Observer, Outcome, Plan, Ports,
    Reader, Reconciler, Report, fixture,
};
use crate::promotion::steps::Step;
use crate::promotion::{
    Action, Check, Inbox, Memory, Phase, PromotionStore, Promotions, Record, Records, Snapshot, load,
};
use crate::store::{FaultyStore, Key, MemoryStore, Object, ObjectStore, Query, RecordingStore, Request};

pub(crate) const PROJECT: &str = "bakery";
pub(crate) const MANAGED: &str = "bakery-eu";
/// The config from the template to dev, without approval.
pub(crate) const AUTO: &str = "menu-to-dev";
/// The config from dev to test, with approval.
pub(crate) const GATED: &str = "dev-to-test";

pub(crate) type TestStore = FaultyStore<RecordingStore<MemoryStore>>;

pub(crate) struct Fixture {
    pub(crate) clock: ManualClock,
    pub(crate) store: TestStore,
    pub(crate) events: RecordedEvents,
    pub(crate) inbox: Inbox,
    memories: Mutex<BTreeMap<String, Memory>>,
    done: Done,
}

pub(crate) fn noon() -> Timestamp {
    "2026-03-01T12:00:00Z".parse().unwrap()
}

pub(crate) fn at(clock: &str) -> Timestamp {
    format!("2026-03-01T{clock}Z").parse().unwrap()
}

impl Fixture {
    /// Creates Landscape, Stages and an empty template, but no config.
    pub(crate) fn empty() -> Self {
        let (memory, clock) = fixture::store_with_manual_collector(noon());
        let fixture = Self {
            clock,
            store: FaultyStore::new(RecordingStore::new(memory), 0),
            events: RecordedEvents::default(),
            inbox: Inbox::default(),
            memories: Mutex::default(),
            done: Done::default(),
        };
        fixture.landscape();
        fixture.namespace(MANAGED, PROJECT, "eu");
        fixture.insert::<Stage>(json!({"metadata": {"namespace": MANAGED, "name": "dev"}, "spec": {"vector": ""}}));
        fixture.insert::<Stage>(json!({"metadata": {"namespace": MANAGED, "name": "test"}, "spec": {"vector": ""}}));
        fixture.insert::<VectorTemplate>(json!({
            "metadata": {"namespace": PROJECT, "name": "menu"},
            "spec": {"uploadTarget": "registry.example/bakery//menu", "components": [{"name": "oven:latest"}]},
        }));
        fixture
    }

    /// Creates the fixture with the config [`AUTO`].
    pub(crate) fn automatic() -> Self {
        Self::automatic_with(|_| {})
    }

    /// Creates the fixture with the config [`AUTO`] after its first reconcile.
    pub(crate) fn initialised() -> Self {
        let fixture = Self::automatic();
        fixture.settle(AUTO);
        fixture
    }

    /// Creates the fixture with the config [`AUTO`] after it has promoted `vector`.
    pub(crate) fn promoted(vector: &str) -> Self {
        let fixture = Self::automatic();
        fixture.publish(vector);
        fixture.settle(AUTO);
        fixture
    }

    /// Creates the fixture with the config [`AUTO`], whose first promotion is in progress.
    pub(crate) fn executing() -> Self {
        let fixture = Self::initialised();
        promotion(AUTO, 1).in_progress().into(&fixture);
        fixture
    }

    pub(crate) fn automatic_with(change: impl FnOnce(&mut VectorPromotionConfigSpec)) -> Self {
        let fixture = Self::empty();
        fixture.config(AUTO, SourceRef::template("menu"), TargetRef::stage("eu", "dev"), change);
        fixture
    }

    /// Creates the fixture with the config [`GATED`].
    pub(crate) fn gated() -> Self {
        Self::gated_with(|_| {})
    }

    /// Creates the fixture with the config [`GATED`] after its first reconcile.
    pub(crate) fn initialised_gated() -> Self {
        let fixture = Self::gated();
        fixture.settle(GATED);
        fixture
    }

    /// Creates the fixture with the config [`GATED`], whose promotion of `vector` waits for approval.
    pub(crate) fn awaiting_approval(vector: &str) -> Self {
        let fixture = Self::gated();
        fixture.set_vector("dev", vector);
        fixture.settle(GATED);
        fixture
    }

    pub(crate) fn gated_with(change: impl FnOnce(&mut VectorPromotionConfigSpec)) -> Self {
        let fixture = Self::empty();
        fixture.config(GATED, SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "test"), change);
        fixture
    }

    pub(crate) fn config(
        &self,
        name: &str,
        source: SourceRef,
        target: TargetRef,
        change: impl FnOnce(&mut VectorPromotionConfigSpec),
    ) -> Arc<VectorPromotionConfig> {
        let mut spec = VectorPromotionConfigSpec::new(source, target);
        change(&mut spec);
        let mut config = VectorPromotionConfig::new(name, spec);
        config.metadata.namespace = Some(PROJECT.into());
        let config = block_on(self.memory().create(&config)).unwrap();
        self.inbox.saw_config(&config);
        config
    }

    pub(crate) fn landscape(&self) {
        self.insert::<Landscape>(json!({
            "metadata": {"namespace": PROJECT, "name": "eu"}, "spec": {}, "status": {"namespace": MANAGED},
        }));
        self.inbox.saw_landscape(&self.get::<Landscape>(PROJECT, "eu").unwrap());
    }

    /// Creates a namespace labelled as managed for the Landscape `parent/landscape`.
    pub(crate) fn namespace(&self, name: &str, parent: &str, landscape: &str) {
        let labels = json!({label::LANDSCAPE: landscape, label::PARENT: parent});
        self.insert::<Namespace>(json!({"metadata": {"name": name, "labels": labels}}));
    }

    /// Returns the undecorated store, whose requests are neither recorded nor failed.
    pub(crate) fn memory(&self) -> &MemoryStore {
        self.store.inner().inner()
    }

    pub(crate) fn insert<K: Object>(&self, object: Value) {
        self.memory().insert_raw::<K>(object).unwrap();
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.clock.now()
    }

    pub(crate) fn wait(&self, seconds: i64) {
        self.clock.advance(SignedDuration::from_secs(seconds));
    }

    /// Sets the template's vector and reports it to the inbox.
    pub(crate) fn publish(&self, vector: &str) {
        let template = self.edit_status::<VectorTemplate>(PROJECT, "menu", json!({"latestVector": vector}));
        self.inbox.saw_template(&template);
    }

    /// Sets a Stage's vector and reports it to the inbox.
    pub(crate) fn set_vector(&self, stage: &str, vector: &str) {
        let stage = self.edit::<Stage>(MANAGED, stage, json!({"spec": {"vector": vector}}));
        self.inbox.saw_stage(&stage);
    }

    pub(crate) fn create_stage(&self, name: &str) {
        let mut stage = Stage::new(name, StageSpec { vector: String::new() });
        stage.metadata.namespace = Some(MANAGED.into());
        block_on(self.memory().create(&stage)).unwrap();
    }

    /// Patches an object as another writer.
    pub(crate) fn edit<K: Object>(&self, namespace: &str, name: &str, merge: Value) -> Arc<K> {
        fixture::patch(self.memory(), &Key::new(namespace, name), merge)
    }

    /// Patches a status as another writer.
    pub(crate) fn edit_status<K: Object>(&self, namespace: &str, name: &str, status: impl Into<Value>) -> Arc<K> {
        self.edit(namespace, name, json!({ "status": status.into() }))
    }

    pub(crate) fn edit_config(&self, name: &str, merge: Value) {
        let config = self.edit::<VectorPromotionConfig>(PROJECT, name, merge);
        self.inbox.saw_config(&config);
    }

    pub(crate) fn delete<K: Object>(&self, namespace: &str, name: &str) {
        fixture::delete(self.memory(), &Key::<K>::new(namespace, name));
    }

    pub(crate) fn get<K: Object>(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        block_on(self.memory().get(&Key::<K>::new(namespace, name))).unwrap()
    }

    /// Sets `Approved=True` without validation.
    pub(crate) fn approve(&self, name: &str) {
        let approved = json!({
            "type": "Approved", "status": "True", "reason": "ManuallyApproved", "message": "approved by ada",
            "lastTransitionTime": self.now().to_string(),
        });
        self.edit_status::<VectorPromotion>(
            PROJECT,
            name,
            json!({
                "conditions": [approved], "state": "Ready",
                "approval": {"approvedBy": "ada", "approvedAt": self.now().to_string()},
            }),
        );
    }

    /// Reconciles a config until it is at rest.
    pub(crate) fn settle(&self, config: &str) -> Outcome {
        self.try_settle(config).unwrap()
    }

    pub(crate) fn try_settle(&self, config: &str) -> Result<Outcome, Interrupted> {
        let mut settled = self.reconcile(config)?;
        // A reconcile that reached its bounds is queued again (P55).
        while settled.wake_up.is_some_and(|at| at <= self.now()) {
            let next = self.reconcile(config)?;
            settled = Outcome { steps: settled.steps + next.steps, ..next };
        }
        Ok(settled)
    }

    /// Returns the actions performed since the last call.
    pub(crate) fn done(&self) -> Vec<Action> {
        std::mem::take(&mut *self.done.0.lock().unwrap())
    }

    /// Runs one pass.
    pub(crate) fn reconcile(&self, config: &str) -> Result<Outcome, Interrupted> {
        self.reconcile_by(&self.clock, config)
    }

    /// Runs one pass with `clock`.
    pub(crate) fn reconcile_by(&self, clock: &dyn Clock, config: &str) -> Result<Outcome, Interrupted> {
        let domain = Promotions { inbox: self.inbox.clone() };
        let ports = Ports { domain: &domain, store: &self.store, clock, events: &self.events };
        let mut memories = self.memories.lock().unwrap();
        let memory = memories.entry(config.to_owned()).or_default();
        block_on(kernel::reconcile(&ports, &Promotions::BUDGET, &self.done, memory, &Key::new(PROJECT, config)))
    }

    /// Applies `steps` as a controller with an empty memory.
    pub(crate) fn apply(&self, steps: &[Step]) -> Applied<Promotions> {
        let domain = Promotions::default();
        let ports = Ports { domain: &domain, store: &self.store, clock: &self.clock, events: &self.events };
        block_on(kernel::apply(&ports, steps.to_vec(), self.now(), &mut Memory::default(), || true, |_, _| ()))
    }

    /// Returns another process over the same store, such as the command line.
    pub(crate) fn client(&self) -> Reconciler<Promotions> {
        Promotions::over(self.memory().clone()).with_clock(self.clock.clone())
    }

    pub(crate) fn explain(&self, config: &str) -> Fact {
        let domain = Promotions { inbox: self.inbox.clone() };
        block_on(kernel::explain(&domain, self.memory(), &self.clock, &Key::new(PROJECT, config))).unwrap()
    }

    /// Returns the names of the configs that a change of `object` affects, in order.
    pub(crate) fn affected<K: Object>(&self, object: &Arc<K>) -> Vec<String> {
        let read = Reader::cached(self.memory() as &dyn PromotionStore);
        let keys = block_on(KindTable::<Promotions>::default().affected(&read, json!(**object))).unwrap();
        assert!(keys.iter().all(|key| key.namespace() == PROJECT), "{keys:?}");
        keys.iter().map(|key| key.name().to_owned()).collect()
    }

    /// Writes the record of a promotion of [`AUTO`] on dev, as its execution does.
    pub(crate) fn write_record(&self, promotion: &str) {
        let promotion = self.promotion(promotion);
        let record = Record {
            owner: self.stored_config(AUTO).uid().unwrap(),
            sequence: promotion.spec.sequence,
            promotion: promotion.uid().unwrap(),
            vector: promotion.spec.vector.clone(),
            hold: None,
        };
        let records = Records::of(&self.stage("dev")).text_with(AUTO, &record);
        self.edit::<Stage>(MANAGED, "dev", json!({"metadata": {"annotations": {annotation::PROMOTIONS: records}}}));
    }

    pub(crate) fn snapshot(&self, config: &str) -> Snapshot {
        let store: &dyn PromotionStore = self.memory();
        block_on(load(store, &self.inbox, &Key::new(PROJECT, config))).unwrap()
    }

    /// Returns the plan for the stored objects. Panics if the decision asks for a live check.
    pub(crate) fn plan(&self, config: &str) -> Plan<Promotions> {
        plan_of(&self.snapshot(config), self.now())
    }

    /// Returns action and subject of each step of the next plan.
    pub(crate) fn steps(&self, config: &str) -> Vec<(Action, String)> {
        named(&self.plan(config))
    }

    pub(crate) fn promotion(&self, name: &str) -> Arc<VectorPromotion> {
        self.get(PROJECT, name).unwrap_or_else(|| panic!("there is no promotion {name}"))
    }

    pub(crate) fn promotions(&self) -> Vec<Arc<VectorPromotion>> {
        block_on(self.memory().list(&Query::<VectorPromotion>::within(PROJECT))).unwrap().items
    }

    /// Returns name, vector and state of every promotion, ordered by name.
    pub(crate) fn overview(&self) -> Vec<(String, String, PromotionState)> {
        self.promotions()
            .iter()
            .map(|promotion| {
                let state = Phase::of_promotion(promotion).state();
                (promotion.name_any(), promotion.spec.vector.clone(), state)
            })
            .collect()
    }

    pub(crate) fn phase(&self, name: &str) -> Phase {
        Phase::of_promotion(&self.promotion(name))
    }

    pub(crate) fn vector(&self, stage: &str) -> String {
        self.get::<Stage>(MANAGED, stage).unwrap().spec.vector.clone()
    }

    pub(crate) fn stage(&self, stage: &str) -> Arc<Stage> {
        self.get(MANAGED, stage).unwrap()
    }

    pub(crate) fn record(&self, stage: &str, config: &str) -> Record {
        Records::of(&self.stage(stage)).named(config).unwrap()
    }

    pub(crate) fn stored_config(&self, name: &str) -> Arc<VectorPromotionConfig> {
        self.get(PROJECT, name).unwrap()
    }

    pub(crate) fn ready(&self, config: &str) -> (String, String, String) {
        let config = self.stored_config(config);
        let ready = config.status.as_ref().and_then(|status| status.conditions.first()).unwrap();
        (ready.status.clone(), ready.reason.clone(), ready.message.clone())
    }

    /// Returns the writes since the last call.
    pub(crate) fn writes(&self) -> Vec<Request> {
        self.store.inner().take().into_iter().filter(|request| request.verb.is_write()).collect()
    }

    /// Asserts that further reconciles write nothing (P50).
    #[track_caller]
    pub(crate) fn assert_quiet(&self, config: &str) {
        self.writes();
        for _ in 0..10 {
            self.settle(config);
        }
        assert_eq!(self.writes(), [], "a config at rest is written to");
    }

    pub(crate) fn annotation(&self, promotion: &str, name: &str) -> Option<String> {
        self.promotion(promotion).annotations().get(name).cloned()
    }
}

/// Observer that records the performed actions.
#[derive(Default)]
struct Done(Mutex<Vec<Action>>);

impl Observer<Promotions> for Done {
    fn step(&self, _: &Key<VectorPromotionConfig>, report: &Report<Promotions>) {
        if report.result.is_ok() {
            self.0.lock().unwrap().push(report.step.action.kind);
        }
    }
}

/// Owned [`Facts`].
pub(crate) struct Known {
    pub(crate) snapshot: Snapshot,
    pub(crate) memory: Memory,
    pub(crate) checks: BTreeMap<Check, CheckResult>,
    pub(crate) failures: Vec<Report<Promotions>>,
}

impl Known {
    pub(crate) fn decide(&self, now: Timestamp) -> Decision<Promotions> {
        let Self { snapshot, memory, checks, failures } = self;
        Promotions::decide(&Facts { key: &snapshot.key, snapshot, memory, checks, failures, now })
    }

    pub(crate) fn plan(&self, now: Timestamp) -> Plan<Promotions> {
        self.decide(now).unwrap_or_else(|asks| panic!("needs live checks: {asks:?}"))
    }

    /// Adds the result of a check.
    pub(crate) fn checked(mut self, check: Check, result: CheckResult) -> Self {
        self.checks.insert(check, result);
        self
    }
}

/// Returns facts that consist of the snapshot alone.
pub(crate) fn known(snapshot: &Snapshot) -> Known {
    Known { snapshot: snapshot.clone(), memory: Memory::default(), checks: BTreeMap::new(), failures: Vec::new() }
}

/// Decides on the snapshot alone.
pub(crate) fn decide(snapshot: &Snapshot, now: Timestamp) -> Decision<Promotions> {
    known(snapshot).decide(now)
}

pub(crate) fn plan_of(snapshot: &Snapshot, now: Timestamp) -> Plan<Promotions> {
    known(snapshot).plan(now)
}

/// Settles `check` by live reads.
pub(crate) fn verify(fixture: &Fixture, snapshot: &mut Snapshot, check: &Check) -> CheckResult {
    let key = snapshot.key.clone();
    let read = Reader::cached(fixture.memory() as &dyn PromotionStore).live();
    block_on(Promotions::default().verify(&read, &key, snapshot, check)).unwrap()
}

pub(crate) fn named(plan: &Plan<Promotions>) -> Vec<(Action, String)> {
    plan.steps.iter().map(|step| (step.action.kind, step.action.subject.name.clone())).collect()
}

/// Returns the number of the last resumption, if there was one.
pub(crate) fn attempt(fixture: &Fixture, promotion: &str) -> Option<u32> {
    let text = fixture.annotation(promotion, annotation::ATTEMPT)?;
    text.split_once('@').and_then(|(number, _)| number.parse().ok())
}

impl Fixture {
    /// Brings the config's own status up to date and nothing else.
    pub(crate) fn settle_config_only(&self) {
        let config = self.stored_config(AUTO);
        let ready = json!({
            "type": "Ready", "status": "True", "reason": "TargetResolved", "lastTransitionTime": noon().to_string(),
            "message": "promotes from VectorTemplate menu to Stage eu/dev automatically",
            "observedGeneration": config.metadata.generation,
        });
        let status = json!({"conditions": [ready], "sequence": 0, "observedGeneration": config.metadata.generation});
        self.edit_status::<VectorPromotionConfig>(PROJECT, AUTO, status);
    }
}
