//! The routes of flows, promotions and Stages.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::types::{SourceRef, Stage, TargetRef, VectorPromotion, VectorPromotionConfig};
use konfidence_sdk_core::promotion::Phase;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Route;
use super::shapes::{Explanation, Item, List, Nothing, View, predict};
use crate::act::{Can, Operation, StageOperation};
use crate::problem::{Answer, Problem};
use crate::read::{self, Board, Call, Flow, flow_tag, tag};

const STATES: [&str; 11] = [
    "NotReady",
    "Blocked",
    "InProgress",
    "Suspended",
    "Failed",
    "Waiting",
    "Held",
    "Ready",
    "Idle",
    "InSync",
    "Differs",
];

pub(super) fn routes() -> Vec<Route> {
    type Config = VectorPromotionConfig;
    vec![
        Route::get("/projects/{project}/flows", "The flows of a project", flows).with(&["state", "limit", "cursor"]),
        Route::get("/projects/{project}/flows/{name}", "A flow with its candidates", flow),
        Route::get("/projects/{project}/flows/{name}/promotions", "Its promotions, newest first", promotions).paged(),
        Route::get("/projects/{project}/promotions/{name}", "A promotion", promotion),
        Route::get("/projects/{project}/stages", "The Stages of a project", stages).paged(),
        Route::get("/projects/{project}/stages/{landscape}/{name}", "A Stage", stage),
        Route::post::<VectorPromotion, _>("Approves a promotion", |_, Approving { comment, accept }| {
            let comment = comment.unwrap_or_default();
            match accept {
                Some(hash) => Operation::ApproveAccepting { comment, hash },
                None => Operation::Approve(comment),
            }
        }),
        Route::post::<VectorPromotion, _>("Rejects a promotion", |_, body: Rejection| Operation::Reject(body.reason)),
        Route::post::<VectorPromotion, _>("Promotes its vector again; takes the flow's etag", |_, body: Retrying| {
            Operation::Retry(body.comment.unwrap_or_default())
        }),
        Route::post::<VectorPromotion, _>("Creates the flow's next promotion", |_, body: Chosen| {
            Operation::Promote(body.vector, body.reason.unwrap_or_default())
        }),
        Route::post::<VectorPromotion, _>(
            "Takes a Stage back to its last good vector",
            |landscape, RollingBack { from, to, reason }| {
                StageOperation::RollBack { from, to, reason }.within(landscape)
            },
        ),
        Route::post::<Config, _>("Ends the hold of a flow", |_, Nothing {}| Operation::Release),
        Route::post::<Config, _>("Suspends a flow", |_, Nothing {}| Operation::SuspendFlow(true)),
        Route::post::<Config, _>("Resumes a flow", |_, Nothing {}| Operation::SuspendFlow(false)),
    ]
}

/// The body of the approval of a promotion.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Approving {
    /// A note for the record, which every reader of the object sees.
    #[schemars(length(max = 1024))]
    comment: Option<String>,
    /// The hash of the findings of the impact that the approver accepts. Absent: the approval accepts none.
    accept: Option<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Retrying {
    /// A note for the record. It has to name what an approval of this vector would have to.
    #[schemars(length(max = 1024))]
    comment: Option<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Rejection {
    /// Why; every reader of the promotion sees it.
    #[schemars(length(max = 1024))]
    reason: String,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Chosen {
    /// The vector, or a version alone of the component that the flow carries.
    vector: String,
    /// Why, for the history of the Stage.
    reason: Option<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct RollingBack {
    /// The vector that the Stage asks for now, so that a repeated request does not go back twice.
    from: String,
    /// One of the last ten vectors that have served there, or its version. Absent: the last good one.
    to: Option<String>,
    /// Why; everyone sees it.
    reason: String,
}

/// A config with the state of its promotions.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct FlowItem {
    #[serde(flatten)]
    item: Item<VectorPromotionConfig>,
    source: SourceRef,
    target: TargetRef,
    source_vector: Option<String>,
    target_vector: Option<String>,
    #[schemars(extend("enum" = STATES))]
    state: &'static str,
    /// The number of candidates that wait for approval.
    waiting: usize,
}

impl FlowItem {
    fn of(flow: &Flow) -> Self {
        let (config, summary) = (&*flow.config, &flow.summary);
        Self {
            item: Item { object: config.clone(), etag: flow_tag(&flow.snapshot) },
            source: config.spec.source.clone(),
            target: config.spec.target.clone(),
            source_vector: summary.source_vector.clone(),
            target_vector: summary.target_vector.clone(),
            state: summary.state.into(),
            waiting: summary.waiting,
        }
    }
}

#[derive(Serialize, JsonSchema)]
struct FlowView {
    #[serde(flatten)]
    flow: FlowItem,
    explain: Explanation,
    can: BTreeMap<&'static str, Can>,
    /// Highest sequence first.
    candidates: Vec<Candidate>,
}

/// A promotion that has neither started nor ended.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Candidate {
    name: String,
    sequence: i64,
    vector: String,
    state: &'static str,
    etag: String,
    /// The names of the candidates that its start would end.
    would_supersede: Vec<String>,
    can: BTreeMap<&'static str, Can>,
}

/// A Stage in a list.
#[derive(Serialize, JsonSchema)]
struct PlacedStage {
    landscape: String,
    #[serde(flatten)]
    item: Item<Stage>,
}

async fn flows(call: Call) -> Answer<List<FlowItem>> {
    let state = call.parameters.get("state").map(String::as_str);
    if state.is_some_and(|state| !STATES.contains(&state)) {
        return Err(Problem::bad_request(format!("state is one of {}", STATES.join(", "))));
    }
    call.require_list::<VectorPromotionConfig>(&call.project).await?;
    let board = Board::of(&call.service, &call.project).await?;
    let flows = board.flows.iter().filter(|flow| state.is_none_or(|state| state == <&str>::from(flow.summary.state)));
    List::page(&call, flows.collect(), |flow| flow.name.clone(), |flow| FlowItem::of(flow))
}

async fn flow(call: Call) -> Answer<FlowView> {
    let flow = Flow::named(&call).await?;
    let mut candidates = Vec::new();
    for (index, promotion) in flow.summary.candidates.iter().enumerate() {
        let name = promotion.name_any();
        candidates.push(Candidate {
            can: predict(&call, &name, vec![Operation::Approve(String::new()), Operation::Reject(String::new())])
                .await?,
            name,
            sequence: promotion.spec.sequence,
            vector: promotion.spec.vector.clone(),
            state: Phase::of_promotion(promotion).state().as_str(),
            etag: tag(&**promotion),
            would_supersede: flow.summary.would_supersede(index),
        });
    }
    let operations = vec![
        Operation::any_promotion(),
        Operation::Release,
        Operation::SuspendFlow(true),
        Operation::SuspendFlow(false),
    ];
    let (can, explain) =
        (predict(&call, &flow.name, operations).await?, Explanation(call.explain(&*flow.config).await));
    Ok(FlowView { flow: FlowItem::of(&flow), explain, can, candidates })
}

async fn promotions(call: Call) -> Answer<List<Item<VectorPromotion>>> {
    call.require_list::<VectorPromotion>(&call.project).await?;
    let flow = Flow::load(&call.service, &call.key()).await?;
    let flow =
        flow.ok_or_else(|| Problem::not_found(format!("VectorPromotionConfig {}/{}", call.project, call.name)))?;
    let order = |it: &Arc<VectorPromotion>| format!("{:020} {}", i64::MAX.abs_diff(it.spec.sequence), it.name_any());
    List::page(&call, flow.promotions().into_iter().cloned().collect(), order, Item::of)
}

async fn promotion(call: Call) -> Answer<View<VectorPromotion>> {
    let operations =
        vec![Operation::Approve(String::new()), Operation::Reject(String::new()), Operation::Retry(String::new())];
    View::of(&call, call.object().await?, operations).await
}

async fn stages(call: Call) -> Answer<List<PlacedStage>> {
    let stages = read::stages(&call, &call.project).await?;
    let stages = stages.ok_or_else(|| Problem::not_found(format!("the list of stages of project {}", call.project)))?;
    let order = |it: &read::PlacedStage| format!("{} {}", it.landscape, it.stage.name_any());
    List::page(&call, stages, order, |it| PlacedStage { landscape: it.landscape, item: Item::of(it.stage) })
}

async fn stage(call: Call) -> Answer<View<Stage>> {
    View::of(&call, read::stage(&call).await?, Vec::new()).await
}
