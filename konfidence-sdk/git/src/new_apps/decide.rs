//! The steps that follow from a survey: the objects of the apps that join, the report, and the next survey.

use jiff::Timestamp;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::{Moves, foreign, merge, with};
use konfidence_sdk_core::kernel::{Guard, OnFailure, Plan, Step, Write};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::apps::APP;
use konfidence_sdk_core::store::{Key, Namespace};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::FILE_APPLIED;
use konfidence_types::{Stage, VectorPromotionConfig, VectorTemplate, condition};
use serde_json::{Value, json};

use super::file::Verdict;
use super::{APPS_JOINED, Action, Effect, NewApps, View};
use crate::setup::TEMPLATE;
use crate::setup::apps::{APPLIED_FILE, GIT_SETUP};

/// Maximum number of waiting apps that the condition names.
const MAX_NAMED: usize = 20;

pub(super) fn decide(view: &View, now: Timestamp) -> Plan<NewApps> {
    let (mut plan, template) = (Plan::default(), view.template.as_deref());
    if !view.inputs.reads_git() {
        plan.steps.extend(report(template, Some(&Verdict::NoFile), None, now));
        return plan;
    }
    let survey = Step::effect(Action::Survey, Effect(view.inputs.clone(), now));
    let Some(job) = &view.job else {
        plan.push(survey);
        return plan;
    };
    let failed = |why: &String| vec![format!("new apps cannot be added to the project: {why}")];
    let (file, waiting) = match job.latest() {
        _ if job.is_running() => return plan,
        Some(Ok(look)) => {
            let waiting = match &look.apps {
                Some(Ok(found)) if found.joining.is_empty() => found.waiting.clone(),
                Some(Ok(found)) if view.has_tried => view.refusal.iter().chain(&found.waiting).cloned().collect(),
                Some(Ok(found)) => {
                    plan.steps.extend(found.joining.iter().flat_map(|objects| create(view, objects)));
                    plan.wake_at(after(now, view.interval));
                    return plan;
                }
                Some(Err(why)) => failed(why),
                None => Vec::new(),
            };
            (look.file.as_ref().map(|file| &file.verdict), waiting)
        }
        Some(Err(why)) => (None, failed(why)),
        None => (None, Vec::new()),
    };
    plan.steps.extend(report(template, file, view.inputs.adds_apps.then_some(&*waiting), now));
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
) -> [Step<NewApps>; 5] {
    fn setup(namespace: Option<&Namespace>) -> Value {
        json!(namespace.and_then(|namespace| namespace.value(&GIT_SETUP)))
    }
    fn applied(template: Option<&VectorTemplate>) -> Value {
        json!(template.and_then(|template| template.value(&APPLIED_FILE)))
    }
    // A Stage without its team's label would lack that team's gates.
    fn start(stage: Option<&Stage>) -> Value {
        json!(stage.map(|stage| (&stage.spec.vector, stage.team())))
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
    let template = Key::new(&view.inputs.project, TEMPLATE);
    let creation = |write| Step::write(Action::Create, write).on_failure(OnFailure::INFORM).continuing();
    [
        Step::guard(Action::Confirm, Guard::holds(&project, setup, json!(view.inputs.record))),
        Step::guard(Action::Confirm, Guard::holds(&template, applied, applied(view.template.as_deref()))),
        creation(Write::create(stage)).adopting(Guard::holds(&Key::of(stage), start, start(Some(stage)))),
        creation(Write::create(config)).adopting(Guard::holds(&Key::of(config), flow, flow(Some(config)))),
        creation(Write::create(target)),
    ]
}

/// Returns the write of both conditions, unless the template has them already.
///
/// Without `file`, its condition stays as it is. Without `waiting`, that of the apps is removed.
fn report(
    template: Option<&VectorTemplate>,
    file: Option<&Verdict>,
    waiting: Option<&[String]>,
    now: Timestamp,
) -> Option<Step<NewApps>> {
    let template = template?;
    let stored = template.status.as_ref().map_or(&[][..], |status| &status.conditions);
    let mut conditions = stored.to_vec();
    let mut set = |type_: &str, state: Option<((&str, &str), String)>| match state {
        None => conditions.retain(|condition| condition.type_ != type_),
        Some((state, message)) => {
            let next = merge(condition(stored, type_), type_, state, message, None, Moves::OnStatus, now);
            conditions = with(&conditions, next);
        }
    };
    match file {
        None => {}
        Some(Verdict::NoFile) => set(FILE_APPLIED, None),
        Some(Verdict::Applied) => set(FILE_APPLIED, Some((("True", "Applied"), String::new()))),
        Some(Verdict::Differs(why)) => set(FILE_APPLIED, Some((("False", "FileDiffers"), foreign(why)))),
    }
    let joined = waiting.map(|waiting| {
        let state = if waiting.is_empty() { ("True", "AllJoined") } else { ("False", "AppsWaiting") };
        let lines = waiting.iter().map(|sentence| foreign(sentence).replace('\n', " "));
        (state, konfidence_sdk_base::first_of(lines, MAX_NAMED, "\n"))
    });
    set(APPS_JOINED, joined);
    if conditions == stored {
        return None;
    }
    let write =
        Write::edit_status(template, |template| template.status.get_or_insert_default().conditions = conditions);
    Some(Step::write(Action::Report, write))
}
