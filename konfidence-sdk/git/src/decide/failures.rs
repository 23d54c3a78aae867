//! The versions that have failed in a stage, which then hold in the others (V98).

use jiff::Timestamp;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::to_the_second;
use konfidence_sdk_core::marks::failures::FailedVersion;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::version_history::{Entry, VersionHistory};
use konfidence_sdk_core::release::eligibility::DEFAULT_WAIT;
use konfidence_sdk_core::release::versions::{Change, Versions, tag};
use konfidence_types::delivery::ActiveVector;
use konfidence_types::deployer::DeployerReason::VectorDeployed;

use super::watching::Watch;
use crate::load::View;
use crate::record::{Phase, Record, Release};

/// Maximum number of a stage's own failures, and of those that it copies.
const MAX_FAILURES: usize = 32;

/// Returns the failures that hold one of `changes` in the stage with this `ledger`.
pub(super) fn holding(view: &View, ledger: &Ledger, changes: &[Change]) -> Vec<FailedVersion> {
    let mut all = ledger.failures.clone();
    all.extend(elsewhere(view, ledger));
    // Another Stage shows its history before its ledger has drawn the conclusion. No approval can have followed that.
    for (name, stage) in view.holding_stages().filter_map(|other| Some((&other.name, other.stage.as_deref()?))) {
        all.extend(newly_reverted(name, &Ledger::of(stage), &VersionHistory::of(stage), Timestamp::MAX));
    }
    all.retain(|failure| failure.is_brought_by(changes));
    all
}

/// Returns the recorded failures of the other stages. Those of a stage that was removed or renamed stay.
fn elsewhere(view: &View, ledger: &Ledger) -> Vec<FailedVersion> {
    let exists = |name: &String| view.siblings.iter().any(|other| other.name == *name && other.stage.is_some());
    let stages = view.holding_stages().filter_map(|other| other.stage.as_deref());
    let orphans = ledger.failed_elsewhere.iter().filter(|failure| !exists(&failure.stage)).cloned();
    stages.flat_map(|stage| Ledger::of(stage).failures).chain(orphans).collect()
}

/// Returns the versions from which a stage has gone back, and which its `ledger` does not list as failed yet.
fn newly_reverted(stage: &str, ledger: &Ledger, history: &VersionHistory, since: Timestamp) -> Vec<FailedVersion> {
    let mut all = Vec::<FailedVersion>::new();
    if !history.components.values().flatten().any(Entry::is_withdrawn) {
        return all;
    }
    for entry in &ledger.entries {
        let versions = ledger.versions(&entry.vector).unwrap_or_default();
        // If it is known whose pods have failed, the versions that were reverted with them are not to blame.
        if ledger.failures.iter().any(|it| it.cause.is_some() && it.vector == entry.vector) {
            continue;
        }
        for (component, version) in versions.iter() {
            let is_same = |it: &FailedVersion| it.component == component && it.is_in(&versions);
            if history.entry(component, version).is_some_and(Entry::is_withdrawn)
                && !ledger.failures.iter().chain(&all).any(is_same)
            {
                let [stage, component, version, vector] = [stage, component, version, &entry.vector].map(str::to_owned);
                all.push(FailedVersion { stage, component, version, vector, since, cause: None, has_left: true });
            }
        }
    }
    all
}

/// Brings the failures in `ledger` up to date. Its first entry is what git has.
pub(super) fn note(view: &View, record: &Record, ledger: &mut Ledger, watch: Option<&Watch>, now: Timestamp) {
    let (Some(present), Some(release)) = (ledger.present(), &record.committed) else { return };
    for failure in &mut ledger.failures {
        failure.has_left |= !failure.is_in(&present);
    }
    if record.edit.is_none() {
        note_own(view, release, ledger, &present, now);
    }
    let reverted = newly_reverted(&view.landscape, ledger, &view.history(), to_the_second(now));
    ledger.failures.splice(..0, reverted);
    if watch.is_some_and(|watch| watch.is_failing == Some(false) && watch.progress.0 == VectorDeployed) {
        forget_what_runs_well(view, release, ledger, &present, now);
    }
    ledger.failures.truncate(MAX_FAILURES);
    let mut others = if view.source_name().is_some() { elsewhere(view, ledger) } else { Vec::new() };
    others.retain(|failure| !failure.is_in(&present));
    others.sort_by_key(|failure| std::cmp::Reverse(failure.since));
    others.truncate(MAX_FAILURES);
    ledger.failed_elsewhere = others;
}

/// Enters the versions whose pods fail, or all new ones if it is not known which those are.
fn note_own(view: &View, release: &Release, ledger: &mut Ledger, present: &Versions, now: Timestamp) {
    let entry = &ledger.entries[0];
    let aborted = match &release.phase {
        Phase::Overtaken { reason, .. } => Some(reason.clone()),
        _ => view.abort().filter(|abort| abort.by.is_empty() && release.id == view.wanted.id).map(|abort| abort.reason),
    };
    let seen = entry.failure.as_ref().map(|failure| (failure.cause.clone(), Some(failure.since)));
    let Some((cause, since)) = seen.or(aborted.map(|reason| (reason, None))) else { return };
    let failing = entry.failing.clone().unwrap_or_default();
    let candidates = [&failing & &release.changed, failing, release.changed.clone()];
    let vector = entry.vector.clone();
    for component in candidates.into_iter().find(|names| !names.is_empty()).unwrap_or_default() {
        let Some(version) = present.get(&component) else { continue };
        let is_same = |it: &FailedVersion| it.component == component && it.is_in(present);
        let is_known = |it: &FailedVersion| is_same(it) && since.map_or(!it.has_left, |since| since <= it.since);
        if !ledger.failures.iter().any(is_known) {
            ledger.failures.retain(|it| !is_same(it));
            let failure = FailedVersion {
                stage: view.landscape.clone(),
                version: version.into(),
                vector: vector.clone(),
                since: since.unwrap_or(to_the_second(now)),
                cause: Some(format!("{cause:.240}")),
                has_left: false,
                component,
            };
            ledger.failures.insert(0, failure);
        }
    }
}

/// Takes out the present versions. One that had to leave has to run for as long as a new version does before it goes on.
fn forget_what_runs_well(view: &View, release: &Release, ledger: &mut Ledger, present: &Versions, now: Timestamp) {
    let entry = &ledger.entries[0];
    let activation = view.stage.active().and_then(ActiveVector::since);
    let Some(activation) = activation.filter(|_| view.is_active(&release.id) && entry.failure.is_none()) else {
        return;
    };
    let start = [ledger.committed_at, entry.recovered].into_iter().flatten().fold(activation, Timestamp::max);
    let (is_proven, without_pods) = (after(start, DEFAULT_WAIT) <= now, &entry.without_pods);
    ledger
        .failures
        .retain(|it| !it.is_in(present) || without_pods.contains(&it.component) || (it.has_left && !is_proven));
}

/// Returns whether the stage has a failed version now. Time alone may end that failure.
pub(super) fn has_failed_version(ledger: &Ledger) -> bool {
    !ledger.failures.is_empty()
        && ledger.present().is_some_and(|present| ledger.failures.iter().any(|it| it.is_in(&present)))
}

/// Returns a warning if the stage has a version that has failed in another one. A revert in its source has its own warning.
pub(super) fn remark(view: &View) -> Option<String> {
    let mut failures = elsewhere(view, &Ledger::default());
    failures.retain(|it| it.cause.is_some() || view.app.is_none() || view.source_name() != Some(&it.stage));
    let present = (!failures.is_empty()).then(|| Ledger::of(&*view.stage).present())??;
    let FailedVersion { stage, component, version, cause, .. } = failures.into_iter().find(|it| it.is_in(&present))?;
    let event = if cause.is_some() { "has failed" } else { "was rolled back" };
    Some(format!("warning: this stage runs {component} {}, which {event} in {stage}", tag(&version)))
}
