//! What `konfidence.yaml` says about the cluster in which a stage runs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Config, MAX_NAMESPACE_NAME, MAX_RELEASE_NAME, Stage, check_name};

/// The Helm releases of Konfidence that the manual installs, as `NAMESPACE/RELEASE`.
const DEFAULT_HUB: &str = "konfidence-system/konfidence";
const DEFAULT_AGENT: &str = "konfidence-system/konfidence-agent";

/// What a chart is told about the cluster, as `.Capabilities`. `konfidence doctor` prints it where it matters.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Capabilities {
    /// The version of Kubernetes, such as `v1.33.2`. Absent: the one that Helm was built for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kube_version: Option<String>,
    /// The APIs that the chart asks for, such as `monitoring.coreos.com/v1` or `policy/v1/PodDisruptionBudget`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub api_versions: Vec<String>,
}

/// Who applies an application's objects outside of a stage's namespace, such as a `ClusterRole`.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum ClusterObjects {
    /// An admin, with `setup.yaml`. No vector has them.
    Setup,
    /// Each release, for which an admin grants the rights. A chart's folder `crds` is not installed.
    Release,
}

/// The level of Pod Security that `setup.yaml` gives the namespace of a stage.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum PodSecurity {
    /// Any pod may run.
    Privileged,
    /// No pod may take over its node.
    Baseline,
    /// Pods also have to run without root and without capabilities.
    Restricted,
    /// The namespace keeps what it has.
    Unchanged,
}

impl Capabilities {
    /// Returns those of a cluster with this version, which serves these APIs.
    pub fn new(kube_version: String, api_versions: Vec<String>) -> Self {
        Self { kube_version: Some(kube_version), api_versions }
    }

    fn check(&self) -> Result<(), String> {
        if let Some(version) = self.kube_version.as_ref().filter(|version| !is_version(version)) {
            return Err(format!("the kubeVersion {version:?} is invalid: write one such as v1.33.2"));
        }
        let is_api =
            |api: &str| !api.is_empty() && api.chars().all(|it| it.is_ascii_alphanumeric() || "-./".contains(it));
        match self.api_versions.iter().find(|api| !is_api(api)) {
            Some(api) => Err(format!("the API {api:?} is invalid: write GROUP/VERSION or GROUP/VERSION/KIND")),
            None => Ok(()),
        }
    }
}

fn is_version(text: &str) -> bool {
    let numbers = text.strip_prefix('v').unwrap_or(text).split(['-', '+']).next().unwrap_or_default();
    let parts: Vec<_> = numbers.split('.').collect();
    (2..=3).contains(&parts.len()) && parts.iter().all(|part| part.parse::<u32>().is_ok())
}

impl Config {
    /// Returns what the chart is told about the cluster of `stage`.
    pub(crate) fn capabilities_of(&self, stage: &Stage) -> Capabilities {
        stage.capabilities.as_ref().or(self.capabilities.as_ref()).cloned().unwrap_or_default()
    }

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
        for capabilities in self.capabilities.iter().chain(&stage.capabilities) {
            if self.chart.is_none() {
                return Err("`capabilities` is for a chart: remove it".into());
            }
            capabilities.check()?;
        }
        // A vector could create an account there, under the name that the set-up file trusts.
        let (home, _) = self.installation_of(stage).split_once('/').unwrap_or_default();
        if self.namespace(name, stage) == home || self.landscape_namespace(name, stage) == home {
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
