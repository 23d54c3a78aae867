//! The requests that answer a question (A6, A8, A65, A104).

use std::fmt::Display;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::private::selector;
use konfidence_sdk_core::registry::cosign::{self, VerifyError};
use konfidence_sdk_core::registry::vector::{self, Component};
use konfidence_sdk_core::registry::{Digest, Failure, Location, Reference, RegistryError, RegistryExt, ocm};
use konfidence_sdk_core::release::vector_version::Version;
use konfidence_types::VectorTemplateReason as Reason;

use super::question::{Answer, Held, Inner, Question, Subject};
use crate::fault::Fault;
use crate::keys::Policy;
use crate::{Ports, push};

/// Maximum length of a version that is taken from an annotation, that of a tag.
const MAX_VERSION: usize = 128;

/// Asks the registry. What `before` holds is not read again while its tag has the same digest (C1).
pub(super) async fn answer(
    ports: &Ports,
    question: &Question,
    before: Option<Answer>,
    now: Timestamp,
) -> Result<Answer, Fault> {
    let (registry, Inner { reference, at, subject }) = (&*ports.registry, &*question.inner);
    match subject {
        Subject::Component => {
            let (tag, account) = match selector(reference) {
                Some(selector) => {
                    let tags = registry.list_tags(at).await?;
                    let choice = selector.choose(&tags, |tag| reference.version_of(tag));
                    let account = format!("{reference}: {choice}");
                    let tag = choice.tag().ok_or_else(|| Fault::new(Reason::TagNotFound, &account))?;
                    (Some(tag.to_owned()), Some(account.into()))
                }
                None => (reference.tag(), None),
            };
            let digest = resolve(ports, at, reference, tag.as_deref()).await?;
            let component = match before {
                Some(Answer::Component(it, under, _)) if under == tag && it.manifest.unwrap_or(it.digest) == digest => {
                    it
                }
                _ => Arc::new(component(ports, at, reference, tag.as_deref(), digest).await?),
            };
            Ok(Answer::Component(component, tag, account))
        }
        Subject::Vector => {
            let digest = resolve(ports, at, reference, reference.tag().as_deref()).await?;
            Ok(Answer::Vector(match before {
                Some(Answer::Vector(held)) if held.manifest.digest == digest => held,
                // Components that are read beside a vector get the vector's login, which is part of the question.
                _ => Arc::new(Held::from(vector::read(registry, &at.access, &reference.with_digest(digest)).await?)),
            }))
        }
        Subject::Newest => match registry.list_tags(at).await {
            // Some registries do not reveal whether a repository exists. If the login is wrong, the push reports that.
            Err(Failure {
                error:
                    RegistryError::NotFound
                    | RegistryError::Unauthorized
                    | RegistryError::Forbidden
                    | RegistryError::Explained { status: 403, .. },
                ..
            }) => Ok(Answer::Newest(None)),
            tags => Ok(Answer::Newest(tags?.iter().filter_map(|tag| Version::parse(tag)).max())),
        },
        Subject::Verified { name, policy } => {
            verify(ports, at, reference, (name, policy), now).await.map(|()| Answer::Yes)
        }
        Subject::Signed { manifest, created, key } => {
            let keys = std::slice::from_ref(&key.public);
            match cosign::verify(registry, at, &*ports.cryptography, keys, manifest.digest).await {
                Ok(()) => {}
                Err(VerifyError::Registry(failure)) => return Err(failure.into()),
                Err(_) => push::sign(ports, at, manifest, *created, key).await?,
            }
            Ok(Answer::Yes)
        }
    }
}

async fn resolve(ports: &Ports, at: &Location, reference: &Reference, tag: Option<&str>) -> Result<Digest, Fault> {
    match reference.digest() {
        Some(digest) => Ok(digest),
        None => Ok(ports.registry.resolve(at, tag.unwrap_or_default()).await?),
    }
}

/// Reads a component. A plain one has no name yet, since each template chooses its own.
async fn component(
    ports: &Ports,
    at: &Location,
    reference: &Reference,
    tag: Option<&str>,
    digest: Digest,
) -> Result<Component, Fault> {
    if reference.component().is_some() {
        let tagged = tag.and_then(|tag| reference.with_version(&reference.version_of(tag)).ok());
        let pinned = tagged.as_ref().unwrap_or(reference).with_digest(digest);
        let descriptor = ocm::read(&*ports.registry, at, &pinned).await?.descriptor;
        let own = descriptor.digest().map_err(|why| Fault::new(Reason::NotDigestible, why))?;
        // A vector that named such a version could not be read again.
        if let Err(why) = reference.with_version(descriptor.version()) {
            return Err(Fault::new(Reason::InvalidArtifact, format_args!("{pinned}: its version is invalid: {why}")));
        }
        return Ok(Component::ocm(descriptor.name(), descriptor.version(), own, digest));
    }
    let (raw, manifest) = ports.registry.read_manifest(at, &digest.into()).await?;
    let stated = manifest.annotations.get("org.opencontainers.image.version").map(String::as_str);
    let stated = stated.filter(|text| (1..=MAX_VERSION).contains(&text.len()) && !text.contains(char::is_control));
    let version = match tag {
        Some(tag) if is_version(tag) => reference.version_of(tag),
        _ => stated.or(tag).map_or_else(|| digest.to_string(), str::to_owned),
    };
    Ok(Component::plain("", &version, at.repository.clone(), &raw, &manifest))
}

/// Returns whether a tag is an optional `v`, one to three numbers, and an optional suffix (A6).
fn is_version(tag: &str) -> bool {
    let numbers = tag.strip_prefix('v').unwrap_or(tag).split(['-', '_']).next().unwrap_or_default();
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    numbers.split('.').count() <= 3 && numbers.split('.').all(is_number)
}

async fn verify(
    ports: &Ports,
    at: &Location,
    pinned: &Reference,
    (name, policy): (&str, &Policy),
    now: Timestamp,
) -> Result<(), Fault> {
    let (registry, cryptography) = (&*ports.registry, &*ports.cryptography);
    let failed = |why: &dyn Display| Fault::new(Reason::VerificationFailed, format_args!("{name}: {why}"));
    if let Some((first, _)) = policy.signatures.first() {
        if pinned.component().is_none() {
            return Err(failed(&format_args!("signature {:?} is no OCM component", first.name)));
        }
        // Descriptors can be large, so none is kept between checks (C4).
        let descriptor = ocm::read(registry, at, pinned).await?.descriptor;
        for (wanted, key) in &policy.signatures {
            descriptor.verify(cryptography, wanted, key, now).map_err(|why| failed(&why))?;
        }
    }
    let Some(digest) = pinned.digest().filter(|_| !policy.cosign.is_empty()) else { return Ok(()) };
    cosign::verify(registry, at, cryptography, &policy.cosign, digest).await.map_err(|error| match error {
        VerifyError::Registry(failure) => failure.into(),
        why => failed(&format_args!("signature \"cosign\" {why}")),
    })
}
