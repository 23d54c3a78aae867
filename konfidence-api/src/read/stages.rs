//! The Stages of a project. They live in the namespaces of its Landscapes, and belong to it only as P1 resolves them.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::Place;
use konfidence_sdk::project::versions::internal::{is_of_app, is_through_git};
use konfidence_sdk::project::versions::{StageState, State};
use konfidence_sdk::store::{Index, Key, ObjectStore, Query};
use konfidence_sdk::types::policy::StagePolicy;
use konfidence_sdk::types::{Landscape, Stage};
use konfidence_sdk_core::policy::{StageGates, is_marked};
use konfidence_sdk_git::project::internal::LandscapeStage;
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
        for (landscape, namespace) in call.service.project(project).stage_namespaces().await?.by_landscape {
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
        Vec::from_iter(StageState::of(stage).needs_attention.then(|| "failed".to_owned()))
    }
    const BY_STATE: Index<Stage> =
        Index::new("state", |stage| Stage::deserialize(stage).as_ref().map(values).unwrap_or_default()).typed(values);

    let mut failed = Vec::new();
    for (landscape, namespace) in readable_namespaces(call, project).await? {
        let listed = call.service.store.list(&Query::within(namespace).by(BY_STATE, "failed")).await?;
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

/// Returns the Stages of one app that the user may read.
pub(crate) async fn stages_of_app(call: &Call, project: &str, app: &str) -> Answer<Vec<LandscapeStage>> {
    let mut all = Vec::new();
    for (landscape, namespace) in readable_namespaces(call, project).await? {
        let found = call.service.store.get(&Key::<Stage>::new(namespace, app)).await?;
        all.extend(found.filter(|stage| is_of_app(stage)).map(|stage| LandscapeStage::new(&landscape, stage)));
    }
    Ok(all)
}

/// Returns those of [`stages`] that belong to a team.
pub(crate) async fn stages_of_teams(call: &Call, project: &str) -> Answer<Vec<Arc<Stage>>> {
    fn values(stage: &Stage) -> Vec<String> {
        Vec::from_iter(stage.team().map(|_| "team".to_owned()))
    }
    const BY_OWNER: Index<Stage> =
        Index::new("owner", |stage| Stage::deserialize(stage).as_ref().map(values).unwrap_or_default()).typed(values);

    let mut all = Vec::new();
    for namespace in readable_namespaces(call, project).await?.into_values() {
        all.extend(call.service.store.list(&Query::within(namespace).by(BY_OWNER, "team")).await?.items);
    }
    Ok(all)
}

/// Returns whether the project has apps, and no Stage that its team has declared itself.
pub(crate) async fn has_only_apps(call: &Call, project: &str) -> Answer<bool> {
    fn values(stage: &Stage) -> Vec<String> {
        Vec::from_iter((!is_of_app(stage)).then(|| "declared".to_owned()))
    }
    const BY_ORIGIN: Index<Stage> =
        Index::new("origin", |stage| Stage::deserialize(stage).as_ref().map(values).unwrap_or_default()).typed(values);

    for namespace in readable_namespaces(call, project).await?.into_values() {
        if !call.service.store.list(&Query::within(namespace).by(BY_ORIGIN, "declared")).await?.items.is_empty() {
            return Ok(false);
        }
    }
    Ok(stage_count(call, project).await? > Some(0))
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
    Ok(Some(call.service.project(project).gates(Place { landscape, name: &stage.name_any() }).await?))
}

/// Like [`StageState::leading_vector`], but empty while the first vector has no users.
pub(crate) fn serving_vector(stage: &Stage) -> &str {
    let has_active = stage.status.as_ref().is_some_and(|status| status.active.is_some());
    if has_active || !stage.answering().is_empty() || StageState::of(stage).state == State::Running {
        StageState::leading_vector(stage)
    } else {
        ""
    }
}
