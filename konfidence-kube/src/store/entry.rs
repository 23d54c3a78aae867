//! Objects received from the server, parsed once.

use std::borrow::Cow;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use konfidence_sdk::store::{Key, Object, ObjectRef, Query, Unreadable, narrowed, reads_field_owners};
use kube::Resource;
use kube::core::DynamicResourceScope;
use serde::{Deserialize, Deserializer, de::Error};
use serde_json::Value;

use super::untrusted;

/// A received object, or why it does not parse.
pub type Content<K> = Result<Arc<K>, Arc<Unreadable>>;

/// An object in a cache: parsed on arrival and never again.
#[derive(Clone, Debug)]
pub(super) struct Entry<K> {
    pub(super) key: Key<K>,
    pub(super) uid: String,
    pub(super) resource_version: String,
    /// Whether deletion has begun and waits for finalizers.
    pub(super) deleting: bool,
    pub(super) content: Content<K>,
}

impl<K: Object> Entry<K> {
    pub(super) fn is_selected_by(&self, query: &Query<K>) -> bool {
        match &query.index {
            None => query.namespace.as_deref().is_none_or(|wanted| wanted == self.key.namespace()),
            Some(_) => query.selects(self.key.namespace(), &self.json()),
        }
    }

    /// Returns the object as JSON, which indexes read.
    pub(super) fn json(&self) -> Arc<Value> {
        match &self.content {
            Ok(object) => Arc::new(serde_json::to_value(&**object).unwrap_or_default()),
            Err(unreadable) => Arc::clone(&unreadable.raw),
        }
    }
}

/// Parses a resourceVersion; those of one kind are ordered numbers.
pub(super) fn number(resource_version: &str) -> u64 {
    resource_version.parse().unwrap_or(0)
}

/// An object of kind `K` off the wire. Whatever `metadata` it has is enough: an object of a newer shape must neither
/// end a watch nor fail a list, so a failed parse is part of the value.
#[derive(Clone, Debug)]
pub(super) struct Received<K> {
    metadata: ObjectMeta,
    pub(super) entry: Arc<Entry<K>>,
}

impl<'de, K: Object> Deserialize<'de> for Received<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Half of a small object's bytes, and most of its maps.
        let omit: &[&str] = if reads_field_owners::<K>() { &[] } else { &["metadata", "managedFields"] };
        let (raw, skipped) = untrusted::parse(deserializer, omit)?;
        let Some(metadata) = raw.get("metadata").and_then(Value::as_object) else {
            return Err(D::Error::custom("an object without metadata"));
        };
        let text = |field: &str| metadata.get(field).and_then(Value::as_str).unwrap_or_default().to_owned();
        let (name, namespace) = (text("name"), text("namespace"));
        let (uid, resource_version) = (text("uid"), text("resourceVersion"));
        let deleting = metadata.contains_key("deletionTimestamp");
        let key = Key::new(namespace, name);
        let whole = skipped.map_or_else(|| K::deserialize(&raw), |why| Err(Error::custom(why)));
        let content = match whole.or_else(|error| narrowed(&raw).ok_or(error)) {
            Ok(object) => Ok(Arc::new(object)),
            Err(error) => Err(Arc::new(Unreadable {
                object: ObjectRef { uid: uid.clone(), ..ObjectRef::named(&key) },
                message: error.to_string(),
                raw: Arc::new(raw),
            })),
        };
        // Only what the watcher itself looks at.
        let metadata = ObjectMeta {
            name: Some(key.name().to_owned()),
            resource_version: Some(resource_version.clone()),
            ..ObjectMeta::default()
        };
        Ok(Self { metadata, entry: Arc::new(Entry { key, uid, resource_version, deleting, content }) })
    }
}

impl<K: Object> Resource for Received<K> {
    type DynamicType = ();
    // Whether a cache is limited to a namespace is known only at run time.
    type Scope = DynamicResourceScope;

    fn metadata_api() -> bool {
        K::metadata_api()
    }
    fn kind((): &()) -> Cow<'_, str> {
        K::kind(&())
    }
    fn group((): &()) -> Cow<'_, str> {
        K::group(&())
    }
    fn version((): &()) -> Cow<'_, str> {
        K::version(&())
    }
    fn plural((): &()) -> Cow<'_, str> {
        K::plural(&())
    }
    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }
    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
