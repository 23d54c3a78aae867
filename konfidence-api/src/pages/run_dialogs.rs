//! The dialogs of a run (W64).

use konfidence_sdk::json;
use konfidence_sdk::types::upgrade::{ResourceRef, UpgradeRun};
use konfidence_sdk::upgrade::GroupProgress;
use maud::html;

use super::dialog::{Dialog, note};
use super::parts::{BLOCKED, NEXT, NOTE, PAUSED, SKIPPED, link};
use super::run_parts::limits;
use super::text::listed;
use crate::act::{Action, Operation};
use crate::problem::Answer;
use crate::read::{Call, tag};

pub(super) async fn dialog(call: &Call, run: &UpgradeRun, progress: &[GroupProgress]) -> Answer<Option<Dialog>> {
    let (name, of) = (&call.name, call.parameter("of"));
    let resource = ResourceRef { namespace: call.parameter("in").to_owned(), name: of.to_owned() };
    let in_flight = (NOTE, html! { "Resources that are in flight continue." });
    let (title, label, operation, remarks) = match call.parameter("dialog") {
        "approve" => {
            let Some(group) = progress.iter().find(|group| group.group.name == of) else {
                return Ok(Some(Dialog::gone(&format!("the group {of}"))));
            };
            let rules: Vec<_> = limits(group).into_iter().filter(|rule| rule != "approval").collect();
            let covers = html! {
                "The approval covers the snapshot of this run, and no later run."
                @if !rules.is_empty() { " The group's other rules still apply: " (listed(&rules)) "." }
            };
            let operation = Operation::ApproveGroup { group: of.to_owned(), comment: None };
            (format!("Approve the group {of}"), "Approve", operation, vec![(NOTE, covers)])
        }
        "suspend" => {
            let effect = (PAUSED, html! { "It " b { "starts no further resource" } " until it is resumed." });
            (format!("Suspend {name}"), "Suspend", Operation::SuspendRun(true), vec![effect, in_flight])
        }
        "resume" => (format!("Resume {name}"), "Resume", Operation::SuspendRun(false), Vec::new()),
        "cancel" => {
            let effect =
                html! { "The run " b { "is deleted" } ", and starts no further resource. That cannot be undone." };
            let rest = (NOTE, html! { "What is upgraded stays upgraded. A new run takes the rest." });
            (format!("Cancel {name}"), "Cancel the run", Operation::Cancel, vec![(BLOCKED, effect), in_flight, rest])
        }
        "skip" => {
            let effect =
                html! { "This run " b { "neither starts it nor waits for it" } ", so its group may close without it." };
            let remarks = vec![(SKIPPED, effect), (NOTE, html! { "A start that has been sent is not undone." })];
            (format!("Skip {resource}"), "Skip", Operation::Skip { resource: resource.clone(), undo: false }, remarks)
        }
        "unskip" => {
            let effect = (NEXT, html! { "This run " b { "upgrades it again" } ", with the others of its group." });
            let operation = Operation::Skip { resource: resource.clone(), undo: true };
            (format!("Stop skipping {resource}"), "Stop skipping", operation, vec![effect])
        }
        _ => return Ok(None),
    };
    let (plan, seen) = (&run.spec.upgrade_plan_ref.name, operation.needs_tag().then(|| tag(run)));
    let dialog = Dialog::new(title, format!("{name} is a run of the plan {plan}.")).noting(remarks);
    let is_approval = matches!(operation, Operation::ApproveGroup { .. });
    let dialog = if is_approval { dialog.asking(note("comment", "Comment", false)) } else { dialog };
    let fixed = match &operation {
        Operation::Skip { undo, .. } => json!({"namespace": resource.namespace, "name": resource.name, "undo": undo}),
        _ => json!({}),
    };
    let leaves = matches!(operation, Operation::Cancel);
    let dialog = dialog.sending(call, label, &Action::new(operation, "", name), seen).await?.fixed(fixed);
    Ok(Some(if leaves { dialog.then(link("", "runs", "")) } else { dialog }))
}
