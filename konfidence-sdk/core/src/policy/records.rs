//! The `GateRecords` of one Stage, and which of them count.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::policy::{GateRecord, RecordType, Subjects};
use kube::ResourceExt;

use super::{Action, GateState, MAX_OVERRIDE, Overridden, Policies};
use crate::clock::after;
use crate::indexes::RECORDS_BY_STAGE;
use crate::kernel::{Plan, Reader, Step, Write};
use crate::store::{Key, ObjectStore, Query, StoreError, Version};

/// How long a record is kept (G29).
const RETENTION: SignedDuration = SignedDuration::from_hours(90 * 24);

/// Oldest first. Within one second a failure comes last, so that it wins.
#[derive(Debug, Default)]
pub(super) struct Records(Vec<Arc<GateRecord>>);

fn created(record: &GateRecord) -> Timestamp {
    record.creation_timestamp().map(|time| time.0).unwrap_or_default()
}

fn end_of_override(record: &GateRecord) -> Timestamp {
    record.spec.duration.map_or(Timestamp::MIN, |it| after(created(record), it.min(MAX_OVERRIDE).as_signed_duration()))
}

impl Records {
    pub(super) async fn load<S: ObjectStore<GateRecord> + ?Sized>(
        read: &Reader<'_, S>,
        project: &str,
        stage: String,
    ) -> Result<Self, StoreError> {
        let mut records = read.list(&Query::within(project).by(RECORDS_BY_STAGE, stage)).await?.items;
        records.sort_by_key(|record| (created(record).as_second(), !record.spec.passed));
        Ok(Self(records))
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the records of one type that are bound to `attempt`.
    pub(super) fn of(&self, type_: RecordType, attempt: &str) -> impl Iterator<Item = &Arc<GateRecord>> {
        self.0.iter().filter(move |record| record.spec.type_ == type_ && record.spec.attempt == attempt)
    }

    /// Returns whether the newest report of one of `reporters` is positive, and its text (G27).
    pub(super) fn report(
        &self,
        attempt: &str,
        vector: &str,
        name: &String,
        reporters: &Subjects,
    ) -> Option<(bool, String)> {
        let reports = self.of(RecordType::Report, attempt).map(|record| &record.spec);
        let report = reports
            .filter(|it| it.vector == vector && it.gates.contains(name) && reporters.includes(&it.author))
            .last()?;
        let text = format!(
            "{} has reported {}: {}",
            report.author.name,
            if report.passed { "a pass" } else { "a failure" },
            report.reason
        );
        Some((report.passed, text.trim_end_matches([':', ' ']).into()))
    }

    /// Returns the names of the overrides that last beyond `now`.
    pub(super) fn overrides_at(&self, now: Timestamp) -> Vec<String> {
        let overrides = self.0.iter().filter(|it| it.spec.type_ == RecordType::Override && now < end_of_override(it));
        overrides.map(|record| record.name_any()).collect()
    }

    /// Returns the override of `gate` that lasts longest, if it is not from before `time`, lasts beyond it, and is not among the
    /// `outdated` ones (G28).
    pub(super) fn overridden(
        &self,
        attempt: &str,
        gate: &GateState,
        time: std::ops::Range<Timestamp>,
        outdated: &[String],
    ) -> Option<Overridden> {
        let valid = self.of(RecordType::Override, attempt).filter_map(|record| {
            let (spec, until) = (&record.spec, end_of_override(record));
            let is_entitled =
                spec.as_gatekeeper || gate.overriders.as_ref().is_some_and(|it| it.includes(&spec.author));
            (is_entitled
                && spec.gates.contains(&gate.name)
                && !spec.reason.trim().is_empty()
                && time.start <= created(record)
                && time.end < until
                && !outdated.contains(&record.name_any()))
            .then(|| Overridden { by: spec.author.name.clone(), reason: spec.reason.clone(), until })
        });
        valid.max_by_key(|it| it.until)
    }

    /// Deletes the oldest first, so that no pass outlives a later failure.
    pub(super) fn clean_up(&self, now: Timestamp, plan: &mut Plan<Policies>) {
        for record in self.0.iter().take(100) {
            let end = after(created(record), RETENTION);
            if now < end {
                return plan.wake_at(end);
            }
            plan.push(Step::write(Action::Delete, Write::delete(&Key::of(&**record), Version::of(&**record))));
        }
    }
}
