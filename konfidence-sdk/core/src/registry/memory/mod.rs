//! Any number of registries in memory, for tests, the simulator and `konfidence dev` (A97).

mod faults;
mod serve;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use faults::Faults;
pub use faults::{Fault, Request, Verb};
use futures::future::BoxFuture;

use super::{Artifact, Credential, Descriptor, Digest, Manifest, RawManifest, RegistryError, Repository, media_type};

/// How one host behaves. By default it is open to all, has every part of the API and moves tags.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools)]
pub struct Behaviour {
    /// Logins that may read and write. If this or `readers` is not empty, every other request is `Unauthorized`.
    pub writers: Vec<Credential>,
    /// Logins that may only read.
    pub readers: Vec<Credential>,
    /// Number of tags in one page over HTTP. `None` gives all at once.
    pub page_size: Option<usize>,
    /// The referrers API is missing.
    pub lacks_referrers: bool,
    /// `HEAD` does not state the digest.
    pub lacks_digest_header: bool,
    /// A tag cannot be moved to another manifest.
    pub has_immutable_tags: bool,
    /// A manifest is accepted although its blobs are missing.
    pub accepts_missing_blobs: bool,
    /// Every request fails with this error.
    pub outage: Option<RegistryError>,
}

#[derive(Debug, Default)]
struct Stored {
    blobs: BTreeMap<Digest, Bytes>,
    manifests: BTreeMap<Digest, RawManifest>,
    tags: BTreeMap<String, Digest>,
    /// By subject.
    referrers: BTreeMap<Digest, BTreeSet<Digest>>,
}

impl Stored {
    fn insert(&mut self, manifest: &RawManifest, subject: Option<Descriptor>, tag: Option<&str>) {
        self.manifests.insert(manifest.digest(), manifest.clone());
        self.tags.extend(tag.map(|tag| (tag.to_owned(), manifest.digest())));
        if let Some(subject) = subject {
            self.referrers.entry(subject.digest).or_default().insert(manifest.digest());
        }
    }
}

#[derive(Debug, Default)]
struct State {
    repositories: BTreeMap<Repository, Stored>,
    hosts: BTreeMap<String, Behaviour>,
    faults: Faults,
    log: Vec<Request>,
}

type Gate = dyn Fn(&Request) -> BoxFuture<'static, Option<Fault>> + Send + Sync;

/// The port in memory, for every host at once. Clones share the content, the behaviour and the log.
///
/// A request completes without waiting, unless it is made through a [`gated`](Self::gated) handle.
#[derive(Clone, Default)]
pub struct MemoryRegistry {
    state: Arc<Mutex<State>>,
    gate: Option<Arc<Gate>>,
    is_direct: bool,
}

impl fmt::Debug for MemoryRegistry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryRegistry").finish_non_exhaustive()
    }
}

impl MemoryRegistry {
    /// Creates empty registries.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns a handle whose requests each wait for `gate`, and then fail with the fault that it gives.
    ///
    /// A simulator interleaves requests this way. A gate that never completes is a registry that hangs.
    #[must_use]
    pub fn gated(&self, gate: impl Fn(&Request) -> BoxFuture<'static, Option<Fault>> + Send + Sync + 'static) -> Self {
        Self { gate: Some(Arc::new(gate)), ..self.clone() }
    }

    /// Returns a handle whose requests need no login, never fail by a fault or an outage, and are not logged.
    #[must_use]
    pub fn direct(&self) -> Self {
        Self { state: Arc::clone(&self.state), gate: None, is_direct: true }
    }

    /// Changes the behaviour of `host[:port]`.
    pub fn configure(&self, host: &str, change: impl FnOnce(&mut Behaviour)) {
        change(self.state().hosts.entry(host.to_owned()).or_default());
    }

    /// Returns the behaviour of `host[:port]`.
    pub fn behaviour(&self, host: &str) -> Behaviour {
        self.state().hosts.get(host).cloned().unwrap_or_default()
    }

    /// Fails the next request of this kind, or of any kind. Several calls take effect in their order.
    pub fn fail_next(&self, verb: Option<Verb>, fault: Fault) {
        self.state().faults.scripted.push_back((verb, fault));
    }

    /// Fails one request in `one_in`, or none for 0. The faults depend only on `seed` and the order of requests.
    pub fn fail_at_random(&self, seed: u64, one_in: u64, faults: &[Fault]) {
        let all = &mut self.state().faults;
        (all.seed, all.one_in, all.choices) = (seed, one_in, faults.to_vec());
    }

    /// Returns the requests since the last call, including those that failed.
    pub fn take_requests(&self) -> Vec<Request> {
        std::mem::take(&mut self.state().log)
    }

    /// Stores an artifact without a request or any check, and returns its digest.
    pub fn insert(&self, repository: &Repository, tag: Option<&str>, artifact: &Artifact) -> Digest {
        let mut state = self.state();
        let stored = state.repositories.entry(repository.clone()).or_default();
        stored.blobs.extend(artifact.blobs.iter().map(|blob| (Digest::of(blob), blob.clone())));
        stored.insert(&artifact.manifest, artifact.manifest.parse().ok().and_then(|parsed| parsed.subject), tag);
        artifact.digest()
    }

    /// Stores a small image whose only layer is `content`, and returns its digest.
    pub fn insert_image(&self, repository: &Repository, tag: &str, content: &str) -> Digest {
        let (config, layer) = (Bytes::from_static(br#"{"os":"linux"}"#), Bytes::from(content.to_owned()));
        let layers = vec![Descriptor::of(media_type::LAYER, &layer)];
        let manifest = Manifest::new(None, Descriptor::of(media_type::IMAGE_CONFIG, &config), layers);
        self.insert(repository, Some(tag), &Artifact::new(&manifest, vec![config, layer]))
    }

    /// Replaces the content of a blob without changing its digest, or removes the blob.
    pub fn corrupt_blob(&self, repository: &Repository, digest: Digest, content: Option<Bytes>) {
        if let Some(stored) = self.state().repositories.get_mut(repository) {
            stored.blobs.remove(&digest);
            stored.blobs.extend(content.map(|content| (digest, content)));
        }
    }

    /// Removes a tag and keeps its manifest.
    pub fn remove_tag(&self, repository: &Repository, tag: &str) {
        if let Some(stored) = self.state().repositories.get_mut(repository) {
            stored.tags.remove(tag);
        }
    }

    /// Returns the tags of a repository with their digests, without a request.
    pub fn tagged(&self, repository: &Repository) -> BTreeMap<String, Digest> {
        self.state().repositories.get(repository).map(|stored| stored.tags.clone()).unwrap_or_default()
    }

    /// Returns the repositories of all hosts.
    pub fn repositories(&self) -> Vec<Repository> {
        self.state().repositories.keys().cloned().collect()
    }

    /// Returns whether a manifest is there with all its blobs, or an index with all its manifests.
    pub fn is_complete(&self, repository: &Repository, digest: Digest) -> bool {
        let state = self.state();
        state.repositories.get(repository).is_some_and(|stored| {
            let manifest = stored.manifests.get(&digest).and_then(|raw| raw.parse().ok());
            manifest.is_some_and(|manifest| serve::has_parts(stored, &manifest))
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
