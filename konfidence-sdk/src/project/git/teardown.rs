//! The removal of an app, and the end of a whole project. Git and the workloads stay as they are (V64).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_git::project::TEMPLATE;
use konfidence_sdk_git::project::internal::{
    AUTO_JOIN, FROM_FILE, GIT_SETUP, close_pull_request, observer_role, open_pull_request, refresh_role,
};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GIT_ACCESS;
use konfidence_types::policy::StagePolicy;
use konfidence_types::{Landscape, Stage, VectorPromotionConfig, VectorTemplate, label};
use kube::ResourceExt;

use super::{SetupHost, edit};
use crate::git::Git;
use crate::project::entry::Entry;
use crate::project::pushes::PushesError;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::{Key, Namespace, Object, ObjectStore, Precondition, Query, StoreError};

/// The cluster access that the calling program must provide to [`Project::tear_down`], in addition to [`SetupHost`].
#[allow(async_fn_in_trait, reason = "the entry is generic, so its future is `Send` if those of the host are")]
pub trait TeardownHost: SetupHost {
    /// Deletes the RBAC object `name`, and succeeds if the object does not exist.
    ///
    /// `kind` is `Role`, `RoleBinding`, `ClusterRole` or `ClusterRoleBinding`. If `namespace` is `None`, delete the
    /// cluster-scoped object or, for a namespaced kind, the objects with this name in all namespaces.
    async fn delete_rbac(&self, kind: &str, namespace: Option<&str>, name: &str) -> Result<(), PushesError>;
}

/// The list of objects that tearing down a project will delete.
///
/// Get it from [`Project::plan_teardown`], show its summary to the admin, and then pass it to [`Project::tear_down`].
#[non_exhaustive]
pub struct TeardownPlan {
    /// Lines to show to the admin: what the teardown deletes, what it keeps, and which credentials to revoke by hand.
    pub summary: Vec<String>,
    project: String,
    /// The namespaces that the set-up has made for the stages, with the names of their Landscapes.
    stages: BTreeMap<String, String>,
    /// The kind, the namespace and the name of each role. Its binding has the same name.
    roles: BTreeSet<(&'static str, Option<String>, String)>,
    secret: Option<Arc<Secret>>,
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Works out what tearing down this project would delete, without changing anything.
    ///
    /// `namespace` and `release` are the namespace and the name of the Helm release that installed Konfidence's
    /// controllers.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if the project is not released through git, and [`ProjectError::Store`] if a read fails.
    pub async fn plan_teardown(&self, namespace: &str, release: &str) -> Result<TeardownPlan, ProjectError> {
        let project = &self.name;
        let entry = self.entry(false);
        let key = Key::<Secret>::new(namespace, format!("git-{project}"));
        let secret = self.store.get_live(&key).await?;
        let namespaces = entry.store.list_live(&Query::<Namespace>::all()).await?.items;
        let allowed = namespaces.iter().find(|own| own.name_any() == *project).and_then(|own| own.value(&GIT_ACCESS));
        if allowed.is_none() && secret.is_none() {
            return Err(PushesError::NotFound(format!(
                "found no project named {project} that is released through git: check the name"
            ))
            .into());
        }
        let offered = namespaces.iter().filter(|other| other.labels().get(label::ADOPTABLE_BY) == Some(project));
        let stages = offered.map(|other| other.name_any()).filter_map(|name| {
            let stage = name.strip_prefix(&format!("{project}-"))?.strip_suffix("-stage")?.to_owned();
            Some((name, stage))
        });
        let stages: BTreeMap<_, _> = stages.collect();

        let observer = observer_role(release, project);
        let mut roles = BTreeSet::from([("ClusterRole", None, observer.clone())]);
        roles.extend(["applications", "helmreleases"].map(|resource| ("Role", None, refresh_role(project, resource))));
        // A project with `components` has a role for its CI, and one for each object that it refreshes.
        roles.insert(("Role", Some(project.clone()), "konfidence-pusher".into()));
        for object in
            allowed.iter().flatten().filter(|access| access.patterns.is_empty()).flat_map(|access| &access.observe)
        {
            let (namespace, role) = match object.split('/').collect::<Vec<_>>()[..] {
                ["Application", namespace, name] => (namespace, format!("konfidence-refresh-{name}")),
                ["HelmRelease", namespace, name] => (namespace, format!("konfidence-reconcile-{name}")),
                _ => continue,
            };
            roles.insert(("Role", Some(namespace.into()), role));
        }

        let mut summary =
            vec![format!("teardown deletes the Stages, flows and gates of {project}, and closes its pull requests")];
        for (namespace, stage) in &stages {
            for target in entry.store.list_live(&Query::<DeploymentTarget>::within(namespace)).await?.items {
                let app = target.name_any();
                let Some((page, goes_back)) = open_pull_request(&target) else { continue };
                summary.push(if goes_back {
                    format!(
                        "warning: teardown closes the pull request {page}, which is a revert or a rollback of \
                         {stage}/{app}; merge it first, or the bad version stays"
                    )
                } else {
                    format!("teardown closes the pull request {page}, which is a release of {stage}/{app}")
                });
            }
        }
        summary.extend(stages.keys().map(|name| format!("teardown deletes the namespace {name}")));
        summary.push(format!(
            "teardown deletes the ClusterRole {observer}, and the Roles that let the controllers refresh Applications \
             and HelmReleases"
        ));
        summary.push(match secret {
            Some(_) => format!(
                "teardown deletes the Secret {key}; revoke the git token in that Secret at your git host yourself"
            ),
            None => format!(
                "warning: the Secret {key} does not exist; if Konfidence is installed in another namespace, pass \
                 --installation NAMESPACE/RELEASE"
            ),
        });
        let keys = secret.iter().flat_map(|secret| secret.data.iter().flat_map(BTreeMap::keys));
        summary.extend(keys.filter_map(|key| key.strip_prefix("cluster.")).map(|cluster| {
            format!(
                "in the cluster {cluster}, revoke Konfidence's access with \
                 `kubectl delete clusterrolebinding,clusterrole konfidence-access-{project}` and \
                 `kubectl -n konfidence-access delete serviceaccount {project}`"
            )
        }));
        summary.push(format!(
            "if the chart's values give this project its roles, first run `konfidence install --set projects.{project}=null`, \
             because an upgrade fails while they name a namespace that is gone"
        ));
        summary.push(format!(
            "teardown does not change git or your workloads, and keeps the namespace {project} with the release \
             history and any objects that you created there"
        ));
        Ok(TeardownPlan { summary, project: project.clone(), stages, roles, secret })
    }

    /// Tears the project down: deletes the objects in `plan`, and closes the project's open pull requests.
    ///
    /// Returns one message for each pull request that was closed or could not be closed.
    ///
    /// # Errors
    /// Returns any error from the store or from `host`. To finish an interrupted teardown, make a new plan and call
    /// this method again.
    pub async fn tear_down(
        &self,
        plan: &TeardownPlan,
        git: &dyn Git,
        host: &impl TeardownHost,
    ) -> Result<Vec<String>, ProjectError> {
        if plan.project != self.name {
            let why = format!(
                "this plan was made for the project {}; call `tear_down` on that project instead",
                plan.project
            );
            return Err(PushesError::Invalid(why).into());
        }
        let entry = self.entry(false);
        let lines = Box::pin(entry.remove_stages(plan, git, &host.author().await?.name)).await?;
        for (kind, namespace, name) in &plan.roles {
            host.delete_rbac(&format!("{kind}Binding"), namespace.as_deref(), name).await?;
            host.delete_rbac(kind, namespace.as_deref(), name).await?;
        }
        entry.edit_namespace(|namespace| namespace.put(&GIT_ACCESS, None)).await?;
        if let Some(secret) = &plan.secret {
            delete(&self.store, &Key::of(&**secret)).await?;
        }
        Ok(lines)
    }
}

/// Deletes an object if it exists.
async fn delete<K: Object>(store: &impl ObjectStore<K>, key: &Key<K>) -> Result<(), StoreError> {
    let Some(stored) = store.get_live(key).await?.filter(|stored| stored.meta().deletion_timestamp.is_none()) else {
        return Ok(());
    };
    match store.delete(key, &Precondition { uid: stored.meta().uid.clone(), resource_version: None }).await {
        Err(StoreError::NotFound { .. }) => Ok(()),
        result => result,
    }
}

impl Entry<'_> {
    async fn remove_stages(&self, plan: &TeardownPlan, git: &dyn Git, admin: &str) -> Result<Vec<String>, PushesError> {
        // Otherwise the apps would join again.
        self.edit_namespace(|namespace| {
            namespace.put(&GIT_SETUP, None);
            namespace.labels_mut().remove(AUTO_JOIN);
        })
        .await?;
        let mut lines = Vec::new();
        for namespace in plan.stages.keys() {
            for stage in self.store.list_live(&Query::<Stage>::within(namespace)).await?.items {
                delete(&self.store, &Key::of(&*stage)).await?;
            }
            for target in self.store.list_live(&Query::<DeploymentTarget>::within(namespace)).await?.items {
                lines.extend(close(&target, git, plan.secret.as_deref()).await);
                delete(&self.store, &Key::of(&*target)).await?;
            }
        }
        for config in self.store.list_live(&Query::<VectorPromotionConfig>::within(self.project)).await?.items {
            if plan.stages.values().any(|stage| *stage == config.spec.target.landscape) {
                delete(&self.store, &Key::of(&*config)).await?;
            }
        }
        for policy in self.store.list_live(&Query::<StagePolicy>::within(self.project)).await?.items {
            if policy.labels().contains_key(FROM_FILE) && !policy.spec.lifted {
                self.policies().lift(&Key::of(&*policy), admin).await?;
            }
        }
        for (namespace, stage) in &plan.stages {
            delete(&self.store, &Key::<Landscape>::new(self.project, stage)).await?;
            delete(&self.store, &Key::<Namespace>::cluster(namespace)).await?;
        }
        delete(&self.store, &Key::<VectorTemplate>::new(self.project, TEMPLATE)).await?;
        Ok(lines)
    }

    async fn edit_namespace(&self, change: fn(&mut Namespace)) -> Result<(), StoreError> {
        edit(&self.store, &Key::cluster(self.project), change).await
    }

    /// Removes an app from a stage. Its Stage goes first, so that the controllers open no further pull request.
    pub(super) async fn remove_with_pull_request(
        &self,
        stage: &Key<Stage>,
        git: &dyn Git,
        secret: Option<&Secret>,
    ) -> Result<Option<String>, StoreError> {
        delete(&self.store, stage).await?;
        let Some(target) = self.target_of_app(stage).await? else { return Ok(None) };
        let line = close(&target, git, secret).await;
        self.remove_app(stage, &target).await?;
        Ok(line)
    }

    pub(super) async fn close_pull_request(
        &self,
        stage: &Key<Stage>,
        git: &dyn Git,
        secret: Option<&Secret>,
    ) -> Result<Option<String>, StoreError> {
        let Some(target) = self.target_of_app(stage).await? else { return Ok(None) };
        Ok(close(&target, git, secret).await)
    }

    async fn target_of_app(&self, stage: &Key<Stage>) -> Result<Option<Arc<DeploymentTarget>>, StoreError> {
        self.store.get_live(&Key::<DeploymentTarget>::new(stage.namespace(), stage.name())).await
    }
}

/// Closes a target's pull request, and returns a sentence about that. An expired token must not keep a project from ending.
async fn close(target: &DeploymentTarget, git: &dyn Git, secret: Option<&Secret>) -> Option<String> {
    match close_pull_request(git, secret, target).await {
        Ok(page) => page.map(|page| format!("closed the pull request {page}")),
        Err(why) => Some(format!(
            "warning: could not close the pull request for {}, so close it by hand: {why}",
            Key::of(target)
        )),
    }
}
