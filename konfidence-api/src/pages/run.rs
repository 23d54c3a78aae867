//! The page of a run: its progress, its groups resource by resource, and its failures (W75).

use konfidence_sdk::kernel::Fact;
use konfidence_sdk::types::kratix::ResourceBinding;
use konfidence_sdk::types::upgrade::{GroupStatus, ResourceRef, RunState, UpgradeCondition, UpgradeRun};
use konfidence_sdk::{ResourceExt, Timestamp};
use konfidence_sdk_core::upgrade::{EntryOutcome, GroupProgress};
use maud::{Html, html};

use super::parts::{
    ACTIVE, BLOCKED, DONE, FAILED, Look, NOTE, Opener, PAUSED, SKIPPED, WAITING, card, here, link, meter, paged, table,
    title,
};
use super::run_parts::limits;
use super::text::{at, plural, quoted, sentence, since};
use super::{Page, facts, run_dialogs};
use crate::act::{Action, Can, Operation};
use crate::problem::Answer;
use crate::read::Call;

/// Maximum number of resources of a group that are shown as cells. A larger group is a bar.
const MAX_CELLS: usize = 200;

const DAY: i64 = 24 * 3600;

pub(super) fn state(run: &UpgradeRun) -> (Look, &'static str) {
    let waits = run.condition(UpgradeCondition::Approved).is_some_and(|approved| approved.status == "False");
    match run.state() {
        Some(RunState::Completed) => (DONE, "Completed"),
        Some(RunState::Failed) => (FAILED, "Failed"),
        Some(RunState::Cancelled) => (SKIPPED, "Cancelled"),
        _ if run.metadata.deletion_timestamp.is_some() => (SKIPPED, "Being cancelled"),
        _ if run.superseded_by().is_some() => (SKIPPED, "Superseded"),
        _ if run.spec.suspend == Some(true) => (PAUSED, "Suspended"),
        _ if waits => (BLOCKED, "Needs approval"),
        Some(RunState::InProgress) => (ACTIVE, "In progress"),
        _ => (WAITING, "Pending"),
    }
}

/// The numbers of resources of a run or a group.
#[derive(Default)]
pub(super) struct Totals {
    pub(super) all: i64,
    pub(super) upgraded: i64,
    in_flight: i64,
    failed: i64,
    skipped: i64,
}

impl Totals {
    pub(super) fn of(run: &UpgradeRun) -> Self {
        Self::sum(groups(run), &[])
    }

    /// Adds up groups. Their status does not count what is in flight, so that is known only from `progress`.
    fn sum(groups: &[GroupStatus], progress: &[GroupProgress]) -> Self {
        let sum = |count: fn(&GroupStatus) -> i64| groups.iter().map(count).fold(0, i64::saturating_add);
        let entries = progress.iter().flat_map(|group| &group.entries);
        let in_flight = entries.filter(|entry| entry.1 == Some(EntryOutcome::InFlight)).map(|_| 1).sum();
        let (all, upgraded) = (sum(|it| it.total), sum(|it| it.succeeded));
        Self { all, upgraded, in_flight, failed: sum(|it| it.failed), skipped: sum(|it| it.skipped) }
    }

    fn shares(&self) -> [(&'static str, i64); 4] {
        [("done", self.upgraded), ("active", self.in_flight), ("failed", self.failed), ("note", self.skipped)]
    }

    fn rest(&self) -> i64 {
        self.shares().iter().fold(self.all, |rest, share| rest.saturating_sub(share.1)).max(0)
    }

    fn label(&self) -> String {
        format!("{} of {} upgraded, {} failed, {} skipped", self.upgraded, self.all, self.failed, self.skipped)
    }

    pub(super) fn meter(&self) -> Html {
        meter(&self.label(), self.all, &self.shares())
    }
}

fn groups(run: &UpgradeRun) -> &[GroupStatus] {
    run.status.as_ref().map_or(&[], |status| &status.rollout_groups)
}

fn outcome(outcome: Option<EntryOutcome>) -> (Look, &'static str) {
    match outcome {
        Some(EntryOutcome::Succeeded) => (DONE, "Upgraded"),
        Some(EntryOutcome::InFlight) => (ACTIVE, "In flight"),
        Some(EntryOutcome::Failed) => (FAILED, "Failed"),
        Some(EntryOutcome::Skipped) => (SKIPPED, "Skipped"),
        Some(EntryOutcome::Unreadable) => (FAILED, "Unreadable"),
        _ => (NOTE, "Not started"),
    }
}

/// A run with all that its page shows.
struct Shown<'a> {
    call: &'a Call,
    run: &'a UpgradeRun,
    /// Empty if the run has no snapshot.
    progress: Vec<GroupProgress>,
    /// Whether the user may see the names of the resources (W43).
    names_resources: bool,
    /// For each group, whether the user can approve it, if it needs that.
    approvals: Vec<Option<Can>>,
    skip: Can,
}

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let run = call.object::<UpgradeRun>().await?;
    let explanation = call.explain(&*run).await;
    // Without the snapshot, the counts of the status are shown.
    let progress = call.upgrades().progress(&run).await.ok().flatten().unwrap_or_default();
    let can = async |operation| Action::new(operation, "", &call.name).can(call).await;
    let mut approvals = Vec::new();
    for (group, status) in progress.iter().zip(groups(&run)) {
        let is_given = run.spec.approvals.iter().any(|approval| approval.group == status.name);
        let is_due = group.needs_approval && !is_given && !status.is_closed() && !run.is_terminal();
        let operation = Operation::ApproveGroup { group: status.name.clone(), comment: None };
        approvals.push(if is_due { Some(can(operation).await?) } else { None });
    }
    let is_suspended = run.spec.suspend == Some(true);
    let (suspension, cancel) = (can(Operation::SuspendRun(!is_suspended)).await?, can(Operation::Cancel).await?);
    let (skip, names_resources) = (can(Operation::any_skip()).await?, call.may_list::<ResourceBinding>("").await?);
    let dialog = run_dialogs::dialog(call, &run, &progress).await?;
    let shown = Shown { call, run: &run, progress, names_resources, approvals, skip };

    let plan = &run.spec.upgrade_plan_ref.name;
    let lead = html! {
        "A run of the plan " a.text href=(link("", "plans", plan)) { (plan) }
        @if let Some(created) = run.creation_timestamp() { ", created at " (at(created.0)) } "."
    };
    let actions = html! { @if !run.is_terminal() {
        @if is_suspended { (Opener::new(call, "Resume", "resume", "").style("primary").show(&suspension)) }
        @else { (Opener::new(call, "Suspend", "suspend", "").picture("pause").show(&suspension)) }
        (Opener::new(call, "Cancel run", "cancel", "").show(&cancel))
    } };
    let said: Vec<&Fact> = facts::about(&explanation, &["stalled", "wait", "result", "omitted", "next", "access"]);
    let main = html! {
        (title(&call.name, Some(state(&run)), &lead, &actions))
        (shown.figures())
        div.split.aside-first {
            div.stack {
                @if !groups(&run).is_empty() {
                    (card("Rollout groups", "in order", &html! { ol.items {
                        @for (index, status) in groups(&run).iter().enumerate() { (shown.group(index, status)) }
                    } }))
                }
                (shown.resources())
                (shown.failures())
            }
            div.stack {
                (facts::waits(if run.is_terminal() { "Result" } else { "What it waits for" }, &said, call.now()))
                (shown.window())
            }
        }
    };
    Ok(Page::object(call, "Runs", &explanation, main).with(dialog))
}

impl Shown<'_> {
    fn current(&self) -> Option<usize> {
        groups(self.run).iter().position(|group| !group.is_closed()).filter(|_| !self.run.is_terminal())
    }

    fn figures(&self) -> Html {
        let totals = Totals::sum(groups(self.run), &self.progress);
        let others = [
            (ACTIVE, "In flight", totals.in_flight),
            (FAILED, "Failed", totals.failed),
            (SKIPPED, "Skipped", totals.skipped),
            (NOTE, "Not started", totals.rest()),
        ];
        html! { section.card aria-label="Progress" { div.body {
            dl.figures {
                div { dt.row { (DONE.shape()) "Upgraded" } dd { (totals.upgraded) " " span.dim { "of " (totals.all) } } }
                @for (look, name, number) in others { div { dt.row { (look.shape()) (name) } dd { (number) } } }
            }
            (totals.meter())
        } } }
    }

    fn group(&self, index: usize, status: &GroupStatus) -> Html {
        let (progress, is_current) = (self.progress.get(index), self.current() == Some(index));
        let totals = Totals::sum(std::slice::from_ref(status), progress.map(std::slice::from_ref).unwrap_or_default());
        let look = match status {
            _ if is_current => state(self.run).0,
            status if status.is_closed() => DONE,
            status if status.failed > 0 => FAILED,
            _ => NOTE,
        };
        let approval = self.run.spec.approvals.iter().find(|approval| approval.group == status.name);
        html! { li.item data-key=(status.name) aria-current=[is_current.then_some("true")] {
            (look.shape())
            div {
                div.row.wrap {
                    h3 { (status.name) }
                    @for limit in progress.map(limits).unwrap_or_default() { span.tag { (limit) } }
                    span.end.dim { b { (status.succeeded) } " of " (status.total) }
                }
                (self.cells(progress.filter(|_| is_current), &totals))
                div.row.wrap {
                    p.grow {
                        (group_state(status, is_current, progress, self.call.now()))
                        @if let Some(approval) = approval {
                            " Approved by " b { (approval.approver) }
                            @if let Some(comment) = &approval.comment { ": " (quoted(comment)) } @else { "." }
                        }
                    }
                    @if self.names_resources && progress.is_some() && status.total > 0 {
                        a.button.quiet href={ (here(self.call, &[("group", &status.name), ("page", "")])) "#resources" } {
                            "Resources" span.unseen { " of " (status.name) }
                        }
                    }
                    @if let Some(Some(can)) = self.approvals.get(index) {
                        @let (label, style) = if is_current { ("Approve", "primary") } else { ("Approve in advance", "") };
                        (Opener::new(self.call, label, "approve", &status.name).style(style).show(can))
                    }
                }
            }
        } }
    }

    /// Shows a cell for each resource. Only those of the current group stand for a certain one.
    fn cells(&self, current: Option<&GroupProgress>, totals: &Totals) -> Html {
        let count = |number: i64| usize::try_from(number).unwrap_or(0);
        if count(totals.all) > MAX_CELLS {
            return html! { div.cells { (totals.meter()) } };
        }
        let counted = totals.shares().into_iter().chain([("", totals.rest())]);
        html! { div.cells role="img" aria-label=(totals.label()) {
            @if let Some(current) = current.filter(|_| self.names_resources) {
                @for (resource, result) in &current.entries {
                    @let (look, word) = outcome(*result);
                    i class=[(look != NOTE).then_some(look.tone)] title={ (resource.to_string()) ": " (word) } {}
                }
            } @else {
                @for tone in counted.flat_map(|(tone, number)| std::iter::repeat_n(tone, count(number))).take(MAX_CELLS) {
                    i class=(tone) {}
                }
            }
        } }
    }

    /// Lists the resources of the group that the URL names.
    fn resources(&self) -> Html {
        let name = self.call.parameter("group");
        let mut all = self.progress.iter().zip(groups(self.run));
        let Some((group, status)) = all.find(|(_, status)| status.name == name && self.names_resources) else {
            return html! {};
        };
        let (shown, pager) = paged(self.call, &group.entries);
        let rows = html! { @for (resource, result) in shown {
            @let is_lost = result.is_none() && status.started_at.is_some();
            @let (look, word) = if is_lost { (NOTE, "Not recorded") } else { outcome(*result) };
            @let is_open = self.run.spec.skip.contains(resource) || !matches!(look, DONE | SKIPPED);
            tr data-key=(resource.to_string()) {
                td { b { (resource.to_string()) } }
                td { (look.line(&html! { (word) })) }
                td { @if is_open && !status.is_closed() { (self.skipping(resource)) } }
            }
        } };
        html! { div #resources .stack {
            (card("Resources", &format!("of {name}"), &table("Resources", &["Resource", "State", "Action"], &rows)))
            (pager)
        } }
    }

    fn skipping(&self, resource: &ResourceRef) -> Html {
        let (label, dialog) =
            if self.run.spec.skip.contains(resource) { ("Stop skipping", "unskip") } else { ("Skip", "skip") };
        let href = here(self.call, &[("dialog", dialog), ("of", &resource.name), ("in", &resource.namespace)]);
        html! { @if !self.run.is_terminal() { (Opener { label, href, style: "quiet", picture: None }.show(&self.skip)) } }
    }

    fn failures(&self) -> Html {
        let failures = self.run.status.as_ref().map_or(&[][..], |status| &status.failures);
        html! { @if !failures.is_empty() {
            (card("Failures", &failures.len().to_string(), &html! { ul.items { @for failure in failures {
                li.item {
                    (FAILED.shape())
                    div {
                        div.row.wrap { b { (failure.namespace) "/" (failure.name) } span.tag { (failure.reason) } }
                        p { (sentence(&failure.message)) }
                    }
                    span.dim { @if let Some(time) = &failure.last_transition_time { (at(time.0)) } }
                }
            } } }))
        } }
    }

    /// Shows when the first open group with windows may start resources, as a week of days that begin now.
    fn window(&self) -> Html {
        let open = self.progress.iter().skip(self.current().unwrap_or(usize::MAX));
        let Some(group) = open.into_iter().find(|it| !it.group.resource_upgrade_windows.is_empty()) else {
            return html! {};
        };
        let midnight = self.call.now().as_second().div_euclid(DAY) * DAY;
        let percent = |seconds: i64| format!("{}.{}%", seconds * 100 / DAY, seconds * 1000 / DAY % 10);
        card(
            "Window",
            &format!("of {}, in UTC", group.group.name),
            &html! {
                div.body { div.week aria-hidden="true" {
                    @for day in (0..7).map(|day| midnight + day * DAY) {
                        span { (Timestamp::from_second(day).unwrap_or_default().strftime("%a").to_string()) }
                        svg.meter {
                            @for (from, to) in &group.openings {
                                @let [from, to] = [from, to].map(|time| (time.as_second() - day).clamp(0, DAY));
                                @if from < to { rect class=(if day == midnight { "active" } else { "note" }) x=(percent(from)) width=(percent(to - from)) {} }
                            }
                            @if day == midnight { rect.now x=(percent(self.call.now().as_second() - day)) width="2" {} }
                        }
                    }
                    span.row { @for hour in [0, 6, 12, 18, 24] { span { (hour) } } }
                } }
                @for window in &group.group.resource_upgrade_windows {
                    footer { span {
                        (if window.kind.eq_ignore_ascii_case("deny") { "Closed" } else { "Open" }) " for " (window.duration) " from "
                        code { (window.schedule) } ", " (window.time_zone.as_deref().unwrap_or("UTC"))
                    } }
                }
            },
        )
    }
}

fn group_state(status: &GroupStatus, is_current: bool, progress: Option<&GroupProgress>, now: Timestamp) -> Html {
    let failed = usize::try_from(status.failed).unwrap_or(0);
    html! {
        @if let Some(finished) = &status.finished_at { "Closed at " (at(finished.0)) "." }
        @else if let Some(opening) = &status.next_window_at { "Its window opens at " (at(opening.0)) "." }
        @else if let Some(settled) = &status.settled_at { "Soaking for " (since(settled.0, now)) "." }
        @else if let Some(last) = status.last_progress_at.as_ref().filter(|_| is_current && status.accounted() > 0) {
            "Last progress " (since(last.0, now)) " ago."
        }
        @else if is_current { "It is the current group." }
        @else if status.accounted() == 0 { "It has not begun." }
        @if failed > 0 {
            " " b { (plural(failed, "failure")) }
            @if let Some(progress) = progress { " of " (progress.max_failures) " tolerated" } "."
        }
    }
}
