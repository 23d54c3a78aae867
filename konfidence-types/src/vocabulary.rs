//! Vocabularies: enums of the values that this version writes into open strings.

use thiserror::Error;

/// Error of parsing a value that the vocabulary does not list. A newer version may have written it: show it as it is.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("unknown {vocabulary} {value:?}: a newer version may have written it")]
pub struct UnknownValue {
    /// Name of the vocabulary, e.g. `PromotionState`.
    pub vocabulary: &'static str,
    /// The value that was parsed.
    pub value: String,
}

/// Defines an enum whose variants are stored by their names.
macro_rules! vocabulary {
    ($(#[$meta:meta])* $name:ident { $($(#[$value_meta:meta])* $value:ident,)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum $name { $($(#[$value_meta])* $value,)+ }

        impl $name {
            /// All values, in the order of their declaration.
            pub const ALL: &'static [Self] = &[$(Self::$value,)+];

            /// Returns the value as it is stored.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$value => stringify!($value),)+ }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl std::str::FromStr for $name {
            type Err = $crate::UnknownValue;

            fn from_str(value: &str) -> Result<Self, Self::Err> {
                match value {
                    $(stringify!($value) => Ok(Self::$value),)+
                    _ => Err($crate::UnknownValue { vocabulary: stringify!($name), value: value.to_owned() }),
                }
            }
        }

        impl From<$name> for &'static str {
            fn from(value: $name) -> Self {
                value.as_str()
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> Self {
                value.as_str().to_owned()
            }
        }
    };
}

pub(crate) use vocabulary;
