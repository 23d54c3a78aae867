//! `konfidence teardown` (V64).

use std::path::Path;

use clap::Args;
use konfidence_sdk::project::TeardownHost;
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk_application::config::FILE;
use kube::api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams};
use kube::{Api, ResourceExt};
use serde_json::json;

use super::ask;
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::{git, name};

/// Remove a project that uses promotion through git from the cluster
///
/// Run this command as a cluster admin. It closes the project's pull requests, and deletes its Stages, gates, RBAC
/// roles and stored git token. It asks before it changes anything. Your git repository and your workloads are not
/// changed. The project's namespace is kept too, because it may contain objects of your own. If the command is
/// interrupted, run it again to finish.
#[derive(Args)]
pub(crate) struct Teardown {
    /// The name of the project to remove
    #[arg(value_parser = name::namespace)]
    project: String,

    /// The namespace and name of the Helm release that installed Konfidence's controllers [default: `installation` in
    /// konfidence.yaml, else konfidence-system/konfidence]
    #[arg(long, value_name = "NAMESPACE/RELEASE", value_parser = installation)]
    installation: Option<(String, String)>,

    /// Remove the project without asking for confirmation
    #[arg(short, long)]
    yes: bool,

    /// Show what would be deleted, but change nothing
    #[arg(long)]
    dry_run: bool,

    /// Print the plan, and whether it was applied, as JSON or YAML
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

fn installation(text: &str) -> Result<(String, String), String> {
    let (namespace, release) = text.split_once('/').ok_or("NAMESPACE/RELEASE is expected")?;
    Ok((name::namespace(namespace)?, name::object(release)?))
}

impl Teardown {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let (namespace, release) = self.installation()?;
        let cluster = ClusterArgs { namespace: Some(self.project.clone()), ..self.cluster.clone() }.connect().await?;
        let plan = cluster.in_project(async |project| project.plan_teardown(&namespace, &release).await).await?;
        self.report(&plan.summary)?;
        if !self.dry_run {
            if !ask(&format!("Remove the project {} from the cluster?", self.project), self.yes, "--yes")? {
                return Err(Failure::Refused("nothing was changed".into()));
            }
            let git = git::program();
            self.report(&cluster.in_project(async |project| project.tear_down(&plan, &git, &cluster).await).await?)?;
            self.report(&[format!("the project {} has been removed", self.project)])?;
        }
        self.output.map_or(Ok(()), |format| format.print(&json!({"summary": plan.summary, "applied": !self.dry_run})))
    }

    fn installation(&self) -> Result<(String, String), Failure> {
        if let Some(given) = &self.installation {
            return Ok(given.clone());
        }
        let here = match git::apps::in_file(Path::new(FILE))? {
            Some(apps) => Some(apps.project),
            None => git::project_in(Path::new(FILE))?,
        };
        let own = here.filter(|project| project.name == self.project);
        Ok(own.map_or(("konfidence-system".into(), "konfidence".into()), |project| project.installation))
    }

    fn report(&self, lines: &[String]) -> Result<(), Failure> {
        if self.output.is_none() {
            return lines.iter().try_for_each(say);
        }
        lines.iter().for_each(complain);
        Ok(())
    }
}

impl TeardownHost for Cluster {
    async fn delete_rbac(&self, kind: &str, namespace: Option<&str>, name: &str) -> Result<(), PushesError> {
        let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("rbac.authorization.k8s.io", "v1", kind));
        let api = |namespace: Option<&str>| match namespace {
            Some(namespace) => Api::<DynamicObject>::namespaced_with(self.client.clone(), namespace, &kind),
            None => Api::all_with(self.client.clone(), &kind),
        };
        let found = match api(namespace).list(&ListParams::default().fields(&format!("metadata.name={name}"))).await {
            // The embedded server stores no permissions for a whole cluster.
            Err(kube::Error::Api(status)) if matches!(status.code, 404 | 405) => return Ok(()),
            found => found.map_err(|error| self.failure(error))?,
        };
        for object in found {
            let deleted = api(object.namespace().as_deref()).delete(name, &DeleteParams::default()).await;
            deleted.map_err(|error| self.failure(error))?;
        }
        Ok(())
    }
}
