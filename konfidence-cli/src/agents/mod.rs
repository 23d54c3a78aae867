//! `konfidence cluster`: the clusters whose agents work for this hub, and those that a project in git observes.
//! `docs/spec/clusters.md` has the statements about agents.

mod access;
pub(crate) mod anchored;
mod credentials;
mod grant;
mod join;
mod list;
mod resume;

use clap::{Args, Subcommand};
use konfidence_sdk::store::{ObjectStore, Query};
use konfidence_sdk_core::naming::check_cluster_name;
use konfidence_types::cluster::{CLUSTER, ClusterReason};
use konfidence_types::condition_type::READY;
use konfidence_types::{Conditions, Stage};
use kube::ResourceExt;
use serde_json::json;

use self::access::Hub;
use crate::cluster::ClusterArgs;
use crate::failure::Failure;
use crate::format::{ObjectFormat, say};

/// Connect other clusters: grant read access for promotion through git, or manage agents
#[derive(Args)]
pub(crate) struct Agents {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Grant(grant::Grant),
    Join(join::Join),
    List(list::List),
    Remove(Remove),
    Resume(resume::Resume),
}

impl Agents {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        match self.command {
            Command::Grant(command) => Box::pin(command.run()).await,
            Command::Join(command) => Box::pin(command.run()).await,
            Command::List(command) => Box::pin(command.run()).await,
            Command::Remove(command) => Box::pin(command.run()).await,
            Command::Resume(command) => Box::pin(command.run()).await,
        }
    }
}

/// Accepts the name of a cluster.
fn cluster_name(text: &str) -> Result<String, String> {
    check_cluster_name(text).map(|()| text.to_owned())
}

fn cluster_of(stage: &Stage) -> Option<String> {
    CLUSTER.read(&stage.metadata)?.ok()
}

/// Revoke all tokens of a cluster, and forget it. Whatever runs there keeps running
#[derive(Args)]
struct Remove {
    /// The cluster
    #[arg(value_parser = cluster_name)]
    name: String,

    /// Remove it although it has Stages, which can then be neither released to nor rolled back
    #[arg(long)]
    force: bool,

    /// Print the result as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Remove {
    async fn run(self) -> Result<(), Failure> {
        let (cluster, name) = (self.cluster.connect().await?, &self.name);
        let hub = Hub::find(&cluster).await?;
        let stages = cluster.store.list(&Query::<Stage>::all()).await?.items;
        let is_removed =
            |it: &Stage| it.condition(READY).is_some_and(|it| it.reason == ClusterReason::Removed.as_str());
        let stage = stages.iter().find(|it| cluster_of(it).as_ref() == Some(name) && !is_removed(it));
        if let Some(stage) = stage.filter(|_| !self.force) {
            let (namespace, stage) = (stage.namespace().unwrap_or_default(), stage.name_any());
            return Err(Failure::Refused(format!(
                "the cluster {name} has the Stage {namespace}/{stage}: take it off the air with `kubectl -n {namespace} annotate \
                 stage {stage} konfidence.cloud/remove-from={name}`, or leave it running without a hub with --force"
            )));
        }
        if !hub.forget(name).await? {
            return Err(Failure::NotFound(format!(
                "no cluster {name} has joined: `konfidence cluster list` shows those that have"
            )));
        }
        let text = format!("the cluster {name} is removed, and its tokens are revoked; uninstall its agent");
        self.output.map_or_else(|| say(text), |format| format.print(&json!({"cluster": name, "removed": true})))
    }
}
