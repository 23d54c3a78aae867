//! The route of histories.

use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::types::history::StageHistory;

use super::Route;
use super::shapes::{Item, List};
use crate::problem::Answer;
use crate::read::{Call, histories};

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/projects/{project}/histories", "The history of each stage", list).paged()]
}

async fn list(call: Call) -> Answer<List<Item<StageHistory>>> {
    let mut page = List::page(&call, call.list::<StageHistory>().await?, |it| it.name_any(), Item::of)?;
    for cached in std::mem::take(&mut page.items) {
        page.items.push(Item::of(histories::complete(&call, Arc::new(cached.object)).await?));
    }
    Ok(page)
}
