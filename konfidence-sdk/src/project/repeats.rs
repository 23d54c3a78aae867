//! The store through which an operation learns what it has replaced, and whether it only repeats a stored decision.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use futures::lock::Mutex;
use konfidence_sdk_core::indexes::RECORDS_BY_STAGE;
use konfidence_types::policy::{GateRecord, RecordType, StagePolicy};
use kube::ResourceExt;

use super::entry::Entry;
use super::{Recorded, ReleaseStore};
use crate::store::{Key, Listed, Object, ObjectStore, Patch, Precondition, Query, StoreError};

/// Passes each request on, apart from the creation of a record that is already stored.
pub(super) struct Repeats {
    store: Arc<dyn ReleaseStore>,
    /// The policy that was last read live. The operation's write is conditional on this version.
    policy: Mutex<Option<Arc<StagePolicy>>>,
    has_found_record: AtomicBool,
}

impl Entry<'_> {
    /// Sends all further requests through the returned store.
    pub(super) fn notice_repeats(&mut self) -> Arc<Repeats> {
        let repeats =
            Arc::new(Repeats { store: self.store.clone(), policy: Mutex::default(), has_found_record: false.into() });
        self.store = repeats.clone();
        repeats
    }
}

fn cast<A: Any + Send + Sync, B: Any + Send + Sync>(object: Arc<A>) -> Option<Arc<B>> {
    (object as Arc<dyn Any + Send + Sync>).downcast().ok()
}

impl Repeats {
    /// Returns the policy as it was before the operation's write.
    pub(super) async fn replaced_policy(&self) -> Option<Arc<StagePolicy>> {
        self.policy.lock().await.clone()
    }

    pub(super) async fn recorded_policy(&self, policy: Arc<StagePolicy>) -> Recorded<StagePolicy> {
        let before = self.replaced_policy().await;
        let changed = before.is_none_or(|it| it.spec != policy.spec || it.annotations() != policy.annotations());
        Recorded { changed, ..Recorded::written(policy) }
    }

    pub(super) fn recorded(&self, record: Arc<GateRecord>) -> Recorded<GateRecord> {
        Recorded { changed: !self.has_found_record.load(Ordering::Relaxed), ..Recorded::written(record) }
    }

    /// Returns the newest record about the same subject, if it says the same as `record`. After a failed read, there is none.
    async fn repeated(&self, record: &GateRecord) -> Option<Arc<GateRecord>> {
        let spec = &record.spec;
        if !matches!(spec.type_, RecordType::Report | RecordType::Continue) {
            return None;
        }
        let query = Query::<GateRecord>::within(record.namespace()?).by(RECORDS_BY_STAGE, spec.stage.clone());
        let rivals = self.store.list_live(&query).await.ok()?.items.into_iter().filter(|other| {
            let other = &other.spec;
            (other.type_, &other.attempt, &other.vector, &other.gates)
                == (spec.type_, &spec.attempt, &spec.vector, &spec.gates)
        });
        // Within one second, a failure counts as newer (G27).
        let newest = rivals.max_by_key(|it| (it.creation_timestamp().map(|time| time.0.as_second()), !it.spec.passed));
        newest.filter(|newest| newest.spec == *spec)
    }
}

#[async_trait]
impl<K: Object> ObjectStore<K> for Repeats
where
    dyn ReleaseStore: ObjectStore<K>,
{
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.store.get(key).await
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.store.list(query).await
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        let found = self.store.get_live(key).await?;
        if (key as &dyn Any).is::<Key<StagePolicy>>() {
            *self.policy.lock().await = found.clone().and_then(cast);
        }
        Ok(found)
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.store.list_live(query).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        let record = (object as &dyn Any).downcast_ref::<GateRecord>();
        if let Some(record) = record
            && let Some(stored) = self.repeated(record).await.and_then(cast)
        {
            self.has_found_record.store(true, Ordering::Relaxed);
            return Ok(stored);
        }
        self.store.create(object).await
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.store.patch(key, patch).await
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.store.patch_status(key, patch).await
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        self.store.delete(key, precondition).await
    }
}
