//! The push of a reserved vector, as a job that can stop and be repeated at any request (A26, A28 to A30).

use std::sync::Arc;

use futures::future::try_join_all;
use jiff::Timestamp;
use konfidence_sdk_core::kernel::retried::Interrupted;
use konfidence_sdk_core::registry::cosign::{self, Statement};
use konfidence_sdk_core::registry::ocm::{self, CopyError, Progress};
use konfidence_sdk_core::registry::vector::{self, Content, Format, Vector};
use konfidence_sdk_core::registry::{
    Descriptor, Digest, Location, Logins, Reference, RegistryError, RegistryExt, SigningKey,
};
use konfidence_sdk_core::release::vector_version::Version;
use konfidence_types::VectorTemplateReason as Reason;

use super::checks::Held;
use super::fault::{Failing, Fault};
use super::keys::Keys;
use super::record::Reservation;
use super::{Ports, Template, TemplateKey};

/// Number of components that are copied at a time.
const COPIES: usize = 4;

/// The vector that a template should have, apart from its version.
#[derive(Debug)]
pub(super) struct Desired {
    pub(super) target: Reference,
    pub(super) content: Content,
    /// The digest of `content` (A17).
    pub(super) digest: Digest,
    pub(super) sign: String,
    /// Where each component is copied from, if it is an OCM component.
    pub(super) sources: Vec<Reference>,
    pub(super) keys: Arc<Keys>,
}

impl Desired {
    pub(super) fn is(&self, reserved: &Reservation) -> bool {
        reserved.content == self.digest && reserved.sign == self.sign && reserved.is_for(&self.target)
    }

    /// Returns whether the OCM signatures of `held` have the wanted names (A20).
    pub(super) fn is_signed_as(&self, held: &Held) -> bool {
        held.signatures.iter().eq(self.keys.signers.iter().map(|(wanted, _)| &wanted.name))
    }

    pub(super) fn reference(&self, version: Version) -> Result<Reference, Fault> {
        self.target.with_version(&version.to_string()).map_err(|why| Fault::new(Reason::InvalidReference, why))
    }
}

/// All that one attempt to push needs.
#[derive(Debug)]
pub(super) struct Order {
    pub(super) key: TemplateKey,
    /// The template that it was decided on.
    pub(super) template: Arc<Template>,
    pub(super) reservation: Reservation,
    pub(super) vector: Reference,
    pub(super) desired: Desired,
    /// The earlier attempts.
    pub(super) failing: Option<Failing>,
    pub(super) started: Timestamp,
}

impl PartialEq for Order {
    fn eq(&self, other: &Self) -> bool {
        (&self.key, &self.reservation, self.started) == (&other.key, &other.reservation, other.started)
    }
}

/// The result of an attempt.
#[derive(Clone, Debug)]
pub(super) enum Pushed {
    /// The registry has confirmed the whole vector.
    Stored { held: Arc<Held>, was_there: bool },
    /// Something else has the tag.
    Collision,
}

impl Interrupted for Fault {
    fn interrupted() -> Self {
        Self::new(Reason::VectorCreationFailed, "the push stopped; see the controller's log")
    }
}

pub(super) async fn push(ports: Ports, order: Arc<Order>, progress: Progress) -> Result<Pushed, Fault> {
    let (ports, order, progress) = (&ports, &*order, &progress);
    let (registry, desired, keys) = (&*ports.registry, &order.desired, &order.desired.keys);
    let (tag, created) = (order.reservation.version.to_string(), order.reservation.version.time());
    let at = keys.keyring.location(&order.vector).for_push();
    let vector = Vector::new(&desired.target, &tag, desired.content.clone());
    let artifact = vector.encode_signed(created, &*ports.cryptography, &keys.signers).map_err(|error| {
        Fault::new(Reason::SigningFailed, format_args!("signature {:?}: {}", error.name, error.why))
    })?;
    copy(ports, desired, progress).await?;
    registry.push_blobs(&at, &artifact).await?;

    let existing = registry.find(&at, &tag).await?;
    let held = if let Some(other) = existing.filter(|digest| *digest != artifact.digest()) {
        let Some(held) = acceptable(ports, order, other).await? else { return Ok(Pushed::Collision) };
        held
    } else {
        if existing.is_none() {
            match registry.push_manifest(&at, &artifact.manifest, Some(&tag)).await {
                Err(failure) if failure.error == RegistryError::Immutable => return Ok(Pushed::Collision),
                result => result?,
            }
        }
        let signatures = keys.signers.iter().map(|(wanted, _)| wanted.name.clone()).collect();
        Held { content: vector.content, digest: desired.digest, manifest: artifact.manifest.descriptor(), signatures }
    };
    if let Some(key) = &keys.cosign {
        sign(ports, &at, &held.manifest, created, key).await?;
    }
    // A writer that shares no record with this one may have put its manifest between the two requests above.
    match registry.resolve(&at, &tag).await {
        Ok(digest) if digest == held.manifest.digest => {
            Ok(Pushed::Stored { held: Arc::new(held), was_there: existing.is_some() })
        }
        Ok(_) => Ok(Pushed::Collision),
        Err(failure) => Err(failure.into()),
    }
}

async fn copy(ports: &Ports, desired: &Desired, progress: &Progress) -> Result<(), Fault> {
    if desired.content.format != Format::Ocm {
        return Ok(());
    }
    let (registry, keyring) = (&*ports.registry, &desired.keys.keyring);
    for (components, sources) in desired.content.components.chunks(COPIES).zip(desired.sources.chunks(COPIES)) {
        let mut copies = Vec::new();
        for (component, source) in components.iter().zip(sources) {
            copies.push(ocm::copy(registry, keyring, source, component.digest, &desired.target, progress));
        }
        try_join_all(copies).await.map_err(|error| match error {
            CopyError::Registry(failure) => failure.into(),
            CopyError::NotDigestible(why) => Fault::new(Reason::NotDigestible, why),
            conflict => Fault::new(Reason::ArtifactConflict, conflict),
        })?;
    }
    Ok(())
}

/// Returns the vector with the manifest `digest` if it can stand for the reserved one.
async fn acceptable(ports: &Ports, order: &Order, digest: Digest) -> Result<Option<Held>, Fault> {
    let keys = &order.desired.keys;
    let stored = match vector::read(&*ports.registry, &keys.keyring, &order.vector.with_digest(digest)).await {
        Ok(stored) => stored,
        Err(failure) => return Some(Fault::from(failure)).filter(|it| !it.is_no_vector()).map_or(Ok(None), Err),
    };
    let is_signed = keys.signers.iter().all(|(wanted, key)| {
        stored
            .descriptor
            .as_ref()
            .is_some_and(|descriptor| descriptor.is_signed_with(&*ports.cryptography, wanted, key))
    });
    ablate!(AcceptsAnyVector => return Ok(Some(Held::from(stored))));
    Ok(Some(Held::from(stored)).filter(|held| is_signed && held.digest == order.desired.digest))
}

/// Adds a cosign signature to a vector, unless it has exactly that one (A73).
pub(super) async fn sign(
    ports: &Ports,
    at: &Location,
    manifest: &Descriptor,
    created: Timestamp,
    key: &SigningKey,
) -> Result<(), Fault> {
    let bundle = Statement::signature(manifest.digest).sign(&*ports.cryptography, key, manifest, created);
    let bundle =
        bundle.map_err(|why| Fault::new(Reason::SigningFailed, format_args!("signature \"cosign\": {why}")))?;
    Ok(cosign::attach(&*ports.registry, at, &bundle, &[]).await?)
}
