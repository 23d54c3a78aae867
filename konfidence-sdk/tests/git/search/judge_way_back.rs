//! What the judge requires of reverts and rollbacks: that they go to the right version, and that they happen.

use super::facts::{Change, Facts, Outcome, Writer};
use super::judge::{last_withdrawal, numbers};

/// Returns whether `stage` has clearly gone back from `version`. After the revert of a revert, either answer is right.
fn has_gone_back(facts: &Facts, stage: &str, version: &str) -> bool {
    let changes = facts.changes(stage);
    let is_clear = last_withdrawal(&changes, version).is_some_and(|at| {
        let end = changes.iter().position(|change| change.at == at).unwrap();
        last_withdrawal(&changes[..end], &changes[end].version).is_none()
            && changes[end..].iter().all(|later| later.version != version)
    });
    is_clear || facts.run(stage, version).is_rolled_back
}

/// Returns the changes of `stage` before its present version, newest first.
fn earlier<'a>(facts: &'a Facts, stage: &str) -> impl Iterator<Item = &'a Change> + use<'a> {
    let present = &facts.present(stage).version;
    facts.changes(stage).into_iter().rev().filter(move |change| change.version != *present)
}

/// Returns whether nothing excuses skipping `version`. It may have run only while the controllers could not see it.
fn has_run_well(facts: &Facts, stage: &str, version: &str) -> bool {
    let run = facts.run(stage, version);
    run.was_seen_to_run
        && !run.was_last_seen_crashing
        && !run.is_rolled_back
        && last_withdrawal(&facts.changes(stage), version).is_none()
}

/// Requires that `version` is the last one that has run well in `stage` before its present one.
fn judge_target(facts: &Facts, stage: &str, version: &str) -> Result<(), String> {
    if has_gone_back(facts, stage, version) {
        return Err("goes to a version from which the stage has gone back".into());
    }
    for change in earlier(facts, stage) {
        if change.version == version && facts.run(stage, version).has_run {
            return Ok(());
        }
        if has_run_well(facts, stage, &change.version) {
            return Err("skips the last version that ran well".into());
        }
    }
    Err("goes to a version that has not run".into())
}

/// Requires that Konfidence may replace the crashing version of `stage` by `version` without being asked.
pub(super) fn judge_revert(facts: &Facts, stage: &str, version: &str) -> Result<(), String> {
    if facts.present(stage).writer == Writer::Person {
        return Err("a revert replaces a person's commit".into());
    }
    judge_target(facts, stage, version).map_err(|fault| format!("a revert {fault}"))
}

/// Returns whether the last change of `stage` has taken back a release that failed before it ran.
fn has_just_reverted(facts: &Facts, stage: &str) -> bool {
    let failed = earlier(facts, stage).next().map(|change| facts.run(stage, &change.version));
    facts.present(stage).writer != Writer::Person
        && failed.is_some_and(|run| run.crashes_since.is_some() && !run.is_rolled_back)
}

/// Judges the answer to a person's request for a rollback: its version, or `None` if the request was refused.
pub(super) fn judge_answer(facts: &Facts, stage: &str, answer: Option<&str>) -> Result<(), String> {
    let present = facts.present(stage);
    if let Some(last) = facts.rollbacks.get(stage) {
        let has_arrived = last.outcome == Outcome::Arrived && last.to == present.version;
        let lacks_turn = if has_arrived {
            facts.clusters[stage].version != last.to
        } else {
            last.outcome != Outcome::Arrived && present.at <= last.knows_until
        };
        // The controllers may not have seen yet what has become of a version that the cluster has.
        if answer == Some(&last.to) && (lacks_turn || has_arrived) {
            return Ok(());
        } else if lacks_turn {
            return Err("a repeated rollback does not keep its target".into());
        }
    }
    // To take a lower version is to go back, also if the stage has never had that.
    let is_due = |change: &Change| {
        has_run_well(facts, stage, &change.version) && numbers(&change.version) < numbers(&present.version)
    };
    match answer {
        // A person who comes after an automatic revert probably means the version that has just left.
        None if has_just_reverted(facts, stage) => Ok(()),
        None if earlier(facts, stage).any(is_due) => {
            Err("a rollback is refused although an earlier version ran well".into())
        }
        None => Ok(()),
        Some(version) if version == present.version && has_just_reverted(facts, stage) => Ok(()),
        Some(version) if version == present.version => Err("a rollback changes nothing".into()),
        Some(version) if facts.run(stage, version).was_last_seen_crashing => {
            Err("a rollback goes to a version that has crashed".into())
        }
        Some(version) => judge_target(facts, stage, version).map_err(|fault| format!("a rollback {fault}")),
    }
}

/// Returns what `stage` has without Konfidence's release of the first image, if a bot has changed only the second one since.
pub(super) fn own_part_reverted(facts: &Facts, stage: &str) -> Option<String> {
    let [.., before, own, bots] = facts.changes(stage)[..] else { return None };
    let [before, released, present] = [before, own, bots].map(|change| change.version.split_once('+'));
    let is_beside = own.writer != Writer::Person && bots.writer == Writer::Person && released?.0 == present?.0;
    (is_beside && before?.0 != released?.0).then_some(format!("{}+{}", before?.0, present?.1))
}

/// Returns whether `stage` has a release of Konfidence that crashes, and nothing may hold its revert.
pub(super) fn is_revert_due(facts: &Facts, stage: &str) -> bool {
    let present = facts.present(stage);
    let run = facts.run(stage, &present.version);
    if run.crashes_since.is_some() && own_part_reverted(facts, stage).is_some() {
        return true;
    }
    // Reverts and rollbacks are not watched.
    let is_new = facts.changes(stage).iter().filter(|change| change.version == present.version).count() == 1;
    let is_watched = run.has_crashed_in_watch && run.was_seen_to_crash && run.was_seen_to_run && is_new;
    let is_last_good = |change: &&Change| is_watched || change.version == facts.clusters[stage].last_running;
    let Some(before) = earlier(facts, stage).find(is_last_good) else { return false };
    let is_persons = |change: &Change| {
        change.writer == Writer::Person || (change.at < facts.fields_changed_at && change.at != present.at)
    };
    let undoes_commit = facts.changes(stage).iter().any(|later| later.at > before.at && is_persons(later));
    run.crashes_since.is_some()
        && (!run.has_run || is_watched)
        && !undoes_commit
        // A person may have closed the revert's pull request.
        && !facts.refused.contains(&before.version)
        && has_run_well(facts, stage, &before.version)
        && facts.run(stage, &before.version).crashes_since.is_none()
}
