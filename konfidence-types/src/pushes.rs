//! What `konfidence push` keeps in the status of a VectorTemplate: where each vector came from, and who waits to publish.
//!
//! The account that publishes writes all of it, so it informs people, and no gate rests on it.

use std::collections::BTreeMap;

use kube::CustomResource;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::schema;

/// Number of the last origins that a template keeps, besides those that its stages still need.
pub const MAX_ORIGINS: usize = 100;

/// The `spec` of a [`PushedTemplate`].
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "konfidence.cloud", version = "v1alpha1", kind = "VectorTemplate", root = "PushedTemplate", namespaced)]
#[kube(status = "PushedTemplateStatus", schema = "disabled", derive = "PartialEq")]
#[kube(doc = "A VectorTemplate with what pushes keep in its status.")]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct PushedTemplateSpec {
    /// The repository of its vectors.
    pub upload_target: String,
}

/// The `status` of a [`PushedTemplate`].
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PushedTemplateStatus {
    /// The vector published last. Empty: there is none yet.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub latest_vector: String,
    /// Where the last 100 vectors of `konfidence push` came from, and earlier ones that a stage still needs, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub origins: Vec<Origin>,
    /// The pushes that wait for their turn, in their order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<Waiter>,
}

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

/// Adds the fields of pushes to the schema of `VectorTemplateStatus`, whose struct cannot grow.
pub(crate) fn extend_status(schema: &mut Schema) {
    let generator = SchemaSettings::openapi3().with(|settings| settings.inline_subschemas = true).into_generator();
    let own = generator.into_root_schema_for::<PushedTemplateStatus>();
    if let Some(properties) = schema.get_mut("properties").and_then(Value::as_object_mut) {
        for field in ["origins", "waiting"] {
            properties.insert(field.into(), own.as_value()["properties"][field].clone());
        }
    }
}
