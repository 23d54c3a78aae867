//! What the running renders of a source share: its layer, and the digests of images.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use bytes::Bytes;
use konfidence_sdk_core::registry::{Digest, Location, Registry, RegistryExt, Repository, media_type};

use super::images::SharedDigests;
use super::{MAX_BYTES, archive};
use crate::attempt::Problem;

/// The type of the layer that `flux push artifact` writes.
const FLUX_CONTENT: &str = "application/vnd.cncf.flux.content.v1.tar+gzip";

/// Repository, credential, digest and layer type. What one credential fetched is never an answer to another.
type SourceKey = (Repository, Digest, Digest, &'static str);

/// The sources that running renders use. One is forgotten when the last of them ends.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sources(Arc<Mutex<HashMap<SourceKey, Weak<Source>>>>);

#[derive(Debug, Default)]
pub(super) struct Source {
    layer: futures::lock::Mutex<Option<Layer>>,
    pub(super) images: SharedDigests,
}

#[derive(Clone, Debug)]
pub(super) struct Layer {
    pub(super) bytes: Bytes,
    pub(super) is_of_flux: bool,
}

impl Sources {
    pub(super) fn share(&self, (at, digest): &(Location, Digest), layer_type: &'static str) -> Arc<Source> {
        let mut sources = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        sources.retain(|_, source| source.strong_count() > 0);
        let shared = sources.entry((at.repository.clone(), at.access.fingerprint(), *digest, layer_type)).or_default();
        let source = shared.upgrade().unwrap_or_default();
        *shared = Arc::downgrade(&source);
        source
    }
}

impl Source {
    /// Returns the one layer of `layer_type` (K88).
    pub(super) async fn read(
        &self,
        registry: &dyn Registry,
        (at, digest): &(Location, Digest),
        layer_type: &str,
    ) -> Result<Layer, Problem> {
        let mut known = self.layer.lock().await;
        if let Some(layer) = &*known {
            return Ok(layer.clone());
        }
        let (_, manifest) = registry.read_manifest(at, &(*digest).into()).await?;
        let of_type = |wanted: &str| manifest.layers.iter().filter(|it| it.media_type == wanted).collect::<Vec<_>>();
        let (layers, is_chart) = (of_type(layer_type), layer_type == media_type::HELM_CHART);
        let is_of_flux = !is_chart && layers.is_empty();
        let layers = if is_of_flux { of_type(FLUX_CONTENT) } else { layers };
        let [layer] = layers[..] else {
            let remedy = match (is_chart, of_type(media_type::HELM_CHART).len()) {
                (true, _) => "push the chart with `helm push`, or remove render.helm",
                (false, 0) => "push one archive as a layer of that type, or use `flux push artifact`",
                (false, _) => "it is a chart, so set render.helm",
            };
            let (source, count) = (&at.repository, layers.len());
            return Err(format!("the source {source} has {count} layers of the type {layer_type}: {remedy}").into());
        };
        let layer = registry.read_blob_within(at, layer, MAX_BYTES as u64).await?;
        if is_chart {
            archive::check(&layer)?;
        }
        Ok(known.insert(Layer { bytes: layer, is_of_flux }).clone())
    }
}
