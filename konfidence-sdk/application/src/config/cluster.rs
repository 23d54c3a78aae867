//! What `konfidence.yaml` says about the cluster in which a stage runs.

use super::{Config, MAX_NAMESPACE_NAME, MAX_RELEASE_NAME, Stage, check_name};

/// The Helm releases of Konfidence that the manual installs, as `NAMESPACE/RELEASE`.
const DEFAULT_HUB: &str = "konfidence-system/konfidence";
const DEFAULT_AGENT: &str = "konfidence-system/konfidence-agent";

impl Config {
    /// Returns the installation of Konfidence that deploys `stage`, as `NAMESPACE/RELEASE`.
    pub(crate) fn installation_of<'a>(&'a self, stage: &'a Stage) -> &'a str {
        let of_cluster = match stage.cluster {
            Some(_) => DEFAULT_AGENT,
            None => self.installation.as_deref().unwrap_or(DEFAULT_HUB),
        };
        stage.installation.as_deref().unwrap_or(of_cluster)
    }

    /// Checks what the file says about the cluster of the stage `name`.
    pub(super) fn check_cluster_of(&self, name: &str, stage: &Stage) -> Result<(), String> {
        for installation in self.installation.iter().chain(&stage.installation) {
            check_installation(installation)?;
        }
        // A vector could create an account there, under the name that the set-up file trusts.
        let (home, _) = self.installation_of(stage).split_once('/').unwrap_or_default();
        if self.namespace(name, stage) == home {
            return Err(format!("stage {name} has the namespace {home}, in which Konfidence runs: give it another"));
        }
        Ok(())
    }
}

fn check_installation(installation: &str) -> Result<(), String> {
    let Some((namespace, release)) = installation.split_once('/') else {
        return Err(format!(
            "the installation {installation:?} is invalid: write NAMESPACE/RELEASE, such as {DEFAULT_HUB}"
        ));
    };
    check_name("the installation's namespace", namespace, MAX_NAMESPACE_NAME)?;
    check_name("the installation's release", release, MAX_RELEASE_NAME)
}
