//! Conditional writes of any kind as data, and the versions that they return.

use std::any::Any;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures::future::BoxFuture;
use kube::core::Resource;
use serde_json::Value;

use crate::store::{Key, Object, ObjectRef, ObjectStore, Patch, StoreError, Version};

/// One object of any kind.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Target {
    /// Group and version, such as `apps/v1`.
    pub api_version: Cow<'static, str>,
    /// Name of the kind, such as `ConfigMap`.
    pub kind: Cow<'static, str>,
    /// Empty for cluster-scoped kinds.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
}

impl Target {
    /// Returns the object under `key`.
    pub fn of<K: Resource<DynamicType = ()>>(key: &Key<K>) -> Self {
        Self {
            api_version: K::api_version(&()),
            kind: K::kind(&()),
            namespace: key.namespace().to_owned(),
            name: key.name().to_owned(),
        }
    }

    fn key<K>(&self) -> Key<K> {
        Key::new(&*self.namespace, &*self.name)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&ObjectRef::from(self), f)
    }
}

impl From<&Target> for ObjectRef {
    fn from(target: &Target) -> Self {
        Self {
            api_version: target.api_version.clone().into_owned(),
            kind: target.kind.clone().into_owned(),
            namespace: target.namespace.clone(),
            name: target.name.clone(),
            uid: String::new(),
        }
    }
}

impl From<&ObjectRef> for Target {
    fn from(object: &ObjectRef) -> Self {
        Self {
            api_version: object.api_version.clone().into(),
            kind: object.kind.clone().into(),
            namespace: object.namespace.clone(),
            name: object.name.clone(),
        }
    }
}

/// Operation of a write.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Op {
    /// Creates this object.
    Create(Value),
    /// A merge patch of the main object.
    Patch(Value),
    /// A merge patch of the status.
    PatchStatus(Value),
    /// Deletes the object.
    Delete,
}

/// Precondition of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Expected {
    /// The object does not exist.
    Absent,
    /// The version that the snapshot read, or the one that an earlier step of the plan gave for the object.
    Read(Version),
    /// Exactly this version: the write conflicts if an earlier step of the plan changed the object.
    Exactly(Version),
    /// The version that an earlier step of the plan gave, a create for instance. An error where there is none.
    Own,
}

impl From<Version> for Expected {
    fn from(version: Version) -> Self {
        Self::Read(version)
    }
}

type Perform<S> = for<'a> fn(&'a S, &'a Target, &'a Op, Option<Version>) -> BoxFuture<'a, Result<Written, StoreError>>;

/// A conditional write of any kind in the store `S`: plain data, and the one function that knows the kind.
pub struct Write<S: ?Sized> {
    /// The object to write.
    pub target: Target,
    /// The operation on it.
    pub op: Op,
    /// The precondition of the write.
    pub expected: Expected,
    perform: Perform<S>,
}

impl<S: ?Sized + Sync> Write<S> {
    /// Creates `object`. Its status is ignored.
    pub fn create<K: Object>(object: &K) -> Self
    where
        S: ObjectStore<K>,
    {
        // If the object does not serialize, the step fails with an error that names it.
        let body = serde_json::to_value(object).unwrap_or_default();
        Self::new(&Key::of(object), Op::Create(body), Expected::Absent)
    }

    /// Changes the main object by a merge patch.
    pub fn patch<K: Object>(key: &Key<K>, expected: impl Into<Expected>, merge: Value) -> Self
    where
        S: ObjectStore<K>,
    {
        Self::new(key, Op::Patch(merge), expected.into())
    }

    /// Changes the status by a merge patch.
    pub fn status<K: Object>(key: &Key<K>, expected: impl Into<Expected>, merge: Value) -> Self
    where
        S: ObjectStore<K>,
    {
        Self::new(key, Op::PatchStatus(merge), expected.into())
    }

    /// Changes the main object as `change` changes the one that was read: see [`Patch::edit`].
    pub fn edit<K: Object>(object: &K, change: impl FnOnce(&mut K)) -> Self
    where
        S: ObjectStore<K>,
    {
        let patch = Patch::edit(object, change);
        Self::patch(&Key::of(object), patch.expected, patch.merge)
    }

    /// Changes the status as `change` changes that of the object that was read.
    pub fn edit_status<K: Object>(object: &K, change: impl FnOnce(&mut K)) -> Self
    where
        S: ObjectStore<K>,
    {
        let patch = Patch::edit(object, change);
        Self::status(&Key::of(object), patch.expected, patch.merge)
    }

    /// Deletes the object.
    pub fn delete<K: Object>(key: &Key<K>, expected: impl Into<Expected>) -> Self
    where
        S: ObjectStore<K>,
    {
        Self::new(key, Op::Delete, expected.into())
    }

    fn new<K: Object>(key: &Key<K>, op: Op, expected: Expected) -> Self
    where
        S: ObjectStore<K>,
    {
        Self { target: Target::of(key), op, expected, perform: perform::<K, S> }
    }

    /// Sends the write, conditional on the version in `book` or on the expected one.
    pub(super) async fn perform(&self, store: &S, book: &VersionBook) -> Result<Written, StoreError> {
        let version = book.resolve(&self.target, &self.expected)?;
        (self.perform)(store, &self.target, &self.op, version).await
    }
}

fn perform<'a, K: Object, S: ObjectStore<K> + ?Sized>(
    store: &'a S,
    target: &'a Target,
    op: &'a Op,
    version: Option<Version>,
) -> BoxFuture<'a, Result<Written, StoreError>> {
    Box::pin(async move {
        let key: Key<K> = target.key();
        let expected = || version.clone().unwrap_or_default();
        let answer = match op {
            Op::Create(body) => {
                let object = K::deserialize(body).map_err(|error| StoreError::Invalid {
                    object: target.into(),
                    message: format!("it cannot be created from its JSON: {error}"),
                    fields: Vec::new(),
                })?;
                store.create(&object).await
            }
            Op::Patch(merge) => store.patch(&key, &Patch::new(expected(), merge.clone())).await,
            Op::PatchStatus(merge) => store.patch_status(&key, &Patch::new(expected(), merge.clone())).await,
            Op::Delete => {
                ObjectStore::<K>::delete(store, &key, &expected().into()).await?;
                return Ok(Written { version: None, is_nothing: false, object: None });
            }
        };
        match answer {
            Ok(object) => {
                let given = Version::of(&*object);
                let is_nothing = version.as_ref() == Some(&given);
                Ok(Written { version: Some(given), is_nothing, object: Some(object) })
            }
            // The write succeeded; only the returned object does not parse (K-f).
            Err(StoreError::Unreadable(unreadable)) => {
                let given = Version::of_json(&unreadable.raw);
                let is_nothing = version.as_ref() == Some(&given);
                Ok(Written { version: Some(given), is_nothing, object: None })
            }
            Err(error) => Err(error),
        }
    })
}

impl<S: ?Sized> Clone for Write<S> {
    fn clone(&self) -> Self {
        Self {
            target: self.target.clone(),
            op: self.op.clone(),
            expected: self.expected.clone(),
            perform: self.perform,
        }
    }
}

impl<S: ?Sized> PartialEq for Write<S> {
    fn eq(&self, other: &Self) -> bool {
        self.target == other.target && self.op == other.op && self.expected == other.expected
    }
}

impl<S: ?Sized> fmt::Debug for Write<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Steps are logged, and the content of a Secret must not be.
        if self.target.kind == "Secret" {
            return write!(f, "write {} on {:?}", self.target, self.expected);
        }
        write!(f, "{:?} {} on {:?}", self.op, self.target, self.expected)
    }
}

/// Result of a successful step.
#[derive(Clone)]
pub struct Written {
    /// The object's version after it; `None` after a delete or an effect.
    pub version: Option<Version>,
    is_nothing: bool,
    object: Option<Arc<dyn Any + Send + Sync>>,
}

impl Written {
    /// Returns the result of a step that writes no object.
    pub(super) fn no_object(is_nothing: bool) -> Self {
        Self { version: None, is_nothing, object: None }
    }

    /// Returns the object after the write, if it was read as `K`.
    pub fn object<K: Object>(&self) -> Option<Arc<K>> {
        self.object.clone()?.downcast().ok()
    }

    /// Returns whether the object is as it was before: the server found that nothing differs.
    pub fn is_nothing(&self) -> bool {
        self.is_nothing
    }
}

impl fmt::Debug for Written {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Written").field("version", &self.version).finish_non_exhaustive()
    }
}

/// The versions that the steps of one plan gave, by object; creates included (K-d).
#[derive(Clone, Debug, Default)]
pub struct VersionBook(BTreeMap<Target, Version>);

impl VersionBook {
    /// Records the version that a step returned for `target`.
    pub(super) fn note(&mut self, target: &Target, written: &Written) {
        match &written.version {
            Some(version) => _ = self.0.insert(target.clone(), version.clone()),
            None => _ = self.0.remove(target),
        }
    }

    /// Returns the version that a write of `target` is conditional on; `None`: the name must be free.
    ///
    /// # Errors
    /// [`StoreError::Invalid`] for [`Expected::Own`] where no earlier step gave a version: a plan that asks for it is
    /// wrong, and no write is ever unconditional.
    pub fn resolve(&self, target: &Target, expected: &Expected) -> Result<Option<Version>, StoreError> {
        match (expected, self.0.get(target)) {
            (Expected::Absent, _) => Ok(None),
            (Expected::Read(_) | Expected::Own, Some(own)) => Ok(Some(own.clone())),
            (Expected::Exactly(version), _) | (Expected::Read(version), None) => Ok(Some(version.clone())),
            (Expected::Own, None) => Err(StoreError::Invalid {
                object: target.into(),
                message: "the plan has no earlier step that wrote it".to_owned(),
                fields: Vec::new(),
            }),
        }
    }
}

type Look<S> = for<'a> fn(&'a S, &'a Target, Value, &'a dyn Any) -> BoxFuture<'a, Result<bool, StoreError>>;

/// A live read between two steps that confirms what the decision read.
///
/// A guard narrows the time in which another writer can come in between; only a version closes it.
pub struct Guard<S: ?Sized> {
    /// The object to read.
    pub target: Target,
    /// The expected projection of the object.
    pub expected: Value,
    view: Arc<dyn Any + Send + Sync>,
    look: Look<S>,
}

impl<S: ?Sized + Sync> Guard<S> {
    /// Creates a guard that holds while `view` of the object under `key` (`None` if it is absent) equals `expected`.
    pub fn holds<K: Object>(key: &Key<K>, view: fn(Option<&K>) -> Value, expected: Value) -> Self
    where
        S: ObjectStore<K>,
    {
        Self { target: Target::of(key), expected, view: Arc::new(view), look: look::<K, S> }
    }

    /// Reads the object live and compares.
    pub(super) async fn is_kept(&self, store: &S) -> Result<bool, StoreError> {
        (self.look)(store, &self.target, self.expected.clone(), &*self.view).await
    }
}

fn look<'a, K: Object, S: ObjectStore<K> + ?Sized>(
    store: &'a S,
    target: &'a Target,
    expected: Value,
    view: &'a dyn Any,
) -> BoxFuture<'a, Result<bool, StoreError>> {
    let view = view.downcast_ref::<fn(Option<&K>) -> Value>().copied();
    Box::pin(async move {
        let object = ObjectStore::<K>::get_live(store, &target.key()).await?;
        Ok(view.is_some_and(|view| view(object.as_deref()) == expected))
    })
}

impl<S: ?Sized> Clone for Guard<S> {
    fn clone(&self) -> Self {
        Self {
            target: self.target.clone(),
            expected: self.expected.clone(),
            view: Arc::clone(&self.view),
            look: self.look,
        }
    }
}

impl<S: ?Sized> PartialEq for Guard<S> {
    fn eq(&self, other: &Self) -> bool {
        self.target == other.target && self.expected == other.expected
    }
}

impl<S: ?Sized> fmt::Debug for Guard<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is still {}", self.target, self.expected)
    }
}
