//! The versions and candidates of a project that is released through git. Pages and routes both read them here, with the same permissions.

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::versions::internal::reviews_of;
use konfidence_sdk::project::versions::{Cell, Review, Row, VersionTable};
use konfidence_sdk::store::{ObjectStore, Query};
use konfidence_sdk::types::{TargetRef, VectorPromotion, VectorPromotionConfig};
use konfidence_sdk_core::indexes::PROMOTIONS_BY_APP;
use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_git::project::internal::LandscapeStage;

use crate::problem::{Answer, Problem};
use crate::read::{self, Call};

/// Returns the Stages of the table that the user may read. There are none unless the project is released through git.
pub(crate) async fn stages(call: &Call) -> Answer<Vec<LandscapeStage>> {
    call.require_list::<VectorPromotionConfig>(&call.project).await?;
    let stages = read::git_stages(call, &call.project).await?;
    // The table would leave out a Stage that is deployed in another way.
    let has_table = stages.iter().any(|stage| stage.app().is_some())
        || read::stage_count(call, &call.project).await? == Some(stages.len());
    Ok(if has_table { stages } else { Vec::new() })
}

/// Returns those of [`stages`] that belong to the app which the route names.
pub(crate) async fn stages_of_app(call: &Call) -> Answer<Vec<LandscapeStage>> {
    call.require_list::<VectorPromotionConfig>(&call.project).await?;
    read::stages_of_app(call, &call.project, &call.name).await
}

pub(crate) async fn table(call: &Call, stages: &[LandscapeStage]) -> Answer<VersionTable> {
    let mut gates = Vec::new();
    for placed in stages {
        gates.extend(read::gates(call, &call.project, &placed.landscape, &placed.stage).await?);
    }
    let templates = read::visible(call, &call.project).await?;
    let names: BTreeSet<_> = stages.iter().map(|placed| placed.stage.name_any()).collect();
    let mut promotions = Vec::new();
    if read::count::<VectorPromotion>(call, &call.project).await? > Some(0) {
        for name in names {
            promotions.extend(promotions_to(call, &name).await?);
        }
    }
    Ok(call.cached_project().versions_among(stages, &promotions, &gates, &templates).await?)
}

/// Lists the promotions to the Stages with one name. The caller has checked the user's right.
async fn promotions_to(call: &Call, name: &str) -> Answer<Vec<Arc<VectorPromotion>>> {
    Ok(call.service.store.list(&Query::within(&call.project).by(PROMOTIONS_BY_APP, name)).await?.items)
}

/// Keeps the rows that fit `filter`, with their notes and decisions.
pub(crate) fn narrow(VersionTable { rows, notes, decisions, .. }: &mut VersionTable, filter: &str) {
    rows.retain(|row| {
        let texts = row.cells.iter().flatten().flat_map(|cell| {
            [cell.version.clone(), cell.to_string(), if cell.is_frozen { "frozen".into() } else { String::new() }]
        });
        texts.chain([row.name.clone()]).any(|text| text.to_lowercase().contains(filter))
    });
    notes.retain(|note| note.apps.is_empty() || rows.iter().any(|row| note.apps.iter().any(|app| app == row.app())));
    let waiting = promotions_in(rows, |_| true);
    decisions.retain(|review| waiting.contains(&*review.promotion));
}

/// Returns the names of the promotions that wait in some of the cells.
pub(crate) fn promotions_in(rows: &[Row], is_wanted: fn(&Cell) -> bool) -> BTreeSet<&str> {
    let cells = rows.iter().flat_map(|row| &row.cells).flatten().filter(|cell| is_wanted(cell));
    cells.flat_map(|cell| &cell.next).filter_map(|next| next.promotion.as_deref()).collect()
}

/// Returns the stages in which releases wait for approval, first to last, each with their number.
pub(crate) fn waiting_stages(table: &VersionTable) -> Vec<(&str, usize)> {
    let number = |stage: &str| table.decisions.iter().filter(|review| review.stage == stage).count();
    table.stages.iter().map(|stage| (&**stage, number(stage))).filter(|(_, number)| *number > 0).collect()
}

/// Returns what waits for the app and the stage that the route names.
///
/// `Project::candidates` over the shared cache would also report on Stages that this user may not read.
pub(crate) async fn candidates(call: &Call) -> Answer<Vec<Review>> {
    let mut stages = stages_of_app(call).await?;
    if stages.is_empty() {
        stages = self::stages(call).await?;
    }
    let own = stages.iter().filter(|stage| stage.app().is_none_or(|app| app == call.name));
    let (targets, others): (Vec<_>, Vec<_>) = own.partition(|stage| stage.landscape == call.part);
    let target =
        targets.first().ok_or_else(|| Problem::not_found(format!("the app {} in {}", call.name, call.part)))?;
    let reference = TargetRef::stage(&call.part, target.stage.name_any());
    call.require_list::<VectorPromotion>(&call.project).await?;
    let mut waiting = promotions_to(call, &reference.name).await?;
    waiting.retain(|promotion| promotion.spec.target == reference && !Phase::of_promotion(promotion).is_terminal());
    Ok(reviews_of(&call.name, waiting, target, &others, call.now()))
}
