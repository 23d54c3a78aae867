//! Whether a resource that Argo CD reports as `OutOfSync` lacks a release, or only differs from git again after each sync (V128).
//!
//! An HPA or a mutating webhook can keep a resource out of sync for good. Without `selfHeal`, Argo CD syncs each commit only
//! once, so no further sync may ever come.

use std::collections::BTreeSet;

use super::ReleaseCheck;
use super::argocd::mentions;
use super::images::all_images;
use crate::exchange::is_read;
use crate::fields;
use crate::observe::argocd::{is_dry_run, operation, out_of_sync, paths, phase, result, sources, title};
use crate::observe::kinds::Body;
use crate::observe::{Observed, items};

/// Returns a resource that is out of sync, and that no sync is known to have applied with the release's values.
pub(super) fn unapplied(check: &ReleaseCheck<'_>, object: &Observed, application: &Body) -> Option<String> {
    let is_synced =
        phase(application) == "Succeeded" && !is_dry_run(application) && had_own_values(check, object, application);
    // A person may sync only some resources, and `selfHeal` always does.
    let is_partial = !items(&operation(application)["operation"]["sync"]["resources"]).is_empty();
    let applied = items(&result(application)["resources"]).iter().filter(|synced| synced["status"] == "Synced");
    let applied: BTreeSet<_> = applied.map(title).collect();
    out_of_sync(application).find(|resource| !is_synced || (is_partial && !applied.contains(resource)))
}

/// Returns whether the last sync had all values of the release that concern this Application, whenever it began.
fn had_own_values(check: &ReleaseCheck<'_>, object: &Observed, application: &Body) -> bool {
    let Some(commit) = object.synced_revision(check.target) else { return had_tags_of_spec(check, application) };
    if check.has_values(commit) {
        return true;
    }
    let Some(Some(synced)) = check.revisions.and_then(|all| all.get(commit)) else { return false };
    let differing = fields::differing_components(&check.target.fields, synced, &check.release.values);
    let own_paths = BTreeSet::from_iter(paths(application, check.target));
    // A stage may have several Applications. Only an image has evidence of its own in another one.
    differing.iter().all(|name| {
        let runs_it = all_images(object).any(|image| check.owners(image).any(|owner| owner.name == name));
        let component = check.components.iter().find(|component| component.name == name);
        component.is_some_and(|component| {
            let reads_it = component.fields.iter().any(|field| is_read(&own_paths, &field.file));
            component.image.is_some() && !runs_it && !reads_it
        })
    })
}

/// Returns the same for a child Application, which gets its values in its spec.
fn had_tags_of_spec(check: &ReleaseCheck<'_>, application: &Body) -> bool {
    let is_in = |parent, tag: &str| sources(parent).iter().any(|source| mentions(source, tag));
    let tags = check.changed().map(|changed| &*changed.version.tag);
    let tags: Vec<_> = tags.filter(|tag| is_in(&application.spec, tag)).collect();
    !tags.is_empty() && tags.iter().all(|tag| is_in(result(application), tag))
}
