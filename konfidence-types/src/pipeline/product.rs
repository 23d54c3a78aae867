//! Product: an application, as a Helm chart or plain manifests in an OCI registry.

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{DNS_LABEL, NameRef, REPOSITORY, unsupported};
use crate::{Condition, schema};

/// What a Product consists of, and what its Orders may change.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "delivery.kokumi.dev",
    version = "v1alpha1",
    kind = "Product",
    namespaced,
    status = "ProductStatus",
    category = "kokumi",
    derive = "PartialEq",
    doc = "An application: a Helm chart or plain manifests in an OCI registry. Its Orders form one pipeline.",
    printcolumn(name = "Source", type_ = "string", json_path = ".spec.source.url"),
    printcolumn(name = "Version", type_ = "string", json_path = ".spec.source.version"),
    printcolumn(name = "Revision", type_ = "string", json_path = ".status.revision", priority = 1),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = unsupported::vendor)]
#[non_exhaustive]
pub struct ProductSpec {
    /// The chart or the manifests.
    pub source: Source,
    /// How the source is rendered. Absent: as plain manifests in one file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub render: Option<Render>,
    /// What is done with the images that the manifests name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub images: Option<Images>,
    /// What Orders may change. Absent: nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overrides: Option<Overrides>,
    /// Changes to the rendered objects of every Order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 128))]
    pub patches: Vec<Patch>,
    /// The Registries through which the source, images and their reports are read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub registry_refs: Vec<NameRef>,
    /// The namespace to deploy to, for Orders without their own. Absent: the Order's namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = DNS_LABEL))]
    pub target_namespace: Option<String>,
}

/// An artifact in an OCI registry.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = unsupported::verify)]
#[non_exhaustive]
pub struct Source {
    /// `oci://` and the repository.
    #[schemars(length(max = 512), regex(pattern = REPOSITORY))]
    pub url: String,
    /// A tag, in which `+` is read as `_`, or a digest. It is resolved once and never polled.
    #[schemars(length(min = 1, max = 128))]
    pub version: String,
}

/// The renderer of a source.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = ("has(self.helm) != has(self.manifest)", "set exactly one of helm and manifest"))]
#[non_exhaustive]
pub struct Render {
    /// The source is a Helm chart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helm: Option<HelmRender>,
    /// The source holds plain manifests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifest: Option<ManifestRender>,
}

/// Settings of `helm template`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct HelmRender {
    /// Name of the release. Absent: that of the Order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 53))]
    pub release_name: Option<String>,
    /// Whether the chart's folder `crds` is rendered too.
    #[serde(default)]
    #[serde(rename = "includeCRDs")]
    pub include_crds: bool,
    /// Values for all Orders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "super::any_object")]
    pub values: Option<Map<String, Value>>,
    /// What the chart is told about the cluster, unless the Environment says otherwise.
    #[serde(flatten)]
    pub capabilities: Capabilities,
    /// Whether values that the chart's `values.schema.json` refuses are rendered all the same.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skip_schema_validation: bool,
}

/// What a chart sees as `.Capabilities` (K121).
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Capabilities {
    /// The version of Kubernetes, such as `1.33.2`. Absent: the one that Helm was built for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), regex(pattern = r"^v?[0-9]+\.[0-9]+[-+.0-9A-Za-z]*$"))]
    pub kube_version: Option<String>,
    /// APIs besides the built-in ones, such as `monitoring.coreos.com/v1` or `monitoring.coreos.com/v1/ServiceMonitor`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1024), inner(length(max = 256), regex(pattern = "^[-./0-9A-Za-z]+$")))]
    pub api_versions: Vec<String>,
}

/// Settings of plain manifests.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct ManifestRender {
    /// `Single` joins all files into `manifest.yaml`, and `Multi` keeps them.
    #[serde(default)]
    pub layout: Layout,
    /// Whether subfolders are read. Absent: they are in an artifact of Flux, and in another they cause a warning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recurse: Option<bool>,
}

/// The files of a rendered artifact.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Layout {
    /// One file, `manifest.yaml`.
    #[default]
    Single,
    /// The files of the source.
    Multi,
}

/// The handling of images.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Images {
    /// `Record` lists the images with their digests, and `Pin` also writes the digests into the manifests.
    #[serde(default)]
    #[schemars(schema_with = "unsupported::image_policy")]
    pub policy: ImagePolicy,
    /// The fields outside of pod specs that name an image, or only seem to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub paths: Vec<ImagePath>,
}

/// A field of all rendered objects of one kind (K87).
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct ImagePath {
    /// The kind.
    #[schemars(length(min = 1, max = 253))]
    pub kind: String,
    /// The field, such as `spec.sidecars.image`. A list on the way stands for all its items.
    #[schemars(length(min = 1, max = 512))]
    pub path: String,
    /// Whether the field, and all below it, is declared not to be an image.
    #[serde(default)]
    pub ignore: bool,
}

/// What is done with an image (K87).
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ImagePolicy {
    /// It is listed, and the manifests stay as they are.
    #[default]
    Record,
    /// It is fixed by its digest.
    Pin,
}

/// What the Orders of a Product may change.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Overrides {
    /// The Helm values that Orders may set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<ValueOverrides>,
    /// The fields that Orders may patch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patches: Option<PatchOverrides>,
}

/// How much an Order may change.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum OverridePolicy {
    /// Nothing.
    #[default]
    None,
    /// The listed paths, and all below them.
    Listed,
    /// Everything.
    All,
}

/// The Helm values that Orders may set.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[x_kube(validation = (
    "(self.policy == 'Listed') == has(self.paths)",
    "set paths exactly when the policy is Listed"
))]
#[non_exhaustive]
pub struct ValueOverrides {
    /// `None`, `Listed` or `All`.
    #[serde(default)]
    pub policy: OverridePolicy,
    /// With `Listed`: the allowed paths, such as `ui.color`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 128))]
    pub paths: Vec<String>,
}

/// The fields that Orders may patch.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[x_kube(validation = (
    "(self.policy == 'Listed') == has(self.targets)",
    "set targets exactly when the policy is Listed"
))]
#[non_exhaustive]
pub struct PatchOverrides {
    /// `None`, `Listed` or `All`.
    #[serde(default)]
    pub policy: OverridePolicy,
    /// With `Listed`: the allowed objects and paths.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 128))]
    pub targets: Vec<AllowedTarget>,
}

/// The fields of one object that Orders may patch.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct AllowedTarget {
    /// The object.
    pub target: PatchTarget,
    /// The allowed paths, such as `.spec.replicas`.
    #[schemars(length(max = 128))]
    pub paths: Vec<String>,
}

/// Changes to one rendered object.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Patch {
    /// The object.
    pub target: PatchTarget,
    /// The new values by their paths. One that reads as a number or a boolean is written as one.
    pub set: BTreeMap<String, String>,
}

/// A rendered object.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct PatchTarget {
    /// Its kind.
    #[schemars(length(min = 1, max = 253))]
    pub kind: String,
    /// Its name.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Its namespace. Absent: any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = DNS_LABEL))]
    pub namespace: Option<String>,
}

/// Observed state of a Product.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct ProductStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready`: whether the source is resolved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The source that was resolved last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<ResolvedSource>,
    /// The Product revision: a hash of all that the Product contributes to its Preparations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
}

/// A source with its digest.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct ResolvedSource {
    /// `oci://` and the repository.
    pub url: String,
    /// The version that was resolved.
    pub version: String,
    /// Digest of its manifest.
    pub digest: String,
}

impl ResolvedSource {
    /// Describes the source `source`, which resolved to `digest`.
    pub fn new(source: &Source, digest: impl Into<String>) -> Self {
        Self { url: source.url.clone(), version: source.version.clone(), digest: digest.into() }
    }
}
