//! Objects that parse as a whole or not at all.

use std::borrow::Cow;
use std::ops::{Deref, DerefMut};

use kube::core::{ObjectMeta, Resource};
use serde::{Deserialize, Serialize};

/// An object of the kind `K` that is [unreadable](super::Unreadable) if any of its fields does not parse.
///
/// The plain types of some kinds are [read tolerantly](super::narrowed): a field that does not parse is absent in them.
/// A domain that decides on such a field declares and reads `Strict<K>`, or a type of its own, in place of `K`. A store
/// treats it as a kind of its own: it has its own cache, and its reads do not wait for writes that were made as `K`.
///
/// ```
/// use konfidence_sdk::json;
/// use konfidence_sdk::store::{Key, MemoryStore, ObjectStore, StoreError, Strict};
/// use konfidence_sdk::types::Stage;
///
/// # futures::executor::block_on(async {
/// let store = MemoryStore::new();
/// let metadata = json!({"namespace": "eu", "name": "dev"});
/// store.insert_raw::<Stage>(json!({"metadata": metadata, "spec": {}, "status": {"conditions": 7}}))?;
///
/// assert!(store.get(&Key::<Stage>::new("eu", "dev")).await?.is_some());
/// let strict = store.get(&Key::<Strict<Stage>>::new("eu", "dev")).await;
/// assert!(matches!(strict, Err(StoreError::Unreadable(_))));
/// # Ok::<(), StoreError>(())
/// # }).unwrap();
/// ```
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Strict<K>(pub K);

impl<K> Deref for Strict<K> {
    type Target = K;

    fn deref(&self) -> &K {
        &self.0
    }
}

impl<K> DerefMut for Strict<K> {
    fn deref_mut(&mut self) -> &mut K {
        &mut self.0
    }
}

impl<K: Resource> Resource for Strict<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::kind(dynamic)
    }

    fn group(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::group(dynamic)
    }

    fn version(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::version(dynamic)
    }

    fn api_version(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::api_version(dynamic)
    }

    fn plural(dynamic: &K::DynamicType) -> Cow<'_, str> {
        K::plural(dynamic)
    }

    fn metadata_api() -> bool {
        K::metadata_api()
    }

    fn meta(&self) -> &ObjectMeta {
        self.0.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.0.meta_mut()
    }
}
