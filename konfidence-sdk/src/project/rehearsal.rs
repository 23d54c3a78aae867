//! The store of a dry run. It keeps each write to itself, and later reads of the same operation see that.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use futures::lock::Mutex;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use serde_json::{Value, json};

use crate::store::{Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError};

/// A store that reads from `S` and keeps all writes in memory, so that several calls can be one dry run.
pub struct Rehearsal<S: ?Sized> {
    store: Arc<S>,
    now: Timestamp,
    /// By kind, namespace and name.
    written: Mutex<BTreeMap<[String; 3], Value>>,
}

fn place<K: Object>(key: &Key<K>) -> [String; 3] {
    [K::kind(&()).into(), key.namespace().into(), key.name().into()]
}

fn typed<K: Object>(json: &Value) -> Option<Arc<K>> {
    K::deserialize(json).ok().map(Arc::new)
}

impl<S: ?Sized> Rehearsal<S> {
    /// Wraps `store`. Objects are created at the time `now`.
    pub fn of(store: Arc<S>, now: Timestamp) -> Self {
        Self { store, now, written: Mutex::default() }
    }
}

impl<S: ?Sized> fmt::Debug for Rehearsal<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rehearsal").finish_non_exhaustive()
    }
}

#[async_trait]
impl<K: Object, S: ObjectStore<K> + ?Sized> ObjectStore<K> for Rehearsal<S> {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.get_live(key).await
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.list_live(query).await
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        let written = self.written.lock().await.get(&place(key)).map(typed);
        if let Some(written) = written { Ok(written) } else { self.store.get_live(key).await }
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        let mut listed = self.store.list_live(query).await?;
        let written = self.written.lock().await;
        listed.items.retain(|item| !written.contains_key(&place(&Key::of(&**item))));
        let own = written.iter().filter(|([kind, space, _], json)| *kind == K::kind(&()) && query.selects(space, json));
        listed.items.extend(own.filter_map(|(_, json)| typed(json)));
        listed.items.sort_by_key(|item| (item.namespace(), item.name_any()));
        Ok(listed)
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        let key = Key::of(object);
        if self.get(&key).await?.is_some() {
            return Err(StoreError::AlreadyExists { object: ObjectRef::named(&key) });
        }
        let mut created = object.clone();
        created.meta_mut().uid = Some(format!("dry-run-{}", key.name()));
        created.meta_mut().generation = Some(1);
        // An override counts from its creation.
        created.meta_mut().creation_timestamp = Some(Time(self.now));
        self.written.lock().await.insert(place(&key), json!(created));
        Ok(created.into())
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let missing = || StoreError::NotFound { object: ObjectRef::named(key) };
        let mut json = json!(*self.get(key).await?.ok_or_else(missing)?);
        json_patch::merge(&mut json, &patch.merge);
        let patched = typed(&json).ok_or_else(missing);
        self.written.lock().await.insert(place(key), json);
        patched
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.patch(key, patch).await
    }

    async fn delete(&self, key: &Key<K>, _: &Precondition) -> Result<(), StoreError> {
        self.written.lock().await.insert(place(key), Value::Null);
        Ok(())
    }
}
