//! Questions about a list of releases, which is newest first.

use jiff::Timestamp;
use konfidence_sdk_core::release::versions::VERSIONS;
use konfidence_types::Time;
use konfidence_types::history::{ApprovalComment, Release, Totals};

/// Returns since when a release has counted as deployed. Where nothing reports traffic, its promotion stands for that.
fn deployed_at(release: &Release, all: &[Release]) -> Option<Timestamp> {
    let is_unreported = || match release.delivered {
        Some(is_delivered) => !is_delivered && !release.aborted,
        None => all.iter().all(|it| it.served_at.is_none() && it.failed_at.is_none() && it.delivered != Some(true)),
    };
    release.served_at.as_ref().or_else(|| release.promoted_at.as_ref().filter(|_| is_unreported())).map(|time| time.0)
}

fn is_rolled_back(releases: &[Release], index: usize) -> bool {
    // The pull request of an app's next vector may be open when its present one is rolled back (V35). A rollback through git
    // may itself wait in one, or be cancelled there (V75).
    let is_unmerged = |it: &Release| {
        let is_cancelled = it.rollback && it.aborted;
        let may_be_open = it.vector.starts_with(VERSIONS) && (it.failed_at.is_none() || it.rollback);
        it.served_at.is_none() && (is_cancelled || may_be_open)
    };
    let own = &releases[index];
    let next = releases[..index].iter().rfind(|later| !is_unmerged(later)).filter(|next| next.rollback);
    let has_left = |rollback: &Release| !rollback.previous.is_empty() && rollback.previous != own.vector;
    match index.checked_sub(1).filter(|next| releases[*next].rollback && !is_unmerged(&releases[*next])) {
        Some(next) => !is_unmerged(own) || !has_left(&releases[next]),
        None => next.is_some_and(|rollback| rollback.previous == own.vector),
    }
}

/// Returns the release that had the traffic at `time`, if the history knows that (H6).
pub fn serving_at(releases: &[Release], time: Timestamp) -> Option<&Release> {
    let has_come = |moment: &Option<Time>| moment.as_ref().is_some_and(|moment| moment.0 <= time);
    for release in releases {
        if has_come(&release.deleted_at) && !has_come(&release.restored_at) {
            return None;
        }
        if deployed_at(release, releases).is_some_and(|since| since <= time) {
            return Some(release);
        }
        if has_come(&release.unknown_since) {
            return None;
        }
    }
    None
}

/// Returns what became of the release at `index`: `Aborted`, `RolledBack`, `Failed`, `Served` or, if nothing is reported, `Promoted`.
pub fn outcome(releases: &[Release], index: usize) -> &'static str {
    match releases.get(index) {
        Some(release) if release.aborted => "Aborted",
        Some(_) if is_rolled_back(releases, index) => "RolledBack",
        Some(release) if release.failed_at.is_some() && release.failed_at >= release.served_at => "Failed",
        Some(release) if release.served_at.is_some() => "Served",
        _ => "Promoted",
    }
}

/// Returns the reason of a release and its approvers' comments, so that each text appears once, with its author (H10).
///
/// A release without a reason of its own has the first comment in its place. Whoever asks for a rollback approves it with its reason.
pub fn written(release: &Release) -> (Option<&str>, Vec<&ApprovalComment>) {
    let repeats = |comment: &ApprovalComment| comment.text == release.reason;
    let is_borrowed = !release.rollback && release.comments.iter().any(repeats);
    let is_reason =
        |comment: &ApprovalComment| release.rollback && repeats(comment) && comment.by == release.requested_by;
    let reason = Some(&*release.reason).filter(|reason| !reason.is_empty() && !is_borrowed);
    (reason, release.comments.iter().filter(|comment| !is_reason(comment)).collect())
}

/// Sums up the releases that were promoted at or after `since` (H7).
pub fn totals(releases: &[Release], since: Timestamp) -> Totals {
    let (mut totals, seconds) =
        (Totals::default(), |(from, to): (Timestamp, Timestamp)| to.duration_since(from).as_secs().max(0));
    for (index, release) in releases.iter().enumerate().filter(|(_, release)| !release.rollback) {
        let Some(promoted) = release.promoted_at.as_ref().map(|time| time.0).filter(|time| *time >= since) else {
            continue;
        };
        let (deployed, failed) = (deployed_at(release, releases), release.failed_at.as_ref().map(|time| time.0));
        totals.changes += 1;
        if let Some(lead) = release.assembled_at.as_ref().map(|time| time.0).zip(deployed) {
            (totals.lead_count, totals.lead_seconds) = (totals.lead_count + 1, totals.lead_seconds + seconds(lead));
        }
        if failed.is_none() && !is_rolled_back(releases, index) {
            continue;
        }
        totals.failures += 1;
        let replaced = || releases[..index].iter().rev().find_map(|later| deployed_at(later, releases));
        let outage = match (deployed, failed) {
            _ if release.aborted => Some(promoted).zip(failed),
            (Some(served), Some(failed)) if failed < served => Some((failed, served)),
            _ => failed.or(deployed).zip(replaced()),
        };
        if let Some(outage) = outage {
            (totals.restore_count, totals.restore_seconds) =
                (totals.restore_count + 1, totals.restore_seconds + seconds(outage));
        }
    }
    totals
}
