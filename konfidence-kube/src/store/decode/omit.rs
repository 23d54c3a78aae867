//! An adapter that hides one field of a JSON object from the type that is decoded.

use std::cell::Cell;
use std::fmt;
use std::ops::Range;

use serde::de::value::BorrowedStrDeserializer;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde::forward_to_deserialize_any;

/// Wraps each of serde's roles on the way to the field. Fails unless that way leads through objects whose keys need no
/// unescaping.
pub(crate) struct Omit<'a, T> {
    inner: T,
    /// Path from here to the field; empty: none is hidden.
    path: &'static [&'static str],
    /// The rest of the path, if it leads into the value that is read next.
    below: Option<&'static [&'static str]>,
    gap: &'a Gap,
}

/// The place of the hidden field in the decoded text: the addresses of its name and of the next field's. The last field of
/// an object has none.
#[derive(Default)]
pub(super) struct Gap(Cell<Option<[usize; 2]>>);

impl Gap {
    /// Returns the bytes of `text`, which was decoded, without which it is the same JSON less the field.
    pub(super) fn within(&self, text: &str) -> Option<Range<usize>> {
        let [from, to] = self.0.get()?.map(|name| name.checked_sub(text.as_ptr().addr()));
        Some(from?..to?).filter(|gap| text.get(gap.clone()).is_some())
    }
}

impl<'a, T> Omit<'a, T> {
    pub(super) fn new(inner: T, path: &'static [&'static str], gap: &'a Gap) -> Self {
        Self { inner, path, below: None, gap }
    }
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Omit<'_, D> {
    type Error = D::Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.inner.deserialize_map(Omit::new(visitor, self.path, self.gap))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        visitor.visit_some(self)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct newtype_struct seq
        tuple tuple_struct map struct enum identifier ignored_any
    }
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Omit<'_, V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.expecting(f)
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<V::Value, A::Error> {
        self.inner.visit_map(Omit::new(fields, self.path, self.gap))
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Omit<'_, A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        let mut hidden: Option<&str> = None;
        while let Some(key) = self.inner.next_key::<&str>()? {
            if let Some(hidden) = hidden.replace(key) {
                self.gap.0.set(Some([hidden, key].map(|name| name.as_ptr().addr())));
            }
            self.below = self.path.split_first().filter(|(first, _)| **first == key).map(|(_, rest)| rest);
            if !matches!(self.below, Some([])) {
                return seed.deserialize(BorrowedStrDeserializer::new(key)).map(Some);
            }
            self.inner.next_value::<IgnoredAny>()?;
        }
        Ok(None)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        match self.below {
            Some(path) => self.inner.next_value_seed(Omit::new(seed, path, self.gap)),
            None => self.inner.next_value_seed(seed),
        }
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Omit<'_, S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<S::Value, D::Error> {
        self.inner.deserialize(Omit::new(deserializer, self.path, self.gap))
    }
}
