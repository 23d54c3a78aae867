//! What a vector consists of, and the digest by which two are compared (A16, A17).

use konfidence_types::MAX_VECTOR_CONFIG_BYTES;
use konfidence_types::VectorConfig;
use serde::Serialize;
use serde_json::{Value, json};

use crate::registry::{Digest, Manifest, RawManifest, Reference, Repository, canonical_json};

/// The formats of vectors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Format {
    /// A list of images, charts and other OCI artifacts (A81).
    Oci,
    /// An OCM component that references other components (A78).
    Ocm,
}

impl Format {
    /// Returns the format of the vector or component that a reference names.
    pub fn of(reference: &Reference) -> Self {
        if reference.component().is_some() { Self::Ocm } else { Self::Oci }
    }
}

/// One component of a vector.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Component {
    /// Its name in the vector.
    pub name: String,
    /// Its version.
    pub version: String,
    /// The digest of a plain component's manifest, or the OCM digest.
    pub digest: Digest,
    /// Where a plain component is. An OCM component is beside the vector.
    pub repository: Option<Repository>,
    /// The reference that it was requested by; empty if the vector does not say.
    pub requested: String,
    /// The digest of the manifest that an OCM component was read from, if the vector says.
    pub manifest: Option<Digest>,
    /// The media type of a plain component's manifest.
    pub media_type: Option<String>,
    /// The kind of a plain component that is not an image.
    pub artifact_type: Option<String>,
}

impl Component {
    /// Creates a component with only what the content covers of every format.
    pub fn new(name: &str, version: &str, digest: Digest) -> Self {
        Self {
            name: name.to_owned(),
            version: version.to_owned(),
            digest,
            repository: None,
            requested: String::new(),
            manifest: None,
            media_type: None,
            artifact_type: None,
        }
    }

    /// Creates a plain component from its manifest, as bytes and parsed.
    pub fn plain(name: &str, version: &str, repository: Repository, raw: &RawManifest, manifest: &Manifest) -> Self {
        Self {
            repository: Some(repository),
            media_type: Some(manifest.media_type.clone()),
            artifact_type: manifest.kind().map(str::to_owned),
            ..Self::new(name, version, raw.digest())
        }
    }

    /// Creates an OCM component from its OCM digest and that of its manifest.
    pub fn ocm(name: &str, version: &str, digest: Digest, manifest: Digest) -> Self {
        Self { manifest: Some(manifest), ..Self::new(name, version, digest) }
    }

    /// Returns the component as requested by this reference.
    #[must_use]
    pub fn requested_as(self, requested: &str) -> Self {
        Self { requested: requested.to_owned(), ..self }
    }

    /// Returns where the component of the vector at `vector` is read: by digest if it is plain, else by version.
    ///
    /// A plain component is read without TLS only if it is on the host of such a vector or was requested that way.
    pub fn reference(&self, vector: &Reference) -> Option<Reference> {
        let Some(repository) = &self.repository else {
            return vector.sibling(&self.name).and_then(|it| it.with_version(&self.version)).ok();
        };
        let requested = self.requested.parse::<Reference>().ok();
        let is_http = requested.iter().chain([vector]).any(|it| it.is_http() && it.host() == repository.host());
        format!("{}://{repository}@{}", if is_http { "http" } else { "https" }, self.digest).parse().ok()
    }
}

/// Why a configuration cannot be part of a vector.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("vectorConfig: {0}")]
pub struct ConfigError(String);

/// The configuration in a vector (A16).
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    value: Value,
    digest: Digest,
}

impl Config {
    /// Returns the config of a template, or `None` if neither of its parts is set.
    pub fn new(config: &VectorConfig) -> Result<Option<Self>, ConfigError> {
        let value = json!(config);
        if let Some(number) = inexact_integer(&value) {
            return Err(ConfigError(format!("the integer {number} is beyond ±2^53; write it as a string")));
        }
        let config = Self::of(&value);
        match config.as_ref().map_or(0, |config| config.bytes().len()) {
            size if size > MAX_VECTOR_CONFIG_BYTES => Err(ConfigError(format!("has {size} bytes, more than 256 KiB"))),
            _ => Ok(config),
        }
    }

    /// Keeps the two parts of a config that was read.
    pub(super) fn of(stored: &Value) -> Option<Self> {
        let mut value = json!({"schemaVersion": "v1"});
        let mut parts = ["features", "authored"].into_iter().filter(|key| !stored[key].is_null()).peekable();
        parts.peek()?;
        parts.for_each(|key| value[key] = stored[key].clone());
        // Parsed again, so that `1.0` and `1` are one value.
        let bytes = canonical_json(&value);
        Some(Self { value: serde_json::from_slice(&bytes).unwrap_or(value), digest: Digest::of(bytes) })
    }

    /// Returns the object with `schemaVersion`, `features` and `authored`.
    pub fn value(&self) -> &Value {
        &self.value
    }

    /// Returns it as canonical JSON.
    pub fn bytes(&self) -> Vec<u8> {
        canonical_json(&self.value)
    }

    /// Returns the digest of those bytes.
    pub fn digest(&self) -> Digest {
        self.digest
    }
}

fn inexact_integer(value: &Value) -> Option<i128> {
    match value {
        Value::Number(number) => number.as_i128().filter(|integer| integer.abs() > 1 << 53),
        Value::Array(elements) => elements.iter().find_map(inexact_integer),
        Value::Object(members) => members.values().find_map(inexact_integer),
        _ => None,
    }
}

/// The components and the config of a vector.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Content {
    /// The format.
    pub format: Format,
    /// The components, sorted bytewise by name.
    pub components: Vec<Component>,
    /// The config.
    pub config: Option<Config>,
}

impl Content {
    /// Creates the content, and sorts the components.
    pub fn new(format: Format, mut components: Vec<Component>, config: Option<Config>) -> Self {
        components.sort_by(|one, other| one.name.cmp(&other.name));
        Self { format, components, config }
    }

    /// Returns the component with this name.
    pub fn component(&self, name: &str) -> Option<&Component> {
        self.components.iter().find(|component| component.name == name)
    }

    /// Returns the digest that is equal for vectors that deploy the same (A17).
    pub fn digest(&self) -> Digest {
        let components = self.components.iter().map(|Component { name, version, digest, repository, .. }| {
            let mut entry = json!({"digest": digest, "name": name, "version": version});
            if let Some(repository) = repository {
                entry["repository"] = repository.to_string().into();
            }
            entry
        });
        let config = self.config.as_ref().map(Config::digest);
        Digest::of_json(&json!({"components": components.collect::<Value>(), "config": config, "format": self.format}))
    }
}
