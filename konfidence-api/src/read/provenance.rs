//! The signatures that a registry has for a vector. Nothing is verified.

use konfidence_sdk_core::registry::{Failure, Logins, Reference, Registry, RegistryExt, cosign, referrers, vector};

/// Names the signatures that are stored with a vector.
pub(super) async fn signatures(
    registry: &dyn Registry,
    logins: &dyn Logins,
    reference: &Reference,
) -> Result<Vec<String>, Failure> {
    let (stored, at) = (vector::read(registry, logins, reference).await?, logins.location(reference));
    let mut found: Vec<_> = stored
        .descriptor
        .iter()
        .flat_map(konfidence_sdk_core::registry::ocm::ComponentDescriptor::signature_names)
        .map(|name| format!("OCM signature {name}"))
        .collect();
    let attached = referrers::list(registry, &at, stored.manifest.digest).await?;
    found.extend(
        attached
            .iter()
            .filter(|it| it.artifact_type.as_deref() == Some(cosign::BUNDLE))
            .map(|it| format!("Sigstore bundle {}", it.digest)),
    );
    let older = registry.find(&at, &format!("{}.sig", referrers::fallback_tag(stored.manifest.digest))).await?;
    found.extend(older.map(|digest| format!("Cosign signature {digest}")));
    Ok(found)
}
