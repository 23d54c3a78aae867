//! The credentials and keys that a template's Secrets hold (A57, A62, A72).

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::kernel::{Reader, Seen};
use konfidence_sdk_core::registry::{Cryptography, Digest, Keyring, PublicKey, RsaKey, SigningKey};
use konfidence_sdk_core::store::{Key, StoreError};
use konfidence_types::{Signature, SignaturePolicy, VectorTemplateReason as Reason, VectorTemplateSpec};
use serde_json::json;

use super::fault::Fault;
use super::{Assembly, AssemblyStore, TemplateKey};

#[derive(Debug)]
pub(super) struct Keys {
    pub(super) keyring: Keyring,
    pub(super) artifacts: Option<Arc<Policy>>,
    pub(super) vectors: Option<Arc<Policy>>,
    /// The OCM signatures that a vector gets, sorted by name.
    pub(super) signers: Vec<(Signature, RsaKey)>,
    pub(super) cosign: Option<SigningKey>,
}

/// The signatures that an artifact must have, with their public keys.
#[derive(Debug)]
pub(super) struct Policy {
    pub(super) signatures: Vec<(Signature, RsaKey)>,
    /// Empty if no cosign signature is required.
    pub(super) cosign: Vec<PublicKey>,
    /// Equal for equal requirements and keys (A65).
    pub(super) fingerprint: Digest,
}

/// Reads the Secrets that `spec` names. A Secret that cannot be used is a fault of the template, not an error.
pub(super) async fn read(
    read: &Reader<'_, dyn AssemblyStore>,
    domain: &Assembly,
    key: &TemplateKey,
    spec: &VectorTemplateSpec,
) -> Result<Result<Arc<Keys>, Fault>, StoreError> {
    let policies = [&spec.verify_artifacts, &spec.verify_vector, &spec.sign_vector];
    let mut secrets = BTreeMap::new();
    let names: Vec<_> = logins(spec).chain(policies.into_iter().flatten().filter_map(cosign_secret)).collect();
    for name in names {
        if secrets.contains_key(name) {
            continue;
        }
        let invalid = |why: &str| Ok(Err(Fault::new(Reason::SecretInvalid, format_args!("Secret {name:?}: {why}"))));
        // The name becomes a part of a request's path.
        if name.starts_with('.') || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte)) {
            return invalid("is no valid name");
        }
        match read.get(&Key::<Secret>::new(key.namespace(), name)).await {
            Ok(Seen::Found(secret)) => drop(secrets.insert(name, secret)),
            // The parser's message could quote the content.
            Ok(Seen::Unreadable(_)) => return invalid("does not parse"),
            Ok(_) => {
                return Ok(Err(Fault::new(Reason::SecretNotFound, format_args!("Secret {name:?} does not exist"))));
            }
            Err(StoreError::Forbidden { .. }) => return invalid("the controller lacks the permission to get it"),
            Err(error) => return Err(error),
        }
    }
    Ok(Keys::new(&*domain.ports.cryptography, domain.shared_login.keyring(key.namespace()), spec, &secrets)
        .map(Arc::new))
}

fn logins(spec: &VectorTemplateSpec) -> impl Iterator<Item = &str> {
    spec.credentials.iter().flat_map(|all| &all.ocm).flat_map(|ocm| &ocm.refs).map(|secret| secret.name.as_str())
}

fn cosign_secret(policy: &SignaturePolicy) -> Option<&str> {
    Some(&policy.cosign.as_ref()?.secret_ref.name)
}

impl Keys {
    fn new(
        cryptography: &dyn Cryptography,
        mut keyring: Keyring,
        spec: &VectorTemplateSpec,
        secrets: &BTreeMap<&str, Arc<Secret>>,
    ) -> Result<Self, Fault> {
        logins(spec).filter_map(|name| secrets.get(name)).try_for_each(|secret| keyring.add_secret(secret))?;
        let of_cosign = |policy: &SignaturePolicy| secrets.get(cosign_secret(policy)?).cloned();
        let with_keys = |policy: &SignaturePolicy| {
            let pair = |wanted: &Signature| (wanted.clone(), keyring.rsa_key(&wanted.name, wanted.algorithm));
            policy.signatures.iter().map(pair).collect::<Vec<_>>()
        };
        let required = |policy: &SignaturePolicy| {
            let cosign = of_cosign(policy).map(|secret| PublicKey::from_secret(cryptography, &secret)).transpose()?;
            Ok::<_, Fault>(Arc::new(Policy::new(with_keys(policy), cosign.unwrap_or_default())))
        };
        let artifacts = spec.verify_artifacts.as_ref().map(required).transpose()?;
        let vectors = spec.verify_vector.as_ref().map(required).transpose()?;
        let mut signers = spec.sign_vector.as_ref().map(with_keys).unwrap_or_default();
        signers.sort_by(|(one, _), (other, _)| one.name.cmp(&other.name));
        let cosign = spec.sign_vector.as_ref().and_then(of_cosign);
        let cosign = cosign.map(|secret| SigningKey::from_secret(cryptography, &secret)).transpose()?;
        Ok(Self { keyring, artifacts, vectors, signers, cosign })
    }

    pub(super) fn signs(&self) -> bool {
        self.cosign.is_some() || !self.signers.is_empty()
    }
}

impl Policy {
    fn new(mut signatures: Vec<(Signature, RsaKey)>, cosign: Vec<PublicKey>) -> Self {
        // Templates share a verification by its fingerprint, so it must depend on nothing else.
        for (_, key) in &mut signatures {
            key.private_pem = None;
        }
        let rsa: Vec<_> = signatures.iter().map(|(wanted, key)| json!([wanted, key.public_pem])).collect();
        let fingerprint = Digest::of_json(&json!([rsa, cosign.iter().map(PublicKey::id).collect::<Vec<_>>()]));
        Self { signatures, cosign, fingerprint }
    }
}
