//! Objects received from the server, parsed once.

use std::cell::OnceCell;
use std::ops::Range;
use std::sync::Arc;

use konfidence_sdk::store::{Index, Key, Object, Query, Unreadable};
use serde_json::Value;

/// A received object, or why it does not parse.
pub type Content<K> = Result<Arc<K>, Arc<Unreadable>>;

/// An object from the server. One of a newer shape must neither end a watch nor fail a list, so a failed parse is part
/// of the value.
#[derive(Clone, Debug)]
pub(super) struct Entry<K> {
    pub(super) key: Key<K>,
    pub(super) content: Content<K>,
    /// Its text, until a cache stores the entry. The cache may pack the text, or recognize it in a watch event.
    pub(super) text: Option<Text>,
}

/// The text that an object was parsed from.
#[derive(Clone, Debug)]
pub(super) struct Text {
    pub(super) whole: Box<str>,
    /// The field owners, if the parser skipped them.
    pub(super) skipped: Range<usize>,
}

impl Text {
    /// Returns the part that was parsed, which parses as the same object.
    pub(super) fn parsed(&self) -> Box<str> {
        [&self.whole[..self.skipped.start], &self.whole[self.skipped.end..]].concat().into()
    }
}

impl<K: Object> Entry<K> {
    pub(super) fn of(object: K) -> Self {
        Self::new(Key::of(&object), Ok(Arc::new(object)))
    }

    pub(super) fn new(key: Key<K>, content: Content<K>) -> Self {
        Self { key, content, text: None }
    }

    pub(super) fn uid(&self) -> &str {
        match &self.content {
            Ok(object) => object.meta().uid.as_deref().unwrap_or_default(),
            Err(unreadable) => &unreadable.object.uid,
        }
    }

    pub(super) fn resource_version(&self) -> &str {
        match &self.content {
            Ok(object) => object.meta().resource_version.as_deref().unwrap_or_default(),
            Err(unreadable) => unreadable.raw["metadata"]["resourceVersion"].as_str().unwrap_or_default(),
        }
    }

    /// Returns the resourceVersion as a number; those of one kind are ordered.
    pub(super) fn number(&self) -> u64 {
        self.resource_version().parse().unwrap_or(0)
    }

    /// Returns whether deletion has begun and waits for finalizers.
    pub(super) fn is_deleting(&self) -> bool {
        match &self.content {
            Ok(object) => object.meta().deletion_timestamp.is_some(),
            Err(unreadable) => !unreadable.raw["metadata"]["deletionTimestamp"].is_null(),
        }
    }

    pub(super) fn is_selected_by(&self, query: &Query<K>) -> bool {
        query.namespace.as_deref().is_none_or(|wanted| wanted == self.key.namespace())
            && query.index.as_ref().is_none_or(|(index, value)| self.values(index, &OnceCell::new()).contains(value))
    }

    /// Returns its values in `index`. `json` keeps the object's JSON for further calls, if that is needed.
    pub(super) fn values(&self, index: &Index<K>, json: &OnceCell<Arc<Value>>) -> Vec<String> {
        match (index.typed, &self.content) {
            (Some(values), Ok(object)) => values(object),
            _ => (index.values)(json.get_or_init(|| self.json())),
        }
    }

    /// Returns the object as JSON, which costs as much as parsing it.
    pub(super) fn json(&self) -> Arc<Value> {
        match &self.content {
            Ok(object) => Arc::new(serde_json::to_value(&**object).unwrap_or_default()),
            Err(unreadable) => Arc::clone(&unreadable.raw),
        }
    }
}
