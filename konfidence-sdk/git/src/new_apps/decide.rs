//! The steps that follow from a survey: the objects of the apps that join, the report on those that wait, and the next survey.

use jiff::Timestamp;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::{Moves, foreign, merge, with};
use konfidence_sdk_core::kernel::{Guard, OnFailure, Plan, Step, Write};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::apps::APP;
use konfidence_sdk_core::store::{Key, Namespace};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::{Stage, VectorPromotionConfig, VectorTemplate, condition};
use serde_json::{Value, json};

use super::{APPS_JOINED, Action, Effect, NewApps, View};
use crate::setup::apps::GIT_SETUP;

/// Maximum number of waiting apps that the condition names.
const MAX_NAMED: usize = 20;

pub(super) fn decide(view: &View, now: Timestamp) -> Plan<NewApps> {
    let mut plan = Plan::default();
    if !view.inputs.record.auto_join {
        plan.steps.extend(report(view.template.as_deref(), None, now));
        return plan;
    }
    let survey = Step::effect(Action::Survey, Effect(view.inputs.clone(), now));
    let Some(job) = &view.job else {
        plan.push(survey);
        return plan;
    };
    let waiting = match job.latest() {
        _ if job.is_running() => return plan,
        Some(Ok(found)) if found.joining.is_empty() => found.waiting.clone(),
        Some(Ok(found)) if view.has_tried => view.refusal.iter().chain(&found.waiting).cloned().collect(),
        Some(Ok(found)) => {
            plan.steps.extend(found.joining.iter().flat_map(|objects| create(view, objects)));
            plan.wake_at(after(now, view.interval));
            return plan;
        }
        Some(Err(why)) => vec![format!("new apps cannot be added to the project: {why}")],
        None => Vec::new(),
    };
    plan.steps.extend(report(view.template.as_deref(), Some(&waiting), now));
    let due = after(job.ended(now), view.interval);
    if now < due {
        plan.wake_at(due);
    } else {
        plan.push(survey);
    }
    plan
}

/// The target comes last, because it marks the stage as joined. Until then, the Stage is empty and its config promotes nothing.
fn create(
    view: &View,
    (target, stage, config): &(DeploymentTarget, Stage, VectorPromotionConfig),
) -> [Step<NewApps>; 4] {
    fn setup(namespace: Option<&Namespace>) -> Value {
        json!(namespace.and_then(|namespace| namespace.value(&GIT_SETUP)))
    }
    fn vector(stage: Option<&Stage>) -> Value {
        json!(stage.map(|stage| &stage.spec.vector))
    }
    fn flow(config: Option<&VectorPromotionConfig>) -> Value {
        json!(config.map(|config| (
            config.has(&APP),
            &config.spec.source,
            &config.spec.target,
            config.spec.require_approval
        )))
    }
    let project = Key::cluster(&view.inputs.project);
    let creation = |write| Step::write(Action::Create, write).on_failure(OnFailure::INFORM).continuing();
    [
        Step::guard(Action::Confirm, Guard::holds(&project, setup, json!(view.inputs.record))),
        creation(Write::create(stage)).adopting(Guard::holds(&Key::of(stage), vector, vector(Some(stage)))),
        creation(Write::create(config)).adopting(Guard::holds(&Key::of(config), flow, flow(Some(config)))),
        creation(Write::create(target)),
    ]
}

/// Returns the write of the condition, unless the template has that already. Without `waiting`, the condition is removed.
fn report(template: Option<&VectorTemplate>, waiting: Option<&[String]>, now: Timestamp) -> Option<Step<NewApps>> {
    let template = template?;
    let stored = template.status.as_ref().map_or(&[][..], |status| &status.conditions);
    let conditions = match waiting {
        None => stored.iter().filter(|condition| condition.type_ != APPS_JOINED).cloned().collect(),
        Some(waiting) => {
            let state = if waiting.is_empty() { ("True", "AllJoined") } else { ("False", "AppsWaiting") };
            let lines = waiting.iter().map(|sentence| foreign(sentence).replace('\n', " "));
            let message = konfidence_sdk_base::first_of(lines, MAX_NAMED, "\n");
            with(stored, merge(condition(stored, APPS_JOINED), APPS_JOINED, state, message, None, Moves::OnStatus, now))
        }
    };
    if conditions == stored {
        return None;
    }
    let write =
        Write::edit_status(template, |template| template.status.get_or_insert_default().conditions = conditions);
    Some(Step::write(Action::Report, write))
}
