//! The simulated API server, and the edits that actors make on it.

use std::any::TypeId;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use jiff::Timestamp;
use konfidence_sdk_core::clock::{Clock, ManualClock};
use konfidence_sdk_core::kernel::Target;
use konfidence_sdk_core::store::engine::{Collector, Document, Engine, EngineError, Options, Scope, WriteEffect};
use konfidence_sdk_core::store::{Key, MemoryStore, Object, ObjectRef, Precondition, StoreError, Verb, Version};
use serde_json::{Value, json};

use super::meter::Meter;
use super::{IncomingWrite, ServerBug};

/// The store and the clock of a world.
///
/// An edit is one request on the present state: to meet a conflict and try again is the same as to be later.
pub struct Cluster {
    store: MemoryStore,
    clock: ManualClock,
    refused: Mutex<BTreeSet<Target>>,
    is_cut: AtomicBool,
    pub(super) bug: Option<Arc<dyn ServerBug>>,
    pub(super) meter: Meter,
    /// The kinds of the table that are always read live.
    pub(super) uncached: Vec<TypeId>,
    /// The first kind that was read from a cache without being in the table (K-i).
    pub(super) unwatched: OnceLock<String>,
}

impl Cluster {
    pub(super) fn new(now: Timestamp, bug: Option<Arc<dyn ServerBug>>, meter: Meter) -> Self {
        let clock = ManualClock::new(now);
        let options = Options { collector: Collector::OnRequest, ..Options::new(Arc::new(clock.clone())) };
        let store = MemoryStore::over(Engine::new(options));
        Self {
            store,
            clock,
            refused: Mutex::default(),
            is_cut: AtomicBool::new(false),
            bug,
            meter,
            uncached: Vec::new(),
            unwatched: OnceLock::new(),
        }
    }

    /// Returns the linearizable store.
    pub fn store(&self) -> &MemoryStore {
        &self.store
    }

    /// Returns the clock, for operations that need one. Only steps may move it.
    pub fn clock(&self) -> &ManualClock {
        &self.clock
    }

    /// Returns the time of the world.
    pub fn now(&self) -> Timestamp {
        self.clock.now()
    }

    /// Returns the revision of the last write.
    pub fn revision(&self) -> u64 {
        self.store.engine().revision()
    }

    /// Returns the objects to which every write of a controller or an operation is refused, as by a webhook.
    pub fn refused(&self) -> MutexGuard<'_, BTreeSet<Target>> {
        self.refused.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Cuts or mends the link between an agent and its hub. While it is cut, every request to the server fails if it is for a kind of
    /// `konfidence.cloud`. Returns whether that has changed anything.
    pub fn cut_link(&self, is_cut: bool) -> bool {
        self.is_cut.swap(is_cut, Ordering::Relaxed) != is_cut
    }

    pub(super) fn is_cut(&self) -> bool {
        self.is_cut.load(Ordering::Relaxed)
    }

    /// Returns an object, readable or not.
    pub fn get<K: Object>(&self, key: &Key<K>) -> Option<Arc<Document>> {
        self.store.collection::<K>().get(key.namespace(), key.name())
    }

    /// Returns all objects of a kind, readable or not.
    pub fn all<K: Object>(&self) -> Vec<(Key<K>, Arc<Document>)> {
        let objects = self.store.collection::<K>().list(None).items;
        objects.into_iter().map(|object| (Key::new(object.namespace(), object.name()), object)).collect()
    }

    /// Creates `object` under `key`, with its status. Returns a description, or `None` if it already exists.
    pub fn create<K: Object>(&self, key: &Key<K>, mut object: Value) -> Option<String> {
        object["metadata"]["name"] = json!(key.name());
        if !key.namespace().is_empty() {
            object["metadata"]["namespace"] = json!(key.namespace());
        }
        self.store.insert_raw::<K>(object).ok().map(|_| format!("creates {} {key}", K::kind(&())))
    }

    /// Applies a merge patch, to the status if it names one. Returns a description, or `None` if nothing changed.
    pub fn patch<K: Object>(&self, key: &Key<K>, merge: &Value) -> Option<String> {
        let scope = if merge.get("status").is_some() { Scope::Status } else { Scope::Main };
        let merged = |object: &Document| {
            let mut object = object.json().clone();
            json_patch::merge(&mut object, merge);
            Ok::<_, EngineError>(object)
        };
        let written =
            self.store.collection::<K>().update(key.namespace(), key.name(), &Precondition::NONE, scope, merged);
        (written.ok()?.outcome != WriteEffect::Unchanged).then(|| format!("patches {} {key}: {merge}", K::kind(&())))
    }

    /// Deletes an object. Returns a description, or `None` if nothing changed.
    pub fn delete<K: Object>(&self, key: &Key<K>) -> Option<String> {
        let deleted = self.store.collection::<K>().delete(key.namespace(), key.name(), &Precondition::NONE, None);
        (deleted.ok()?.outcome != WriteEffect::Unchanged).then(|| format!("deletes {} {key}", K::kind(&())))
    }

    pub(super) fn admit<K: Object>(&self, key: &Key<K>) -> Result<(), StoreError> {
        let refused = self.refused();
        if refused.is_empty() || !refused.contains(&Target::of(key)) {
            return Ok(());
        }
        let message = "admission webhook \"freeze.bakery.example\" denied the request".to_owned();
        Err(StoreError::Invalid { object: ObjectRef::named(key), message, fields: Vec::new() })
    }

    /// Shows a write to the server bug, if there is one. Returns the altered body, and the stored version if that
    /// replaces the expected one.
    pub(super) fn alter<K: Object>(
        &self,
        verb: Verb,
        key: &Key<K>,
        body: impl FnOnce() -> Value,
    ) -> Option<(Value, Option<Version>)> {
        let bug = self.bug.as_ref()?;
        let (stored, kind, revision) = (self.get(key), K::kind(&()), self.revision());
        let stored = stored.as_deref().map(Document::json);
        let mut write = IncomingWrite { verb, kind: &kind, stored, revision, body: body(), is_conditional: true };
        bug.write(&mut write);
        Some((write.body, stored.filter(|_| !write.is_conditional).map(Version::of_json)))
    }
}
