//! `konfidence upgrade preview`: what a run of a plan would do (U98).

use std::path::PathBuf;

use clap::{Args, ValueHint};
use konfidence_sdk::store::Key;
use konfidence_sdk::upgrade::{Preview, UpgradeRefusal};
use kube::ResourceExt;

use super::{SettingsArgs, get};
use crate::cluster::ClusterArgs;
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, say, say_lines};
use crate::{manifest, name};

/// Show which resources a run of a plan would upgrade now, and which not; nothing is written
#[derive(Args)]
pub(super) struct PreviewArgs {
    /// The plan
    #[arg(value_parser = name::plan, required_unless_present = "filename", conflicts_with = "filename")]
    plan: Option<String>,

    /// A file or folder of manifests with one plan, which need not be applied; - is standard input
    #[arg(short, long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::AnyPath)]
    filename: Option<PathBuf>,

    /// Print the preview as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

impl PreviewArgs {
    pub(super) async fn run(self, settings: &SettingsArgs) -> Result<(), Failure> {
        let (cluster, name) = (self.cluster.connect().await?, self.plan.unwrap_or_default());
        let plan = match self.filename {
            Some(path) => manifest::read_plan(path).await?,
            None => get(&cluster, &name).await?.ok_or(UpgradeRefusal::PlanNotFound { plan: Key::cluster(name) })?,
        };
        let preview = settings.upgrades(&cluster).preview(&plan).await?;
        self.output.map_or_else(|| print(&plan.name_any(), &preview), |format| format.print(&preview))
    }
}

fn print(plan: &str, preview: &Preview) -> Result<(), Failure> {
    let Preview { promise, to, next_run_at, groups, ignored, ignored_when_scheduled, warnings, .. } = preview;
    let next = next_run_at.map_or_else(String::new, |at| format!("; next trigger at {at}"));
    say(format!("plan {plan} upgrades {promise} to {to}{next}"))?;
    let summaries = groups.iter().map(|group| {
        let limit = group.limit.map_or_else(|| "all".into(), |limit| limit.to_string());
        let [total, failures] = [group.resources.len(), group.max_failures].map(|count| count.to_string());
        [group.name.clone(), total, limit, failures, group.gates.join(", ")]
    });
    table(["group", "resources", "at once", "may fail", "gates"], summaries)?;
    let entries = groups.iter().flat_map(|group| {
        group.resources.iter().map(|entry| {
            [
                group.name.clone(),
                entry.resource.to_string(),
                entry.last_applied_version.clone(),
                entry.spec_version.clone(),
            ]
        })
    });
    table(["group", "resource", "applied", "spec"], entries)?;
    for (header, by_reason) in [("ignored", ignored), ("ignored when scheduled", ignored_when_scheduled)] {
        let rows = by_reason.iter().flat_map(|(&why, all)| all.iter().map(move |one| [one.to_string(), why.into()]));
        table([header, "reason"], rows)?;
    }
    table(["warning"], warnings.iter().map(|warning| [warning.clone()]))
}

/// Prints an empty line and a table, unless it has no rows.
fn table<const N: usize>(headers: [&str; N], rows: impl Iterator<Item = [String; N]>) -> Result<(), Failure> {
    let rows: Vec<_> = rows.map(Vec::from).collect();
    if rows.is_empty() { Ok(()) } else { say_lines(&format!("\n{}", columns(&headers.map(String::from), &rows))) }
}
