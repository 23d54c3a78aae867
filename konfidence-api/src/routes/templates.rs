//! The routes of templates, and the difference of two vectors.

use std::collections::BTreeMap;

use konfidence_sdk::types::{VectorPromotion, VectorTemplate};
use konfidence_sdk_core::registry::vector::Difference;
use schemars::JsonSchema;
use serde::Serialize;

use super::Route;
use super::shapes::{Nothing, View, list};
use crate::act::Operation;
use crate::problem::{Answer, Problem};
use crate::read::{Area, Call};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/projects/{project}/templates", "The templates of a project", list::<VectorTemplate>).paged(),
        Route::get("/projects/{project}/templates/{name}", "A template", template),
        Route::get("/projects/{project}/diff", "The difference of two vectors", difference).with(&["from", "to"]),
    ]
}

pub(super) fn actions() -> Vec<Route> {
    vec![
        Route::post::<VectorTemplate, _>("Has the components of a template read now", |_, Nothing {}| {
            Operation::Refresh
        }),
        Route::post::<VectorTemplate, _>("Suspends its assembly", |_, Nothing {}| Operation::SuspendTemplate(true)),
        Route::post::<VectorTemplate, _>("Resumes its assembly", |_, Nothing {}| Operation::SuspendTemplate(false)),
    ]
}

/// What `konfidence vector diff -o json` prints.
#[derive(Serialize, JsonSchema)]
struct VectorDifference {
    from: String,
    to: String,
    #[serde(flatten)]
    #[schemars(with = "DifferenceSchema")]
    difference: Difference,
}

#[derive(JsonSchema)]
#[allow(dead_code, reason = "it describes the JSON of the SDK's type")]
struct DifferenceSchema {
    /// Each with `name`, `version` and `digest`.
    added: Vec<BTreeMap<String, String>>,
    removed: Vec<BTreeMap<String, String>>,
    /// Each with `name`, `from` and `to` (`version` and `digest`), and `rebuilt`.
    changed: Vec<BTreeMap<String, serde_json::Value>>,
    /// The paths that are `added`, `removed` and `changed`.
    config: BTreeMap<String, Vec<String>>,
}

async fn template(call: Call) -> Answer<View<VectorTemplate>> {
    let operations = vec![Operation::Refresh, Operation::SuspendTemplate(true), Operation::SuspendTemplate(false)];
    View::of(&call, call.object().await?, if call.service.serves(Area::Assembly) { operations } else { Vec::new() })
        .await
}

async fn difference(call: Call) -> Answer<VectorDifference> {
    call.require_list::<VectorPromotion>(&call.project).await?;
    let [from, to] = ["from", "to"].map(|name| call.parameter(name).to_owned());
    if from.is_empty() || to.is_empty() {
        return Err(Problem::bad_request("from and to each need a vector"));
    }
    Ok(VectorDifference { difference: call.service.registries.await_difference(&call, &from, &to).await?, from, to })
}
