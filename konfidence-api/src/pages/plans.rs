//! The lists of plans and runs, and the page of a plan (W75).

use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::kernel::Fact;
use konfidence_sdk::types::kratix::ResourceBinding;
use konfidence_sdk::types::upgrade::{UpgradePlan, UpgradeRun};
use konfidence_sdk::upgrade::Preview;
use maud::{Html, html};

use super::dialog::{Dialog, effects};
use super::parts::{
    ACTIVE, BLOCKED, DONE, FAILED, Look, NEXT, NOTE, Opener, PAUSED, WAITING, card, empty, heading, link, nothing,
    paged, tabs, title,
};
use super::text::{at, listed, plural, sentence};
use super::{Page, facts, run};
use crate::act::{Action, Operation};
use crate::problem::Answer;
use crate::read::{self, Call, tag};

/// Maximum number of resources that a group of a preview names.
const MAX_NAMED: usize = 24;

/// Returns the name of the plan's active run. Its status has an empty name while there is none.
fn active_run(plan: &UpgradePlan) -> Option<&str> {
    plan.status.as_ref()?.active_run_ref.as_deref().filter(|name| !name.is_empty())
}

fn state(plan: &UpgradePlan, runs: &[Arc<UpgradeRun>]) -> (Look, &'static str) {
    let status = plan.status.as_ref();
    let active = active_run(plan).map(|name| read::named(runs, name).map_or((ACTIVE, ""), run::state));
    let is_invalid =
        status.is_some_and(|it| it.conditions.iter().any(|it| it.type_ == "Valid" && it.status == "False"));
    match active {
        _ if is_invalid => (FAILED, "Invalid"),
        Some((PAUSED, _)) => (PAUSED, "Run suspended"),
        Some(state @ (BLOCKED | WAITING, _)) => state,
        Some(_) => (ACTIVE, "Running"),
        _ if plan.spec.suspend == Some(true) => (PAUSED, "Suspended"),
        _ if status.is_some_and(|status| status.next_run_at.is_some()) => (WAITING, "Scheduled"),
        _ => (NOTE, "Started by hand"),
    }
}

fn purpose(plan: &UpgradePlan) -> String {
    let path = &plan.spec.upgrade_path;
    format!("Upgrades the Promise {} from {} to {}.", plan.spec.promise_ref.name, listed(&path.from), path.to)
}

pub(super) async fn list(call: &Call) -> Answer<Page> {
    let (plans, runs) = (call.list::<UpgradePlan>().await?, read::runs(call, None).await?);
    let (shown, pager) = paged(call, &plans);
    let main = html! {
        (heading("Plans", "Each says how the resources of a Promise reach a new version, group by group."))
        section.card aria-label="Plans" {
            @if plans.is_empty() {
                (empty("plan", "There is no upgrade plan yet.", &html! {
                    p { "Apply an UpgradePlan. Its page then has a preview of what a run would do." }
                }))
            } @else { ul.items { @for plan in shown {
                @let (name, (look, word)) = (plan.name_any(), state(plan, &runs));
                li.item data-key=(name) {
                    (Look::plain("plan").shape())
                    div {
                        div.row.wrap {
                            a href=(link("", "plans", &name)) { b { (name) } }
                            span.tag { (plural(plan.spec.rollout_groups.len(), "group")) }
                        }
                        p {
                            (purpose(plan))
                            @if let Some(next) = plan.status.as_ref().and_then(|status| status.next_run_at.as_ref()) {
                                " Next run: " (at(next.0)) "."
                            }
                        }
                    }
                    (look.badge(word))
                }
            } } }
        }
        (pager)
    };
    Ok(Page::list("Plans", main))
}

pub(super) async fn runs(call: &Call) -> Answer<Page> {
    call.require_list::<UpgradeRun>("").await?;
    let runs = read::runs(call, None).await?;
    let (shown, pager) = paged(call, &runs);
    let main = html! {
        (heading("Runs", "Each is one execution of a plan. The newest is first."))
        section.card aria-label="Runs" {
            @if runs.is_empty() {
                (empty("run", "There is no run yet.", &html! {
                    p { "A plan starts its runs by a schedule, or when you start one on its page." }
                    a.button href="/upgrade/plans" { "Go to the plans" }
                }))
            } @else { (run_list(shown)) }
        }
        (pager)
    };
    Ok(Page::list("Runs", main))
}

fn run_list(runs: &[Arc<UpgradeRun>]) -> Html {
    html! { ul.items { @for run in runs {
        @let (name, (look, word), totals) = (run.name_any(), run::state(run), run::Totals::of(run));
        li.item data-key=(name) {
            (look.shape())
            div {
                div.row.wrap {
                    a href=(link("", "runs", &name)) { b { (name) } }
                    span.tag { (run.spec.upgrade_plan_ref.name) }
                    @if let Some(created) = run.creation_timestamp() { span.dim { (at(created.0)) } }
                }
                div.row.progress { (totals.meter()) span.dim.nowrap { b { (totals.upgraded) } " of " (totals.all) } }
            }
            (look.badge(word))
        }
    } } }
}

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let plan = call.object::<UpgradePlan>().await?;
    let (explanation, runs) = (call.explain(&*plan).await, read::runs(call, Some(&call.name)).await?);
    let is_suspended = plan.spec.suspend == Some(true);
    let start = Action::new(Operation::any_run(), "", &call.name).can(call).await?;
    let suspension = Action::new(Operation::SuspendPlan(!is_suspended), "", &call.name).can(call).await?;
    let wants_preview = call.parameter("tab") == "preview" || call.parameter("dialog") == "start";
    let preview = if !wants_preview {
        Err(String::new())
    } else if call.may_list::<ResourceBinding>("").await? {
        call.cached_upgrades().preview(&plan).await.map_err(|refusal| refusal.to_string())
    } else {
        Err("a preview needs the permission to list resourcebindings".to_owned())
    };
    let dialog = dialog(call, &plan, &preview).await?;

    let actions = html! {
        @if is_suspended { (Opener::new(call, "Resume", "resume", "").show(&suspension)) }
        @else { (Opener::new(call, "Suspend", "suspend", "").picture("pause").show(&suspension)) }
        (Opener::new(call, "Start a run", "start", "").picture("plus").style("primary").show(&start))
    };
    let waits = explanation.about("run").flat_map(|run| [run].into_iter().chain(run.about("wait")));
    let said: Vec<&Fact> = explanation.about("problem").chain(waits).take(6).collect();
    let said = [said, facts::about(&explanation, &["trigger", "last"])].concat();
    let (shown, pager) = paged(call, &runs);
    let main = html! {
        (title(&call.name, Some(state(&plan, &runs)), &html! { (purpose(&plan)) }, &actions))
        (facts::callout(&said, call.now()))
        (tabs(call, "Views of the plan", "tab", &[
            ("", html! { "Runs " span.dim { (runs.len()) } }),
            ("preview", html! { "Preview" }),
        ]))
        @match &preview {
            _ if call.parameter("tab") != "preview" => {
                (card("Runs", "newest first", &if runs.is_empty() {
                    nothing("The plan has no run yet. Look at the preview, and then start one.")
                } else { run_list(shown) }))
                (pager)
            },
            Ok(preview) => (show_preview(preview)),
            Err(why) => section.card aria-label="Preview" { (empty("plan", "There is no preview.", &html! { p { (sentence(why)) } })) },
        }
    };
    Ok(Page::object(call, "Plans", &explanation, main).with(dialog))
}

fn show_preview(preview: &Preview) -> Html {
    let groups = html! { ol.items { @for group in &preview.groups {
        (NOTE.item(&html! {
            div.row.wrap {
                h3 { (group.name) }
                @if let Some(limit) = group.limit { span.tag { (limit) " at once" } }
                @if group.max_failures > 0 { span.tag { (group.max_failures) " may fail" } }
                span.end.dim { (plural(group.resources.len(), "resource")) }
            }
            @if !group.gates.is_empty() { p { (sentence(&format!("gates: {}", group.gates.join("; ")))) } }
            div.row.wrap.changes {
                @for entry in group.resources.iter().take(MAX_NAMED) {
                    span.tag { (entry.resource.to_string()) code.dim { (entry.last_applied_version) } }
                }
                @if group.resources.len() > MAX_NAMED { span.dim.small { "and " (group.resources.len() - MAX_NAMED) " more" } }
            }
        }))
    } } };
    html! { div.split {
        (card("Rollout groups", "what a run would do if it began now", &groups))
        div.stack {
            @if !preview.warnings.is_empty() {
                (card("Warnings", "", &html! { ul.body.effects { @for text in &preview.warnings { (BLOCKED.item(&sentence(text))) } } }))
            }
            (card("Left out", "", &html! { ul.body.effects {
                @if preview.ignored.is_empty() { (DONE.item(&html! { "Every resource of the Promise is in a group." })) }
                @for (reason, resources) in &preview.ignored {
                    (NOTE.item(&html! {
                        b { (resources.len()) " " (reason) }
                        p { (listed(&resources.iter().map(ToString::to_string).collect::<Vec<_>>())) }
                    }))
                }
            } }))
        }
    } }
}

async fn dialog(call: &Call, plan: &UpgradePlan, preview: &Result<Preview, String>) -> Answer<Option<Dialog>> {
    let (label, operation, body) = match call.parameter("dialog") {
        "start" => ("Start a run of", Operation::any_run(), start(call, plan, preview)),
        "resume" => (
            "Resume",
            Operation::SuspendPlan(false),
            effects([(
                NEXT,
                html! { "Its schedule " b { "creates runs again" } ". Triggers that have passed are not made up for." },
            )]),
        ),
        "suspend" => (
            "Suspend",
            Operation::SuspendPlan(true),
            effects([
                (PAUSED, html! { "Its schedule " b { "creates no run" } " until the plan is resumed." }),
                (BLOCKED, html! { "A run that exists " b { "continues" } ". To halt a rollout, suspend the run." }),
            ]),
        ),
        _ => return Ok(None),
    };
    let (is_start, seen) = (matches!(operation, Operation::StartRun { .. }), operation.needs_tag().then(|| tag(plan)));
    let dialog = Dialog::new(format!("{label} {}", call.name), purpose(plan)).body(body);
    let dialog =
        dialog.sending(call, label.trim_end_matches(" of"), &Action::new(operation, "", &call.name), seen).await?;
    Ok(Some(if is_start { dialog.then("/upgrade/runs/".to_owned()) } else { dialog }))
}

fn start(call: &Call, plan: &UpgradePlan, preview: &Result<Preview, String>) -> Html {
    let mut consequences = Vec::new();
    if let Some(active) = active_run(plan) {
        consequences
            .push((WAITING, html! { "It " b { "waits for " (active) } " to end, and then takes its snapshot." }));
    }
    match preview {
        Ok(preview) => {
            consequences.extend(preview.groups.iter().map(|group| {
                (
                    NEXT,
                    html! {
                        b { (group.name) } ": " (plural(group.resources.len(), "resource")) " to " (preview.to) ". "
                        (sentence(&group.gates.join("; ")))
                    },
                )
            }));
            consequences.extend(preview.warnings.iter().map(|warning| (BLOCKED, sentence(warning))));
        }
        Err(why) => consequences.push((NOTE, sentence(why))),
    }
    html! {
        (effects(consequences))
        div data-key="name" {
            label for="name" { "Name of the run" }
            input #name name="name" required autocomplete="off"
                value={ (call.name) "-" (call.now().strftime("%Y%m%d-%H%M%S").to_string()) };
        }
        label.row.choice data-key="suspend" { input type="checkbox" name="suspend"; "Only take the snapshot, and stay suspended" }
    }
}
