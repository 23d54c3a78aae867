//! What `konfidence push` keeps in the status of a VectorTemplate: where each vector came from, and who waits to publish.
//!
//! The account that publishes writes all of it, so it informs people, and no gate rests on it.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

/// Number of the last origins that a template keeps, besides those that its stages still need.
pub const MAX_ORIGINS: usize = 100;

/// The push that first published a vector. Each text is empty if it is not known.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Origin {
    /// The vector.
    #[schemars(regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    pub vector: String,
    /// The vector that was active in the first stage.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub base: String,
    /// The user who started the push, as the CI system or the cluster names them.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub by: String,
    /// The hash of the commit.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub commit: String,
    /// The first line of the commit's message.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// Whether the files had changes that were not committed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub modified: bool,
    /// The web address of the repository with that commit.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub repository: String,
    /// The web address of the CI run.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub run: String,
    /// Whether a service has pushed images alone, so that the files are those of the base.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub composed: bool,
    /// The images that differ from those of the base, by the image's name in the files, or by `STAGE NAME` where stages differ.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub images: BTreeMap<String, String>,
    /// Whether the vector has images that services have pushed, which later pushes keep.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub remembers: bool,
}

/// A push that waits for its turn.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Waiter {
    /// Tells it from the others.
    pub id: String,
    /// How long those behind it wait for it once it is its turn, in seconds.
    pub seconds: i32,
}
