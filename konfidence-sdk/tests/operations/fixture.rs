//! The test fixture: a template `menu`, a Landscape `eu` with the Stages `dev` and `test`, and a manual clock.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::clock::ManualClock;
use konfidence_sdk::event::RecordedEvents;
use konfidence_sdk::kernel::{Fact, Reconciler};
use konfidence_sdk::promotion::{PromotionStore, Promotions, Refusal};
use konfidence_sdk::store::{
    FaultyStore, Key, Listed, MemoryStore, Namespace, Object, ObjectStore, Precondition, Query, RecordingStore,
};
use konfidence_sdk::types::{
    Landscape, SourceRef, Stage, TargetRef, VectorPromotion, VectorPromotionConfig, VectorPromotionConfigSpec,
    VectorTemplate, label,
};
use konfidence_sdk_sim::internal::fixture::patch;
use serde_json::{Value, json};

pub(crate) type Store = RecordingStore<FaultyStore<MemoryStore>>;

pub(crate) fn noon() -> Timestamp {
    "2026-03-01T12:00:00Z".parse().unwrap()
}

pub(crate) struct Fixture {
    pub(crate) store: Store,
    pub(crate) clock: ManualClock,
    pub(crate) events: RecordedEvents,
}

impl Fixture {
    pub(crate) fn new() -> Self {
        let clock = ManualClock::new(noon());
        let memory = MemoryStore::with_clock(Arc::new(clock.clone()));
        let landscape = json!({
            "metadata": {"namespace": "bakery", "name": "eu"}, "spec": {}, "status": {"namespace": "bakery-eu"},
        });
        memory.insert_raw::<Landscape>(landscape).unwrap();
        let labels = json!({label::LANDSCAPE: "eu", label::PARENT: "bakery"});
        memory.insert_raw::<Namespace>(json!({"metadata": {"name": "bakery-eu", "labels": labels}})).unwrap();
        let template = json!({
            "metadata": {"namespace": "bakery", "name": "menu"},
            "spec": {"uploadTarget": "registry.example.com/menu", "components": [{"name": "registry.example.com/bread:1"}]},
        });
        memory.insert_raw::<VectorTemplate>(template).unwrap();
        for stage in ["dev", "test"] {
            let stage = json!({"metadata": {"namespace": "bakery-eu", "name": stage}, "spec": {"vector": ""}});
            memory.insert_raw::<Stage>(stage).unwrap();
        }
        let store = RecordingStore::new(FaultyStore::new(memory, 0));
        Self { store, clock, events: RecordedEvents::default() }
    }

    /// Adds the automatic config `menu-to-dev` and promotes `menu:1` to dev.
    pub(crate) async fn automatic() -> Self {
        let fixture = Self::new();
        fixture.template_has("menu:1");
        fixture.config("menu-to-dev", SourceRef::template("menu"), TargetRef::stage("eu", "dev")).await;
        fixture.settle("menu-to-dev").await;
        fixture.forget();
        fixture
    }

    /// Adds the config `dev-to-test`, whose promotion `dev-to-test-1` of `menu:1` waits for approval.
    pub(crate) async fn gated() -> Self {
        let fixture = Self::new();
        fixture.stage_has("dev", "menu:1");
        fixture.config("dev-to-test", SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "test")).await;
        fixture.settle("dev-to-test").await;
        fixture.forget();
        fixture
    }

    /// Clears the recorded requests and events.
    pub(crate) fn forget(&self) {
        self.store.take();
        self.events.take();
    }

    /// Returns the operations over `store`, with the fixture's clock and event sink.
    pub(crate) fn over(&self, store: impl PromotionStore + 'static) -> Reconciler<Promotions> {
        Promotions::over(store).with_clock(self.clock.clone()).with_events(self.events.clone())
    }

    /// Returns the operations over the recording store.
    pub(crate) fn client(&self) -> Reconciler<Promotions> {
        self.over(self.store.clone())
    }

    pub(crate) fn memory(&self) -> &MemoryStore {
        self.store.inner().inner()
    }

    pub(crate) async fn config(&self, name: &str, source: SourceRef, target: TargetRef) {
        let mut config = VectorPromotionConfig::new(name, VectorPromotionConfigSpec::new(source, target));
        config.metadata.namespace = Some("bakery".into());
        self.memory().create(&config).await.unwrap();
    }

    pub(crate) fn change_config(&self, name: &str, merge: Value) {
        patch(self.memory(), &config(name), merge);
    }

    pub(crate) fn template_has(&self, vector: &str) {
        let menu: Key<VectorTemplate> = Key::new("bakery", "menu");
        patch(self.memory(), &menu, json!({"status": {"latestVector": vector}}));
    }

    pub(crate) fn stage_has(&self, name: &str, vector: &str) {
        patch(self.memory(), &stage(name), json!({"spec": {"vector": vector}}));
    }

    pub(crate) async fn vector_of(&self, name: &str) -> String {
        let stage = ObjectStore::<Stage>::get(self.memory(), &stage(name)).await.unwrap().unwrap();
        stage.spec.vector.clone()
    }

    pub(crate) async fn promotion(&self, name: &str) -> Arc<VectorPromotion> {
        self.memory().get(&promotion_key(name)).await.unwrap().unwrap()
    }

    pub(crate) async fn state(&self, name: &str) -> String {
        let promotion = self.promotion(name).await;
        promotion.status.as_ref().and_then(|status| status.state.clone()).unwrap_or_default()
    }

    /// Returns the names of all promotions.
    pub(crate) async fn promotions(&self) -> Vec<String> {
        let listed: Listed<VectorPromotion> = self.memory().list(&Query::all()).await.unwrap();
        listed.items.iter().map(|promotion| promotion.metadata.name.clone().unwrap()).collect()
    }

    /// Inserts a hand-made promotion; `status` may be null.
    pub(crate) fn insert_promotion(
        &self,
        name: &str,
        of: &str,
        sequence: i64,
        vector: &str,
        gated: bool,
        status: Value,
    ) {
        let mut promotion = json!({
            "metadata": {"namespace": "bakery", "name": name},
            "spec": {
                "vectorPromotionConfigName": of, "source": {"kind": "Stage", "landscape": "eu", "name": "dev"},
                "target": {"kind": "Stage", "landscape": "eu", "name": "test"},
                "vector": vector, "requireApproval": gated, "sequence": sequence,
            },
        });
        if !status.is_null() {
            promotion["status"] = status;
        }
        self.memory().insert_raw::<VectorPromotion>(promotion).unwrap();
    }

    /// Inserts the promotion `leftover`, owned by an earlier config named `dev-to-test`.
    pub(crate) fn leftover(&self, status: &Value) {
        let owner = json!({
            "apiVersion": "konfidence.cloud/v1alpha1", "kind": "VectorPromotionConfig", "name": "dev-to-test",
            "uid": "of-an-earlier-one", "controller": true,
        });
        let leftover = json!({
            "metadata": {
                "namespace": "bakery", "name": "leftover",
                "finalizers": ["bakery.example.com/slow"], "ownerReferences": [owner],
            },
            "spec": {
                "vectorPromotionConfigName": "dev-to-test", "vector": "menu:0", "sequence": 1,
                "source": SourceRef::stage("eu", "dev"), "target": TargetRef::stage("eu", "test"),
            },
            "status": status,
        });
        self.memory().insert_raw::<VectorPromotion>(leftover).unwrap();
    }

    /// Inserts the promotion `broken` of `dev-to-test`, which does not parse.
    pub(crate) fn unreadable_promotion(&self) {
        let broken = json!({
            "metadata": {"namespace": "bakery", "name": "broken"},
            "spec": {"vectorPromotionConfigName": "dev-to-test", "sequence": "two"},
        });
        self.memory().insert_raw::<VectorPromotion>(broken).unwrap();
    }

    /// Deletes an object that a finalizer keeps in place.
    pub(crate) async fn delete_slowly<K: Object>(&self, key: &Key<K>) {
        patch(self.memory(), key, json!({"metadata": {"finalizers": ["bakery.example.com/slow"]}}));
        self.memory().delete(key, &Precondition::NONE).await.unwrap();
    }

    pub(crate) fn set_status(&self, name: &str, status: Value) {
        patch(self.memory(), &promotion_key(name), Value::from_iter([("status", status)]));
    }

    pub(crate) async fn settle(&self, name: &str) {
        Promotions::over(self.memory().clone()).with_clock(self.clock.clone()).reconcile(&config(name)).await.unwrap();
    }

    pub(crate) fn advance(&self, time: SignedDuration) {
        self.clock.advance(time);
    }

    pub(crate) async fn approve(&self, name: &str, by: &str) -> Result<Arc<VectorPromotion>, Refusal> {
        self.client().approve(&promotion_key(name), by).await
    }

    pub(crate) async fn reject(&self, name: &str, by: &str, reason: &str) -> Result<Arc<VectorPromotion>, Refusal> {
        self.client().reject(&promotion_key(name), by, reason).await
    }

    pub(crate) async fn retry(&self, name: &str, by: &str) -> Result<Arc<VectorPromotion>, Refusal> {
        self.client().retry(&promotion_key(name), by).await
    }

    pub(crate) async fn promote(&self, of: &str, vector: &str, by: &str) -> Result<Arc<VectorPromotion>, Refusal> {
        self.client().promote(&config(of), vector, by).await
    }

    pub(crate) async fn release(&self, of: &str, by: &str) -> Result<Arc<VectorPromotionConfig>, Refusal> {
        self.client().release(&config(of), by).await
    }

    pub(crate) async fn explain(&self, name: &str) -> Fact {
        self.client().explain(&config(name)).await.unwrap()
    }

    pub(crate) async fn explain_promotion(&self, name: &str) -> Fact {
        self.client().explain_promotion(&promotion_key(name)).await.unwrap().unwrap()
    }
}

pub(crate) fn config(name: &str) -> Key<VectorPromotionConfig> {
    Key::new("bakery", name)
}

pub(crate) fn promotion_key(name: &str) -> Key<VectorPromotion> {
    Key::new("bakery", name)
}

pub(crate) fn stage(name: &str) -> Key<Stage> {
    Key::new("bakery-eu", name)
}

/// Returns a status with the given `Succeeded`, dated noon.
pub(crate) fn succeeded(status: &str, reason: &str) -> Value {
    json!({"conditions": [{
        "type": "Succeeded", "status": status, "reason": reason, "message": "as it was put in by hand",
        "lastTransitionTime": "2026-03-01T12:00:00Z",
    }]})
}
