//! The store that an operation gets: it checks the precondition of W21 at every read, or only pretends to write.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use konfidence_kube::store::KubeStore;
use konfidence_sdk::project::Rehearsal;
use konfidence_sdk::store::{
    Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError, Version,
};
use konfidence_sdk::{BoxFuture, async_trait, json};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::missing;
use super::operation::rights_to_write;
use crate::auth::Resource;
use crate::lock::lock;
use crate::read::{Call, tag};

/// Maximum time that an action waits for the cache to show its write, and the interval of looking.
const CATCHING_UP: Duration = Duration::from_secs(1);
const LOOKING: Duration = Duration::from_millis(5);

/// An object that must have a certain `etag`.
pub(super) struct Expected {
    pub(super) resource: Resource,
    pub(super) name: String,
    pub(super) tag: String,
}

#[derive(Clone)]
pub(super) struct Acting(Arc<Shared>);

struct Shared {
    /// The cluster as the user; `None` in a prediction.
    user: Option<KubeStore>,
    cache: KubeStore,
    rehearsing: Option<Rehearsing>,
    expected: Mutex<Vec<Expected>>,
    has_changed: AtomicBool,
    /// What a prediction would have written first.
    intended: Mutex<Option<Value>>,
}

/// The writes of a prediction that runs to its end, and the user who would make them.
struct Rehearsing {
    store: Rehearsal<Acting>,
    call: Call,
    project: String,
}

impl Rehearsing {
    /// Refuses a write that admission would refuse. A rollback goes on without it, and then waits for someone else.
    async fn admit(&self, object: ObjectRef, written: &Value) -> Result<(), StoreError> {
        match missing(&self.call, &self.project, rights_to_write(&object.kind, written)).await {
            Ok(None) => Ok(()),
            Ok(Some(message)) => Err(StoreError::Forbidden { object, message }),
            Err(problem) => {
                Err(StoreError::Unavailable { object, message: problem.detail, outage: true, source: None })
            }
        }
    }
}

impl Acting {
    pub(super) fn new(user: KubeStore, cache: KubeStore, expected: Vec<Expected>) -> Self {
        Self::with(Some(user), cache, None, expected)
    }

    /// Returns a store that reads from `cache` and fails every write.
    pub(super) fn dry(cache: KubeStore) -> Self {
        Self::with(None, cache, None, Vec::new())
    }

    /// Returns a store that reads from the cache, and keeps in memory each write that the user may make.
    pub(super) fn rehearsing(call: &Call, project: &str) -> Self {
        let cache = &call.service.store;
        let store = Rehearsal::of(Arc::new(Self::dry(cache.clone())), call.now());
        let rehearsing = Rehearsing { store, call: call.clone(), project: project.to_owned() };
        Self::with(None, cache.clone(), Some(rehearsing), Vec::new())
    }

    fn with(
        user: Option<KubeStore>,
        cache: KubeStore,
        rehearsing: Option<Rehearsing>,
        expected: Vec<Expected>,
    ) -> Self {
        let expected = Mutex::new(expected);
        Self(Arc::new(Shared {
            user,
            cache,
            rehearsing,
            expected,
            has_changed: AtomicBool::new(false),
            intended: Mutex::default(),
        }))
    }

    /// Makes later reads of `object` fail if its `etag` has changed.
    pub(super) fn expect<K: Object>(&self, object: &K) {
        let name = Key::of(object).name().to_owned();
        lock(&self.0.expected).push(Expected { resource: Resource::of::<K>(), name, tag: tag(object) });
    }

    pub(super) fn is_dry(&self) -> bool {
        self.0.user.is_none()
    }

    pub(super) fn is_rehearsal(&self) -> bool {
        self.0.rehearsing.is_some()
    }

    /// Returns the store that shows the state after the operation. A prediction that stops at its first write has none.
    pub(super) fn afterwards(&self) -> Option<Self> {
        if self.is_dry() { self.is_rehearsal().then(|| self.clone()) } else { Some(Self::dry(self.0.cache.clone())) }
    }

    /// Returns whether a read found an object with another `etag` than expected.
    pub(super) fn has_changed(&self) -> bool {
        self.0.has_changed.load(Ordering::Relaxed)
    }

    pub(super) fn intended(&self) -> Option<Value> {
        lock(&self.0.intended).take()
    }

    /// Ends the operation because `object` is not what the user decided on.
    pub(super) fn changed(&self, object: ObjectRef) -> StoreError {
        self.0.has_changed.store(true, Ordering::Relaxed);
        StoreError::Conflict { object }
    }

    /// Targets are not cached. They only decide whether an approval needs a comment, which a button does not ask.
    fn skips<K: Object>(&self) -> bool {
        self.is_dry() && K::kind(&()) == "DeploymentTarget"
    }

    fn reader(&self) -> &KubeStore {
        self.0.user.as_ref().unwrap_or(&self.0.cache)
    }

    fn writer(&self, object: ObjectRef, written: impl FnOnce() -> Value) -> Result<&KubeStore, StoreError> {
        self.0.user.as_ref().ok_or_else(|| {
            lock(&self.0.intended).get_or_insert_with(written);
            StoreError::Forbidden { object, message: "a prediction writes nothing".into() }
        })
    }

    /// Waits until the cache has `written`, so that the user's next read shows what they did.
    async fn cached<K: Object>(&self, written: Arc<K>) -> Arc<K> {
        let key = Key::of(&*written);
        let cached =
            || -> BoxFuture<'_, _> { Box::pin(async { Ok(self.0.cache.get(&key).await?.map(|it| number(&*it))) }) };
        catch_up(&cached, number(&*written)).await;
        written
    }
}

/// Returns whether a read of `K` goes to the cluster. A button cannot afford that, but an open dialog can: a snapshot
/// decides on a skip, and a target on the risks that a comment has to name.
fn is_uncached<K: Object>() -> bool {
    matches!(&*K::kind(&()), "ConfigMap" | "DeploymentTarget")
}

/// The resourceVersion of an object, if that is a number.
type Number = Option<u64>;

fn number<K: Object>(object: &K) -> Number {
    Version::of(object).resource_version.parse().ok()
}

/// Waits a short time until `cached` returns an object that is as new as `written`, or fails.
async fn catch_up<'a>(
    cached: &(dyn Fn() -> BoxFuture<'a, Result<Option<Number>, StoreError>> + Sync),
    written: Number,
) {
    let caught_up = async {
        while cached().await.is_ok_and(|it| it.is_none_or(|it| it < written)) {
            sleep(LOOKING).await;
        }
    };
    let _ = timeout(CATCHING_UP, caught_up).await;
}

#[async_trait]
impl<K: Object> ObjectStore<K> for Acting {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        if let Some(rehearsing) = &self.0.rehearsing {
            return if is_uncached::<K>() { self.0.cache.get(key).await } else { rehearsing.store.get(key).await };
        }
        // Snapshots are not cached, and operations do without them for a caller who may not read them.
        if self.is_dry() && K::kind(&()) == "ConfigMap" {
            return Err(StoreError::Forbidden { object: ObjectRef::named(key), message: "not in a prediction".into() });
        }
        if self.skips::<K>() {
            return Ok(None);
        }
        let found = self.reader().get(key).await?;
        let expected = lock(&self.0.expected);
        let expected = expected.iter().find(|it| it.name == key.name() && it.resource == Resource::of::<K>());
        match (expected, &found) {
            (Some(expected), Some(found)) if expected.tag != tag(&**found) => Err(self.changed(ObjectRef::named(key))),
            _ => Ok(found),
        }
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        if let Some(rehearsing) = &self.0.rehearsing {
            return if is_uncached::<K>() {
                self.0.cache.list(query).await
            } else {
                rehearsing.store.list(query).await
            };
        }
        if self.skips::<K>() {
            return Ok(Listed::default());
        }
        self.reader().list(query).await
    }

    // The user's store has no cache, and a prediction must not leave it.
    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.get(key).await
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.list(query).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        if let Some(rehearsing) = &self.0.rehearsing {
            rehearsing.admit(ObjectRef::of(object), &json!(object)).await?;
            return rehearsing.store.create(object).await;
        }
        let created = self.writer(ObjectRef::of(object), || json!(object))?.create(object).await?;
        Ok(self.cached(created).await)
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        if let Some(rehearsing) = &self.0.rehearsing {
            return rehearsing.store.patch(key, patch).await;
        }
        let patched = self.writer(ObjectRef::named(key), || patch.merge.clone())?.patch(key, patch).await?;
        Ok(self.cached(patched).await)
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        if let Some(rehearsing) = &self.0.rehearsing {
            rehearsing.admit(ObjectRef::named(key), &patch.merge).await?;
            return rehearsing.store.patch_status(key, patch).await;
        }
        let patched = self.writer(ObjectRef::named(key), || patch.merge.clone())?.patch_status(key, patch).await?;
        Ok(self.cached(patched).await)
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        if let Some(rehearsing) = &self.0.rehearsing {
            return rehearsing.store.delete(key, precondition).await;
        }
        self.writer(ObjectRef::named(key), || Value::Null)?.delete(key, precondition).await
    }
}
