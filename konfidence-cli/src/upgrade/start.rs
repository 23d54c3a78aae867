//! `konfidence upgrade start`: a manual run of a plan.

use clap::Args;
use konfidence_sdk::store::Key;
use konfidence_types::GoDuration;
use konfidence_types::upgrade::UpgradeRun;
use kube::ResourceExt;

use super::SettingsArgs;
use super::status::{Following, Until};
use crate::failure::Failure;
use crate::name;
use crate::outcome::ResultArgs;

/// Create a run of a plan
#[derive(Args)]
pub(super) struct Start {
    /// The plan
    #[arg(value_parser = name::plan)]
    plan: String,

    /// The name of the run [default: PLAN-YYYYMMDD-HHMMSS]
    #[arg(long, value_parser = name::run)]
    name: Option<String>,

    /// Only take the snapshot, for review; `resume` begins the rollout
    #[arg(long)]
    suspend: bool,

    /// Follow the run until it ends, or with --suspend until it has its snapshot; at most this long, if given
    #[arg(long, value_name = "DURATION", num_args = 0..=1, require_equals = true)]
    #[allow(clippy::option_option, reason = "clap's form of an option whose value is optional")]
    wait: Option<Option<GoDuration>>,

    #[command(flatten)]
    result: ResultArgs,
}

impl Start {
    pub(super) async fn run(self, settings: &SettingsArgs) -> Result<(), Failure> {
        let (cluster, plan) = (self.result.cluster.connect().await?, Key::cluster(self.plan));
        let created = settings.upgrades(&cluster).start_run(&plan, self.name.as_deref(), self.suspend).await?;
        let (mut run, name) = (UpgradeRun::clone(&created), created.name_any());
        let message = if self.suspend {
            format!("run {name} of plan {plan} created suspended; `konfidence upgrade resume run/{name}` begins it")
        } else {
            format!("run {name} of plan {plan} created")
        };
        let Some(timeout) = self.wait else { return self.result.report(&run, message) };
        let following = Following { until: if self.suspend { Until::Snapshot } else { Until::End }, timeout };
        if !self.result.prints_object() {
            self.result.report(&run, message)?;
            return following.show(&cluster, &mut run, None).await;
        }
        // Also after a wait without success: the reason is in the run.
        let end = following.silently(&cluster, &mut run).await;
        self.result.report(&run, message).and(end)
    }
}
