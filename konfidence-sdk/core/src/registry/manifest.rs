//! Manifests and indexes, as bytes and parsed, and artifacts that are ready to be pushed.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use super::{Digest, RegistryError, canonical_json, media_type};

const EMPTY: &[u8] = b"{}";

/// Reads `null` as the default, because Go writes an empty list or map that way.
pub(super) fn null_as_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

/// A pointer to a blob or a manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Descriptor {
    /// Media type of the content.
    #[serde(default)]
    pub media_type: String,
    /// Digest of the content.
    pub digest: Digest,
    /// Size of the content in bytes.
    pub size: u64,
    /// Type of the artifact, for a manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub artifact_type: Option<String>,
    /// Annotations.
    #[serde(default, deserialize_with = "null_as_default", skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

impl Descriptor {
    /// Creates a descriptor without annotations.
    pub fn new(media_type: &str, digest: Digest, size: u64) -> Self {
        Self { media_type: media_type.to_owned(), digest, size, artifact_type: None, annotations: BTreeMap::new() }
    }

    /// Describes `bytes`.
    pub fn of(media_type: &str, bytes: &[u8]) -> Self {
        Self::new(media_type, Digest::of(bytes), bytes.len() as u64)
    }

    /// Describes the empty config.
    pub fn empty() -> Self {
        Self::of(media_type::EMPTY, EMPTY)
    }
}

/// A parsed manifest or index. Unknown members are dropped, so copy the [`RawManifest`] and not this.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Manifest {
    /// Media type of the manifest itself.
    pub media_type: String,
    /// Type of the artifact.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub artifact_type: Option<String>,
    /// The config; an index has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config: Option<Descriptor>,
    /// The layers.
    #[serde(deserialize_with = "null_as_default", skip_serializing_if = "Vec::is_empty")]
    pub layers: Vec<Descriptor>,
    /// The entries of an index.
    #[serde(deserialize_with = "null_as_default", skip_serializing_if = "Vec::is_empty")]
    pub manifests: Vec<Descriptor>,
    /// The manifest that this one refers to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<Descriptor>,
    /// Annotations.
    #[serde(deserialize_with = "null_as_default", skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// Whether some of its blobs have a digest of SHA-512, and so can be neither read nor copied.
    #[serde(skip)]
    pub(crate) has_sha512: bool,
}

impl Manifest {
    /// Creates an OCI image manifest.
    pub fn new(artifact_type: Option<&str>, config: Descriptor, layers: Vec<Descriptor>) -> Self {
        let (media_type, artifact_type) = (media_type::MANIFEST.to_owned(), artifact_type.map(str::to_owned));
        Self { media_type, artifact_type, config: Some(config), layers, ..Self::default() }
    }

    /// Creates an OCI index.
    pub fn index(manifests: Vec<Descriptor>) -> Self {
        Self { media_type: media_type::INDEX.to_owned(), manifests, ..Self::default() }
    }

    /// Returns the manifest with one more annotation.
    #[must_use]
    pub fn annotated(mut self, key: &str, value: impl Into<String>) -> Self {
        self.annotations.insert(key.to_owned(), value.into());
        self
    }

    /// Returns whether this is an index.
    pub fn is_index(&self) -> bool {
        [media_type::INDEX, media_type::DOCKER_INDEX].contains(&self.media_type.as_str())
    }

    /// Returns the config and the layers.
    pub fn blobs(&self) -> impl Iterator<Item = &Descriptor> {
        self.config.iter().chain(&self.layers)
    }

    /// Returns what kind of artifact this is: its `artifactType`, else the type of its config. An image has none (A81).
    pub fn kind(&self) -> Option<&str> {
        let plain = [media_type::IMAGE_CONFIG, media_type::DOCKER_CONFIG, media_type::EMPTY, ""];
        let of_config = self.config.as_ref().map(|config| config.media_type.as_str());
        self.artifact_type.as_deref().or(of_config).filter(|kind| !plain.contains(kind))
    }

    /// Returns the manifest as canonical JSON.
    pub fn encode(&self) -> RawManifest {
        let mut value = json!(self);
        value["schemaVersion"] = json!(2);
        let required = if self.is_index() { "manifests" } else { "layers" };
        if value[required].is_null() {
            value[required] = json!([]);
        }
        RawManifest::new(&self.media_type, canonical_json(&value).into())
    }
}

/// A manifest or index as the registry stores it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawManifest {
    media_type: String,
    bytes: Bytes,
    digest: Digest,
}

impl RawManifest {
    /// Wraps and hashes the bytes of a manifest.
    pub fn new(media_type: &str, bytes: Bytes) -> Self {
        Self { media_type: media_type.to_owned(), digest: Digest::of(&bytes), bytes }
    }

    /// Returns the media type that it is served with.
    pub fn media_type(&self) -> &str {
        &self.media_type
    }

    /// Returns the bytes.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the digest of the bytes.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// Returns a pointer to it.
    pub fn descriptor(&self) -> Descriptor {
        Descriptor::new(&self.media_type, self.digest, self.bytes.len() as u64)
    }

    /// Parses it. The media type in the bytes wins over the one that it is served with, which no digest covers.
    pub fn parse(&self) -> Result<Manifest, RegistryError> {
        let mut manifest: Manifest = serde_json::from_slice(&self.bytes)
            .or_else(|error| self.with_sha512().ok_or(error))
            .map_err(|error| RegistryError::invalid(format_args!("is no manifest: {error}")))?;
        if manifest.media_type.is_empty() {
            manifest.media_type.clone_from(&self.media_type);
        }
        if !media_type::MANIFESTS.contains(&manifest.media_type.as_str()) {
            return Err(RegistryError::invalid(format_args!("is no manifest: its type is {:?}", manifest.media_type)));
        }
        if !manifest.is_index() && manifest.config.is_none() {
            return Err(RegistryError::invalid("is no manifest: it has no config"));
        }
        Ok(manifest)
    }

    /// Parses an image whose blobs have digests of SHA-512. Each gets a stand-in, under which no registry has its content.
    fn with_sha512(&self) -> Option<Manifest> {
        let stand_in = |blob: &mut Value| {
            if let Some(digest) =
                blob.get_mut("digest").filter(|it| it.as_str().is_some_and(|it| it.starts_with("sha512:")))
            {
                *digest = json!(Digest::of_json(digest));
            }
        };
        let mut image: Value = serde_json::from_slice(&self.bytes).ok()?;
        stand_in(image.get_mut("config")?);
        image.get_mut("layers")?.as_array_mut()?.iter_mut().for_each(stand_in);
        Some(Manifest { has_sha512: true, ..serde_json::from_value(image).ok()? })
    }
}

/// A manifest with the content of its blobs.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Artifact {
    /// The manifest.
    pub manifest: RawManifest,
    /// The config and the layers.
    pub blobs: Vec<Bytes>,
}

impl Artifact {
    /// Encodes `manifest`. `blobs` are the contents that it names; the empty config is added if it is one of them.
    pub fn new(manifest: &Manifest, mut blobs: Vec<Bytes>) -> Self {
        let empty = Digest::of(EMPTY);
        if manifest.blobs().any(|blob| blob.digest == empty) && !blobs.iter().any(|blob| blob == EMPTY) {
            blobs.insert(0, Bytes::from_static(EMPTY));
        }
        Self { manifest: manifest.encode(), blobs }
    }

    /// Creates an artifact with the empty config and one layer.
    pub fn single(artifact_type: &str, layer_type: &str, layer: Bytes) -> Self {
        let layers = vec![Descriptor::of(layer_type, &layer)];
        Self::new(&Manifest::new(Some(artifact_type), Descriptor::empty(), layers), vec![layer])
    }

    /// Returns the digest of the manifest.
    pub fn digest(&self) -> Digest {
        self.manifest.digest()
    }
}
