//! Stored values that must be understood completely before they are acted on (R79).

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// A stored value that is either understood completely, or kept as it is with the reason why it is not.
///
/// Reading it never fails, so one damaged field does not make its whole object unreadable.
#[derive(Clone, Debug, PartialEq)]
pub struct Checked<T>(Result<Box<T>, Box<Unusable>>);

/// A stored value that this version must not act on.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Unusable {
    /// Whether it has a field or a value that this version does not know. Otherwise it is damaged.
    pub is_newer: bool,
    /// What is wrong with it.
    pub message: String,
    raw: Value,
}

impl<T> Checked<T> {
    /// Returns the value.
    ///
    /// # Errors
    /// Why the value cannot be used.
    pub fn get(&self) -> Result<&T, &Unusable> {
        self.0.as_deref().map_err(|unusable| &**unusable)
    }
}

impl<T> From<T> for Checked<T> {
    fn from(value: T) -> Self {
        Self(Ok(Box::new(value)))
    }
}

impl<T: Serialize> Serialize for Checked<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Ok(value) => value.serialize(serializer),
            Err(unusable) => unusable.raw.serialize(serializer),
        }
    }
}

impl<'de, T: Serialize + DeserializeOwned> Deserialize<'de> for Checked<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = Value::deserialize(deserializer)?;
        let (is_newer, message) = match T::deserialize(&raw) {
            Ok(value) => match unknown_field(&raw, &serde_json::to_value(&value).unwrap_or_default()) {
                None => return Ok(value.into()),
                Some(field) => (true, format!("unknown field `{field}`")),
            },
            Err(error) => (error.to_string().starts_with("unknown variant"), error.to_string()),
        };
        Ok(Self(Err(Box::new(Unusable { is_newer, message, raw }))))
    }
}

/// Returns the name of a field that `stored` has and `understood` lacks. An empty list equals an absent one.
fn unknown_field<'a>(stored: &'a Value, understood: &Value) -> Option<&'a str> {
    match stored {
        Value::Object(fields) => fields.iter().find_map(|(name, value)| match understood.get(name) {
            Some(understood) => unknown_field(value, understood),
            None if value.is_null() || value.as_array().is_some_and(Vec::is_empty) => None,
            None => Some(name.as_str()),
        }),
        Value::Array(items) => items.iter().enumerate().find_map(|(at, item)| unknown_field(item, &understood[at])),
        _ => None,
    }
}
