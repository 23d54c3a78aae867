//! The next commit or pull request, and the end of the last one (V6 to V12).

use std::ops::ControlFlow;

use jiff::Timestamp;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_core::release::eligibility::{Candidate, Effect, Objection};
use konfidence_types::deployer::DeployerReason::{GitFailed, WaitingForMerge};
use kube::ResourceExt;

use super::goal::{self, Goal};
use super::{Obstacle, arrival, eligibility, forms, guards, hotfixes, message, own_changes, release, vectors};
use crate::GitError;
use crate::PullRequestState::{Closed, Conflicting, Merged};
use crate::branches::{self, Purpose};
use crate::exchange::{Answer, Proposal, is_open};
use crate::fault::Fault;
use crate::fields::{self, Values};
use crate::load::View;
use crate::record::{Aborted, Baseline, Edit, Event, Pending, Phase, Record, Release};
use crate::versions::versions_in_name;

/// Returns the record with the history and the leftovers that `answer` has read.
pub(super) fn note_history(view: &View, mut record: Record, answer: Option<&Answer>) -> Record {
    let reading = answer.and_then(|answer| answer.readings.own.as_ref());
    if let Some(reading) =
        reading.filter(|it| record.history.as_ref() != Some(&it.history) && it.continues(&view.history()))
    {
        record.history = Some((*reading.history).clone());
    }
    if let Some((_, leftovers)) = answer.and_then(|answer| answer.leftovers.as_ref()) {
        record.leftovers.clone_from(leftovers);
    }
    record
}

/// Returns the record after the step that `answer` allows, and what keeps git from the wanted vector.
pub(super) fn write(
    view: &View,
    mut record: Record,
    candidate: Option<&Candidate>,
    objections: &[Objection],
    answer: Option<&Answer>,
    now: Timestamp,
) -> (Record, Vec<Obstacle>) {
    let (goal, wanted) = goal::goal(view, &record, candidate, objections);
    let mut obstacle = None;
    if let Some(pending) = record.pending.take() {
        let standing = standing(view, &record, &pending, goal.as_ref(), answer, now);
        obstacle = settle(view, &mut record, pending, standing, answer, now);
    }
    // The end of a pending release, and an abort, may change the goal. So each is recorded first.
    if let Some(answer) = answer.filter(|_| view.record.pending.is_none() && record.committed == view.record.committed)
    {
        obstacle = begin(view, &mut record, goal.as_ref(), answer, now);
    }
    // While the host cannot be asked to close a pull request, no release begins, but a person's commit is still recorded (V52).
    let is_closing = record.pending.as_ref().is_some_and(|pending| pending.release.phase != Phase::Proposing);
    if let Some(answer) =
        answer.filter(|it| it.host_fault.is_some() && is_closing && record.pending == view.record.pending)
    {
        obstacle = begin(view, &mut record, None, answer, now).or(obstacle);
    }
    record.held.take_if(|held| goal.is_some_and(|goal| goal.stage_vector.id != held.id));
    hotfixes::forget_replaced(view, &mut record);
    if record.pending != view.record.pending {
        record.serial += 1;
    }
    (record, wanted.into_iter().chain(obstacle).collect())
}

/// Returns the record in which the pull request of the wanted vector is being closed, if it has one.
pub(super) fn without_proposal(view: &View) -> Option<Record> {
    let mut record = view.record.clone();
    let is_own = |it: &&mut Pending| it.release.id == view.wanted.id && it.release.phase == Phase::Proposing;
    let pending = record.pending.as_mut().filter(is_own)?;
    pending.release = pending.release.clone().after(Event::Unwanted)?;
    record.serial += 1;
    Some(record)
}

pub(super) fn agree(view: &View, one: &Values, other: &Values) -> bool {
    fields::differing(&view.target.fields, one, other).is_empty()
}

/// Whether a pending release is still wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    Wanted,
    /// Nothing but a newer vector speaks against its pull request, which stays if a person has worked on it (V35).
    Overtaken,
    Unwanted,
}

fn standing(
    view: &View,
    record: &Record,
    pending: &Pending,
    goal: Option<&Goal<'_>>,
    answer: Option<&Answer>,
    now: Timestamp,
) -> Standing {
    let release = &pending.release;
    if view.target.pull_request != (release.phase == Phase::Proposing) {
        return Standing::Unwanted;
    }
    if goal.is_some_and(|goal| goal.stage_vector.id == release.id) {
        // A person has asked for a rollback to the vector of this ordinary release, and the pull request has to say that.
        let has_become_rollback = release.id == view.wanted.id && !release.goes_back && view.is_rollback();
        return if has_become_rollback { Standing::Unwanted } else { Standing::Wanted };
    }
    let has_failure = record.committed.as_ref().is_some_and(|committed| committed.phase.failure().is_some());
    let may_still_enter = || {
        let objections = eligibility::check(view, &eligibility::proposed(view, record, pending, now), answer);
        objections.first().is_none_or(|first| first.effect <= Effect::Held)
    };
    let is_only_overtaken = release.phase == Phase::Proposing
        && release.id != view.wanted.id
        && !goal::goes_back(view, &view.wanted.id)
        && (release.goes_back || !has_failure);
    if is_only_overtaken && may_still_enter() { Standing::Overtaken } else { Standing::Unwanted }
}

/// Returns what has happened to a pending release. Only values show an arrival, because a squash changes authors and hashes.
pub(super) fn event(view: &View, release: &Release, standing: Standing, answer: Option<&Answer>) -> Option<Event> {
    // Only the host knows whether a person has just worked on an overtaken pull request, so it is asked first.
    let Some(answer) = answer else { return (standing == Standing::Unwanted).then_some(Event::Unwanted) };
    let request = answer.proposal.as_ref().map(|proposal| &proposal.request);
    let state = request.map(|request| request.state);
    let stays_open = release.phase == Phase::Proposing && request.is_some_and(is_open);
    let has_arrived =
        state == Some(Merged) || answer.has_passed_through || agree(view, &answer.values, &release.values);
    // A person's later commit may have been adopted while the host was not answering. A late word of the merge must not replace it.
    let is_followed = |last: &Release| {
        release.phase == Phase::Closing && last.is_adopted && !agree(view, &last.values, &release.replaced)
    };
    if hotfixes::was_committed_first(view, answer) {
        return Some(if release.phase == Phase::Proposing { Event::Unwanted } else { Event::Missed });
    }
    if has_arrived && !stays_open && !view.record.committed.as_ref().is_some_and(is_followed) {
        return Some(Event::Arrived);
    }
    if answer.host_fault.is_some() {
        let has_ended = standing == Standing::Unwanted || !agree(view, &answer.values, &release.replaced);
        return (release.phase == Phase::Proposing && has_ended).then_some(Event::Unwanted);
    }
    if release.phase != Phase::Proposing {
        return Some(Event::Missed);
    }
    // A new pull request would lose what a person has added, or would no longer be a draft.
    let needs_new_branch = state == Some(Conflicting) && !release.is_amended && !release.is_draft;
    // A merge after a person's edit would mix versions that no gate has seen.
    let is_outdated = needs_new_branch || !agree(view, &answer.values, &release.replaced);
    // Nothing aborts a revert, so one whose pull request cannot be reopened gets another.
    let is_lost_revert = view.is_active(&release.id) && answer.proposal.as_ref().is_some_and(|it| it.is_deleted);
    let is_kept = match standing {
        Standing::Wanted => true,
        Standing::Overtaken => stays_open && forms::of(view).keeps_pull_request(release),
        Standing::Unwanted => false,
    };
    (!is_kept || is_outdated || is_lost_revert).then_some(Event::Unwanted)
}

/// Moves a pending release on, and puts it back into the record unless it has ended.
fn settle(
    view: &View,
    record: &mut Record,
    mut pending: Pending,
    standing: Standing,
    answer: Option<&Answer>,
    now: Timestamp,
) -> Option<Obstacle> {
    // Its number and its branch mean nothing in another repository.
    if pending.repository.as_ref().is_some_and(|(url, branch)| *url != view.target.url || *branch != view.target.branch)
    {
        return None;
    }
    if standing == Standing::Wanted && pending.release.id == view.wanted.id && view.promotion.is_some() {
        pending.consent = eligibility::consent(view);
    }
    if let Some(answer) = answer {
        note_answer(view, &mut pending, answer, now);
    }
    // The rejection may be about the message, which the team then corrects in the target (V116).
    if standing == Standing::Wanted && pending.number.is_none() && was_rejected(view) {
        pending.message = message::of(view, record, &pending.release);
    }
    let Some(event) = event(view, &pending.release, standing, answer) else {
        let obstacle = answer.and_then(|answer| answer.proposal.as_ref()).map(|it| waiting(view, record, &pending, it));
        let fault = answer.and_then(|answer| answer.host_fault.as_ref());
        let obstacle = obstacle.or(fault.map(|why| Obstacle::Write((GitFailed, foreign(&why.to_string())))));
        let is_proposed = pending.release.phase == Phase::Proposing;
        let link = pending.release.link.clone().filter(|_| is_proposed);
        record.pending = Some(pending);
        return obstacle.or(link.map(|link| waiting_for_merge(&link, None)));
    };
    if let (Event::Arrived, Some(answer)) = (&event, answer) {
        pending.release.forced = arrival::forced_merge(view, record, &pending, answer, now);
    }
    let was_pushing = pending.release.phase == Phase::Pushing;
    let release = pending.release.after(event)?;
    match answer.filter(|_| release.phase == Phase::Syncing) {
        Some(answer) => commit(view, record, release, answer),
        None if was_pushing => {
            record.pending = Some(Pending { message: message::of(view, record, &release), release, ..pending });
        }
        None => record.pending = Some(Pending { release, ..pending }),
    }
    None
}

/// Returns whether the host has rejected the last commit, for the branch or for a pull request.
fn was_rejected(view: &View) -> bool {
    match view.exchange.as_ref().and_then(|(_, attempt)| attempt.latest()) {
        Some(Ok(answer)) => matches!(answer.host_fault, Some(GitError::Rejected(_))),
        Some(Err(failed)) => matches!(failed.fault, Fault::Git(GitError::Rejected(_))),
        None => false,
    }
}

fn note_answer(view: &View, pending: &mut Pending, answer: &Answer, now: Timestamp) {
    let release = &mut pending.release;
    if let Some(baseline) = &answer.baseline {
        let revision = baseline.revision.clone().or(release.baseline.revision.take());
        release.baseline = Baseline { revision, ..baseline.clone() };
    }
    if let Some(proposal) = &answer.proposal {
        pending.number = Some(proposal.request.number);
        pending.head = pending.head.take().or(proposal.pushed.clone());
        release.link = Some(proposal.request.url.clone());
        release.is_amended = forms::of(view).follows_git() && proposal.is_amended(pending.head.as_deref());
        release.is_draft = view.target.auto_merge && proposal.request.is_draft;
        let head = &proposal.request.head;
        if view.target.auto_merge && pending.head_seen.as_ref().is_none_or(|(seen, _)| seen != head) {
            pending.head_seen = Some((head.clone(), now));
        }
    } else if answer.host_fault.is_none() {
        release.link = Some(release::link_to(view, &answer.head));
    }
}

fn waiting_for_merge(link: &str, remark: Option<&String>) -> Obstacle {
    let remark = remark.map(|remark| format!("; {}", foreign(remark))).unwrap_or_default();
    Obstacle::Write((WaitingForMerge, format!("the pull request {link} is waiting to be merged{remark}")))
}

/// Returns what follows from a pull request that is still wanted, and is not merged.
fn waiting(view: &View, record: &mut Record, pending: &Pending, proposal: &Proposal) -> Obstacle {
    let link = &proposal.request.url;
    if proposal.request.state != Closed {
        return waiting_for_merge(link, proposal.remark.as_ref());
    }
    let closed = format!("the pull request {link} was {}", if proposal.is_deleted { "deleted" } else { "closed" });
    if !view.is_active(&pending.release.id) {
        return Obstacle::Abort(closed);
    }
    // A person has declined the revert, so a newer vector no longer waits for it.
    if let Some(failed) = record.committed.take_if(|failed| matches!(failed.phase, Phase::Overtaken { .. })) {
        record.committed = failed.after(Event::Abort(Aborted::Automatically));
    }
    Obstacle::Write((GitFailed, format!("{closed}; reopen it, or promote another vector")))
}

pub(super) fn commit(view: &View, record: &mut Record, release: Release, answer: &Answer) {
    if let Some(failed) = record.committed.as_mut().filter(|_| release.is_partial) {
        // No vector has these values, so the next read of git takes them for another writer's.
        failed.own = None;
    } else {
        let commit = agree(view, &answer.values, &release.values).then(|| answer.head.clone());
        let brought_by = arrival::release_commit(view, &release, answer);
        record.committed = Some(Release { commit, arrival: arrival::of(view, answer), brought_by, ..release });
        record.edit = None;
    }
    record.held = None;
    record.serial += 1;
}

/// Returns the values that git has unless another writer has changed them. `None`: they are not known yet.
pub(super) fn expected(view: &View, record: &Record) -> Option<Values> {
    let Some(committed) = &record.committed else {
        let first = Some(&view.wanted).filter(|wanted| versions_in_name(&wanted.vector).is_some());
        return view
            .active
            .as_ref()
            .or(first)
            .map_or(Some(Values::new()), |it| goal::values_of(view, record, it)?.ok());
    };
    // A field that has moved to another file is still expected to have its component's version.
    let mut values = committed.values.clone();
    if let Some(versions) = record.versions.get(&committed.vector) {
        fields::complete(&view.target.fields, &mut values, versions);
    }
    Some(values)
}

/// Records the values of another writer (V8), or else those of the fields that the target has gained.
fn note_edit(view: &View, record: &mut Record, expected: &Values, answer: &Answer) {
    if !agree(view, &answer.values, expected) {
        record.edit.take_if(|edit| edit.values != answer.values);
        record.edit.get_or_insert_with(|| Edit {
            values: answer.values.clone(),
            resumed: view.resumed(),
            adoption: None,
        });
        return;
    }
    record.edit = None;
    let Some(committed) = &mut record.committed else { return };
    committed.values.clone_from(&answer.values);
    let all = &view.target.fields;
    record.unversioned.retain(|name, _| all.iter().any(|field| field.component == *name));
    let Some(versions) = record.versions.get(&committed.vector) else { return };
    for name in all.iter().map(|field| &field.component).filter(|name| !versions.contains_key(*name)) {
        record.unversioned.extend(fields::version_of(all, name, &answer.values).map(|version| (name.clone(), version)));
    }
}

/// Begins the release of `goal`, unless git has that already.
fn begin(
    view: &View,
    record: &mut Record,
    goal: Option<&Goal<'_>>,
    answer: &Answer,
    now: Timestamp,
) -> Option<Obstacle> {
    if let ControlFlow::Break(obstacle) = forms::of(view).adopt(view, record, answer, now) {
        return obstacle;
    }
    let expected = expected(view, record)?;
    note_edit(view, record, &expected, answer);
    // The goal's values depend on what was just noted, so that is recorded first. So are versions that were just read,
    // because the earlier stages' histories are asked for only then (V45).
    let was_known = |goal: &&Goal<'_>| view.record.versions.contains_key(&goal.stage_vector.vector);
    let goal = goal.filter(was_known).filter(|_| record.unversioned == view.record.unversioned)?;
    let is_committed = record.committed.as_ref().is_some_and(|committed| committed.id == goal.stage_vector.id);
    // A partial revert depends on the other writer's values, so those are recorded first.
    if if goal.is_partial { record.edit != view.record.edit } else { record.edit.is_none() && is_committed } {
        return None;
    }
    let mut release = release::new(view, record, goal, answer, now);
    if agree(view, &answer.values, &release.values) {
        if record.edit.is_some() && record.committed.is_some() && !goal.is_partial {
            if vectors::awaits_source(view, record) {
                return None;
            }
            let hotfixes = hotfixes::adopt(view, record, &mut release, &expected);
            record.hotfixes.extend(hotfixes);
        }
        commit(view, record, release, answer);
        return None;
    }
    if record.edit.as_ref().is_some_and(|edit| !view.is_resumed_since(edit.resumed.as_ref())) && !goal.is_partial {
        return None;
    }
    if let Some(refusal) = guards::check(view, record, goal) {
        return Some(Obstacle::Write(refusal));
    }
    release.note = release::note_on_return(record).filter(|_| release.goes_back);
    release.own = (!release.goes_back).then(|| own_changes::new(view, record, &release));
    release.phase = if view.target.pull_request { Phase::Proposing } else { Phase::Pushing };
    let attempt = fnv(&format!("{:?} {} {}", view.deployment_target.uid(), record.serial, answer.head), 8);
    let purpose = match release.goes_back {
        true if view.is_active(&release.id) => Purpose::Revert,
        true => Purpose::Rollback,
        false => Purpose::Release,
    };
    record.pending = Some(Pending {
        repository: Some((view.target.url.clone(), view.target.branch.clone())),
        parent: answer.head.clone(),
        message: message::of(view, record, &release),
        description: message::description(view, record, &release, now).unwrap_or_default(),
        branch: branches::name(&release.id, &attempt, purpose, &branches::identity(&*view.stage)),
        number: None,
        head: None,
        head_seen: None,
        generation: view.stage.metadata.generation,
        consent: eligibility::consent(view),
        release,
    });
    None
}
