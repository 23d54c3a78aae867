//! `--wait` for a rollout: a line of progress on stderr for each change, until the vector has passed or has failed.

use std::time::Duration;

use konfidence_sdk_core::policy::{RolloutState, StageName, failed_watch, is_active, is_proven};
use konfidence_sdk_delivery::stage_reports;
use konfidence_types::condition_type::{READY, STALLED};
use konfidence_types::delivery::ReturnReason;
use konfidence_types::delivery::condition_type::{RETURN_INCOMPLETE, RETURNED};
use konfidence_types::git::COMMIT;
use konfidence_types::{Condition, GoDuration, Stage, StageReason, condition};
use tokio::time::timeout;

use crate::application::has_application;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::wait::within;

/// Time between two looks. The state comes from several kinds and from the clock, so no single watch shows it.
const PACE: Duration = Duration::from_secs(1);
const BAR: usize = 20;

pub(crate) async fn follow(
    cluster: &Cluster,
    stage: &StageName,
    vector: &str,
    limit: GoDuration,
) -> Result<(), Failure> {
    let following = async {
        let (mut shown, mut is_watched) = (String::new(), false);
        loop {
            let line = match look(cluster, stage, vector, &mut is_watched).await {
                Ok(None) => return Ok(()),
                Ok(Some(line)) => line,
                Err(Failure::Other(outage)) => format!("still trying: {outage}"),
                Err(failure) => return Err(failure),
            };
            if line != shown && !line.is_empty() {
                complain(&line);
            }
            shown = line;
            tokio::time::sleep(PACE).await;
        }
    };
    let limit = match within(cluster, Some(limit), following).await {
        Ok(result) => return result,
        Err(limit) => limit,
    };
    let last = timeout(PACE, cluster.stage(stage)).await.ok().and_then(Result::ok);
    let ready = last.as_ref().and_then(|it| condition(conditions(it), READY)).filter(|it| it.status != "True");
    let cause = ready.map(|it| format!("; {}", it.message)).unwrap_or_default();
    Err(Failure::TimedOut(format!(
        "the rollout in {stage} has not ended after {limit}, and goes on: `konfidence explain stage/{stage} -n {}` shows it{cause}",
        stage.project
    )))
}

/// Returns the line of progress, or `None` once the vector has been active and has passed its watch.
async fn look(
    cluster: &Cluster,
    name: &StageName,
    vector: &str,
    is_watched: &mut bool,
) -> Result<Option<String>, Failure> {
    let stage = cluster.stage(name).await?;
    let (is_serving, is_proven) = (is_serving(&stage, vector), is_proven(&stage, vector));
    if let Some(open) = open_return(&stage).filter(|_| is_serving) {
        if open.reason == ReturnReason::ReturnFailed.as_str() {
            return Err(Failure::Unsuccessful(format!("{name}: {}", open.message)));
        }
        return Ok(Some(open.message.clone()));
    }
    if is_serving && is_proven {
        let reports = stage_reports(conditions(&stage));
        let incomplete = reports.iter().filter(|report| report.reason == RETURN_INCOMPLETE);
        incomplete.for_each(|report| complain(format!("warning: {name}: {}", report.text)));
        return Ok(None);
    }
    *is_watched |= is_serving;
    if stage.spec.vector != vector && *is_watched {
        let cause =
            failed_watch(&stage, vector).map_or("before its watch had ended".into(), |it| format!("because {it}"));
        return Err(Failure::Unsuccessful(format!("{name} has left {vector} for {} {cause}", stage.spec.vector)));
    }
    if stage.spec.vector != vector {
        return Err(Failure::Unsuccessful(format!(
            "{name} has gone on to {} before {vector} became active",
            stage.spec.vector
        )));
    }
    if let Some(stalled) = stalled_in_place(&stage) {
        return Err(Failure::Unsuccessful(format!("{name}: {stalled}")));
    }
    let gates = cluster.project().gates(name.into()).await?;
    Ok(Some(match (gates.rollout.filter(|rollout| rollout.vector == vector), gates.holding_traffic.first()) {
        (Some(rollout), _) if rollout.failure.is_some() => {
            let answering = stage.answering().join(" or ");
            let now = match stage.active() {
                _ if answering.is_empty() => answering,
                Some(_) => format!("; {name} answers with {answering}"),
                None => format!("; {name} has no earlier vector to roll back to"),
            };
            return Err(Failure::Unsuccessful(format!("{vector} {}{now}", rollout.position())));
        }
        (_, Some(gate)) => gate.fact().to_string(),
        (rollout, None)
            if rollout.as_ref().is_none_or(|rollout| rollout.traffic == 0)
                && let Some(awaited) = awaited_after_commit(&stage) =>
        {
            awaited.into()
        }
        (rollout, None) => rollout.as_ref().map(progress).unwrap_or_default(),
    }))
}

fn conditions(stage: &Stage) -> &[Condition] {
    stage.status.as_ref().map_or(&[], |status| &status.conditions)
}

/// Returns what a release through git waits for, such as a merge or a sync.
fn awaited_after_commit(stage: &Stage) -> Option<&str> {
    let ready = condition(conditions(stage), COMMIT).and(condition(conditions(stage), READY))?;
    (ready.status != "True").then_some(&ready.message)
}

/// Returns the condition of a return that has not been verified. The record names its vector all that time (D95).
fn open_return(stage: &Stage) -> Option<&Condition> {
    condition(conditions(stage), RETURNED).filter(|returned| returned.status == "False")
}

fn is_serving(stage: &Stage, vector: &str) -> bool {
    let active = stage.active();
    active.is_some_and(|active| active.vector == vector) && (stage.spec.vector != vector || is_active(stage))
}

/// Returns why the present vector of a Stage that is updated in place goes no further, which needs no rollout.
fn stalled_in_place(stage: &Stage) -> Option<&str> {
    let stalled = condition(conditions(stage), STALLED).filter(|_| has_application(stage))?;
    // The rollout reports an abort. After a retry, this condition outlasts that for a moment.
    let is_abort = stalled.reason == StageReason::ActivationFailed.as_str();
    (stalled.status == "True" && stalled.observed_generation == stage.metadata.generation && !is_abort)
        .then_some(&stalled.message)
}

fn progress(rollout: &RolloutState) -> String {
    let filled = "#".repeat((usize::try_from(rollout.traffic).unwrap_or(0) * BAR).div_ceil(100));
    let mut parts = vec![format!("[{filled:.<BAR$}] the vector {}", rollout.position())];
    parts.extend(rollout.checks.iter().filter(|check| check.measured.is_some()).map(
        |check| match check.points.last() {
            Some((_, value)) => format!("{} is {value}", check.name),
            None => check.to_string(),
        },
    ));
    parts.extend(rollout.awaits_approval.then(|| "it waits for `konfidence continue`".into()));
    parts.join("; ")
}
