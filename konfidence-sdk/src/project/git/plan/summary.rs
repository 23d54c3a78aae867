//! The sentences in which an admin reads what a set-up changes and grants.

use std::collections::BTreeSet;

use super::SetupRequest;
use crate::git::project::internal::{Changes, Expansion, GateChanges, SetupRecord, some_of};

pub(super) fn of_changes(
    expansion: &Expansion<'_>,
    changes: &Changes,
    gates: &GateChanges,
    prunes: bool,
) -> Vec<String> {
    let mut lines = expansion.describe_matches();
    let gone = changes.gone.keys().cloned().collect::<Vec<_>>().join(", ");
    let removal = if prunes { "it removes" } else { "only --prune removes what the files no longer have:" };
    let actions = [("it adds", some_of(&changes.new)), ("it changes", some_of(&changes.changed)), (removal, gone)];
    lines.extend(
        actions.iter().filter(|(_, names)| !names.is_empty()).map(|(action, names)| format!("{action} {names}")),
    );
    lines.extend(gates.tightened.iter().chain(&changes.offered_again).cloned());
    lines
}

pub(super) fn of_grants(expansion: &Expansion<'_>, request: &SetupRequest, record: &SetupRecord) -> Vec<String> {
    let mut lines = Vec::new();
    let branches: BTreeSet<_> =
        expansion.apps.environments.iter().map(|stage| (&stage.target.branch, &stage.target.url)).collect();
    for (branch, url) in branches {
        let files = Vec::from_iter(expansion.writable(branch)).join(", ");
        lines.push(format!("the project may write {files} on the branch {branch} of {url}"));
    }
    if expansion.uses_own_cluster() {
        let pods = if request.hides_pods { "" } else { ", with their pods" };
        lines.push(format!(
            "the controllers may watch the objects of Argo CD and Flux and the workloads in all namespaces of this cluster{pods}"
        ));
        if request.allows_refresh {
            let others = if record.auto_join { " and all others in their namespaces" } else { "" };
            lines
                .push(format!("they may refresh the apps' Applications and HelmReleases here{others}, and end a sync"));
        }
    }
    if record.auto_join {
        let objects = some_of(&Vec::from_iter(expansion.observable_by_new_apps(record)));
        lines.push(format!("new apps that match the patterns join by themselves, and may observe {objects}"));
    }
    lines
}

/// Returns how the project differs from its files, for a user who is not about to apply them.
pub(super) fn findings(
    expansion: &Expansion<'_>,
    changes: &Changes,
    gates: &GateChanges,
) -> Vec<Result<String, String>> {
    let mut faults = changes.differences();
    if !changes.broken.is_empty() {
        faults.push(format!("the files of {} are no longer usable; see the notes above", some_of(&changes.broken)));
    }
    let unapplied = gates.tightened.iter().chain(&gates.loosened);
    faults.extend(unapplied.map(|change| format!("not applied yet: {change}; have an admin run `konfidence setup`")));
    faults.extend_from_slice(&gates.warnings);
    let proof = format!("the project may push, and its files give {} Stages", expansion.stages.len());
    [Ok(proof)].into_iter().chain(faults.into_iter().map(Err)).collect()
}
