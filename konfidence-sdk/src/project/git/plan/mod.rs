//! The set-up of a project with `apps`, in two steps: a plan that changes nothing, and the writes that carry it out.
//!
//! `checks` makes the plan, `summary` describes it, and `writes` applies it.

mod checks;
mod summary;
mod writes;

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_types::Stage;
use serde_json::Value;

use super::apps::PlannedStage;
use crate::git::project::internal::GateChanges;
use crate::git::{Clusters, Credentials, Git};
use crate::store::Key;

/// What an admin asks of [`Project::plan_setup`](crate::project::Project::plan_setup). The options are those of `konfidence setup`.
#[derive(Clone)]
#[non_exhaustive]
pub struct SetupRequest {
    file: String,
    git: Arc<dyn Git>,
    clusters: Arc<dyn Clusters>,
    /// The credentials for the repository. Each part that is empty keeps its stored value.
    pub credentials: Credentials,
    /// Whether the controllers may ask Argo CD or Flux for a refresh.
    pub allows_refresh: bool,
    /// Whether the controllers are denied the pods of their own cluster.
    pub hides_pods: bool,
    /// Whether the Stages that the files no longer have are removed, and their pull requests closed.
    pub prunes: bool,
    /// Whether new apps join by themselves. `None` keeps the last set-up's choice, which is at first `false`.
    pub auto_join: Option<bool>,
    /// The namespaces to search for the objects that apply an app, or `*` for all. An empty list keeps the last set-up's
    /// choice, which is at first `argocd` and `flux-system`.
    pub search_namespaces: Vec<String>,
}

impl SetupRequest {
    /// Creates a request for the text of a `konfidence.yaml` with `apps`, with no option set.
    pub fn new(file: impl Into<String>, git: Arc<dyn Git>, clusters: Arc<dyn Clusters>) -> Self {
        Self {
            file: file.into(),
            git,
            clusters,
            credentials: Credentials::default(),
            allows_refresh: false,
            hides_pods: false,
            prunes: false,
            auto_join: None,
            search_namespaces: Vec::new(),
        }
    }
}

/// A set-up whose checks have passed. Show it to the admin, and pass it to [`Project::set_up`](crate::project::Project::set_up).
///
/// Its texts are not escaped.
#[non_exhaustive]
pub struct SetupPlan {
    /// The versions in git: a header with the stages, and a row for each component.
    pub table: Vec<Vec<String>>,
    /// A sentence about each app or version that is left out or read-only.
    pub notes: Vec<String>,
    /// A sentence about each match, change, permission and warning.
    pub summary: Vec<String>,
    /// What works today, and as errors what does not, or differs from the files. `konfidence doctor` prints these.
    pub findings: Vec<Result<String, String>>,
    project: String,
    git: Arc<dyn Git>,
    secret: Secret,
    common: Vec<Value>,
    stages: Vec<PlannedStage>,
    gates: GateChanges,
    may_loosen: bool,
    removed: Vec<Key<Stage>>,
    /// The Stages that become held or read-only, and so would leave a pull request behind.
    stopped: Vec<Key<Stage>>,
    /// The last write, from which on new apps join.
    auto_join: Option<Value>,
}

impl SetupPlan {
    /// Returns a sentence about each gate or check that the set-up would remove, or change so that it may let more through.
    pub fn loosened_gates(&self) -> &[String] {
        &self.gates.loosened
    }

    /// Confirms the [loosened gates](Self::loosened_gates). A plan that has any is refused without this.
    pub fn allow_loosening(&mut self) {
        self.may_loosen = true;
    }
}
