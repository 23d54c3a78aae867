//! The store in memory: typed objects over the [`engine`](super::engine).
//!
//! It behaves as a Kubernetes API server without lag: uids, versions, generations, the status subresource, finalizers,
//! garbage collection, watches. It does not validate against a kind's schema. Namespaces need not exist, and deleting a
//! `Namespace` object does not delete its content.

mod watch;

use std::any::TypeId;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::catalogue::{self, Kind};
use kube::core::{ApiResource, ClusterResourceScope};
use serde_json::Value;

use super::engine::{Collection, Document, Engine, EngineError, Listing, Options, ResourceType, Scope};
use super::{
    Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError, Unreadable, narrowed,
};
use crate::clock::{Clock, SystemClock};

/// Objects of any kinds in memory. Clones are the same store.
///
/// ```
/// use konfidence_sdk::store::{Key, MemoryStore, ObjectStore, Patch, StoreError, Version};
/// use konfidence_sdk::types::{Stage, StageSpec};
/// use konfidence_sdk::json;
///
/// # futures::executor::block_on(async {
/// let store = MemoryStore::new();
/// let mut stage = Stage::new("dev", StageSpec { vector: "bakery//menu:1".into() });
/// stage.metadata.namespace = Some("bakery-eu".into());
/// let made = store.create(&stage).await?;
///
/// let newer = Patch::new(Version::of(&*made), json!({"spec": {"vector": "bakery//menu:2"}}));
/// let patched = store.patch(&Key::of(&*made), &newer).await?;
/// assert_eq!(patched.spec.vector, "bakery//menu:2");
///
/// // The object has moved on: the same patch is decided on an old version now.
/// let again = store.patch(&Key::of(&*made), &newer).await;
/// assert!(matches!(again, Err(StoreError::Conflict { .. })));
/// # Ok::<(), StoreError>(())
/// # }).unwrap();
/// ```
#[derive(Clone)]
pub struct MemoryStore {
    engine: Engine,
    /// Each kind is described to the engine once.
    collections: Arc<RwLock<BTreeMap<TypeId, Collection>>>,
}

impl Default for MemoryStore {
    fn default() -> Self {
        Self::new()
    }
}

impl MemoryStore {
    /// Creates an empty store whose objects carry the machine's time.
    pub fn new() -> Self {
        Self::with_clock(SystemClock)
    }

    /// Creates an empty store whose objects carry the time of `clock`.
    pub fn with_clock(clock: impl Clock + 'static) -> Self {
        Self::over(Engine::new(Options::new(Arc::new(clock))))
    }

    /// Creates a typed view of an engine. Stores over the same engine share their objects.
    #[cfg_attr(not(feature = "engine"), doc(hidden))]
    pub fn over(engine: Engine) -> Self {
        let store = Self { engine, collections: Arc::default() };
        // A reference to an owner of an unknown kind keeps its dependant alive for good, so the kinds that own each
        // other are known from the start.
        for kind in catalogue::ours() {
            store.collection_of(kind);
        }
        store.collection::<Namespace>();
        store
    }

    /// Returns the underlying engine.
    #[cfg_attr(not(feature = "engine"), doc(hidden))]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// Returns the objects of one kind as JSON.
    #[cfg_attr(not(feature = "engine"), doc(hidden))]
    pub fn collection<K: Object>(&self) -> Collection {
        let kind = TypeId::of::<K>();
        if let Some(collection) = self.collections.read().unwrap_or_else(PoisonError::into_inner).get(&kind) {
            return collection.clone();
        }
        let is_namespaced = TypeId::of::<K::Scope>() != TypeId::of::<ClusterResourceScope>();
        let collection = self.engine.collection(resource_type(ApiResource::erase::<K>(&()), is_namespaced));
        let mut collections = self.collections.write().unwrap_or_else(PoisonError::into_inner);
        collections.entry(kind).or_insert(collection).clone()
    }

    /// Returns the objects of a kind of the catalogue as JSON.
    pub(crate) fn collection_of(&self, kind: &Kind) -> Collection {
        self.engine.collection(resource_type(kind.resource.clone(), kind.is_namespaced))
    }

    /// Inserts an object as it is, with its status, whether or not it parses as `K`. `apiVersion` and `kind` are filled
    /// in.
    ///
    /// # Errors
    /// As [`create`](ObjectStore::create).
    pub fn insert_raw<K: Object>(&self, mut object: Value) -> Result<Arc<Value>, StoreError> {
        if let Value::Object(fields) = &mut object {
            fields.entry("apiVersion").or_insert_with(|| K::api_version(&()).into());
            fields.entry("kind").or_insert_with(|| K::kind(&()).into());
        }
        let name = |field| object.pointer(field).and_then(Value::as_str).unwrap_or_default();
        let key = Key::<K>::new(name("/metadata/namespace"), name("/metadata/name"));
        let written = self.collection::<K>().create(object, Scope::Whole).map_err(|error| refusal(&key, &error))?;
        Ok(Arc::new(written.object.json().clone()))
    }

    /// Changes the part of an object that `scope` covers, if it still has the patch's version.
    fn write<K: Object>(&self, key: &Key<K>, patch: &Patch<K>, scope: Scope) -> Result<Arc<K>, StoreError> {
        if patch.expected.resource_version.is_empty() {
            return Err(StoreError::Invalid {
                object: ObjectRef::named(key),
                message: "the patch names no resourceVersion: every patch is conditional on the version it was \
                          decided on"
                    .into(),
                fields: Vec::new(),
            });
        }
        let uid = Some(patch.expected.uid.clone()).filter(|uid| !uid.is_empty());
        let expected = Precondition { uid, resource_version: Some(patch.expected.resource_version.clone()) };
        let merged = |object: &Document| {
            let mut json = object.json().clone();
            json_patch::merge(&mut json, &patch.merge);
            Ok(json)
        };
        let written = self.collection::<K>().update(key.namespace(), key.name(), &expected, scope, merged);
        read(&written.map_err(|error| refusal(key, &error))?.object)
    }

    /// Waits until the write is committed; its result must not be returned earlier.
    async fn kept<K: Object>(&self, key: &Key<K>) -> Result<(), StoreError> {
        self.engine.committed().await.map_err(|error| refusal(key, &error))
    }

    fn select<K: Object>(&self, query: &Query<K>) -> Listing {
        let namespace = query.namespace.as_deref();
        let collection = self.collection::<K>();
        match &query.index {
            None => collection.list_published(namespace),
            Some((index, value)) => collection.list_by(namespace, index.untyped(), value),
        }
    }
}

#[async_trait]
impl<K: Object> ObjectStore<K> for MemoryStore {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.collection::<K>().get_published(key.namespace(), key.name()).map(|object| read(&object)).transpose()
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        Ok(listed(&self.select(query)))
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.get(key).await
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.list(query).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        let key = Key::of(object);
        let json = serde_json::to_value(object).map_err(|error| StoreError::Invalid {
            object: ObjectRef::named(&key),
            message: format!("it cannot be written as JSON: {error}"),
            fields: Vec::new(),
        })?;
        let written = self.collection::<K>().create(json, Scope::Main);
        self.kept(&key).await?;
        read(&written.map_err(|error| refusal(&key, &error))?.object)
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let written = self.write(key, patch, Scope::Main);
        self.kept(key).await?;
        written
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let written = self.write(key, patch, Scope::Status);
        self.kept(key).await?;
        written
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        let deleted = self.collection::<K>().delete(key.namespace(), key.name(), precondition, None);
        self.kept(key).await?;
        deleted.map(|_| ()).map_err(|error| refusal(key, &error))
    }
}

/// Describes a kind to the engine. Custom resources count generations; core kinds do not.
fn resource_type(resource: ApiResource, namespaced: bool) -> ResourceType {
    ResourceType {
        counts_generations: !resource.group.is_empty(),
        // Argo CD's definitions have none.
        status_subresource: resource.group != "argoproj.io",
        group: resource.group.into(),
        version: resource.version.into(),
        kind: resource.kind.into(),
        plural: resource.plural.into(),
        namespaced,
    }
}

pub(super) fn listed<K: Object>(listing: &Listing) -> Listed<K> {
    let mut listed = Listed {
        items: Vec::with_capacity(listing.items.len()),
        unreadable: Vec::new(),
        resource_version: listing.revision.to_string(),
    };
    for object in &listing.items {
        match parse(object) {
            Ok(object) => listed.items.push(object),
            Err(unreadable) => listed.unreadable.push(unreadable),
        }
    }
    listed
}

pub(super) fn read<K: Object>(object: &Document) -> Result<Arc<K>, StoreError> {
    parse(object).map_err(|unreadable| StoreError::Unreadable(Box::new(unreadable)))
}

pub(crate) fn parse<K: Object>(object: &Document) -> Result<Arc<K>, Unreadable> {
    let whole = object.parse();
    whole.or_else(|message| narrowed(object.json()).map(Arc::new).ok_or(message)).map_err(|message| Unreadable {
        object: ObjectRef {
            uid: object.uid().to_owned(),
            ..ObjectRef::named(&Key::<K>::new(object.namespace(), object.name()))
        },
        message: message.to_string(),
        raw: Arc::new(object.json().clone()),
    })
}

/// Converts an error of the engine to one of the port.
pub(super) fn refusal<K: Object>(key: &Key<K>, error: &EngineError) -> StoreError {
    let object = ObjectRef::named(key);
    match error {
        EngineError::NotFound => StoreError::NotFound { object },
        EngineError::AlreadyExists => StoreError::AlreadyExists { object },
        EngineError::Conflict { .. } => StoreError::Conflict { object },
        EngineError::Expired { .. } | EngineError::Ahead { .. } => StoreError::Expired { object },
        EngineError::Unavailable { message } => {
            StoreError::Unavailable { object, message: message.clone(), outage: true, source: None }
        }
        EngineError::Refused { fields } => {
            StoreError::Invalid { object, message: error.to_string(), fields: fields.clone() }
        }
    }
}
