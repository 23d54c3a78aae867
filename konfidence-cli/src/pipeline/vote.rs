//! `konfidence pipeline approve | reject | vote` (K91, K92).

use clap::{Args, ValueEnum};
use konfidence_sdk::store::Key;
use konfidence_sdk_pipeline as pipeline;
use konfidence_types::pipeline::{ApprovalSpec, Decision};

use super::operations::full_name;
use super::wait;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::say;
use crate::name;
use crate::outcome::ResultArgs;
use crate::wait::WaitArgs;

/// The arguments of every vote.
#[derive(Args)]
pub(super) struct Ballot {
    /// The Preparation, by its name or as ORDER-r7
    #[arg(value_parser = name::preparation)]
    preparation: String,

    /// A text that is stored with the vote
    #[arg(short = 'm', long, visible_alias = "reason", value_name = "TEXT", value_parser = name::text)]
    comment: Option<String>,

    #[command(flatten)]
    result: ResultArgs,
}

impl Ballot {
    pub(super) async fn reject(self) -> Result<(), Failure> {
        self.cast(Decision::Reject).await.map(drop)
    }

    async fn cast(&self, decision: Decision) -> Result<(Cluster, ApprovalSpec), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let (pipelines, user) = tokio::try_join!(cluster.pipelines(), cluster.user())?;
        let preparation = Key::new(&*cluster.namespace, full_name(&pipelines, None, &self.preparation)?);
        let (comment, now) = (self.comment.as_deref().unwrap_or_default(), cluster.clock.now());
        let approval = pipeline::vote(&cluster.store, &preparation, &user, decision, comment, now, &|_| true).await?;
        let verb = if decision == Decision::Approve { "approves" } else { "rejects" };
        self.result.report(&*approval, format!("{} {verb} {preparation}", user.name))?;
        Ok((cluster, approval.spec.clone()))
    }
}

/// Vote for a Preparation, in your own name
#[derive(Args)]
pub(super) struct Approve {
    #[command(flatten)]
    wait: WaitArgs,

    #[command(flatten)]
    ballot: Ballot,
}

impl Approve {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let (cluster, vote) = self.ballot.cast(Decision::Approve).await?;
        let healthy = wait::until_healthy(&cluster, &self.wait, &vote.order_name, &vote.preparation_ref.name).await?;
        healthy.filter(|_| !self.ballot.result.prints_object()).map_or(Ok(()), say)
    }
}

#[derive(Clone, Copy, ValueEnum)]
enum Verdict {
    /// Count towards the approvals that it needs
    Approve,
    /// Hold it, until you vote again
    Reject,
}

/// Approve or reject a Preparation, with the decision as an argument
#[derive(Args)]
pub(super) struct Vote {
    /// Your decision
    decision: Verdict,

    #[command(flatten)]
    ballot: Ballot,
}

impl Vote {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let decision = match self.decision {
            Verdict::Approve => Decision::Approve,
            Verdict::Reject => Decision::Reject,
        };
        self.ballot.cast(decision).await.map(drop)
    }
}
