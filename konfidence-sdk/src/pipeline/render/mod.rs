//! Rendering: from the source of a Product and the intent of an Order to an artifact in the registry.
//!
//! ```text
//!   source ─► Helm, or its YAML files ─► patches ─► images, resolved and pinned ─► archive ─► push
//! ```
//!
//! Sources, values and patches are tenants' input, so every step is bounded.

mod archive;
mod fields;
mod hooks;
mod images;
mod intent;
mod manifests;
pub(super) mod overrides;
mod path;
mod source;
#[cfg(test)]
mod tests;
mod yaml;

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use konfidence_types::pipeline::{HelmRender, Image, Layout, PatchTarget, Product};
use serde_json::Value;

use self::archive::Files;
pub(super) use self::intent::Intent;
pub use self::intent::product_revision;
use self::manifests::Manifests;
pub(super) use self::source::Sources;
use super::access::{Reach, Routes};
use super::attempt::Problem;
use crate::registry::{Artifact, Digest, Location, Registry, RegistryExt, media_type};

/// Maximum size of a source and of its rendered manifests, unpacked (K109).
pub const MAX_BYTES: usize = 32 << 20;

/// The `artifactType` of rendered manifests (K88).
pub const RENDERED: &str = "application/vnd.kokumi.rendered.v1";

/// The renderer of charts.
#[async_trait]
pub trait Helm: Send + Sync {
    /// Returns the output of `helm template`, or a message for the author of the chart. Dropping the future stops the work.
    async fn template(&self, release: &Release) -> Result<String, String>;
}

/// What one run of `helm template` gets.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Release {
    /// The chart's archive. Its size and its paths have been checked.
    pub chart: Bytes,
    /// Name of the release.
    pub name: String,
    /// The target namespace.
    pub namespace: String,
    /// The values, as an object.
    pub values: Value,
    /// Whether the chart's folder `crds` is rendered too.
    pub include_crds: bool,
    /// The namespace of the Order, so that namespaces can take turns.
    pub tenant: String,
}

impl Release {
    /// Describes a release without the chart's definitions.
    pub fn new(chart: Bytes, name: &str, namespace: &str, values: Value) -> Self {
        let (name, namespace) = (name.to_owned(), namespace.to_owned());
        Self { chart, name, tenant: namespace.clone(), namespace, values, include_crds: false }
    }
}

/// All that one render needs.
#[derive(Clone)]
pub(super) struct Render {
    pub(super) registry: Arc<dyn Registry>,
    pub(super) helm: Arc<dyn Helm>,
    pub(super) sources: Sources,
    pub(super) product: Arc<Product>,
    /// Name of the Order.
    pub(super) order: String,
    pub(super) intent: Intent,
    pub(super) source: (Location, Digest),
    /// The Product's Registries, for images.
    pub(super) routes: Routes,
    pub(super) destination: Reach,
    /// The artifact's tag without the part that comes from its digest (K20).
    pub(super) tag: String,
}

/// An artifact that has been pushed.
#[derive(Clone, Debug, PartialEq)]
pub struct Rendered {
    pub(super) digest: Digest,
    pub(super) registry_ref: Option<String>,
    pub(super) images: Vec<Image>,
    /// The targets of the patches that matched no object.
    pub(super) unmatched: Vec<PatchTarget>,
    /// The hooks that would have run when the Order is deleted.
    pub(super) hooks: Vec<String>,
}

impl Render {
    /// Renders and pushes. Repeating it does no harm.
    pub(super) async fn run(self) -> Result<Rendered, Problem> {
        let (spec, intent) = (&self.product.spec, &self.intent);
        let render = spec.render.clone().unwrap_or_default();
        let layer_type = if render.helm.is_some() { media_type::HELM_CHART } else { media_type::LAYER };
        let source = self.sources.share(&self.source, layer_type);
        let resolver = source.images.resolver(&*self.registry, &self.routes);
        let layer = source.read(&*self.registry, &self.source, layer_type).await?;
        let files = match render.helm {
            Some(helm) => self.template(helm, layer).await?,
            None => archive::manifests(&layer)?,
        };

        let (mut manifests, mut unmatched) = (Manifests::parse(&files)?, Vec::new());
        drop(files);
        for patch in spec.patches.iter().chain(&intent.patches).chain(&intent.edits) {
            if !manifests.patch(patch, &intent.target_namespace)? && !unmatched.contains(&patch.target) {
                unmatched.push(patch.target.clone());
            }
        }
        let hooks = manifests.drop_hooks();
        let images = images::resolve(&resolver, &mut manifests, &spec.images.clone().unwrap_or_default()).await?;

        let files = manifests.into_files(render.manifest.map_or(Layout::Single, |it| it.layout))?;
        let layer = archive::pack(&files).map_err(|error| format!("cannot pack the manifests: {error}"))?;
        let artifact = Artifact::single(RENDERED, media_type::LAYER, layer.into());
        let tag = format!("{}-{:.12}", self.tag, artifact.digest().hex());
        self.registry.push(&self.destination.at, &artifact, Some(&tag)).await?;
        Ok(Rendered {
            digest: artifact.digest(),
            registry_ref: self.destination.registry_ref,
            images,
            unmatched,
            hooks,
        })
    }

    async fn template(&self, helm: HelmRender, chart: Bytes) -> Result<Files, String> {
        let mut values = helm.values.unwrap_or_default();
        intent::merge(&mut values, &self.intent.values);
        let name = helm.release_name.as_ref().unwrap_or(&self.order);
        let mut release = Release::new(chart, name, &self.intent.target_namespace, values.into());
        release.include_crds = helm.include_crds;
        release.tenant = self.product.metadata.namespace.clone().unwrap_or_default();
        Ok([("the output of helm template".to_owned(), self.helm.template(&release).await?)].into())
    }
}
