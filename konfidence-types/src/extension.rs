//! The settings that users give as annotations, each with its type.
//!
//! ```
//! use konfidence_types::VectorTemplate;
//! use konfidence_types::extension::{MODE, Mode};
//!
//! let mut template = VectorTemplate::default();
//! assert_eq!(MODE.read(&template.metadata), None);
//! MODE.write(&mut template.metadata, &Mode::Assemble);
//! assert_eq!(MODE.read(&template.metadata), Some(Ok(Mode::Assemble)));
//! ```

use std::fmt;
use std::marker::PhantomData;

use kube::core::ObjectMeta;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{GoDuration, annotation};

/// Template: who makes its vectors (A100).
pub const MODE: Extension<Mode> = Extension::new(annotation::MODE);
/// Config: for how long the source has to serve a vector before it is promoted (R70).
pub const REQUIRE_SOURCE_ACTIVE: Extension<GoDuration> = Extension::new(annotation::REQUIRE_SOURCE_ACTIVE);

/// Stage: how long a replaced vector keeps running, in place of the controllers' `--drain-period` (G51).
pub const DRAIN_PERIOD: Extension<GoDuration> = Extension::new("konfidence.cloud/drain-period");

/// Stage: its application was running before its first release, so its stores are not restarted only to pin their images (D24).
pub const ADOPTED: Extension<bool> = Extension::new("konfidence.cloud/adopted");

/// The values of [`MODE`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Mode {
    /// Konfidence assembles them.
    Assemble,
    /// A user's own pipeline publishes them.
    External,
}

/// An annotation with a value of type `T`. A type that is written as a string is stored as that text, and any other as JSON.
#[derive(Debug)]
pub struct Extension<T> {
    name: &'static str,
    value: PhantomData<T>,
}

/// An annotation that does not parse. It must never count as an absent one, which could open a gate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invalid {
    name: &'static str,
    why: String,
}

impl<T> Extension<T> {
    /// Declares the annotation `name`.
    pub const fn new(name: &'static str) -> Self {
        Self { name, value: PhantomData }
    }

    /// Returns the name of the annotation.
    pub const fn name(&self) -> &'static str {
        self.name
    }
}

impl<T: Serialize + DeserializeOwned> Extension<T> {
    /// Returns the value, or `None` if the object does not have the annotation.
    pub fn read(&self, object: &ObjectMeta) -> Option<Result<T, Invalid>> {
        let text = object.annotations.as_ref()?.get(self.name)?;
        let value = serde_json::from_value(text.as_str().into()).or_else(|as_text| match serde_json::from_str(text) {
            Ok(json @ (Value::Object(_) | Value::Array(_))) => serde_json::from_value(json),
            Ok(json @ (Value::Bool(_) | Value::Number(_))) => serde_json::from_value(json).or(Err(as_text)),
            _ => Err(as_text),
        });
        Some(value.map_err(|error| Invalid { name: self.name, why: error.to_string() }))
    }

    /// Sets the value.
    pub fn write(&self, object: &mut ObjectMeta, value: &T) {
        let json = serde_json::to_value(value).unwrap_or_default();
        let text = json.as_str().map_or_else(|| json.to_string(), str::to_owned);
        object.annotations.get_or_insert_default().insert(self.name.to_owned(), text);
    }
}

impl fmt::Display for Invalid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the annotation {} is invalid: {}", self.name, self.why)
    }
}

impl std::error::Error for Invalid {}
