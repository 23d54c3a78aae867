//! `konfidence upgrade status`: the progress of a run as its status records it, once or until it ends.

use std::io::IsTerminal;

use clap::Args;
use konfidence_sdk_core::clock::parse_duration;
use konfidence_types::GoDuration;
use konfidence_types::upgrade::{RunState, UpgradeCondition, UpgradePlan, UpgradeRun};
use kube::api::ListParams;
use kube::{Api, ResourceExt};

use super::draw::draw;
use super::{Found, ShowArgs, get};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{ObjectFormat, data, say_lines};
use crate::wait::{Watch, within};

/// Clears the screen. Moving up by the last drawing's lines instead would fail once a line wraps or scrolls out.
const CLEAR: &str = "\u{1b}[H\u{1b}[2J";

/// Show the progress of a run, or of the active or newest run of a plan
#[derive(Args)]
pub(super) struct Status {
    /// Follow the run until it ends; the exit code is 0 only if it completes
    #[arg(short, long)]
    watch: bool,

    /// Follow it at most this long (such as 90s or 2h) [default: no limit]
    #[arg(long, value_name = "DURATION", requires = "watch", value_parser = parse_duration)]
    timeout: Option<GoDuration>,

    #[command(flatten)]
    show: ShowArgs,
}

impl Status {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let cluster = self.show.cluster.connect().await?;
        let (mut run, until) = match self.show.subject.find(&cluster).await? {
            Found::Run(run) => (*run, Until::End),
            Found::Plan(plan) => (current_run(&cluster, &plan).await?, Until::EndOfSuccessors),
        };
        if self.watch {
            Following { until, timeout: self.timeout }.show(&cluster, &mut run, self.show.output).await
        } else {
            Screen { output: self.show.output, redraws: false, last: String::new() }.show(&run)
        }
    }
}

/// How far a run is followed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    Snapshot,
    End,
    /// If it is superseded, the run that took its place is followed.
    EndOfSuccessors,
}

/// A wait for a run. It fails if the run ends without completing, or after the timeout.
pub(super) struct Following {
    pub(super) until: Until,
    pub(super) timeout: Option<GoDuration>,
}

impl Following {
    /// Waits, and prints the run now and after each change.
    pub(super) async fn show(
        &self,
        cluster: &Cluster,
        run: &mut UpgradeRun,
        output: Option<ObjectFormat>,
    ) -> Result<(), Failure> {
        let redraws = std::io::stdout().is_terminal() && std::env::var("TERM").as_deref() != Ok("dumb");
        let mut screen = Screen { output, redraws, last: String::new() };
        self.follow(cluster, run, |run| screen.show(run)).await
    }

    /// Waits, and prints nothing.
    pub(super) async fn silently(&self, cluster: &Cluster, run: &mut UpgradeRun) -> Result<(), Failure> {
        self.follow(cluster, run, |_| Ok(())).await
    }

    /// Keeps `run` up to date, and passes each of its states to `show`.
    async fn follow(
        &self,
        cluster: &Cluster,
        run: &mut UpgradeRun,
        mut show: impl FnMut(&UpgradeRun) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let has_snapshot = |run: &UpgradeRun| run.status.as_ref().is_some_and(|status| status.snapshot_hash.is_some());
        let is_enough = |run: &UpgradeRun| self.until == Until::Snapshot && has_snapshot(run) && !is_over(run);
        let mut watch = Watch::default();
        let following = async {
            loop {
                show(run)?;
                if !is_over(run) {
                    let name = run.name_any();
                    let is_done = |seen: Option<UpgradeRun>| {
                        let Some(seen) = seen.filter(|it| it.metadata.uid == run.metadata.uid) else { return Ok(true) };
                        *run = seen;
                        show(run).map(|()| is_over(run) || is_enough(run))
                    };
                    watch.until(cluster, Api::all(cluster.client.clone()), &name, is_done).await?;
                }
                let moves_on = self.until == Until::EndOfSuccessors && !run.is_terminal();
                let Some(successor) = run.superseded_by().filter(|_| moves_on) else { break };
                let Some(successor) = successor_of(cluster, run, successor).await? else { break };
                *run = successor;
            }
            if is_enough(run) { Ok(()) } else { result(run) }
        };
        within(cluster, self.timeout, following).await.unwrap_or_else(|limit| {
            let name = run.name_any();
            Err(watch.timed_out(&format!("run {name}"), limit, &format!("upgrade explain run/{name}")))
        })
    }
}

/// Returns the name of the run that the plan reports as active.
pub(super) fn active_run(plan: &UpgradePlan) -> Option<&str> {
    plan.status.as_ref()?.active_run_ref.as_deref().filter(|name| !name.is_empty())
}

/// Returns the plan's active run, else the newest. The plan's status alone would miss a run that was just created.
async fn current_run(cluster: &Cluster, plan: &UpgradePlan) -> Result<UpgradeRun, Failure> {
    let name = plan.name_any();
    let of_plan = ListParams::default().fields(&format!("spec.upgradePlanRef.name={name}"));
    let runs = Api::<UpgradeRun>::all(cluster.client.clone()).list(&of_plan).await;
    let current = runs.map_err(|error| cluster.failure(error))?.into_iter().max_by_key(|run| {
        let is_active = !is_over(run) && run.metadata.name.as_deref() == active_run(plan);
        (is_active, !is_over(run), run.creation_timestamp(), run.name_any())
    });
    current.ok_or_else(|| {
        Failure::NotFound(format!(
            "plan {name} has no run: `konfidence upgrade start {name}` creates one, and `konfidence upgrade explain \
             plan/{name}` shows its next trigger"
        ))
    })
}

/// Reads the run that superseded `run`. It has to be a newer one: forged statuses could name each other.
async fn successor_of(cluster: &Cluster, run: &UpgradeRun, name: &str) -> Result<Option<UpgradeRun>, Failure> {
    let Ok(name) = crate::name::object(name) else { return Ok(None) };
    let age = |run: &UpgradeRun| (run.creation_timestamp(), run.name_any());
    Ok(get(cluster, &name).await?.filter(|successor| age(successor) > age(run)))
}

/// Reports whether the run starts nothing again. A superseded one may never become terminal (U59).
fn is_over(run: &UpgradeRun) -> bool {
    run.is_terminal() || run.superseded_by().is_some()
}

/// Returns a failure unless the run completed.
fn result(run: &UpgradeRun) -> Result<(), Failure> {
    let end = match (run.state(), run.condition(UpgradeCondition::RunSucceeded), run.superseded_by()) {
        (Some(RunState::Completed), ..) => return Ok(()),
        (Some(state), Some(result), _) => format!("{state}: {}", result.message),
        (.., Some(successor)) => format!("superseded by run {successor}"),
        _ => "deleted".into(),
    };
    Err(Failure::Unsuccessful(format!("run {} is {end}", run.name_any())))
}

/// Stdout, and what was drawn on it last.
struct Screen {
    output: Option<ObjectFormat>,
    redraws: bool,
    last: String,
}

impl Screen {
    /// Prints the run, unless it looks as it did.
    fn show(&mut self, run: &UpgradeRun) -> Result<(), Failure> {
        let last = std::mem::replace(&mut self.last, draw(run));
        if last == self.last {
            return Ok(());
        }
        match self.output {
            None if self.redraws => data(CLEAR)?,
            None if !last.is_empty() => data("")?,
            Some(ObjectFormat::Yaml) if !last.is_empty() => data("---")?,
            _ => {}
        }
        self.output.map_or_else(|| say_lines(&self.last), |format| format.print(run))
    }
}
