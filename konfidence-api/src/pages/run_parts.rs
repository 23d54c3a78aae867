//! What the page of a run and its dialogs both show.

use konfidence_sdk::upgrade::GroupProgress;

/// Returns the limits and gates of a group, each in a few words.
pub(super) fn limits(progress: &GroupProgress) -> Vec<String> {
    let group = &progress.group;
    let limits = [
        progress.limit.map(|limit| format!("{limit} at once")),
        (progress.max_failures > 0).then(|| format!("{} may fail", progress.max_failures)),
        progress.needs_approval.then(|| "approval".to_owned()),
        (!group.resource_upgrade_windows.is_empty()).then(|| "window".to_owned()),
        group.success_criteria.as_ref().filter(|it| *it == "healthCheck").map(|_| "health check".to_owned()),
        group.wait_after.as_ref().map(|soak| format!("soak {soak}")),
    ];
    limits.into_iter().flatten().collect()
}
