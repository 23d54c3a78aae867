//! The routes that span all domains.

use konfidence_sdk::types::Time;
use schemars::{JsonSchema, SchemaGenerator};
use serde::Serialize;

use super::shapes::List;
use super::{Handler, Route, openapi};
use crate::inbox::{self, Decision};
use crate::problem::Answer;
use crate::read::{self, Call, Hit};

pub(super) fn routes() -> Vec<Route> {
    let events = Route {
        path: "/events",
        summary: "Server-sent events: `changed` on connecting, and after changes that the user may read. With \
                  `alive=true`, also `alive` after four silent seconds",
        area: None,
        parameters: &["project", "alive"],
        response: SchemaGenerator::subschema_for::<String>,
        handler: Handler::Stream,
    };
    vec![
        Route::get("/me", "The user, and the projects that they may read", me),
        Route::get("/inbox", "What the user can decide now, oldest first", inbox).paged(),
        Route::get("/search", "Objects with a part of their name or vector", search).with(&["q", "limit", "cursor"]),
        events,
        Route::get("/openapi.json", "This document", |_| async { Ok(openapi::document()) }),
    ]
}

/// The user of the request.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Me {
    user: String,
    groups: Vec<String>,
    /// `token`, `session` or `dev`.
    via: &'static str,
    /// The value of `X-CSRF-Token`; null without a session.
    csrf: Option<String>,
    server_time: Time,
    projects: Vec<String>,
}

async fn me(call: Call) -> Answer<Me> {
    let user = &call.user;
    Ok(Me {
        user: user.name.clone(),
        groups: user.groups.clone(),
        via: user.via(),
        csrf: user.csrf().map(str::to_owned),
        server_time: Time(call.now()),
        projects: read::projects(&call).await?,
    })
}

/// Something that the user can decide.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct OpenDecision {
    kind: &'static str,
    /// Absent for a run.
    #[serde(skip_serializing_if = "String::is_empty")]
    project: String,
    name: String,
    since: Time,
    waits_for: String,
    /// `Review`, `Promote`, `Override` or `Unfreeze`.
    step: &'static str,
    /// The path of the console's dialog for that step.
    page: String,
}

async fn inbox(call: Call) -> Answer<List<OpenDecision>> {
    let decisions = inbox::decisions(&call, &read::projects(&call).await?).await?;
    List::page(&call, decisions, Decision::order, |it| {
        let ((kind, project, name), since) = (it.subject(), Time(it.since()));
        let project = project.to_owned();
        OpenDecision { kind, project, name, since, waits_for: it.waits_for(), step: it.step(), page: it.page() }
    })
}

async fn search(call: Call) -> Answer<List<Hit>> {
    List::page(&call, read::search(&call).await?, Hit::order, |hit| hit)
}
