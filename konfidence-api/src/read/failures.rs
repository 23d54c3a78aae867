//! What has failed and needs a person, in all projects (W74).

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::versions::StageState;
use konfidence_sdk::project::versions::internal::{is_of_app, is_through_git, summary};
use konfidence_sdk::types::delivery::ReturnReason;
use konfidence_sdk::types::delivery::condition_type::{ACTIVE_VECTOR_DOWN, RETURNED};
use konfidence_sdk::types::pipeline::{Conditions, Order, Serving};
use konfidence_sdk::types::{Condition, VectorPromotionConfig, condition, condition_type};
use konfidence_sdk_core::promotion::FlowState;
use konfidence_sdk_git::project::internal::LandscapeStage;

use super::stages::failed_stages;
use super::{Board, count, stage_title, visible};
use crate::problem::Answer;
use crate::read::{Area, Call, encode};

pub(crate) struct Failure {
    pub(crate) project: String,
    /// What the console calls its kind.
    pub(crate) noun: &'static str,
    pub(crate) name: String,
    pub(crate) message: String,
    /// The path of its page.
    pub(crate) page: String,
}

impl Failure {
    /// The noun of one that only needs a decision.
    pub(crate) const HOTFIX: &str = "Hotfix";
}

/// Returns the failed Stages, flows and Orders that the user may read, by project.
pub(crate) async fn failures(call: &Call, projects: &[String]) -> Answer<Vec<Failure>> {
    let mut failures = Vec::new();
    for project in projects {
        let mut add = |noun, name, message: &str, page: String| {
            let page = format!("/p/{}/{page}", encode(project));
            failures.push(Failure { project: project.clone(), noun, name, message: message.to_owned(), page });
        };
        let has_promotion = call.service.serves(Area::Promotion);
        let placed = if has_promotion { failed_stages(call, project).await? } else { Vec::new() };
        for failed in placed {
            let (name, landscape) = (failed.stage.name_any(), &failed.landscape);
            let message = complaint(failed.stage.status.as_ref().map_or(&[], |status| &status.conditions));
            let watch = konfidence_sdk_core::policy::failed_watch(&failed.stage, &failed.stage.spec.vector);
            let page = format!("stages/{}/{}", encode(landscape), encode(&name));
            if is_through_git(&failed.stage) {
                let note = summary(project, &LandscapeStage::new(landscape, failed.stage.clone()));
                let is_edited = StageState::of(&failed.stage).awaits_adoption();
                let (noun, page) =
                    if is_of_app(&failed.stage) { ("App", format!("apps/{}", encode(&name))) } else { ("Stage", page) };
                add(if is_edited { Failure::HOTFIX } else { noun }, note.subject(), &note.text, page);
                continue;
            }
            add("Stage", stage_title(landscape, &name), message.or(watch.as_deref()).unwrap_or_default(), page);
        }
        if has_promotion && count::<VectorPromotionConfig>(call, project).await?.is_some_and(|number| number > 0) {
            let board = Board::of(&call.service, project).await?;
            let has_failures = board.counts.keys().any(|(state, ..)| failure_of(*state).is_some());
            for flow in if has_failures { &*board.flows } else { &[] } {
                let Some(message) = failure_of(flow.summary.state) else { continue };
                let landscape = &flow.config.spec.target.landscape;
                match flow.app() {
                    Some(app) => add("App", stage_title(landscape, app), message, format!("apps/{}", encode(app))),
                    None => add("Flow", flow.name.clone(), message, format!("flows/{}", encode(&flow.name))),
                }
            }
        }
        if count::<Order>(call, project).await?.is_some_and(|number| number > 0) {
            let (orders, servings) = (visible::<Order>(call, project).await?, visible::<Serving>(call, project).await?);
            let rendering = orders.iter().map(|it| (it.name_any(), complaint(it.conditions())));
            let running = servings.iter().map(|it| (it.name_any(), complaint(it.conditions())));
            for (name, message) in running.chain(rendering).filter_map(|(name, message)| Some((name, message?))) {
                let page = format!("orders/{}", encode(&name));
                add("Order", name, message, page);
            }
        }
    }
    Ok(failures)
}

fn failure_of(state: FlowState) -> Option<&'static str> {
    match state {
        FlowState::NotReady => Some("the flow is not ready"),
        FlowState::Blocked => Some("a promotion cannot reach its target"),
        FlowState::Failed => Some("the newest promotion has failed"),
        _ => None,
    }
}

fn complaint(conditions: &[Condition]) -> Option<&str> {
    let returned = condition(conditions, RETURNED).filter(|it| it.reason == ReturnReason::ReturnFailed.as_str());
    if let Some(failure) = returned.or(condition(conditions, ACTIVE_VECTOR_DOWN)) {
        return Some(&failure.message);
    }
    let found = [condition_type::READY, condition_type::SERVING].map(|type_| condition(conditions, type_));
    found.into_iter().flatten().find(|it| it.status == "False").map(|it| &*it.message)
}
