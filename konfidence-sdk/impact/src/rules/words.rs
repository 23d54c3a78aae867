//! The values in findings that are more than one name or number. `Display` gives their words, and `Serialize` their facts.

use std::fmt;

use serde::{Serialize, Serializer};

/// Maximum number of names that a sentence lists.
const MAX_NAMED: usize = 3;

/// Names, of which a sentence lists the first few and counts the others.
#[derive(Serialize, Clone, Debug, PartialEq, Eq)]
pub struct Names(Vec<String>);

/// Words, and the facts that they stand for. Only the facts count for an acceptance.
pub struct Prose<W, F>(pub W, pub F);

/// Where a pod has an address.
#[derive(Serialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    Variable(String),
    Arguments,
    /// A mounted ConfigMap or Secret. It may also have the address in a section that is switched off.
    File(String),
}

impl Names {
    pub fn of(names: impl IntoIterator<Item = impl fmt::Display>) -> Self {
        Self(names.into_iter().map(|name| name.to_string()).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0[..] {
            [] => f.write_str("none"),
            [only] => f.write_str(only),
            all if all.len() > MAX_NAMED => {
                write!(f, "{} and {} more", all[..MAX_NAMED].join(", "), all.len() - MAX_NAMED)
            }
            [others @ .., last] => write!(f, "{} and {last}", others.join(", ")),
        }
    }
}

impl<W: fmt::Display, F> fmt::Display for Prose<W, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<W, F: Serialize> Serialize for Prose<W, F> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.1.serialize(serializer)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Variable(name) => write!(f, "the environment variable {name}"),
            Self::Arguments => f.write_str("its arguments"),
            Self::File(config) => f.write_str(config),
        }
    }
}
