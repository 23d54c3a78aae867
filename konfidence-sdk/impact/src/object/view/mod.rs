//! Typed views of the fields that rules read.
//!
//! A view borrows the JSON, and reads a field when it is asked. A field that is absent or has another type counts as empty, because a
//! chart may leave a number as text, and the mark for a generated value can stand anywhere. The structs of `k8s-openapi` would
//! refuse such an object, and differ with the version that the embedding program chooses.

/// Declares views. Each field has its type and its path.
macro_rules! views {
    ($($(#[$doc:meta])* $name:ident { $($field:ident: $type:ty = $($step:literal)/+,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq)]
        pub(crate) struct $name<'a>(pub(crate) &'a serde_json::Value);

        impl<'a> super::Read<'a> for $name<'a> {
            fn read(json: &'a serde_json::Value) -> Option<Self> {
                json.is_object().then_some(Self(json))
            }
        }

        #[allow(clippy::elidable_lifetime_names, reason = "most views have a field that names it")]
        impl<'a> $name<'a> {
            $(pub(crate) fn $field(self) -> $type {
                super::Read::read(&self.0$([$step])+).unwrap_or_default()
            })*
        }
    )*};
}

mod network;
mod others;
mod pods;
mod values;

pub(crate) use self::network::*;
pub(crate) use self::others::*;
pub(crate) use self::pods::*;
pub(crate) use self::values::*;
use super::{Kind, Object};

impl Object {
    pub(crate) fn view<'a, V: Read<'a> + Default>(&'a self) -> V {
        V::read(self.json()).unwrap_or_default()
    }

    pub(crate) fn spec<'a, V: Read<'a> + Default>(&'a self) -> V {
        V::read(&self.json()["spec"]).unwrap_or_default()
    }

    pub(crate) fn metadata(&self) -> Metadata<'_> {
        Metadata(&self.json()["metadata"])
    }

    /// Returns the metadata and the spec of its pods.
    pub(crate) fn template(&self) -> Template<'_> {
        match self.kind {
            Kind::Pod => self.view(),
            Kind::CronJob => self.spec::<Workload<'_>>().job().template(),
            _ => self.spec::<Workload<'_>>().template(),
        }
    }
}
