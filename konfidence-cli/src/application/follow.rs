//! `push --wait`: one vector through the stages, until it fails or needs a person (D13).

use std::collections::BTreeSet;
use std::time::Duration;

use konfidence_sdk::application::RenderedStage;
use konfidence_sdk::delivery::remote::where_to_look;
use konfidence_sdk::kernel::Remedy;
use konfidence_sdk::policy::{GateKind, StageName};
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_types::cluster::ClusterReason::{
    self, ClusterChanged, HubDiffers, NamespaceNotAllowed, Removed, UnknownCluster, VersionSkew,
};
use konfidence_types::cluster::{CONNECTED, POD_FAILING};
use konfidence_types::condition_type::{READY, STALLED};
use konfidence_types::delivery::condition_type::SIDE_BY_SIDE;
use konfidence_types::delivery::{DeliveredStage, ReleaseStep};
use konfidence_types::{Conditions, GoDuration, StageReason};

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::wait::within;

/// Time between two looks. The state comes from several kinds, so no single watch shows it.
const PACE: Duration = Duration::from_millis(250);
/// Number of looks for which a vector may be neither in a Stage nor on its way there, while the controllers catch up.
const PATIENCE: u32 = 120;
/// The reasons for which the agent of a Stage does not act until a person does.
const LASTING: [ClusterReason; 6] =
    [UnknownCluster, VersionSkew, NamespaceNotAllowed, ClusterChanged, HubDiffers, Removed];

enum State {
    Serves,
    /// It is on its way, as the text says.
    Moves(String),
    /// No promotion carries it.
    Unseen,
    /// It goes no further without a person or for a while, as the text says.
    Rests(String),
}

pub(super) async fn release(
    cluster: &Cluster,
    stages: &[RenderedStage],
    vector: &str,
    limit: GoDuration,
    report: &impl Fn(String) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let following = async {
        for (index, stage) in stages.iter().enumerate() {
            let name = stage.name();
            match through_stage(cluster, stage, vector, index == 0).await? {
                Some(why) => return report(format!("{name}: {why}")),
                None => report(format!("{name} serves {vector}"))?,
            }
        }
        Ok(())
    };
    within(cluster, Some(limit), following).await.unwrap_or_else(|limit| {
        let status = status_command(cluster);
        Err(Failure::TimedOut(format!("the release has not ended after {limit}, and goes on: {status} shows it")))
    })
}

fn status_command(cluster: &Cluster) -> String {
    format!("`konfidence status -n {}`", cluster.namespace)
}

/// Waits until a stage serves the vector, or returns why it rests. It prints each state on the way once.
async fn through_stage(
    cluster: &Cluster,
    stage: &RenderedStage,
    vector: &str,
    is_first: bool,
) -> Result<Option<String>, Failure> {
    let name = stage.name();
    let mut shown = BTreeSet::new();
    let mut last = String::new();
    let mut unseen = 0;
    loop {
        let line = match look(cluster, stage, vector).await {
            Ok(State::Serves) => return Ok(None),
            // A release that has not reached its first stage is no success, so that wait goes on.
            Ok(State::Rests(why)) if !is_first => return Ok(Some(why)),
            Ok(State::Unseen) if unseen == PATIENCE => {
                let status = status_command(cluster);
                return Err(Failure::Unsuccessful(format!(
                    "no promotion takes {vector} to {name}: {status} shows why"
                )));
            }
            Ok(State::Unseen) => {
                unseen += 1;
                String::new()
            }
            Ok(State::Moves(line) | State::Rests(line)) => line,
            Err(Failure::Other(outage)) => format!("still trying: {outage}"),
            Err(failure) => return Err(failure),
        };
        // The controllers pass through states that last a moment, and Flux repeats its attempts.
        if line == last && !line.is_empty() && shown.insert(line.clone()) {
            complain(format!("{name}: {line}"));
        }
        last = line;
        tokio::time::sleep(PACE).await;
    }
}

async fn look(cluster: &Cluster, rendered: &RenderedStage, vector: &str) -> Result<State, Failure> {
    let name = rendered.name();
    let project = &cluster.namespace;
    let stage = cluster.store.get(&Key::<DeliveredStage>::new(rendered.namespace(), name)).await?;
    let stage = stage.ok_or_else(|| Failure::Unsuccessful(format!("Stage {name} was deleted")))?;
    if stage.spec.vector != vector {
        return promotion(cluster, name, vector).await;
    }
    let Some(ready) = stage.condition(READY).filter(|it| it.observed_generation == stage.metadata.generation) else {
        return Ok(State::Moves(String::new()));
    };
    let pod = stage.condition(POD_FAILING).filter(|it| it.observed_generation == stage.metadata.generation);
    let pod = pod.filter(|_| stage.is(CONNECTED)).map(|it| format!("; {}", it.message)).unwrap_or_default();
    let place = rendered.cluster().map(|it| format!("; {}", where_to_look(it))).unwrap_or_default();
    match ready.reason.parse() {
        Ok(StageReason::Active) => Ok(State::Serves),
        Ok(StageReason::ActivationFailed) => {
            Err(Failure::Unsuccessful(format!("{name}: {} (the project is `-n {project}`){pod}{place}", ready.message)))
        }
        _ if stage.is(STALLED) => Err(Failure::Unsuccessful(format!("{name}: {}{place}", ready.message))),
        _ if ready.reason.parse().is_ok_and(|it| LASTING.contains(&it)) => {
            Err(Failure::Unsuccessful(format!("{name}: {}", ready.message)))
        }
        Ok(StageReason::Activating) => Ok(activation(cluster, name, &stage, &ready.message).await),
        _ => Ok(State::Moves(format!("{}{pod}", ready.message))),
    }
}

/// Returns the state of a vector that is being activated. `progress` is the message of the Stage's condition `Ready`.
async fn activation(cluster: &Cluster, name: &str, stage: &DeliveredStage, progress: &str) -> State {
    let project = &cluster.namespace;
    let side_by_side = stage.condition(SIDE_BY_SIDE);
    let is_settling = side_by_side.is_some_and(|step| step.reason == ReleaseStep::Settling.as_str());
    let gates = cluster.policies().gates(&StageName::new(project, name, name)).await.ok();
    match gates.and_then(|gates| gates.rollout).filter(|_| !is_settling) {
        Some(rollout) if rollout.awaits_approval => {
            State::Rests(format!("step {} waits for `konfidence continue stage/{name} -n {project}`", rollout.step))
        }
        Some(rollout) => {
            let measured = rollout.checks.iter().filter(|check| check.measured.is_some());
            State::Moves(measured.map(ToString::to_string).collect::<Vec<_>>().join("; "))
        }
        None if side_by_side.is_some() => State::Moves(progress.into()),
        None => State::Moves(String::new()),
    }
}

/// Returns the state of a vector that the Stage does not ask for.
async fn promotion(cluster: &Cluster, stage: &str, vector: &str) -> Result<State, Failure> {
    let project = &cluster.namespace;
    let overview = cluster.promotions().overview(project).await.map_err(|error| cluster.read_failure(error))?;
    let stages = overview.chains.iter().flat_map(|chain| &chain.stages);
    for flow in stages.filter(|it| it.name == stage).flat_map(|it| &it.flows) {
        if let Some(promotion) = flow.promotions.iter().find(|it| it.vector == vector) {
            let name = &promotion.name;
            if promotion.waits.iter().any(|wait| wait.reason == "Approval") {
                let commands = format!(
                    "`konfidence diff {name} -n {project}` shows what changes, and `konfidence approve {name} -n {project}` releases it"
                );
                return Ok(State::Rests(format!("it waits for approval: {commands}")));
            }
            let gates = cluster.policies().gates(&StageName::new(project, stage, stage)).await.ok();
            let closed = gates.as_ref().and_then(|gates| gates.of_promotion(name).iter().find(|gate| !gate.passes()));
            return Ok(match closed {
                // These open by themselves.
                Some(gate) if matches!(gate.kind, GateKind::BuiltIn | GateKind::ServedIn) => {
                    State::Moves(gate.fact().to_string())
                }
                Some(gate) => State::Rests(gate.fact().to_string()),
                None => State::Moves(promotion.waits.first().map(|wait| wait.text.clone()).unwrap_or_default()),
            });
        }
        if let Some((wait, remedy)) =
            flow.waits.iter().find_map(|wait| Some((&wait.text, wait.remedy.as_ref().map(Remedy::command)?)))
        {
            return Err(Failure::Unsuccessful(format!("{stage} does not take {vector}: {wait}: {remedy}")));
        }
    }
    Ok(State::Unseen)
}

/// Returns a line about the rollout of another vector that `vector` has to wait for, since `continue` would release that one.
pub(super) async fn queue(cluster: &Cluster, stage: &RenderedStage, vector: &str) -> Option<String> {
    let name = stage.name();
    let project = &cluster.namespace;
    let stored = cluster.store.get(&Key::<DeliveredStage>::new(stage.namespace(), name)).await.ok()??;
    let is_activating = stored.condition(READY)?.reason == StageReason::Activating.as_str();
    Some(&stored.spec.vector).filter(|other| is_activating && *other != vector).map(|other| {
        format!("{name} first ends its rollout of {other}; to skip that vector, run `konfidence abort stage/{name} -n {project}`")
    })
}
