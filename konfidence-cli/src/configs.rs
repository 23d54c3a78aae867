//! Operations on configs: `konfidence suspend`, `resume` and `release`.

use clap::Args;
use konfidence_sdk::store::Key;
use konfidence_types::VectorPromotionConfig;

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::name;
use crate::outcome::ResultArgs;

/// Arguments of the operations on a config.
#[derive(Args)]
pub(crate) struct ConfigArgs {
    /// The config
    #[arg(value_parser = name::config)]
    config: String,

    #[command(flatten)]
    result: ResultArgs,
}

impl ConfigArgs {
    /// Runs `konfidence suspend`.
    pub(crate) async fn suspend(self) -> Result<(), Failure> {
        let (cluster, key) = self.connect().await?;
        let done = cluster.promotions().suspend(&key).await?;
        let change = if done.changed { "suspended" } else { "was suspended already" };
        self.result.report(&*done.object, format!("config {key} {change}"))
    }

    /// Runs `konfidence resume`.
    pub(crate) async fn resume(self) -> Result<(), Failure> {
        let (cluster, key) = self.connect().await?;
        let done = cluster.promotions().resume(&key).await?;
        let change = if done.changed { "resumed" } else { "was not suspended" };
        self.result.report(&*done.object, format!("config {key} {change}"))
    }

    /// Runs `konfidence release`.
    pub(crate) async fn release(self) -> Result<(), Failure> {
        let (cluster, key) = self.connect().await?;
        let released = cluster.promotions().release(&key, &cluster.caller().await?).await?;
        self.result.report(&*released, format!("config {key} is no longer held"))
    }

    async fn connect(&self) -> Result<(Cluster, Key<VectorPromotionConfig>), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let key = Key::new(&cluster.namespace, &self.config);
        Ok((cluster, key))
    }
}
