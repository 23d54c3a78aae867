//! The revert of what Konfidence has written, where no abort can lead to it: after the activation, or beside another writer's commit.
//!
//! ```text
//!   active, and its pods keep crashing (V97) ─► Stage: `recalled` ─► promotion: a rollback
//!   failed beside another writer's values (V100) ─► a commit of the own fields ─► git has a new vector
//! ```

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::STYLE;
use konfidence_sdk_core::kernel::{Step, Write};
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::rollbacks::ROLLBACK_STARTED;
use konfidence_sdk_core::marks::{MARK, Marked, RECALLED, Recall};
use konfidence_sdk_core::release::recall::{self, DEFAULT_WATCH};
use konfidence_sdk_core::release::versions::committed_changes;
use konfidence_sdk_core::release::way_back::way_back;
use konfidence_types::delivery::ActiveVector;

use super::goal::{Cause, Goal};
use super::{confirm, guards, stores, suspects};
use crate::evidence::ReleaseCheck;
use crate::exchange::Answer;
use crate::fields::{self, Values};
use crate::load::View;
use crate::observe::workloads::Workload;
use crate::record::{Aborted, Outcome, OwnChange, Record, Release};
use crate::{Action, GitReleases};

/// How much earlier another app may have begun to crash, and still have the same cause.
const SAME_CAUSE: SignedDuration = SignedDuration::from_mins(2);

/// Returns what a promotion's `release` is about to write.
pub(super) fn new(view: &View, record: &Record, release: &Release) -> Box<OwnChange> {
    // A revert goes back to the active vector, also from a release that has replaced one which never became active.
    let unfinished =
        record.committed.as_ref().filter(|last| !view.is_active(&last.id)).and_then(|last| last.own.as_ref());
    let mut previous = release.replaced.clone();
    previous.extend(unfinished.map(|own| own.previous.clone()).unwrap_or_default());
    let changed = fields::differing(&view.target.fields, &previous, &release.values);
    let has_chart = changed.iter().any(|field| guards::is_chart(record, field));
    let keys: BTreeSet<_> = changed.into_iter().map(fields::key).collect();
    previous.retain(|key, _| keys.contains(key));
    let inventory = || unfinished.map_or_else(|| stores::inventory(view), |own| own.inventory.clone());
    Box::new(OwnChange {
        previous,
        watch: view.target.flow.as_ref().and_then(|flow| flow.watch).unwrap_or(DEFAULT_WATCH).as_signed_duration(),
        inventory: has_chart.then(inventory).flatten(),
        ..OwnChange::default()
    })
}

/// Returns when the watch of `release` ends. `None`: it has not become active yet.
fn end_of_watch(view: &View, release: &Release, own: &OwnChange) -> Option<Timestamp> {
    let activation = view.stage.active().filter(|_| view.is_active(&release.id)).and_then(ActiveVector::since);
    own.watch_ends.or(activation.map(|since| after(since, own.watch)))
}

/// Returns the part of the `last` release that is still Konfidence's to revert once another writer has committed `values`.
pub(super) fn remaining(view: &View, last: &Release, values: &Values, now: Timestamp) -> Option<Box<OwnChange>> {
    ablate!(AdoptionEndsRevert => return None);
    let mut own = last.own.clone()?;
    own.watch_ends = end_of_watch(view, last, &own);
    let all = &view.target.fields;
    let theirs = fields::differing_components(all, &last.values, values);
    own.previous
        .retain(|key, _| all.iter().any(|field| fields::key(field) == *key && !theirs.contains(&field.component)));
    if last.phase.failure() == Some(Aborted::Automatically) {
        own.outcome.get_or_insert(Outcome::Revert(format!("{} has failed", last.vector)));
    }
    let began = last.timers.trouble_since.unwrap_or(now);
    (!own.previous.is_empty() && own.watch_ends.is_none_or(|end| began < end)).then_some(own)
}

pub(super) fn components(view: &View, own: &OwnChange) -> BTreeSet<String> {
    let written = view.target.fields.iter().filter(|field| own.previous.contains_key(&fields::key(field)));
    written.map(|field| field.component.clone()).collect()
}

/// Notes what the cluster shows of the own fields of `release`, and what follows from its `failure`.
pub(super) fn watch(
    view: &View,
    record: &Record,
    release: &mut Release,
    failure: Option<&String>,
    answer: Option<&Answer>,
    now: Timestamp,
) {
    let Some(mut own) = release.own.clone() else { return };
    // A rollback has its own ways to end. If a person cancels it, it is not asked for again.
    if view.stage.value(&ROLLBACK_STARTED).is_some_and(|started| started.from == release.vector) {
        own.outcome = own.outcome.map(|_| Outcome::Keep(String::new()));
    }
    let end = end_of_watch(view, release, &own);
    if own.outcome.is_none() && end.is_none_or(|end| release.timers.trouble_since.unwrap_or(now) < end) {
        let (values, baseline) = (release.values.clone(), release.baseline.clone());
        let part = Release { values, baseline, changed: components(view, &own), ..Release::default() };
        let check = ReleaseCheck::new(&view.target, &part, &record.charts, None, now);
        check.note_jobs(&mut own.jobs, &view.observed);
        if let Some(failure) = failure {
            own.is_chart_harmless = own.inventory.as_ref().is_some_and(|before| stores::can_go_back_to(view, before));
            let has_failed = match end {
                Some(_) => keeps_crashing(view, &check),
                None => release.is_adopted && !check.fails_only_elsewhere(&view.observed),
            };
            let reason = end.and_then(|_| reason_to_keep(view, record, (release, &own), &check, answer));
            own.outcome = has_failed.then(|| reason.map_or(Outcome::Revert(foreign(failure)), Outcome::Keep));
        }
    }
    release.own = Some(own);
}

fn keeps_crashing(view: &View, check: &ReleaseCheck<'_>) -> bool {
    ablate!(NoWatch => return false);
    check.keeps_crashing(&view.observed)
}

/// Returns why a revert of an active release may do harm, or would not help.
fn reason_to_keep(
    view: &View,
    record: &Record,
    (release, own): (&Release, &OwnChange),
    check: &ReleaseCheck<'_>,
    answer: Option<&Answer>,
) -> Option<String> {
    if let Some((job, _)) = own.jobs.iter().find(|(_, is_new)| **is_new) {
        return Some(format!("the release has run {job}, and the previous version may not work after that"));
    }
    let is_recent = |since: Timestamp| release.timers.trouble_since.is_some_and(|own| own <= after(since, SAME_CAUSE));
    let app = view.failing_apps.iter().find(|(_, since)| is_recent(*since)).map(|(name, _)| format!("the app {name}"));
    if let Some(other) = check.crashing_bystander(&view.observed).map(Workload::id).or(app) {
        return Some(format!("{other} has begun to fail too, although this release has not changed it"));
    }
    if let Some(commit) = answer.and_then(|answer| suspects::since_release(view, answer)) {
        return Some(format!("the commit {commit} has changed the configuration since"));
    }
    let changed = if release.is_adopted {
        components(view, own)
    } else {
        let Some(to) = previous_vector(view, release) else {
            return Some("the stage has no earlier version that it could safely go back to".into());
        };
        let ledger = Ledger::of(&*view.stage);
        let changes = ledger.present().zip(ledger.versions(&to)).map(|(present, to)| committed_changes(&present, &to));
        changes.map_or(components(view, own), |all| all.into_iter().map(|change| change.component).collect())
    };
    let mut fields = view.target.fields.iter().filter(|field| changed.contains(&field.component));
    let risky = fields.find(|field| guards::may_lose_data(view, record, field, own.is_chart_harmless))?;
    Some(format!("downgrading {} could lose data", risky.component))
}

fn previous_vector(view: &View, release: &Release) -> Option<String> {
    let good = way_back(&*view.stage, view.activated(), &release.vector).into_iter().find(|it| it.flaw.is_none())?;
    (!good.undoes_commit).then_some(good.vector)
}

/// Returns what the Stage adds to the failure of `release`.
pub(super) fn remark(view: &View, release: &Release) -> Option<String> {
    Some(match release.own.as_ref().and_then(|own| own.outcome.as_ref()) {
        Some(Outcome::Revert(_)) => "Konfidence is reverting its release".into(),
        Some(Outcome::Keep(reason)) if !reason.is_empty() => format!(
            "Konfidence does not revert it, because {reason}; go back with `konfidence rollback {}`",
            super::forms::of(view).argument(view)
        ),
        _ if release.is_adopted => "Konfidence does not revert this version, because someone else committed it".into(),
        _ => return None,
    })
}

/// Returns the previous values of the own fields, if those have failed beside another writer's.
pub(super) fn partial_revert<'a>(view: &'a View, record: &Record) -> Option<Goal<'a>> {
    let release = record.committed.as_ref()?;
    let has_failed = release.late_failure().is_some() || release.phase.failure() == Some(Aborted::Automatically);
    let own = match &record.edit {
        // An app first adopts the other writer's values.
        Some(_) if view.app.is_some() => return None,
        Some(edit) => remaining(view, release, &edit.values, Timestamp::MIN)?,
        None => release.own.clone().filter(|_| release.is_adopted)?,
    };
    let stage_vector = view.active.as_ref().filter(|_| has_failed)?;
    Some(Goal { stage_vector, values: own.previous, cause: Cause::Failure, is_partial: true })
}

/// Returns the steps that ask promotion for the rollback of a release which has failed its watch, or that end such a request.
pub(super) fn recall(view: &View, now: Timestamp) -> Vec<Step<GitReleases>> {
    let stage = &*view.stage;
    if Recall::of(stage).is_some() {
        return Vec::new();
    }
    let release = view.record.committed.as_ref().filter(|it| !it.is_adopted && view.record.edit.is_none());
    // A commit that is being pushed may already have replaced it.
    let is_pushing = view.record.pending.is_some() && !view.target.pull_request;
    let failed =
        release.filter(|_| !is_pushing).and_then(|it| Some((it, it.late_failure()?, previous_vector(view, it)?)));
    let Some((release, reason, to)) = failed else {
        // The policies of a Stage need the request until the rollback runs, and then remove it.
        let is_over = stage.has(&RECALLED) && !stage.has(&MARK);
        let write = is_over.then(|| Write::edit(stage, |stage| stage.put(&RECALLED, None)));
        return Vec::from_iter(write.map(|write| Step::write(Action::NoteGit, write)));
    };
    let (write, event) = recall::request(STYLE, stage, &release.vector, Some(to), reason, now);
    vec![confirm(&*view.deployment_target), Step::write(Action::Abort, write).event(event)]
}
