//! Rendering: from the source of a Product and the intent of an Order to an artifact in the registry.
//!
//! ```text
//!   source ─► Helm, or its YAML files ─► patches ─► images, resolved and pinned ─► archive ─► push
//! ```
//!
//! Sources, values and patches are tenants' input, so every step is bounded.

mod archive;
mod data;
mod fields;
mod hooks;
mod images;
mod intent;
mod manifests;
pub(super) mod objects;
pub(super) mod overrides;
mod path;
mod secrets;
mod source;
#[cfg(test)]
mod tests;
pub(super) mod yaml;

use std::sync::Arc;

use konfidence_sdk_core::helm::{Helm, Release};
use konfidence_sdk_core::list;
use konfidence_sdk_core::registry::{Artifact, Bytes, Digest, Location, Registry, RegistryExt, media_type};
use konfidence_types::pipeline::{HelmRender, Image, Layout, PipelineEvent, Product};

use self::archive::Files;
pub(super) use self::intent::Intent;
pub use self::intent::product_revision;
use self::manifests::Manifests;
use self::source::Source;
pub(super) use self::source::Sources;
use super::access::{Reach, Routes};
use super::attempt::Problem;

/// Maximum size of a source and of its rendered manifests, unpacked (K109).
pub const MAX_BYTES: usize = 32 << 20;

/// The `artifactType` of rendered manifests (K88).
pub const RENDERED: &str = "application/vnd.kokumi.rendered.v1";

/// Maximum length of the name of a release, which Helm sets.
const MAX_RELEASE_NAME: usize = 53;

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
    /// An artifact in the destination that was rendered from the same input (K122).
    pub(super) reusable: Option<Digest>,
}

/// An artifact that has been pushed.
#[derive(Clone, Debug, PartialEq)]
pub struct Rendered {
    pub(super) digest: Digest,
    pub(super) registry_ref: Option<String>,
    pub(super) images: Vec<Image>,
    pub(super) warnings: Warnings,
}

/// Events, each with the end of a sentence about the Preparation.
type Warnings = Vec<(PipelineEvent, String)>;

impl Render {
    /// Renders and pushes. Repeating it does no harm.
    pub(super) async fn run(self) -> Result<Rendered, Problem> {
        let (spec, mut warnings) = (&self.product.spec, Warnings::new());
        let render = spec.render.clone().unwrap_or_default();
        let layer_type = if render.helm.is_some() { media_type::HELM_CHART } else { media_type::LAYER };
        let source = self.sources.share(&self.source, layer_type);
        let resolver = source.images.resolver(&*self.registry, &self.routes);
        let mut manifests = match self.reuse().await? {
            Some(manifests) => manifests,
            None => self.render_checked(&source, layer_type, &mut warnings).await?,
        };
        manifests.protect_data()?;
        let hooks = manifests.drop_hooks();
        if !hooks.is_empty() {
            let text = format!(
                "does not run {} on deletion, because deleting an Order keeps its workloads",
                list(&hooks, ", ")
            );
            warnings.push((PipelineEvent::HookDropped, text));
        }
        let images = images::resolve(&resolver, &mut manifests, &spec.images.clone().unwrap_or_default()).await?;

        let files = manifests.into_files(render.manifest.map_or(Layout::Single, |it| it.layout))?;
        let layer = archive::pack(&files).map_err(|error| format!("cannot pack the manifests: {error}"))?;
        let artifact = Artifact::single(RENDERED, media_type::LAYER, layer.into());
        let tag = format!("{}-{:.12}", self.tag, artifact.digest().hex());
        self.registry.push(&self.destination.at, &artifact, Some(&tag)).await?;
        Ok(Rendered { digest: artifact.digest(), registry_ref: self.destination.registry_ref, images, warnings })
    }

    /// Returns the manifests of the reusable artifact, unless the registry has lost it. Another run of Helm would give
    /// other random values.
    async fn reuse(&self) -> Result<Option<Manifests>, Problem> {
        let (Some(digest), at) = (self.reusable, &self.destination.at) else { return Ok(None) };
        let manifest = match self.registry.read_manifest(at, &digest.into()).await {
            Err(failure) if failure.is_not_found() => return Ok(None),
            read => read?.1,
        };
        let Some(layer) = manifest.layers.first() else { return Ok(None) };
        let layer = self.registry.read_blob_within(at, layer, MAX_BYTES as u64).await?;
        Ok(Some(Manifests::parse(&archive::manifests(&layer, false)?.files)?))
    }

    /// Renders the source, and refuses the Secrets that must not reach the registry.
    async fn render_checked(
        &self,
        source: &Source,
        layer_type: &str,
        warnings: &mut Warnings,
    ) -> Result<Manifests, Problem> {
        let mut manifests = self.render(source, layer_type, warnings).await?;
        let first = manifests.secrets();
        let second = if layer_type == media_type::HELM_CHART && !first.is_empty() {
            Some(self.render(source, layer_type, &mut Warnings::new()).await?.secrets())
        } else {
            None
        };
        secrets::check(&first, second.as_ref())?;
        Ok(manifests)
    }

    /// Returns the manifests of the source, with all patches.
    async fn render(&self, source: &Source, layer_type: &str, warnings: &mut Warnings) -> Result<Manifests, Problem> {
        let (spec, intent) = (&self.product.spec, &self.intent);
        let (render, layer) =
            (spec.render.clone().unwrap_or_default(), source.read(&*self.registry, &self.source, layer_type).await?);
        let mut manifests = if let Some(helm) = render.helm {
            Manifests::parse(&self.template(helm, layer.bytes).await?)?
        } else {
            let recurse = render.manifest.and_then(|manifest| manifest.recurse);
            let found = archive::manifests(&layer.bytes, recurse.unwrap_or(layer.is_of_flux))?;
            if recurse.is_none() && !found.ignored.is_empty() {
                let remedy = "set the Product's render.manifest.recurse to true to deploy subfolders, or to false";
                warnings.push((PipelineEvent::FilesIgnored, format!("lacks {}: {remedy}", list(&found.ignored, ", "))));
            }
            Manifests::parse(&found.files)?
        };
        for patch in spec.patches.iter().chain(&intent.patches).chain(&intent.edits) {
            let (kind, name) = (&patch.target.kind, &patch.target.name);
            let warning = (PipelineEvent::PatchUnmatched, format!("has no {kind} {name}: correct or remove its patch"));
            if !manifests.patch(patch, &intent.target_namespace)? && !warnings.contains(&warning) {
                warnings.push(warning);
            }
        }
        Ok(manifests)
    }

    async fn template(&self, helm: HelmRender, chart: Bytes) -> Result<Files, String> {
        let mut values = helm.values.unwrap_or_default();
        intent::merge(&mut values, &self.intent.values);
        let name = helm.release_name.as_ref().unwrap_or(&self.order);
        if name.len() > MAX_RELEASE_NAME {
            return Err(format!(
                "Helm allows {MAX_RELEASE_NAME} characters in the name of a release: give the Order a shorter name, or \
                 set the Product's render.helm.releaseName"
            ));
        }
        let mut release = Release::new(chart, name, &self.intent.target_namespace, values.into());
        (release.include_crds, release.skip_schema_validation) = (helm.include_crds, helm.skip_schema_validation);
        let of_environment = self.intent.capabilities.clone().unwrap_or_default();
        release.capabilities.kube_version = of_environment.kube_version.or(helm.capabilities.kube_version);
        release.capabilities.api_versions = [helm.capabilities.api_versions, of_environment.api_versions].concat();
        release.tenant = self.product.metadata.namespace.clone().unwrap_or_default();
        Ok([("the output of helm template".to_owned(), self.helm.template(&release).await?)].into())
    }
}
