//! The operations of the port on the content in memory.

use async_trait::async_trait;
use bytes::Bytes;
use futures::TryStreamExt;

use super::{Behaviour, Fault, MemoryRegistry, Request, State, Stored, Verb};
use crate::registry::{
    BlobStream, Credential, Descriptor, Digest, Location, MAX_MANIFEST_BYTES, Manifest, RawManifest, Registry,
    RegistryError, Repository, Target, blob_stream, is_tag, referrers,
};

type Answer<T> = Result<T, RegistryError>;

pub(super) fn has_parts(stored: &Stored, manifest: &Manifest) -> bool {
    manifest.blobs().all(|blob| stored.blobs.contains_key(&blob.digest))
        && manifest.manifests.iter().all(|entry| stored.manifests.contains_key(&entry.digest))
}

impl Behaviour {
    /// Checks whether a read or a write with this login is served.
    pub fn admit(&self, credential: Option<&Credential>, is_write: bool) -> Result<(), RegistryError> {
        if let Some(error) = &self.outage {
            return Err(error.clone());
        }
        let given = credential.map(Credential::fingerprint);
        let is_among = |logins: &[Credential]| logins.iter().any(|login| Some(login.fingerprint()) == given);
        if (self.writers.is_empty() && self.readers.is_empty()) || is_among(&self.writers) {
            Ok(())
        } else if !is_among(&self.readers) {
            Err(RegistryError::Unauthorized)
        } else if is_write {
            Err(RegistryError::Forbidden)
        } else {
            Ok(())
        }
    }
}

impl State {
    fn stored(&self, at: &Location) -> Answer<&Stored> {
        self.repositories.get(&at.repository).ok_or(RegistryError::NotFound)
    }

    fn manifest(&self, at: &Location, target: &Target) -> Answer<&RawManifest> {
        let stored = self.stored(at)?;
        let digest = match target {
            Target::Tag(tag) => stored.tags.get(tag),
            Target::Digest(digest) => Some(digest),
        };
        digest.and_then(|digest| stored.manifests.get(digest)).ok_or(RegistryError::NotFound)
    }

    fn blob(&self, repository: &Repository, digest: Digest) -> Answer<Bytes> {
        let blob = self.repositories.get(repository).and_then(|stored| stored.blobs.get(&digest));
        blob.cloned().ok_or(RegistryError::NotFound)
    }

    fn stored_mut(&mut self, at: &Location) -> &mut Stored {
        self.repositories.entry(at.repository.clone()).or_default()
    }
}

impl MemoryRegistry {
    /// Waits for the gate, and then does the request in one step.
    async fn serve<T>(
        &self,
        verb: Verb,
        at: &Location,
        item: String,
        operation: impl FnOnce(&mut State, &Behaviour) -> Answer<T>,
    ) -> Answer<T> {
        let (credential, tenant) = (at.access.credential.clone(), at.access.tenant.clone());
        let request = Request { verb, repository: at.repository.clone(), item, credential, tenant };
        let gated = match &self.gate {
            Some(gate) => gate(&request).await,
            None => None,
        };
        let behaviour = self.behaviour(at.repository.host());
        let mut state = self.state();
        let (fault, admitted) = if self.is_direct {
            (gated, Ok(()))
        } else {
            let admitted = behaviour.admit(request.credential.as_ref(), verb.is_write());
            state.log.push(request);
            (gated.or_else(|| state.faults.next(verb)), admitted)
        };
        let carry_out = || admitted.and_then(|()| operation(&mut state, &behaviour));
        match fault {
            None => carry_out(),
            Some(Fault::AnswerLost) => {
                drop(carry_out());
                Err(Fault::AnswerLost.error())
            }
            Some(fault) => Err(fault.error()),
        }
    }
}

#[async_trait]
impl Registry for MemoryRegistry {
    async fn ping(&self, at: &Location) -> Answer<()> {
        self.serve(Verb::Ping, at, String::new(), |_, _| Ok(())).await
    }

    async fn head_manifest(&self, at: &Location, target: &Target) -> Answer<Option<Digest>> {
        self.serve(Verb::HeadManifest, at, target.to_string(), |state, behaviour| {
            Ok(Some(state.manifest(at, target)?.digest()).filter(|_| !behaviour.lacks_digest_header))
        })
        .await
    }

    async fn get_manifest(&self, at: &Location, target: &Target) -> Answer<RawManifest> {
        self.serve(Verb::GetManifest, at, target.to_string(), |state, _| match state.manifest(at, target)? {
            large if large.bytes().len() as u64 > MAX_MANIFEST_BYTES => {
                Err(RegistryError::invalid("the manifest is larger than 4 MiB"))
            }
            manifest => Ok(manifest.clone()),
        })
        .await
    }

    async fn put_manifest(&self, at: &Location, target: &Target, manifest: &RawManifest) -> Answer<()> {
        self.serve(Verb::PutManifest, at, target.to_string(), |state, behaviour| {
            let parsed = manifest.parse().map_err(|_| RegistryError::refused(400, "MANIFEST_INVALID"))?;
            let tag = match target {
                Target::Digest(digest) if *digest == manifest.digest() => None,
                Target::Digest(_) => return Err(RegistryError::refused(400, "DIGEST_INVALID")),
                Target::Tag(tag) if is_tag(tag) => Some(tag.as_str()),
                Target::Tag(_) => return Err(RegistryError::refused(400, "TAG_INVALID")),
            };
            let nothing = Stored::default();
            let stored = state.stored(at).unwrap_or(&nothing);
            if !behaviour.accepts_missing_blobs && !has_parts(stored, &parsed) {
                return Err(RegistryError::refused(400, "MANIFEST_BLOB_UNKNOWN"));
            }
            let would_move = tag.and_then(|tag| stored.tags.get(tag)).is_some_and(|old| *old != manifest.digest());
            if behaviour.has_immutable_tags && would_move {
                return Err(RegistryError::Immutable);
            }
            state.stored_mut(at).insert(manifest, parsed.subject, tag);
            Ok(())
        })
        .await
    }

    async fn delete_manifest(&self, at: &Location, digest: Digest) -> Answer<()> {
        self.serve(Verb::DeleteManifest, at, digest.to_string(), |state, _| {
            state.manifest(at, &digest.into())?;
            let stored = state.stored_mut(at);
            stored.manifests.remove(&digest);
            stored.tags.retain(|_, tagged| *tagged != digest);
            Ok(())
        })
        .await
    }

    async fn head_blob(&self, at: &Location, digest: Digest) -> Answer<()> {
        self.serve(Verb::HeadBlob, at, digest.to_string(), |state, _| state.blob(&at.repository, digest).map(drop))
            .await
    }

    async fn get_blob(&self, at: &Location, digest: Digest) -> Answer<BlobStream> {
        let blob = self.serve(Verb::GetBlob, at, digest.to_string(), |state, _| state.blob(&at.repository, digest));
        blob.await.map(blob_stream)
    }

    async fn put_blob(&self, at: &Location, digest: Digest, size: u64, content: BlobStream) -> Answer<()> {
        let mut parts: Vec<Bytes> = content.try_collect().await?;
        let bytes = if parts.len() == 1 { parts.swap_remove(0) } else { parts.concat().into() };
        let is_intact = bytes.len() as u64 == size && Digest::of(&bytes) == digest;
        self.serve(Verb::PutBlob, at, digest.to_string(), |state, _| {
            if !is_intact {
                return Err(RegistryError::refused(400, "DIGEST_INVALID"));
            }
            state.stored_mut(at).blobs.insert(digest, bytes);
            Ok(())
        })
        .await
    }

    async fn mount_blob(&self, at: &Location, digest: Digest, from: &Repository) -> Answer<bool> {
        self.serve(Verb::MountBlob, at, digest.to_string(), |state, _| {
            let blob = state.blob(from, digest).ok().filter(|_| from.host() == at.repository.host());
            Ok(blob.map(|blob| state.stored_mut(at).blobs.insert(digest, blob)).is_some())
        })
        .await
    }

    async fn tags(&self, at: &Location) -> Answer<Vec<String>> {
        // Backwards, so that a caller who relies on an order is noticed.
        self.serve(Verb::Tags, at, String::new(), |state, _| Ok(state.stored(at)?.tags.keys().rev().cloned().collect()))
            .await
    }

    async fn referrers(&self, at: &Location, digest: Digest) -> Answer<Vec<Descriptor>> {
        self.serve(Verb::Referrers, at, digest.to_string(), |state, behaviour| {
            if behaviour.lacks_referrers {
                return Err(RegistryError::Unsupported);
            }
            let Ok(stored) = state.stored(at) else { return Ok(Vec::new()) };
            let digests = stored.referrers.get(&digest).into_iter().flatten();
            digests.filter_map(|digest| stored.manifests.get(digest)).map(referrers::entry).collect()
        })
        .await
    }
}
