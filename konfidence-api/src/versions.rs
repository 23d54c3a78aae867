//! The versions and candidates of a project that is released through git. Pages and routes both read them here, with the same permissions.

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::versions::internal::reviews_of;
use konfidence_sdk::project::versions::{Review, VersionTable};
use konfidence_sdk::types::{TargetRef, VectorPromotion, VectorPromotionConfig};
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

pub(crate) async fn table(call: &Call, stages: &[LandscapeStage]) -> Answer<VersionTable> {
    let mut gates = Vec::new();
    for placed in stages {
        gates.extend(read::gates(call, &call.project, &placed.landscape, &placed.stage).await?);
    }
    let templates = read::visible(call, &call.project).await?;
    let promotions = read::visible(call, &call.project).await?;
    Ok(call.cached_project().versions_among(stages, &promotions, &gates, &templates).await?)
}

/// Returns what waits for the app and the stage that the route names.
///
/// `Project::candidates` over the shared cache would also report on Stages that this user may not read.
pub(crate) async fn candidates(call: &Call) -> Answer<Vec<Review>> {
    let stages = stages(call).await?;
    let own = stages.iter().filter(|stage| stage.app().is_none_or(|app| app == call.name));
    let (targets, others): (Vec<_>, Vec<_>) = own.partition(|stage| stage.landscape == call.part);
    let target =
        targets.first().ok_or_else(|| Problem::not_found(format!("the app {} in {}", call.name, call.part)))?;
    let reference = TargetRef::stage(&call.part, target.stage.name_any());
    let mut waiting = call.list::<VectorPromotion>().await?;
    waiting.retain(|promotion| promotion.spec.target == reference && !Phase::of_promotion(promotion).is_terminal());
    Ok(reviews_of(&call.name, waiting, target, &others, call.now()))
}
