//! The sentences in which an admin reads what a set-up changes and grants.

use std::collections::BTreeSet;

use konfidence_sdk_git::project::internal::{
    AppStage, Changes, Expansion, GateChanges, Recorded, SetupRecord, some_of,
};
use konfidence_types::git::GitTarget;

use super::SetupRequest;

/// Returns the versions in git below a header with the stages' names.
pub(super) fn table(expansion: &Expansion<'_>) -> Vec<Vec<String>> {
    let stages = expansion.apps.environments.iter().map(|stage| stage.name.clone());
    [vec![["app".into()].into_iter().chain(stages).collect()], expansion.table()].concat()
}

pub(super) fn of_changes(
    expansion: &Expansion<'_>,
    changes: &Changes,
    gates: &GateChanges,
    prunes: bool,
) -> Vec<String> {
    let mut lines = expansion.describe_matches();
    let gone = changes.gone.keys().cloned().collect::<Vec<_>>().join(", ");
    let removal = if prunes {
        "Stages to remove:"
    } else {
        "Stages that are no longer in the repository or in konfidence.yaml (pass --prune to remove them):"
    };
    let actions =
        [("Stages to add:", some_of(&changes.new)), ("Stages to change:", some_of(&changes.changed)), (removal, gone)];
    lines.extend(
        actions.iter().filter(|(_, names)| !names.is_empty()).map(|(action, names)| format!("{action} {names}")),
    );
    lines.extend(gates.tightened.iter().chain(&changes.offered_again).cloned());
    lines
}

pub(super) fn of_loosened(gates: &GateChanges) -> impl Iterator<Item = String> {
    gates.loosened.iter().map(|sentence| format!("setup loosens a gate or check: {sentence}"))
}

/// Names the versions that a stage lacks of its source. In a new project, each of them needs an approval (V34).
pub(super) fn of_candidates(expansion: &Expansion<'_>) -> Option<String> {
    let mut waiting = Vec::new();
    for stages in expansion.stages.chunk_by(|one, other| one.app == other.app) {
        for stage in stages {
            let source = stage.target.app.as_ref().filter(|app| !app.read_only).and_then(|app| app.source.as_ref());
            let source = stages.iter().find(|other| Some(&other.environment.name) == source);
            let versions = source.into_iter().flat_map(|source| &source.versions);
            let differing = versions.filter(|(name, version)| stage.versions.get(*name) != Some(version));
            waiting.extend(differing.map(|(name, version)| format!("{name} {version} for {}", stage.environment.name)));
        }
    }
    (!waiting.is_empty()).then(|| {
        format!(
            "warning: no version is released at once; these wait for an approval, even if they were rejected before: {}",
            waiting.join(", ")
        )
    })
}

pub(super) fn of_grants(expansion: &Expansion<'_>, request: &SetupRequest, record: &SetupRecord) -> Vec<String> {
    let mut lines = vec![expansion.apps.project.describe_secret()];
    let branches: BTreeSet<_> =
        expansion.apps.environments.iter().map(|stage| (&stage.target.branch, &stage.target.url)).collect();
    for (branch, url) in branches {
        let files = Vec::from_iter(expansion.writable(branch)).join(", ");
        lines.push(format!("the project may write {files} on the branch {branch} of {url}"));
    }
    if expansion.uses_own_cluster() {
        let pods = if request.hides_pods { "" } else { ", including the workloads' pods" };
        lines.push(format!(
            "the controllers may watch Argo CD objects, Flux objects and workloads in all namespaces of this \
             cluster{pods}"
        ));
        if request.allows_refresh {
            let others = if record.auto_join {
                " (and any other Application or HelmRelease in the same namespaces)"
            } else {
                ""
            };
            lines.push(format!(
                "the controllers may refresh the apps' Applications and HelmReleases in this cluster{others}, and \
                 terminate a stuck Argo CD sync"
            ));
        }
    }
    if record.auto_join {
        let objects = some_of(&Vec::from_iter(expansion.observable_by_new_apps(record)));
        lines.push(format!(
            "new apps that match the patterns are added to the project automatically, and the controllers may watch \
             {objects} to check their health"
        ));
    }
    lines
}

/// Names a stored project that lacks `requireRunningPod`, although its file has that or takes it by default.
pub(super) fn of_running_pods(expansion: &Expansion<'_>, recorded: &Recorded) -> Option<String> {
    let requires = |target: &GitTarget| target.flow.as_ref().is_some_and(|flow| flow.require_running_pod);
    let lacks = |stage: &AppStage<'_>| {
        requires(&stage.target) && recorded.get(&stage.to_string()).is_some_and(|it| !requires(it))
    };
    expansion.stages.iter().any(lacks).then(|| {
        "the stored project lacks `requireRunningPod`, so a version that no pod has run goes on; have an admin run \
         `konfidence setup`"
            .into()
    })
}

/// Returns how the project differs from its files, for a user who is not about to apply them.
pub(super) fn findings(
    expansion: &Expansion<'_>,
    changes: &Changes,
    gates: &GateChanges,
) -> Vec<Result<String, String>> {
    let mut faults = changes.differences();
    if !changes.broken.is_empty() {
        faults.push(format!(
            "the files in git for the Stages {} now have errors; see the notes above",
            some_of(&changes.broken)
        ));
    }
    let unapplied = gates.tightened.iter().chain(&gates.loosened);
    faults.extend(unapplied.map(|change| {
        format!("a change to the gates is not applied yet: {change}; ask an admin to run `konfidence setup`")
    }));
    faults.extend_from_slice(&gates.warnings);
    let proof = format!(
        "the project's credentials can push to the repository, and its files define {} Stages",
        expansion.stages.len()
    );
    [Ok(proof)].into_iter().chain(faults.into_iter().map(Err)).collect()
}
