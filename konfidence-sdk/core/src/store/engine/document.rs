//! Stored state of an object.

use std::any::Any;
use std::sync::{Arc, OnceLock};

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::metadata::text;

/// One state of one object, immutable once it is in the engine. It remembers its parsed form, so that a thousand reads
/// of the same state parse it once.
pub struct Document {
    json: Value,
    /// Read at every look-up in an older state.
    namespace: Box<str>,
    name: Box<str>,
    revision: u64,
    size: usize,
    parsed: OnceLock<Box<dyn Any + Send + Sync>>,
}

impl Document {
    /// Wraps the state of an object that was written at `revision`.
    pub fn new(json: Value, revision: u64) -> Self {
        let size = size(&json);
        let (namespace, name) = (text(&json, "namespace").into(), text(&json, "name").into());
        Self { json, namespace, name, revision, size, parsed: OnceLock::new() }
    }

    /// Returns the whole object.
    pub fn json(&self) -> &Value {
        &self.json
    }

    /// Returns the revision of the write that made this state; `metadata.resourceVersion` as a number.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns its estimated memory in bytes.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Returns `metadata.namespace`; empty for cluster-scoped objects.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns `metadata.name`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns `metadata.uid`.
    pub fn uid(&self) -> &str {
        text(&self.json, "uid")
    }

    /// Returns `metadata.resourceVersion`.
    pub fn resource_version(&self) -> &str {
        text(&self.json, "resourceVersion")
    }

    /// Returns the object as `K`. Every caller gets the same `Arc`.
    ///
    /// # Errors
    /// Why the object does not parse as `K`.
    pub fn parse<K: DeserializeOwned + Send + Sync + 'static>(&self) -> Result<Arc<K>, Arc<str>> {
        type Parsed<K> = Result<Arc<K>, Arc<str>>;
        let parse =
            || -> Parsed<K> { K::deserialize(&self.json).map(Arc::new).map_err(|error| error.to_string().into()) };
        match self.parsed.get_or_init(|| Box::new(parse())).downcast_ref::<Parsed<K>>() {
            Some(parsed) => parsed.clone(),
            // The object is read as two Rust types: only the first is cached.
            None => parse(),
        }
    }
}

/// Maximum nesting of an object: the limit of `serde_json`, with which journals and clients read it again.
pub const MAX_DEPTH: usize = 127;

/// Returns the number of nested objects and lists in `value`; 0 for a scalar.
pub fn nesting(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(nesting).max().unwrap_or(0),
        Value::Object(fields) => 1 + fields.values().map(nesting).max().unwrap_or(0),
        _ => 0,
    }
}

/// Estimates the heap memory of `value` in bytes.
fn size(value: &Value) -> usize {
    const ITEM: usize = size_of::<Value>();
    const FIELD: usize = ITEM + size_of::<String>();
    match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(|item| ITEM + size(item)).sum(),
        Value::Object(fields) => fields.iter().map(|(name, value)| FIELD + name.len() + size(value)).sum(),
        _ => 0,
    }
}

impl std::fmt::Debug for Document {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.json.fmt(f)
    }
}

impl PartialEq for Document {
    fn eq(&self, other: &Self) -> bool {
        self.json == other.json
    }
}
