//! The types of single fields.

use std::fmt;
use std::marker::PhantomData;

use serde::Serialize;
use serde_json::Value;

use crate::object::json::{fields, labels, quantity, spelling};
use crate::object::{ImageRef, Labels};

pub(crate) trait Read<'a>: Sized {
    /// Returns `None` if the value is absent or has another type.
    fn read(json: &'a Value) -> Option<Self>;
}

/// The items of a list that have the type `T`.
#[derive(Clone)]
pub(crate) struct List<'a, T>(std::slice::Iter<'a, Value>, PhantomData<T>);

/// Labels, annotations or a selector of a Service.
#[derive(Clone, Copy, Default)]
pub(crate) struct Map<'a>(pub(crate) &'a Value);

#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[serde(untagged)]
pub(crate) enum Port<'a> {
    Number(i64),
    Name(&'a str),
}

/// An amount such as `250m` or `1Gi`. It is shown as it is written.
#[derive(Serialize, Clone, Copy)]
#[serde(transparent)]
pub(crate) struct Quantity<'a> {
    pub(crate) amount: f64,
    #[serde(skip)]
    written: &'a Value,
}

/// A number or a percentage of pods.
#[derive(Clone, Copy)]
pub(crate) enum Share {
    Pods(i32),
    Percent(i32),
}

impl<'a, T: Read<'a>> Read<'a> for Option<T> {
    fn read(json: &'a Value) -> Option<Self> {
        Some(T::read(json))
    }
}

impl<'a> Read<'a> for &'a str {
    fn read(json: &'a Value) -> Option<Self> {
        json.as_str()
    }
}

/// Any value, as text.
impl Read<'_> for String {
    fn read(json: &Value) -> Option<Self> {
        (!json.is_null()).then(|| spelling(json))
    }
}

impl Read<'_> for bool {
    fn read(json: &Value) -> Option<Self> {
        json.as_bool()
    }
}

impl Read<'_> for i64 {
    fn read(json: &Value) -> Option<Self> {
        json.as_i64()
    }
}

impl<'a> Read<'a> for ImageRef<'a> {
    fn read(json: &'a Value) -> Option<Self> {
        json.as_str().map(Self::parse)
    }
}

impl<'a, T> Read<'a> for List<'a, T> {
    fn read(json: &'a Value) -> Option<Self> {
        Some(Self(json.as_array()?.iter(), PhantomData))
    }
}

impl<'a> Read<'a> for Map<'a> {
    fn read(json: &'a Value) -> Option<Self> {
        json.is_object().then_some(Self(json))
    }
}

impl<'a> Read<'a> for Port<'a> {
    fn read(json: &'a Value) -> Option<Self> {
        match json.as_str() {
            Some(text) => Some(text.parse().map_or(Self::Name(text), Self::Number)),
            None => json.as_i64().map(Self::Number),
        }
    }
}

impl<'a> Read<'a> for Quantity<'a> {
    fn read(json: &'a Value) -> Option<Self> {
        Some(Self { amount: json.as_f64().or_else(|| quantity(json.as_str()?))?, written: json })
    }
}

impl Read<'_> for Share {
    fn read(json: &Value) -> Option<Self> {
        let text = String::read(json)?;
        match text.strip_suffix('%') {
            Some(percent) => percent.parse().ok().map(Self::Percent),
            None => text.parse().ok().map(Self::Pods),
        }
    }
}

impl<T> Default for List<'_, T> {
    fn default() -> Self {
        Self([].iter(), PhantomData)
    }
}

impl<T> List<'_, T> {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.len() == 0
    }
}

impl<'a, T: Read<'a>> Iterator for List<'a, T> {
    type Item = T;

    fn next(&mut self) -> Option<T> {
        self.0.find_map(T::read)
    }
}

impl<'a> Map<'a> {
    pub(crate) fn get(self, name: &str) -> Option<String> {
        String::read(&self.0[name])
    }

    pub(crate) fn names(self) -> impl Iterator<Item = &'a str> {
        fields(self.0).map(|(name, _)| name.as_str())
    }

    pub(crate) fn to_labels(self) -> Labels {
        labels(self.0)
    }
}

impl Default for Port<'_> {
    fn default() -> Self {
        Self::Number(0)
    }
}

impl Port<'_> {
    pub(crate) fn number(self) -> Option<i64> {
        match self {
            Self::Number(number) => Some(number),
            Self::Name(_) => None,
        }
    }
}

impl Share {
    /// Returns it in hundredths of a pod, because Kubernetes rounds each such field in its own way.
    pub(crate) fn hundredths_of(self, pods: i32) -> i64 {
        match self {
            Self::Pods(count) => i64::from(count) * 100,
            Self::Percent(percent) => i64::from(percent) * i64::from(pods),
        }
    }
}

impl fmt::Display for Port<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Name(name) => write!(f, "\"{name}\""),
        }
    }
}

impl fmt::Display for Quantity<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&spelling(self.written))
    }
}
