//! The versions of the vectors that the rules need, which are read one at a time and kept in the record.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use konfidence_sdk_core::deployers::source::RETRIES;
use konfidence_sdk_core::kernel::{Plan, Step};
use konfidence_sdk_core::release::links::source_key;
use konfidence_sdk_core::store::Key;
use konfidence_types::deployer::DeployerReason::VectorUnreadable;
use kube::ResourceExt;

use super::Obstacle;
use crate::load::View;
use crate::record::Record;
use crate::versions::{ReadVector, versions_in_name};
use crate::{Action, Effect, GitReleases, fields};

/// Returns the vector of the Stage's source while a hotfix may be adopted. Its versions lack that fix.
fn source<'a>(view: &'a View, record: &Record) -> Option<&'a String> {
    let is_adopting = record.committed.as_ref().is_some_and(|it| it.link.is_none() && !view.is_active(&it.id));
    view.source_vector.as_ref().filter(|_| record.edit.is_some() || (is_adopting && !record.hotfixes.is_empty()))
}

/// Returns whether an adoption has to wait for the read of its source's vector. One that fails does not hold it up.
pub(super) fn awaits_source(view: &View, record: &Record) -> bool {
    source(view, record).is_some_and(|vector| {
        let read = view.reading.as_ref().filter(|(reading, _)| reading.vector == *vector);
        !record.versions.contains_key(vector) && read.is_none_or(|(_, attempt)| attempt.latest().is_none())
    })
}

/// Returns the vectors whose versions the rules need, in the order in which they are read.
fn needed<'a>(view: &'a View, record: &Record) -> Vec<&'a String> {
    let of_stage = view.active.iter().chain([&view.wanted]).map(|stage_vector| &stage_vector.vector);
    of_stage.filter(|vector| !vector.is_empty()).chain(source(view, record)).collect()
}

/// Forgets the versions of the vectors that are no longer used, unless they are `is_kept`.
fn forget(view: &View, record: &mut Record, is_kept: fn(&str) -> bool) {
    let (needed, committed) = (needed(view, record), record.committed.as_ref().map(|release| &release.vector));
    record.versions.retain(|vector, _| needed.contains(&vector) || committed == Some(vector) || is_kept(vector));
}

/// Returns the record as it is stored.
pub(super) fn without_unused(view: &View, mut record: Record) -> Record {
    forget(view, &mut record, |_| false);
    record
}

pub(super) fn read(
    view: &View,
    mut record: Record,
    now: Timestamp,
    plan: &mut Plan<GitReleases>,
) -> (Record, Option<Obstacle>) {
    let needed = needed(view, &record);
    // The versions in a name cannot become outdated, so they are not worth a write of their own.
    forget(view, &mut record, |vector| versions_in_name(vector).is_some());
    record.versions.extend(needed.iter().filter_map(|vector| Some(((*vector).clone(), versions_in_name(vector)?))));
    let used: BTreeSet<_> =
        record.versions.values().flatten().map(|(name, version)| source_key(name, &version.tag)).collect();
    record.sources.retain(|key, _| used.contains(key));
    let Some(unread) = needed.into_iter().find(|vector| !record.versions.contains_key(*vector)) else {
        return (record, None);
    };
    let is_candidate = *unread == view.wanted.vector && !view.is_active(&view.wanted.id);
    let reading = ReadVector {
        vector: unread.clone(),
        project: view.project.clone(),
        namespace: view.stage.namespace().unwrap_or_default(),
        known: record.versions.values().flatten().map(|(_, version)| version.digest.clone()).collect(),
        unpinned: if is_candidate { unpinned(view, &record) } else { BTreeMap::new() },
    };
    let mut obstacle = None;
    if let Some((_, attempt)) = view.reading.as_ref().filter(|(last, _)| *last == reading) {
        match attempt.latest() {
            Some(Ok(contents)) => {
                record.versions.insert(unread.clone(), contents.versions.clone());
                record.sources.extend(contents.sources.clone());
                record.charts.extend(contents.charts.iter().cloned());
            }
            Some(Err(why)) if Some(unread) != source(view, &record) => {
                obstacle = Some(Obstacle::Wanted((VectorUnreadable, why.to_string())));
            }
            _ => {}
        }
        let due = attempt.retry_at(RETRIES, now);
        if due.is_none_or(|due| now < due) {
            if let Some(due) = due {
                plan.wake_at(due);
            }
            return (record, obstacle);
        }
    }
    plan.push(Step::effect(Action::ReadVector, Effect::ReadVector(Key::of(&*view.stage), reading)));
    (record, obstacle)
}

/// Returns the components that have no field for their digest, each with the tag that git has.
fn unpinned(view: &View, record: &Record) -> BTreeMap<String, String> {
    let all = &view.target.fields;
    let tag = |name: &str| Some(fields::version_of(all, name, &record.committed.as_ref()?.values)?.tag);
    let names = all.iter().map(|field| &field.component).filter(|name| !fields::is_pinned(all, name));
    names.map(|name| (name.clone(), tag(name).unwrap_or_default())).collect()
}
