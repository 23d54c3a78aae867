//! Users' operations: a live read, a check and one conditional write, repeated after a conflict.

use std::sync::Arc;

use serde_json::Value;

use super::read::Seen;
use super::stored::not_stored;
use crate::store::{Key, Object, ObjectRef, ObjectStore, Patch, StoreError, Version};

/// Maximum number of attempts. Controllers write an object a handful of times in its life.
const ATTEMPTS: usize = 16;

/// Runs `attempt`, any reads and one write, again while the write meets a conflict.
///
/// The outer result of an attempt is that of its reads and its validation; the inner one is that of its write.
///
/// ```
/// # use konfidence_sdk::{store::Key, store::MemoryStore, store::ObjectStore, store::Patch, store::StoreError, store::Version, types::Stage};
/// # use konfidence_sdk_core::kernel::operate;
/// async fn clear(store: &MemoryStore, key: &Key<Stage>) -> Result<(), StoreError> {
///     operate(|| async {
///         let Some(stage) = store.get_live(key).await? else { return Ok(Ok(())) };
///         let none = serde_json::json!({"spec": {"vector": ""}});
///         Ok(store.patch(key, &Patch::<Stage>::new(Version::of(&*stage), none)).await.map(drop))
///     })
///     .await
/// }
/// ```
///
/// # Errors
/// The refusal of `attempt`, or the error of its last write.
// Not an `AsyncFn`, whose future is not known to be `Send`.
pub async fn operate<T, R, F>(attempt: impl Fn() -> F) -> Result<T, R>
where
    R: From<StoreError>,
    F: Future<Output = Result<Result<T, StoreError>, R>>,
{
    let mut attempts = 1;
    loop {
        match attempt().await? {
            Err(error) if error.needs_new_decision() && attempts < ATTEMPTS => attempts += 1,
            written => return Ok(written?),
        }
    }
}

/// The write that an operation wants for the object that it read.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Judged {
    /// The object is already in the wanted state.
    Nothing,
    /// A merge patch of the main object.
    Patch(Value),
    /// A merge patch of the status.
    Status(Value),
}

/// Result of an operation on one object.
#[derive(Clone, Debug)]
pub struct Amended<K> {
    /// The object after the operation; `None` if it is absent and no write was needed.
    pub object: Option<Arc<K>>,
    /// The merge patch that was written, if any.
    pub written: Option<Value>,
}

/// Reads the object live and writes the patch that `judge` returns for it.
///
/// # Errors
/// The refusal of `judge`, without a write; or the store's error.
pub async fn amend<K, S, R>(
    store: &S,
    key: &Key<K>,
    judge: impl Fn(&Seen<K>) -> Result<Judged, R>,
) -> Result<Amended<K>, R>
where
    K: Object,
    S: ObjectStore<K> + ?Sized,
    R: From<StoreError>,
{
    operate(|| async {
        let seen = Seen::from_read(store.get_live(key).await)?;
        let version = match &seen {
            Seen::Found(object) => Version::of(&**object),
            Seen::Unreadable(unreadable) => Version::of_json(&unreadable.raw),
            Seen::Absent | Seen::NotServed => Version::default(),
        };
        let (merge, written) = match judge(&seen)? {
            Judged::Nothing => return Ok(Ok(Amended { object: seen.found().cloned(), written: None })),
            Judged::Patch(merge) => {
                let patch = Patch::new(version, merge.clone());
                (merge, store.patch(key, &patch).await)
            }
            Judged::Status(merge) => {
                let patch = Patch::new(version, merge.clone());
                (merge, store.patch_status(key, &patch).await)
            }
        };
        Ok(written.map(|object| Amended { object: Some(object), written: Some(merge) }))
    })
    .await
}

/// Result of an idempotent operation on an object that exists.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Edited<K> {
    /// The object after the operation.
    pub object: Arc<K>,
    /// Whether the operation had to write.
    pub changed: bool,
}

/// The error type of a domain's operations.
pub trait OperationError: From<StoreError> {
    /// Returns the error for a write whose response lacks `field`.
    fn not_stored(object: ObjectRef, field: String) -> Self;
}

/// Amends an object that has to exist, and checks that the response has all that was written.
pub async fn edit<K: Object, S: ObjectStore<K> + ?Sized, R: OperationError>(
    store: &S,
    key: &Key<K>,
    not_found: impl Fn() -> R,
    judge: impl Fn(&K) -> Result<Judged, R>,
) -> Result<Edited<K>, R> {
    let Amended { object, written } = amend(store, key, |seen| judge(found(seen, &not_found)?)).await?;
    let object = ensure_stored::<K, R>(object.ok_or_else(not_found)?, written.as_ref())?;
    Ok(Edited { object, changed: written.is_some() })
}

/// Returns the object, or an error if it is absent or does not parse.
pub fn found<K, R: From<StoreError>>(seen: &Seen<K>, not_found: impl FnOnce() -> R) -> Result<&Arc<K>, R> {
    match seen {
        Seen::Found(object) => Ok(object),
        Seen::Unreadable(unreadable) => Err(StoreError::Unreadable(unreadable.clone()).into()),
        Seen::Absent | Seen::NotServed => Err(not_found()),
    }
}

/// Returns `written`, or an error if it lacks a part of what was `sent`.
pub fn ensure_stored<K: Object, R: OperationError>(written: Arc<K>, sent: Option<&Value>) -> Result<Arc<K>, R> {
    let response = serde_json::to_value(&*written).unwrap_or_default();
    match sent.and_then(|sent| not_stored(&response, sent)) {
        None => Ok(written),
        Some(field) => Err(R::not_stored(ObjectRef::of(&*written), field)),
    }
}
