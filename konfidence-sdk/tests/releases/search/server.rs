//! A store for one decision of the search. It records the writes of the first plan, and then never answers again.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use konfidence_sdk::store::{
    Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError, Version,
};
use serde_json::{Value, json};

/// The objects that change, by kind and name.
pub(super) const SLOTS: [(&str, &str); 4] =
    [("Stage", "prod"), ("VectorPromotion", "prod-1"), ("Namespace", "bakery"), ("StagePolicy", "main")];

/// Null stands for an absent object.
pub(super) type Objects = BTreeMap<(String, String), Arc<Value>>;

/// Applies a merge patch. Versions are counted for each object, so that writes to two objects commute.
pub(super) fn merged(old: &Value, merge: &Value) -> Value {
    let mut new = old.clone();
    json_patch::merge(&mut new, merge);
    if new != *old && !new.is_null() {
        let version = old["metadata"]["resourceVersion"].as_str().map_or(0, |it| it.parse::<u32>().unwrap());
        new["metadata"]["resourceVersion"] = (version + 1).to_string().into();
        new["metadata"]["generation"] =
            (old["metadata"]["generation"].as_i64().unwrap_or(0) + i64::from(new["spec"] != old["spec"])).into();
    }
    new
}

#[derive(Default)]
pub(super) struct Contents {
    pub(super) live: Objects,
    /// What the caches show instead.
    pub(super) old: Objects,
    /// Each slot with its content before and after.
    pub(super) writes: Vec<(usize, Arc<Value>, Arc<Value>)>,
}

#[derive(Clone)]
pub(super) struct Server(pub(super) Arc<Mutex<Contents>>);

impl Server {
    async fn read<K: Object>(&self, is_cached: bool, selects: impl Fn(&Value) -> bool) -> Vec<Arc<K>> {
        if is_cached && !self.0.lock().unwrap().writes.is_empty() {
            return std::future::pending().await;
        }
        let contents = self.0.lock().unwrap();
        let all = contents.live.iter().filter(|((kind, _), _)| *kind == K::kind(&()));
        let all = all.map(|(key, live)| contents.old.get(key).filter(|_| is_cached).unwrap_or(live));
        all.filter(|it| !it.is_null() && selects(it)).map(|it| Arc::new(K::deserialize(&**it).unwrap())).collect()
    }

    async fn listed<K: Object>(&self, is_cached: bool, query: &Query<K>) -> Listed<K> {
        let items = self
            .read(is_cached, |it| query.selects(it["metadata"]["namespace"].as_str().unwrap_or_default(), it))
            .await;
        Listed { items, ..Listed::default() }
    }
}

#[async_trait]
impl<K: Object> ObjectStore<K> for Server {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        Ok(self.read(true, |it| it["metadata"]["name"] == key.name()).await.pop())
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        Ok(self.read(false, |it| it["metadata"]["name"] == key.name()).await.pop())
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        Ok(self.listed(true, query).await)
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        Ok(self.listed(false, query).await)
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let (mut contents, name) = (self.0.lock().unwrap(), (K::kind(&()).into_owned(), key.name().to_owned()));
        let before = contents.live[&name].clone();
        if Version::of_json(&before) != patch.expected {
            return Err(StoreError::Conflict { object: ObjectRef::named(key) });
        }
        let after = Arc::new(merged(&before, &patch.merge));
        // The status of the config is forgotten after the decision: no rule of the clearance reads it.
        let slot = SLOTS.iter().position(|slot| *slot == (&*name.0, &*name.1)).filter(|_| before != after);
        contents.writes.extend(slot.map(|slot| (slot, before, after.clone())));
        contents.live.insert(name, after.clone());
        Ok(Arc::new(K::deserialize(&*after).unwrap()))
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.patch(key, &Patch::new(patch.expected.clone(), json!({"status": patch.merge["status"]}))).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        panic!("no scenario needs a new object: {}", json!(object));
    }

    async fn delete(&self, key: &Key<K>, _: &Precondition) -> Result<(), StoreError> {
        panic!("no scenario needs the deletion of {key}");
    }
}
