//! The rollout of another vector that a push finds in its first stage, and `push --replace` (D108).

use konfidence_sdk::application::RenderedStage;
use konfidence_sdk::kernel::Classified;
use konfidence_sdk::policy::StageName;
use konfidence_types::Stage;
use kube::api::ApiResource;

use super::may;
use crate::cluster::Cluster;
use crate::failure::Failure;

/// How a user skips that rollout.
pub(super) fn remedy(cluster: &Cluster, stage: &str) -> String {
    let project = &cluster.namespace;
    format!("to skip that vector, push again with --replace, or run `konfidence abort stage/{stage} -n {project}`")
}

/// Returns a line about the rollout that `vector` has to wait for, since `continue` would release that one.
pub(super) async fn wait(cluster: &Cluster, stage: &RenderedStage, vector: &str) -> Option<String> {
    let name = stage.name();
    let (other, is_activating) = cluster.pushes().rollout_before(stage, vector).await.ok()??;
    is_activating.then(|| format!("{name} first ends its rollout of {other}; {}", remedy(cluster, name)))
}

/// Refuses if there is a rollout that the caller may not abort.
pub(super) async fn require_right_to_replace(
    cluster: &Cluster,
    stage: &RenderedStage,
    vector: &str,
) -> Result<(), Failure> {
    let Some((other, _)) = cluster.pushes().rollout_before(stage, vector).await? else { return Ok(()) };
    let name = stage.name();
    let namespace = stage.landscape_namespace();
    if may(cluster, "patch", &ApiResource::erase::<Stage>(&()), namespace, Some(name)).await? {
        return Ok(());
    }
    Err(Failure::Refused(format!(
        "--replace has to abort the rollout of {other} in {name}, which needs the right patch on stages in {namespace}: have \
         an approver run `konfidence abort stage/{name} -n {}`, or push without --replace; nothing was pushed",
        cluster.namespace
    )))
}

/// Aborts the rollout that `vector` would wait for, and returns a line about it.
pub(super) async fn replace(cluster: &Cluster, stage: &RenderedStage, vector: &str) -> Result<Option<String>, Failure> {
    let Some((other, _)) = cluster.pushes().rollout_before(stage, vector).await? else { return Ok(None) };
    let name = stage.name();
    let target = StageName::new(&cluster.namespace, name, name);
    let reason = format!("{vector} replaces it");
    let aborting = cluster.act(async |author, _, policies| {
        match policies.abort(&target, Some(&other), &author.name, &reason).await {
            Ok(done) => Ok(done.changed),
            // It has ended in the meantime.
            Err(refusal) if refusal.code() == "NoRollout" => Ok(false),
            Err(refusal) => Err(refusal.into()),
        }
    });
    let (is_aborted, _) = Box::pin(aborting).await.map_err(|failure| {
        failure.within(|why| format!("{vector} is published, and waits for the rollout of {other} in {name}: {why}"))
    })?;
    Ok(is_aborted.then(|| format!("aborted the rollout of {other} in {name}")))
}
