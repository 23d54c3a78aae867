//! The transitions of an attempt, which `record/attempt.rs` lists (D23 to D35).

use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::deployers::source::RETRIES;
use konfidence_sdk_core::kernel::retried::JobAttempt;
use konfidence_types::deployer::DeployerReason::{Deploying, InvalidVector, ReturnFailed, VectorUnreadable};

use super::pass::{GRACE, Pass};
use super::{copies, gates, impact, install, migrations, namespaces, selectors, waits};
use crate::deploy::progress::Progress;
use crate::deploy::read::ReadApplication;
use crate::deploy::record::{Ahead, Attempt, Phase, Release, Way};
use crate::deploy::steps::{Action, Effect, Step};

/// The report both while we read a vector and while Flux does. A restart forgets our read, and must not undo a report.
pub(super) const FETCHING: &str = "the vector is being fetched";

/// Takes over which vector delivery has made active. A Stage without one, as after a restore, keeps the recorded one.
pub(super) fn follow_stage(pass: &mut Pass<'_>) {
    if pass.view.stored.map.is_some() {
        pass.next.stage = pass.draft.facts.key.name().into();
        pass.next.is_left = false;
    }
    let Some(active) = pass.view.active().filter(|id| pass.next.active.as_deref() != Some(id)) else { return };
    let has_run = pass.next.attempt.take_if(|it| it.id == active && it.phase == Phase::Done).is_some();
    pass.next.activate(has_run.then(|| active.to_owned()));
}

/// Returns whether the vector that the Stage asks for is installed, or is about to be.
pub(super) fn advance(pass: &mut Pass<'_>) -> bool {
    match (pass.next.attempt.clone(), wanted_vector(pass)) {
        (Some(attempt), wanted) => follow(pass, &attempt, wanted.as_ref() == Some(&attempt.id)),
        (None, Some(id)) => begin(pass, id),
        (None, None) => false,
    }
}

/// Returns the id of the vector that the Stage asks for, unless that is active or aborted.
fn wanted_vector(pass: &Pass<'_>) -> Option<String> {
    pass.view.current().filter(|id| pass.view.abort().is_none() && pass.next.active.as_ref() != Some(id))
}

/// Returns the release of the vector that the Stage asks for, and has it read unless the record has it for a rollback (D281).
fn read(pass: &mut Pass<'_>) -> Result<Release, Verdict> {
    let view = pass.view;
    if let Some(known) = pass.next.whole_release(&view.stage.spec.vector).filter(|_| view.is_rollback()) {
        return Ok(known.clone());
    }
    let due = view.reading.as_ref().map_or(Some(pass.now), |reading| reading.retry_at(RETRIES, pass.now));
    if due.is_some_and(|due| pass.has_come(due)) {
        let stage = pass.draft.facts.key.clone();
        let (project, namespace) = (view.project.clone(), view.wanted_namespace.clone());
        let read = ReadApplication { vector: view.stage.spec.vector.clone(), stage, project, namespace };
        pass.draft.plan.push(Step::effect(Action::ReadVector, Effect::Read(read)));
    }
    match view.reading.as_ref().and_then(JobAttempt::latest) {
        None => Err((Deploying, FETCHING.into())),
        Some(Err(why)) if view.is_rollback() => Err((ReturnFailed, without_registry(pass, why))),
        Some(Err(why)) => Err((VectorUnreadable, why.clone())),
        Some(Ok(found)) => (**found).clone().and_then(|it| fitting(pass, it)).map_err(|why| (InvalidVector, why)),
    }
}

/// Says how to go back while a rollback cannot get its vector. The remedy is first, because a long message is cut.
fn without_registry(pass: &Pass<'_>, why: &str) -> String {
    let stage = pass.draft.facts.key.name();
    let way = match pass.next.installed_release().and_then(Release::copy) {
        Some(_) => "set image deployment/NAME CONTAINER=IMAGE",
        None => "rollout undo deployment/NAME --to-revision NUMBER",
    };
    format!(
        "it goes on when the registry has its vector; until then, run `konfidence suspend stage/{stage}` and `kubectl -n {} {way}`: {why}",
        pass.namespace()
    )
}

/// Begins the attempt of a vector once that is read. Returns whether its update may follow at once.
fn begin(pass: &mut Pass<'_>, id: String) -> bool {
    match read(pass).and_then(|release| namespaces::admit(pass, &release).map(|()| release)) {
        Ok(release) => {
            pass.next.stage = pass.draft.facts.key.name().into();
            pass.next.attempts += 1;
            pass.next.aborted = None;
            enter(pass, &Attempt { id: id.clone(), ..Attempt::default() }, Phase::Fetch, &release);
            pass.next.releases.insert(id, release);
            true
        }
        Err((reason, message)) => {
            pass.holdup = Some((reason, message));
            reason == Deploying
        }
    }
}

/// Refuses another release name, and a switch between a chart and manifests (D25).
///
/// Flux would uninstall the release of the old name, and neither tool takes over the other's inventory.
fn fitting(pass: &Pass<'_>, release: Release) -> Result<Release, String> {
    let running = pass.view.stored.applications().map(|(_, object)| object.spec["releaseName"].as_str());
    let recorded = pass.next.installed_release().map(Release::helm_name);
    let Some(other) = running.chain(recorded).find(|name| *name != release.helm_name()) else { return Ok(release) };
    let describe = |name: Option<&str>| name.map_or("manifests".into(), |name| format!("the Helm release {name}"));
    Err(format!(
        "the application runs as {}, and the vector has {}, which would replace its objects; restore that in \
         konfidence.yaml, or use another namespace",
        describe(other),
        describe(release.helm_name())
    ))
}

/// Moves an attempt on, or ends it. Returns whether its vector is installed, or is about to be.
fn follow(pass: &mut Pass<'_>, attempt: &Attempt, is_wanted: bool) -> bool {
    let Some(release) = pass.next.releases.get(&attempt.id).cloned() else { return false };
    let attempt = &copies::with_limit_on_shortage(pass, attempt, &release);
    pass.next.attempt = Some(attempt.clone());
    if is_wanted && attempt.is_handing_over() && hand_over(pass, attempt, &release) {
        return true;
    }
    let progress = waits::progress(pass, attempt, &release);
    if let (Phase::Migration(index), Progress::Ready) = (&attempt.phase, &progress) {
        migrations::note_success(pass, &release.vector, *index, release.migration(*index));
        migrations::note_migrated(pass, &release, |name| name == release.migration(*index));
    }
    if !is_wanted {
        return give_up(pass, attempt, &release, &progress);
    }
    if attempt.phase == Phase::Fetch {
        impact::inspect(pass, attempt, &release, false);
    }
    match progress {
        Progress::Ready => leave(pass, attempt, &release),
        Progress::Failed(why) | Progress::Retrying(why) if pass.view.is_rollback() && !attempt.has_begun() => {
            pass.holdup = Some((ReturnFailed, without_registry(pass, &why)));
        }
        // An abort would install the vector again that a person has just taken back (D280).
        Progress::Failed(why) if pass.view.is_rollback() && attempt.has_installed() => {
            // Delivery would take the users from a copy that is reported as failed.
            if release.copy().is_none() {
                pass.holdup =
                    Some((ReturnFailed, format!("{why}; the rollback stays, and ends once that is resolved")));
            }
            return true;
        }
        // An active vector cannot be aborted. Its attempt only rebuilds a record that was lost.
        Progress::Failed(why) if pass.view.active() != Some(&attempt.id) => {
            let is_job = matches!(attempt.phase, Phase::Migration(_) | Phase::AfterUpdate(_));
            pass.next.failed_hook = (is_job || waits::failed_hook(pass, attempt).is_some()).then(|| attempt.id.clone());
            pass.failure = Some(waits::describe_failure(pass, attempt, &release, &why));
        }
        Progress::Retrying(_) if !attempt.has_begun() => return false,
        _ => {}
    }
    let unhindered = pass.next.attempt.as_ref().filter(|_| pass.holdup.is_none());
    unhindered.is_some_and(|attempt| !attempt.has_begun() || attempt.is_handing_over() || attempt.has_installed())
}

/// Ends an attempt that the Stage no longer asks for. Returns whether another vector is about to be installed.
fn give_up(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release, progress: &Progress) -> bool {
    if let Phase::Migration(index) = attempt.phase
        && *progress != Progress::Ready
    {
        let is_running = matches!(progress, Progress::Working(_) | Progress::Retrying(_));
        let goes_back = wanted_vector(pass).is_some() && pass.has_run(&pass.view.stage.spec.vector);
        if pass.has_access() {
            let job = waits::job_of(pass, attempt, release);
            migrations::leave_running(pass, attempt, job, &release.vector, index);
        } else if is_running && !goes_back {
            // Only Flux's report on this attempt can then tell when it has ended.
            return false;
        }
    }
    if attempt.has_begun() && !attempt.has_installed() {
        install::note_abandoned(pass, release);
    }
    // What the vector has is not removed while it is attempted.
    pass.next.cleanup.is_pending |= !pass.next.cleanup.dropped.is_empty();
    let is_aborted = pass.view.abort().is_some() && pass.view.current().as_ref() == Some(&attempt.id);
    if is_aborted && attempt.has_begun() && !release.plan.after_failure.is_empty() {
        pass.next.aborted = Some((attempt.id.clone(), pass.next.attempts));
    }
    pass.next.attempt = None;
    pass.awaited_by_attempt = None;
    wanted_vector(pass).is_some()
}

/// Goes on from a phase that has succeeded.
fn leave(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release) {
    let admitted = if attempt.has_begun() { Some(attempt.clone()) } else { admit(pass, attempt, release) };
    let Some((attempt, phase)) = admitted.and_then(|it| phase_after(pass, &it, release).map(|phase| (it, phase)))
    else {
        return;
    };
    let entered = enter(pass, &attempt, phase, release);
    migrations::follow_phase(pass, &entered.phase, release);
    match entered.phase {
        Phase::Settle => install::split(pass, release),
        Phase::Handover | Phase::HandoverToSettle => _ = hand_over(pass, &entered, release),
        Phase::Done => pass.next.remember(&release.vector, |done| done.has_run = true),
        _ => {}
    }
}

/// Returns the attempt as it goes on, if the vector may make its first change.
///
/// What the inspection has found is stored first. It is in memory only, and a report must not rest on what a restart loses.
fn admit(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release) -> Option<Attempt> {
    let mut attempt = attempt.clone();
    attempt.course.is_in_place = goes_in_place(pass, &attempt, release);
    let holdup = gates::holdup(pass, &attempt.id);
    let holdup =
        holdup.or_else(|| migrations::holdup(pass, release)).or_else(|| copies::holdup(pass, &attempt, release));
    if holdup.is_some() {
        pass.holdup = holdup;
        let waiting = pass.next.attempt.as_mut()?;
        waiting.phase = Phase::Fetch;
        waiting.deadline = None;
        return None;
    }
    pass.failure = gates::conflict_with_steps(pass, &attempt, release);
    if pass.failure.is_none() && attempt.phase == Phase::Fetch {
        let inspection = impact::inspect(pass, &attempt, release, true)?;
        if impact::lets_pass(pass, &attempt, release, &inspection) {
            impact::take_over(pass, &attempt, release, &inspection);
        }
        return None;
    }
    pass.failure.is_none().then(|| {
        copies::ask_for(pass, &attempt, release);
        attempt
    })
}

/// Gives Flux the vector of an attempt, unless live objects have to change first. Returns whether it has.
fn hand_over(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release) -> bool {
    let is_split = attempt.phase == Phase::HandoverToSettle;
    // The time that the pods of a store took to end is not that of the update.
    enter(pass, attempt, if is_split { Phase::Settle } else { Phase::Update }, release);
    let Err(awaited) = install::install(pass, &attempt.id, release, pass.way_of(release), is_split) else {
        return true;
    };
    pass.next.attempt = Some(attempt.clone());
    pass.awaited_by_attempt = Some(awaited);
    false
}

/// Returns the phase that follows the present one of `attempt` (D23, D55 to D58).
fn phase_after(pass: &Pass<'_>, attempt: &Attempt, release: &Release) -> Option<Phase> {
    let is_in_place = attempt.course.is_in_place;
    attempt.phase.next(&Ahead {
        is_in_place,
        has_copy: release.copy().is_some(),
        is_new_copy: !is_in_place && pass.view.active() != Some(&attempt.id),
        leaves_place: selectors::has_pods_in_place_of(&pass.next, release),
        migration: migrations::next(pass, release, is_in_place),
        // A way back runs no Job after its update (D125).
        later_jobs: if pass.way_of(release) == Way::Again { 0 } else { release.plan.after_update.len() },
    })
}

/// Returns whether all of a vector is updated in place first: if it has no copy, is the first, or needs Helm (D59).
fn goes_in_place(pass: &Pass<'_>, attempt: &Attempt, release: &Release) -> bool {
    if release.copy().is_none() || attempt.course.is_from_nothing {
        return true;
    }
    // The active vector of a record that was lost runs side by side already.
    pass.view.active() != Some(&attempt.id)
        && pass.next.active_release().is_none_or(|active| release.plan.needs_helm_for(&active.plan).is_some())
}

fn enter(pass: &mut Pass<'_>, attempt: &Attempt, phase: Phase, release: &Release) -> Attempt {
    pass.next.failed_hook = None;
    let mut deadline = after(pass.now, release.plan.timeout.as_signed_duration());
    if !attempt.course.is_observed {
        deadline = after(deadline, GRACE);
    }
    // Flux may first finish its wait for the vector that it is still working on.
    if let Some((installed, earlier)) = pass.next.installation()
        && !installed.is_ready()
        && (!installed.is_observed() || earlier.contents.needs_wait_of_helm)
        && matches!(phase, Phase::Update | Phase::Prepare | Phase::Settle)
    {
        deadline = after(deadline, earlier.plan.timeout.as_signed_duration());
    }
    let deadline = Some(deadline).filter(|_| !matches!(phase, Phase::Verify | Phase::Drain | Phase::Done));
    pass.next.attempt.insert(Attempt { phase, since: pass.now, deadline, ..attempt.clone() }).clone()
}
