//! When the repository is asked, which of its answers still holds, and when Argo CD or Flux is nudged.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::REQUESTED_AT;
use konfidence_sdk_core::kernel::{BackOff, OnFailure, Plan, Step, Write};
use konfidence_sdk_core::release::eligibility::{Candidate, Histories, Objection, Origin};
use konfidence_sdk_core::store::{Key, Object, ObjectStore, Version};
use kube::core::ApiResource;
use serde_json::{Value, json};

use super::{INTERVAL, confirmed, eligibility, forms, goal, release, suspects, writing};
use crate::domain::Nudge;
use crate::exchange::{Answer, Exchange, NextPush, Question, WayBack, follows_head};
use crate::fault::Fault;
use crate::load::View;
use crate::observe::kinds::{Application, Body, HelmRelease};
use crate::observe::{Kind, Observed, argocd, condition};
use crate::record::{Phase, Record, Release};
use crate::{Action, Effect, GitReleases, GitStore, Remote, branches, fields};

const RETRIES: BackOff = BackOff::new(SignedDuration::from_secs(1), INTERVAL);
/// How old a head may be that a new Stage takes from another Stage's fetch.
const NEW_STAGE_HEAD_AGE: Duration = Duration::from_secs(1);
/// How often an open pull request is read.
const PULL_REQUEST_INTERVAL: SignedDuration = SignedDuration::from_secs(15);
/// The same while our other pull requests wait for it.
const TURN_INTERVAL: SignedDuration = SignedDuration::from_secs(3);

pub(super) fn question(view: &View, remote: &Remote, now: Timestamp) -> Question {
    let record = &view.record;
    let proposed = record.pending.as_ref().filter(|pending| pending.release.phase == Phase::Proposing);
    let candidate = proposed.map(|pending| eligibility::proposed(view, record, pending, now));
    let wanted = record.pending.is_none().then(|| eligibility::wanted(view, record, now)).flatten();
    let objections = wanted.as_ref().map(|wanted| eligibility::check(view, wanted, None)).unwrap_or_default();
    // The recorded histories may be a poll behind. So git is read for the earlier stages once nothing else is in the way.
    let needs_histories = candidate.as_ref().or(wanted.as_ref()).is_some_and(|it| it.consent.origin != Origin::Return)
        && objections.is_empty();
    let may_push =
        !view.target.pull_request && record.pending.is_none() && record.edit.is_none() && !view.is_adoption();
    let goal = may_push.then(|| goal::goal(view, record, wanted.as_ref(), &objections).0).flatten();
    let next_push =
        goal.map(|goal| &goal.stage_vector.id).filter(|id| record.committed.as_ref().is_some_and(|it| it.id != **id));
    Question {
        remote: remote.clone(),
        target: view.target.clone(),
        serial: record.serial,
        pending: record.pending.clone(),
        wanted: record.pending.as_ref().map(|_| view.wanted.id.clone()),
        candidate,
        earlier: if needs_histories { view.source.branches.clone() } else { Vec::new() },
        next_push: next_push.map(|id| NextPush { id: id.clone(), goes_back: goal::goes_back(view, id) }),
        way_back: way_back(view, wanted.as_ref(), &objections),
    }
}

/// Returns the revert or rollback that is due or has yet to run, once the stage's files have been refused (V138).
fn way_back(view: &View, wanted: Option<&Candidate>, objections: &[Objection]) -> Option<WayBack> {
    let committed = view.record.committed.as_ref().filter(|_| has_refused_files(view))?;
    if let Some(pending) = &view.record.pending {
        // A release that is being withdrawn writes nothing, and has to end first.
        let is_ending = !matches!(pending.release.phase, Phase::Pushing | Phase::Proposing);
        let is_in_the_way = is_ending && (committed.phase.failure().is_some() || view.is_rollback());
        return (is_in_the_way || pending.release.goes_back).then(WayBack::default);
    }
    let goal = goal::goal(view, &view.record, wanted, objections).0;
    if let Some(goal) = goal.filter(|it| it.is_partial || it.stage_vector.id != committed.id) {
        let goes_back = goal::goes_back(view, &goal.stage_vector.id);
        return goes_back.then(|| WayBack { values: goal.values, left: committed.values.clone() });
    }
    let has_returned = committed.phase == Phase::Running && view.is_active(&committed.id);
    (committed.goes_back && !has_returned)
        .then(|| WayBack { values: committed.values.clone(), left: committed.replaced.clone() })
}

/// Returns whether the stage's files have been refused, and have since been checked at most for a way back.
pub(super) fn has_refused_files(view: &View) -> bool {
    view.exchange.as_ref().is_some_and(|(last, _)| last.question.way_back.is_some()) || refusal_of_files(view).is_some()
}

/// Returns why the last exchange has refused a line of the stage's files, if it has.
pub(super) fn refusal_of_files(view: &View) -> Option<&Fault> {
    let failed = view.exchange.as_ref()?.1.latest()?.as_ref().err()?;
    matches!(failed.fault, Fault::Line { .. }).then_some(&failed.fault)
}

/// Returns the latest answer to `question`, or why there is none. `None`: it has not been asked yet.
pub(super) fn answer<'a>(view: &'a View, question: &Question) -> Option<Result<&'a Answer, &'a Fault>> {
    let (_, attempt) = view.exchange.as_ref().filter(|(last, _)| last.question == *question)?;
    Some(attempt.latest()?.as_deref().map_err(|failed| &failed.fault))
}

/// Returns the commits at which the fields have to be read. In a busy repository, Argo CD may never report ours.
fn revisions(view: &View) -> BTreeSet<String> {
    let Some(release) = view.record.committed.as_ref().filter(|release| release.phase == Phase::Syncing) else {
        return BTreeSet::new();
    };
    let revisions = view.observed.iter().flat_map(|object| {
        // A version that only a status shows has to be in the object's present commit too (V94).
        let is_open =
            !release.fetched_by.contains(&object.name.to_string()) || release.seen_in.values().any(BTreeSet::is_empty);
        let synced = object.synced_revision(&view.target).filter(|_| object.name.kind == Kind::Application);
        let hydrated = object.body.as_ref().and_then(|body| argocd::failed_hydration(body)?["drySHA"].as_str());
        [object.revision(&view.target).filter(|_| is_open), synced, hydrated]
    });
    let others = revisions.flatten().filter(|commit| !commit.is_empty() && release.commit.as_deref() != Some(commit));
    others.map(str::to_owned).collect()
}

/// Returns when `question` is asked next, and how old a head may be that answers it. `None`: an exchange runs.
fn schedule(
    view: &View,
    question: &Question,
    revisions: &BTreeSet<String>,
    needs_log: bool,
    now: Timestamp,
) -> Option<(Timestamp, Duration)> {
    let form = forms::of(view);
    let Some((last, attempt)) = &view.exchange else {
        // A set-up creates many Stages at once, which have recorded nothing that an older head could contradict.
        let is_new = view.record.committed.is_none() && question.pending.is_none();
        return Some((now, if is_new { NEW_STAGE_HEAD_AGE } else { Duration::ZERO }));
    };
    // A release that only waits for its round has written nothing, and must not delay the Stage's revert.
    let goes_back = |question: &Question| question.next_push.as_ref().map(|next| next.goes_back);
    let delays_revert = (goes_back(&last.question), goes_back(question)) == (Some(false), Some(true));
    // A commit may still be waiting for the others of its round when its gate closes. It is then taken out (V89).
    let phase = |question: &Question| question.pending.as_ref().map(|pending| pending.release.phase.clone());
    let is_unwanted = (phase(&last.question), phase(question)) == (Some(Phase::Pushing), Some(Phase::Fencing));
    if attempt.is_running() && (delays_revert || is_unwanted) {
        return Some((now, Duration::ZERO));
    }
    // Its end wakes the Stage. Cancelling it could leave a pull request that opens after the search for it.
    if attempt.is_running() {
        return None;
    }
    let interval = if question.pending.is_some() { PULL_REQUEST_INTERVAL } else { INTERVAL };
    let retry = attempt.retry_at(RETRIES, now);
    let lacks_log = needs_log && last.history_since.is_none();
    let max_age = if lacks_log { Duration::ZERO } else { form.shared_head_age(interval, retry.is_some()) };
    if last.question == *question {
        let is_complete = revisions.is_subset(&last.revisions) && !lacks_log;
        let proposal = answer(view, question).and_then(|answer| answer.ok()?.proposal.as_ref());
        let poll = match proposal {
            _ if !is_complete => now,
            Some(proposal) if proposal.has_turn => after(attempt.ended(now), TURN_INTERVAL),
            _ => form.next_poll(attempt.ended(now), interval),
        };
        let poll = proposal.and_then(|proposal| proposal.retry_at).map_or(poll, |time| time.min(poll));
        return Some((retry.unwrap_or(poll), max_age));
    }
    // A push fails unless its parent is still the head, so the histories of its own branch need no new fetch.
    let is_leased =
        !view.target.pull_request && question.earlier.iter().all(|earlier| earlier.remote == question.remote);
    let (earlier, next_push) = (question.earlier.clone(), question.next_push.clone());
    let differs_in_histories = Question { earlier, next_push, ..last.question.clone() } == *question;
    // If the record has just taken over the last answer, such as our own push, that need not be read back.
    let is_recorded = |answer: &Answer| {
        view.record.committed.as_ref().is_some_and(|release| writing::agree(view, &answer.values, &release.values))
    };
    let follows_answer = question.pending.is_none()
        && (&last.question.remote, &last.question.target) == (&question.remote, &question.target)
        && matches!(&attempt.result, Some(Ok(answer)) if is_recorded(answer));
    Some((now, if is_leased && (differs_in_histories || follows_answer) { max_age } else { Duration::ZERO }))
}

pub(super) fn ask(view: &View, question: Question, is_troubled: bool, now: Timestamp, plan: &mut Plan<GitReleases>) {
    let troubled = view.record.committed.as_ref().filter(|_| is_troubled);
    let history_since = troubled.and_then(|release| release.baseline.revision.clone());
    let revisions = revisions(view);
    let Some((due, max_age)) = schedule(view, &question, &revisions, history_since.is_some(), now) else { return };
    if now < due {
        return plan.wake_at(due);
    }
    let mut recorded = Histories::of_own(view.history());
    if question.candidate.is_some() || !question.earlier.is_empty() {
        recorded = eligibility::recorded_histories(view);
    }
    let may_read_more = recorded.own.is_cut && !recorded.own.is_deep;
    let same_branch = view.source.branches.iter().filter(|earlier| earlier.remote == question.remote);
    let is_going_back = question.pending.as_ref().is_some_and(|pending| pending.release.goes_back);
    let is_running = |release: &Release| release.id == view.wanted.id && release.phase == Phase::Running;
    let is_at_rest = question.pending.is_none() && view.record.committed.as_ref().is_some_and(is_running);
    let follower = view.observed.iter().find(|object| !is_at_rest && follows_head(object, &view.target));
    let others: Vec<_> = view.siblings.iter().map(|sibling| (&*sibling.name, sibling.target.as_ref())).collect();
    let exchange = Exchange {
        own_keys: fields::OwnKeys::new(&view.landscape, &view.target, &others),
        follower_of_head: follower.map(|application| application.name.to_string()),
        revisions,
        applied_paths: if history_since.is_some() { suspects::applied_paths(view) } else { BTreeSet::new() },
        history_since,
        baseline: question.pending.as_ref().map(|_| release::baseline(view, &view.record, now)),
        last: view.exchange.as_ref().and_then(|(_, attempt)| attempt.latest()?.clone().ok()),
        last_proposal: view.exchange.as_ref().and_then(|(_, attempt)| match attempt.latest()? {
            Ok(answer) => answer.proposal.clone(),
            Err(failed) => failed.proposal.as_deref().cloned(),
        }),
        known: view.record.committed.as_ref().map(|it| (it.commit.clone(), it.values.clone())),
        needed: if may_read_more { forms::of(view).needed_versions(view) } else { Vec::new() },
        older: view.versions_of_later_stages(),
        at_set_up: forms::of(view).versions_at_set_up(),
        follows_git: forms::of(view).follows_git(),
        depends_on: same_branch.flat_map(|earlier| fields::files(&earlier.fields)).collect(),
        sides: if is_going_back { None } else { view.source.sides.clone() },
        identity: if view.target.pull_request { branches::identity(&*view.stage) } else { String::new() },
        joins_round: view.exchange.as_ref().is_none_or(|(last, _)| last.question != question),
        recorded,
        max_age,
        now,
        question,
    };
    let is_write = (exchange.question.pending.is_some() && exchange.resting_proposal().is_none())
        || exchange.looks_for_leftovers();
    let step = Step::effect(Action::Exchange, Effect::Exchange(Key::of(&*view.stage), Box::new(exchange))).continuing();
    plan.steps.extend(if is_write { confirmed(view, vec![step]) } else { vec![step] });
}

/// Returns the stage's own objects that would not apply `release` by themselves (V16).
pub(super) fn stuck_objects<'a>(view: &'a View, release: &'a Release) -> impl Iterator<Item = &'a Observed> {
    let own = view.observed.iter().filter(|object| release.phase == Phase::Syncing && object.shared_with.is_none());
    own.filter(|object| {
        let Some(body) = &object.body else { return false };
        let before = release.baseline.objects.get(&object.name.to_string());
        let is_earlier = before.is_some_and(|before| before.attempt == object.before().attempt)
            || object.synced_revision(&view.target).is_some_and(|commit| is_superseded(view, release, commit));
        match object.name.kind {
            // The sync of a failed release may wait for ever for its pods, and Argo CD retries a sync with its old commit.
            Kind::Application if object.neighbours.is_none() => {
                is_earlier && (release.goes_back || argocd::is_retrying(body)) && argocd::phase(body) == "Running"
            }
            // A stalled one does not read its `valuesFrom` again.
            Kind::HelmRelease => condition(body, "Stalled")["status"] == "True",
            _ => false,
        }
    })
}

/// Returns whether `commit` is known to have other values than `release`.
fn is_superseded(view: &View, release: &Release, commit: &str) -> bool {
    let answer = view.exchange.as_ref().and_then(|(_, attempt)| attempt.latest()?.as_ref().ok());
    let values = answer.and_then(|answer| answer.earlier.get(commit)?.as_ref());
    values.is_some_and(|values| !fields::differing(&view.target.fields, values, &release.values).is_empty())
}

/// Asks each Application for a refresh. By itself, Argo CD reads git every three minutes.
pub(super) fn refreshes(view: &View) -> Vec<Step<GitReleases>> {
    let refresh = |application: &Body| {
        let mut annotations = json!({"argocd.argoproj.io/refresh": "normal"});
        if argocd::has_hydrator(application) {
            annotations["argocd.argoproj.io/hydrate"] = "normal".into();
        }
        json!({"metadata": {"annotations": annotations}})
    };
    let applications = view.observed.iter().filter(|object| object.name.kind == Kind::Application);
    applications
        .filter_map(|object| {
            object.body.as_ref().map(|body| nudge(view, object, &Application(body.clone()), refresh(body)))
        })
        .collect()
}

/// Returns the requests to Argo CD and Flux that follow the write of `next` (V16).
pub(super) fn nudges(view: &View, next: &Record) -> Vec<Step<GitReleases>> {
    let Some(release) = &next.committed else { return Vec::new() };
    let last = view.record.committed.as_ref();
    if last.map_or(!release.is_adopted, |last| last.id != release.id || last.commit != release.commit)
        && release.link.is_some()
    {
        return refreshes(view);
    }
    let nudged = release.timers.nudged.filter(|_| last.is_none_or(|last| last.timers.nudged != release.timers.nudged));
    let steps = stuck_objects(view, release).filter_map(|object| {
        let (body, now) = object.body.clone().zip(nudged)?;
        Some(match object.name.kind {
            Kind::Application => {
                nudge(view, object, &Application(body), json!({"status": {"operationState": {"phase": "Terminating"}}}))
            }
            _ => nudge(view, object, &HelmRelease(body), json!({"metadata": {"annotations": {REQUESTED_AT: now}}})),
        })
    });
    steps.collect()
}

fn nudge<K: Object>(view: &View, observed: &Observed, object: &K, mut merge: Value) -> Step<GitReleases>
where
    dyn GitStore: ObjectStore<K>,
{
    if let Some(kubeconfig) = forms::of(view).kubeconfig(&observed.name.cluster) {
        merge["metadata"]["namespace"] = json!(object.meta().namespace);
        merge["metadata"]["name"] = json!(object.meta().name);
        merge["metadata"]["resourceVersion"] = json!(object.meta().resource_version);
        let nudge = Nudge { kubeconfig: kubeconfig.clone(), kind: ApiResource::erase::<K>(&()), patch: merge };
        return Step::effect(Action::Nudge, Effect::Nudge(Box::new(nudge))).continuing();
    }
    let write = Write::patch(&Key::of(object), Version::of(object), merge);
    Step::write(Action::Nudge, write).on_failure(OnFailure::CONVENIENCE).continuing()
}
