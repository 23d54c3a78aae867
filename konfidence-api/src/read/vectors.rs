//! Whether a vector exists, as far as a project and its registry can tell (W131).

use konfidence_sdk::project::versions::Versions;
use konfidence_sdk::types::history::StageHistory;
use konfidence_sdk::types::{Stage, VectorPromotion, VectorTemplate};
use konfidence_sdk_core::promotion::split_vector;

use super::{Call, PlacedStage, histories, serving_vector, visible};
use crate::problem::{Answer, Problem};

/// Maximum number of histories that are read from the API server. If there are more, a vector is assumed to exist.
const MAX_READ: usize = 50;

/// Returns whether two vectors are versions of one application. Those of all apps begin alike, and differ in their components.
pub(crate) fn are_related(one: &str, other: &str) -> bool {
    let named = Versions::in_name(one).zip(Versions::in_name(other));
    split_vector(one).map(|it| it.0) == split_vector(other).map(|it| it.0)
        && named.is_none_or(|(one, other)| one.iter().any(|(name, _)| other.get(name).is_some()))
}

/// Refuses a vector that neither the project nor its registry knows. The cheapest sources are asked first.
pub(crate) async fn require_known(call: &Call, stages: &[PlacedStage], vector: &str) -> Answer<()> {
    let mut all = visible::<StageHistory>(call, &call.project).await?;
    let has = |history: &StageHistory| history.spec.releases.iter().any(|release| release.vector == vector);
    if stages.iter().any(|placed| is_named_by(&placed.stage, vector))
        || all.iter().any(|history| has(history))
        || call.list::<VectorPromotion>().await?.iter().any(|promotion| promotion.spec.vector == vector)
        || visible::<VectorTemplate>(call, &call.project)
            .await?
            .iter()
            .any(|it| it.status.as_ref().and_then(|status| status.latest_vector.as_deref()) == Some(vector))
    {
        return Ok(());
    }
    let Err(unread) = call.service.registries.vector(call, vector).wait().await else { return Ok(()) };
    all.retain(|it| histories::may_be_cut(it) && it.spec.releases.iter().any(|it| are_related(&it.vector, vector)));
    for (number, history) in all.into_iter().enumerate() {
        if number == MAX_READ || has(&*histories::complete(call, history).await?) {
            return Ok(());
        }
    }
    let registry = if Versions::in_name(vector).is_some() {
        String::new()
    } else {
        format!(", and no registry has shown it: {}", unread.detail)
    };
    Err(Problem::new(404, "not-found", format!("the project {} has no vector {vector}{registry}", call.project)))
}

fn is_named_by(stage: &Stage, vector: &str) -> bool {
    let earlier = stage.status.iter().flat_map(|status| &status.vector_history).map(String::as_str);
    earlier.chain(stage.answering()).chain([&*stage.spec.vector, serving_vector(stage)]).any(|it| it == vector)
}
