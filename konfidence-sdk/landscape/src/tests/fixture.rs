//! A fixture of one controller with lagging caches and scripted faults. There is no resync: only watch events and
//! the back-off after an error queue a key.

use std::collections::BTreeSet;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::clock::ManualClock;
use konfidence_sdk_core::event::RecordedEvents;
use konfidence_sdk_core::kernel::{Interrupted, KindTable, Outcome, Reader, Reconciler, fixture};
use konfidence_sdk_core::store::{
    FaultyStore, Key, MemoryStore, Object, ObjectStore, Precondition, Query, RecordingStore, StaleStore, StoreError,
};
use konfidence_sdk_sim::internal::check_landscape;
use konfidence_types::{Landscape, LandscapeSpec, condition, condition_type};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::at;
use crate::{LandscapeStore, Landscapes, Settings};

pub(super) struct Fixture {
    /// The store as the controller sees it.
    pub(super) store: RecordingStore<FaultyStore<StaleStore>>,
    /// The store without cache or faults, on which users act.
    pub(super) server: MemoryStore,
    pub(super) events: RecordedEvents,
    pub(super) clock: ManualClock,
    settings: Settings,
    table: KindTable<Landscapes>,
    queue: BTreeSet<Key<Landscape>>,
}

pub(super) fn eu() -> Key<Landscape> {
    Key::new("bakery", "eu")
}

impl Fixture {
    pub(super) fn new() -> Self {
        let clock = ManualClock::new(at(0));
        let server = MemoryStore::with_clock(Arc::new(clock.clone()));
        Self {
            store: RecordingStore::new(FaultyStore::new(StaleStore::new(server.clone()), 0)),
            server,
            events: RecordedEvents::default(),
            clock,
            settings: Settings { own_namespace: Some("konfidence-system".into()) },
            table: KindTable::default(),
            queue: BTreeSet::new(),
        }
    }

    /// Returns the controller's cache, which lags until its events are delivered.
    pub(super) fn cache(&self) -> &StaleStore {
        self.store.inner().inner()
    }

    pub(super) async fn reconcile(&self, key: &Key<Landscape>) -> Result<Outcome, Interrupted> {
        self.landscapes().reconcile(key).await
    }

    pub(super) fn landscapes(&self) -> Reconciler<Landscapes> {
        let landscapes = Landscapes::over(self.store.clone(), self.settings.clone());
        landscapes.with_clock(self.clock.clone()).with_events(self.events.clone())
    }

    /// Delivers watch events and reconciles the keys that they queue, until nothing is left.
    pub(super) async fn settle(&mut self) {
        for _ in 0..5_000 {
            if self.is_behind::<Landscape>() {
                self.deliver::<Landscape>().await;
            } else if self.is_behind::<Namespace>() {
                self.deliver::<Namespace>().await;
            } else if let Some(key) = self.queue.pop_first() {
                self.reconcile_checked(key).await;
            } else {
                return;
            }
        }
        panic!("the controller does not come to rest; next: {:?}", self.queue);
    }

    /// Reconciles `key`, and shows the writes to the simulator's checker.
    async fn reconcile_checked(&mut self, key: Key<Landscape>) {
        let since = self.server.engine().revision();
        let outcome = self.reconcile(&key).await.ok();
        assert_eq!(outcome.and_then(|it| it.wake_up), None, "healed by watch, no timer (R62)");
        check_landscape(&self.server, &key, since, at(0)).unwrap();
        self.queue.extend(outcome.is_none_or(|it| it.retry).then_some(key));
    }

    fn is_behind<K: Object>(&self) -> bool {
        self.server.collection::<K>().next_event(self.cache().position::<K>()).unwrap().is_some()
    }

    /// Delivers the next change, and queues the keys that the object affects before and after it.
    async fn deliver<K: Object>(&mut self) {
        let position = self.cache().position::<K>();
        let next = self.server.collection::<K>().next_event(position).unwrap().unwrap();
        let before = next.previous.iter().map(|object| object.json().clone());
        let sides: Vec<_> = before.chain([next.object.json().clone()]).collect();
        self.cache().advance::<K>().unwrap();
        for side in sides {
            let read = Reader::cached(self.cache() as &dyn LandscapeStore);
            let keys = self.table.affected(&read, side).await.unwrap();
            self.queue.extend(keys);
        }
    }

    /// Reconciles every Landscape again, and returns the writes.
    pub(super) async fn writes_of_a_resync(&self) -> Vec<String> {
        self.store.take();
        for landscape in self.server.list(&Query::<Landscape>::all()).await.unwrap().items {
            self.reconcile(&Key::of(&*landscape)).await.unwrap();
        }
        self.store.writes().iter().map(ToString::to_string).collect()
    }

    // Actions of users.

    pub(super) async fn create_landscape(&self, parent: &str, name: &str, namespace: Option<&str>) {
        let spec = LandscapeSpec { namespace: namespace.map(Into::into), ..LandscapeSpec::default() };
        let mut landscape = Landscape::new(name, spec);
        landscape.metadata.namespace = Some(parent.into());
        _ = self.server.create(&landscape).await;
    }

    pub(super) async fn create_namespace(&self, name: &str, labels: Value) {
        let namespace: Namespace = super::from(json!({ "metadata": { "name": name, "labels": labels } }));
        _ = self.server.create(&namespace).await;
    }

    /// Changes an object's metadata, whatever its version.
    pub(super) async fn edit<K: Object>(&self, key: &Key<K>, metadata: Value) {
        if self.server.get(key).await.unwrap().is_some() {
            fixture::patch(&self.server, key, json!({ "metadata": metadata }));
        }
    }

    /// Writes a Landscape's status, as any client with access to `landscapes/status` can.
    pub(super) async fn forge(&self, key: &Key<Landscape>, status: Value) {
        self.rewrite(key, json!({ "status": status })).await;
    }

    /// Changes a Landscape that may not parse, before or after.
    pub(super) async fn rewrite(&self, key: &Key<Landscape>, merge: Value) {
        if matches!(self.server.get(key).await, Ok(None)) {
            return;
        }
        match fixture::try_patch(&self.server, key, merge) {
            Ok(_) | Err(StoreError::Unreadable(_)) => {}
            Err(error) => panic!("{error}"),
        }
    }

    pub(super) async fn delete<K: Object>(&self, key: &Key<K>) {
        _ = self.server.delete(key, &Precondition::NONE).await;
    }

    // Reads of users.

    pub(super) async fn landscape(&self, key: &Key<Landscape>) -> Option<Arc<Landscape>> {
        self.server.get(key).await.unwrap()
    }

    pub(super) async fn namespace(&self, name: &str) -> Option<Arc<Namespace>> {
        self.server.get(&Key::cluster(name)).await.unwrap()
    }

    pub(super) async fn label(&self, namespace: &str, label: &str) -> Option<String> {
        self.namespace(namespace).await?.labels().get(label).cloned()
    }

    /// Returns `Ready` as `True/LandscapeReconciled`; empty without that condition.
    pub(super) async fn ready(&self, key: &Key<Landscape>) -> String {
        let status = self.landscape(key).await.and_then(|landscape| landscape.status.clone()).unwrap_or_default();
        let ready = condition(&status.conditions, condition_type::READY);
        ready.map(|ready| format!("{}/{}", ready.status, ready.reason)).unwrap_or_default()
    }
}
