//! The releases of a Stage (H1 to H3).

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::{foreign, to_the_second};
use konfidence_sdk_core::indexes::PROMOTIONS_BY_TARGET;
use konfidence_sdk_core::kernel::Seen;
use konfidence_sdk_core::kernel::private::not_live;
use konfidence_sdk_core::marks::holds::is_renewal;
use konfidence_sdk_core::marks::journal::aborted_at;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::{
    Abort, CLEARANCE, Marked, REASON, REQUESTED_BY, ROLLBACK, generation, is_active, vector_history,
};
use konfidence_sdk_core::release::stages::namespace_of;
use konfidence_sdk_core::release::vector_version::Version;
use konfidence_sdk_core::release::versions::{committed_changes, title};
use konfidence_sdk_core::release::way_back::is_earlier;
use konfidence_sdk_core::store::{Index, Key, Query, StoreError};
use konfidence_types::delivery::ActiveVector;
use konfidence_types::delivery::condition_type::CHANGED_BY_HAND;
use konfidence_types::git::COMMIT;
use konfidence_types::history::{ApprovalComment, ChangeByHand, Release, StageHistorySpec};
use konfidence_types::{Condition, Stage, StageReason, Time, VectorPromotion, annotation, condition, condition_type};
use kube::ResourceExt;

use super::Unit;
use super::domain::Read;
use super::journal::{add_approver, add_comment, add_lifts, add_override, replay, retry_of};

/// How long a restore may take between a Stage and its history.
const RESTORE_TIME: SignedDuration = SignedDuration::from_hours(1);
/// Maximum number of changes by hand that one release keeps.
const MAX_CHANGES_BY_HAND: usize = 5;

pub(super) const PROMOTIONS_BY_VECTOR: Index<VectorPromotion> = Index::<VectorPromotion>::new("vector", |it| {
    it["spec"]["vector"].as_str().map(str::to_owned).into_iter().collect()
})
.typed(|it| vec![it.spec.vector.clone()]);

#[derive(Debug)]
pub(super) struct StageFacts {
    pub(super) stage: Arc<Stage>,
    /// The promotion that wrote its vector. This and the following are read only before a write.
    writer: Option<Arc<VectorPromotion>>,
    /// Its other promotions that have succeeded, oldest first.
    earlier: Vec<Arc<VectorPromotion>>,
    /// When its vector was first promoted in the project.
    first_promoted: Option<Time>,
}

fn reported<'a>(promotion: &'a VectorPromotion, type_: &str) -> Option<&'a Condition> {
    condition(&promotion.status.as_ref()?.conditions, type_)
}

fn has_succeeded(promotion: &VectorPromotion) -> bool {
    reported(promotion, condition_type::SUCCEEDED).is_some_and(|it| it.status == "True")
}

fn written_at(promotion: &VectorPromotion) -> Option<Time> {
    reported(promotion, condition_type::SUCCEEDED).map(|it| it.last_transition_time.clone())
}

impl StageFacts {
    pub(super) async fn load(read: &Read<'_>, unit: &Unit, landscape: &str) -> Result<Option<Self>, StoreError> {
        let Some(namespace) = namespace_of(read, &unit.project, landscape).await? else { return Ok(None) };
        let stage = match read.get(&Key::<Stage>::new(namespace, &unit.name)).await? {
            Seen::Found(stage) => stage,
            Seen::Unreadable(unreadable) => return Err(StoreError::Unreadable(unreadable)),
            _ => return Ok(None),
        };
        let mut facts = Self { stage, writer: None, earlier: Vec::new(), first_promoted: None };
        if read.is_live() {
            facts.add_promotions(read, unit).await?;
        }
        Ok(Some(facts))
    }

    /// Reads the promotions. The one that wrote the vector is read live unless it has succeeded, after which it never changes.
    pub(super) async fn add_promotions(&mut self, read: &Read<'_>, unit: &Unit) -> Result<(), StoreError> {
        let (stage, project, cached) = (self.stage.clone(), &*unit.project, not_live(read));
        let named =
            stage.annotations().get(annotation::PROMOTED_BY).and_then(|it| it.strip_prefix(project)?.strip_prefix('/'));
        if let Some(name) = named {
            let key = Key::<VectorPromotion>::new(project, name);
            let own =
                |seen: Seen<VectorPromotion>| seen.found().filter(|it| it.spec.vector == stage.spec.vector).cloned();
            self.writer = match own(cached.get(&key).await?).filter(|it| has_succeeded(it)) {
                Some(writer) => Some(writer),
                None => own(read.get(&key).await?),
            };
        }
        self.earlier = cached.list(&Query::within(project).by(PROMOTIONS_BY_TARGET, unit.to_string())).await?.items;
        let writer = self.writer.as_ref().and_then(|it| it.uid());
        self.earlier.retain(|it| it.uid() != writer && has_succeeded(it));
        self.earlier.sort_by_key(|it| (written_at(it), it.spec.sequence));
        let same = cached.list(&Query::within(project).by(PROMOTIONS_BY_VECTOR, &stage.spec.vector)).await?.items;
        self.first_promoted = same.iter().filter_map(|it| it.creation_timestamp()).min();
        Ok(())
    }

    /// Returns until when a history may still be restored for a Stage that has been restored (H4).
    pub(super) fn awaits_history_until(&self) -> Option<Timestamp> {
        let is_restored =
            generation(&*self.stage) == 1 && self.stage.annotations().contains_key(annotation::PROMOTIONS);
        let created = self.stage.creation_timestamp().filter(|_| is_restored && !self.stage.spec.vector.is_empty())?;
        Some(after(created.0, RESTORE_TIME))
    }

    pub(super) fn update(&self, history: &mut StageHistorySpec, now: Timestamp) {
        let (stage, releases, now) = (&*self.stage, &mut history.releases, Time(to_the_second(now)));
        let (uid, generation) = (stage.uid().unwrap_or_default(), generation(stage));
        add_lifts(stage, &mut history.lifts);
        // A restore gives the same release a new Stage.
        match releases.first_mut().filter(|last| last.stage_uid != uid) {
            Some(last) if last.vector == stage.spec.vector && generation == 1 => {
                (last.stage_uid, last.generation) = (uid.clone(), generation);
            }
            Some(last) => note_deletion(last, stage.creation_timestamp().unwrap_or(now.clone())),
            None => {}
        }
        if stage.spec.vector.is_empty() {
            return;
        }
        if let Some(last) = releases.first_mut().filter(|last| last.stage_uid == uid && last.deleted_at.is_some()) {
            last.restored_at.get_or_insert(now.clone());
        }
        self.note_results(releases);
        if !releases.first().is_some_and(|last| last.stage_uid == uid && last.generation >= generation) {
            self.add(releases, generation, &now);
        }
        self.note_present(releases, now.clone());
        self.note_changes(releases);
        note_commits(stage, releases);
        // A version that git has held is offered again in the same generation, and may get further approvals (V47).
        if let Some(renewal) = self.writer.as_ref().filter(|writer| is_renewal(writer)) {
            add_approvals(&mut releases[0], renewal);
        }
        self.note_change_by_hand(&mut releases[0], now);
        if let Some(commit) = self.reported(COMMIT).filter(|it| it.observed_generation == Some(releases[0].generation))
        {
            releases[0].link = foreign(&commit.message);
        }
    }

    /// Names the releases by their changes, while the Stage still knows the versions (V40).
    fn note_changes(&self, releases: &mut [Release]) {
        let ledger = Ledger::of(&*self.stage);
        for release in releases.iter_mut().filter(|release| release.changes.is_empty()) {
            if let Some((from, to)) = ledger.versions(&release.previous).zip(ledger.versions(&release.vector)) {
                release.changes = foreign(&title(&committed_changes(&from, &to)).unwrap_or_default());
            }
        }
    }

    /// Notes when a change by hand begins and ends, on the release that is the newest then (D282).
    fn note_change_by_hand(&self, release: &mut Release, now: Time) {
        let present = self.reported(CHANGED_BY_HAND).map(|condition| foreign(&condition.message));
        let open = release.changed_by_hand.last_mut().filter(|last| last.ended_at.is_none());
        // Until a new release has been applied, the condition is still about the one before it.
        let is_under_way = release.served_at.is_none() && release.failed_at.is_none();
        if is_under_way || open.as_ref().map(|open| &open.change) == present.as_ref() {
            return;
        }
        if let Some(open) = open {
            open.ended_at = Some(now.clone());
        }
        if let Some(change) = present {
            let mut entry = ChangeByHand::default();
            entry.change = change;
            entry.noticed_at = Some(now);
            release.changed_by_hand.push(entry);
            release.changed_by_hand.drain(..release.changed_by_hand.len().saturating_sub(MAX_CHANGES_BY_HAND));
        }
    }

    fn reported(&self, type_: &str) -> Option<&Condition> {
        condition(&self.stage.status.as_ref()?.conditions, type_)
    }

    fn active(&self) -> Option<&ActiveVector> {
        self.stage.active()
    }

    /// Returns whether the Stage has served a vector, also if the record of that is damaged.
    fn has_record(&self) -> bool {
        self.stage.status.as_ref().is_some_and(|status| status.active.is_some())
    }

    /// Returns whether the domain `delivery` reports the traffic of the Stage.
    fn is_delivered(&self) -> bool {
        self.has_record() || self.reported(condition_type::SERVING).is_some()
    }

    /// Notes what the journal and the record say, also about releases that have been replaced.
    fn note_results(&self, releases: &mut Vec<Release>) {
        replay(&self.stage, releases);
        let Some(active) = self.active() else { return };
        let served = releases.iter_mut().find(|it| {
            self.stage.metadata.uid.as_ref() == Some(&it.stage_uid)
                && (it.generation, &it.vector) == (active.stage_generation, &active.vector)
        });
        if let Some((served, since)) = served.filter(|it| !it.aborted).zip(active.since()) {
            served.served_at.get_or_insert(Time(to_the_second(since)));
        }
    }

    /// Notes what the Stage shows about its newest release. Without a policy, nothing writes that into the journal.
    fn note_present(&self, releases: &mut Vec<Release>, now: Time) {
        let stage = &*self.stage;
        let ready = self.reported(condition_type::READY).filter(|it| it.observed_generation == Some(generation(stage)));
        let abort = Abort::of(stage, &stage.spec.vector);
        let is_going_on =
            ready.is_some_and(|it| matches!(it.reason.parse(), Ok(StageReason::Activating | StageReason::Active)));
        if releases[0].aborted && abort.is_none() && is_going_on {
            releases.insert(0, retry_of(&releases[0], releases[0].retries.unwrap_or(0) + 1, now.clone()));
            self.note_results(releases);
        }
        let last = &mut releases[0];
        if self.is_delivered() && last.served_at.is_none() {
            last.delivered = Some(true);
        }
        // After a retry, the status shows the abort for a moment longer.
        let is_own =
            |it: &&Condition| last.retries.is_none() || Some(&it.last_transition_time) > last.promoted_at.as_ref();
        match (abort, ready.and(self.reported(condition_type::STALLED)).filter(is_own)) {
            _ if last.served_at.is_some() || last.aborted => {}
            // The vector has served throughout (G52).
            _ if is_active(stage) => last.served_at.clone_from(&last.promoted_at),
            (Some(abort), _) => {
                last.failed_at = aborted_at(stage).map(Time).or(Some(now)).max(last.promoted_at.clone());
                (last.failure, last.aborted) = (foreign(&abort.to_string()), true);
            }
            (None, Some(stalled)) if last.failed_at.is_none() => {
                (last.failed_at, last.failure) =
                    (Some(stalled.last_transition_time.clone()), foreign(&stalled.message));
            }
            _ => {}
        }
    }

    /// Returns whether `release`, which has been replaced, had the traffic as far as anything shows.
    fn has_served(&self, release: &Release) -> bool {
        let has_been_active = self.active().is_some_and(|active| active.stage_generation > release.generation)
            && vector_history(&self.stage).contains(&release.vector);
        release.served_at.is_some() || !release.aborted && (!self.is_delivered() || has_been_active)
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
        let unrecorded = missed - found.len();
        let mut unknown_since = same_stage.filter(|_| unrecorded > 0).and_then(|last| last.promoted_at.clone());
        let mut gap = match unrecorded {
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
            (release.generation, release.unknown_since) = (number, unknown_since.take());
            self.follow(releases, &mut release, gap.is_empty());
            release.gap = std::mem::take(&mut gap);
            releases.insert(0, release);
            self.note_results(releases);
            let release = &mut releases[0];
            let own = match promotion {
                None => {
                    "no promotion that still exists has written it, so its author is unknown, and its time is when it was noticed"
                }
                Some(_)
                    if number < generation && self.has_record() && release.served_at.is_none() && !release.aborted =>
                {
                    "it was recorded after it had been replaced, so its result may be missing"
                }
                Some(_) => "",
            };
            release.gap = [&*release.gap, own].join("; ").trim_matches([';', ' ']).into();
        }
    }

    /// Relates a new release to those before it. `is_next`: none is missing in between.
    fn follow(&self, releases: &mut [Release], release: &mut Release, is_next: bool) {
        let Some(before) = releases.first_mut() else { return };
        let has_served = self.has_served(before);
        if self.is_delivered() && before.served_at.is_none() && has_served {
            before.unknown_since = before.unknown_since.take().or(before.promoted_at.clone());
        }
        // `promote` of an earlier vector is a rollback too.
        let served: Vec<_> = releases.iter().filter(|it| self.has_served(it)).map(|it| &*it.vector).collect();
        release.rollback |= has_served && is_earlier(&served, &release.vector, &releases[0].vector);
        if is_next {
            // A vector that has served throughout replaces nothing.
            let replaced = releases.iter().find(|it| self.has_served(it)).filter(|it| it.vector != release.vector);
            release.previous = replaced.map(|it| it.vector.clone()).unwrap_or_default();
        }
    }

    fn release(&self, promotion: Option<&VectorPromotion>, now: &Time) -> Release {
        let mut release = Release::default();
        release.stage_uid = self.stage.uid().unwrap_or_default();
        release.vector.clone_from(promotion.map_or(&self.stage.spec.vector, |it| &it.spec.vector));
        release.delivered = Some(self.is_delivered());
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
        add_approvals(&mut release, promotion);
        let comment = release.comments.first().map(|comment| comment.text.clone());
        (release.promotion, release.rollback) = (promotion.name_any(), promotion.has(&ROLLBACK));
        release.requested_by = foreign(&promotion.value(&REQUESTED_BY).unwrap_or_default());
        release.reason =
            foreign(&promotion.value(&ROLLBACK).or(promotion.value(&REASON)).or(comment).unwrap_or_default());
        let clearance = promotion.value(&CLEARANCE).unwrap_or_default();
        clearance.overrides.into_iter().for_each(|used| add_override(&mut release, used));
        release
    }
}

/// Adds who has approved `promotion` or has voted for it, and what they wrote (H9).
fn add_approvals(release: &mut Release, promotion: &VectorPromotion) {
    let approver = promotion.status.as_ref().and_then(|status| Some(status.approval.as_ref()?.approved_by.clone()));
    let comment = approver.as_ref().zip(reported(promotion, "Commented"));
    let comment = comment.map(|(by, comment)| ApprovalComment::new(by, foreign(&comment.message)));
    let clearance = promotion.value(&CLEARANCE).unwrap_or_default();
    approver.into_iter().chain(clearance.voters).for_each(|user| add_approver(release, user));
    comment.into_iter().chain(clearance.comments).for_each(|comment| add_comment(release, comment));
}

/// Notes on each release through git its commit, its pull request, and who has merged that (V126).
fn note_commits(stage: &Stage, releases: &mut [Release]) {
    for (index, entry) in Ledger::of(stage).entries.into_iter().enumerate() {
        let Some(commit) = entry.last_commit else { continue };
        let attempt = releases.iter_mut().find(|release| {
            stage.metadata.uid.as_ref() == Some(&release.stage_uid)
                && (release.generation, &release.vector) == (commit.generation, &entry.vector)
        });
        // Until git has the vector of a retry again, the commit is that of the aborted attempt.
        if let Some(release) = attempt.filter(|release| index == 0 || release.retries.is_none()) {
            release.commit = commit.id;
            release.pull_request = commit.pull_request;
            release.merged_by = commit.merged_by;
        }
    }
}

/// Notes on the newest release that its Stage is gone.
pub(super) fn note_deletion(release: &mut Release, time: Time) {
    release.deleted_at.get_or_insert(time);
    release.restored_at = None;
}
