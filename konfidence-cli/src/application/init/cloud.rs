//! What a project needs in a cloud, and the steps with which GitHub's job logs in to EKS, GKE or AKS (D267).

use konfidence_sdk::application::{Config, RenderedStage};
use konfidence_sdk_application::preflight::{missing_repository, nested_path};
use konfidence_sdk_application::setup::CLOUD_KEYS;

/// The name of the job's session in AWS, which is the end of its user.
const SESSION: &str = "konfidence";

/// The identity of a job in a cloud.
#[derive(Clone, Debug)]
pub(super) enum CloudLogin {
    /// A role, with its ARN and the beginning of the ARN of its sessions.
    Aws { role: String, sessions: String },
    /// The address of a service account.
    Gcp(String),
    /// The object id of a service principal or a managed identity.
    Azure(String),
}

/// Returns a warning for each thing that has to be done at the registry or in the cloud before the first push (D254, D261).
pub(super) fn needs(config: &Config, stages: &[RenderedStage]) -> Vec<String> {
    let vectors = config.lines().into_iter().filter_map(|line| Some(line.repository("vector").ok()?.repository()));
    let mut needs: Vec<_> = vectors.filter_map(|it| nested_path(&it).or(missing_repository(&it))).collect();
    if stages.iter().any(|stage| stage.sops_secret(config) == Some(CLOUD_KEYS)) {
        needs.push(
            "SOPS has used a cloud's key: give Flux's kustomize-controller an identity that may decrypt with it".into(),
        );
    }
    needs
}

impl CloudLogin {
    /// Reads `aws=ROLE_ARN`, `gcp=SERVICE_ACCOUNT` or `azure=OBJECT_ID`. The names go into YAML as they are.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let is_plain = |name: &str| name.chars().all(|it| it.is_ascii_alphanumeric() || "+,-./:=@_".contains(it));
        let is_id = |id: &str| id.len() == 36 && id.chars().all(|it| it.is_ascii_hexdigit() || it == '-');
        let login = match text.split_once('=').filter(|(_, name)| is_plain(name) && !name.ends_with([':', '/'])) {
            Some(("aws", role)) => Self::of_role(role),
            Some(("gcp", account)) if account.ends_with(".gserviceaccount.com") => Some(Self::Gcp(account.into())),
            Some(("azure", id)) if is_id(id) => Some(Self::Azure(id.to_lowercase())),
            _ => None,
        };
        login.ok_or_else(|| {
            "write aws=arn:aws:iam::ACCOUNT:role/NAME, gcp=NAME@PROJECT.iam.gserviceaccount.com or azure=OBJECT_ID"
                .into()
        })
    }

    fn of_role(role: &str) -> Option<Self> {
        let ["arn", partition, "iam", "", account, resource] = role.split(':').collect::<Vec<_>>()[..] else {
            return None;
        };
        // The ARN of a session lacks the path of its role.
        let name = resource.strip_prefix("role/")?.rsplit('/').next()?;
        Some(Self::Aws { role: role.into(), sessions: format!("arn:{partition}:sts::{account}:assumed-role/{name}") })
    }

    /// Returns the name that the cloud's API server gives the job.
    pub(super) fn user(&self) -> String {
        match self {
            Self::Aws { sessions, .. } => format!("{sessions}/{SESSION}"),
            Self::Gcp(name) | Self::Azure(name) => name.clone(),
        }
    }

    /// Returns the job, with the fields that all jobs have still to be filled in. `host` is that of the registry.
    pub(super) fn job(&self, host: &str) -> String {
        let (variables, cluster) = match self {
            Self::Aws { role, .. } => (
                "AWS_REGION and CLUSTER_NAME",
                include_str!("github-eks.yml").replace("@ROLE@", role).replace("@SESSION@", SESSION),
            ),
            Self::Gcp(_) => (
                "WORKLOAD_IDENTITY_PROVIDER, CLUSTER_PROJECT, CLUSTER_LOCATION and CLUSTER_NAME",
                include_str!("github-gke.yml").into(),
            ),
            Self::Azure(_) => (
                "AZURE_CLIENT_ID, AZURE_TENANT_ID, AZURE_SUBSCRIPTION_ID, CLUSTER_RESOURCE_GROUP and CLUSTER_NAME",
                include_str!("github-aks.yml").into(),
            ),
        };
        let registry = self.registry_step(host).unwrap_or_else(|| "@LOGIN@".into());
        include_str!("github-cloud.yml").replace("@VARIABLES@", variables).replace("@STEPS@", &(cluster + &registry))
    }

    /// Returns the step that logs in to a registry of the same cloud. Any other must not get the cloud's token.
    fn registry_step(&self, host: &str) -> Option<String> {
        let (command, variables) = match (self, &host.split('.').collect::<Vec<_>>()[..]) {
            (
                Self::Aws { .. },
                [_, "dkr", "ecr" | "ecr-fips", region, "amazonaws", "com"] | [_, "dkr-ecr", region, "on", "aws"],
            ) => (
                format!(
                    "aws ecr get-login-password --region {region} | docker login {host} --username AWS --password-stdin"
                ),
                "",
            ),
            (Self::Gcp(_), [_, "pkg", "dev"] | ["gcr", "io"] | [_, "gcr", "io"]) => (
                format!("printenv TOKEN | docker login {host} --username oauth2accesstoken --password-stdin"),
                "\n      env:\n        TOKEN: ${{ steps.google.outputs.access_token }}",
            ),
            (Self::Azure(_), [_, "azurecr", "io"]) => (format!("az acr login --name {host}"), ""),
            _ => return None,
        };
        Some(format!("    - name: Log in to the registry\n      run: {command}{variables}"))
    }
}
