//! The record of who has stored the secrets of a stage (D229).
//!
//! It is a report that no gate asks for. Admission checks its author, and nobody can change or delete it.

use jiff::Timestamp;
use konfidence_sdk_core::first_of;
use konfidence_sdk_core::naming::fnv;
use konfidence_types::policy::{Author, GateRecord, GateRecordSpec, RecordType};
use kube::ResourceExt;

use super::{Pushes, PushesError};
use crate::store::{Query, StoreError};

/// The attempt of such a record. The report for a gate has none, and that for a check has a uid.
const ATTEMPT: &str = "secrets";
/// Maximum length of the list of keys in a record, in bytes.
const MAX_KEYS_BYTES: usize = 1000;

/// An audit record of one run of `konfidence secrets` that changed a stage's Secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SecretChange {
    /// The Kubernetes username of the user who changed the Secrets.
    pub by: String,
    /// The time at which the API server stored this audit record.
    pub time: Timestamp,
    /// The changed keys, as a comma-separated list of `SECRET/KEY`. A long list is cut off, and ends with the number of
    /// keys left out.
    pub keys: String,
}

impl std::fmt::Display for SecretChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} stored the secrets {}", self.by, self.keys)
    }
}

impl Pushes<'_> {
    /// Writes an audit record that the user `by` is changing the given Secret `keys` in the stage `name`.
    ///
    /// Call this method before you change the Secrets, so that no change can happen without an audit record.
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

    /// Returns the audit records of changes to a stage's Secrets, newest first. `stage` has the form `LANDSCAPE/NAME`.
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
