//! Indexes, and the queries that use them.

use std::fmt;

use serde_json::Value;

/// An index of the kind `K`: from an object to the values under which it is found.
///
/// It is a value, so that anyone can index any kind. It reads the object's JSON, not the parsed kind, so that an object
/// that does not parse is still found. Stores keep an index up to date from its first use on.
///
/// ```
/// use konfidence_sdk::store::Index;
/// use konfidence_sdk::types::Stage;
///
/// const BY_VECTOR: Index<Stage> =
///     Index::new("vector", |stage| stage["spec"]["vector"].as_str().map(str::to_owned).into_iter().collect());
/// ```
#[non_exhaustive]
pub struct Index<K> {
    /// Unique within the kind.
    pub name: &'static str,
    /// The values of one object; none: it is not in the index.
    pub values: fn(&Value) -> Vec<String>,
    /// Field of the kind's definition that a list on the server can be narrowed by, with the index's value as its
    /// value: `spec.vectorPromotionConfigName`.
    pub selectable: Option<&'static str>,
    /// The same for an index whose values have the form `scope/name`. The field has only the name: `spec.target.name`.
    pub selectable_name: Option<&'static str>,
    /// Label that a list on the server can be narrowed by, with the index's value as its value.
    pub label: Option<&'static str>,
    /// The same values, taken from an object that parses.
    pub typed: Option<fn(&K) -> Vec<String>>,
}

impl<K> Index<K> {
    /// Creates an index that is evaluated on the client side.
    pub const fn new(name: &'static str, values: fn(&Value) -> Vec<String>) -> Self {
        Self { name, values, selectable: None, selectable_name: None, label: None, typed: None }
    }

    /// Names the selectable field whose value is this index's value, so that live lists fetch no more than they need.
    #[must_use]
    pub const fn selectable(self, field: &'static str) -> Self {
        Self { selectable: Some(field), ..self }
    }

    /// Does the same for values of the form `scope/name`, if the field has only the name.
    #[must_use]
    pub const fn selectable_name(self, field: &'static str) -> Self {
        Self { selectable_name: Some(field), ..self }
    }

    /// Names the label whose value is this index's value, so that live lists send a label selector.
    #[must_use]
    pub const fn labelled(self, label: &'static str) -> Self {
        Self { label: Some(label), ..self }
    }

    /// Adds a function that returns the same values from the parsed object. If all indexes of a kind have one, a cache of
    /// parsed objects need not convert each change back to JSON.
    #[must_use]
    pub const fn typed(self, values: fn(&K) -> Vec<String>) -> Self {
        Self { typed: Some(values), ..self }
    }

    /// Returns the index without its kind, for stores that keep many kinds.
    pub const fn untyped(self) -> Index<()> {
        let Self { name, values, selectable, selectable_name, label, .. } = self;
        Index { name, values, selectable, selectable_name, label, typed: None }
    }
}

impl<K> Clone for Index<K> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K> Copy for Index<K> {}

impl<K> PartialEq for Index<K> {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl<K> Eq for Index<K> {}

impl<K> fmt::Debug for Index<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// Selection of a list or a watch: one namespace or all, and optionally a value of an index.
#[derive(Debug)]
pub struct Query<K> {
    /// `None`: all namespaces.
    pub namespace: Option<String>,
    /// An index, and the value looked for.
    pub index: Option<(Index<K>, String)>,
}

impl<K> Query<K> {
    /// Selects all objects of the kind.
    pub fn all() -> Self {
        Self { namespace: None, index: None }
    }

    /// Selects all objects of the kind in `namespace`.
    pub fn within(namespace: impl Into<String>) -> Self {
        Self { namespace: Some(namespace.into()), ..Self::all() }
    }

    /// Narrows the query to objects that have `value` in `index`.
    #[must_use]
    pub fn by(self, index: Index<K>, value: impl Into<String>) -> Self {
        Self { index: Some((index, value.into())), ..self }
    }

    /// Returns whether the query selects this object.
    pub fn selects(&self, namespace: &str, object: &Value) -> bool {
        self.namespace.as_deref().is_none_or(|wanted| wanted == namespace)
            && self.index.as_ref().is_none_or(|(index, value)| (index.values)(object).contains(value))
    }
}

impl<K> Clone for Query<K> {
    fn clone(&self) -> Self {
        Self { namespace: self.namespace.clone(), index: self.index.clone() }
    }
}

impl<K> PartialEq for Query<K> {
    fn eq(&self, other: &Self) -> bool {
        self.namespace == other.namespace && self.index == other.index
    }
}

impl<K> Eq for Query<K> {}
