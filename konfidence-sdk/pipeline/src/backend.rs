//! Whether the Orders of a namespace may deploy to an Environment, and to which Clusters (K108).

use std::sync::Arc;

use konfidence_sdk_core::kernel::Seen;
use konfidence_sdk_core::store::Key;
use konfidence_types::pipeline::argocd::AppProject;
use konfidence_types::pipeline::{BackendReason, Cluster, Environment};
use kube::core::{ResourceExt, Selector, SelectorExt};

use super::PipelineSettings;

/// Why an Order may not deploy.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Barred {
    /// The reason of the condition `Ready`.
    pub reason: BackendReason,
    /// The cause and its remedy.
    pub message: String,
}

impl Barred {
    /// Describes an Environment that does not exist.
    pub fn without_environment(name: &str) -> Self {
        let message = format!("Environment {name} does not exist: ask an admin of the namespace to create it");
        Self { reason: BackendReason::EnvironmentNotFound, message }
    }
}

/// Returns the key of an Environment's project.
pub fn project_of(environment: &Environment, settings: &PipelineSettings) -> Key<AppProject> {
    Key::new(&*settings.argocd_namespace, &*environment.spec.deployer.argo_cd.project)
}

/// Returns those of a namespace's `clusters` that the Environment selects, by name. They may be none.
///
/// # Errors
/// `InvalidSelector`.
pub fn selected(environment: &Environment, clusters: &[Arc<Cluster>]) -> Result<Vec<Arc<Cluster>>, Barred> {
    let selector = Selector::try_from(environment.spec.cluster_selector.clone()).map_err(|error| Barred {
        reason: BackendReason::InvalidSelector,
        message: format!("clusterSelector of Environment {} is invalid: {error}", environment.name_any()),
    })?;
    let mut selected = clusters.to_vec();
    selected.retain(|cluster| cluster.metadata.deletion_timestamp.is_none() && selector.matches(cluster.labels()));
    selected.sort_by(|one, other| one.metadata.name.cmp(&other.metadata.name));
    Ok(selected)
}

/// Checks that Orders may deploy to the Environment. `clusters` are all of its namespace, and `project` is the result of
/// an [optional](konfidence_sdk_core::kernel::Reader::optional) read of [`project_of`].
///
/// # Errors
/// The first condition of K108 that is not met.
pub fn admits(
    environment: &Environment,
    clusters: &[Arc<Cluster>],
    project: &Seen<AppProject>,
    settings: &PipelineSettings,
) -> Result<(), Barred> {
    let barred = |reason, message| Err(Barred { reason, message });
    let (name, namespace) = (environment.name_any(), environment.namespace().unwrap_or_default());
    if selected(environment, clusters)?.is_empty() {
        let remedy = "add one, or change its clusterSelector";
        return barred(
            BackendReason::NoClusters,
            format!("Environment {name} selects no Cluster of {namespace}: {remedy}"),
        );
    }
    if matches!(project, Seen::NotServed) {
        return barred(BackendReason::ArgoCDNotInstalled, "the kinds of Argo CD are not served: install it".into());
    }
    let key = project_of(environment, settings);
    let Some(project) = project.present() else {
        let message = format!("AppProject {key} does not exist: create it, or name another in Environment {name}");
        return barred(BackendReason::ProjectNotFound, message);
    };
    // Argo CD applies `sourceNamespaces` only to Applications outside its own namespace.
    if namespace != settings.namespace && !project.spec.source_namespaces.iter().any(|glob| matches(glob, &namespace)) {
        let message = format!("AppProject {key} does not admit {namespace}: add it to its sourceNamespaces");
        return barred(BackendReason::ProjectNotPermitted, message);
    }
    Ok(())
}

/// Returns whether `glob`, with `*` and `?`, matches all of `name`.
fn matches(glob: &str, name: &str) -> bool {
    let pattern = regex::escape(glob).replace(r"\*", ".*").replace(r"\?", ".");
    glob == name
        || glob == "*"
        || glob.contains(['*', '?']) && regex::Regex::new(&format!("^{pattern}$")).is_ok_and(|it| it.is_match(name))
}

/// Returns whether something is wrong, and not only missing.
pub(super) fn is_stalled(reason: BackendReason) -> bool {
    matches!(reason, BackendReason::InvalidSelector | BackendReason::ProjectNotPermitted)
}
