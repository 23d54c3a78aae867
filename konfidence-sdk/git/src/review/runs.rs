//! What has become of a vector in one stage (V41).

use std::collections::BTreeSet;

use jiff::Timestamp;
use konfidence_sdk_core::marks::ledger::{Commit, Entry, PASSED, pending_checks};
use konfidence_sdk_core::marks::{Abort, Marked, Recall, has_withdrawn, is_unproven, vector_history};
use konfidence_sdk_core::release::stages::Serving;
use konfidence_types::condition;
use konfidence_types::condition_type::{READY, STALLED};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::LandscapeStage;

/// A vector in one stage, as evidence for its promotion to another.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
#[schemars(rename = "StageRun")]
pub struct Run {
    /// The Landscape.
    pub stage: String,
    /// What has become of it, such as `has run for 2 h`.
    pub outcome: String,
    /// Whether it was seen to run, and nothing speaks against that.
    pub has_run: bool,
    /// Whether it has failed there, or was taken back.
    pub has_failed: bool,
    /// The start of its run.
    #[schemars(with = "Option<String>")]
    pub since: Option<Timestamp>,
    /// The checks of the stage's policies that it has passed.
    pub checks: Vec<String>,
    /// The checks that it has yet to pass there. The next stage does not get it before that.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pending_checks: Vec<String>,
    /// The commits that have brought it there since the target's versions, newest first.
    pub commits: Vec<Commit>,
    /// Whether the record reaches back that far.
    pub has_all_commits: bool,
    /// The files of that stage in which those commits have changed more than a version.
    pub config: Vec<String>,
}

pub(crate) fn of(
    vector: &str,
    landscape_stage: &LandscapeStage,
    target: &LandscapeStage,
    now: Timestamp,
) -> Option<Run> {
    let entries = &landscape_stage.ledger.entries;
    let position = entries.iter().position(|entry| entry.vector == vector);
    if position.is_none() && vector_history(&landscape_stage.stage).iter().all(|active| active != vector) {
        return None;
    }
    let earlier = &entries[position.unwrap_or(entries.len())..];
    let has_reached_target =
        |entry: &Entry| target.ledger.entry(&entry.vector).is_some_and(|own| own.failing.is_none());
    let end = earlier.iter().skip(1).position(has_reached_target).map(|older| older + 1);
    let new = &earlier[..end.unwrap_or(earlier.len())];
    let arrivals = || new.iter().filter_map(|entry| entry.arrival.as_ref());
    let passed = landscape_stage.stage.value(&PASSED).unwrap_or_default().into_iter().filter(|(own, _)| own == vector);
    let mut run = Run {
        stage: landscape_stage.landscape.clone(),
        outcome: String::new(),
        has_run: false,
        has_failed: false,
        since: None,
        checks: passed.flat_map(|(_, checks)| checks).collect(),
        pending_checks: Vec::new(),
        commits: arrivals().flat_map(|arrival| arrival.commits.clone()).collect(),
        has_all_commits: end == Some(arrivals().count()),
        config: Vec::from_iter(arrivals().flat_map(|arrival| arrival.config.clone()).collect::<BTreeSet<_>>()),
    };
    note_outcome(&mut run, vector, landscape_stage, now);
    Some(run)
}

fn note_outcome(run: &mut Run, vector: &str, landscape_stage: &LandscapeStage, now: Timestamp) {
    let stage = &*landscape_stage.stage;
    let entry = landscape_stage.ledger.entry(vector);
    let is_wanted = stage.spec.vector == vector;
    let is_in_git = landscape_stage.ledger.entries.first().is_some_and(|first| first.vector == vector);
    let reported = |type_| condition(&stage.status.as_ref()?.conditions, type_).filter(|_| is_wanted && is_in_git);
    let was_active = vector_history(stage).iter().any(|active| active == vector);
    // A Stage also stalls when its files cannot be read, which says nothing against a version that has run.
    let has_failed = entry.is_some_and(|entry| entry.failing.is_some())
        || Abort::of(stage, vector).is_some()
        || (reported(STALLED).is_some() && !was_active)
        || Recall::of(stage).is_some_and(|recall| recall.vector == vector);
    if has_failed || has_withdrawn(stage, vector) {
        run.has_failed = true;
        run.outcome = if has_failed { "has failed" } else { "was rolled back" }.into();
        return;
    }
    if is_wanted && (!was_active || is_unproven(stage, vector)) {
        run.pending_checks.extend(pending_checks(stage));
    }
    let serving = Serving::of(stage).ok().filter(|serving| serving.vector == vector && is_in_git);
    (run.has_run, run.since, run.outcome) = match (serving, entry.and_then(|entry| entry.active)) {
        _ if entry.is_some_and(|entry| entry.unconfirmable.is_some()) => {
            (false, None, "has not been confirmed to run".into())
        }
        (Some(_), _) if landscape_stage.ledger.is_scaled_to_zero => {
            (entry.is_some_and(|entry| entry.without_pods.is_empty()), None, "is scaled to zero now".into())
        }
        (Some(serving), _) => (true, Some(serving.since), format!("has run for {}", span(serving.since, now))),
        (_, Some((from, until))) => (true, Some(from), format!("ran for {} before it was replaced", span(from, until))),
        _ if reported(READY).is_some_and(|ready| ready.status == "Unknown") => {
            (false, None, "has an unknown status now".into())
        }
        _ if was_active && reported(READY).is_some() => (false, None, "is not ready now".into()),
        _ if was_active => (true, None, "has run, but Konfidence did not record for how long".into()),
        _ if !run.pending_checks.is_empty() => (false, None, "is still being verified".into()),
        _ => (false, None, "has not been confirmed to run".into()),
    };
    if run.has_run && is_unproven(stage, vector) {
        run.has_run = false;
        run.outcome += ", but has not yet passed the checks that continue after a release";
    }
}

fn span(from: Timestamp, until: Timestamp) -> String {
    match until.duration_since(from).as_mins() {
        ..1 => "less than a minute".into(),
        minutes @ ..120 => format!("{minutes} min"),
        minutes @ ..2880 => format!("{} h", minutes / 60),
        minutes => format!("{} days", minutes / 1440),
    }
}
