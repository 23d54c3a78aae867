//! Copying a component with its local blobs and its references to another path or host (A29).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt};
use serde_json::Value;

use super::{ComponentDescriptor, NotDigestible, read, text};
use crate::registry::{
    Action, Descriptor, Digest, Failure, Location, Logins, RawManifest, Reference, Registry, RegistryError,
    RegistryExt, Repository, verified,
};
use crate::text::OneLine;

/// Maximum number of components that one component may reference, directly or not.
const MAX_COMPONENTS: usize = 1024;
/// Maximum size of the manifests and reference lists that one copy holds in memory.
const MAX_PLAN_BYTES: usize = 32 << 20;
/// Number of blobs that are transferred at a time.
const TRANSFERS: usize = 3;

/// Why a component was not copied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CopyError {
    /// A version has another digest than the target or its parent has for it.
    #[error("{}:{} exists in {repository} with another digest", OneLine(component), OneLine(version))]
    Conflict {
        /// Name of the component.
        component: String,
        /// Its version.
        version: String,
        /// Where the other digest was found.
        repository: Repository,
    },
    /// A component has a part without a digest.
    #[error(transparent)]
    NotDigestible(#[from] NotDigestible),
    /// A request failed.
    #[error(transparent)]
    Registry(#[from] Failure),
}

/// The bytes that copies have found and finished so far. Clones share the counters.
#[derive(Clone, Debug, Default)]
pub struct Progress(Arc<[AtomicU64; 2]>);

impl Progress {
    /// Returns the bytes of blobs that are in the target.
    pub fn done(&self) -> u64 {
        self.0[0].load(Ordering::Relaxed)
    }

    /// Returns the bytes of all blobs that are known to be needed.
    pub fn total(&self) -> u64 {
        self.0[1].load(Ordering::Relaxed)
    }

    fn advance(&self, bytes: u64) {
        self.0[0].fetch_add(bytes, Ordering::Relaxed);
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} MB", self.done().div_ceil(1_000_000), self.total().div_ceil(1_000_000))
    }
}

/// One component version that the target lacks.
struct Transfer {
    from: Location,
    to: Location,
    tag: String,
    /// The tagged manifest first, and each index before its entries.
    manifests: Vec<RawManifest>,
    blobs: Vec<Descriptor>,
}

/// Copies the component `source` and all that it references to the host and path of `target`, byte for byte.
///
/// `digest` is the OCM digest that the component must have. Every conflict is found before anything is written, and
/// what the target already has is skipped. Nothing is requested if both have the same host and path.
pub async fn copy(
    registry: &dyn Registry,
    logins: &dyn Logins,
    source: &Reference,
    digest: Digest,
    target: &Reference,
    progress: &Progress,
) -> Result<(), CopyError> {
    if (source.host(), source.path()) == (target.host(), target.path()) {
        return Ok(());
    }
    let transfers = plan(registry, logins, source, digest, target).await?;
    let blobs: Vec<_> = transfers.iter().flat_map(|it| it.blobs.iter().map(move |blob| (it, blob))).collect();
    let total = blobs.iter().fold(0, |total: u64, (_, blob)| total.saturating_add(blob.size));
    progress.0[1].fetch_add(total, Ordering::Relaxed);
    let next = AtomicUsize::new(0);
    let worker = |_| async {
        while let Some((transfer, blob)) = blobs.get(next.fetch_add(1, Ordering::Relaxed)) {
            copy_blob(registry, transfer, blob, progress).await?;
        }
        Ok::<_, Failure>(())
    };
    try_join_all((0..TRANSFERS).map(worker)).await?;
    for Transfer { to, tag, manifests, .. } in transfers.iter().rev() {
        for (index, manifest) in manifests.iter().enumerate().rev() {
            registry.push_manifest(to, manifest, (index == 0).then_some(tag.as_str())).await?;
        }
    }
    Ok(())
}

async fn plan(
    registry: &dyn Registry,
    logins: &dyn Logins,
    source: &Reference,
    digest: Digest,
    target: &Reference,
) -> Result<Vec<Transfer>, CopyError> {
    let (mut transfers, mut seen, mut room) = (Vec::new(), BTreeSet::new(), MAX_PLAN_BYTES);
    // Each reference comes with the digest that its parent states.
    let mut queue = VecDeque::from([(source.clone(), None::<Value>)]);
    while let Some((reference, stated)) = queue.pop_front() {
        let mut from = logins.location(&reference).for_push();
        from.access.is_pull_only = true;
        let stored = read(registry, &from, &reference).await?;
        let (descriptor, manifest) = (&stored.descriptor, stored.manifest.digest());
        let invalid = |why: &dyn fmt::Display| RegistryError::invalid(why).during(Action::Pull, &from, manifest);
        let own = descriptor.digest()?;
        match stated.map_or(Some(own == digest), |stated| descriptor.has_digest(&stated)) {
            Some(true) => {}
            Some(false) => return Err(conflict(descriptor, &from)),
            None => return Err(invalid(&"its parent states a digest by unknown algorithms").into()),
        }
        let beside = |base: &Reference, name: &str, version: &str| {
            base.sibling(name).and_then(|it| it.with_version(version)).map_err(|error| invalid(&error))
        };
        for child in descriptor.list("componentReferences") {
            let reference = beside(source, text(&child["componentName"]), text(&child["version"]))?;
            let stated = child["digest"].to_string();
            room = room.saturating_sub(stated.len());
            if seen.insert((reference.clone(), Digest::of(stated))) {
                queue.push_back((reference, Some(child["digest"].clone())));
            }
            if seen.len() > MAX_COMPONENTS || room == 0 {
                return Err(invalid(&"it references more than 1024 components").into());
            }
        }
        let copied = beside(target, descriptor.name(), descriptor.version())?;
        let (to, tag) = (logins.location(&copied).for_push(), copied.tag_of(descriptor.version()));
        match registry.find(&to, &tag).await? {
            Some(existing) if existing == manifest => {}
            Some(existing) => {
                if read(registry, &to, &copied.with_digest(existing)).await?.descriptor.digest() != Ok(own) {
                    return Err(conflict(descriptor, &to));
                }
            }
            None => {
                let (manifests, blobs) = parts(registry, &from, stored.manifest.clone(), &mut room).await?;
                transfers.push(Transfer { from, to, tag, manifests, blobs });
            }
        }
    }
    Ok(transfers)
}

fn conflict(descriptor: &ComponentDescriptor, at: &Location) -> CopyError {
    let (component, version) = (descriptor.name().to_owned(), descriptor.version().to_owned());
    CopyError::Conflict { component, version, repository: at.repository.clone() }
}

/// Returns the manifests below `top`, and their blobs.
async fn parts(
    registry: &dyn Registry,
    at: &Location,
    top: RawManifest,
    room: &mut usize,
) -> Result<(Vec<RawManifest>, Vec<Descriptor>), Failure> {
    let digest = top.digest();
    let failed = |error: RegistryError| error.during(Action::Pull, at, digest);
    let (mut manifests, mut blobs, mut index) = (vec![top], BTreeMap::new(), 0);
    while let Some(raw) = manifests.get(index) {
        let manifest = raw.parse().map_err(failed)?;
        if manifest.has_sha512 {
            return Err(failed(RegistryError::invalid(
                "has a blob with a SHA-512 digest, which cannot be copied; push it with SHA-256",
            )));
        }
        blobs.extend(manifest.blobs().map(|blob| (blob.digest, Descriptor::new("", blob.digest, blob.size))));
        for entry in &manifest.manifests {
            let (raw, _) = registry.read_manifest(at, &entry.digest.into()).await?;
            // The minimum bounds the number of requests too.
            *room = room.saturating_sub(raw.bytes().len().max(4096));
            manifests.push(raw);
            if *room == 0 {
                break;
            }
        }
        *room = room.saturating_sub(if index == 0 { manifests[0].bytes().len() } else { 0 });
        if *room == 0 {
            return Err(failed(RegistryError::invalid("the manifests to copy are larger than 32 MiB")));
        }
        index += 1;
    }
    Ok((manifests, blobs.into_values().collect()))
}

async fn copy_blob(
    registry: &dyn Registry,
    Transfer { from, to, .. }: &Transfer,
    blob: &Descriptor,
    progress: &Progress,
) -> Result<(), Failure> {
    let pushing = |error: RegistryError| error.during(Action::PushBlob, to, blob.digest);
    let pulling = |error: RegistryError| error.during(Action::Pull, from, blob.digest);
    let mut is_there = match registry.head_blob(to, blob.digest).await {
        Err(RegistryError::NotFound) => false,
        result => result.map(|()| true).map_err(pushing)?,
    };
    if !is_there && from.repository.host() == to.repository.host() {
        is_there = match registry.mount_blob(to, blob.digest, &from.repository).await {
            // The target's login may lack the right to read the source.
            Err(error) if !error.is_transient() => false,
            result => result.map_err(pushing)?,
        };
    }
    if is_there {
        progress.advance(blob.size);
        return Ok(());
    }
    let (source_error, progress) = (Arc::new(OnceLock::new()), progress.clone());
    let noted = Arc::clone(&source_error);
    let content = verified(registry.get_blob(from, blob.digest).await.map_err(pulling)?, blob)
        .inspect_ok(move |part| progress.advance(part.len() as u64))
        .inspect_err(move |error| drop(noted.set(error.clone())));
    let result = registry.put_blob(to, blob.digest, blob.size, content.boxed()).await;
    result.map_err(|error| source_error.get().cloned().map_or_else(|| pushing(error), pulling))
}
