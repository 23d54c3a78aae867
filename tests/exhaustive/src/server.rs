//! A minimal API server over a [`View`]: conditional writes, versions, generations and the status subresource.
//!
//! Unlike the memory store it forks in constant time, and equal contents are equal states. It has no finalizers and no
//! schema; garbage collection is a user action.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use konfidence_sdk::store::{Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError};
use konfidence_sdk_sim::promotion::Bug;
use serde_json::{Value, json};

use crate::moment::{Kind, Moment, Stored, View};
use crate::normalize::{MIRRORS, normalize};
use crate::scenario;

/// A write that changed an object.
#[derive(Clone)]
pub(crate) struct Effect {
    pub(crate) kind: Kind,
    pub(crate) before: Option<Arc<Stored>>,
    pub(crate) after: Option<Arc<Stored>>,
    /// The whole kind after the write.
    pub(crate) moment: Arc<Moment>,
}

/// Deviations from a correct server.
#[derive(Clone, Copy, Default)]
pub(crate) struct Behaviour {
    pub(crate) bug: Option<Bug>,
    /// Whether an admission webhook denies every patch of a Stage.
    pub(crate) refuses_stages: bool,
    /// Whether the mirrors in a config's status are discarded; no rule reads them.
    pub(crate) drops_mirrors: bool,
}

/// The server. Clones share its contents.
#[derive(Clone)]
pub(crate) struct Server {
    contents: Arc<Mutex<(View, Vec<Effect>)>>,
    behaviour: Behaviour,
}

impl Server {
    pub(crate) fn new(view: &View) -> Self {
        Self::behaving(view, Behaviour::default())
    }

    pub(crate) fn behaving(view: &View, behaviour: Behaviour) -> Self {
        Self { contents: Arc::new(Mutex::new((view.clone(), Vec::new()))), behaviour }
    }

    fn contents(&self) -> MutexGuard<'_, (View, Vec<Effect>)> {
        self.contents.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn view(&self) -> View {
        self.contents().0.clone()
    }

    pub(crate) fn take_effects(&self) -> Vec<Effect> {
        std::mem::take(&mut self.contents().1)
    }

    /// Sets or deletes the object under `key`.
    pub(crate) fn set(&self, kind: Kind, key: (&str, &str), after: Option<Stored>) {
        let (view, effects) = &mut *self.contents();
        let (before, after) = (view.of(kind).get(key).cloned(), after.map(Arc::new));
        let moment = Arc::new(view.of(kind).with(key, after.clone()));
        view.0[kind as usize] = Arc::clone(&moment);
        effects.push(Effect { kind, before, after, moment });
    }

    /// Creates `object` with its status. Returns `None` if the name is taken.
    pub(crate) fn insert(&self, kind: Kind, mut object: Value) -> Option<()> {
        let text = |field: &str| object["metadata"][field].as_str().map(str::to_owned);
        let (key, view) = ((&*text("namespace")?, &*text("name")?), self.view());
        object["apiVersion"] = "konfidence.cloud/v1alpha1".into();
        object["kind"] = kind.name().into();
        object["metadata"]["uid"] = view.of(kind).next_uid(key).into();
        object["metadata"]["resourceVersion"] = "1".into();
        object["metadata"]["generation"] = 1.into();
        view.of(kind).get(key).is_none().then(|| self.set(kind, key, Some(Stored::new(kind, object, 1))))
    }

    /// Applies a merge patch unconditionally. One that changes nothing gives no new version.
    pub(crate) fn merge(&self, kind: Kind, current: &Stored, merge: &Value) {
        let (old, revision) = (current.document.json(), current.document.revision() + 1);
        let mut new = old.clone();
        json_patch::merge(&mut new, merge);
        normalize(kind, &mut new);
        if new == *old {
            return;
        }
        if new["spec"] != old["spec"] {
            new["metadata"]["generation"] = (old["metadata"]["generation"].as_i64().unwrap_or(0) + 1).into();
        }
        new["metadata"]["resourceVersion"] = revision.to_string().into();
        self.set(kind, current.key(), Some(Stored::new(kind, new, revision)));
    }

    fn stored<K: Object>(&self, key: &Key<K>) -> Result<(Kind, Arc<Stored>), StoreError> {
        let find = |kind| Some((kind, Arc::clone(self.contents().0.of(kind).get((key.namespace(), key.name()))?)));
        Kind::of::<K>().and_then(find).ok_or_else(|| StoreError::NotFound { object: ObjectRef::named(key) })
    }

    fn parsed<K: Object>(&self, key: &Key<K>) -> Result<Arc<K>, StoreError> {
        self.stored(key)?.1.document.parse().map_err(|error| invalid(key, &error))
    }

    /// Applies `merge`, the part of `patch` that the request may write, on the condition of `patch`.
    fn update<K: Object>(&self, key: &Key<K>, patch: &Patch<K>, mut merge: Value) -> Result<Arc<K>, StoreError> {
        let (kind, current) = self.stored(key)?;
        if kind == Kind::Stage && self.behaviour.refuses_stages {
            return Err(invalid(key, "admission webhook \"oven.bakery.example\" denied the request"));
        }
        let is_conditional =
            self.behaviour.bug.is_none_or(|bug| bug.distort(kind.name(), current.document.json(), &mut merge));
        if is_conditional && patch.expected != current.version {
            return Err(StoreError::Conflict { object: ObjectRef::named(key) });
        }
        self.merge(kind, &current, &merge);
        self.parsed(key)
    }
}

fn invalid<K: Object>(key: &Key<K>, message: &str) -> StoreError {
    StoreError::Invalid { object: ObjectRef::named(key), message: message.to_owned(), fields: Vec::new() }
}

fn without(mut object: Value, fields: &[&str]) -> Value {
    if let Some(object) = object.as_object_mut() {
        object.retain(|field, _| !fields.contains(&field.as_str()));
    }
    object
}

#[async_trait]
impl<K: Object> ObjectStore<K> for Server {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        if K::kind(&()) == "Namespace" {
            // Namespaces never change here: a history of their own would multiply the states.
            return Ok(K::deserialize(scenario::namespace(key.name())).ok().map(Arc::new));
        }
        Ok(self.contents().0.get((key.namespace(), key.name())))
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        let (view, mut listed) = (self.view(), Listed::default());
        let objects = Kind::of::<K>().into_iter().flat_map(|kind| &view.of(kind).objects);
        let selected = objects.filter(|it| query.selects(it.document.namespace(), it.document.json()));
        listed.items.extend(selected.filter_map(|it| it.parsed()));
        Ok(listed)
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.get(key).await
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.list(query).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        let key = Key::of(object);
        let created = Kind::of::<K>().and_then(|kind| self.insert(kind, without(json!(object), &["status"])));
        created.ok_or_else(|| StoreError::AlreadyExists { object: ObjectRef::named(&key) })?;
        self.parsed(&key)
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.update(key, patch, without(patch.merge.clone(), &["status"]))
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let status = without(patch.merge["status"].clone(), if self.behaviour.drops_mirrors { &MIRRORS } else { &[] });
        let written = self.update(key, patch, Value::from_iter([("status", status)]))?;
        let has_mirrors = MIRRORS.iter().any(|mirror| patch.merge["status"].get(mirror).is_some());
        if has_mirrors && written.meta().resource_version.as_ref() == Some(&patch.expected.resource_version) {
            // Only the reduction made this write a no-op, which would count as refused (P58). No later step of the plan
            // uses the config's version.
            let mut response = K::clone(&written);
            response.meta_mut().resource_version = Some("0".to_owned());
            return Ok(Arc::new(response));
        }
        if patch.merge["status"].get("approval").is_none() {
            return Ok(written);
        }
        // `approve` fails if the response lacks anything that it sent (P57), so it is answered without normalization.
        let mut response = json!(*written);
        json_patch::merge(&mut response, &patch.merge);
        Ok(K::deserialize(response).map_or(written, Arc::new))
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        let (kind, current) = self.stored(key)?;
        let differs = |expected: &Option<String>, found: &str| expected.as_deref().is_some_and(|it| it != found);
        if differs(&precondition.uid, current.uid())
            || differs(&precondition.resource_version, &current.version.resource_version)
        {
            return Err(StoreError::Conflict { object: ObjectRef::named(key) });
        }
        self.set(kind, current.key(), None);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use futures::executor::block_on;
    use konfidence_sdk::store::{MemoryStore, Version};
    use konfidence_types::{VectorPromotion, VectorPromotionConfig, VectorPromotionConfigStatus};

    use super::*;
    use crate::scenario::{AUTO, HandMade, LOW, config, promotion};

    /// Describes a response without the fields that a store chooses itself.
    fn describe<K: Object>(answer: Result<Arc<K>, StoreError>, last: &mut Option<Version>) -> String {
        match answer {
            Ok(object) => {
                let version = Version::of(&*object);
                let moved = if last.as_ref() == Some(&version) { "unchanged" } else { "moved" };
                *last = Some(version);
                let mut json = serde_json::to_value(&*object).unwrap();
                for field in ["uid", "resourceVersion", "creationTimestamp", "managedFields"] {
                    json["metadata"].as_object_mut().unwrap().remove(field);
                }
                format!("{moved}: {json}")
            }
            Err(StoreError::NotFound { .. }) => "not found".to_owned(),
            Err(StoreError::AlreadyExists { .. }) => "already exists".to_owned(),
            Err(StoreError::Conflict { .. }) => "conflict".to_owned(),
            Err(other) => other.to_string(),
        }
    }

    async fn transcript<S: ObjectStore<VectorPromotionConfig> + ObjectStore<VectorPromotion>>(
        store: &S,
    ) -> Vec<String> {
        let mut config = serde_json::from_value::<VectorPromotionConfig>(config(&AUTO)).unwrap();
        config.status = Some(VectorPromotionConfigStatus::default());
        let key = Key::of(&config);
        let (mut lines, mut last) = (Vec::new(), None);
        lines.push(describe(store.create(&config).await, &mut last));
        let first = last.clone().unwrap();
        lines.push(describe(store.create(&config).await, &mut last));
        let status =
            json!({"status": {"sequence": 3}, "spec": {"suspend": true}, "metadata": {"annotations": {"a": "b"}}});
        let main = json!({"status": {"sequence": 4}, "metadata": {"annotations": {"a": "b", "c": null}}});
        let spec = json!({"spec": {"suspend": true}, "metadata": {"annotations": {"a": null}}});
        for (merge, is_status) in [(&status, true), (&main, false), (&main, false), (&spec, false), (&status, true)] {
            let patch = Patch::new(last.clone().unwrap(), merge.clone());
            let answer =
                if is_status { store.patch_status(&key, &patch).await } else { store.patch(&key, &patch).await };
            lines.push(describe(answer, &mut last));
        }
        lines.push(describe(store.patch(&key, &Patch::new(first.clone(), main.clone())).await, &mut last));
        let stranger = Version { uid: "stranger".into(), ..last.clone().unwrap() };
        lines.push(describe(store.patch(&key, &Patch::new(stranger, main.clone())).await, &mut last));
        for precondition in [first.into(), last.clone().unwrap().into(), Precondition::NONE] {
            let deleted = ObjectStore::<VectorPromotionConfig>::delete(store, &key, &precondition).await;
            lines.push(describe::<VectorPromotionConfig>(deleted.map(|()| Arc::new(config.clone())), &mut None));
        }
        lines.push(describe(store.patch(&key, &Patch::new(last.clone().unwrap(), main)).await, &mut last));
        for (name, flow) in [("b", "one"), ("a", "one"), ("c", "two")] {
            let object = serde_json::from_value::<VectorPromotion>(promotion(flow, &HandMade { name, ..LOW })).unwrap();
            store.create(&object).await.unwrap();
        }
        let query =
            Query::<VectorPromotion>::within("bakery").by(konfidence_sdk_core::indexes::PROMOTIONS_BY_CONFIG, "one");
        let listed = store.list(&query).await.unwrap().items;
        lines.extend(listed.into_iter().map(|promotion| describe(Ok(promotion), &mut None)));
        lines
    }

    #[test]
    fn p23_it_answers_writes_as_the_memory_store_does() {
        let own = block_on(transcript(&Server::new(&View::default())));
        assert_eq!(own, block_on(transcript(&MemoryStore::new())));
        assert_eq!(own.len(), 15, "{own:#?}");
    }
}
