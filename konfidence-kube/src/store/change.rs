//! Changes of cached objects, and which of them are noise.

use serde_json::Value;

use super::Content;
use super::kind::AnyContent;

/// One change of a cached object. At least one side is present.
#[derive(Clone, Debug)]
pub struct Change<K> {
    /// The object before, if there was one.
    pub before: Option<Content<K>>,
    /// The object now, if there is one.
    pub after: Option<Content<K>>,
}

/// A [`Change`] of any kind.
#[derive(Clone)]
pub(crate) struct AnyChange {
    pub(crate) before: Option<AnyContent>,
    pub(crate) after: Option<AnyContent>,
}

impl AnyChange {
    /// Returns whether only the version, field managers, the top-level fields `unread`, or labels and annotations
    /// without one of `prefixes` changed.
    pub(crate) fn is_noise(&self, unread: &[&str], prefixes: &[&str]) -> bool {
        let (Some(before), Some(after)) = (&self.before, &self.after) else { return false };
        match (relevant_part(before, unread, prefixes), relevant_part(after, unread, prefixes)) {
            (Some(before), Some(after)) => before == after,
            _ => false,
        }
    }
}

/// Returns the part of an object that decisions may read.
fn relevant_part(content: &AnyContent, unread: &[&str], prefixes: &[&str]) -> Option<Value> {
    let mut object = match content {
        Ok(object) => object.json().ok()?,
        Err(unreadable) => Value::clone(&unreadable.raw),
    };
    let fields = object.as_object_mut()?;
    for field in unread {
        fields.remove(*field);
    }
    let metadata = fields.get_mut("metadata")?.as_object_mut()?;
    for field in ["resourceVersion", "managedFields"] {
        metadata.remove(field);
    }
    for field in ["annotations", "labels"] {
        let Some(entries) = metadata.get_mut(field).and_then(Value::as_object_mut) else { continue };
        entries.retain(|name, _| prefixes.iter().any(|prefix| name.starts_with(prefix)));
        if entries.is_empty() {
            metadata.remove(field);
        }
    }
    Some(object)
}
