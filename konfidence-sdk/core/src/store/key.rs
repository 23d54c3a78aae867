//! Names of objects, parsed once at the edge.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::sync::Arc;

use kube::core::{ClusterResourceScope, Resource, ResourceExt};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

/// Requirements on a stored kind. Blanket-implemented, also for third-party kinds.
pub trait Object:
    Resource<DynamicType = ()> + Clone + fmt::Debug + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

impl<K> Object for K where
    K: Resource<DynamicType = ()> + Clone + fmt::Debug + Serialize + DeserializeOwned + Send + Sync + 'static
{
}

/// The name of one object of kind `K`. A cluster-scoped object has the empty namespace.
pub struct Key<K> {
    /// Namespace and name. Clones share them: a cache holds each key once for every index.
    names: Arc<(Box<str>, Box<str>)>,
    kind: PhantomData<fn() -> K>,
}

impl<K> Key<K> {
    /// Returns the key of the object `name` in `namespace`.
    pub fn new(namespace: impl Into<String>, name: impl Into<String>) -> Self {
        Self { names: Arc::new((namespace.into().into_boxed_str(), name.into().into_boxed_str())), kind: PhantomData }
    }

    /// Returns the namespace; empty for cluster-scoped kinds.
    pub fn namespace(&self) -> &str {
        &self.names.0
    }

    /// Returns the name.
    pub fn name(&self) -> &str {
        &self.names.1
    }

    /// Returns the key without its kind, for stores that keep many kinds.
    #[doc(hidden)]
    pub fn untyped(&self) -> Key<()> {
        Key { names: self.names.clone(), kind: PhantomData }
    }
}

impl<K: Resource> Key<K> {
    /// Returns the key of an object that was read.
    pub fn of(object: &K) -> Self {
        Self::new(object.namespace().unwrap_or_default(), object.name_any())
    }
}

impl<K: Resource<Scope = ClusterResourceScope>> Key<K> {
    /// Returns the key of a cluster-scoped object.
    pub fn cluster(name: impl Into<String>) -> Self {
        Self::new("", name)
    }
}

impl<K> Clone for Key<K> {
    fn clone(&self) -> Self {
        Self { names: self.names.clone(), kind: PhantomData }
    }
}
impl<K> PartialEq for Key<K> {
    fn eq(&self, other: &Self) -> bool {
        self.names == other.names
    }
}
impl<K> Eq for Key<K> {}
impl<K> PartialOrd for Key<K> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl<K> Ord for Key<K> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.names.cmp(&other.names)
    }
}
impl<K> Hash for Key<K> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.names.hash(state);
    }
}
impl<K> fmt::Display for Key<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (namespace, name) = &*self.names;
        if namespace.is_empty() { f.write_str(name) } else { write!(f, "{namespace}/{name}") }
    }
}
impl<K> fmt::Debug for Key<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Reference to an object of any kind, for errors and events.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectRef {
    /// Group and version, such as `apps/v1`.
    pub api_version: String,
    /// Name of the kind, such as `ConfigMap`.
    pub kind: String,
    /// Empty for cluster-scoped kinds.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// Empty where only the name is known.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub uid: String,
}

impl ObjectRef {
    /// Returns a reference without uid to the object under `key`.
    pub fn named<K: Resource<DynamicType = ()>>(key: &Key<K>) -> Self {
        Self {
            api_version: K::api_version(&()).into_owned(),
            kind: K::kind(&()).into_owned(),
            namespace: key.namespace().into(),
            name: key.name().into(),
            uid: String::new(),
        }
    }

    /// Returns a reference to an object that was read.
    pub fn of<K: Resource<DynamicType = ()>>(object: &K) -> Self {
        Self { uid: object.uid().unwrap_or_default(), ..Self::named(&Key::of(object)) }
    }
}

impl fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, namespace, name, .. } = self;
        match (namespace.is_empty(), name.is_empty()) {
            // The subject of a list has no name.
            (true, true) => f.write_str(kind),
            (false, true) => write!(f, "{kind} in {namespace}"),
            (true, false) => write!(f, "{kind} {name}"),
            (false, false) => write!(f, "{kind} {namespace}/{name}"),
        }
    }
}

/// The version of one object that a decision read: which object (uid) and which state of it (resourceVersion).
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    /// Identity of the object; a re-created one has another uid.
    pub uid: String,
    /// State of the object. Opaque, except where versions of one kind are compared as numbers (R13).
    pub resource_version: String,
}

impl Version {
    /// Returns the version that `object` carries.
    pub fn of<K: Resource>(object: &K) -> Self {
        Self {
            uid: object.meta().uid.clone().unwrap_or_default(),
            resource_version: object.meta().resource_version.clone().unwrap_or_default(),
        }
    }

    /// Returns the version that the JSON of an object carries, whether or not it parses as its kind.
    pub fn of_json(object: &Value) -> Self {
        let text = |at| object.pointer(at).and_then(Value::as_str).unwrap_or_default().to_owned();
        Self { uid: text("/metadata/uid"), resource_version: text("/metadata/resourceVersion") }
    }
}
