//! Registry and Kitchen: access to registries, and the keys that sign and verify.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{NameRef, unsupported};
use crate::{Condition, schema};

/// How a registry, or a part of one, is reached.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "delivery.kokumi.dev",
    version = "v1alpha1",
    kind = "Registry",
    plural = "registries",
    namespaced,
    status = "RegistryStatus",
    category = "kokumi",
    derive = "PartialEq",
    doc = "The address and credentials of an OCI registry.",
    printcolumn(name = "URL", type_ = "string", json_path = ".spec.url"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct RegistrySpec {
    /// `oci://host[:port][/path]`. The Registry serves every location below it.
    #[schemars(length(max = 512), regex(pattern = r"^oci://[^/@\s]+(/[^@:\s]*)?$"))]
    pub url: String,
    /// `HTTPS` or `HTTP`.
    #[serde(default)]
    pub scheme: Scheme,
    /// A Secret with `.dockerconfigjson`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<NameRef>,
    /// A Secret with `ca.crt`, the certificates to trust.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cert_secret_ref: Option<NameRef>,
}

/// The protocol of a registry.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scheme {
    /// With TLS.
    #[default]
    #[serde(rename = "HTTPS")]
    Https,
    /// Without TLS.
    #[serde(rename = "HTTP")]
    Http,
}

/// Observed state of a Registry.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct RegistryStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready`: whether the registry answers and accepts the credentials.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
}

/// Settings of all pipelines.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "delivery.kokumi.dev",
    version = "v1alpha1",
    kind = "Kitchen",
    namespaced,
    status = "KitchenStatus",
    category = "kokumi",
    derive = "PartialEq",
    doc = "The signing keys of all pipelines. Only the Kitchen `default` in the pipeline namespace is used.",
    printcolumn(name = "Key ID", type_ = "string", json_path = ".status.signing.keyID"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct KitchenSpec {
    /// The keys that verify records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing: Option<Signing>,
}

/// The keys that verify records.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = unsupported::source_verification)]
#[non_exhaustive]
pub struct Signing {
    /// Public keys that verify besides the Kitchen's own: earlier ones, and those of scanners.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub trusted_keys: Vec<TrustedKey>,
}

/// A public key that verifies.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct TrustedKey {
    /// A name for messages.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// The key in PEM.
    #[schemars(length(min = 1, max = 8192))]
    pub public_key: String,
}

/// Observed state of a Kitchen.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct KitchenStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready` and `SigningKeyReady`: whether records can be signed and verified.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The key that signs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing: Option<SigningKey>,
}

/// The public half of the key that signs.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SigningKey {
    /// A hash of the key.
    #[serde(rename = "keyID")]
    pub key_id: String,
    /// The key in PEM, for `cosign verify-attestation --key`.
    pub public_key: String,
}

impl SigningKey {
    /// Describes the key `public_key`.
    pub fn new(key_id: impl Into<String>, public_key: impl Into<String>) -> Self {
        Self { key_id: key_id.into(), public_key: public_key.into() }
    }
}
