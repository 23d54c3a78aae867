//! Which vector the part that exists once has, and with which adjustments (D30, D58).

use super::pass::Pass;
use super::selectors::Change;
use super::{cleanup, handover, observation, secrets};
use crate::deploy::live::ObjectName;
use crate::deploy::record::{Adjustments, Drift, Installed, Release, Supervision, Way};

/// Has Flux give the part that exists once the vector `id`. With `is_split`, the objects of its copy are left out.
///
/// # Errors
/// A sentence about the change of live objects that has to come first.
pub(super) fn install(
    pass: &mut Pass<'_>,
    id: &str,
    release: &Release,
    way: Way,
    is_split: bool,
) -> Result<(), String> {
    let precautions = handover::prepare(pass, release, way)?;
    let had = pass.next.installed_release().into_iter().flat_map(|present| {
        present.contents.objects().chain(present.plan.kept.iter().map(|title| present.contents.name_of(title)))
    });
    let had: Vec<_> = had.chain(pass.next.cleanup.spared.clone()).collect();
    cleanup::note_dropped(pass, had, release);
    // Of a vector that an earlier release of Konfidence has read, the record lacks the hooks, or even the workloads.
    let knows_enough = release.contents.is_complete || (way.goes_back() && !release.contents.is_empty());
    pass.next.installed = Some(Installed {
        id: id.into(),
        attempt: pass.next.attempts,
        way,
        supervision: if pass.has_access() && knows_enough { Supervision::Konfidence } else { Supervision::Flux },
        ready_at: None,
        backends: observation::backends(pass, release, way),
        adjustments: Change { view: pass.view, record: &pass.next, release, is_split, is_same: false }.next(),
        precautions,
        is_rollback: way == Way::Again && pass.view.is_rollback(),
        repeats: None,
    });
    pass.next.drift = Drift::begin(pass.now);
    Ok(())
}

/// Notes what an attempt that is given up has created before its migrations.
pub(super) fn note_abandoned(pass: &mut Pass<'_>, release: &Release) {
    let Some(installed) = pass.next.installed_release().filter(|it| !it.contents.is_empty()).cloned() else { return };
    let is_lasting = |name: &&ObjectName| !release.contents.other_hooks.contains(name.title());
    pass.next.cleanup.is_pending = true;
    cleanup::note_dropped(pass, release.contents.early.iter().filter(is_lasting).cloned(), &installed);
}

/// Takes the objects of its copy out of a vector that was installed in place.
pub(super) fn split(pass: &mut Pass<'_>, release: &Release) {
    let adjustments = Change { view: pass.view, record: &pass.next, release, is_split: true, is_same: false }.next();
    apply_again(pass, adjustments);
}

/// Takes the next step towards the last adjustments. An update that runs is left alone, because it may have hooks.
pub(super) fn adjust(pass: &mut Pass<'_>) {
    let Some((installed, change)) = Change::of_installed(pass.view, &pass.next) else { return };
    // Between releases, an adjustment can wait, and would undo what a person has changed.
    if pass.next.attempt.is_none() && pass.next.drift.is_kept && !pass.next.drift.changes.is_empty() {
        return;
    }
    let next = change.next();
    if (installed.is_ready() || matches!(installed.way, Way::Return | Way::Adjust)) && installed.adjustments != next {
        apply_again(pass, next);
    }
}

/// Applies the installed vector again as it is and without hooks, which undoes changes by hand.
pub(super) fn restore(pass: &mut Pass<'_>) {
    let Some(installed) = &mut pass.next.installed else { return };
    installed.repeat();
    let adjustments = installed.adjustments.clone();
    // A field that the files do not set outlasts the apply, and has to be named again.
    let Drift { since, values, shapes, .. } = std::mem::take(&mut pass.next.drift);
    apply_again(pass, adjustments);
    pass.next.drift = Drift { since, values, shapes, ..Drift::default() };
}

/// The team has asked for no upgrade, so this one generates no value anew.
fn apply_again(pass: &mut Pass<'_>, adjustments: Adjustments) {
    let regenerated: Vec<_> = pass.next.installed_release().into_iter().flat_map(secrets::titles).collect();
    if let Some(installed) = &mut pass.next.installed {
        installed.precautions.left_out.extend(regenerated.into_iter().filter(|_| installed.ready_at.is_some()));
        installed.adjust(adjustments);
    }
    pass.next.drift = Drift::begin(pass.now);
}
