//! The short forms of the fields of `konfidence.yaml` (D1).

use std::fmt;
use std::marker::PhantomData;

pub(super) use konfidence_sdk_core::document::{read_names, read_stages};
use schemars::JsonSchema;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serializer};

use super::Stage;

/// A text, or all fields.
#[derive(JsonSchema)]
#[schemars(untagged, inline)]
#[expect(dead_code, reason = "it only describes a schema")]
pub(super) enum ShortOr<T> {
    Short(String),
    Long(T),
}

/// One name, or several.
#[derive(JsonSchema)]
#[schemars(untagged, inline)]
#[expect(dead_code, reason = "it only describes a schema")]
pub(super) enum Names {
    One(String),
    Several(Vec<String>),
}

/// Reads a struct, or the text of its main field.
pub(super) fn read_short<'de, D, T>(from: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + From<String>,
{
    struct Either<T>(PhantomData<T>);

    impl<'de, T: Deserialize<'de> + From<String>> Visitor<'de> for Either<T> {
        type Value = Option<T>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a text or a map")
        }

        fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
            Ok(None)
        }

        fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
            Ok(Some(text.to_owned().into()))
        }

        fn visit_map<M: MapAccess<'de>>(self, map: M) -> Result<Self::Value, M::Error> {
            T::deserialize(MapAccessDeserializer::new(map)).map(Some)
        }
    }
    from.deserialize_any(Either(PhantomData))
}

/// A single word is refused, because `true` or `all` would look like a switch.
pub(super) fn read_side_by_side<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    Vec::deserialize(from).map_err(|_| Error::custom("`sideBySide` is a list of names, such as [cart, web]"))
}

pub(super) fn write_stages<S: Serializer>(stages: &[(String, Stage)], to: S) -> Result<S::Ok, S::Error> {
    to.collect_map(stages.iter().map(|(name, stage)| (name, stage)))
}

/// Reads names as [`read_names`] does, for a field whose absence means something else than an empty list.
pub(super) fn read_optional_names<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<String>>, D::Error> {
    read_names(deserializer).map(Some)
}
