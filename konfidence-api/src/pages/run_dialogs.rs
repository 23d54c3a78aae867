//! The dialogs of a run (W64).

use konfidence_sdk::json;
use konfidence_sdk::types::upgrade::{ResourceRef, UpgradeRun};
use konfidence_sdk::upgrade::GroupProgress;
use maud::{Markup, html};

use super::dialog::{Dialog, effects, note};
use super::parts::{BLOCKED, NEXT, NOTE, PAUSED, SKIPPED, link};
use super::run_parts::limits;
use super::text::{listed, plural};
use crate::act::{Action, Operation};
use crate::problem::Answer;
use crate::read::{Call, tag};

pub(super) async fn dialog(call: &Call, run: &UpgradeRun, progress: &[GroupProgress]) -> Answer<Option<Dialog>> {
    let (name, of) = (&call.name, call.parameter("of"));
    let resource = ResourceRef { namespace: call.parameter("in").to_owned(), name: of.to_owned() };
    let in_flight = || (NOTE, html! { "Resources that are in flight continue." });
    let (title, label, operation, body) = match call.parameter("dialog") {
        "approve" => {
            let Some(group) = progress.iter().find(|group| group.group.name == of) else {
                return Ok(Some(Dialog::gone(&format!("the group {of}"))));
            };
            let operation = Operation::ApproveGroup { group: of.to_owned(), comment: None };
            (format!("Approve the group {of}"), "Approve", operation, approval(run, group))
        }
        "suspend" => (
            format!("Suspend {name}"),
            "Suspend",
            Operation::SuspendRun(true),
            effects([
                (PAUSED, html! { "It " b { "starts no further resource" } " until it is resumed." }),
                in_flight(),
            ]),
        ),
        "resume" => (
            format!("Resume {name}"),
            "Resume",
            Operation::SuspendRun(false),
            effects([(NEXT, html! { "It " b { "starts resources again" } ", from the snapshot that it has." })]),
        ),
        "cancel" => (
            format!("Cancel {name}"),
            "Cancel the run",
            Operation::Cancel,
            effects([
                (
                    BLOCKED,
                    html! { "The run " b { "is deleted" } ", and starts no further resource. That cannot be undone." },
                ),
                in_flight(),
                (NOTE, html! { "What is upgraded stays upgraded. A new run takes the rest." }),
            ]),
        ),
        "skip" => (
            format!("Skip {resource}"),
            "Skip",
            Operation::Skip { resource: resource.clone(), undo: false },
            effects([
                (
                    SKIPPED,
                    html! { "This run " b { "neither starts it nor waits for it" } ", so its group may close without it." },
                ),
                (NOTE, html! { "A start that has been sent is not undone." }),
            ]),
        ),
        "unskip" => {
            let effect = (NEXT, html! { "This run " b { "upgrades it again" } ", with the others of its group." });
            let operation = Operation::Skip { resource: resource.clone(), undo: true };
            (format!("Stop skipping {resource}"), "Stop skipping", operation, effects([effect]))
        }
        _ => return Ok(None),
    };
    let fixed = match &operation {
        Operation::Skip { undo, .. } => json!({"namespace": resource.namespace, "name": resource.name, "undo": undo}),
        _ => json!({}),
    };
    let (plan, leaves, seen) =
        (&run.spec.upgrade_plan_ref.name, matches!(operation, Operation::Cancel), operation.needs_tag());
    let dialog = Dialog::new(title, format!("{name} is a run of the plan {plan}.")).body(body);
    let dialog =
        dialog.sending(call, label, &Action::new(operation, "", name), seen.then(|| tag(run))).await?.fixed(fixed);
    Ok(Some(if leaves { dialog.then(link("", "runs", "")) } else { dialog }))
}

fn approval(run: &UpgradeRun, group: &GroupProgress) -> Markup {
    let statuses = run.status.iter().flat_map(|status| &status.rollout_groups);
    let before = statuses.take_while(|status| status.name != group.group.name).filter(|status| !status.is_closed());
    let before: Vec<_> = before.map(|status| status.name.clone()).collect();
    let start = html! {
        "Its " b { (plural(group.entries.len(), "resource")) }
        @if before.is_empty() { " may be upgraded from now on." } @else { " may be upgraded after " (listed(&before)) "." }
    };
    let mut rules = limits(group);
    rules.retain(|rule| rule != "approval");
    let rules = (!rules.is_empty()).then(|| (NOTE, html! { "Its other rules still apply: " (listed(&rules)) "." }));
    let covers = (NOTE, html! { "The approval covers the snapshot of this run, and no later run." });
    html! { (effects([(NEXT, start)].into_iter().chain(rules).chain([covers]))) (note("comment", "Comment", false)) }
}
