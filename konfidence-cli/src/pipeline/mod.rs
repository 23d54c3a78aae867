//! `konfidence pipeline`: the commands for promotion pipelines (K94).
//!
//! [`graph`], [`open`] and [`history`] only read; [`operations`] has `explain` and the requests, [`vote`] the votes.

pub(crate) mod dev;
mod graph;
mod history;
mod open;
mod operations;
mod vote;
mod wait;

use clap::{Args, Subcommand};
use konfidence_sdk::kernel::Reader;
use konfidence_sdk::store::StoreError;
use konfidence_sdk_pipeline::{Pipelines, Refusal, User};
use serde::Serialize;

use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, say_lines};

/// Follow and promote changes in a promotion pipeline, and verify their signed history
#[derive(Args)]
pub(crate) struct Pipeline {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Graph(graph::GraphArgs),
    /// List the promotions that need a person, and your next step for each
    Open(Common),
    /// Show what a stage runs, and the state of each gate for its next Preparation
    Explain(operations::PreparationArgs),
    Promote(operations::Promote),
    Withdraw(operations::Withdraw),
    Approve(vote::Approve),
    /// Hold a Preparation until you vote again, in your own name
    Reject(vote::Ballot),
    Vote(vote::Vote),
    History(history::HistoryArgs),
}

impl Pipeline {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        match self.command {
            Command::Graph(command) => command.run().await,
            Command::Open(common) => open::run(&common).await,
            Command::Explain(command) => command.explain().await,
            Command::Promote(command) => command.run().await,
            Command::Withdraw(command) => command.run().await,
            Command::Approve(command) => command.run().await,
            Command::Reject(command) => command.reject().await,
            Command::Vote(command) => command.run().await,
            Command::History(command) => command.run().await,
        }
    }
}

/// Arguments of all these commands.
#[derive(Args)]
struct Common {
    /// Print the result as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Common {
    /// Prints `data` if a format was requested, and else `text`, in which texts of objects have to be escaped.
    fn print(&self, data: &impl Serialize, text: &str) -> Result<(), Failure> {
        self.output.map_or_else(|| say_lines(text), |format| format.print(data))
    }
}

impl Cluster {
    /// Reads the pipelines of the command's namespace.
    async fn pipelines(&self) -> Result<Pipelines, Failure> {
        Pipelines::load(&Reader::cached(&self.store), &self.namespace).await.map_err(|error| match error {
            StoreError::NotServed { .. } => Failure::NotFound(
                "the server has no pipelines: install the chart with domains.pipeline.enabled=true, or run \
                 `konfidence dev`"
                    .into(),
            ),
            other => self.read_failure(other),
        })
    }

    async fn user(&self) -> Result<User, Failure> {
        let (name, groups) = self.caller_with_groups().await?;
        Ok(User::new(name, groups))
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::of(&refusal)
    }
}

/// Returns the first digits of a revision or a digest.
fn short(digest: &str) -> String {
    digest.trim_start_matches("sha256:").chars().take(12).collect()
}
