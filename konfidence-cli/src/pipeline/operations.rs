//! `konfidence pipeline explain | promote | withdraw` (K92, K93).

use std::collections::BTreeMap;

use clap::Args;
use konfidence_sdk::store::Key;
use konfidence_sdk::text::OneLine;
use konfidence_sdk_pipeline::{self as pipeline, Pipelines};
use kube::ResourceExt;
use serde_json::json;

use super::{Common, wait};
use crate::failure::Failure;
use crate::format::say;
use crate::name;
use crate::wait::WaitArgs;

/// Maximum number of Preparations that an error lists.
const MAX_LISTED: usize = 10;

/// Returns the full name of a Preparation, which users may give without its last part, and as `r7` if they name `order`.
///
/// For a number that an Order does not have, the error lists those that it has.
pub(super) fn full_name(pipelines: &Pipelines, order: Option<&str>, given: &str) -> Result<String, Failure> {
    let (named, number) = given.rsplit_once('-').map_or((order, given), |(order, number)| (Some(order), number));
    let sequence = number.strip_prefix('r').and_then(|digits| digits.parse::<i64>().ok());
    let order = named.filter(|name| pipelines.orders.iter().any(|it| it.name_any() == *name));
    let (Some(order), Some(sequence)) = (order, sequence) else { return Ok(given.to_owned()) };
    let present = pipelines.preparations.iter().filter(|it| it.metadata.deletion_timestamp.is_none());
    let own: BTreeMap<_, _> =
        present.filter(|it| it.spec.order_name == order).map(|it| (it.spec.sequence, it)).collect();
    own.get(&sequence).map(|preparation| preparation.name_any()).ok_or_else(|| {
        let newest: Vec<_> = own.keys().rev().take(MAX_LISTED).map(|sequence| format!("r{sequence}")).collect();
        let known =
            if own.is_empty() { "it has none yet".into() } else { format!("its newest are {}", newest.join(", ")) };
        Failure::NotFound(format!("Order {}/{order} has no Preparation {number}: {known}", pipelines.namespace))
    })
}

/// A stage, and one of its Preparations.
#[derive(Args)]
pub(super) struct PreparationArgs {
    /// Name of the Order
    #[arg(value_parser = name::order)]
    order: String,

    /// The Preparation, by its name or as r7 [default: the newest, or for explain the one that is queued]
    #[arg(value_parser = name::preparation)]
    preparation: Option<String>,

    #[command(flatten)]
    common: Common,
}

impl PreparationArgs {
    fn preparation(&self, pipelines: &Pipelines) -> Result<Option<String>, Failure> {
        self.preparation.as_ref().map(|given| full_name(pipelines, Some(&self.order), given)).transpose()
    }

    pub(super) async fn explain(self) -> Result<(), Failure> {
        let cluster = self.common.cluster.connect().await?;
        let pipelines = cluster.pipelines().await?;
        let explanation =
            pipelines.explain(&self.order, self.preparation(&pipelines)?.as_deref(), cluster.clock.now())?;
        self.common.print(&explanation, &explanation.to_string())
    }
}

/// Request a Preparation for a Manual stage; it is deployed once its gates are open
///
/// An earlier Preparation of the stage rolls it back, without waiting for upstream stages.
#[derive(Args)]
pub(super) struct Promote {
    #[command(flatten)]
    wait: WaitArgs,

    #[command(flatten)]
    subject: PreparationArgs,
}

impl Promote {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let Self { wait, subject } = self;
        let cluster = subject.common.cluster.connect().await?;
        let (pipelines, user) = tokio::try_join!(cluster.pipelines(), cluster.user())?;
        let order = Key::new(&*cluster.namespace, &*subject.order);
        // The newest Ready one would be the previous change, while the latest is being signed.
        let latest = || {
            let order = pipelines.orders.iter().find(|it| it.name_any() == subject.order)?;
            order.status.as_ref()?.latest_preparation_name.clone()
        };
        let preparation = subject.preparation(&pipelines)?.or_else(latest);
        let promoted =
            pipeline::promote(&cluster.store, &order, preparation.as_deref(), &user, cluster.clock.now(), &|_| true)
                .await?;
        let done = if promoted.changed { "is requested" } else { "was already requested" };
        let text = format!("{} {done} for {order}\n{}", OneLine(&promoted.preparation), promoted.explanation);
        subject.common.print(&promoted, &text)?;
        let healthy = wait::until_healthy(&cluster, &wait, &subject.order, &promoted.preparation).await?;
        healthy.filter(|_| subject.common.output.is_none()).map_or(Ok(()), say)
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
