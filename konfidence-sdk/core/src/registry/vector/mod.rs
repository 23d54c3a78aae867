//! Vectors in a registry: their content, their two formats, and the difference of two.
//!
//! Whoever deploys a vector may rely on these formats (A92).

mod content;
mod difference;
mod encode;
mod name;
mod read;

pub use content::{Component, Config, ConfigError, Content, Format};
pub use difference::{Changed, ConfigDifference, Difference, Entry, Revision};
pub use name::check_name;
pub use read::{StoredVector, read};

use super::Reference;

/// The `artifactType` of a plain vector, and the type of its layer (A81).
pub const PLAIN: &str = "application/vnd.konfidence.vector.v1+json";
/// The annotation that repeats a vector's content for people. Programs compute the content instead (A17).
pub const CONTENT: &str = "cloud.konfidence.vector.content";

const CONFIG_RESOURCE: &str = "cloud-konfidence-vector-config";
const PROVENANCE: &str = "konfidence.cloud/provenance";

/// One immutable version of an application.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Vector {
    /// The name of the OCM component, or the path of a plain vector's repository.
    pub name: String,
    /// The version.
    pub version: String,
    /// The components and the config.
    pub content: Content,
}

impl Vector {
    /// Creates the vector that is to be stored at `target`.
    pub fn new(target: &Reference, version: &str, content: Content) -> Self {
        Self { name: target.component().unwrap_or(target.path()).to_owned(), version: version.to_owned(), content }
    }
}
