//! The copy of the record that a Stage shows to people and to other domains (V40, V41).

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_base::images::ImageRef;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::to_the_second;
use konfidence_sdk_core::kernel::{Step, Write};
use konfidence_sdk_core::marks::configuration::Comparison;
use konfidence_sdk_core::marks::holds::{HELD, Hold};
use konfidence_sdk_core::marks::ledger::{Entry, Failure, LEDGER, Ledger, MAX_ENTRIES};
use konfidence_sdk_core::marks::version_history::VERSION_HISTORY;
use konfidence_sdk_core::marks::{ALLOWANCE, Marked, ROLLED_BACK};
use konfidence_sdk_core::release::eligibility::{Effect, Objection};
use konfidence_sdk_core::release::links::source_key;
use konfidence_sdk_core::release::versions::Versions;
use konfidence_types::git::GitField;

use super::watching::{Watch, with_all_components};
use super::{eligibility, failures, forms, merges, outages, rollbacks, stores};
use crate::evidence::ReleaseCheck;
use crate::exchange::Answer;
use crate::load::View;
use crate::observe::apps::clusters_of;
use crate::observe::image_name;
use crate::observe::workloads::Workload;
use crate::record::{Phase, Record};
use crate::versions::vector_of;
use crate::{Action, GitReleases, access, branches, expiry, fields};

/// Size of a ledger from which it forgets all but its two newest entries, the oldest first.
const MAX_BYTES: usize = 32 << 10;

pub(super) struct Note {
    /// The write of the ledger, the history and the hold, unless the Stage has those already.
    pub(super) step: Option<Step<GitReleases>>,
    /// Whether the ledger stays as it is until an object changes.
    pub(super) is_settled: bool,
}

pub(super) fn write(
    view: &View,
    watch: Option<&Watch>,
    (hold, objections): (Option<&Hold>, &[Objection]),
    answer: Option<&Answer>,
    now: Timestamp,
) -> Note {
    let stage = &*view.stage;
    let stored = Ledger::of(stage);
    let [awaits_rollback, awaits_source, awaits_gates] =
        [Effect::WaitsForRollback, Effect::WaitsForSource, Effect::WaitsForGates]
            .map(|effect| objections.iter().any(|it| it.effect == effect));
    // Until the policies have looked at a new vector, its gates only count as closed.
    let awaits_gates = awaits_gates && stage.value(&ALLOWANCE).is_some_and(|it| it.activation == view.wanted.id);
    let is_settled = !failures::has_failed_version(&stored);
    let configuration = configuration(view, &stored, answer, now);
    let ledger = updated(view, &view.record, watch, now)
        .map(|ledger| {
            let ledger = Ledger { configuration, awaits_rollback, awaits_source, awaits_gates, ..ledger };
            with_troubles(view, ledger, answer, now)
        })
        .filter(|ledger| *ledger != stored);
    let history = eligibility::shown_history(view, &view.record)
        .filter(|history| stage.value(&VERSION_HISTORY).as_ref() != Some(history));
    let rolled_back = rollbacks::rolled_back(view);
    if ledger.is_none() && history.is_none() && rolled_back.is_none() && stage.value(&HELD).as_ref() == hold {
        return Note { step: None, is_settled };
    }
    let write = Write::edit(stage, |stage| {
        rolled_back.inspect(|vectors| stage.put(&ROLLED_BACK, Some(vectors)));
        ledger.inspect(|ledger| stage.put(&LEDGER, Some(ledger)));
        history.inspect(|history| stage.put(&VERSION_HISTORY, Some(history)));
        stage.put(&HELD, hold);
    });
    Note { step: Some(Step::write(Action::NoteGit, write)), is_settled }
}

/// Adds what an operator has to know about the repository and the pull requests (V81 to V84).
fn with_troubles(view: &View, mut ledger: Ledger, answer: Option<&Answer>, now: Timestamp) -> Ledger {
    let record = &view.record;
    ledger.outage = outages::updated(view, ledger.outage, now);
    ledger.proposes_revert = record
        .pending
        .as_ref()
        .is_some_and(|it| it.release.phase == Phase::Proposing && view.is_active(&it.release.id));
    ledger.awaited_merge = merges::awaited(view, ledger.awaited_merge, answer, now);
    if let Some(answer) = answer {
        let end = answer.token_expiry.filter(|end| expiry::is_near(*end, now));
        ledger.token_expiry = end.map(|end| (access::repository_of(&view.target.url), end));
    }
    let grant_ends = clusters_of(&view.target)
        .into_iter()
        .filter_map(|cluster| Some((cluster.to_owned(), expiry::of_kubeconfig(forms::of(view).kubeconfig(cluster)?)?)));
    ledger.grant_expiry = grant_ends.filter(|(_, end)| expiry::is_near(*end, now)).min_by_key(|(_, end)| *end);
    if view.target.pull_request {
        ledger.identity.get_or_insert_with(|| branches::identity(&*view.stage));
    }
    ledger.leftovers = record.leftovers.iter().map(|leftover| leftover.link.clone()).collect();
    ledger
}

/// Returns the list of configuration that `answer` has read, or else the stored one (V70).
fn configuration(view: &View, stored: &Ledger, answer: Option<&Answer>, now: Timestamp) -> Option<Comparison> {
    view.source.sides.as_ref()?;
    let Some(reading) = answer.and_then(|answer| answer.readings.configuration.as_ref()) else {
        return stored.configuration.clone();
    };
    let mut comparison = reading.comparison.clone()?.after(stored.configuration.as_ref());
    // An approval has only whole seconds, so one from just before this write must not seem to follow it.
    comparison.since.get_or_insert(to_the_second(after(now, SignedDuration::from_secs(1))));
    Some(comparison)
}

/// Returns the ledger that follows from `record`. `None`: git has no readable versions.
pub(super) fn updated(view: &View, record: &Record, watch: Option<&Watch>, now: Timestamp) -> Option<Ledger> {
    let all = &view.target.fields;
    let committed = record.committed.as_ref()?;
    let values = record.edit.as_ref().map_or(&committed.values, |edit| &edit.values);
    let in_git = fields::versions(all, values).ok()?;
    let vector = if record.edit.is_some() { vector_of(&in_git) } else { committed.vector.clone() };

    let mut ledger = Ledger::of(&*view.stage);
    if ledger.entries.first().is_some_and(|first| first.vector != vector) {
        ledger.committed_at = Some(to_the_second(now));
        (ledger.is_scaled_to_zero, ledger.scaled_up_at) = (false, None);
    }
    if let Some(is_scaled_to_zero) = watch.and_then(|watch| watch.is_scaled_to_zero)
        && std::mem::replace(&mut ledger.is_scaled_to_zero, is_scaled_to_zero)
        && !is_scaled_to_zero
    {
        ledger.scaled_up_at = Some(to_the_second(now));
    }
    ledger.forced.clone_from(&committed.forced);
    let earlier = ledger.entries.extract_if(.., |entry| entry.vector == vector).next();
    let mut entry = earlier.unwrap_or(Entry { vector, ..Entry::default() });
    if record.edit.is_none() {
        // A revert brings a vector back, and must not hide the configuration with which that has first come.
        entry.arrival = entry.arrival.or(committed.arrival.clone());
        entry.last_commit = committed.brought_by.clone().or(entry.last_commit);
    }
    if let Some((watch, is_failing)) = watch.and_then(|watch| Some((watch, watch.is_failing?))) {
        if watch.own_failure.is_some() || !lacks_recovered_pod(view, record, &entry, now) {
            if entry.failing.is_some() && !is_failing {
                entry.recovered = Some(to_the_second(now));
            }
            entry.failing = is_failing.then(|| failing_components(view, now));
            let new = |cause: &String| Failure { since: to_the_second(now), cause: cause.clone() };
            entry.failure = watch.own_failure.as_ref().map(|cause| entry.failure.take().unwrap_or_else(|| new(cause)));
        }
        entry.without_pods.clone_from(&committed.without_pods);
        note_first_pods(view, &mut entry, now);
    }
    if let Some(watch) = watch.filter(|_| view.loss().is_none()) {
        entry.unconfirmable.clone_from(&watch.unconfirmable);
        entry.digests.extend(watch.digests.iter().map(|(name, digest)| (name.clone(), digest.digits.clone())));
    }
    entry.active = None;
    note_end_of_active(view, &mut ledger, now);
    ledger.in_git =
        Some(Versions::from_iter(&in_git)).filter(|own| Versions::in_name(&entry.vector).as_ref() != Some(own));
    ledger.entries.insert(0, entry);
    ledger.edited = record.edit.as_ref().filter(|_| !forms::of(view).follows_git()).map(|_| committed.vector.clone());
    ledger.overtaken = rollbacks::overtaken(view, record);

    let assembled = record.versions.iter().filter(|(vector, _)| Versions::in_name(vector).is_none());
    ledger.assembled.extend(assembled.map(|(vector, versions)| (vector.clone(), Versions::from_iter(versions))));
    ledger.hotfixes = forms::of(view).hotfixes(view, record, &mut ledger);
    let databases = all.iter().filter(|field| !fields::is_chart(field) && !record.charts.contains(&field.component));
    let databases = databases.filter(|field| ImageRef::parse(image_of(field)).known().is_some());
    ledger.databases = databases.map(|field| (field.component.clone(), image_of(field).into())).collect();
    ledger.changes_url = view.target.app.as_ref().and_then(|app| app.changes.clone());
    ledger.sources.extend(record.sources.clone());
    ledger.has_soak = view.target.flow.as_ref().is_some_and(|flow| flow.soak.is_some());
    failures::note(view, record, &mut ledger, watch, now);
    if record.edit.is_none() {
        stores::note(view, committed, &mut ledger, now);
    }
    trim(&mut ledger, &view.wanted.vector);
    Some(ledger)
}

/// Notes which components still wait for their first pod, and when the others have got it (V49).
fn note_first_pods(view: &View, entry: &mut Entry, now: Timestamp) {
    if !view.target.flow.as_ref().is_some_and(|flow| flow.require_running_pod) {
        return entry.first_pods.clear();
    }
    for time in entry.first_pods.values_mut() {
        time.get_or_insert(to_the_second(now));
    }
    entry.first_pods.extend(entry.without_pods.iter().map(|name| (name.clone(), None)));
}

/// Returns whether a component whose pods have failed has no ready pod yet. Scaling it to zero is no recovery (V46).
fn lacks_recovered_pod(view: &View, record: &Record, entry: &Entry, now: Timestamp) -> bool {
    let (Some(_), Some(failing), Some(committed)) = (&entry.failure, &entry.failing, &record.committed) else {
        return false;
    };
    let whole = with_all_components(view, committed);
    let check = ReleaseCheck::new(&view.target, &whole, &record.charts, None, now);
    !check.without_pods(failing.iter(), &view.observed).is_empty()
}

fn image_of(field: &GitField) -> &str {
    field.image.as_ref().unwrap_or(&field.component)
}

/// Notes how long the active vector has lasted, if it is among the entries that git has left.
fn note_end_of_active(view: &View, ledger: &mut Ledger, now: Timestamp) {
    if let Some(active) = view.stage.active()
        && let Some(entry) = ledger.entries.iter_mut().find(|entry| entry.vector == active.vector)
        && let Ok(since) = active.activated_at.parse()
    {
        entry.active.get_or_insert((since, to_the_second(now)));
    }
}

fn failing_components(view: &View, now: Timestamp) -> BTreeSet<String> {
    let has_failed_job = |it: &Workload| it.last_job.as_ref().is_some_and(|job| !job.is_complete);
    let workloads = view.observed.iter().flat_map(|object| &object.workloads);
    let workloads = workloads.filter(|workload| workload.is_unhealthy(now) || has_failed_job(workload));
    let images: BTreeSet<_> = workloads.flat_map(|workload| &workload.images).map(|image| image_name(image)).collect();
    let failing = view.target.fields.iter().filter(|field| images.contains(image_name(image_of(field))));
    failing.map(|field| field.component.clone()).collect()
}

/// Forgets the oldest entries, and what only those have needed.
fn trim(ledger: &mut Ledger, wanted: &str) {
    ledger.entries.truncate(MAX_ENTRIES);
    loop {
        let overtaken = ledger.overtaken.as_ref().map(|overtaken| &overtaken.vector);
        ledger.assembled.retain(|vector, _| {
            vector == wanted || Some(vector) == overtaken || ledger.entries.iter().any(|entry| entry.vector == *vector)
        });
        let versions = ledger.assembled.values().flat_map(Versions::iter);
        let used: BTreeSet<_> = versions.map(|(name, version)| source_key(name, version)).collect();
        ledger.sources.retain(|key, _| used.contains(key));
        if ledger.entries.len() <= 2 || serde_json::to_string(ledger).is_ok_and(|text| text.len() <= MAX_BYTES) {
            return;
        }
        ledger.entries.pop();
    }
}
