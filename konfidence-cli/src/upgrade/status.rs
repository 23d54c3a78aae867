//! `konfidence upgrade status`: the progress of a run as its status records it, once or until it ends.

use std::io::IsTerminal;

use clap::Args;
use konfidence_sdk::text::OneLine;
use konfidence_types::GoDuration;
use konfidence_types::upgrade::{GroupStatus, RunState, UpgradeCondition, UpgradePlan, UpgradeRun};
use kube::api::ListParams;
use kube::{Api, ResourceExt};

use super::{Found, ShowArgs, get};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, data, say_lines};
use crate::wait::{Watch, within};

/// Number of cells of a progress bar.
const BAR: usize = 20;
/// Clears the screen. Moving up by the last drawing's lines instead would fail once a line wraps or scrolls out.
const CLEAR: &str = "\u{1b}[H\u{1b}[2J";

/// Show the progress of a run, or of the active or newest run of a plan
#[derive(Args)]
pub(super) struct Status {
    /// Follow the run until it ends; the exit code is 0 only if it completes
    #[arg(short, long)]
    watch: bool,

    /// Follow it at most this long (a Go duration such as 90s or 2h) [default: no limit]
    #[arg(long, value_name = "DURATION", requires = "watch")]
    timeout: Option<GoDuration>,

    #[command(flatten)]
    show: ShowArgs,
}

impl Status {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let cluster = self.show.cluster.connect().await?;
        let (mut run, follows_plan) = match self.show.subject.find(&cluster).await? {
            Found::Run(run) => (*run, false),
            Found::Plan(plan) => (current_run(&cluster, &plan).await?, true),
        };
        let redraws = self.watch && std::io::stdout().is_terminal() && std::env::var("TERM").as_deref() != Ok("dumb");
        let mut screen = Screen { output: self.show.output, redraws, last: String::new() };
        screen.show(&run)?;
        if !self.watch {
            return Ok(());
        }
        let mut watch = Watch::default();
        let following = async {
            loop {
                follow(&cluster, &mut watch, &mut run, &mut screen).await?;
                let Some(successor) = run.superseded_by().filter(|_| follows_plan && !run.is_terminal()) else { break };
                let Some(successor) = successor_of(&cluster, &run, successor).await? else { break };
                run = successor;
                screen.show(&run)?;
            }
            result(&run)
        };
        within(&cluster, self.timeout, following).await.unwrap_or_else(|limit| {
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
            "plan {name} has no run: `konfidence upgrade explain plan/{name}` shows its next trigger"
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

/// Updates and shows `run` until it is over or gone.
async fn follow(
    cluster: &Cluster,
    watch: &mut Watch,
    run: &mut UpgradeRun,
    screen: &mut Screen,
) -> Result<(), Failure> {
    if is_over(run) {
        return Ok(());
    }
    let name = run.name_any();
    let is_done = |seen: Option<UpgradeRun>| {
        let Some(seen) = seen.filter(|seen| seen.metadata.uid == run.metadata.uid) else { return Ok(true) };
        *run = seen;
        screen.show(run).map(|()| is_over(run))
    };
    watch.until(cluster, Api::all(cluster.client.clone()), &name, is_done).await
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

/// Returns the escaped lines that show a run.
fn draw(run: &UpgradeRun) -> String {
    let status = run.status.clone().unwrap_or_default();
    let line = |text: String| OneLine(text).to_string();
    let state = status.state.as_deref().filter(|state| !state.is_empty()).unwrap_or("not started");
    let counts = status.total_resources.map_or_else(String::new, |total| {
        format!(", {}/{total} upgraded", status.completed_resources.unwrap_or_default())
    });
    let mut lines =
        vec![line(format!("run {} of plan {}: {state}{counts}", run.name_any(), run.spec.upgrade_plan_ref.name))];
    if !status.rollout_groups.is_empty() {
        let headers = ["group", "progress", "upgraded", "failed", "skipped", "awaiting health"].map(String::from);
        lines.push(columns(&headers, &status.rollout_groups.iter().map(row).collect::<Vec<_>>()));
    }
    lines.extend(status.failures.iter().map(|failure| {
        line(format!("failed: {}/{} ({}): {}", failure.namespace, failure.name, failure.reason, failure.message))
    }));
    let failed = status.rollout_groups.iter().map(|group| count(group.failed)).fold(0, usize::saturating_add);
    if failed > status.failures.len() {
        lines.push(format!("failed: {} more, which the status has no room for", failed - status.failures.len()));
    }
    let holds = |type_| run.condition(type_).filter(|condition| condition.status == "True");
    for (label, condition) in [
        ("stalled", holds(UpgradeCondition::Stalled)),
        ("waiting", holds(UpgradeCondition::Waiting)),
        ("result", run.condition(UpgradeCondition::RunSucceeded)),
    ] {
        lines.extend(condition.map(|it| line(format!("{label} ({}): {}", it.reason, it.message))));
    }
    lines.join("\n")
}

fn row(group: &GroupStatus) -> Vec<String> {
    let GroupStatus { name, total, succeeded, failed, skipped, awaiting_health, .. } = group;
    let health = awaiting_health.map_or_else(|| "-".into(), |count| count.to_string());
    vec![name.clone(), bar(group), format!("{succeeded}/{total}"), failed.to_string(), skipped.to_string(), health]
}

fn count(stored: i64) -> usize {
    usize::try_from(stored).unwrap_or_default()
}

/// Draws upgraded, failed, skipped and remaining resources. One resource among thousands still gets a cell.
fn bar(group: &GroupStatus) -> String {
    let counts =
        [group.succeeded, group.failed, group.skipped, group.total.saturating_sub(group.accounted())].map(count);
    let total = counts.into_iter().fold(0, usize::saturating_add).max(1);
    let mut cells = counts.map(|count| (count.saturating_mul(BAR) / total).max(count.min(1)));
    let used: usize = cells.iter().sum();
    if let Some(widest) = cells.iter_mut().max().filter(|_| used > 0) {
        *widest = *widest + BAR - used;
    }
    let cells: String = ["#", "x", "-", "."].iter().zip(cells).map(|(sign, cells)| sign.repeat(cells)).collect();
    format!("[{cells:BAR$}]")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forged_status_adds_no_line_and_no_escape() {
        let drawn = |text: &str| {
            let run = serde_json::json!({"metadata": {}, "spec": {"upgradePlanRef": {"name": text}}, "status": {
                "state": text,
                "rolloutGroups": [{"name": text, "total": 60, "failed": 60}],
                "failures": [{"group": text, "namespace": text, "name": text, "reason": text, "message": text}],
                "conditions": [{"type": "Waiting", "status": "True", "reason": text, "message": text,
                    "lastTransitionTime": "2026-01-01T00:00:00Z"}],
            }});
            draw(&serde_json::from_value(run).expect("a run"))
        };
        let forged = drawn("\u{1b}[2J\nresult: fine");
        assert_eq!(forged.lines().count(), drawn("rye").lines().count(), "{forged}");
        assert!(!forged.contains('\u{1b}') && forged.contains("failed: 59 more"), "{forged}");
    }

    #[test]
    fn a_bar_hides_no_failure_and_keeps_its_width() {
        let bar = |total, succeeded, failed, skipped| {
            bar(&GroupStatus { total, succeeded, failed, skipped, ..GroupStatus::default() })
        };
        assert_eq!(bar(4, 1, 1, 1), "[#####xxxxx-----.....]");
        assert_eq!(bar(10_000, 9_998, 1, 0), "[##################x.]");
        assert_eq!(bar(0, 0, 0, 0), "[                    ]");
        assert_eq!(bar(-1, i64::MAX, i64::MAX, i64::MIN).len(), BAR + 2);
    }
}
