//! `konfidence secrets` (D226 to D229). No value leaves this process but in a request to the API server.

use std::ffi::OsString;

use clap::Args;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::application::Config;
use konfidence_sdk::project::Place;
use konfidence_sdk_application::config::Stage;
use konfidence_sdk_application::preflight::SecretContent;
use kube::Api;
use kube::api::{ListParams, PostParams};
use serde_json::json;

use super::config::FileArgs;
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::name;

/// Store a pushed application's secrets for one stage, from a CI job's environment variables
///
/// `fromCi` in konfidence.yaml names the variables. The command writes the secrets with your own RBAC permissions, and
/// their values never appear in a registry, a file, an argument or the output. A changed secret changes the stage
/// without an approval, so the stage's history shows who has changed which keys.
#[derive(Args)]
pub(crate) struct Secrets {
    /// The stage
    #[arg(long, value_name = "NAME", value_parser = name::namespace)]
    stage: String,

    /// Copy the chart's secret values from the Helm release that runs in that stage, before Konfidence takes it over
    #[arg(long)]
    from_release: bool,

    /// For a stage in another cluster: the context of the kubeconfig that leads there
    #[arg(long, value_name = "NAME", value_parser = name::text, conflicts_with = "server")]
    stage_context: Option<String>,

    /// Name the keys that would change, and store nothing
    #[arg(long)]
    dry_run: bool,

    /// Print the names of the changed keys as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    file: FileArgs,

    #[command(flatten)]
    cluster: ClusterArgs,
}

/// A Secret as it is to be stored.
struct Write<'a> {
    content: &'a SecretContent,
    secret: Secret,
    changed: Vec<&'a str>,
}

impl Secrets {
    /// Runs the command. All that can be refused is tried before the first write.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        let config = self.file.load()?.config;
        let name = &self.stage;
        let Some((_, stage)) = config.stages.iter().find(|(other, _)| other == name) else {
            let names: Vec<_> = config.stages.iter().map(|(name, _)| name.as_str()).collect();
            return Err(Failure::Usage(format!("there is no stage {name}: name one of {}", names.join(", "))));
        };
        self.cluster.namespace.get_or_insert_with(|| config.project.clone());
        let hub = self.cluster.connect().await?;
        let remote = self.connect_to(stage).await?;
        let cluster = remote.as_ref().unwrap_or(&hub);

        let unchanged = |failure: Failure| failure.within(|why| format!("{why}; nothing was stored"));
        let contents = self.read(cluster, &config, stage).await.map_err(unchanged)?;
        for key in contents.iter().flat_map(SecretContent::switches) {
            complain(format!(
                "warning: {key} reaches the chart as text, which always counts as true: give a switch with `push --set`"
            ));
        }
        let mut writes = Vec::new();
        for content in &contents {
            writes.extend(self.try_out(cluster, content).await.map_err(unchanged)?);
        }
        let keys: Vec<_> = writes.iter().flat_map(Write::keys).collect();
        if !self.dry_run && !keys.is_empty() {
            let recording = hub.pushes().record_secrets(name, &keys, &hub.caller().await?).await;
            recording.map_err(|why| {
                unchanged(Failure::from(why).within(|why| format!("the history cannot record this: {why}")))
            })?;
            for write in &writes {
                write.send(cluster, false).await.map_err(|error| {
                    let title = write.content.name();
                    cluster
                        .failure(error)
                        .within(|why| format!("Secret {title} was not stored ({why}): run this again"))
                })?;
            }
            if !stage.from_ci.values.is_empty() && is_held(&hub, name).await {
                complain(format!(
                    "warning: stage {name} keeps changes by hand, so new values wait for its next release or `konfidence resume \
                     stage/{name} -n {}`",
                    hub.namespace
                ));
            }
        }
        self.report(&writes, &keys)
    }

    /// Connects to the cluster of `stage`, unless that is the project's.
    async fn connect_to(&self, stage: &Stage) -> Result<Option<Cluster>, Failure> {
        let name = &self.stage;
        match (&stage.cluster, &self.stage_context) {
            (None, None) => Ok(None),
            (Some(_), Some(context)) => {
                let remote =
                    ClusterArgs { context: Some(context.clone()), cluster: None, user: None, ..self.cluster.clone() };
                Ok(Some(remote.connect().await?))
            }
            (Some(cluster), None) => Err(Failure::Usage(format!(
                "stage {name} runs in the cluster {cluster}, which has to get its secrets: name that context with --stage-context"
            ))),
            (None, Some(_)) => {
                Err(Failure::Usage(format!("stage {name} runs in the project's cluster: leave out --stage-context")))
            }
        }
    }

    async fn read(&self, cluster: &Cluster, config: &Config, stage: &Stage) -> Result<Vec<SecretContent>, Failure> {
        if !self.from_release {
            let variable = |name: &str| std::env::var_os(name).map(OsString::into_encoded_bytes);
            return Ok(SecretContent::of_variables(config, &self.stage, variable)?);
        }
        let secrets = Api::<Secret>::namespaced(cluster.client.clone(), &config.namespace(&self.stage, stage));
        let deployed = secrets.list(&ListParams::default().labels("owner=helm,status=deployed")).await;
        let deployed = deployed.map_err(|error| cluster.failure(error))?.items;
        let (contents, lacking) = SecretContent::of_release(config, &self.stage, &deployed)?;
        for path in lacking {
            complain(format!("warning: the release has no value {path}, so that was not copied"));
        }
        Ok(contents)
    }

    /// Returns the write for `content`, which the server has accepted in a dry run, or `None` if nothing differs.
    async fn try_out<'a>(&self, cluster: &Cluster, content: &'a SecretContent) -> Result<Option<Write<'a>>, Failure> {
        let stage = &self.stage;
        let namespace = content.namespace();
        let name = content.name();
        let refusal = |error: kube::Error, remedy: String| {
            let remedy = match &error {
                kube::Error::Api(status) if status.code == 403 => remedy,
                kube::Error::Api(status) if status.code == 404 => "have an admin run `konfidence setup` first".into(),
                _ => "correct that, or run `konfidence doctor`".into(),
            };
            cluster
                .failure(error)
                .within(|why| format!("Secret {name} in {namespace} cannot be stored ({why}): {remedy}"))
        };
        let granting = || {
            format!(
                "with `grant: true` in stages.{stage}.fromCi, run `konfidence init --setup-only`, and have an admin run `konfidence setup`; \
                 that grants it only to those who push to {stage}"
            )
        };
        let live = Api::<Secret>::namespaced(cluster.client.clone(), namespace).get_opt(name).await;
        let live = live.map_err(|error| refusal(error, granting()))?;
        let creating = live
            .is_none()
            .then(|| format!("have an admin run `kubectl -n {namespace} create secret generic {name}` once"));
        let (secret, changed) = content.applied_to(live);
        if changed.is_empty() {
            return Ok(None);
        }
        let write = Write { content, secret, changed };
        write.send(cluster, true).await.map_err(|error| refusal(error, creating.unwrap_or_else(granting)))?;
        Ok(Some(write))
    }

    fn report(&self, writes: &[Write<'_>], keys: &[String]) -> Result<(), Failure> {
        if let Some(format) = self.output {
            return format.print(&json!({"stage": self.stage, "changed": keys, "stored": !self.dry_run}));
        }
        if writes.is_empty() {
            return say(format!("stage {} has these secrets already", self.stage));
        }
        let verb = if self.dry_run { "would store" } else { "stored" };
        writes.iter().try_for_each(|Write { content, changed, .. }| {
            say(format!("{verb} {} in Secret {} of {}", changed.join(", "), content.name(), content.namespace()))
        })
    }
}

async fn is_held(hub: &Cluster, name: &str) -> bool {
    hub.project().keeps_changes(Place { landscape: name, name }).await.unwrap_or_default()
}

impl Write<'_> {
    /// Returns the keys that change, as `SECRET/KEY`.
    fn keys(&self) -> impl Iterator<Item = String> {
        self.changed.iter().map(|key| format!("{}/{key}", self.content.name()))
    }

    /// Sends the whole Secret, because the server's refusal of a patch may quote that patch.
    async fn send(&self, cluster: &Cluster, dry_run: bool) -> Result<(), kube::Error> {
        let api = Api::<Secret>::namespaced(cluster.client.clone(), self.content.namespace());
        let params = PostParams { dry_run, ..PostParams::default() };
        match self.secret.metadata.resource_version {
            Some(_) => api.replace(self.content.name(), &params, &self.secret).await.map(drop),
            None => api.create(&params, &self.secret).await.map(drop),
        }
    }
}
