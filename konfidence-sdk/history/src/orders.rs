//! The releases of an Order, from the shorter history of its Serving (H5).

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::condition::{foreign, to_the_second};
use konfidence_sdk_core::store::{Key, StoreError};
use konfidence_types::Time;
use konfidence_types::history::Release;
use konfidence_types::pipeline::{Decision, EndReason, HistoryEntry, MAX_HISTORY, Preparation, Serving, annotation};
use konfidence_types::policy::Outcome;
use kube::ResourceExt;

use super::Unit;
use super::domain::Read;

#[derive(Debug)]
pub(super) struct OrderFacts {
    serving: Arc<Serving>,
    /// By name. They are read only before a write.
    preparations: BTreeMap<String, Arc<Preparation>>,
}

impl OrderFacts {
    pub(super) async fn load(read: &Read<'_>, unit: &Unit) -> Result<Option<Self>, StoreError> {
        let Some(serving) =
            read.optional().get(&Key::<Serving>::new(&unit.project, &unit.name)).await?.found().cloned()
        else {
            return Ok(None);
        };
        let mut preparations = BTreeMap::new();
        for entry in if read.is_live() { serving.history() } else { &[] } {
            let found = read.get(&Key::<Preparation>::new(&unit.project, &entry.preparation_name)).await?;
            preparations.extend(found.found().map(|it| (it.name_any(), it.clone())));
        }
        Ok(Some(Self { serving, preparations }))
    }

    pub(super) fn update(&self, releases: &mut Vec<Release>, now: Timestamp) {
        // A recovery adds an entry with the record of the same promotion. Each group is newest first.
        let promotions: Vec<_> =
            self.serving.history().chunk_by(|one, other| one.promotion_record == other.promotion_record).collect();
        let is_last = |entries: &&[HistoryEntry]| {
            releases.first().is_some_and(|last| {
                entries[0].preparation_name == last.promotion
                    && entries.last().is_some_and(|first| {
                        Some(&first.started_time) == last.promoted_at.as_ref() || entries.len() == MAX_HISTORY
                    })
            })
        };
        let known = promotions.iter().position(is_last);
        let mut has_gap = known.is_none() && (!releases.is_empty() || self.serving.history().len() >= MAX_HISTORY);
        for (index, entries) in promotions.iter().enumerate().take(known.map_or(usize::MAX, |known| known + 1)).rev() {
            if Some(index) != known {
                let mut release = self.release(&entries[entries.len() - 1], releases.first(), index == 0);
                if std::mem::take(&mut has_gap) {
                    release.gap = "the Serving does not remember what came just before this".into();
                }
                releases.insert(0, release);
            }
            entries.iter().rev().for_each(|entry| add_result(&mut releases[0], entry, now));
        }
    }

    fn release(&self, entry: &HistoryEntry, before: Option<&Release>, is_newest: bool) -> Release {
        let mut release = Release::default();
        (release.stage_uid, release.generation) = (self.serving.uid().unwrap_or_default(), entry.sequence);
        (release.vector, release.promotion) = (entry.preparation_name.clone(), entry.preparation_name.clone());
        (release.promoted_at, release.delivered) = (Some(entry.started_time.clone()), Some(true));
        if is_newest && self.serving.spec.preparation_name.as_ref() == Some(&entry.preparation_name) {
            release.requested_by =
                foreign(self.serving.annotations().get(annotation::PROMOTED_BY).map_or("", String::as_str));
        }
        if let Some(preparation) = self.preparations.get(&entry.preparation_name) {
            if let Some(version) = preparation.version() {
                release.vector = format!("{}:{version}", preparation.spec.source.url);
            }
            release.assembled_at = preparation.creation_timestamp();
            release.reason = foreign(preparation.spec.commit_message.as_deref().unwrap_or_default());
            let votes = preparation.approval().into_iter().flat_map(|state| &state.votes);
            release.approved_by = votes
                .filter(|it| it.decision == Decision::Approve && it.result == "Counted")
                .map(|it| it.subject.clone())
                .collect();
        }
        if let Some(before) = before {
            release.previous.clone_from(&before.vector);
            if before.stage_uid == release.stage_uid && before.generation > entry.sequence {
                (release.rollback, release.reason) = (true, before.failure.clone());
            }
        }
        release
    }
}

fn add_result(release: &mut Release, entry: &HistoryEntry, now: Timestamp) {
    if release.served_at.is_none() && entry.outcome() == Outcome::Passed {
        release.served_at.clone_from(&entry.healthy_time);
    }
    let failed_check = entry.verification.as_ref().filter(|it| it.outcome == Outcome::Failed);
    if release.failed_at.is_none() && (failed_check.is_some() || entry.ended(EndReason::Degraded)) {
        release.failed_at = entry.ended_time.clone().or(Some(Time(to_the_second(now))));
        release.failure = failed_check.map_or("it became degraded".into(), |it| foreign(&it.message));
    }
}
