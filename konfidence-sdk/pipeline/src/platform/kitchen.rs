//! The Kitchen, and the Secret with its key (K111, K112).

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::{Notes, Plan, Seen, Step};
use konfidence_sdk_core::registry::{ExposeSecret, PublicKey, SigningKey};
use konfidence_sdk_core::store::{Query, StoreError};
use konfidence_types::pipeline::condition_type::{READY, SIGNING_KEY_READY};
use konfidence_types::pipeline::{
    self as types, Conditions, Kitchen, KitchenSpec, PipelineEvent, PlatformReason, Product,
};
use kube::core::ObjectMeta;

use super::{Action, Platform, create, report};
use crate::Ports;
use crate::access::Read;
use crate::attempt::STYLE;
use crate::keys::{self, KITCHEN, REREAD, SIGNING_SECRET};

pub(super) struct Loaded {
    namespace: String,
    kitchen: Seen<Kitchen>,
    key: Stored,
    trusted: Result<Vec<PublicKey>, String>,
}

/// What the Secret holds.
enum Stored {
    Key(PublicKey),
    Invalid(String),
    /// There is no Secret. The key is a new one, in case it may be stored.
    Missing(SigningKey),
}

/// Returns whether the key is ready and there is no Product to sign for. The Secret is then not read, so that an unused
/// domain sends no requests.
pub(super) async fn is_unused(ports: &Ports, read: &Read<'_>) -> Result<bool, StoreError> {
    let is_settled = read.get(&ports.kitchen()).await?.present().is_some_and(|kitchen| {
        let observed = kitchen.status.as_ref().and_then(|status| status.observed_generation);
        kitchen.is(SIGNING_KEY_READY) && observed == kitchen.metadata.generation
    });
    Ok(is_settled && read.list(&Query::<Product>::all()).await?.items.is_empty())
}

/// Reads both objects live, the Secret first: an old status could show a trusted key in place of a lost one.
pub(super) async fn load(ports: &Ports, read: &Read<'_>) -> Result<Loaded, StoreError> {
    let cryptography = &*ports.cryptography;
    let key = match read.live().get(&ports.signing_secret()).await?.found() {
        Some(secret) => SigningKey::from_secret(cryptography, secret)
            .map(|key| Stored::Key(key.public))
            .map_err(|it| it.to_string()),
        None => {
            cryptography.generate_key().map(Stored::Missing).map_err(|error| format!("no key was generated: {error}"))
        }
    };
    let kitchen = read.live().get(&ports.kitchen()).await?;
    let trusted = kitchen.found().map_or(Ok(Vec::new()), |kitchen| keys::trusted(cryptography, kitchen));
    Ok(Loaded {
        namespace: ports.settings.namespace.clone(),
        kitchen,
        key: key.unwrap_or_else(Stored::Invalid),
        trusted,
    })
}

pub(super) fn decide(loaded: &Loaded, now: Timestamp, plan: &mut Plan<Platform>) {
    plan.wake_at(after(now, REREAD));
    if loaded.kitchen.is_absent() {
        let mut kitchen = Kitchen::new(KITCHEN, KitchenSpec::default());
        kitchen.metadata.namespace = Some(loaded.namespace.clone());
        plan.push(create(Action::Keep, &kitchen));
    }
    let Some(kitchen) = loaded.kitchen.present() else { return };
    let mut signing = kitchen.status.as_ref().and_then(|status| status.signing.clone());
    let is_trusted =
        |published: &types::SigningKey| loaded.trusted.iter().flatten().any(|key| key.pem() == published.public_key);
    let (reason, message) = match (&loaded.key, &loaded.trusted) {
        (Stored::Missing(new), _) if signing.as_ref().is_none_or(is_trusted) => {
            return plan.push(store(loaded, kitchen, new, now));
        }
        (_, Err(why)) => (PlatformReason::TrustedKeyInvalid, why.clone()),
        (Stored::Missing(_), _) => (
            PlatformReason::KeyMissing,
            format!(
                "Secret {SIGNING_SECRET} is gone: restore it, or add status.signing.publicKey to signing.trustedKeys to \
                 get a new key; the Secret is read every minute"
            ),
        ),
        (Stored::Invalid(why), _) => (PlatformReason::KeyInvalid, why.clone()),
        (Stored::Key(key), _) => {
            signing = Some(types::SigningKey::new(key.id().to_string(), key.pem()));
            (PlatformReason::KeyReady, format!("the key of Secret {SIGNING_SECRET} signs"))
        }
    };
    let (mut notes, is_ready) = (Notes::of(STYLE, &**kitchen, now), reason == PlatformReason::KeyReady);
    notes.set(READY, is_ready, if is_ready { PlatformReason::Ready } else { PlatformReason::Failed }, &message);
    notes.set(SIGNING_KEY_READY, is_ready, reason, &message);
    notes.stall(SIGNING_KEY_READY, !is_ready);
    report(plan, &**kitchen, |it| {
        let status = it.status.get_or_insert_default();
        (status.conditions, status.observed_generation, status.signing) =
            (notes.conditions, it.metadata.generation, signing);
    });
}

/// Returns the step that stores a new key. The Secret has no owner, so that it outlives a deleted Kitchen.
fn store(loaded: &Loaded, kitchen: &Arc<Kitchen>, key: &SigningKey, now: Timestamp) -> Step<Platform> {
    let metadata = ObjectMeta {
        name: Some(SIGNING_SECRET.into()),
        namespace: Some(loaded.namespace.clone()),
        ..ObjectMeta::default()
    };
    let data = [("key.pem".to_owned(), ByteString(key.pem.expose_secret().into()))];
    let mut notes = Notes::new(STYLE, &**kitchen, &[], now);
    notes.normal(
        PipelineEvent::SigningKeyCreated,
        format!("generated the key {}: back up Secret {SIGNING_SECRET}", key.public.id()),
    );
    let step = create(Action::CreateKey, &Secret { metadata, data: Some(data.into()), ..Secret::default() });
    step.with_events(notes.events)
}
