//! Bounded, verified reads and whole pushes on top of the port (A8, A9).

use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};

use super::{
    Action, Artifact, BlobStream, Descriptor, Digest, Failure, Hasher, Location, Manifest, RawManifest, Registry,
    RegistryError, Target, blob_stream,
};

/// Maximum size of a manifest or index.
pub const MAX_MANIFEST_BYTES: u64 = 4 << 20;
/// Maximum size of a blob that is parsed, also after unpacking.
pub const MAX_BLOB_BYTES: u64 = 8 << 20;

/// What programs do with a [`Registry`]. Content is hashed before it is returned, and errors name the request.
#[async_trait]
pub trait RegistryExt: Registry {
    /// Returns the digest that a tag points to, with one request unless the registry does not state digests (A8).
    async fn resolve(&self, at: &Location, tag: &str) -> Result<Digest, Failure> {
        let (target, failed) = (Target::from(tag), |error: RegistryError| error.during(Action::Pull, at, tag));
        match self.head_manifest(at, &target).await.map_err(failed)? {
            Some(digest) => Ok(digest),
            None => Ok(self.get_manifest(at, &target).await.map_err(failed)?.digest()),
        }
    }

    /// Returns the digest that a tag points to, or `None` if the tag or the repository does not exist.
    async fn find(&self, at: &Location, tag: &str) -> Result<Option<Digest>, Failure> {
        match self.resolve(at, tag).await {
            Err(failure) if failure.is_not_found() => Ok(None),
            result => result.map(Some),
        }
    }

    /// Returns all tags, in no particular order.
    async fn list_tags(&self, at: &Location) -> Result<Vec<String>, Failure> {
        self.tags(at).await.map_err(|error| error.during(Action::Pull, at, ""))
    }

    /// Returns a manifest or index, as bytes and parsed. If the target is a digest, the bytes have that digest.
    async fn read_manifest(&self, at: &Location, target: &Target) -> Result<(RawManifest, Manifest), Failure> {
        let failed = |error: RegistryError| error.during(Action::Pull, at, target);
        let raw = self.get_manifest(at, target).await.map_err(failed)?;
        if matches!(target, Target::Digest(digest) if *digest != raw.digest()) {
            return Err(failed(RegistryError::invalid("the manifest does not match its digest")));
        }
        let manifest = raw.parse().map_err(|error| error.during(Action::Pull, at, raw.digest()))?;
        Ok((raw, manifest))
    }

    /// Returns a blob of at most [`MAX_BLOB_BYTES`] that has the digest and the size of its descriptor.
    async fn read_blob(&self, at: &Location, blob: &Descriptor) -> Result<Bytes, Failure> {
        self.read_blob_within(at, blob, MAX_BLOB_BYTES).await
    }

    /// Returns a blob of at most `limit` bytes that has the digest and the size of its descriptor.
    async fn read_blob_within(&self, at: &Location, blob: &Descriptor, limit: u64) -> Result<Bytes, Failure> {
        let failed = |error: RegistryError| error.during(Action::Pull, at, blob.digest);
        if blob.size > limit {
            let why = format!("the blob has {} bytes, and at most {limit} are read", blob.size);
            return Err(failed(RegistryError::invalid(why)));
        }
        let mut parts = verified(self.get_blob(at, blob.digest).await.map_err(failed)?, blob);
        let mut bytes = Vec::new();
        while let Some(part) = parts.try_next().await.map_err(failed)? {
            bytes.extend_from_slice(&part);
        }
        Ok(bytes.into())
    }

    /// Stores the blobs of an artifact, with two requests for each.
    async fn push_blobs(&self, at: &Location, artifact: &Artifact) -> Result<(), Failure> {
        let at = &at.clone().for_push();
        let empty = Descriptor::empty().digest;
        for blob in &artifact.blobs {
            let digest = Digest::of(blob);
            let failed = |error: RegistryError| error.during(Action::PushBlob, at, digest);
            // Only the empty config is likely to be there. Asking for the others would cost a third request (C2).
            let is_there =
                if digest == empty { self.head_blob(at, digest).await } else { Err(RegistryError::NotFound) };
            match is_there {
                Err(RegistryError::NotFound) => {
                    self.put_blob(at, digest, blob.len() as u64, blob_stream(blob.clone())).await.map_err(failed)?;
                }
                result => result.map_err(failed)?,
            }
        }
        Ok(())
    }

    /// Stores a manifest whose blobs are there, under `tag` or only under its digest.
    async fn push_manifest(&self, at: &Location, manifest: &RawManifest, tag: Option<&str>) -> Result<(), Failure> {
        let (target, action) = match tag {
            Some(tag) => (Target::from(tag), Action::PushTag),
            None => (Target::from(manifest.digest()), Action::PushManifest),
        };
        self.put_manifest(at, &target, manifest).await.map_err(|error| {
            let is_about_content =
                matches!(&error, RegistryError::Refused { code, .. } if code.starts_with("MANIFEST"));
            error.during(if is_about_content { Action::PushManifest } else { action }, at, &target)
        })
    }

    /// Stores the blobs of an artifact and then its manifest.
    async fn push(&self, at: &Location, artifact: &Artifact, tag: Option<&str>) -> Result<(), Failure> {
        self.push_blobs(at, artifact).await?;
        self.push_manifest(at, &artifact.manifest, tag).await
    }
}

impl<R: Registry + ?Sized> RegistryExt for R {}

/// Passes the parts of a blob on, and ends with `Invalid` if they are more, fewer or other bytes than `blob` states.
///
/// The part that completes the blob is passed on only if the digest matches, so an upload from this stream never
/// completes with wrong content.
pub fn verified(parts: BlobStream, blob: &Descriptor) -> BlobStream {
    let (digest, size) = (blob.digest, blob.size);
    let wrong = |what: &str| RegistryError::invalid(format_args!("the blob does not match its {what}"));
    let checked = stream::try_unfold((parts, Hasher::default(), 0), move |(mut parts, mut hasher, seen)| async move {
        let part = parts.try_next().await?;
        let seen = seen + part.as_ref().map_or(0, |part| part.len() as u64);
        if seen > size || (part.is_none() && seen < size) {
            return Err(wrong("announced size"));
        }
        hasher.update(part.as_deref().unwrap_or_default());
        if seen == size && hasher.clone().finish() != digest {
            return Err(wrong("digest"));
        }
        Ok(part.map(|part| (part, (parts, hasher, seen))))
    });
    checked.boxed()
}
