//! `konfidence doctor`: whether a cluster can release an application, and the remedy for each lack (D18).

mod agent;
mod fetch;
mod gateway;
mod git;
mod installation;
mod logins;

use clap::Args;
use konfidence_sdk_application::config::FILE;
use konfidence_sdk_application::{RenderedStage, shared_hosts};
use konfidence_types::Stage;
use konfidence_types::delivery::condition_type::IN_PLACE;
use kube::api::ApiResource;

use self::gateway::GatewayArgs;
use self::installation::Installation;
use super::config::{ConfigFile, FileArgs};
use super::items;
use super::preflight::{self, APPLY_SETUP, Finding, State, get};
use super::source;
use super::values::{self, ValueArgs};
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, say};
use crate::vector::RegistryArgs;

/// Number of looks at a new installation, a second apart.
const ATTEMPTS: u32 = 25;

/// Check the setup of a git project or a pushed application, and show how to fix problems
///
/// For promotion through git, run the command in the folder with konfidence.yaml. It checks that the controllers run,
/// that the stored token may push to the repository, that the git host's branch rules allow releases, and that each
/// cluster answers and shows each app's version.
///
/// For a pushed application, it checks Flux, the CRDs and the enabled domains. With a konfidence.yaml, it also checks
/// the registry credentials, and each stage's namespace, ServiceAccount and running application. To test that Flux can
/// pull from the registry, it creates a temporary Flux `OCIRepository` in each stage and deletes it again; it changes
/// nothing else. In an agent's cluster, it checks the connection to the hub and the stages that run in that cluster.
///
/// With --gateway, the command instead sends test requests through that Gateway, and reports whether the Gateway
/// supports the HTTPRoute features that Konfidence uses to move traffic to a new version. For this test it creates a
/// pod, two Services and an HTTPRoute in the namespace that --namespace selects, and deletes them afterwards.
///
/// You need an admin's RBAC permissions to run all checks.
#[derive(Args)]
pub(crate) struct Doctor {
    /// Print the results of the checks as JSON or YAML
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    gateway: GatewayArgs,

    #[command(flatten)]
    file: FileArgs,

    #[command(flatten)]
    values: ValueArgs,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Doctor {
    /// Runs the command.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        if self.gateway.is_named() {
            let findings = self.gateway.examine(&self.cluster.connect().await?, self.registry.ca_files()).await?;
            return self.report(&findings);
        }
        if let Some(findings) = Box::pin(git::findings(&self.file.path(), &self.cluster)).await? {
            return self.report(&findings);
        }
        let has_file = !self.file.is_absent() || self.values.is_given();
        let file = if has_file { Some(self.values.apply(self.file.load()?).await?) } else { None };
        let config = file.as_ref().map(|file| &file.config);
        self.cluster.namespace = self.cluster.namespace.take().or(config.map(|config| config.project.clone()));
        let cluster = self.cluster.connect().await?;
        let installation = Installation::read(&cluster).await?;
        let runs_stages = config.is_none_or(|it| it.stages.iter().any(|(_, stage)| stage.cluster.is_none()));
        let has_agents = config.is_some_and(|it| it.stages.iter().any(|(_, stage)| stage.cluster.is_some()));
        if has_agents && installation.is_absent() {
            let lack = "this cluster has neither an agent nor a hub: install one as docs/clusters/guide.md says, or name another with --context";
            return self.report(&[Finding::new(State::Missing, lack)]);
        }
        let mut findings = installation.findings(&cluster, runs_stages).await;
        if let Some(deployment) = installation.agent() {
            findings.extend(agent::findings(&cluster, deployment).await);
        }
        match &file {
            Some(file) => findings.extend(self.application(&cluster, &installation, file).await?),
            None => findings
                .push(Finding::new(State::Note, format!("there is no {FILE} here, so no application was checked"))),
        }
        self.report(&findings)
    }

    fn report(&self, findings: &[Finding]) -> Result<(), Failure> {
        report(findings, self.output)
    }

    /// Checks an installation whose pods have just become ready, and may still have to take their leases.
    pub(crate) async fn of_installation(
        cluster: &Cluster,
        runs_stages: bool,
        output: Option<ObjectFormat>,
    ) -> Result<(), Failure> {
        let mut findings = Vec::new();
        for _ in 0..ATTEMPTS {
            let installation = Installation::read(cluster).await?;
            findings = installation.findings(cluster, runs_stages).await;
            if let Some(deployment) = installation.agent() {
                findings.extend(agent::findings(cluster, deployment).await);
            }
            if findings.iter().all(|finding| finding.state != State::Missing) {
                break;
            }
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        }
        report(&findings, output).map_err(|failure| failure.within(|why| format!("Konfidence is installed, but {why}")))
    }

    async fn application(
        &self,
        cluster: &Cluster,
        installation: &Installation,
        file: &ConfigFile,
    ) -> Result<Vec<Finding>, Failure> {
        let stages = source::render(file).await?;
        values::check(file, &stages)?;
        let lines = file.config.lines();
        let reader = self.registry.reader()?;
        let repository = lines[0].repository("application")?;
        reader.admit(&repository)?;
        let logins =
            logins::Check { cluster, reader: &reader, repository: &repository, identity: file.config.registry_login };
        if let Some(deployment) = installation.agent() {
            return agent::application(&logins, installation, deployment, &stages).await;
        }
        let mut findings = Vec::new();
        for line in &lines {
            findings.push(
                preflight::project(cluster, line).await.unwrap_or_else(|why| Finding::unknown("the project", why)),
            );
        }
        findings.push(logins.of_user().await);
        findings.extend(shared_hosts(&stages).into_iter().map(|conflict| Finding::new(State::Missing, conflict)));
        if !installation.is_embedded && stages.iter().any(|stage| stage.cluster().is_none()) {
            findings.extend(logins.of_controllers(installation, &cluster.namespace).await);
        }
        for stage in &stages {
            let (found, handover) = preflight::examine(cluster, stage).await;
            let exists = stage.cluster().is_none() && found.first().is_some_and(|it| it.state == State::Ok);
            findings.extend(found.into_iter().chain(handover.map(|handover| handover.finding)));
            if exists {
                findings.extend(
                    landscape(cluster, stage)
                        .await
                        .unwrap_or_else(|why| vec![Finding::unknown(format!("stage {}", stage.name()), why)]),
                );
                let repository = &file.config.line_with(stage.name())?.repository("application")?;
                findings.extend(logins::Check { repository, ..logins }.of_flux(installation, stage).await);
            }
            // That server allows everything to everyone.
            if exists && !installation.is_embedded {
                findings.push(preflight::excess(cluster, stage).await);
                findings.extend(preflight::exposure(cluster, stage).await);
                findings.extend(installation.impersonation(cluster, stage).await);
                findings.extend(installation.egress(cluster, stage, &stages).await);
            }
        }
        Ok(findings)
    }
}

fn report(findings: &[Finding], output: Option<ObjectFormat>) -> Result<(), Failure> {
    match output {
        Some(format) => format.print(&serde_json::json!({"findings": findings}))?,
        None => findings
            .iter()
            .try_for_each(|it| say(format!("{:8} {}", format!("{:?}", it.state).to_lowercase(), it.text)))?,
    }
    match [State::Missing, State::Unknown].map(|state| findings.iter().filter(|it| it.state == state).count()) {
        [0, 0] => Ok(()),
        [missing, unknown] => Err(Failure::Refused(format!(
            "of {} checks, {missing} found a lack, and {unknown} could not be made",
            findings.len()
        ))),
    }
}

/// Checks that the controllers have taken the Stage on, and that its secret values exist.
async fn landscape(cluster: &Cluster, stage: &RenderedStage) -> Result<Vec<Finding>, Failure> {
    let name = stage.name();
    let namespace = stage.landscape_namespace();
    let stored = get(cluster, &ApiResource::erase::<Stage>(&()), namespace, name).await?;
    let is_in_place =
        stored.is_some_and(|it| items(&it.data["status"]["conditions"]).iter().any(|it| it["type"] == IN_PLACE));
    let lack = (!is_in_place).then(|| {
        format!("Stage {name} is not updated in place: {APPLY_SETUP}, and see `konfidence explain stage/{name} -n {namespace}`")
    });
    let mut findings = vec![Finding::unless(lack, format!("Stage {name} is updated in place"))];
    findings.extend(preflight::secret_values(cluster, stage).await?);
    Ok(findings)
}
