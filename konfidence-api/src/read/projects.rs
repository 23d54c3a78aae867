//! The projects that a user sees.

use futures::{StreamExt, TryStreamExt, stream};
use konfidence_sdk::store::{Key, Namespace, ObjectStore};
use konfidence_sdk::types::pipeline::Product;
use konfidence_sdk::types::{VectorPromotionConfig, VectorTemplate};

use super::{Area, Call, encode};
use crate::auth::Resource;
use crate::problem::Answer;

/// Maximum number of projects whose rights are reviewed at once.
const REVIEWS: usize = 16;

/// Returns the projects in which the user may read flows, templates or Products, in order.
pub(crate) async fn projects(call: &Call) -> Answer<Vec<String>> {
    let kinds = [Resource::of::<VectorPromotionConfig>(), Resource::of::<VectorTemplate>(), Resource::of::<Product>()];
    let readable = stream::iter(call.service.changes.namespaces_with(&kinds)).map(|project| {
        let (call, kinds) = (call.clone(), kinds.clone());
        async move {
            for kind in &kinds {
                if call.service.changes.number(&project, kind) > 0 && call.may(&kind.right("list"), &project).await? {
                    return Ok(Some(project));
                }
            }
            Answer::Ok(None)
        }
    });
    Ok(readable.buffered(REVIEWS).try_collect::<Vec<_>>().await?.into_iter().flatten().collect())
}

/// Returns the page at which a project begins: its versions, unless it has only Products or templates.
pub(crate) fn home(call: &Call, project: &str) -> String {
    let has = |resource| call.service.changes.number(project, &resource) > 0;
    let folder = match call.service.serves(Area::Promotion) {
        true if has(Resource::of::<VectorPromotionConfig>()) => "/versions",
        _ if has(Resource::of::<Product>()) => "/products",
        true => "",
        false => "/templates",
    };
    format!("/p/{}{folder}", encode(project))
}

pub(crate) fn app_page(project: &str, app: &str) -> String {
    format!("/p/{}/apps/{}", encode(project), encode(app))
}

/// Refuses a project whose namespace does not exist. Only promotion's cache has the namespaces.
pub(crate) async fn require_project(call: &Call) -> Answer<()> {
    let is_known = !call.project.is_empty() && call.service.serves(Area::Promotion);
    if is_known && matches!(call.service.store.get(&Key::<Namespace>::cluster(&call.project)).await, Ok(None)) {
        return Err(crate::problem::Problem::not_found(format!("project {}", call.project)));
    }
    Ok(())
}
