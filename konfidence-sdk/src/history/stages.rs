//! The releases of a Stage (H1 to H3).

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::history::{Release, ReleaseOverride};
use konfidence_types::policy::{GateRecord, RecordType};
use konfidence_types::{Condition, Stage, StageReason, Time, VectorPromotion, annotation, condition, condition_type};
use kube::ResourceExt;

use super::Unit;
use super::domain::Read;
use crate::condition::{foreign, to_the_second};
use crate::indexes::{PROMOTIONS_BY_TARGET, RECORDS_BY_STAGE};
use crate::marks::{Abort, MARK, Marked, REASON, REQUESTED_BY, ROLLBACK};
use crate::stages::namespace_of;
use crate::store::{Index, Key, Query, StoreError};
use crate::vector_version::Version;

/// Maximum number of approvers and of overrides of one release.
const MAX_NAMED: usize = 32;

pub(super) const PROMOTIONS_BY_VECTOR: Index<VectorPromotion> = Index::<VectorPromotion>::new("vector", |it| {
    it["spec"]["vector"].as_str().map(str::to_owned).into_iter().collect()
})
.typed(|it| vec![it.spec.vector.clone()]);

#[derive(Debug)]
pub(super) struct StageFacts {
    stage: Arc<Stage>,
    /// The promotion that wrote its vector. This and the following are read only before a write.
    writer: Option<Arc<VectorPromotion>>,
    /// Its other promotions that have succeeded, oldest first.
    earlier: Vec<Arc<VectorPromotion>>,
    /// When its vector was first promoted in the project.
    first_promoted: Option<Time>,
    records: Vec<Arc<GateRecord>>,
}

fn reported<'a>(promotion: &'a VectorPromotion, type_: &str) -> Option<&'a Condition> {
    condition(&promotion.status.as_ref()?.conditions, type_)
}

fn written_at(promotion: &VectorPromotion) -> Option<Time> {
    reported(promotion, condition_type::SUCCEEDED).map(|it| it.last_transition_time.clone())
}

impl StageFacts {
    pub(super) async fn load(read: &Read<'_>, unit: &Unit, landscape: &str) -> Result<Option<Self>, StoreError> {
        let Some(namespace) = namespace_of(read, &unit.project, landscape).await? else { return Ok(None) };
        let Some(stage) = read.get(&Key::<Stage>::new(namespace, &unit.name)).await?.found().cloned() else {
            return Ok(None);
        };
        let mut facts =
            Self { stage: stage.clone(), writer: None, earlier: Vec::new(), first_promoted: None, records: Vec::new() };
        if !read.is_live() {
            return Ok(Some(facts));
        }
        let (project, cached) = (&*unit.project, read.not_live());
        let named =
            stage.annotations().get(annotation::PROMOTED_BY).and_then(|it| it.strip_prefix(project)?.strip_prefix('/'));
        if let Some(name) = named {
            facts.writer = read
                .get(&Key::<VectorPromotion>::new(project, name))
                .await?
                .found()
                .filter(|it| it.spec.vector == stage.spec.vector)
                .cloned();
        }
        facts.earlier = cached.list(&Query::within(project).by(PROMOTIONS_BY_TARGET, unit.to_string())).await?.items;
        let writer = facts.writer.as_ref().and_then(|it| it.uid());
        facts.earlier.retain(|it| {
            it.uid() != writer && reported(it, condition_type::SUCCEEDED).is_some_and(|it| it.status == "True")
        });
        facts.earlier.sort_by_key(|it| (written_at(it), it.spec.sequence));
        let same = cached.list(&Query::within(project).by(PROMOTIONS_BY_VECTOR, &stage.spec.vector)).await?.items;
        facts.first_promoted = same.iter().filter_map(|it| it.creation_timestamp()).min();
        if stage.has(&MARK) {
            facts.records =
                read.optional().list(&Query::within(project).by(RECORDS_BY_STAGE, unit.to_string())).await?.items;
        }
        Ok(Some(facts))
    }

    pub(super) fn update(&self, releases: &mut Vec<Release>, now: Timestamp) {
        let (stage, now) = (&*self.stage, Time(to_the_second(now)));
        let (uid, generation) = (stage.uid().unwrap_or_default(), stage.metadata.generation.unwrap_or(1));
        if stage.spec.vector.is_empty() {
            return;
        }
        match releases.first_mut() {
            Some(last) if last.stage_uid == uid && last.generation >= generation => {}
            // A restore gives the same release a new Stage.
            Some(last) if last.stage_uid != uid && last.vector == stage.spec.vector && generation == 1 => {
                (last.stage_uid, last.generation) = (uid.clone(), generation);
            }
            _ => self.add(releases, generation, &now),
        }
        let status = stage.status.as_ref();
        let active = status.and_then(|status| status.active.as_ref());
        let ready = status
            .and_then(|it| condition(&it.conditions, condition_type::READY))
            .filter(|it| it.observed_generation == Some(generation));
        let stalled = ready.and(status).and_then(|it| condition(&it.conditions, condition_type::STALLED));
        let abort = Abort::of(stage, &stage.spec.vector);
        let is_going_on =
            ready.is_some_and(|it| matches!(it.reason.parse(), Ok(StageReason::Activating | StageReason::Active)));
        if releases[0].aborted && abort.is_none() && is_going_on {
            let mut again = releases[0].clone();
            (again.failed_at, again.failure, again.aborted, again.gap, again.requested_by) = Default::default();
            (again.promoted_at, again.reason) = (Some(now.clone()), "the aborted rollout was retried".into());
            releases.insert(0, again);
        }
        let before = releases[0].clone();
        if let Some(active) = active
            && let Some(served) = releases.iter_mut().find(|it| {
                it.stage_uid == uid && (it.generation, &it.vector) == (active.stage_generation, &active.vector)
            })
            && !served.aborted
        {
            served.served_at.get_or_insert(Time(to_the_second(active.activated_at.0)));
        }
        let last = &mut releases[0];
        match (abort, stalled) {
            _ if last.served_at.is_some() || last.aborted => {}
            (Some(abort), _) => {
                let noticed = ready
                    .filter(|it| it.reason == StageReason::ActivationFailed.as_str())
                    .map(|it| it.last_transition_time.clone());
                (last.failed_at, last.failure, last.aborted) =
                    (noticed.or(Some(now)), foreign(&abort.to_string()), true);
            }
            (None, Some(stalled)) if last.failed_at.is_none() => {
                (last.failed_at, last.failure) =
                    (Some(stalled.last_transition_time.clone()), foreign(&stalled.message));
            }
            _ => {}
        }
        // Steps are continued and overridden after the promotion. They are added with the end, which costs no further write.
        if *last != before {
            self.add_records(last, self.writer.as_deref());
        }
    }

    /// Adds the release of the present generation, and those that were missed before it.
    fn add(&self, releases: &mut Vec<Release>, generation: i64, now: &Time) {
        let last = releases.first().cloned();
        let same_stage = last.as_ref().filter(|last| self.stage.metadata.uid.as_ref() == Some(&last.stage_uid));
        // A new Stage has generation 1, and no vector.
        let missed = usize::try_from(generation - same_stage.map_or(1, |last| last.generation) - 1).unwrap_or(0);
        let is_new = |it: &&Arc<VectorPromotion>| {
            written_at(it) >= last.as_ref().and_then(|last| last.promoted_at.clone())
                && releases.iter().all(|known| known.promotion != it.name_any())
        };
        let found: Vec<_> = self.earlier.iter().rev().filter(is_new).take(missed).map(|it| Some(&**it)).collect();
        let is_delivered = self.stage.status.as_ref().is_some_and(|status| status.active.is_some());
        let mut gap = match missed - found.len() {
            0 if last.is_some() && same_stage.is_none() => "the Stage was created anew before this".into(),
            0 => String::new(),
            times => format!(
                "the Stage changed {times} more time{} before this, while no history was kept",
                if times == 1 { "" } else { "s" }
            ),
        };
        let all: Vec<_> = (1..=generation).rev().zip([self.writer.as_deref()].into_iter().chain(found)).collect();
        for (number, promotion) in all.into_iter().rev() {
            let mut release = self.release(promotion, now);
            release.generation = number;
            if gap.is_empty() {
                release.previous = releases.first().map(|before| before.vector.clone()).unwrap_or_default();
            }
            // `promote` of the vector before the last is a rollback too.
            release.rollback |=
                releases.first().is_some_and(|before| before.previous == release.vector && !before.rollback);
            let own = match promotion {
                None => {
                    "no promotion that still exists has written it, so its author is unknown, and its time is when it was noticed"
                }
                Some(_) if number < generation && is_delivered => {
                    "it was recorded after it had been replaced, so its result may be missing"
                }
                Some(_) => "",
            };
            release.gap = [&*std::mem::take(&mut gap), own].join("; ").trim_matches([';', ' ']).into();
            releases.insert(0, release);
        }
    }

    fn release(&self, promotion: Option<&VectorPromotion>, now: &Time) -> Release {
        let mut release = Release::default();
        release.stage_uid = self.stage.uid().unwrap_or_default();
        release.vector.clone_from(promotion.map_or(&self.stage.spec.vector, |it| &it.spec.vector));
        release.promoted_at = promotion.and_then(written_at).or(Some(now.clone()));
        let assembled = release
            .vector
            .split('@')
            .next()
            .and_then(|it| Version::parse(it.rsplit(':').next()?))
            .map(|it| Time(to_the_second(it.time())));
        release.assembled_at =
            assembled.or(self.first_promoted.clone().filter(|_| release.vector == self.stage.spec.vector));
        let Some(promotion) = promotion else { return release };
        let comment = reported(promotion, "Commented").map(|it| it.message.clone());
        (release.promotion, release.rollback) = (promotion.name_any(), promotion.has(&ROLLBACK));
        release.requested_by = foreign(&promotion.value(&REQUESTED_BY).unwrap_or_default());
        release.reason =
            foreign(&promotion.value(&ROLLBACK).or(promotion.value(&REASON)).or(comment).unwrap_or_default());
        release
            .approved_by
            .extend(promotion.status.as_ref().and_then(|it| Some(it.approval.as_ref()?.approved_by.clone())));
        self.add_records(&mut release, Some(promotion));
        release
    }

    fn add_records(&self, release: &mut Release, promotion: Option<&VectorPromotion>) {
        for record in self.records.iter().filter(|record| record.spec.vector == release.vector) {
            let spec = &record.spec;
            let is_later = spec.type_ != RecordType::Vote && record.creation_timestamp() >= release.promoted_at;
            let mut overridden = ReleaseOverride::default();
            (overridden.by, overridden.gates, overridden.reason) =
                (spec.author.name.clone(), spec.gates.clone(), spec.reason.clone());
            match spec.type_ {
                _ if !is_later && promotion.and_then(|it| it.metadata.uid.as_ref()) != Some(&spec.attempt) => {}
                RecordType::Vote | RecordType::Continue if !release.approved_by.contains(&overridden.by) => {
                    release.approved_by.push(overridden.by);
                }
                RecordType::Override if !release.overrides.contains(&overridden) => release.overrides.push(overridden),
                _ => {}
            }
        }
        release.approved_by.sort();
        release.approved_by.truncate(MAX_NAMED);
        release.overrides.truncate(MAX_NAMED);
    }
}
