//! The `GateRecords` of one Stage, and which of them count.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::policy::{GateRecord, RecordType, Subjects};
use kube::ResourceExt;

use super::{Action, MAX_OVERRIDE, Overridden, Policies};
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

    /// Returns the override of a gate that lasts longest, if it is not from before `time` and lasts beyond it (G28).
    pub(super) fn overridden(
        &self,
        attempt: &str,
        gate: &str,
        overriders: Option<&Subjects>,
        time: std::ops::Range<Timestamp>,
    ) -> Option<Overridden> {
        let valid = self.of(RecordType::Override, attempt).filter_map(|record| {
            let spec = &record.spec;
            let until = after(created(record), spec.duration?.min(MAX_OVERRIDE).as_signed_duration());
            let is_entitled = spec.as_gatekeeper || overriders.is_some_and(|it| it.includes(&spec.author));
            (is_entitled
                && spec.gates.iter().any(|it| it == gate)
                && !spec.reason.trim().is_empty()
                && time.start <= created(record)
                && time.end < until)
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
