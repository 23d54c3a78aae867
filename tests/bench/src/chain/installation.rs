//! A real server with the chart and all its domains.

use std::fs;

use real_apiserver::{Role, tools};
use tempfile::TempDir;
use tokio::process::Command;

use super::Options;
use crate::BenchResult;
use crate::promotion::cluster::Cluster;
use crate::promotion::process::{Controllers, until, until_idle};

pub(super) const ALL: &str = "assembly,promotion,landscape,delivery,deployer,pipeline,upgrade";

pub(super) struct Installation {
    pub(super) cluster: Cluster,
    folder: TempDir,
}

impl Installation {
    /// Starts a server that has no flow, and no definitions of other products but those of Kratix.
    pub(super) async fn start(options: &Options) -> BenchResult<Self> {
        let it =
            Self { cluster: Cluster::start_with(options.controllers.clone(), 0, 1).await?, folder: TempDir::new()? };
        let domains: Vec<_> = ALL.split(',').map(|name| format!("domains.{name}.enabled=true")).collect();
        it.run(&format!(
            "kubectl delete vectorpromotionconfigs,stages,vectortemplates --all --all-namespaces
            for name in konfidence-system kratix-platform-system kokumi argocd; do kubectl create namespace $name; done
            helm template konfidence deploy/chart --namespace konfidence-system --set {} |
                kubectl apply --server-side --force-conflicts -f -",
            domains.join(",")
        ))
        .await?;
        let token = it.run("kubectl -n konfidence-system create token konfidence-controllers").await?;
        let admin = fs::read_to_string(it.cluster.target.location())?;
        it.write("account", &admin.replace(&Role::Admin.token(), token.trim()))?;
        Ok(it)
    }

    /// Writes a file into `$T`, and returns its path.
    pub(super) fn write(&self, name: &str, text: &str) -> BenchResult<String> {
        let path = self.folder.path().join(name);
        fs::write(&path, text)?;
        Ok(path.display().to_string())
    }

    /// Runs a script in the repository as the admin, with a folder `$T`, and returns its output.
    pub(super) async fn run(&self, script: &str) -> BenchResult<String> {
        let (mut bash, folder) = (Command::from(tools::command("bash")), self.folder.path());
        bash.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).env("T", folder).env("KUBECACHEDIR", folder);
        let output = bash
            .env("KUBECONFIG", self.cluster.target.location())
            .args(["-eo", "pipefail", "-c", script])
            .output()
            .await?;
        if !output.status.success() {
            return Err(format!("{script}: {}", String::from_utf8_lossy(&output.stderr)).into());
        }
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Starts `domains` under the chart's service account, and waits until they lead and are idle.
    pub(super) async fn controllers(&self, domains: &str, environment: &[(&str, &str)]) -> BenchResult<Controllers> {
        let account = self.folder.path().join("account").display().to_string();
        let own = [("KUBECONFIG", &*account), ("POD_NAMESPACE", "konfidence-system"), ("KONFIDENCE_DOMAINS", domains)];
        let mut controllers = Controllers::spawn(&self.cluster, &[&own, environment].concat()).await?;
        controllers.until_ready().await?;
        for domain in domains.split(',') {
            let leader = format!("konfidence_leader{{domain=\"{domain}");
            until("the controllers lead", async || Ok(controllers.metric(&leader).await? > 0.0)).await?;
        }
        until_idle(controllers.id).await?;
        Ok(controllers)
    }
}
