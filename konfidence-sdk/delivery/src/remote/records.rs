//! What the hub records itself about a Stage in another cluster, because it must not rest on an agent's word (L26, L31, L35).

use jiff::Timestamp;
use konfidence_sdk_core::condition::{cut, foreign};
use konfidence_sdk_core::marks::journal::{Decision, JOURNAL, Journal};
use konfidence_sdk_core::marks::remote::{ACTIVATED, MAX_ACTIVATED, TAKEN_BACK, activated};
use konfidence_sdk_core::marks::{MAX_ROLLED_BACK, Marked, ROLLED_BACK, generation, vector_history};
use konfidence_sdk_core::release::recall::Crash;
use konfidence_sdk_core::release::way_back::is_earlier;
use konfidence_types::cluster::{CLUSTER, HELD, LocalRollback};
use konfidence_types::delivery::condition_type::WATCH_FAILED;
use konfidence_types::history::ReleaseOverride;
use konfidence_types::{Conditions, Stage};

use super::resume::RESUME_WITH;
use super::rollback;
use crate::snapshot::wanted_generation_of;

/// Maximum length of the description of rollbacks, in bytes.
const MAX_CAUSE: usize = 4096;
/// What the history names as overridden by a rollback whose release it does not have.
const IN_PLACE_OF_GATE: &str = "hub";

/// Brings the annotations of `stage` up to date.
pub(super) fn update(stage: &mut Stage, now: Timestamp) {
    let Some(cluster) = stage.value(&CLUSTER) else { return stage.put(&ACTIVATED, None) };
    // A Stage that got its cluster from an earlier release has no other record than its status.
    if !stage.has(&ACTIVATED) {
        let reported = stage.status.as_ref().map(|status| status.vector_history.clone());
        stage.put(&ACTIVATED, Some(&reported.unwrap_or_default()));
    }
    let notes = stage.status.as_ref().and_then(|status| status.agent.clone()).filter(|_| stage.is(HELD));
    let notes = notes.unwrap_or_default();
    stage.put(&TAKEN_BACK, Some(&notes.rolled_back).filter(|vectors| !vectors.is_empty()));
    note_rollbacks(stage, &notes.rollbacks, &cluster, now);
    take_over(stage);
    let wanted = (&stage.spec.vector, wanted_generation_of(stage));
    let is_active = stage.active().is_some_and(|record| (&record.vector, record.stage_generation) == wanted);
    let vectors = activated(stage, &stage.spec.vector, is_active);
    stage.put(&ACTIVATED, Some(&vectors));
}

/// Returns the crash that the agent reports of the vector that `stage` asks for (L36).
pub(super) fn reported_crash(stage: &Stage) -> Option<Crash> {
    let report = stage.condition(WATCH_FAILED)?;
    let activated = vector_history(stage);
    let had: Vec<_> = activated.iter().map(String::as_str).collect();
    let is_current = report.status == "True" && report.observed_generation == stage.metadata.generation;
    if !is_current || had.first() != Some(&stage.spec.vector.as_str()) {
        return None;
    }
    // Otherwise repeated reports could take the Stage back through its whole history.
    let is_return = had.get(1).is_some_and(|previous| is_earlier(&had, &stage.spec.vector, previous));
    Some(Crash { cause: foreign(&report.message), rolls_back: report.reason == Crash::ROLL_BACK && !is_return })
}

/// Enters the rollbacks of its cluster into the journal, from which the history and the notifiers learn of them. One entry has
/// them all, because only the first has taken back a release that the hub knows.
fn note_rollbacks(stage: &mut Stage, rollbacks: &[LocalRollback], cluster: &str, now: Timestamp) {
    let Some((newest, first)) = rollbacks.first().zip(rollbacks.last()) else { return };
    let deeds: Vec<_> = rollbacks.iter().rev().map(|rollback| rollback::describe(rollback, cluster)).collect();
    let cause = cut(&deeds.join("; then "), MAX_CAUSE).to_owned();
    let (mut journal, decision) = if has_released(stage, &first.from, first.from_generation) {
        (Journal::about(stage, first.from_generation, &first.from), Decision::Recalled(cause))
    } else if stage.spec.vector == newest.vector {
        // A replaced or restored hub lacks that release too, so the one that follows the rollback gets the entry.
        let mut deed = ReleaseOverride::default();
        deed.by = foreign(&newest.by);
        deed.gates = vec![IN_PLACE_OF_GATE.into()];
        deed.reason = cause;
        (Journal::about(stage, generation(stage), &newest.vector), Decision::Overridden(deed))
    } else {
        return;
    };
    journal.note(decision, newest.time.as_ref().map_or(now, |time| time.0.min(now)));
    stage.put(&JOURNAL, journal.entries());
}

fn has_released(stage: &Stage, vector: &String, released_in: i64) -> bool {
    if released_in == generation(stage) {
        return stage.spec.vector == *vector;
    }
    released_in < generation(stage) && stage.value(&ACTIVATED).is_some_and(|activated| activated.contains(vector))
}

/// Enters what an admin has vouched for by resuming the Stage.
fn take_over(stage: &mut Stage) {
    if let Some(past) = stage.value(&RESUME_WITH) {
        let activated = joined(past.activated, stage.value(&ACTIVATED), MAX_ACTIVATED);
        stage.put(&ACTIVATED, Some(&activated));
        let mut rolled_back = joined(past.rolled_back, stage.value(&ROLLED_BACK), MAX_ROLLED_BACK);
        rolled_back.retain(|vector| *vector != stage.spec.vector);
        stage.put(&ROLLED_BACK, Some(&rolled_back).filter(|vectors| !vectors.is_empty()));
    }
    stage.put(&RESUME_WITH, None);
}

fn joined(mut newer: Vec<String>, older: Option<Vec<String>>, limit: usize) -> Vec<String> {
    let further: Vec<_> = older.into_iter().flatten().filter(|vector| !newer.contains(vector)).collect();
    newer.extend(further);
    newer.truncate(limit);
    newer
}
