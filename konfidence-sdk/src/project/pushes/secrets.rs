//! The record of who has stored the secrets of a stage (D229).
//!
//! It is a report that no gate asks for. Admission checks its author, and nobody can change or delete it.

use jiff::Timestamp;
use konfidence_sdk_core::internal::first_of;
use konfidence_types::policy::{Author, GateRecord, GateRecordSpec, RecordType};
use kube::ResourceExt;

use super::{Pushes, PushesError};
use crate::naming::fnv;
use crate::store::{Query, StoreError};

/// The attempt of such a record. The report for a gate has none, and that for a check has a uid.
const ATTEMPT: &str = "secrets";
/// Maximum length of the list of keys in a record, in bytes.
const MAX_KEYS_BYTES: usize = 1000;

/// One run of `konfidence secrets` that had something to change.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SecretChange {
    /// The user, as the cluster names them.
    pub by: String,
    /// When the server stored the record.
    pub time: Timestamp,
    /// The first of the keys as `SECRET/KEY`, and the number of the others.
    pub keys: String,
}

impl std::fmt::Display for SecretChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} stored the secrets {}", self.by, self.keys)
    }
}

impl Pushes<'_> {
    /// Records that `by` changes these `keys` of the stage `name`. Call it before the change, so that none lacks its record.
    pub async fn record_secrets(&self, name: &str, keys: &[String], by: &str) -> Result<(), PushesError> {
        let target = self.stage_name(name);
        // Before the first release there is no vector, and the controllers may not have taken the Stage on yet.
        let vector = self.policies.stage(&target).await.map(|stage| stage.spec.vector.clone()).unwrap_or_default();
        let mut bytes = 0;
        let fitting = keys.iter().take_while(|key| {
            bytes += key.len() + 2;
            bytes <= MAX_KEYS_BYTES
        });
        let mut spec = GateRecordSpec::default();
        spec.type_ = RecordType::Report;
        spec.stage = target.to_string();
        spec.vector = if vector.is_empty() { "none".into() } else { vector };
        spec.attempt = ATTEMPT.into();
        spec.author = Author::new(by, Vec::new());
        spec.reason = first_of(keys, fitting.count(), ", ");
        let hash = fnv(&format!("{} {spec:?}", self.policies.clock().now()), 13);
        let mut record = GateRecord::new(&format!("{ATTEMPT}-{hash}"), spec);
        record.metadata.namespace = Some(self.project.into());
        self.policies.store().create(&record).await?;
        Ok(())
    }

    /// Returns the recorded changes of the secrets of the stage `LANDSCAPE/NAME`, newest first.
    pub async fn secret_changes(&self, stage: &str) -> Result<Vec<SecretChange>, StoreError> {
        let records = self.policies.store().list(&Query::<GateRecord>::within(self.project)).await?.items;
        let own = records.iter().filter(|record| record.spec.attempt == ATTEMPT && record.spec.stage == stage);
        let describe = |record: &std::sync::Arc<GateRecord>| SecretChange {
            by: record.spec.author.name.clone(),
            time: record.creation_timestamp().map(|time| time.0).unwrap_or_default(),
            keys: record.spec.reason.clone(),
        };
        let mut changes: Vec<_> = own.map(describe).collect();
        changes.sort_by_key(|change| std::cmp::Reverse(change.time));
        Ok(changes)
    }
}
