//! Operations on configs: `konfidence suspend`, `resume` and `release`.

use clap::Args;
use konfidence_sdk::store::Key;
use konfidence_types::VectorPromotionConfig;

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::kind::Kind;
use crate::name;
use crate::outcome::ResultArgs;
use crate::vector::request;

/// Arguments of the operations on a config.
#[derive(Args)]
pub(crate) struct ConfigArgs {
    /// The config
    #[arg(value_parser = name::config)]
    config: String,

    #[command(flatten)]
    result: ResultArgs,
}

/// Arguments of `suspend` and `resume`.
#[derive(Args)]
pub(crate) struct SuspensionArgs {
    /// The config, or template/NAME
    #[arg(value_name = "CONFIG", value_parser = config_or_template)]
    config: (Kind, String),

    #[command(flatten)]
    result: ResultArgs,
}

fn config_or_template(text: &str) -> Result<(Kind, String), String> {
    match text.split_once('/').map_or(Ok(Kind::Configs), |(kind, _)| Kind::parse(kind)) {
        Ok(Kind::Configs) => Ok((Kind::Configs, name::config(text)?)),
        Ok(Kind::Templates) => Ok((Kind::Templates, name::template(text)?)),
        _ => Err("NAME or config/NAME is expected, or template/NAME, plan/NAME or run/NAME".into()),
    }
}

impl SuspensionArgs {
    /// Runs `konfidence suspend` or `konfidence resume`.
    pub(crate) async fn run(self, is_suspended: bool) -> Result<(), Failure> {
        let Self { config: (kind, config), result } = self;
        if kind == Kind::Templates {
            return request::set_suspended(&result, &config, is_suspended).await;
        }
        let config = ConfigArgs { config, result };
        if is_suspended { config.suspend().await } else { config.resume().await }
    }
}

impl ConfigArgs {
    /// Runs `konfidence suspend`.
    async fn suspend(self) -> Result<(), Failure> {
        let (cluster, key) = self.connect().await?;
        let done = cluster.promotions().suspend(&key).await?;
        let change = if done.changed { "suspended" } else { "was suspended already" };
        self.result.report(&*done.object, format!("config {key} {change}"))
    }

    /// Runs `konfidence resume`.
    async fn resume(self) -> Result<(), Failure> {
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
