//! The port: the operations of the OCI distribution API (A95).

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream};

use super::{Descriptor, Digest, Location, RawManifest, RegistryError, Repository};

/// The content of a blob, in parts.
pub type BlobStream = BoxStream<'static, Result<Bytes, RegistryError>>;

/// Returns a stream of one part.
pub fn blob_stream(bytes: Bytes) -> BlobStream {
    Box::pin(stream::iter([Ok(bytes)]))
}

/// The name of a manifest within its repository.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Target {
    /// A tag, which may move.
    Tag(String),
    /// A digest.
    Digest(Digest),
}

impl From<&str> for Target {
    fn from(tag: &str) -> Self {
        Self::Tag(tag.to_owned())
    }
}

impl From<Digest> for Target {
    fn from(digest: Digest) -> Self {
        Self::Digest(digest)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tag(tag) => f.write_str(tag),
            Self::Digest(digest) => digest.fmt(f),
        }
    }
}

/// All OCI registries. Nothing that it returns is verified: read through [`RegistryExt`](super::RegistryExt).
#[async_trait]
pub trait Registry: Send + Sync {
    /// Checks that the host answers and accepts the login. The repository's path is not used.
    async fn ping(&self, at: &Location) -> Result<(), RegistryError>;

    /// Checks that a manifest exists, and returns its digest if the registry states it.
    async fn head_manifest(&self, at: &Location, target: &Target) -> Result<Option<Digest>, RegistryError>;

    /// Returns a manifest or index. One above [`MAX_MANIFEST_BYTES`](super::MAX_MANIFEST_BYTES) is `Invalid`.
    async fn get_manifest(&self, at: &Location, target: &Target) -> Result<RawManifest, RegistryError>;

    /// Stores a manifest under its digest and, if the target is a tag, moves the tag to it.
    async fn put_manifest(&self, at: &Location, target: &Target, manifest: &RawManifest) -> Result<(), RegistryError>;

    /// Deletes a manifest and its tags.
    async fn delete_manifest(&self, at: &Location, digest: Digest) -> Result<(), RegistryError>;

    /// Checks that a blob exists.
    async fn head_blob(&self, at: &Location, digest: Digest) -> Result<(), RegistryError>;

    /// Returns the content of a blob.
    async fn get_blob(&self, at: &Location, digest: Digest) -> Result<BlobStream, RegistryError>;

    /// Stores a blob of `size` bytes. An error of `content` ends the upload and is returned.
    async fn put_blob(
        &self,
        at: &Location,
        digest: Digest,
        size: u64,
        content: BlobStream,
    ) -> Result<(), RegistryError>;

    /// Links a blob from another repository of the same host. Returns false if it has to be uploaded instead.
    async fn mount_blob(&self, at: &Location, digest: Digest, from: &Repository) -> Result<bool, RegistryError>;

    /// Returns all tags, in no particular order (A105).
    async fn tags(&self, at: &Location) -> Result<Vec<String>, RegistryError>;

    /// Returns the manifests whose subject is `digest`. Without the referrers API it is `Unsupported`;
    /// [`referrers::list`](super::referrers::list) works with every registry.
    async fn referrers(&self, at: &Location, digest: Digest) -> Result<Vec<Descriptor>, RegistryError>;

    /// Returns how long requests to this location will fail without being sent, after a 429 or an outage (A45).
    fn pause(&self, _at: &Location) -> Duration {
        Duration::ZERO
    }
}
