//! `konfidence upgrade start`: a manual run of a plan.

use clap::Args;
use konfidence_sdk::store::Key;
use konfidence_types::upgrade::UpgradeRun;
use kube::ResourceExt;

use super::SettingsArgs;
use super::status::Until;
use super::wait::RunOutcomeArgs;
use crate::failure::Failure;
use crate::name;

/// Create a run of a plan
#[derive(Args)]
pub(super) struct Start {
    /// The plan
    #[arg(value_parser = name::plan)]
    plan: String,

    /// The name of the run [default: PLAN-YYYYMMDD-HHMMSS]
    #[arg(long, value_parser = name::run)]
    name: Option<String>,

    /// Only take the snapshot, for review, which is then all that --wait waits for; `resume` begins the rollout
    #[arg(long)]
    suspend: bool,

    #[command(flatten)]
    outcome: RunOutcomeArgs,
}

impl Start {
    pub(super) async fn run(self, settings: &SettingsArgs) -> Result<(), Failure> {
        let (cluster, plan) = (self.outcome.result.cluster.connect().await?, Key::cluster(self.plan));
        let created = settings.upgrades(&cluster).start_run(&plan, self.name.as_deref(), self.suspend).await?;
        let name = created.name_any();
        let message = if self.suspend {
            format!("run {name} of plan {plan} created suspended; `konfidence upgrade resume run/{name}` begins it")
        } else {
            format!("run {name} of plan {plan} created")
        };
        let until = if self.suspend { Until::Snapshot } else { Until::End };
        self.outcome.report(&cluster, UpgradeRun::clone(&created), until, message).await
    }
}
