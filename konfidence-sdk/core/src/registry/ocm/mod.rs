//! Component versions of the Open Component Model: reading, digests, signatures and copies.

mod copy;
mod descriptor;
mod normalise;
mod signature;

use std::io::Read;

pub use copy::{CopyError, Progress, copy};
pub use descriptor::{ComponentDescriptor, NotDigestible};
pub(super) use descriptor::{is_our_normalisation, items, text};
pub(super) use normalise::has_no_access;
use serde_json::Value;
pub use signature::SignatureError;

use super::{
    Action, Descriptor, Failure, Location, MAX_BLOB_BYTES, Manifest, RawManifest, Reference, Registry, RegistryError,
    RegistryExt,
};

/// The `artifactType` of a component's manifest.
pub const COMPONENT: &str = "application/vnd.ocm.software.component-descriptor.v2";
/// The type of the config blob, which names the descriptor.
pub const CONFIG: &str = "application/vnd.ocm.software.component.config.v1+json";
/// The type of a descriptor in JSON.
pub const DESCRIPTOR: &str = "application/vnd.ocm.software.component-descriptor.v2+json";

/// A component version as it was read from a registry.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct StoredComponent {
    /// The manifest or index that the reference names.
    pub manifest: RawManifest,
    /// The layers of the manifest that holds the descriptor.
    pub layers: Vec<Descriptor>,
    /// The descriptor.
    pub descriptor: ComponentDescriptor,
}

/// Reads the component that `reference` names, by its digest or else its tag, with three requests (A10).
pub async fn read(registry: &dyn Registry, at: &Location, reference: &Reference) -> Result<StoredComponent, Failure> {
    let target = reference.target();
    let target = target.ok_or_else(|| RegistryError::invalid("has no version").during(Action::Pull, at, ""))?;
    let (raw, mut manifest) = registry.read_manifest(at, &target).await?;
    let digest = raw.digest();
    let failed = |error: RegistryError| error.during(Action::Pull, at, digest);
    let invalid = |why: &str| failed(RegistryError::invalid(why));
    if manifest.is_index() {
        let first = manifest.manifests.first().ok_or_else(|| invalid("is an empty index"))?.digest;
        manifest = registry.read_manifest(at, &first.into()).await?.1;
    }
    let Manifest { config, layers, .. } = manifest;
    let config = config.filter(|config| config.media_type.contains("component.config"));
    let config = registry.read_blob(at, &config.ok_or_else(|| invalid("is no OCM component"))?).await?;
    let mut config: Value = serde_json::from_slice(&config).unwrap_or_default();
    let layer = config.get_mut("componentDescriptorLayer").and_then(|layer| serde_json::from_value(layer.take()).ok());
    let layer: Descriptor = layer.ok_or_else(|| invalid("its config names no component descriptor"))?;
    let descriptor = decode(&layer.media_type, &registry.read_blob(at, &layer).await?).map_err(failed)?;
    descriptor.check_identity(reference).map_err(failed)?;
    Ok(StoredComponent { manifest: raw, layers, descriptor })
}

/// Parses the layer that holds a descriptor (A10).
pub fn decode(media_type: &str, bytes: &[u8]) -> Result<ComponentDescriptor, RegistryError> {
    let unreadable = |format: &str| RegistryError::invalid(format_args!("the descriptor is not {format}"));
    let yaml = |bytes: &[u8]| {
        // By default `yes` and `no` are booleans too, which they are for `ocm` as well.
        serde_saphyr::from_slice(bytes).map_err(|_| unreadable("YAML, or it is nested or expands beyond the limits"))
    };
    let value = match media_type.rsplit_once("component-descriptor.v2").map(|(_, encoding)| encoding) {
        Some("+json") => serde_json::from_slice(bytes).map_err(|_| unreadable("JSON"))?,
        Some("+yaml") => yaml(bytes)?,
        Some("+yaml+tar") => yaml(&unpack(bytes)?)?,
        _ => return Err(RegistryError::invalid(format_args!("the descriptor has the unknown type {media_type:?}"))),
    };
    ComponentDescriptor::new(value)
}

/// Returns `component-descriptor.yaml` of an archive, which some writers compress without saying so.
fn unpack(archive: &[u8]) -> Result<Vec<u8>, RegistryError> {
    let broken = |_| RegistryError::invalid("the descriptor's archive is broken");
    let bounded = |from: &mut dyn Read| {
        let mut bytes = Vec::new();
        from.take(MAX_BLOB_BYTES + 1).read_to_end(&mut bytes).map_err(broken)?;
        let fits = bytes.len() as u64 <= MAX_BLOB_BYTES;
        fits.then_some(bytes)
            .ok_or_else(|| RegistryError::invalid("the descriptor's archive unpacks to more than 8 MiB"))
    };
    let is_compressed = archive.starts_with(&[0x1f, 0x8b]);
    let unpacked = is_compressed.then(|| bounded(&mut flate2::read::GzDecoder::new(archive))).transpose()?;
    for entry in tar::Archive::new(unpacked.as_deref().unwrap_or(archive)).entries().map_err(broken)? {
        let mut entry = entry.map_err(broken)?;
        if matches!(&*entry.path_bytes(), b"component-descriptor.yaml" | b"./component-descriptor.yaml") {
            // A sparse file is larger than the archive that holds it.
            return bounded(&mut entry);
        }
    }
    Err(RegistryError::invalid("the descriptor's archive has no component-descriptor.yaml"))
}
