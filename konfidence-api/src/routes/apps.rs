//! The routes of apps: the table of versions, the reviews of what waits, and approval by version (W138).

use konfidence_sdk::project::versions::{Review, VersionTable};
use konfidence_sdk::types::VectorPromotion;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Route;
use crate::act::Operation;
use crate::problem::{Answer, Problem};
use crate::read::Call;
use crate::versions;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/projects/{project}/versions", "Each app's version in each stage", table),
        Route::get(
            "/projects/{project}/apps/{name}/stages/{landscape}/candidates",
            "The review of each version that waits",
            candidates,
        ),
        Route::post::<VectorPromotion, _>(
            "Approves a version of an app",
            |landscape, Approving { version, comment }| Operation::ApproveVersion {
                landscape: landscape.into(),
                version,
                comment: comment.unwrap_or_default(),
            },
        ),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Approving {
    /// The `version` of the review, with its code. If the review has changed since, the answer is 412.
    version: String,
    /// A note for the record, which every reader of the promotion sees.
    #[schemars(length(max = 1024))]
    comment: Option<String>,
}

/// What waits for one app and stage.
#[derive(Serialize, JsonSchema)]
struct Candidates {
    /// Newest first. Those that have failed in their source come last.
    candidates: Vec<Review>,
}

async fn table(call: Call) -> Answer<VersionTable> {
    let stages = versions::stages(&call).await?;
    if stages.is_empty() {
        return Err(Problem::not_found(format!("a project {} that is released through git", call.project)));
    }
    versions::table(&call, &stages).await
}

async fn candidates(call: Call) -> Answer<Candidates> {
    Ok(Candidates { candidates: versions::candidates(&call).await? })
}
