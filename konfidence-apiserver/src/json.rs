//! Untyped JSON: decoding with a depth limit, and accessors that treat a missing or mistyped value as empty.

use std::fmt;

use jiff::Timestamp;
pub(crate) use konfidence_sdk_core::store::engine::MAX_DEPTH;
use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::map::Entry;
use serde_json::{Map, Value};

/// Returns the string at a JSON pointer.
pub(crate) fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// Returns the list at a JSON pointer.
pub(crate) fn list<'a>(object: &'a Value, pointer: &str) -> &'a [Value] {
    object.pointer(pointer).and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default()
}

/// Formats an instant as RFC 3339 in UTC, in whole seconds.
pub(crate) fn seconds(now: Timestamp) -> String {
    now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// A decoded document.
pub(crate) struct Decoded {
    pub value: Value,
    /// Names that occur twice in one object; `value` holds the last occurrence.
    pub duplicates: Vec<String>,
}

/// Decodes a JSON document.
pub(crate) fn parse(bytes: &[u8]) -> serde_json::Result<Decoded> {
    let mut deserializer = serde_json::Deserializer::from_slice(bytes);
    let decoded = decode(&mut deserializer)?;
    deserializer.end()?;
    Ok(decoded)
}

/// Decodes a document of any self-describing format.
pub(crate) fn decode<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Decoded, D::Error> {
    let mut duplicates = Vec::new();
    let value = Node { depth: 0, duplicates: &mut duplicates }.deserialize(deserializer)?;
    Ok(Decoded { value, duplicates })
}

/// A visitor that builds a [`Value`]. Unlike that type's own, it reports duplicates and limits the depth of YAML aliases.
struct Node<'a> {
    depth: usize,
    duplicates: &'a mut Vec<String>,
}

impl Node<'_> {
    fn child_depth<E: Error>(&self) -> Result<usize, E> {
        if self.depth < MAX_DEPTH { Ok(self.depth + 1) } else { Err(E::custom("recursion limit exceeded")) }
    }
}

impl<'de> DeserializeSeed<'de> for Node<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Node<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let depth = self.child_depth()?;
        let mut all = Vec::new();
        while let Some(item) = items.next_element_seed(Node { depth, duplicates: self.duplicates })? {
            all.push(item);
        }
        Ok(Value::Array(all))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let depth = self.child_depth()?;
        let mut fields = Map::new();
        while let Some(name) = entries.next_key::<String>()? {
            let value = entries.next_value_seed(Node { depth, duplicates: self.duplicates })?;
            let entry = fields.entry(name);
            if let Entry::Occupied(duplicate) = &entry {
                self.duplicates.push(duplicate.key().clone());
            }
            *entry.or_insert(Value::Null) = value;
        }
        Ok(Value::Object(fields))
    }
}
