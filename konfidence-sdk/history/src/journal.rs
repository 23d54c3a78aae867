//! What the journal of a Stage adds to its history (H9). Replaying it again changes nothing.

use konfidence_sdk_core::marks::journal::{Decision, JOURNAL, includes};
use konfidence_sdk_core::marks::{Acceptance, Marked};
use konfidence_types::history::{ApprovalComment, Lift, Release, ReleaseOverride};
use konfidence_types::{Stage, Time};

/// Maximum number of approvers, of comments and of overrides of one release.
const MAX_NAMED: usize = 32;
/// Maximum number of lifts in a history.
const MAX_LIFTS: usize = 50;

pub(super) fn add_lifts(stage: &Stage, lifts: &mut Vec<Lift>) {
    for entry in stage.value(&JOURNAL).unwrap_or_default() {
        let Decision::Lifted { policy, by } = entry.decision else { continue };
        let mut lift = Lift::default();
        (lift.policy, lift.by, lift.time) = (policy, by, Some(Time(entry.time)));
        if !lifts.contains(&lift) {
            lifts.insert(0, lift);
        }
    }
    lifts.truncate(MAX_LIFTS);
}

/// Applies each entry to the attempt that it is about.
pub(super) fn replay(stage: &Stage, releases: &mut Vec<Release>) {
    for entry in stage.value(&JOURNAL).unwrap_or_default() {
        let (time, retries) = (Time(entry.time), |release: &Release| release.retries.unwrap_or(0));
        let is_attempt = |release: &Release| {
            stage.metadata.uid.as_ref() == Some(&release.stage_uid)
                && (release.generation, &release.vector) == (entry.generation, &entry.vector)
        };
        if let Decision::Overridden(used) = &entry.decision
            && Acceptance::is_recorded_by(used)
        {
            if let Some(newest) = releases.iter().position(is_attempt) {
                add_acceptance(releases, newest, used, time);
            }
            continue;
        }
        let Some(index) = releases.iter().position(|it| is_attempt(it) && retries(it) <= entry.retries) else {
            continue;
        };
        if retries(&releases[index]) < entry.retries && releases[index].aborted {
            releases.insert(index, retry_of(&releases[index], entry.retries, time.clone()));
        }
        let release = &mut releases[index];
        match entry.decision {
            Decision::Overridden(used) => add_override(release, used),
            Decision::Continued(by) => add_approver(release, by),
            Decision::Aborted(cause) if release.served_at.is_none() && !release.aborted => {
                (release.failed_at, release.failure, release.aborted) = (Some(time), cause, true);
            }
            Decision::Recalled(cause) if release.failed_at < Some(time.clone()) => {
                (release.failed_at, release.failure) = (Some(time), cause);
            }
            _ => {}
        }
    }
}

/// Adds an acceptance to the `newest` attempt of its vector. After an abort it begins the next one, because without a policy
/// the journal has no entry for the retry (D101).
fn add_acceptance(releases: &mut Vec<Release>, newest: usize, accepted: &ReleaseOverride, time: Time) {
    let attempt = &releases[newest];
    if attempt.overrides.iter().any(|known| includes(known, accepted)) || attempt.overrides.len() >= MAX_NAMED {
        return;
    }
    if attempt.aborted {
        let retry = retry_of(attempt, attempt.retries.unwrap_or(0) + 1, time);
        releases.insert(newest, retry);
    }
    add_override(&mut releases[newest], accepted.clone());
}

/// Returns the attempt that follows an aborted one.
pub(super) fn retry_of(aborted: &Release, retries: i64, time: Time) -> Release {
    let mut again = aborted.clone();
    (again.failed_at, again.failure, again.aborted, again.gap, again.requested_by) = Default::default();
    (again.unknown_since, again.deleted_at, again.restored_at) = Default::default();
    (again.commit, again.pull_request, again.merged_by) = Default::default();
    (again.promoted_at, again.reason) = (Some(time), "the aborted rollout was retried".into());
    again.changed_by_hand.clear();
    again.retries = Some(retries);
    again
}

pub(super) fn add_approver(release: &mut Release, name: String) {
    if !release.approved_by.contains(&name) && release.approved_by.len() < MAX_NAMED {
        release.approved_by.push(name);
        release.approved_by.sort();
    }
}

pub(super) fn add_comment(release: &mut Release, comment: ApprovalComment) {
    if !comment.text.is_empty() && !release.comments.contains(&comment) && release.comments.len() < MAX_NAMED {
        release.comments.push(comment);
    }
}

/// One override can open gates of the promotion and of the traffic. It is listed once, with all of them.
pub(super) fn add_override(release: &mut Release, used: ReleaseOverride) {
    if release.overrides.iter().any(|known| includes(known, &used)) {
        return;
    }
    let has_room = release.overrides.len() < MAX_NAMED;
    match release.overrides.iter_mut().find(|known| (&known.by, &known.reason) == (&used.by, &used.reason)) {
        Some(known) => {
            let further: Vec<_> = used.gates.into_iter().filter(|gate| !known.gates.contains(gate)).collect();
            known.gates.extend(further);
        }
        None if has_room => release.overrides.push(used),
        None => {}
    }
}
