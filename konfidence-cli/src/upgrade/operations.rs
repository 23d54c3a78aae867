//! Operations on runs and plans: `konfidence upgrade suspend`, `resume`, `approve` and `skip`.

use clap::Args;
use konfidence_sdk::store::Key;
use konfidence_types::upgrade::ResourceRef;

use super::wait::RunOutcomeArgs;
use super::{Found, SettingsArgs, Subject, status};
use crate::failure::Failure;
use crate::name;
use crate::outcome::ResultArgs;

/// Arguments of `suspend` and `resume`.
#[derive(Args)]
pub(super) struct SuspensionArgs {
    /// run/NAME or plan/NAME; a NAME alone is the run of that name, else the plan
    #[arg(value_name = "NAME", value_parser = Subject::parse)]
    subject: Subject,

    #[command(flatten)]
    result: ResultArgs,
}

impl SuspensionArgs {
    pub(super) async fn run(self, settings: &SettingsArgs, suspend: bool) -> Result<(), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let upgrades = settings.upgrades(&cluster);
        let change = |changed| match (suspend, changed) {
            (true, true) => "suspended",
            (true, false) => "was suspended already",
            (false, true) => "resumed",
            (false, false) => "was not suspended",
        };
        match self.subject.find(&cluster).await? {
            Found::Run(run) => {
                let key = Key::of(&*run);
                let done = if suspend { upgrades.suspend_run(&key).await } else { upgrades.resume_run(&key).await }?;
                self.result.report(&*done.object, format!("run {key} {}", change(done.changed)))
            }
            Found::Plan(plan) => {
                let key = Key::of(&*plan);
                let done = if suspend { upgrades.suspend_plan(&key).await } else { upgrades.resume_plan(&key).await }?;
                // A user who wants to halt a rollout must not believe that this has done it.
                let hint = status::active_run(&done.object).filter(|_| suspend).map_or_else(String::new, |run| {
                    format!("; this does not stop its run: `konfidence upgrade suspend run/{run}` does")
                });
                self.result.report(&*done.object, format!("plan {key} {}{hint}", change(done.changed)))
            }
        }
    }
}

/// Approve a group of a run, as your Kubernetes user
#[derive(Args)]
pub(super) struct Approve {
    /// The run
    #[arg(value_parser = name::run)]
    run: String,

    /// The group, which may be a later one [default: the group that waits for approval]
    #[arg(long, value_name = "NAME", value_parser = name::text)]
    group: Option<String>,

    /// A note for the record, readable by everyone
    #[arg(short = 'm', long, visible_alias = "reason", value_name = "TEXT", value_parser = name::text)]
    comment: Option<String>,

    #[command(flatten)]
    outcome: RunOutcomeArgs,
}

impl Approve {
    pub(super) async fn run(self, settings: &SettingsArgs) -> Result<(), Failure> {
        let cluster = self.outcome.result.cluster.connect().await?;
        let (upgrades, key, caller) = (settings.upgrades(&cluster), Key::cluster(self.run), cluster.caller().await?);
        let group = match self.group {
            Some(group) => group,
            None => upgrades.group_awaiting_approval(&key).await?,
        };
        let done = upgrades.approve_group(&key, &group, &caller, self.comment.as_deref()).await?;
        let approval = done.object.spec.approvals.iter().find(|approval| approval.group == group);
        let approver = approval.map_or(&caller, |approval| &approval.approver);
        let change = if done.changed { "approved" } else { "was approved already" };
        let message = format!("group \"{group}\" of run {key} {change} by {approver}");
        self.outcome.report(&cluster, (*done.object).clone(), status::Until::End, message).await
    }
}

/// Let a run count a resource as skipped: it is not started and not waited for
#[derive(Args)]
pub(super) struct Skip {
    /// The run
    #[arg(value_parser = name::run)]
    run: String,

    /// The resource request, as `preview` and `status` name it
    #[arg(value_name = "NAMESPACE/NAME", value_parser = resource)]
    resource: ResourceRef,

    /// Stop skipping the resource
    #[arg(long)]
    undo: bool,

    #[command(flatten)]
    result: ResultArgs,
}

impl Skip {
    pub(super) async fn run(self, settings: &SettingsArgs) -> Result<(), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let (upgrades, key, resource) = (settings.upgrades(&cluster), Key::cluster(self.run), &self.resource);
        let done = if self.undo { upgrades.unskip(&key, resource).await } else { upgrades.skip(&key, resource).await }?;
        let change = match (self.undo, done.changed) {
            (false, true) => "skips",
            (false, false) => "already skips",
            (true, true) => "no longer skips",
            (true, false) => "did not skip",
        };
        self.result.report(&*done.object, format!("run {key} {change} {resource}"))
    }
}

/// Accepts any name that is not blank: a binding may refer to one that no object can have, and still be an entry.
fn resource(text: &str) -> Result<ResourceRef, String> {
    let (namespace, name) = text.split_once('/').ok_or("NAMESPACE/NAME is expected")?;
    Ok(ResourceRef { namespace: name::namespace(namespace)?, name: name::text(name)? })
}
