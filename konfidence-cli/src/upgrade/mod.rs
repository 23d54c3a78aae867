//! `konfidence upgrade`: the commands for upgrade plans and upgrade runs.
//!
//! [`preview`] and [`status`] only read; [`start`] and [`operations`] have the commands that write.

mod draw;
mod operations;
mod preview;
mod start;
mod status;
mod wait;

use clap::{Args, Subcommand};
use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::store::{Key, Object};
use konfidence_sdk::upgrade::{UpgradeRefusal, UpgradeSettings, Upgrades};
use konfidence_types::upgrade::{UpgradePlan, UpgradeRun};
use kube::Api;

use crate::cluster::{Cluster, ClusterArgs, names_no_object};
use crate::failure::Failure;
use crate::format::{ObjectFormat, say_lines};
use crate::kind::Kind;
use crate::name;

/// Preview, start, watch and control a fleet upgrade of a Kratix Promise's resources
#[derive(Args)]
pub(crate) struct Upgrade {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    settings: SettingsArgs,
}

#[derive(Subcommand)]
enum Command {
    Preview(preview::PreviewArgs),
    Start(start::Start),
    Status(status::Status),
    /// Show what a run or a plan waits for, and what happens next
    Explain(ShowArgs),
    /// Stop a run from starting further resources, or a plan from creating runs
    Suspend(operations::SuspensionArgs),
    /// Continue a suspended run or plan
    Resume(operations::SuspensionArgs),
    Approve(operations::Approve),
    Skip(operations::Skip),
}

impl Upgrade {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let settings = &self.settings;
        match self.command {
            Command::Preview(command) => command.run(settings).await,
            Command::Start(command) => command.run(settings).await,
            Command::Status(command) => command.run().await,
            Command::Explain(ShowArgs { subject, output, cluster }) => {
                subject.explain(&cluster.connect().await?, settings, output).await
            }
            Command::Suspend(command) => command.run(settings, true).await,
            Command::Resume(command) => command.run(settings, false).await,
            Command::Approve(command) => command.run(settings).await,
            Command::Skip(command) => command.run(settings).await,
        }
    }
}

/// The settings of the upgrade controller that a command has to share.
#[derive(Args)]
pub(crate) struct SettingsArgs {
    /// Namespace in which the upgrade controller keeps the snapshots of runs
    #[arg(long, value_name = "NAME", global = true, value_parser = name::namespace)]
    #[arg(default_value_t = UpgradeSettings::default().namespace)]
    pub(crate) snapshot_namespace: String,
}

impl SettingsArgs {
    /// Returns the operations on plans and runs.
    fn upgrades(&self, cluster: &Cluster) -> Reconciler<Upgrades> {
        let settings = UpgradeSettings { namespace: self.snapshot_namespace.clone(), ..UpgradeSettings::default() };
        Upgrades::over(cluster.store.clone(), settings).with_clock(cluster.clock.clone())
    }
}

/// Arguments of the commands that show a run or a plan.
#[derive(Args)]
struct ShowArgs {
    /// run/NAME or plan/NAME; a NAME alone is the run of that name, else the plan
    #[arg(value_name = "NAME", value_parser = Subject::parse)]
    subject: Subject,

    /// Print data instead of text
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

/// The name of a run or a plan, and its kind if the user gave one.
#[derive(Clone)]
pub(crate) struct Subject {
    kind: Option<Kind>,
    name: String,
}

/// The object that a [`Subject`] names.
enum Found {
    Run(Box<UpgradeRun>),
    Plan(Box<UpgradePlan>),
}

impl Subject {
    /// Accepts `NAME`, `run/NAME` and `plan/NAME`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        match text.split_once('/').map(|(kind, name)| (Kind::parse(kind), name)) {
            None => Ok(Self { kind: None, name: name::object(text)? }),
            Some((Ok(kind @ (Kind::Runs | Kind::Plans)), name)) => {
                Ok(Self { kind: Some(kind), name: name::object(name)? })
            }
            Some(_) => Err("NAME, run/NAME or plan/NAME is expected".into()),
        }
    }

    async fn find(&self, cluster: &Cluster) -> Result<Found, Failure> {
        let Self { kind, name } = self;
        if *kind != Some(Kind::Plans)
            && let Some(run) = get(cluster, name).await?
        {
            return Ok(Found::Run(Box::new(run)));
        }
        if *kind != Some(Kind::Runs)
            && let Some(plan) = get(cluster, name).await?
        {
            return Ok(Found::Plan(Box::new(plan)));
        }
        Err(match kind {
            Some(Kind::Runs) => UpgradeRefusal::RunNotFound { run: Key::cluster(name) }.into(),
            Some(_) => UpgradeRefusal::PlanNotFound { plan: Key::cluster(name) }.into(),
            None => Failure::NotFound(format!(
                "run or plan {name} does not exist: `konfidence get runs` and `konfidence get plans` list them"
            )),
        })
    }

    /// Prints the explanation of the run, or of the plan with its runs.
    pub(crate) async fn explain(
        &self,
        cluster: &Cluster,
        settings: &SettingsArgs,
        output: Option<ObjectFormat>,
    ) -> Result<(), Failure> {
        let (upgrades, run) = (settings.upgrades(cluster), Key::cluster(&self.name));
        let explanation = match self.find(cluster).await? {
            Found::Plan(plan) => upgrades.explain(&Key::of(&*plan)).await?,
            Found::Run(_) => upgrades.explain_run(&run).await?.ok_or(UpgradeRefusal::RunNotFound { run })?,
        };
        output.map_or_else(|| say_lines(&explanation.to_string()), |format| format.print(&explanation))
    }
}

/// Reads a cluster-scoped object. A kind that is not served is an error, not an absent object.
async fn get<K: Object>(cluster: &Cluster, name: &str) -> Result<Option<K>, Failure> {
    match Api::all(cluster.client.clone()).get(name).await {
        Err(kube::Error::Api(status)) if status.code == 404 && !names_no_object(&status) => Ok(None),
        read => read.map(Some).map_err(|error| cluster.failure(error)),
    }
}
