//! `konfidence setup` for apps: what it would add and remove, and then those writes.

use std::collections::BTreeSet;
use std::path::PathBuf;

use konfidence_sdk::git::project::internal::{Apps, Changes, Expansion};
use serde_json::{Value, json};

use super::some_of;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::git::setup::{require_own, secret};

#[derive(Clone, Copy, Default)]
pub(crate) struct Options<'a> {
    pub(crate) ca_files: &'a [PathBuf],
    pub(crate) allows_refresh: bool,
    pub(crate) hides_pods: bool,
    pub(crate) prunes: bool,
}

/// A set-up whose checks have passed.
pub(crate) struct Plan<'a> {
    cluster: &'a Cluster,
    pub(super) expansion: Expansion<'a>,
    changes: Changes,
    common: Vec<Value>,
    prunes: bool,
    pub(crate) summary: Vec<String>,
}

impl<'a> Plan<'a> {
    pub(crate) async fn new(cluster: &'a Cluster, apps: &'a Apps, options: Options<'_>) -> Result<Self, Failure> {
        let refused = |why: String| Failure::Refused(format!("{why}; nothing was changed"));
        let secret = secret(cluster, &apps.project, &apps.environments[0].target.url, options.ca_files).await?;
        require_own(cluster, &apps.project, apps.environments.iter().map(|stage| stage.namespace.clone()).collect())
            .await?;
        let expansion = super::expand(apps, &secret).await.map_err(refused)?;
        if expansion.stages.is_empty() {
            return Err(refused(some_of(&expansion.remarks)));
        }
        let changes = super::compare(cluster, &expansion).await?;
        let examination = super::look(cluster, &expansion, &secret, !options.hides_pods).await;
        examination.overlap.map_or(Ok(()), |why| Err(refused(why)))?;
        let mut summary = summary(&expansion, &changes, options);
        summary.extend(examination.findings.into_iter().filter_map(Result::err).map(|why| format!("warning: {why}")));
        let stages: Vec<_> = apps.environments.iter().map(|stage| (&*stage.name, &stage.target)).collect();
        summary.extend(crate::git::host::remarks(&secret, &stages).await);
        let mut common = vec![json!(secret)];
        common.extend(expansion.common_objects(&changes, !options.hides_pods));
        if options.allows_refresh {
            common.extend(expansion.optional_grants());
        }
        Ok(Self { cluster, expansion, changes, common, prunes: options.prunes, summary })
    }

    pub(crate) async fn apply(&self) -> Result<Vec<String>, Failure> {
        let applying = self.cluster.in_project(async |project| {
            for stage in self.changes.gone.values().filter(|_| self.prunes) {
                project.detach_from_git(stage).await?;
            }
            project.set_up_apps(&self.expansion, &self.common, self.cluster).await
        });
        Box::pin(applying).await?;
        Ok(vec![format!(
            "{} Stages follow git, and nothing was committed; next: `konfidence status`",
            self.expansion.stages.len()
        )])
    }
}

fn summary(expansion: &Expansion<'_>, changes: &Changes, options: Options<'_>) -> Vec<String> {
    let mut lines: Vec<_> = super::table(expansion).lines().map(str::to_owned).collect();
    lines.extend(expansion.remarks.iter().map(|remark| format!("note: {remark}")));
    let gone = changes.gone.keys().cloned().collect::<Vec<_>>().join(", ");
    let removal = if options.prunes { "it removes" } else { "only --prune removes what the files no longer have:" };
    let deeds = [("it adds", some_of(&changes.new)), ("it changes", some_of(&changes.changed)), (removal, gone)];
    lines.extend(deeds.iter().filter(|(_, names)| !names.is_empty()).map(|(deed, names)| format!("{deed} {names}")));
    lines.extend(changes.offered_again.iter().cloned());
    let branches: BTreeSet<_> =
        expansion.apps.environments.iter().map(|stage| (&stage.target.branch, &stage.target.url)).collect();
    for (branch, url) in branches {
        lines.push(format!(
            "the project may write {} on the branch {branch} of {url}",
            Vec::from_iter(expansion.writable(branch)).join(", ")
        ));
    }
    if expansion.uses_own_cluster() {
        let pods = if options.hides_pods { "" } else { ", with their pods" };
        lines.push(format!("the controllers may watch the objects of Argo CD and Flux and the workloads in all namespaces of this cluster{pods}"));
        lines.extend(
            options
                .allows_refresh
                .then(|| "they may refresh the apps' Applications and HelmReleases here, and end a sync".into()),
        );
    }
    lines
}
