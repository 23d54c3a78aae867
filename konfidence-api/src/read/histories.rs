//! The histories of Stages and Orders. The cache has only their recent releases, to save memory (W136).

use std::sync::Arc;

use konfidence_sdk::history::Unit;
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk::types::history::StageHistory;

use crate::auth::Resource;
use crate::problem::Answer;
use crate::read::Call;

/// Number of releases of each history in the cache.
pub(crate) const RECENT: usize = 20;

/// Returns the cached history of a Stage, or without a landscape of an Order, if the user may read it.
pub(crate) async fn recent(call: &Call, landscape: Option<&str>, name: &str) -> Answer<Option<Arc<StageHistory>>> {
    if call.service.changes.number(&call.project, &Resource::of::<StageHistory>()) == 0
        || !call.may_list::<StageHistory>(&call.project).await?
    {
        return Ok(None);
    }
    let unit = landscape
        .map_or_else(|| Unit::order(&call.project, name), |landscape| Unit::stage(&call.project, landscape, name));
    Ok(call.service.store.get(&unit.key()).await?)
}

/// Like [`recent`], with all releases.
pub(crate) async fn whole(call: &Call, landscape: Option<&str>, name: &str) -> Answer<Option<Arc<StageHistory>>> {
    let Some(cached) = recent(call, landscape, name).await? else { return Ok(None) };
    complete(call, cached).await.map(Some)
}

pub(crate) fn may_be_cut(cached: &StageHistory) -> bool {
    cached.spec.releases.len() == RECENT
}

/// Reads a cached history from the API server if it may have further releases.
pub(crate) async fn complete(call: &Call, cached: Arc<StageHistory>) -> Answer<Arc<StageHistory>> {
    if !may_be_cut(&cached) {
        return Ok(cached);
    }
    Ok(call.service.store.get_live(&Key::of(&*cached)).await?.unwrap_or(cached))
}
