//! `konfidence pipeline explain | promote | withdraw | vote` (K92, K93).

use clap::{Args, ValueEnum};
use konfidence_sdk::pipeline::{self, Pipelines};
use konfidence_sdk::store::Key;
use konfidence_sdk::text::OneLine;
use konfidence_types::pipeline::Decision;
use kube::ResourceExt;
use serde_json::json;

use super::Common;
use crate::failure::Failure;
use crate::name;

/// Returns the full name of a Preparation, which users may give without its last part, and as `r7` if they name `order`.
fn full_name(pipelines: &Pipelines, order: Option<&str>, given: &str) -> String {
    let named = pipelines.preparations.iter().filter(|it| it.metadata.deletion_timestamp.is_none()).find(|it| {
        let (own, number) = (&it.spec.order_name, format!("r{}", it.spec.sequence));
        given == format!("{own}-{number}") || given == number && order == Some(own)
    });
    named.map_or_else(|| given.to_owned(), |preparation| preparation.name_any())
}

/// A stage, and one of its Preparations.
#[derive(Args)]
pub(super) struct PreparationArgs {
    /// Name of the Order
    #[arg(value_parser = name::order)]
    order: String,

    /// The Preparation, by its name or as r7 [default: the newest, or for explain the one that is queued]
    #[arg(value_parser = name::object)]
    preparation: Option<String>,

    #[command(flatten)]
    common: Common,
}

impl PreparationArgs {
    fn preparation(&self, pipelines: &Pipelines) -> Option<String> {
        self.preparation.as_ref().map(|given| full_name(pipelines, Some(&self.order), given))
    }

    pub(super) async fn explain(self) -> Result<(), Failure> {
        let cluster = self.common.cluster.connect().await?;
        let pipelines = cluster.pipelines().await?;
        let explanation =
            pipelines.explain(&self.order, self.preparation(&pipelines).as_deref(), cluster.clock.now())?;
        self.common.print(&explanation, &explanation.to_string())
    }

    pub(super) async fn promote(self) -> Result<(), Failure> {
        let cluster = self.common.cluster.connect().await?;
        let (pipelines, user) = tokio::try_join!(cluster.pipelines(), cluster.user())?;
        let (order, preparation) = (Key::new(&*cluster.namespace, &*self.order), self.preparation(&pipelines));
        // The newest Ready one would be the previous change, while the latest is being signed.
        let latest = || {
            pipelines
                .orders
                .iter()
                .find(|it| it.name_any() == self.order)?
                .status
                .as_ref()?
                .latest_preparation_name
                .clone()
        };
        let preparation = preparation.or_else(latest);
        let promoted =
            pipeline::promote(&cluster.store, &order, preparation.as_deref(), &user, cluster.clock.now(), &|_| true)
                .await?;
        let done = if promoted.changed { "is requested" } else { "was already requested" };
        self.common.print(
            &promoted,
            &format!("{} {done} for {order}\n{}", OneLine(&promoted.preparation), promoted.explanation),
        )
    }
}

/// Take back the request for a Preparation that is still queued
#[derive(Args)]
pub(super) struct Withdraw {
    /// Name of the Order
    #[arg(value_parser = name::order)]
    order: String,

    #[command(flatten)]
    common: Common,
}

impl Withdraw {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let cluster = self.common.cluster.connect().await?;
        let order = Key::new(&*cluster.namespace, &*self.order);
        let preparation = pipeline::withdraw(&cluster.store, &order, &|_| true).await?;
        self.common.print(
            &json!({"preparation": preparation}),
            &format!("{} is withdrawn from {order}", OneLine(&preparation)),
        )
    }
}

#[derive(Clone, Copy, ValueEnum)]
enum Verdict {
    /// Count towards the approvals that it needs
    Approve,
    /// Hold it, until you vote again
    Reject,
}

/// Approve or reject a Preparation, in your own name
#[derive(Args)]
pub(super) struct Vote {
    /// Your decision
    decision: Verdict,

    /// The Preparation, by its name or as ORDER-r7
    #[arg(value_parser = name::object)]
    preparation: String,

    /// A text that is stored with the vote
    #[arg(short = 'm', long, value_name = "TEXT", value_parser = name::text)]
    comment: Option<String>,

    #[command(flatten)]
    common: Common,
}

impl Vote {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let cluster = self.common.cluster.connect().await?;
        let (pipelines, user) = tokio::try_join!(cluster.pipelines(), cluster.user())?;
        let preparation = Key::new(&*cluster.namespace, full_name(&pipelines, None, &self.preparation));
        let (decision, verb) = match self.decision {
            Verdict::Approve => (Decision::Approve, "approves"),
            Verdict::Reject => (Decision::Reject, "rejects"),
        };
        let (comment, now) = (self.comment.as_deref().unwrap_or_default(), cluster.clock.now());
        let approval = pipeline::vote(&cluster.store, &preparation, &user, decision, comment, now, &|_| true).await?;
        self.common.print(&*approval, &format!("{} {verb} {preparation}", OneLine(&user.name)))
    }
}
