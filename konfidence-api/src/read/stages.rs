//! The Stages of a project. They live in the namespaces of its Landscapes, and belong to it only as P1 resolves them.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::policy::{StageGates, StageName, failed_watch, is_marked};
use konfidence_sdk::project::versions::internal::{LandscapeStage, is_of_app, is_through_git};
use konfidence_sdk::store::{Index, Key, ObjectStore, Query};
use konfidence_sdk::types::cluster::{CONNECTED, HELD};
use konfidence_sdk::types::delivery::ReturnReason;
use konfidence_sdk::types::delivery::condition_type::{
    ACTIVE_VECTOR_DOWN, CHANGED_BY_HAND, DEPLOYMENT_FAILING, RETURNED,
};
use konfidence_sdk::types::deployer::DeployerReason::ChangedInGit;
use konfidence_sdk::types::policy::StagePolicy;
use konfidence_sdk::types::{Landscape, Stage, condition, condition_type};
use serde::Deserialize;

use super::{count, visible};
use crate::auth::Resource;
use crate::problem::{Answer, Problem};
use crate::read::Call;

pub(crate) struct PlacedStage {
    pub(crate) landscape: String,
    pub(crate) stage: Arc<Stage>,
}

/// Returns a Stage as a sentence names it. Its Landscape is left out if that has the same name.
pub(crate) fn stage_title(landscape: &str, name: &str) -> String {
    if landscape == name { name.into() } else { format!("{name} in {landscape}") }
}

/// Returns the managed namespace of each Landscape in which the user may list Stages.
async fn readable_namespaces(call: &Call, project: &str) -> Answer<BTreeMap<String, String>> {
    let mut readable = BTreeMap::new();
    if call.service.changes.number(project, &Resource::of::<Landscape>()) > 0 {
        for (landscape, namespace) in call.promotions().stage_namespaces(project).await?.by_landscape {
            if call.service.serves_namespace(&namespace) && call.may_list::<Stage>(&namespace).await? {
                readable.insert(landscape, namespace);
            }
        }
    }
    Ok(readable)
}

/// Returns the Stages that the user may read, by Landscape and name; `None` if the user may read none.
pub(crate) async fn stages(call: &Call, project: &str) -> Answer<Option<Vec<PlacedStage>>> {
    let namespaces = readable_namespaces(call, project).await?;
    if namespaces.is_empty() && !call.may_list::<Stage>(project).await? {
        return Ok(None);
    }
    let mut stages = Vec::new();
    for (landscape, namespace) in namespaces {
        let listed = visible::<Stage>(call, &namespace).await?;
        stages.extend(listed.into_iter().map(|stage| PlacedStage { landscape: landscape.clone(), stage }));
    }
    Ok(Some(stages))
}

/// Returns those of [`stages`] that have failed or were edited. Every page counts them in all projects, so they have an index.
pub(super) async fn failed_stages(call: &Call, project: &str) -> Answer<Vec<PlacedStage>> {
    fn values(stage: &Stage) -> Vec<String> {
        matches!(standing(stage).0, Standing::Failed | Standing::Edited)
            .then(|| "failed".to_owned())
            .into_iter()
            .collect()
    }
    const BY_STANDING: Index<Stage> =
        Index::new("standing", |stage| Stage::deserialize(stage).as_ref().map(values).unwrap_or_default())
            .typed(values);

    let mut failed = Vec::new();
    for (landscape, namespace) in readable_namespaces(call, project).await? {
        let listed = call.service.store.list(&Query::within(namespace).by(BY_STANDING, "failed")).await?;
        failed.extend(listed.items.into_iter().map(|stage| PlacedStage { landscape: landscape.clone(), stage }));
    }
    Ok(failed)
}

/// Returns those of [`stages`] that are released through git.
pub(crate) async fn git_stages(call: &Call, project: &str) -> Answer<Vec<LandscapeStage>> {
    fn values(stage: &Stage) -> Vec<String> {
        Vec::from_iter(is_through_git(stage).then(|| "git".to_owned()))
    }
    const BY_WAY: Index<Stage> =
        Index::new("way", |stage| Stage::deserialize(stage).as_ref().map(values).unwrap_or_default()).typed(values);

    let mut all = Vec::new();
    for (landscape, namespace) in readable_namespaces(call, project).await? {
        let listed = call.service.store.list(&Query::within(namespace).by(BY_WAY, "git")).await?;
        all.extend(listed.items.into_iter().map(|stage| LandscapeStage::new(&landscape, stage)));
    }
    Ok(all)
}

/// Returns whether the project has apps, and no Stage that its team has declared itself.
pub(crate) async fn has_only_apps(call: &Call, project: &str) -> Answer<bool> {
    let stages = stages(call, project).await?.unwrap_or_default();
    Ok(!stages.is_empty() && stages.iter().all(|placed| is_of_app(&placed.stage)))
}

pub(crate) async fn stage_count(call: &Call, project: &str) -> Answer<Option<usize>> {
    let namespaces = readable_namespaces(call, project).await?;
    if namespaces.is_empty() {
        return Ok(count::<Stage>(call, project).await?.map(|_| 0));
    }
    Ok(Some(namespaces.values().map(|it| call.service.changes.number(it, &Resource::of::<Stage>())).sum()))
}

/// Returns the Stage that the route names.
pub(crate) async fn stage(call: &Call) -> Answer<Arc<Stage>> {
    let found = match readable_namespaces(call, &call.project).await?.remove(&call.part) {
        Some(namespace) => call.service.store.get(&Key::new(namespace, &*call.name)).await?,
        None => None,
    };
    found.ok_or_else(|| Problem::not_found(format!("Stage {}/{} of project {}", call.part, call.name, call.project)))
}

/// Returns the gates and the rollout of a Stage, if it has any and the user may read policies.
pub(crate) async fn gates(call: &Call, project: &str, landscape: &str, stage: &Stage) -> Answer<Option<StageGates>> {
    if !is_marked(stage) || !call.service.serves(super::Area::Policy) || !call.may_list::<StagePolicy>(project).await? {
        return Ok(None);
    }
    let gates = Box::pin(call.service.policies().gates(&StageName::new(project, landscape, stage.name_any()))).await;
    gates.map(Some).map_err(|refusal| Problem::of(&refusal))
}

/// Like [`shown_vector`], but empty while the first vector has no users.
pub(crate) fn serving_vector(stage: &Stage) -> &str {
    let has_active = stage.status.as_ref().is_some_and(|status| status.active.is_some());
    if has_active || !stage.answering().is_empty() || standing(stage).0 == Standing::Well {
        shown_vector(stage)
    } else {
        ""
    }
}

/// How a Stage is doing, from the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Standing {
    Well,
    Empty,
    /// A person has changed its versions in git, and it has not been told to keep those.
    Edited,
    Moving,
    Failed,
}

/// Returns how a Stage is doing, and a word for it.
pub(crate) fn standing(stage: &Stage) -> (Standing, &'static str) {
    let conditions = stage.status.as_ref().map_or(&[][..], |status| &status.conditions);
    let [ready, serving] = [condition_type::READY, condition_type::SERVING].map(|type_| condition(conditions, type_));
    let active = stage.active();
    let is_stalled = condition(conditions, condition_type::STALLED).is_some_and(|stalled| stalled.status == "True");
    let is_returning = state_of_return(stage) == Some(ReturnReason::Returning);
    match (ready.map(|ready| &*ready.reason), serving.map(|serving| &*serving.reason)) {
        _ if stage.spec.vector.is_empty() && active.is_none() => (Standing::Empty, "Empty"),
        _ if condition(conditions, CONNECTED).is_some_and(|it| it.status != "True") => (Standing::Failed, "No contact"),
        _ if condition(conditions, HELD).is_some() => (Standing::Failed, "Held"),
        _ if condition(conditions, CHANGED_BY_HAND).is_some_and(|it| it.reason == ChangedInGit.as_str()) => {
            (Standing::Edited, "Hotfix in git")
        }
        _ if is_through_git(stage) && ready.is_some_and(|it| it.status == "Unknown") => (Standing::Failed, "Unknown"),
        _ if state_of_return(stage) == Some(ReturnReason::ReturnFailed) => (Standing::Failed, "Rollback failed"),
        // Only delivery reports what a Stage serves, and only where a deployer and the Gateway API exist.
        (None, _) => (Standing::Well, "Has its vector"),
        (Some("Deploying" | "VectorEmpty"), Some("GatewayAPIMissing")) if active.is_none() && !is_stalled => {
            (Standing::Well, "Has its vector")
        }
        _ if failed_watch(stage, &stage.spec.vector).is_some() && ready.is_some_and(|it| it.reason == "Active") => {
            (Standing::Failed, "Failed its checks")
        }
        _ if condition(conditions, ACTIVE_VECTOR_DOWN).is_some() => (Standing::Failed, "Not serving"),
        (Some("ActivationFailed"), _) if is_returning => (Standing::Failed, "Returning"),
        (Some("Active"), _) if is_returning => (Standing::Moving, "Verifying"),
        _ if is_served_after_failure(stage) => (Standing::Failed, "Release failed"),
        (Some(reason), _) if reason != "Active" && is_stalled => (Standing::Failed, "Not ready"),
        _ if condition(conditions, DEPLOYMENT_FAILING).is_some() => (Standing::Failed, "Deployment fails"),
        (Some("Active"), _) if active.is_none_or(|active| active.vector != stage.spec.vector) => {
            (Standing::Moving, "Deploying")
        }
        (Some("Active"), Some("RouteProgrammed" | "InPlace" | "SideBySide") | None) => (Standing::Well, "Serving"),
        (Some("Active"), Some("NoExposedResults")) => (Standing::Well, "Active"),
        (Some("Activating"), _) if is_marked(stage) => (Standing::Moving, "Rolling out"),
        (Some("Active"), Some("RouteUpdating" | "Updating")) | (Some("Activating"), _) => {
            (Standing::Moving, "Switching")
        }
        (Some("Deploying" | "MigrationRequired" | "VectorEmpty"), _) => (Standing::Moving, "Deploying"),
        (Some("Active"), _) => (Standing::Failed, "Not serving"),
        _ => (Standing::Failed, "Not ready"),
    }
}

fn state_of_return(stage: &Stage) -> Option<ReturnReason> {
    condition(&stage.status.as_ref()?.conditions, RETURNED)?.reason.parse().ok()
}

/// Returns whether the wanted vector will not become active, and the active one has all users.
pub(crate) fn is_served_after_failure(stage: &Stage) -> bool {
    let reason = |type_| Some(&*condition(&stage.status.as_ref()?.conditions, type_)?.reason);
    reason(condition_type::READY) == Some("ActivationFailed")
        && matches!(reason(condition_type::SERVING), Some("RouteProgrammed" | "InPlace" | "SideBySide"))
        && state_of_return(stage).is_none_or(|state| state == ReturnReason::Verified)
}

/// Returns the vector that a Stage serves, or the one that it asks for if nothing reports that.
///
/// Of several that may answer it is the active one, unless the return to that has failed (D96).
pub(crate) fn shown_vector(stage: &Stage) -> &str {
    let active = stage.active().map(|active| active.vector.as_str());
    let answering = stage.answering();
    let has_failed = state_of_return(stage) == Some(ReturnReason::ReturnFailed);
    let leading = active.filter(|active| answering.contains(active) && !has_failed);
    leading.or(answering.first().copied()).or(active).unwrap_or(&stage.spec.vector)
}
