//! Parsing of JSON that any tenant may have written (P59).
//!
//! An API server stores two things on which `serde_json::Value` fails: more than 128 levels of nesting, and keys that
//! `serde_json` reserves. Either would fail a whole list or watch, and so stop all tenants. Here they are skipped.

use std::cell::Cell;
use std::fmt;

use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// Maximum nesting that is read; the rest of the parser's limit is for the list or event around the object.
const MAX_DEPTH: usize = 100;
pub(super) const RESERVED_KEYS: &str = "$serde_json::private::";

/// Parses one value without the field at the path `omit`. Also returns why another part of it was skipped, if one was.
pub(super) fn parse<'de, D: Deserializer<'de>>(
    deserializer: D,
    omit: &[&str],
) -> Result<(Value, Option<&'static str>), D::Error> {
    let skipped = Cell::new(None);
    Level { depth: 0, omit, skipped: &skipped }.deserialize(deserializer).map(|value| (value, skipped.get()))
}

#[derive(Clone, Copy)]
struct Level<'a> {
    depth: usize,
    /// Path from here to the field that is left out; empty: none.
    omit: &'a [&'a str],
    skipped: &'a Cell<Option<&'static str>>,
}

impl<'de> DeserializeSeed<'de> for Level<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        if self.depth < MAX_DEPTH {
            return deserializer.deserialize_any(Self { depth: self.depth + 1, ..self });
        }
        self.skipped.set(Some("it is nested more than 100 levels deep"));
        // Skipping is not recursive, and has no limit.
        IgnoredAny::deserialize(deserializer).map(|_| Value::Null)
    }
}

macro_rules! scalars {
    ($($method:ident: $type:ty),+) => {
        $(fn $method<E>(self, value: $type) -> Result<Value, E> {
            Ok(value.into())
        })+
    };
}

impl<'de> Visitor<'de> for Level<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    scalars!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_f64: f64, visit_str: &str);

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        std::iter::from_fn(|| items.next_element_seed(Self { omit: &[], ..self }).transpose()).collect()
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut fields = Map::new();
        while let Some(key) = entries.next_key::<String>()? {
            let omit = match self.omit {
                [last] if *last == key => {
                    entries.next_value::<IgnoredAny>()?;
                    continue;
                }
                [first, rest @ ..] if *first == key => rest,
                _ => &[],
            };
            let value = entries.next_value_seed(Self { omit, ..self })?;
            if key.starts_with(RESERVED_KEYS) {
                self.skipped.set(Some("it has a key that begins with `$serde_json::private::`"));
            } else {
                fields.insert(key, value);
            }
        }
        Ok(fields.into())
    }
}
