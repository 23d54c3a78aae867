//! Whether the committed release runs or has failed: the verdict of its evidence, and how long that has lasted (V13 to V16, V20).

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::{Marked, UNPROVEN};
use konfidence_types::GoDuration;
use konfidence_types::deployer::DeployerReason::{
    ClusterUnreachable, Deploying, DeploymentStalled, Unconfirmed, Updating, VectorDeployed, WaitingForSync,
};

use super::suspects::suspects;
use super::{digests, own_changes};
use crate::evidence::{self, Digest, ReleaseCheck, Row, Source, State};
use crate::exchange::Answer;
use crate::load::View;
use crate::observe::Sight;
use crate::observe::workloads::Progress;
use crate::record::{Aborted, Event, Health, Phase, Record, Release, Timers};

const TIMEOUT: SignedDuration = SignedDuration::from_mins(10);
/// How long a failure has to last. A pod may crash until a migration has ended, and an HPA makes an Application `Degraded` briefly.
const PATIENCE: SignedDuration = SignedDuration::from_secs(90);
/// How long a later rollout may take before the stage is not ready, and how long all has to be well until a trouble has ended.
const GRACE: SignedDuration = SignedDuration::from_mins(1);
/// How long Argo CD or Flux may take to notice a commit. Argo CD polls every three minutes.
const POLLING: SignedDuration = SignedDuration::from_mins(4);
/// How long an abort waits for the history of the branch.
const HISTORY_WAIT: SignedDuration = SignedDuration::from_secs(10);
/// How often the objects are read while something happens, while a release waits for a person, and at rest.
const POLLS: [SignedDuration; 3] =
    [SignedDuration::from_secs(2), SignedDuration::from_secs(10), SignedDuration::from_secs(20)];
/// How often an applier that is stuck is nudged.
const NUDGE_INTERVAL: SignedDuration = SignedDuration::from_secs(20);

/// What the cluster shows of the committed release.
#[expect(clippy::struct_excessive_bools, reason = "they are independent findings")]
pub(super) struct Watch {
    pub(super) progress: Verdict,
    /// Whether the release itself has failed.
    pub(super) has_failed: bool,
    /// Whether anything fails, so that the history of the branch is needed.
    pub(super) is_troubled: bool,
    /// Whether a pod or a sync fails while this release is what runs. `None`: its pods are not seen, so the last finding stays.
    pub(super) is_failing: Option<bool>,
    /// How the release's own pods or its own sync fail. That holds it in the next stage.
    pub(super) own_failure: Option<String>,
    /// Why none of the observed objects can show whether it runs.
    pub(super) unconfirmable: Option<String>,
    /// What runs under its tags, once its workloads have those.
    pub(super) digests: BTreeMap<String, Digest>,
    /// Whether it lacks the pods with which a soak would count. `None`: that is not seen now.
    pub(super) is_scaled_to_zero: Option<bool>,
    /// Why the wanted vector is to be aborted.
    pub(super) abort: Option<String>,
    /// The workloads that have lost their version.
    pub(super) changed_by_hand: Option<String>,
    /// Whether a workload has another version, and git has not been read since.
    pub(super) is_uncompared: bool,
    /// Whether that read has only just begun, so that the reports stay as they are (V86).
    pub(super) awaits_git: bool,
    pub(super) next_look: Timestamp,
}

/// Copies an abort into the record, where it outlasts the Stage's next vector, or takes it out for a retry.
pub(super) fn follow_abort(view: &View, mut record: Record) -> Record {
    if let Some(release) = record.committed.take_if(|release| release.id == view.wanted.id) {
        let how =
            view.abort().map(|abort| if abort.by.is_empty() { Aborted::Automatically } else { Aborted::ByPerson });
        record.committed = release.after(how.map_or(Event::Retry, Event::Abort));
    }
    record
}

pub(super) fn watch(
    view: &View,
    mut record: Record,
    answer: Option<&Answer>,
    now: Timestamp,
) -> (Record, Option<Watch>) {
    if record.edit.is_some() {
        return (watch_beside_edit(view, record, answer, now), None);
    }
    let Some(mut release) = record.committed.take_if(|release| release.phase.is_watched()) else {
        return (record, None);
    };
    let revisions = answer.map(|answer| &answer.earlier);
    let (verdict, rows) = evidence::judge(&view.target, &mut release, &record.charts, revisions, &view.observed, now);
    // While a cluster is lost, only a failure that another one shows counts (V38).
    let loss = view.loss().filter(|_| verdict.state <= State::Applied);
    let verdict = if loss.is_some() { Row { state: State::Unknown, ..verdict } } else { verdict };
    let digests = digests::running(view, &record, &release, &verdict, now);
    let verdict = digests::kept(view, &release, &digests).map_or(verdict, Row::unconfirmable);
    forget_what_has_healed(view, &mut release, now);
    let has_run = release.phase == Phase::Running;
    let sees_pods = view.observed.iter().all(|object| object.sight == Sight::Pods);
    release.timers = measure(release.timers, &verdict, has_run, has_run && sees_pods, now);
    note_nudge(view, &mut release, now);

    let timeout = view.target.timeout.map_or(TIMEOUT, GoDuration::as_signed_duration);
    let failure = failure(&verdict, &release.timers, timeout, now).map(|text| text + &suspects(view, answer));
    let is_troubled = verdict.state == State::Unhealthy || verdict.state > State::Applied || failure.is_some();
    let verdict = if is_troubled { Row { text: verdict.text + &suspects(view, answer), ..verdict } } else { verdict };
    let is_git_down = view.exchange.as_ref().is_some_and(|(_, attempt)| matches!(attempt.latest(), Some(Err(_))));
    let is_explained = answer.is_some_and(|answer| answer.history.is_some())
        || is_git_down
        || release.baseline.revision.is_none()
        || release.timers.trouble_since.is_some_and(|since| after(since, HISTORY_WAIT) <= now);
    // Without an active vector there is nothing to go back to, and the active one is taken back only by a policy's watch.
    let may_fail = is_explained && !release.is_adopted && view.active.is_some() && !view.is_active(&release.id);
    let drifted = rows.iter().filter(|row| has_run && row.state == State::Old && row.source == Source::Workload);
    let drift = drifted.map(|row| row.text.clone()).reduce(|all, next| format!("{all}; {next}"));
    // The applier may have fetched a person's commit before we have, so git is read before anything is said about it.
    // The same holds for our own push or merge, which may have arrived without an answer.
    let is_compared = is_explained && !is_git_down;
    let is_uncompared = drift.is_some() && verdict.state == State::Old && !is_compared;
    let is_read_slow = view
        .exchange
        .as_ref()
        .is_some_and(|(exchange, attempt)| attempt.is_running() && after(exchange.now, HISTORY_WAIT) <= now);
    let verdict = if is_uncompared {
        Row {
            text: "a workload runs an unexpected version; Konfidence is checking \
                whether someone committed that version to git"
                .into(),
            ..verdict
        }
    } else {
        verdict
    };
    own_changes::watch(
        view,
        &record,
        &mut release,
        failure.as_ref().filter(|_| is_explained && drift.is_none()),
        answer,
        now,
    );
    let mut progress = loss.map_or_else(
        || progress(view, &release, &verdict, failure.as_ref(), now),
        |loss| (ClusterUnreachable, loss.clone()),
    );
    let unhealthy = rows.iter().find(|row| row.state == State::Unhealthy && row.source == Source::Workload);
    let unhealthy_meanwhile = unhealthy.filter(|_| !has_run && verdict.state == State::Old);
    if let Some(row) = unhealthy_meanwhile {
        progress.1 = format!("{}; meanwhile, {}{}", progress.1, row.text, suspects(view, answer));
    }
    let failing_pods = note_pods(view, &record, &mut release, &verdict, now);
    // The cluster may run a newer commit than we have read, whose failure is not this release's.
    let is_what_runs = is_explained && drift.is_none();
    let is_unready_without_pods =
        !sees_pods && has_run && verdict.state >= State::Unhealthy && progress.0 != VectorDeployed;
    let is_own_fault = is_what_runs && (verdict.state > State::Applied || is_unready_without_pods);
    // A crash also stops when another version replaces its pods, which says nothing in favour of the release.
    let is_seen = drift.is_none() && verdict.state != State::Unknown;
    let has_failed_job = failing_pods.is_some() && failed_job(view, &record, &release, now);
    let is_failing = has_failed_job || (is_troubled && (is_what_runs || failing_pods.is_some()));
    let mut watch = Watch {
        progress,
        has_failed: failure.is_some(),
        is_troubled: is_troubled || drift.is_some() || unhealthy_meanwhile.is_some(),
        is_failing: (loss.is_none() && (is_failing || is_seen)).then_some(is_failing),
        own_failure: failing_pods.or(is_own_fault.then(|| verdict.text.clone())).map(|cause| foreign(&cause)),
        digests,
        unconfirmable: rows.iter().chain([&verdict]).find(|row| row.is_unconfirmable).map(|row| foreign(&row.text)),
        is_scaled_to_zero: (verdict.state == State::Running).then(|| is_scaled_to_zero(view, &record, &release, now)),
        abort: None,
        changed_by_hand: drift.filter(|_| is_compared),
        is_uncompared,
        awaits_git: is_uncompared && !is_git_down && !is_read_slow && view.loss().is_none(),
        next_look: next_look(view, &release, &verdict, now),
    };
    record.committed = match failure.filter(|_| may_fail).map(|reason| foreign(&reason)) {
        Some(reason) if release.id == view.wanted.id => {
            watch.abort = Some(reason);
            Some(release)
        }
        Some(reason) => release.after(Event::Failure { reason, successor: view.wanted.id.clone() }),
        // The new phase begins now, which saves a write of the record in the next decision.
        None if verdict.state == State::Running => release.after(Event::Ran).map(|mut running| {
            running.timers.entered.get_or_insert(now);
            running
        }),
        None => Some(release),
    };
    (record, Some(watch))
}

/// Goes on watching Konfidence's own fields while another writer's values wait for a person. An app adopts those instead (V100).
fn watch_beside_edit(view: &View, record: Record, answer: Option<&Answer>, now: Timestamp) -> Record {
    let beside = record.committed.as_ref().zip(record.edit.as_ref()).filter(|_| view.app.is_none());
    let Some((release, edit)) = beside else { return record };
    let Some(own) = own_changes::remaining(view, release, &edit.values, now) else { return record };
    let mixed = Release { values: edit.values.clone(), is_adopted: true, own: Some(own), ..release.clone() };
    let (watched, _) = watch(view, Record { committed: Some(mixed), edit: None, ..record.clone() }, answer, now);
    let committed = watched.committed.map(|it| Release { values: release.values.clone(), is_adopted: false, ..it });
    Record { committed, ..record }
}

fn failed_job(view: &View, record: &Record, release: &Release, now: Timestamp) -> bool {
    let whole = with_all_components(view, release);
    ReleaseCheck::new(&view.target, &whole, &record.charts, None, now).failed_job(&view.observed).is_some()
}

/// Returns a release with the same values that has changed every component, so that all of their pods count as its own.
pub(super) fn with_all_components(view: &View, release: &Release) -> Release {
    let changed = view.target.fields.iter().map(|field| field.component.clone()).collect();
    Release { values: release.values.clone(), changed, ..Release::default() }
}

/// Notes which versions have had no pod yet (V49), and returns how the release's own pods fail, if they do.
fn note_pods(view: &View, record: &Record, release: &mut Release, verdict: &Row, now: Timestamp) -> Option<String> {
    let has_run = release.phase == Phase::Running;
    // Until a release has run, its pods are expected to be unready.
    if !has_run && verdict.state != State::Running && verdict.state <= State::Applied {
        return None;
    }
    let whole = with_all_components(view, release);
    let check = ReleaseCheck::new(&view.target, &whole, &record.charts, None, now);
    if !has_run && verdict.state == State::Running {
        release.without_pods = check.without_pods(release.changed.union(&release.without_pods), &view.observed);
    } else if verdict.state == State::Running {
        release.without_pods = check.without_pods(release.without_pods.iter(), &view.observed);
    }
    check.failing_pods(&view.observed)
}

/// Returns whether no soak counts, whatever the next stage has. The ledger names the other components that lack pods.
fn is_scaled_to_zero(view: &View, record: &Record, release: &Release, now: Timestamp) -> bool {
    if !view.target.flow.as_ref().is_some_and(|flow| flow.require_running_pod) {
        return false;
    }
    let whole = with_all_components(view, release);
    let check = ReleaseCheck::new(&view.target, &whole, &record.charts, None, now);
    // The vector of the set-up counts as a change of every component, also of those that never have pods.
    let is_first = !release.without_pods.is_empty() && Ledger::of(&*view.stage).committed_at.is_none();
    let new = if is_first { &(&release.changed - &release.without_pods) } else { &release.changed };
    check.is_scaled_to_zero(new, &view.observed)
}

/// Takes out of the baseline what has been healthy since. Its next failure is a new one.
fn forget_what_has_healed(view: &View, release: &mut Release, now: Timestamp) {
    for object in &view.observed {
        let present = object.before();
        if let Some(before) = release.baseline.objects.get_mut(&object.name.to_string()) {
            before.had_comparison_error &= present.had_comparison_error;
            if present.health == Health::Healthy && object.body.is_some() {
                before.health = Health::Healthy;
            }
        }
        for healed in object
            .workloads
            .iter()
            .filter(|it| matches!(it.progress, Progress::Done | Progress::Untouched(_)) && !it.is_unhealthy(now))
        {
            release.baseline.unhealthy.remove(&healed.id());
        }
    }
}

/// Returns the timers after `verdict`. A trouble ends at once if `ends_at_once`, since a pod's own status remembers its crashes.
pub(super) fn measure(mut timers: Timers, verdict: &Row, has_run: bool, ends_at_once: bool, now: Timestamp) -> Timers {
    timers.entered.get_or_insert(now);
    let is_working = verdict.state >= State::Applied;
    if is_working {
        timers.working_since.get_or_insert(now);
    } else if let Some(since) = timers.working_since.take() {
        timers.worked = timers.worked.saturating_add(now.duration_since(since));
    }
    let is_trouble = verdict.state > State::Applied || (has_run && verdict.state >= State::Unhealthy);
    if is_trouble {
        timers.trouble_since.get_or_insert(now);
        timers.calm_since = None;
    } else if timers.trouble_since.is_some() {
        let calm_since = *timers.calm_since.get_or_insert(now);
        if ends_at_once || after(calm_since, GRACE) <= now {
            (timers.trouble_since, timers.calm_since) = (None, None);
        }
    }
    if has_run && timers.trouble_since.is_none() {
        timers.worked = SignedDuration::ZERO;
    }
    timers
}

/// Returns why the release has failed, if it has.
pub(super) fn failure(verdict: &Row, timers: &Timers, timeout: SignedDuration, now: Timestamp) -> Option<String> {
    let worked = timers.working_since.map(|since| timers.worked.saturating_add(now.duration_since(since)));
    match verdict.state {
        State::Failed => Some(verdict.text.clone()),
        State::Failing(until) if timers.trouble_since.is_some_and(|since| after(since, PATIENCE) <= until) => {
            Some(verdict.text.clone())
        }
        _ => worked.filter(|worked| *worked >= timeout).map(|_| format!("after {timeout:#}, {}", verdict.text)),
    }
}

fn progress(view: &View, release: &Release, verdict: &Row, failure: Option<&String>, now: Timestamp) -> Verdict {
    let text = verdict.text.clone();
    let has_run = release.phase == Phase::Running;
    let unready = if has_run && view.is_active(&release.id) { Deploying } else { Updating };
    if let Some(failure) = failure {
        let remark = own_changes::remark(view, release).map(|remark| format!("; {remark}")).unwrap_or_default();
        return (if unready == Deploying { Deploying } else { DeploymentStalled }, format!("{failure}{remark}"));
    }
    if !has_run {
        let is_early =
            view.active.is_some() && release.timers.entered.is_some_and(|entered| now < after(entered, POLLING));
        return match (verdict.state, verdict.source) {
            (State::Old | State::Waiting, Source::Applier) | (State::Waiting, _) => (WaitingForSync, text),
            (State::Old | State::Unknown, _) if is_early && !verdict.is_unconfirmable => {
                (WaitingForSync, "the new version is committed to git, but has not appeared in the cluster yet".into())
            }
            (State::Old | State::Unknown, _) => {
                (Unconfirmed, format!("Konfidence cannot confirm that the release is running, because {text}"))
            }
            _ => (Updating, text),
        };
    }
    // Other commits and an HPA keep changing the objects, which must not restart a soak. A failing pod does that at once.
    let timers = &release.timers;
    let has_lasted = timers.trouble_since.is_some_and(|since| after(since, GRACE) <= timers.calm_since.unwrap_or(now));
    match verdict.state {
        State::Running if has_lasted => (
            unready,
            "the workloads have just recovered, and must stay healthy for \
             a minute before the stage is ready again"
                .into(),
        ),
        State::Running | State::Applied if !has_lasted => {
            (VectorDeployed, "this vector is committed to git and running in the cluster".into())
        }
        _ if verdict.source == Source::Applier && !has_lasted => {
            (VectorDeployed, "this vector is committed to git and running in the cluster".into())
        }
        _ => (unready, text),
    }
}

fn next_look(view: &View, release: &Release, verdict: &Row, now: Timestamp) -> Timestamp {
    let [busy, waiting, at_rest] = POLLS;
    let is_recent = release.timers.entered.is_some_and(|entered| now < after(entered, TIMEOUT));
    let is_unproven = view.stage.value(&UNPROVEN).is_some_and(|vectors| vectors.contains(&release.vector));
    if release.phase != Phase::Running || !view.is_active(&release.id) {
        after(now, if is_recent || verdict.state >= State::Applied { busy } else { waiting })
    } else if is_unproven || release.timers.trouble_since.is_some() {
        after(now, waiting)
    } else {
        super::forms::of(view).next_poll(now, at_rest)
    }
}

/// Notes the time if an applier that is stuck is to be nudged. That follows the write of the record (V16).
fn note_nudge(view: &View, release: &mut Release, now: Timestamp) {
    let is_due = release.timers.nudged.is_none_or(|last| after(last, NUDGE_INTERVAL) <= now);
    if is_due && super::jobs::stuck_objects(view, release).next().is_some() {
        release.timers.nudged = Some(now);
    }
}
