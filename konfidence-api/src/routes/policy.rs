//! The routes of policies, gates and rollouts.

use konfidence_sdk::policy::CheckReport;
use konfidence_sdk::project::Place;
use konfidence_sdk::types::pipeline::Environment;
use konfidence_sdk::types::policy::{GateRecord, StagePolicy};
use konfidence_sdk::types::{GoDuration, Stage};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Route;
use super::shapes::{Nothing, list};
use crate::act::{Extent, Operation, StageOperation};
use crate::problem::Answer;
use crate::read::{self, Call};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/projects/{project}/policies", "The policies of a project", list::<StagePolicy>).paged(),
        Route::get("/projects/{project}/records", "Its votes, reports and overrides", list::<GateRecord>).paged(),
        Route::get(
            "/projects/{project}/stages/{landscape}/{name}/gates",
            "The gates and the rollout of a Stage",
            gates,
        ),
        Route::post::<StagePolicy, _>("Removes a policy and opens its Stages", |_, Nothing {}| Operation::Lift),
        Route::post::<StagePolicy, _>(
            "Stops promotions, once the policy is Enforced",
            |landscape, Freezing { reason, whole_landscape }| {
                StageOperation::Freeze { reason, whole_landscape }.within(landscape)
            },
        ),
        Route::post::<StagePolicy, _>("Ends that stop", |landscape, Unfreezing { whole_landscape, team }| {
            let extent = team.map_or(if whole_landscape { Extent::Landscape } else { Extent::Stage }, Extent::Team);
            StageOperation::Unfreeze(extent).within(landscape)
        }),
        Route::post::<GateRecord, _>(
            "Overrides gates",
            |landscape, Overriding { promotion, vector, gates, reason, duration }| {
                StageOperation::Override { promotion, vector, gates, reason, duration }.within(landscape)
            },
        ),
        Route::post::<GateRecord, _>("Reports a result for a gate or a check", |landscape, body: Reporting| {
            let Reporting { name, vector, passed, comment } = body;
            StageOperation::Report { name, vector, passed, comment }.within(landscape)
        }),
        Route::post::<GateRecord, _>("Reports a result for a check of an Order", |_, body: Reporting| {
            Operation::ReportOrder(body.into())
        }),
        Route::post::<GateRecord, _>(
            "Holds a rollout until it is continued",
            |landscape, Pausing { vector, reason }| StageOperation::Pause { vector, reason }.within(landscape),
        ),
        Route::post::<GateRecord, _>(
            "Approves a step of a rollout, or ends its pause",
            |landscape, Continuing { attempt, comment }| {
                StageOperation::Continue { attempt, comment }.within(landscape)
            },
        ),
        Route::post::<Stage, _>("Aborts a rollout", |landscape, Aborting { vector, reason }| {
            StageOperation::Abort { vector, reason }.within(landscape)
        }),
        Route::post::<Stage, _>("Begins an aborted rollout again", |landscape, Retrying { vector }| {
            StageOperation::Retry { vector }.within(landscape)
        }),
    ]
}

/// Returns those that need the domain `pipeline` only.
pub(super) fn of_environments() -> Vec<Route> {
    vec![
        Route::post::<Environment, _>("Stops promotions to an Environment", |_, Stopping { reason }| {
            Operation::FreezeEnvironment(Some(reason))
        }),
        Route::post::<Environment, _>("Ends the stop of an Environment", |_, Nothing {}| {
            Operation::FreezeEnvironment(None)
        }),
    ]
}

async fn gates(call: Call) -> Answer<Value> {
    call.require_list::<StagePolicy>(&call.project).await?;
    read::stage(&call).await?;
    let place = Place { landscape: &call.part, name: &call.name };
    Ok(json!(call.service.project(&call.project).gates(place).await?))
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Stopping {
    /// Why; everyone sees it.
    reason: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Freezing {
    /// Why; everyone sees it.
    reason: String,
    /// Whether it is for all Stages of the landscape.
    #[serde(default)]
    whole_landscape: bool,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Unfreezing {
    /// Whether it is the stop of the whole landscape.
    #[serde(default)]
    whole_landscape: bool,
    /// Ends the stop of this team's apps in the landscape, and no other.
    team: Option<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Overriding {
    /// Name of the promotion. Absent: the vector that waits for the Stage's traffic.
    promotion: Option<String>,
    /// The vector or the version that is meant. The override is refused if it would let another one through.
    vector: Option<String>,
    /// Names of the gates; `steps` skips the rollout.
    gates: Vec<String>,
    /// Why; everyone sees it.
    reason: String,
    /// A Go duration of at most `24h`. Absent: `1h`.
    #[schemars(with = "Option<String>")]
    duration: Option<GoDuration>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Reporting {
    /// Name of the gate or the check.
    name: String,
    /// The whole vector, or for an Order the name of the Preparation.
    vector: String,
    passed: bool,
    #[serde(default)]
    comment: String,
}

impl From<Reporting> for CheckReport {
    fn from(body: Reporting) -> Self {
        Self::new(body.name, body.vector, body.passed, body.comment)
    }
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Pausing {
    /// The vector to pause. Absent: whichever is being rolled out.
    vector: Option<String>,
    /// Why; everyone sees it.
    reason: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Continuing {
    /// `rollout.attempt` of the Stage's gates, which identifies the step.
    attempt: String,
    #[serde(default)]
    comment: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Aborting {
    /// The vector to abort. Absent: whichever is being rolled out.
    vector: Option<String>,
    /// Why; everyone sees it.
    reason: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Retrying {
    /// The aborted vector.
    vector: String,
}
