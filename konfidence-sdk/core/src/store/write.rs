//! Conditional writes.

use std::marker::PhantomData;

use serde_json::{Map, Value};

use super::{Object, Version};

/// A JSON merge patch (RFC 7386) that holds only what changes, and the version that it was decided on.
///
/// Fields that the patch does not name stay as they are, also those that we do not know. A list is replaced whole,
/// which is safe because the write is conditional on the version that the list was read from.
pub struct Patch<K> {
    /// The version that the decision read. The write fails with a conflict when the object has another one, and is
    /// refused as invalid when the resourceVersion is empty: there are no unconditional patches.
    pub expected: Version,
    /// The merge patch, without `metadata.resourceVersion` and `metadata.uid`: the store adds the precondition.
    pub merge: Value,
    kind: PhantomData<fn() -> K>,
}

impl<K> Patch<K> {
    /// Creates a merge patch conditional on `expected`.
    pub fn new(expected: Version, merge: Value) -> Self {
        Self { expected, merge, kind: PhantomData }
    }
}

impl<K: Object> Patch<K> {
    /// Creates the patch that has the effect of `change` on `object`, conditional on the object's version. Unlike in
    /// hand-written JSON, the compiler checks field names and types.
    ///
    /// ```
    /// use konfidence_sdk::k8s_openapi::api::core::v1::ConfigMap;
    /// use konfidence_sdk::{json, store::Patch};
    ///
    /// let prices = [("rye", "4"), ("spelt", "5"), ("wheat", "3")].map(|(bread, price)| (bread.into(), price.into()));
    /// let menu = ConfigMap { data: Some(prices.into()), ..ConfigMap::default() };
    /// let patch = Patch::edit(&menu, |menu| {
    ///     let prices = menu.data.get_or_insert_default();
    ///     prices.remove("rye");
    ///     prices.insert("spelt".into(), "6".into());
    /// });
    /// assert_eq!(patch.merge, json!({"data": {"rye": null, "spelt": "6"}}));
    /// ```
    pub fn edit(object: &K, change: impl FnOnce(&mut K)) -> Self {
        let mut changed = object.clone();
        change(&mut changed);
        let [before, after] = [object, &changed].map(|object| serde_json::to_value(object).unwrap_or_default());
        Self::new(Version::of(object), difference(&before, &after))
    }
}

/// Returns the merge patch that turns `before` into `after`.
fn difference(before: &Value, after: &Value) -> Value {
    let (Value::Object(old), Value::Object(new)) = (before, after) else { return after.clone() };
    let changed = old.keys().chain(new.keys().filter(|field| !old.contains_key(*field)));
    let changed = changed.filter(|field| before[field] != after[field]);
    changed.map(|field| (field.clone(), difference(&before[field], &after[field]))).collect::<Map<_, _>>().into()
}

impl<K> Clone for Patch<K> {
    fn clone(&self) -> Self {
        Self::new(self.expected.clone(), self.merge.clone())
    }
}

impl<K> PartialEq for Patch<K> {
    fn eq(&self, other: &Self) -> bool {
        self.expected == other.expected && self.merge == other.merge
    }
}

impl<K> std::fmt::Debug for Patch<K> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Patch").field("expected", &self.expected).field("merge", &self.merge).finish()
    }
}

/// Precondition of a delete, usually converted from the [`Version`] that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Precondition {
    /// The object must have this uid.
    pub uid: Option<String>,
    /// The object must have this resourceVersion.
    pub resource_version: Option<String>,
}

impl Precondition {
    /// No precondition: the request applies to whichever object has the name. Rules never use it.
    pub const NONE: Self = Self { uid: None, resource_version: None };
}

impl From<Version> for Precondition {
    fn from(version: Version) -> Self {
        Self { uid: Some(version.uid), resource_version: Some(version.resource_version) }
    }
}
