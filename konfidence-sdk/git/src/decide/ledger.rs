//! The copy of the record that a Stage shows to people (V40, V41).

use std::collections::BTreeSet;

use jiff::Timestamp;
use konfidence_sdk_core::condition::to_the_second;
use konfidence_sdk_core::internal::marks::Marked;
use konfidence_sdk_core::internal::marks::ledger::{Entry, LEDGER, Ledger};
use konfidence_sdk_core::internal::versions::{Versions, committed_changes};
use konfidence_sdk_core::kernel::{Step, Write};
use konfidence_sdk_impact::object::ImageRef;
use konfidence_types::git::GitField;

use super::watching::Watch;
use crate::load::View;
use crate::load::apps::App;
use crate::observe::image_name;
use crate::record::Record;
use crate::versions::vector_of;
use crate::{Action, GitReleases, fields};

/// Returns the write of the ledger, unless the Stage has that already.
pub(super) fn write(view: &View, watch: Option<&Watch>, now: Timestamp) -> Option<Step<GitReleases>> {
    let ledger = updated(view, &view.record, watch, now).filter(|ledger| *ledger != Ledger::of(&*view.stage))?;
    Some(Step::write(Action::NoteGit, Write::edit(&*view.stage, |stage| stage.put(&LEDGER, Some(&ledger)))))
}

/// Returns the ledger that follows from `record`. `None`: git has no readable versions.
pub(super) fn updated(view: &View, record: &Record, watch: Option<&Watch>, now: Timestamp) -> Option<Ledger> {
    let all = &view.target.fields;
    let committed = record.committed.as_ref()?;
    let values = record.edit.as_ref().map_or(&committed.values, |edit| &edit.values);
    let in_git = fields::versions(all, values).ok()?;
    let vector = if record.edit.is_some() { vector_of(&in_git) } else { committed.vector.clone() };

    let mut ledger = Ledger::of(&*view.stage);
    let earlier = ledger.entries.extract_if(.., |entry| entry.vector == vector).next();
    let mut entry = earlier.unwrap_or(Entry { vector, ..Entry::default() });
    if record.edit.is_none() {
        // A revert brings a vector back, and must not hide the configuration with which that has first come.
        entry.arrival = entry.arrival.or(committed.arrival.clone());
    }
    if let Some(watch) = watch {
        entry.failing = watch.is_failing.then(|| failing_components(view, now));
    }
    entry.active = None;
    if let Some(app) = view.app.as_ref().filter(|app| app.in_git.present() == Some(&entry.vector)) {
        entry.hotfixes = hotfixes_of_app(app, &entry.hotfixes);
    }
    note_end_of_active(view, &mut ledger, now);
    ledger.in_git =
        Some(Versions::from_iter(&in_git)).filter(|own| Versions::in_name(&entry.vector).as_ref() != Some(own));
    ledger.entries.insert(0, entry);

    let assembled = record.versions.iter().filter(|(vector, _)| Versions::in_name(vector).is_none());
    ledger.assembled.extend(assembled.map(|(vector, versions)| (vector.clone(), Versions::from_iter(versions))));
    ledger.hotfixes = match &view.app {
        Some(_) => ledger.entries[0].hotfixes.clone(),
        None => fields::differing_components(all, &committed.values, values)
            .into_iter()
            .chain(record.hotfixes.keys().cloned())
            .collect(),
    };
    let databases = all.iter().filter(|field| !fields::is_chart(field) && !record.charts.contains(&field.component));
    let databases = databases.filter(|field| ImageRef::parse(image_of(field)).known().is_some());
    ledger.databases = databases.map(|field| (field.component.clone(), image_of(field).into())).collect();
    ledger.changes_url = view.target.app.as_ref().and_then(|app| app.changes.clone());
    ledger.sources.extend(record.sources.clone());
    ledger.trim(&view.wanted.vector);
    Some(ledger)
}

fn image_of(field: &GitField) -> &str {
    field.image.as_ref().unwrap_or(&field.component)
}

/// Notes how long the active vector has lasted, if it is among the entries that git has left.
fn note_end_of_active(view: &View, ledger: &mut Ledger, now: Timestamp) {
    if let Some(active) = view.stage.status.as_ref().and_then(|status| status.active.as_ref()?.get().ok())
        && let Some(entry) = ledger.entries.iter_mut().find(|entry| entry.vector == active.vector)
        && let Ok(since) = active.activated_at.parse()
    {
        entry.active.get_or_insert((since, to_the_second(now)));
    }
}

fn failing_components(view: &View, now: Timestamp) -> BTreeSet<String> {
    let workloads =
        view.observed.iter().flat_map(|object| &object.workloads).filter(|workload| workload.is_unhealthy(now));
    let images: BTreeSet<_> = workloads.flat_map(|workload| &workload.images).map(|image| image_name(image)).collect();
    let failing = view.target.fields.iter().filter(|field| images.contains(image_name(image_of(field))));
    failing.map(|field| field.component.clone()).collect()
}

/// Returns the components that people have changed since the last promotion, to versions that the source has never had.
fn hotfixes_of_app(app: &App, earlier: &BTreeSet<String>) -> BTreeSet<String> {
    let trail = &app.in_git.trail;
    let promoted = trail.iter().find(|entry| !(entry.is_adopted && entry.has_skipped_gates));
    let [before, present] = [promoted, trail.first()]
        .map(|entry| entry.and_then(|entry| Versions::in_name(&entry.vector)).unwrap_or_default());
    let is_from_source = |name: &str| {
        let mut known = app.source.trail.iter().filter_map(|entry| Versions::in_name(&entry.vector));
        known.any(|versions| versions.get(name) == present.get(name))
    };
    committed_changes(&before, &present)
        .into_iter()
        .map(|change| change.component)
        .chain(earlier.iter().cloned())
        .filter(|name| !is_from_source(name))
        .collect()
}
