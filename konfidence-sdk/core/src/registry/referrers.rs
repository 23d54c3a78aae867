//! Manifests that refer to another one, with the referrers API or with the index under a tag (A74).

use super::{
    Action, Descriptor, Digest, Failure, Location, Manifest, Outage, RawManifest, Registry, RegistryError, RegistryExt,
    Target,
};

/// Number of times that the index is written before another writer is taken to keep overwriting it.
const ATTEMPTS: usize = 4;

/// Returns the tag of the index that lists the referrers of `subject` where the API is missing.
pub fn fallback_tag(subject: Digest) -> String {
    format!("sha256-{}", subject.hex())
}

/// Returns the entry by which a list of referrers names `manifest`.
pub fn entry(manifest: &RawManifest) -> Result<Descriptor, RegistryError> {
    let parsed = manifest.parse()?;
    let artifact_type = parsed.artifact_type.or(parsed.config.map(|config| config.media_type));
    Ok(Descriptor { artifact_type, annotations: parsed.annotations, ..manifest.descriptor() })
}

/// Returns the referrers of a manifest. An entry whose type is the empty config's may be of any type.
pub async fn list(registry: &dyn Registry, at: &Location, subject: Digest) -> Result<Vec<Descriptor>, Failure> {
    match by_api(registry, at, subject).await? {
        Some(entries) => Ok(entries),
        None => Ok(by_tag(registry, at, subject).await?.unwrap_or_default()),
    }
}

/// Makes sure that stored manifests are listed as referrers of `subject`.
///
/// Without the API, the index is read, merged, put and read again, since a registry has no conditional write. Nothing
/// is written if all are listed.
pub async fn ensure_listed(
    registry: &dyn Registry,
    at: &Location,
    subject: Digest,
    entries: &[Descriptor],
) -> Result<(), Failure> {
    if by_api(registry, at, subject).await?.is_some() {
        return Ok(());
    }
    let tag = fallback_tag(subject);
    for attempt in 0..=ATTEMPTS {
        let occupied =
            || RegistryError::invalid("the tag of the referrers holds no index").during(Action::Pull, at, &tag);
        let mut listed = by_tag(registry, at, subject).await?.ok_or_else(occupied)?;
        let before = listed.len();
        for entry in entries {
            if !listed.iter().any(|other| other.digest == entry.digest) {
                listed.push(entry.clone());
            }
        }
        if listed.len() == before {
            return Ok(());
        }
        if attempt < ATTEMPTS {
            registry.push_manifest(at, &Manifest::index(listed).encode(), Some(&tag)).await?;
        }
    }
    Err(RegistryError::unavailable(Outage::Timeout).during(Action::PushTag, at, tag))
}

async fn by_api(registry: &dyn Registry, at: &Location, subject: Digest) -> Result<Option<Vec<Descriptor>>, Failure> {
    match registry.referrers(at, subject).await {
        Ok(entries) => Ok(Some(entries)),
        Err(RegistryError::Unsupported | RegistryError::NotFound) => Ok(None),
        Err(error) => Err(error.during(Action::Pull, at, subject)),
    }
}

/// Returns `None` if the tag holds something else than an index.
async fn by_tag(registry: &dyn Registry, at: &Location, subject: Digest) -> Result<Option<Vec<Descriptor>>, Failure> {
    match registry.read_manifest(at, &Target::Tag(fallback_tag(subject))).await {
        Ok((_, index)) => Ok(index.is_index().then_some(index.manifests)),
        Err(failure) if failure.is_not_found() => Ok(Some(Vec::new())),
        Err(failure) => Err(failure),
    }
}
