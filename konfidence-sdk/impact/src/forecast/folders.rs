//! The overlays and folders of a repository, each of which is judged by itself (F32).

use std::collections::BTreeSet;

use super::Forecast;
use crate::object::{Id, Object};

/// Both sides of one overlay, or of one folder of plain manifests.
#[derive(Default)]
pub struct Folder {
    /// Its path.
    pub name: String,
    /// Its earlier objects.
    pub before: Vec<Object>,
    /// Its later objects.
    pub after: Vec<Object>,
}

fn id_of(object: &Object) -> Id {
    Id::of(object, "", object.is_cluster_wide())
}

fn only_in(one: &[Object], other: &[Object]) -> BTreeSet<Id> {
    let others: BTreeSet<_> = other.iter().map(id_of).collect();
    one.iter().map(id_of).filter(|id| !others.contains(id)).collect()
}

/// Compares the objects of a folder that was renamed, and plain files that were moved, at their new place. Returns what that assumes.
///
/// What an overlay drops while it stays is pruned by its applier, even if another overlay gains it.
pub fn follow_moves(folders: &mut [Folder]) -> Vec<String> {
    let mut gained: Vec<_> = folders.iter().map(|folder| only_in(&folder.after, &folder.before)).collect();
    let mut assumptions = Vec::new();
    for from in 0..folders.len() {
        if folders[from].after.iter().any(|object| object.origin.ends_with('/')) {
            continue;
        }
        let mut lost = only_in(&folders[from].before, &folders[from].after);
        while let Some(to) = likeliest(folders, &gained, &folders[from], &lost) {
            let has_moved = |object: &mut Object| gained[to].contains(&id_of(object)) && lost.contains(&id_of(object));
            let moved: Vec<_> = folders[from].before.extract_if(.., has_moved).collect();
            gained[to].retain(|id| !lost.remove(id));
            folders[to].before.extend(moved);
            assumptions.push(format!(
                "whether your applier follows the move from {} to {}",
                folders[from].name, folders[to].name
            ));
        }
    }
    assumptions
}

/// Returns the folder that has gained most of the `lost` objects. Of several environments, the one with the same name wins.
fn likeliest(folders: &[Folder], gained: &[BTreeSet<Id>], from: &Folder, lost: &BTreeSet<Id>) -> Option<usize> {
    let own: BTreeSet<_> = from.before.iter().map(id_of).collect();
    // Two folders that have had the same workload are for different clusters.
    let is_elsewhere =
        |to: &Folder| to.before.iter().any(|object| object.is_workload() && own.contains(&id_of(object)));
    (0..folders.len()).filter(|to| !gained[*to].is_disjoint(lost) && !is_elsewhere(&folders[*to])).max_by_key(|to| {
        let same_parts = folders[*to].name.split('/').filter(|part| from.name.split('/').any(|own| own == *part));
        (gained[*to].intersection(lost).count(), same_parts.count())
    })
}

/// Adds the forecast of the folder `name` to that of `all`.
pub fn add_folder(all: &mut Forecast, name: &str, own: Forecast) {
    let outdated = [all.unvalidated(), own.unvalidated()];
    for mut located in own.findings {
        // An acceptance for dev must not cover prod.
        located.finding.evidence.push_str(name);
        located.folder = Some(name.into());
        all.findings.push(located);
    }
    for (list, subjects) in [
        (&mut all.created, own.created),
        (&mut all.changed, own.changed),
        (&mut all.deleted, own.deleted),
        (&mut all.left, own.left),
        (&mut all.hooks, own.hooks),
    ] {
        list.extend(subjects.into_iter().map(|subject| super::Subject { folder: Some(name.into()), ..subject }));
    }
    for unseen in own.unseen {
        all.unseen.extend((!all.unseen.contains(&unseen)).then_some(unseen));
    }
    all.unseen.retain(|unseen| outdated.iter().flatten().all(|outdated| outdated != unseen));
    all.without_schema.extend(own.without_schema);
    all.unseen.extend(all.unvalidated());
    all.unchanged += own.unchanged;
    all.folders.push(name.into());
}
