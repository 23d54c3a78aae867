//! The transitions of a return to the active vector, which `record/returning.rs` lists (D35, D94).

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;

use super::pass::{GRACE, PACE_AFTER_FAILURE, PATIENCE, Pass};
use super::{handover, install, observation, precautions};
use crate::deploy::flux::Slot;
use crate::deploy::progress::Progress;
use crate::deploy::record::{Phase, Release, Return, Way};
use crate::object::Object;

/// Installs the active vector again, unless it is installed. Without one, what is installed stays.
pub(super) fn return_to_active(pass: &mut Pass<'_>) {
    let Some((id, release)) = pass.next.active.clone().zip(pass.next.active_release().cloned()) else { return };
    if pass.next.installed.as_ref().is_some_and(|installed| installed.id == id) {
        return hold_what_has_started(pass, &release);
    }
    pass.next.returning.get_or_insert(Return::begin(pass.now));
    pass.awaited_by_return = install::install(pass, &id, &release, Way::Return, release.copy().is_some()).err();
}

/// Until Flux applies the active vector, a database can still start with its new image.
fn hold_what_has_started(pass: &mut Pass<'_>, release: &Release) {
    let installed = pass.next.installed.as_ref().filter(|it| it.way == Way::Return && !it.is_ready());
    let Some(mut before) = installed.filter(|_| pass.next.cleanup.is_pending).map(|it| it.precautions.clone()) else {
        return;
    };
    let mut precautions = precautions::of(pass, release, Way::Return);
    // An apply that was already under way may have given a left-out database the earlier image. It is then judged anew.
    let running = pass.workloads(release).into_iter().filter(|workload| !workload.is_stopped()).map(Object::title);
    let was_left = |title: &String| before.held.contains(title) && before.left_out.contains(title);
    let replaced: Vec<_> = running.filter(|title| was_left(title) && !precautions.left_out.contains(title)).collect();
    let is_unchanged = replaced.is_empty() && precautions.left_out.is_subset(&before.left_out);
    if is_unchanged || handover::spare(pass, release, &precautions).is_err() {
        return;
    }
    before.left_out.retain(|title| !replaced.contains(title));
    before.held.retain(|title| !replaced.contains(title));
    precautions.left_out.extend(before.left_out);
    precautions.held.extend(before.held);
    precautions.operated = before.operated;
    precautions
        .fields
        .extend(before.fields.into_iter().filter(|kept| release.contents.revertible.contains_key(&kept.store)));
    if let Some(installed) = &mut pass.next.installed {
        installed.precautions = precautions;
    }
}

/// Takes the return to its next state, and notes the vector that may answer in place of the active one.
pub(super) fn judge(pass: &mut Pass<'_>) {
    let is_overtaken = pass.next.attempt.as_ref().is_some_and(|it| it.is_handing_over() || it.has_installed());
    let is_unfinished = pass.next.installed.as_ref().is_some_and(|it| it.way == Way::Return && !it.is_ready());
    let state = pass.next.returning.clone().or(is_unfinished.then(|| Return::begin(pass.now)));
    let active = pass.next.active_release().cloned().filter(|_| !is_overtaken);
    pass.next.returning = state.zip(active).and_then(|(state, active)| next_state(pass, state, &active));
    note_displacement(pass);
}

fn next_state(pass: &mut Pass<'_>, state: Return, active: &Release) -> Option<Return> {
    let has_active = pass.next.installed.as_ref().map(|installed| &installed.id) == pass.next.active.as_ref();
    let slot = observation::slot(pass).filter(|_| has_active);
    let is_applied = has_active && observation::is_applied(pass);
    let progress = match slot.and_then(Slot::failure) {
        _ if is_applied => observation::after_apply(pass),
        Some(why) => Progress::Retrying(why),
        None => Progress::Working(pass.awaited_by_return.clone().unwrap_or_else(|| "Flux has yet to apply it".into())),
    };
    let why = progress.text()?.to_owned();
    if is_applied {
        pass.awaited_by_return = Some(why.clone());
        if state.since().is_some() {
            pass.look_again();
        } else {
            pass.draft.plan.wake_at(after(pass.now, PACE_AFTER_FAILURE));
        }
    }
    if let Some(suspension) = observation::suspension(pass) {
        return Some(Return::Failed(suspension));
    }
    let timeout = active.plan.timeout.as_signed_duration();
    let kubectl = format!("kubectl -n {}", pass.namespace());
    let cause = format!(
        "{why}; `{kubectl} get pods,events` shows more; remove the cause, and Flux tries again, or push a vector that works"
    );
    let is_error = !matches!(progress, Progress::Working(_));
    let (next, due) = transition(state, &Lag { is_applied, is_error, cause }, timeout, pass.now);
    if let Some(due) = due {
        pass.draft.plan.wake_at(due);
    }
    Some(next)
}

/// What keeps a return from its end.
struct Lag {
    is_applied: bool,
    is_error: bool,
    /// With the remedy.
    cause: String,
}

/// Returns the state that follows `state`, and the time at which that fails unless the lag ends.
fn transition(state: Return, lag: &Lag, timeout: SignedDuration, now: Timestamp) -> (Return, Option<Timestamp>) {
    let (since, failing_since, limit) = match state {
        Return::Applying { .. } if lag.is_applied => (now, None, timeout),
        // Flux may first finish its wait for the vector that has failed.
        Return::Applying { since, failing_since } => (since, failing_since, timeout * 2 + GRACE),
        Return::Starting { since, failing_since } => (since, failing_since, timeout),
        Return::Failed(_) => return (state, None),
    };
    let failing_since = failing_since.or(lag.is_error.then_some(now));
    let end_of_patience = failing_since.filter(|_| lag.is_error).map(|since| after(since, PATIENCE));
    let deadline = after(since, limit);
    let due = end_of_patience.into_iter().chain([deadline]).min();
    if end_of_patience.is_some_and(|end| end <= now) {
        (Return::Failed(lag.cause.clone()), None)
    } else if deadline <= now {
        (Return::Failed(format!("it has not ended in time: {}", lag.cause)), None)
    } else if lag.is_applied || matches!(state, Return::Starting { .. }) {
        (Return::Starting { since, failing_since }, due)
    } else {
        (Return::Applying { since, failing_since }, due)
    }
}

/// Notes the vector that may answer in place of the active one, from before it is installed until the return has ended.
fn note_displacement(pass: &mut Pass<'_>) {
    let record = &pass.next;
    let attempt = record.attempt.as_ref().filter(|it| it.has_installed() || it.phase >= Phase::Switch);
    let attempted = attempt.and_then(|attempt| record.releases.get(&attempt.id));
    let active = record.active_release().map(|active| &active.vector);
    let other = attempted.into_iter().chain(record.installed_release()).find(|other| Some(&other.vector) != active);
    if let Some(other) = other.filter(|_| active.is_some()) {
        pass.next.displaced_by = Some(other.vector.clone());
    } else if active.is_none() || (record.is_installation_ready() && record.returning.is_none()) {
        pass.next.displaced_by = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn d94_a_return_fails_on_a_lasting_error_or_at_its_deadline() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let applying = |failing: Option<i64>| Return::Applying { since: at(0), failing_since: failing.map(at) };
        let starting = |since| Return::Starting { since: at(since), failing_since: None };
        let failed = |text: &str| Return::Failed(text.into());
        for (state, is_applied, is_error, now, next, due) in [
            (applying(None), false, false, 229, applying(None), Some(230)),
            (applying(None), false, false, 230, failed("it has not ended in time: why"), None),
            (applying(None), false, true, 5, applying(Some(5)), Some(35)),
            (applying(Some(5)), false, true, 35, failed("why"), None),
            (applying(Some(5)), true, false, 40, starting(40), Some(140)),
            (starting(40), false, false, 50, starting(40), Some(140)),
            (starting(40), true, false, 140, failed("it has not ended in time: why"), None),
            (failed("first"), true, false, 150, failed("first"), None),
        ] {
            let lag = Lag { is_applied, is_error, cause: "why".into() };
            assert_eq!(transition(state, &lag, SignedDuration::from_secs(100), at(now)), (next, due.map(at)), "{now}");
        }
    }
}
