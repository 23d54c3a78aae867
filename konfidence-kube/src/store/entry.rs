//! Objects received from the server, parsed once.

use std::cell::OnceCell;
use std::ops::Range;
use std::sync::Arc;

use konfidence_sdk::store::StoreError;
use serde_json::Value;

use super::kind::{AnyContent, AnyIndex, AnyKey, AnyQuery, Parsed, key_of};

/// An object from the server. One of a newer shape must neither end a watch nor fail a list, so a failed parse is part
/// of the value.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) key: AnyKey,
    pub(super) content: AnyContent,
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

impl Entry {
    pub(super) fn of(object: Parsed) -> Self {
        Self::new(key_of(object.metadata()), Ok(object))
    }

    pub(super) fn new(key: AnyKey, content: AnyContent) -> Self {
        Self { key, content, text: None }
    }

    pub(super) fn uid(&self) -> &str {
        match &self.content {
            Ok(object) => object.metadata().uid.as_deref().unwrap_or_default(),
            Err(unreadable) => &unreadable.object.uid,
        }
    }

    pub(super) fn resource_version(&self) -> &str {
        match &self.content {
            Ok(object) => object.metadata().resource_version.as_deref().unwrap_or_default(),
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
            Ok(object) => object.metadata().deletion_timestamp.is_some(),
            Err(unreadable) => !unreadable.raw["metadata"]["deletionTimestamp"].is_null(),
        }
    }

    pub(super) fn is_selected_by(&self, query: AnyQuery<'_>) -> bool {
        query.covers(&self.key)
            && query.index.is_none_or(|(index, value)| self.has_value(index, value, &OnceCell::new()))
    }

    pub(super) fn has_value(&self, index: &dyn AnyIndex, value: &str, json: &OnceCell<Arc<Value>>) -> bool {
        self.values(index, json).iter().any(|own| own == value)
    }

    /// Returns its values in `index`. `json` keeps the object's JSON for further calls, if that is needed.
    pub(super) fn values(&self, index: &dyn AnyIndex, json: &OnceCell<Arc<Value>>) -> Vec<String> {
        let typed = self.content.as_ref().ok().and_then(|object| index.typed_values(&**object));
        typed.unwrap_or_else(|| (index.untyped().values)(json.get_or_init(|| self.json())))
    }

    /// Returns the object as JSON, which costs as much as parsing it.
    pub(super) fn json(&self) -> Arc<Value> {
        match &self.content {
            Ok(object) => Arc::new(object.json().unwrap_or_default()),
            Err(unreadable) => Arc::clone(&unreadable.raw),
        }
    }
}

/// Returns the object, or as an error why it does not parse.
pub(super) fn parsed(content: AnyContent) -> Result<Parsed, StoreError> {
    content.map_err(|unreadable| StoreError::Unreadable(Box::new(Arc::unwrap_or_clone(unreadable))))
}
