//! The Secrets in which the replicas share their sessions (W42).
//!
//! A session is one key of a Secret. Its value is encrypted with the session's id, which only the browser keeps, so whoever
//! reads the Secrets gets neither a session nor a token. The chart creates them, so the API needs no right on any other.

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::store::{Key, MemoryStore, ObjectStore, Patch, StoreError, Version};
use konfidence_sdk::{Timestamp, json};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::rand::{SystemRandom, generate};
use sha2::{Digest, Sha256};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

use super::{Record, random};
use crate::digest::digest;
use crate::problem::{Answer, Problem};

/// Number of Secrets. All sessions of a user are in the same one.
const SECRETS: u8 = 8;
/// Maximum size of the sessions in one Secret, which holds 1 MiB. A further sign-in ends the oldest.
const MAX_BYTES: usize = 900 << 10;
/// Maximum number of sessions of one user. A further sign-in ends the oldest.
const MAX_SESSIONS: usize = 20;
/// Time for which a Secret is not read again. A sign-out takes this long to reach the other replicas.
pub(super) const FRESH: Duration = Duration::from_secs(2);
/// Minimum time between two reads for sessions that are not there. Anyone can cause one, without being authenticated.
const PACE: Duration = Duration::from_millis(100);
/// Number of attempts of a write that other replicas get ahead of.
const ATTEMPTS: usize = 10;

/// Sealed records by `END.USER.ID`: the end in milliseconds, and digests. So the oldest comes first.
type Entries = BTreeMap<String, ByteString>;
/// A Secret, with the time at which its read began.
type Cached = Option<(Instant, Arc<Secret>)>;

pub(crate) struct Vault {
    store: Arc<dyn ObjectStore<Secret>>,
    secrets: Vec<(Key<Secret>, Mutex<Cached>)>,
}

impl Vault {
    /// Uses the Secrets `NAME-0` to `NAME-7`.
    pub(crate) fn new(store: Arc<dyn ObjectStore<Secret>>, namespace: &str, name: &str) -> Self {
        let secrets = (0..SECRETS).map(|number| (Key::new(namespace, format!("{name}-{number}")), Mutex::default()));
        Self { store, secrets: secrets.collect() }
    }

    /// Keeps the sessions in `store`, for a single process.
    pub(crate) fn in_memory(store: &MemoryStore) -> Self {
        let vault = Self::new(Arc::new(store.clone()), "default", "sessions");
        for (key, _) in &vault.secrets {
            // It fails only if the Secret exists.
            _ = store.insert_raw::<Secret>(json!({"metadata": {"namespace": key.namespace(), "name": key.name()}}));
        }
        vault
    }

    /// Stores a new session and returns its id, whose first character is the number of its Secret.
    pub(super) async fn add(&self, record: &Record, now: Timestamp) -> Answer<String> {
        let user = digest(&record.identity.name);
        let id = format!("{}{}", user.as_bytes()[0] % SECRETS, random());
        let (sealed, stamp) = (seal(&id, record)?, |time: Timestamp| format!("{:015}", time.as_millisecond()));
        let add = |entries: &mut Entries| {
            let (mut of_user, mut bytes) = (1, sealed.0.len());
            let newest_first = entries.split_off(&stamp(now)).into_iter().rev();
            let kept = newest_first.filter(|(key, value)| {
                let is_own = key.contains(&user);
                (of_user, bytes) = (of_user + usize::from(is_own), bytes + key.len() + value.0.len());
                bytes <= MAX_BYTES && (!is_own || of_user <= MAX_SESSIONS)
            });
            *entries = kept.collect();
            entries.insert(format!("{}.{user}.{}", stamp(record.expires), digest(&id)), sealed.clone());
            Ok(Some(()))
        };
        self.edit(&id, add).await?;
        Ok(id)
    }

    pub(super) async fn get(&self, id: &str) -> Answer<Option<Record>> {
        let (Some((key, cached)), asked) = (self.secret_of(id), Instant::now()) else { return Ok(None) };
        let (mut cached, find) = (cached.lock().await, |secret: &Secret| Some(find(secret.data.as_ref()?, id)?.1));
        if let Some((read_at, secret)) = &*cached {
            match find(secret) {
                found if asked < *read_at => return Ok(found),
                Some(record) if read_at.elapsed() < FRESH => return Ok(Some(record)),
                // Another replica may have begun the session just now.
                _ => sleep_until(*read_at + PACE).await,
            }
        }
        Ok(find(&cached.insert((Instant::now(), self.read(key).await?)).1))
    }

    /// Changes a session that exists, if `change` returns true. Returns it then.
    pub(super) async fn update(&self, id: &str, change: impl Fn(&mut Record) -> bool + Sync) -> Answer<Option<Record>> {
        let update = |entries: &mut Entries| {
            let Some((key, mut record)) = find(entries, id) else { return Ok(None) };
            if !change(&mut record) {
                return Ok(None);
            }
            entries.insert(key, seal(id, &record)?);
            Ok(Some(record))
        };
        self.edit(id, update).await
    }

    pub(super) async fn remove(&self, id: &str) -> Answer<Option<Record>> {
        self.edit(id, |entries| Ok(find(entries, id).and_then(|(key, record)| entries.remove(&key).map(|_| record))))
            .await
    }

    fn secret_of(&self, id: &str) -> Option<&(Key<Secret>, Mutex<Cached>)> {
        self.secrets.get(id.get(..1)?.parse::<usize>().ok()?)
    }

    async fn read(&self, key: &Key<Secret>) -> Answer<Arc<Secret>> {
        self.store.get(key).await.map_err(failed)?.ok_or_else(|| unusable(format!("create the empty Secret {key}")))
    }

    /// Changes the Secret of the session `id`, unless `change` returns `None`.
    async fn edit<T>(&self, id: &str, change: impl Fn(&mut Entries) -> Answer<Option<T>>) -> Answer<Option<T>> {
        let Some((key, cached)) = self.secret_of(id) else { return Ok(None) };
        let mut cached = cached.lock().await;
        *cached = None;
        for _ in 0..ATTEMPTS {
            let secret = self.read(key).await?;
            let (mut entries, mut data) = (secret.data.clone().unwrap_or_default(), json!({}));
            let Some(result) = change(&mut entries)? else { return Ok(None) };
            let before = |name: &String| secret.data.as_ref()?.get(name);
            let names = secret.data.iter().flatten().chain(&entries).map(|(name, _)| name);
            for name in names.filter(|name| before(name) != entries.get(*name)) {
                data[name] = json!(entries.get(name));
            }
            match self.store.patch(key, &Patch::new(Version::of(&*secret), json!({"data": data}))).await {
                Err(StoreError::Conflict { .. }) => {}
                written => return written.map(|_| Some(result)).map_err(failed),
            }
        }
        Err(unusable(format!("the Secret {key} keeps changing")))
    }
}

fn failed(error: StoreError) -> Problem {
    if matches!(error, StoreError::Unavailable { outage: true, .. }) { Problem::outage(error) } else { unusable(error) }
}

fn unusable(why: impl std::fmt::Display) -> Problem {
    Problem::unavailable(format!("the sessions are not available: {why}"))
}

fn cipher(id: &str) -> Option<LessSafeKey> {
    UnboundKey::new(&CHACHA20_POLY1305, &Sha256::digest(format!("session key {id}"))).ok().map(LessSafeKey::new)
}

fn seal(id: &str, record: &Record) -> Answer<ByteString> {
    let sealed = || {
        let (mut bytes, nonce) = (Vec::new(), generate::<[u8; 16]>(&SystemRandom::new()).ok()?.expose());
        DeflateEncoder::new(&serde_json::to_vec(record).ok()?[..], Compression::default())
            .read_to_end(&mut bytes)
            .ok()?;
        let nonce = &nonce[..NONCE_LEN];
        cipher(id)?
            .seal_in_place_append_tag(Nonce::try_assume_unique_for_key(nonce).ok()?, Aad::empty(), &mut bytes)
            .ok()?;
        Some(ByteString([nonce, &bytes].concat()))
    };
    sealed().ok_or_else(|| unusable("the system gives no random numbers"))
}

/// Returns the key and the record of a session.
fn find(entries: &Entries, id: &str) -> Option<(String, Record)> {
    let end = digest(id);
    let (key, sealed) = entries.iter().find(|(key, _)| key.ends_with(&end))?;
    let (nonce, bytes) = sealed.0.split_first_chunk()?;
    let (mut bytes, mut json) = (bytes.to_vec(), Vec::new());
    let packed = cipher(id)?.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut bytes).ok()?;
    DeflateDecoder::new(&*packed).read_to_end(&mut json).ok()?;
    Some((key.clone(), serde_json::from_slice(&json).ok()?))
}
