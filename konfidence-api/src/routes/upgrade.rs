//! The routes of upgrade plans and runs.

use std::collections::BTreeMap;

use konfidence_sdk::types::Time;
use konfidence_sdk::types::kratix::ResourceBinding;
use konfidence_sdk::types::upgrade::{ResourceRef, UpgradePlan, UpgradeRun};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Route;
use super::shapes::{Comment, List, Nothing, View, list};
use crate::act::{Action, Can, Operation};
use crate::problem::Answer;
use crate::read::Call;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/upgrade/plans", "The upgrade plans", list::<UpgradePlan>).paged(),
        Route::get("/upgrade/plans/{name}", "A plan", plan),
        Route::get("/upgrade/plans/{name}/preview", "What a run of the plan would do now", preview),
        Route::get("/upgrade/runs", "The upgrade runs", list::<UpgradeRun>).paged(),
        Route::get("/upgrade/runs/{name}", "A run", run),
        Route::get("/upgrade/runs/{name}/resources", "The entries of a run, in their order", resources).paged(),
        Route::post::<UpgradeRun, _>("Creates a run of a plan", |_, NewRun { name, suspend }| Operation::StartRun {
            name,
            suspend,
        }),
        Route::post::<UpgradePlan, _>("Suspends the triggers of a plan", |_, Nothing {}| Operation::SuspendPlan(true)),
        Route::post::<UpgradePlan, _>("Resumes a plan", |_, Nothing {}| Operation::SuspendPlan(false)),
        Route::post::<UpgradeRun, _>("Suspends a run", |_, Nothing {}| Operation::SuspendRun(true)),
        Route::post::<UpgradeRun, _>("Resumes a run", |_, Nothing {}| Operation::SuspendRun(false)),
        Route::post::<UpgradeRun, _>("Cancels a run by deleting it", |_, Nothing {}| Operation::Cancel),
        Route::post::<UpgradeRun, _>("Skips a resource", |_, Skipped { namespace, name, undo }| Operation::Skip {
            resource: ResourceRef { namespace, name },
            undo,
        }),
        Route::post::<UpgradeRun, _>("Approves a group", |group, Comment { comment }| Operation::ApproveGroup {
            group: group.to_owned(),
            comment,
        }),
    ]
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct NewRun {
    /// The name of the run. A request that is sent twice therefore creates one.
    name: String,
    /// Whether the run only takes its snapshot, until it is resumed.
    #[serde(default)]
    suspend: bool,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Skipped {
    /// The namespace of the resource request.
    namespace: String,
    name: String,
    /// Whether to stop skipping it.
    #[serde(default)]
    undo: bool,
}

/// What `konfidence upgrade preview -o json` prints.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Preview {
    promise: String,
    to: String,
    next_run_at: Option<Time>,
    groups: Vec<GroupPreview>,
    /// The resources that are in no group, by reason.
    ignored: BTreeMap<&'static str, Vec<ResourceRef>>,
    ignored_when_scheduled: BTreeMap<&'static str, Vec<ResourceRef>>,
    warnings: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct GroupPreview {
    name: String,
    limit: Option<usize>,
    max_failures: usize,
    gates: Vec<String>,
    next_window_at: Option<Time>,
    /// Each with `namespace`, `name`, `lastAppliedVersion` and `specVersion`.
    #[schemars(with = "Vec<BTreeMap<String, String>>")]
    resources: Vec<konfidence_sdk_core::upgrade::Entry>,
}

/// A resource in the snapshot of a run.
#[derive(Serialize, JsonSchema)]
struct RunEntry {
    group: String,
    namespace: String,
    name: String,
    /// `Waiting`, `InFlight`, `Succeeded`, `Failed`, `Skipped` or `Unreadable`; null if its group has not begun, or
    /// if the run has not recorded the outcome.
    outcome: Option<&'static str>,
}

async fn plan(call: Call) -> Answer<View<UpgradePlan>> {
    View::of(
        &call,
        call.object().await?,
        vec![Operation::any_run(), Operation::SuspendPlan(true), Operation::SuspendPlan(false)],
    )
    .await
}

async fn preview(call: Call) -> Answer<Preview> {
    let plan = call.object::<UpgradePlan>().await?;
    call.require_list::<ResourceBinding>("").await?;
    let preview = call.cached_upgrades().preview(&plan).await?;
    let groups = preview.groups.into_iter().map(|group| GroupPreview {
        name: group.name,
        limit: group.limit,
        max_failures: group.max_failures,
        gates: group.gates,
        next_window_at: group.next_window_at.map(Time),
        resources: group.resources,
    });
    Ok(Preview {
        promise: preview.promise,
        to: preview.to,
        next_run_at: preview.next_run_at.map(Time),
        groups: groups.collect(),
        ignored: preview.ignored,
        ignored_when_scheduled: preview.ignored_when_scheduled,
        warnings: preview.warnings,
    })
}

async fn run(call: Call) -> Answer<View<UpgradeRun>> {
    let operations =
        vec![Operation::SuspendRun(true), Operation::SuspendRun(false), Operation::Cancel, Operation::any_skip()];
    let mut view = View::of(&call, call.object().await?, operations).await?;
    let approve = match call.cached_upgrades().group_awaiting_approval(&call.key()).await {
        Ok(group) => Action::new(Operation::ApproveGroup { group, comment: None }, "", &call.name).can(&call).await?,
        Err(refusal) => Can::not(refusal.to_string()),
    };
    view.can.insert("approve", approve);
    Ok(view)
}

async fn resources(call: Call) -> Answer<List<RunEntry>> {
    let run = call.object::<UpgradeRun>().await?;
    call.require_list::<ResourceBinding>("").await?;
    let groups = call.upgrades().progress(&run).await?.unwrap_or_default();
    let entries = groups.iter().flat_map(|group| group.entries.iter().map(|entry| (&group.group.name, entry)));
    // A snapshot never changes, so positions are stable.
    List::page(
        &call,
        entries.enumerate().collect(),
        |(index, _)| format!("{index:010}"),
        |(_, (group, entry))| {
            let (ResourceRef { namespace, name }, outcome) = entry.clone();
            RunEntry { group: group.clone(), namespace, name, outcome: outcome.map(Into::into) }
        },
    )
}
