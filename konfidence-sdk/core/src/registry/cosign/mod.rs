//! Signatures and attestations as cosign stores them: Sigstore bundles that are referrers of a manifest (A73, A74).
//!
//! [`Statement::sign`] gives the bytes without any request, so their digest is known before they are stored.

mod bundle;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
pub use bundle::{BUNDLE, Expected, PREDICATE_TYPE, SIGNATURE, Statement};
use serde_json::Value;

use super::{
    Action, Artifact, Cryptography, Descriptor, Digest, Failure, Location, PublicKey, Registry, RegistryError,
    RegistryExt, Target, media_type, referrers,
};

/// Maximum number of bundles that are read for one manifest; the last ones of the list are taken.
const MAX_BUNDLES: usize = 256;
const NO_KNOWN_SIGNER: &str = "is not signed by a known key";
const NO_KNOWN_BUNDLE: &str = "has no bundle of a known key";
/// The values of [`VerifyError::Invalid`] that another key would avoid.
pub(crate) const UNKNOWN_KEY: [&str; 2] = [NO_KNOWN_SIGNER, NO_KNOWN_BUNDLE];
const SIMPLE_SIGNING: &str = "application/vnd.dev.cosign.simplesigning.v1+json";

/// A statement that verified.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Attestation {
    /// Digest of the bundle's manifest.
    pub digest: Digest,
    /// The statement.
    pub statement: Statement,
    /// The key that signed it.
    pub key: PublicKey,
}

/// Why there is no verified statement.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum VerifyError {
    /// The registry has no such bundle.
    #[error("not found")]
    Missing,
    /// There is one, and it does not count. The text continues a sentence about the signature.
    #[error("{0}")]
    Invalid(String),
    /// The registry could not be read.
    #[error(transparent)]
    Registry(Failure),
}

impl From<Failure> for VerifyError {
    fn from(failure: Failure) -> Self {
        match failure.error {
            RegistryError::NotFound => Self::Missing,
            RegistryError::Invalid { .. } => Self::Invalid(format!("is unreadable: {}", failure.error)),
            _ => Self::Registry(failure),
        }
    }
}

/// Stores a signed bundle beside its subject and lists it as a referrer. What is already done is skipped.
///
/// `restore` names other referrers of the subject. Those that exist are listed again if another writer lost them.
pub async fn attach(
    registry: &dyn Registry,
    at: &Location,
    bundle: &Artifact,
    restore: &[Digest],
) -> Result<(), Failure> {
    let (at, digest) = (&at.clone().for_push(), bundle.digest());
    let failed = |error: RegistryError| error.during(Action::PushManifest, at, digest);
    let subject = bundle.manifest.parse().map_err(failed)?.subject;
    let subject = subject.ok_or_else(|| failed(RegistryError::invalid("the manifest has no subject")))?.digest;
    match registry.head_manifest(at, &digest.into()).await {
        Err(RegistryError::NotFound) => registry.push(at, bundle, None).await?,
        result => drop(result.map_err(failed)?),
    }
    let mut entries = Vec::new();
    for other in restore.iter().filter(|other| **other != digest) {
        match registry.read_manifest(at, &Target::Digest(*other)).await {
            Ok((raw, parsed)) if parsed.subject.as_ref().is_some_and(|it| it.digest == subject) => {
                entries.push(referrers::entry(&raw).map_err(failed)?);
            }
            Err(failure) if !failure.is_not_found() => return Err(failure),
            _ => {}
        }
    }
    entries.push(referrers::entry(&bundle.manifest).map_err(failed)?);
    referrers::ensure_listed(registry, at, subject, &entries).await
}

/// Reads and verifies the bundle whose manifest has this digest. Other referrers are ignored.
pub async fn read(
    registry: &dyn Registry,
    at: &Location,
    digest: Digest,
    expected: &Expected<'_>,
) -> Result<Attestation, VerifyError> {
    let (_, manifest) = registry.read_manifest(at, &digest.into()).await?;
    let layer = manifest.layers.iter().find(|layer| layer.media_type == BUNDLE);
    let layer = layer.ok_or_else(|| VerifyError::Invalid("is no Sigstore bundle".to_owned()))?;
    let bundle = registry.read_blob(at, layer).await?;
    let (statement, key) = expected.open(&bundle).map_err(|why| VerifyError::Invalid(why.to_owned()))?;
    Ok(Attestation { digest, statement, key })
}

/// Returns the referrers of the subject that verify, and skips all others.
pub async fn list(
    registry: &dyn Registry,
    at: &Location,
    expected: &Expected<'_>,
) -> Result<Vec<Attestation>, Failure> {
    let mut found = Vec::new();
    for entry in candidates(registry, at, expected).await? {
        match read(registry, at, entry.digest, expected).await {
            Ok(attestation) => found.push(attestation),
            Err(VerifyError::Registry(failure)) => return Err(failure),
            Err(_) => {}
        }
    }
    Ok(found)
}

/// Checks that one of `keys` has signed the manifest `subject`, with a bundle or in cosign's older form (A73).
pub async fn verify(
    registry: &dyn Registry,
    at: &Location,
    cryptography: &dyn Cryptography,
    keys: &[PublicKey],
    subject: Digest,
) -> Result<(), VerifyError> {
    let expected = Expected::new(cryptography, keys, subject, SIGNATURE);
    let Err(of_bundles) = verify_bundles(registry, at, &expected).await else { return Ok(()) };
    // Either form is enough, so a registry that fails on referrers does not hide the other.
    let Err(of_older_form) = verify_older_form(registry, at, &expected).await else { return Ok(()) };
    Err(match (of_bundles, of_older_form) {
        (failure @ VerifyError::Registry(_), _) | (_, failure @ VerifyError::Registry(_)) => failure,
        (error, VerifyError::Missing) => error,
        _ => of_no_known_key(),
    })
}

fn of_no_known_key() -> VerifyError {
    VerifyError::Invalid(NO_KNOWN_BUNDLE.to_owned())
}

async fn verify_bundles(registry: &dyn Registry, at: &Location, expected: &Expected<'_>) -> Result<(), VerifyError> {
    let entries = candidates(registry, at, expected).await?;
    for entry in entries.iter().rev() {
        match read(registry, at, entry.digest, expected).await {
            Err(VerifyError::Missing | VerifyError::Invalid(_)) => {}
            result => return result.map(drop),
        }
    }
    Err(if entries.is_empty() { VerifyError::Missing } else { of_no_known_key() })
}

/// Returns the referrers that may be the expected bundle, as far as the list shows it.
async fn candidates(
    registry: &dyn Registry,
    at: &Location,
    expected: &Expected<'_>,
) -> Result<Vec<Descriptor>, Failure> {
    let mut entries = referrers::list(registry, at, expected.subject).await?;
    entries.retain(|entry| {
        entry.artifact_type.as_deref().is_none_or(|kind| kind == BUNDLE || kind == media_type::EMPTY)
            && entry.annotations.get(PREDICATE_TYPE).is_none_or(|kind| kind == expected.predicate_type)
    });
    Ok(entries.split_off(entries.len().saturating_sub(MAX_BUNDLES)))
}

async fn verify_older_form(registry: &dyn Registry, at: &Location, expected: &Expected<'_>) -> Result<(), VerifyError> {
    let tag = format!("{}.sig", referrers::fallback_tag(expected.subject));
    let (_, manifest) = registry.read_manifest(at, &Target::Tag(tag)).await?;
    for layer in manifest.layers.iter().rev().filter(|layer| layer.media_type == SIMPLE_SIGNING).take(MAX_BUNDLES) {
        let signature = layer.annotations.get("dev.cosignproject.cosign/signature");
        let Some(signature) = signature.and_then(|text| STANDARD.decode(text).ok()) else { continue };
        let payload = match registry.read_blob(at, layer).await.map_err(VerifyError::from) {
            Err(VerifyError::Missing | VerifyError::Invalid(_)) => continue,
            result => result?,
        };
        let claim: Value = serde_json::from_slice(&payload).unwrap_or_default();
        let names_subject = claim["critical"]["image"]["docker-manifest-digest"] == *expected.subject.to_string();
        if names_subject && expected.signer(&payload, &signature).is_some() {
            return Ok(());
        }
    }
    Err(VerifyError::Invalid(String::new()))
}
