//! The Stages of a project. They live in the namespaces of its Landscapes, and belong to it only as P1 resolves them.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk::types::{Landscape, Stage};

use super::{count, visible};
use crate::auth::Resource;
use crate::call::Call;
use crate::problem::{Answer, Problem};

pub(crate) struct PlacedStage {
    pub(crate) landscape: String,
    pub(crate) stage: Arc<Stage>,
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
