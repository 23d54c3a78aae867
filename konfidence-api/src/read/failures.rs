//! What has failed and needs a person, in all projects (W74).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::versions::internal::{is_of_app, is_through_git, summary, version_in};
use konfidence_sdk::project::versions::{StageState, State};
use konfidence_sdk::types::delivery::ReturnReason;
use konfidence_sdk::types::delivery::condition_type::{ACTIVE_VECTOR_DOWN, RETURNED};
use konfidence_sdk::types::pipeline::{Conditions, Order, Preparation, Serving};
use konfidence_sdk::types::{Condition, SourceRef, VectorPromotionConfig, condition, condition_type};
use konfidence_sdk_core::promotion::FlowState;
use konfidence_sdk_git::project::internal::LandscapeStage;

use super::stages::failed_stages;
use super::{Board, Flow, PlacedStage, count, stage_title, visible};
use crate::problem::Answer;
use crate::read::{Area, Call, app_page, encode};

pub(crate) struct Failure {
    pub(crate) project: String,
    /// What the console calls its kind.
    pub(crate) noun: &'static str,
    pub(crate) name: String,
    /// The app that it is about; empty if there is none.
    pub(crate) app: String,
    /// The version that has failed; empty if the failure is not one of a version.
    pub(crate) version: String,
    pub(crate) message: String,
    /// The path of its page.
    pub(crate) page: String,
    /// The number of stages that follow its own.
    later: usize,
}

impl Failure {
    /// The noun of one that only needs a decision.
    pub(crate) const HOTFIX: &str = "Hotfix";
}

/// For each stage, those that take their versions from it.
struct Successors<K>(BTreeMap<K, Vec<K>>);

impl<K: Ord + Copy> Successors<K> {
    fn of(edges: impl IntoIterator<Item = (K, K)>) -> Self {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        edges.into_iter().for_each(|(from, to)| all.entry(from).or_default().push(to));
        Self(all)
    }

    /// Counts the stages that follow `stage`, directly or through others.
    fn later(&self, stage: K) -> usize {
        let (mut seen, mut open) = (BTreeSet::from([stage]), vec![stage]);
        while let Some(next) = open.pop() {
            open.extend(self.0.get(&next).into_iter().flatten().copied().filter(|it| seen.insert(*it)));
        }
        seen.len() - 1
    }
}

/// Returns the failed Stages, flows and Orders that the user may read, from the last stage backwards.
pub(crate) async fn failures(call: &Call, projects: &[String]) -> Answer<Vec<Failure>> {
    let mut failures = Vec::new();
    for project in projects {
        if call.service.serves(Area::Promotion) {
            failures.extend(of_promotion(call, project).await?);
        }
        if count::<Order>(call, project).await?.is_some_and(|number| number > 0) {
            failures.extend(of_orders(call, project).await?);
        }
    }
    failures.sort_by_key(|failure| (failure.later, failure.noun == Failure::HOTFIX));
    Ok(failures)
}

async fn of_promotion(call: &Call, project: &str) -> Answer<Vec<Failure>> {
    let stages = failed_stages(call, project).await?;
    let has_flows = count::<VectorPromotionConfig>(call, project).await?.is_some_and(|number| number > 0);
    let board = if has_flows { Board::of(&call.service, project).await? } else { Arc::default() };
    if stages.is_empty() && board.counts.keys().all(|(state, ..)| failure_of(*state).is_none()) {
        return Ok(Vec::new());
    }
    let ends: Vec<_> = board.flows.iter().map(|flow| (flow.ends(), flow.app().is_some())).collect();
    let successors = Successors::of(ends.iter().map(|([from, to], is_app)| (node(from, *is_app), node(to, *is_app))));
    let mut failures = Vec::new();
    for PlacedStage { landscape, stage } in &stages {
        let end = SourceRef::stage(landscape, stage.name_any());
        let later = successors.later(node(&end, is_of_app(stage)));
        failures.push(of_stage(project, &LandscapeStage::new(landscape, stage.clone()), later));
    }
    for (flow, ([_, target], is_app)) in board.flows.iter().zip(&ends) {
        let message = failure_of(flow.summary.state);
        failures.extend(message.map(|message| of_flow(flow, message, successors.later(node(target, *is_app)))));
    }
    Ok(failures)
}

/// Returns the stage to which `end` belongs. The apps of a Landscape share one, so dev is early also for an app that ends there.
fn node(end: &SourceRef, is_app: bool) -> (Option<&str>, &str) {
    (end.landscape.as_deref(), if is_app { "" } else { &end.name })
}

fn of_stage(project: &str, placed: &LandscapeStage, later: usize) -> Failure {
    let (stage, health) = (&*placed.stage, StageState::of(&placed.stage));
    let (name, is_app) = (stage.name_any(), is_of_app(stage));
    let vector = if health.state == State::NotReady { StageState::leading_vector(stage) } else { &stage.spec.vector };
    let version = if health.awaits_adoption() { String::new() } else { version_in(stage, vector) };
    let noun = if health.awaits_adoption() {
        Failure::HOTFIX
    } else if is_app {
        "App"
    } else {
        "Stage"
    };
    let own_page = format!("/p/{}/stages/{}/{}", encode(project), encode(&placed.landscape), encode(&name));
    let page = if is_app { app_page(project, &name) } else { own_page };
    let app = placed.app().unwrap_or_default().into();
    let (name, message) = if is_through_git(stage) {
        let note = summary(project, placed);
        (note.subject(), note.text)
    } else {
        let message = complaint(stage.status.as_ref().map_or(&[], |status| &status.conditions)).map(str::to_owned);
        let message = message.or_else(|| konfidence_sdk_core::policy::failed_watch(stage, &stage.spec.vector));
        (stage_title(&placed.landscape, &name), message.unwrap_or_default())
    };
    Failure { project: project.into(), noun, name, app, version, message, page, later }
}

fn of_flow(flow: &Flow, message: &str, later: usize) -> Failure {
    let (noun, name) = match flow.app() {
        Some(app) => ("App", stage_title(&flow.config.spec.target.landscape, app)),
        None => ("Flow", flow.name.clone()),
    };
    let newest = flow.promotions().first().copied().filter(|_| flow.summary.state != FlowState::NotReady);
    let version = newest.map(|promotion| flow.version(&promotion.spec.vector)).unwrap_or_default();
    let app = flow.app().unwrap_or_default().into();
    Failure {
        project: flow.project().into(),
        noun,
        name,
        app,
        version,
        message: message.into(),
        page: flow.page(),
        later,
    }
}

async fn of_orders(call: &Call, project: &str) -> Answer<Vec<Failure>> {
    let (orders, servings) = (visible::<Order>(call, project).await?, visible::<Serving>(call, project).await?);
    let rendering = orders.iter().filter_map(|it| Some((it.name_any(), complaint(it.conditions())?, None)));
    let running = servings.iter().filter_map(|it| {
        let preparation = it.status.as_ref()?.target_preparation_name.as_ref();
        Some((it.name_any(), complaint(it.conditions())?, preparation))
    });
    let failed: Vec<_> = running.chain(rendering).collect();
    if failed.is_empty() {
        return Ok(Vec::new());
    }
    let preparations = visible::<Preparation>(call, project).await?;
    let successors = Successors::of(orders.iter().flat_map(|order| {
        order.after().iter().map(|upstream| (&*upstream.order, order.metadata.name.as_deref().unwrap_or_default()))
    }));
    let failure = |(name, message, preparation): &(String, &str, Option<&String>)| {
        let preparation = preparations.iter().find(|it| it.metadata.name.as_ref() == *preparation);
        let revision = preparation.and_then(|it| it.spec.product_revision.rsplit(':').next()?.get(..7));
        Failure {
            project: project.into(),
            noun: "Order",
            name: name.clone(),
            app: String::new(),
            version: preparation.and_then(|it| it.version()).or(revision).unwrap_or_default().into(),
            message: (*message).into(),
            page: format!("/p/{}/orders/{}", encode(project), encode(name)),
            later: successors.later(name.as_str()),
        }
    };
    Ok(failed.iter().map(failure).collect())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn w148_a_stage_has_more_successors_than_those_that_follow_it() {
        let edges = [("dev", "test"), ("test", "eu"), ("test", "us"), ("dev", "us"), ("a", "b"), ("b", "a")];
        let successors = Successors::of(edges);
        assert_eq!(["dev", "test", "eu", "us", "a", "alone"].map(|stage| successors.later(stage)), [3, 2, 0, 0, 1, 0]);
    }
}
