//! The keys of the Kitchen, which sign and verify (K111).

use std::sync::{Arc, PoisonError};

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::kernel::Seen;
use konfidence_sdk_core::registry::{Cryptography, Digest, PublicKey, SigningKey};
use konfidence_sdk_core::store::{Key, StoreError, Version};
use konfidence_types::pipeline::condition_type::SIGNING_KEY_READY;
use konfidence_types::pipeline::{Conditions, Kitchen};

use super::Ports;
use super::access::Read;

/// Name of the Kitchen in the pipeline namespace.
pub const KITCHEN: &str = "default";
/// Name of the Secret with the Kitchen key, in the pipeline namespace.
pub const SIGNING_SECRET: &str = "kokumi-signing-key";
/// Time after which the Secret is read again.
pub(super) const REREAD: SignedDuration = SignedDuration::from_mins(1);

/// The usable keys of the Kitchen.
#[derive(Debug)]
pub(crate) struct Keys {
    pub(crate) signer: SigningKey,
    /// The signer's public key, then the trusted keys.
    pub(crate) verifiers: Vec<PublicKey>,
    /// Changes whenever `verifiers` do.
    pub(crate) id: String,
}

/// The keys of one version of the Kitchen.
#[derive(Clone, Debug)]
pub(super) struct Loaded {
    keys: Arc<Keys>,
    kitchen: Version,
    at: Timestamp,
}

/// Returns the trusted keys of `kitchen`. The error names the first that is unusable.
pub(super) fn trusted(cryptography: &dyn Cryptography, kitchen: &Kitchen) -> Result<Vec<PublicKey>, String> {
    let mut keys = Vec::new();
    for key in kitchen.spec.signing.iter().flat_map(|signing| &signing.trusted_keys) {
        let unusable =
            |why: &dyn std::fmt::Display| format!("the trusted key {} {why}: correct or remove it", key.name);
        let parsed = cryptography.public_keys(key.public_key.as_bytes()).map_err(|error| unusable(&error))?;
        if parsed.is_empty() {
            return Err(unusable(&"holds no public key in PEM"));
        }
        keys.extend(parsed);
    }
    Ok(keys)
}

impl Ports {
    pub(super) fn kitchen(&self) -> Key<Kitchen> {
        Key::new(&*self.settings.namespace, KITCHEN)
    }

    pub(super) fn signing_secret(&self) -> Key<Secret> {
        Key::new(&*self.settings.namespace, SIGNING_SECRET)
    }

    /// Returns the keys, or the message of `SigningKeyNotReady`.
    ///
    /// A key signs only once the Kitchen's status has published it. Otherwise it could be lost and replaced without
    /// anyone noticing, and its records would never verify (K112).
    pub(crate) async fn keys(&self, read: &Read<'_>, now: Timestamp) -> Result<Result<Arc<Keys>, String>, StoreError> {
        let not_ready = |why: &str| Ok(Err(format!("the keys of Kitchen {} are not ready: {why}", self.kitchen())));
        let kitchen = match read.get(&self.kitchen()).await? {
            Seen::Found(kitchen) => kitchen,
            Seen::Unreadable(unreadable) => return not_ready(&unreadable.message),
            _ => return not_ready("it does not exist yet"),
        };
        if !kitchen.is(SIGNING_KEY_READY) {
            return not_ready(kitchen.condition(SIGNING_KEY_READY).map_or("it has no status yet", |it| &it.message));
        }
        let (version, loaded) = (Version::of(&*kitchen), || self.loaded.lock().unwrap_or_else(PoisonError::into_inner));
        let is_current = |it: &Loaded| it.kitchen == version && now.duration_since(it.at).abs() < REREAD;
        if let Some(current) = loaded().clone().filter(is_current) {
            return Ok(Ok(current.keys));
        }
        let secret = read.live().get(&self.signing_secret()).await?;
        let signer = secret.found().and_then(|secret| SigningKey::from_secret(&*self.cryptography, secret).ok());
        let published = kitchen.status.as_ref().and_then(|status| status.signing.as_ref()).map(|it| &it.public_key);
        let Some(signer) = signer.filter(|signer| published == Some(&signer.public.pem())) else {
            return not_ready(&format!("Secret {SIGNING_SECRET} has changed, and the Kitchen follows within a minute"));
        };
        let verifiers = match trusted(&*self.cryptography, &kitchen) {
            Ok(trusted) => [vec![signer.public.clone()], trusted].concat(),
            Err(why) => return not_ready(&why),
        };
        let id = Digest::of(verifiers.iter().map(PublicKey::pem).collect::<String>()).to_string();
        let keys = Arc::new(Keys { signer, verifiers, id });
        *loaded() = Some(Loaded { keys: keys.clone(), kitchen: version, at: now });
        Ok(Ok(keys))
    }
}
