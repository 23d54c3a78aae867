//! The cluster as the controller sees it: one log of requests and events, faults by object, and caches that lag.
//!
//! A request is named `VERB KIND OBJECT`, such as `patch binding shop/a1` or `status run r`. Cached reads have the verb
//! `cached`, live reads `get` and `list`. Faults and races select requests by a prefix of that name.

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard};

use async_trait::async_trait;
use konfidence_sdk::event::{Event, EventSink};
use konfidence_sdk::store::{
    Fault, Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StaleStore, StoreError,
};

use crate::upgrade::cluster::Cluster;

type Race = Box<dyn FnOnce(&Cluster) + Send>;

#[derive(Default)]
pub(crate) struct Traffic {
    pub(crate) log: Vec<String>,
    pub(crate) events: Vec<Event>,
    faults: Vec<(String, Fault)>,
    races: Vec<(&'static str, Race)>,
    frozen: BTreeMap<&'static str, StaleStore>,
}

fn kind<K: Object>() -> &'static str {
    let kind = K::kind(&()).to_lowercase();
    ["plan", "run", "binding", "revision", "map"].into_iter().find(|short| kind.ends_with(short)).unwrap()
}

impl Cluster {
    pub(crate) fn traffic(&self) -> MutexGuard<'_, Traffic> {
        self.traffic.lock().unwrap()
    }

    /// Fails the matching requests until [`Self::heal`].
    pub(crate) fn fail(&self, request: &str, fault: Fault) {
        self.traffic().faults.push((request.into(), fault));
    }

    /// Stops the cache of a kind until [`Self::heal`].
    pub(crate) fn freeze(&self, kind: &'static str) {
        self.traffic().frozen.insert(kind, StaleStore::new(self.store.clone()));
    }

    /// Sets the cache of bindings back to a revision of the store.
    pub(crate) fn rewind_bindings(&self, revision: u64) {
        self.freeze("binding");
        self.traffic().frozen["binding"].move_to::<konfidence_types::kratix::ResourceBinding>(revision);
    }

    pub(crate) fn heal(&self) {
        self.traffic().faults.clear();
        self.traffic().frozen.clear();
    }

    /// Calls `race` once, while the next matching request is on its way.
    pub(crate) fn before(&self, request: &'static str, race: impl FnOnce(&Cluster) + Send + 'static) {
        self.traffic().races.push((request, Box::new(race)));
    }

    fn receive(&self, request: &str) -> Option<Fault> {
        let due = self.traffic().races.iter().position(|(prefix, _)| request.starts_with(prefix));
        if let Some(due) = due {
            let (_, race) = self.traffic().races.remove(due);
            race(self);
        }
        let mut traffic = self.traffic();
        traffic.log.push(request.into());
        traffic.faults.iter().find(|(prefix, _)| request.starts_with(prefix)).map(|(_, fault)| *fault)
    }

    fn admit<K: Object>(&self, verb: &str, key: &Key<K>) -> Result<StaleStore, StoreError> {
        let namespace = if kind::<K>() == "binding" { key.namespace() } else { "" };
        let object = format!("{namespace}/{}", key.name());
        if let Some(fault) = self.receive(format!("{verb} {} {}", kind::<K>(), object.trim_matches('/')).trim()) {
            return Err(fault.error(ObjectRef::named(key)));
        }
        Ok(self.traffic().frozen.get(kind::<K>()).cloned().unwrap_or_else(|| StaleStore::new(self.store.clone())))
    }
}

fn scope<K>(query: &Query<K>) -> Key<K> {
    Key::new(query.namespace.clone().unwrap_or_default(), "")
}

#[async_trait]
impl<K: Object> ObjectStore<K> for Cluster {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.admit("cached", key)?.get(key).await
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.admit("cached", &scope(query))?.list(query).await
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.admit("get", key)?.get_live(key).await
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.admit("list", &scope(query))?.list_live(query).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        self.admit("create", &Key::of(object))?.create(object).await
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let is_fence = patch.merge["metadata"]["annotations"]["platform.syntasso.io/fenced"].is_string();
        self.admit(if is_fence { "fence" } else { "patch" }, key)?.patch(key, patch).await
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.admit("status", key)?.patch_status(key, patch).await
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        assert!(precondition.uid.is_some() && precondition.resource_version.is_some(), "U85: {key}");
        self.admit("delete", key)?.delete(key, precondition).await
    }
}

#[async_trait]
impl EventSink for Cluster {
    /// Stores an event once per identity, as the API server does.
    fn emit(&self, event: Event) {
        let name = |it: &Event| (it.regarding.clone(), it.reason, it.identity.clone());
        let events = &mut self.traffic().events;
        if event.identity.is_none() || events.iter().all(|stored| name(stored) != name(&event)) {
            events.push(event);
        }
    }

    async fn post(&self, event: Event) -> Result<(), String> {
        if self.receive(&format!("event {}", event.reason)).is_some() {
            return Err("injected fault".into());
        }
        self.emit(event);
        Ok(())
    }
}
