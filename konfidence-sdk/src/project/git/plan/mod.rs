//! The set-up of a project, in two steps: a plan that changes nothing, and the writes that carry it out.
//!
//! For a project with `apps`, `checks` makes the plan, `summary` describes it, and `writes` applies it. `components` does all
//! that for the other form. `handovers` finds the protections that an app would lose with its name. `limited` makes the plan
//! of a user who has only the project's role `admin`, and `offline` checks the file without a cluster.

mod checks;
mod components;
mod handovers;
mod limited;
mod offline;
mod summary;
mod writes;

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_git::project::internal::GateChanges;
use konfidence_types::Stage;
use serde_json::Value;

pub use self::offline::SetupCheck;
use super::apps::PlannedStage;
use super::predecessor::Predecessor;
use crate::git::{Clusters, Credentials, Git};
use crate::store::Key;

/// The input of [`Project::plan_setup`](crate::project::Project::plan_setup): the project's `konfidence.yaml`, and the
/// options of `konfidence setup`.
#[derive(Clone)]
#[non_exhaustive]
pub struct SetupRequest {
    file: String,
    git: Arc<dyn Git>,
    clusters: Arc<dyn Clusters>,
    /// The credentials for the git repository. Any credential that is left empty keeps the value that an earlier setup
    /// stored in the project's Secret.
    pub credentials: Credentials,
    /// Whether to grant the controllers `patch` on the apps' Application and HelmRelease objects, so that the
    /// controllers can make Argo CD or Flux pick up a commit without waiting for the next poll.
    pub allows_refresh: bool,
    /// Whether to leave out the RBAC permission that lets the controllers read pods in the cluster where they run.
    pub hides_pods: bool,
    /// Whether to delete the Stages whose app or stage is no longer in `konfidence.yaml` or the repository, and to
    /// close those Stages' pull requests.
    pub prunes: bool,
    /// Whether the controllers automatically add an app to the project when it appears in the repository and matches a
    /// pattern.
    ///
    /// `None` keeps the setting of the previous setup. The default for the first setup is `false`.
    pub auto_join: Option<bool>,
    /// The namespaces in which to search for the Argo CD or Flux objects that deploy each app. `*` means all
    /// namespaces.
    ///
    /// An empty list keeps the setting of the previous setup. The default for the first setup is `argocd` and
    /// `flux-system`.
    pub search_namespaces: Vec<String>,
    /// A checkout of the repository that needs no credentials. The setup reads it instead of the git host if the user may
    /// not read the project's Secret. See [`SetupPlan::is_limited`].
    pub checkout: Option<Arc<dyn Git>>,
    /// The path of the file from the root of the repository, by default `konfidence.yaml`. The controllers report when the
    /// file there differs from the applied one. `None` turns that off.
    pub path: Option<String>,
}

impl SetupRequest {
    /// Creates a request with default options.
    ///
    /// `file` is the content of a `konfidence.yaml` that lists `apps`. The setup uses `git` to access the repository,
    /// and `clusters` to read the stages' clusters.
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
            checkout: None,
            path: Some("konfidence.yaml".into()),
        }
    }
}

/// A validated plan of the changes that setting up a project will make.
///
/// Show the plan to the admin, and then pass it to [`Project::set_up`](crate::project::Project::set_up). Its strings
/// can contain text from the repository or the clusters, so escape them before you display them in HTML or a terminal.
#[non_exhaustive]
pub struct SetupPlan {
    /// A table of the versions that are currently in git. The first row is a header with the stage names, and each
    /// further row shows one component's version in each stage.
    pub table: Vec<Vec<String>>,
    /// One message for each app or version that the setup leaves out of the project or treats as read-only.
    pub notes: Vec<String>,
    /// Lines to show to the admin: the Argo CD or Flux objects found for the apps, the changes that the setup makes,
    /// the permissions that it grants, and any warnings.
    pub summary: Vec<String>,
    /// The results of the health checks that `konfidence doctor` prints.
    ///
    /// `Ok` describes a check that passed. `Err` describes something that does not work, or a difference between the
    /// cluster and the project's files.
    pub findings: Vec<Result<String, String>>,
    project: String,
    git: Arc<dyn Git>,
    writes: Writes,
    may_loosen: bool,
    predecessor: Predecessor,
    may_close: bool,
}

enum Writes {
    Apps(Box<AppWrites>),
    Components(Box<components::ComponentWrites>),
}

struct AppWrites {
    /// `None`: the user may not read it.
    secret: Option<Secret>,
    common: Vec<Value>,
    stages: Vec<PlannedStage>,
    gates: GateChanges,
    removed: Vec<Key<Stage>>,
    /// The Stages that become held or read-only, and so would leave a pull request behind.
    stopped: Vec<Key<Stage>>,
    /// The last write, which records the file as applied. From then on, new apps may join.
    last: Value,
    awaits_new_apps: bool,
}

impl SetupPlan {
    /// Returns one message for each gate or check that the setup would remove or could make less strict.
    pub fn loosened_gates(&self) -> &[String] {
        match &self.writes {
            Writes::Apps(writes) => &writes.gates.loosened,
            Writes::Components(writes) => &writes.gates.loosened,
        }
    }

    /// Returns whether the plan was made for a user who may not read the project's Secret, such as a CI job with the
    /// project's role `admin`. Such a plan changes no namespace, grant or credential.
    pub fn is_limited(&self) -> bool {
        matches!(&self.writes, Writes::Apps(writes) if writes.secret.is_none())
    }

    /// Returns the number of Stages that the project's files define.
    pub fn stage_count(&self) -> usize {
        match &self.writes {
            Writes::Apps(writes) => writes.stages.len(),
            Writes::Components(writes) => writes.file.stages.len(),
        }
    }

    /// Confirms that the setup may remove or weaken the gates that [`loosened_gates`](Self::loosened_gates) lists.
    ///
    /// If that list is not empty, applying the plan fails unless this method was called first.
    pub fn allow_loosening(&mut self) {
        self.may_loosen = true;
    }

    /// Returns whether the [`summary`](Self::summary) lists a pull request of another installation that the setup can
    /// close.
    pub fn has_other_pull_requests(&self) -> bool {
        self.predecessor.has_closable()
    }

    /// Confirms that the other installation no longer runs, so that the setup closes those pull requests. It never
    /// closes a revert or a rollback.
    pub fn close_other_pull_requests(&mut self) {
        self.may_close = true;
    }
}
