//! The pages that span all projects: "Needs you" and the search (W74, W77).

use std::collections::btree_map::{BTreeMap, Entry};

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::pushes::Wording;
use konfidence_sdk::project::versions::StageState;
use konfidence_sdk_git::project::internal::LandscapeStage;
use konfidence_sdk_pipeline::OpenPromotion;
use maud::{Html, html};

use super::icons::icon;
use super::links::end_name;
use super::parts::{BLOCKED, FAILED, Look, card, empty, heading, paged};
use super::teams::Teams;
use super::text::{Marks, capital, ends, plural, sentence, since};
use super::{Page, apps, differences, origins, reviews};
use crate::act::Extent;
use crate::inbox::{self, Decision};
use crate::problem::Answer;
use crate::read::{self, Call, Failure, Hit};

/// Maximum number of failures that are listed.
const MAX_FAILURES: usize = 50;
/// Maximum number of decisions whose changes are read from registries.
const MAX_COMPARED: usize = 20;

pub(super) async fn inbox(call: &Call) -> Answer<Page> {
    let projects = read::projects(call).await?;
    let mut decisions = inbox::newest(call, &projects).await?;
    let mut failures = read::failures(call, &projects).await?;
    let mut teams = Teams::default();
    for project in &projects {
        teams.add(project, read::stages_of_teams(call, project).await?.iter().map(|stage| &**stage));
    }
    if let Some((team, apps)) = teams.chosen(call) {
        decisions.retain(|decision| decision.concerns(team, apps));
        failures.retain(|failure| apps.contains(&(failure.project.clone(), failure.app.clone())));
    }
    decisions.sort_by_cached_key(|decision| (!decision.is_rollback(), decision.order()));
    let (shown, pager) = paged(call, &decisions);
    let listed = &failures[..failures.len().min(MAX_FAILURES)];
    let mut wordings = BTreeMap::new();
    let mut git_stages = BTreeMap::new();
    for project in listed.iter().map(|it| &*it.project).chain(shown.iter().map(|it| it.subject().1)) {
        if let Entry::Vacant(entry) = wordings.entry(project) {
            git_stages.insert(project, read::git_stages(call, project).await?);
            entry.insert(if project.is_empty() { None } else { origins::wording_of(call, project).await? });
        }
    }
    let wording = |project: &str| wordings.get(project)?.as_ref();
    let mut rows = Vec::new();
    for decision in shown {
        let project = decision.subject().1;
        if let Some(row) = through_git(call, decision, &git_stages[project]) {
            rows.push(row);
            continue;
        }
        let changes = match decision {
            Decision::Promotion(flow, promotion) if rows.len() < MAX_COMPARED => {
                differences::of_candidate(call, flow, &promotion.spec.vector).await?
            }
            _ => html! {},
        };
        rows.push(item(call, decision, wording(project), &changes));
    }
    let (rollbacks, rows) = rows.split_at(shown.partition_point(Decision::is_rollback));
    let main = html! {
        (heading("Needs you", "What has failed and what you can decide now, in all projects."))
        (teams.choice(call))
        @if !rollbacks.is_empty() {
            (card("Rollbacks that wait", &rollbacks.len().to_string(), &html! { ol.items { @for row in rollbacks { (row) } } }))
        }
        @if !failures.is_empty() {
            (card(if failures.iter().any(|it| it.noun == Failure::HOTFIX) { "Failed, or changed by hand" } else { "Failed" }, &failures.len().to_string(), &html! {
                ol.items { @for failure in listed { (failed(failure, wording(&failure.project))) } }
            }))
        }
        section.card aria-label="Decisions" hidden[rows.is_empty() && !rollbacks.is_empty()] {
            @if !shown.is_empty() {
                ol.items { @for row in rows { (row) } }
                @for (project, _) in git_stages.iter().filter(|(_, stages)| !stages.is_empty()) { (together(call, project, shown)) }
            } @else if let Some(project) = projects.first() {
                (empty("done", if failures.is_empty() { "Nothing waits for you." } else { "No decision waits for you." }, &html! {
                    p { "Approvals that you may give appear here as soon as they are needed." }
                    a.button href=(read::home(call, project)) { "Open " (project) }
                }))
            } @else {
                (empty("folder", "There is no project that you may read.", &html! {
                    p {
                        "A project is a namespace with flows, templates or Products. Ask an administrator for a role in \
                         one, or try " code { "konfidence demo --serve" } " to see one at work."
                    }
                }))
            }
        }
        (pager)
    };
    Ok(Page::list("Needs you", main))
}

fn failed(failure: &Failure, wording: Option<&Wording>) -> Html {
    html! { li.item data-key=(failure.page) {
        (if failure.noun == Failure::HOTFIX { BLOCKED.shape() } else { FAILED.shape() })
        div {
            div.row.wrap { b { (failure.name) } @if !failure.version.is_empty() { code { (ends(&failure.version)) } } span.tag { (failure.noun) } span.tag { (failure.project) } }
            p { (origins::message(wording, &failure.message)) }
        }
        a.button href=(failure.page) { "Open" span.unseen { " " (failure.name) } }
    } }
}

/// Returns the source of a promotion if its vector has failed there, which an approver should know before the review.
fn failed_source(decision: &Decision) -> Option<String> {
    let Decision::Promotion(flow, promotion) = decision else { return None };
    let [source, _] = flow.ends();
    let stage = flow.stage(&source).filter(|stage| stage.spec.vector == promotion.spec.vector)?;
    let of_source = StageState::of(stage);
    of_source.has_failed().then(|| format!("{}: {}", end_name(&source), of_source.summary))
}

/// Shows a candidate by its changes, if its target is among `stages`.
fn through_git(call: &Call, decision: &Decision, stages: &[LandscapeStage]) -> Option<Html> {
    let Decision::Promotion(flow, promotion) = decision else { return None };
    let review = reviews::of(call, stages, promotion)?;
    Some(html! { li.item data-key={ (flow.project()) "/" (review.promotion) } {
        (BLOCKED.shape())
        div {
            div.row.wrap { b { (review.title) } span.tag { (flow.project()) } }
            p { "Waits for approval for " b { (review.stage) } span.dim { " · " (since(decision.since(), call.now())) } }
            (super::reviews::rollback(&review))
            @for warning in &review.warnings { div.toned.blocked { "Warning: " (warning) "." } }
        }
        a.button href=(decision.page()) { "Review…" span.unseen { " " (review.app) " for " (review.stage) } }
    } })
}

/// Offers one review for each stage of `project` in which several releases wait.
fn together(call: &Call, project: &str, shown: &[Decision]) -> Html {
    let mut numbers = BTreeMap::<_, usize>::new();
    for decision in shown.iter().filter(|it| !it.is_rollback()) {
        if let Decision::Promotion(flow, promotion) = decision
            && flow.project() == project
            && flow.app().is_some()
        {
            *numbers.entry(&promotion.spec.target.landscape).or_default() += 1;
        }
    }
    let team = Some(call.parameter("team")).filter(|team| !team.is_empty());
    let team = team.map(|team| format!("&team={}", read::encode(team))).unwrap_or_default();
    html! { @for (stage, number) in numbers.into_iter().filter(|(_, number)| *number > 1) { footer {
        a.text href={ "/p/" (read::encode(project)) "/versions?dialog=approve&in=" (read::encode(stage)) (team) } {
            "Review these " (number) " of " (project) " for " (stage) " together…"
        }
    } } }
}

/// Says what an open promotion waits for, without its warning.
fn needs(open: &OpenPromotion) -> String {
    let warning = open.warning.as_ref().map(|warning| format!(" ({warning})")).unwrap_or_default();
    match open.waits_for.strip_suffix(&warning).unwrap_or(&open.waits_for) {
        _ if open.is_approved => "Waits to be promoted".into(),
        objection if open.has_objection => capital(objection),
        votes => format!("Waits for {votes}"),
    }
}

fn item(call: &Call, decision: &Decision, wording: Option<&Wording>, changes: &Html) -> Html {
    let (kind, project, name) = decision.subject();
    let what = match decision {
        Decision::Promotion(flow, promotion) => html! {
            b { (flow.name) " #" (promotion.spec.sequence) }
            (Marks::new(flow.summary.source_vector.as_deref()).with(wording).vector(&promotion.spec.vector))
            @if let Some(failure) = failed_source(decision) { (FAILED.badge(&failure)) }
        },
        Decision::Rollback(flow, promotion, _) => html! {
            b { (read::stage_title(&promotion.spec.target.landscape, &promotion.spec.target.name)) }
            span { "back to " code { (ends(&flow.version(&promotion.spec.vector))) } }
        },
        Decision::Freeze(policy, stage) => {
            let landscape = &policy.spec.target.landscape;
            let frozen = match Extent::of(&policy.spec.target) {
                Extent::Stage => read::stage_title(landscape, &stage.name_any()),
                Extent::Team(team) => format!("Team {team} in {landscape}"),
                Extent::Landscape => format!("All of {landscape}"),
            };
            html! { b { (frozen) } (apps::frozen()) }
        }
        Decision::Open(open) => html! { b { (open.order) } (super::gates::revision_of(open)) },
        Decision::Step(stage, ..) => html! { b { (read::stage_title(&stage.landscape, &stage.name)) } },
        Decision::Group(run, _) => html! { b { (run.name_any()) } },
    };
    let (waits_for, warning) = match decision {
        Decision::Open(open) => (needs(open), open.warning.as_deref()),
        _ => (format!("Waits for {}", decision.waits_for()), None),
    };
    html! { li.item data-key={ (kind) (project) "/" (name) } {
        (BLOCKED.shape())
        div {
            div.row.wrap { (what) span.tag { (if project.is_empty() { "upgrade" } else { project }) } }
            p { (waits_for) span.dim { " · " (since(decision.since(), call.now())) } }
            @if let Some(warning) = warning { div.toned.blocked { "Warning: " (warning) "." } }
            @if let Decision::Freeze(policy, _) = decision {
                @for freeze in policy.spec.gates.iter().filter_map(|gate| gate.freeze.as_ref()) { p.dim { (sentence(&freeze.reason)) } }
            }
            (changes)
        }
        a.button href=(decision.page()) { (decision.step()) "…" span.unseen { " " (name) } }
    } }
}

pub(super) async fn search(call: &Call) -> Answer<Page> {
    let (text, (mut hits, is_reading)) = (call.parameter("q").trim(), read::search_so_far(call).await?);
    hits.sort_by_cached_key(Hit::order);
    let (shown, pager) = paged(call, &hits);
    let so_far = if is_reading { " so far. Components are still being read from their registries" } else { "" };
    let lead = format!("{} for “{text}”{so_far}.", plural(hits.len(), "result"));
    let main = html! {
        (heading("Search", if text.is_empty() { "Objects of all kinds, in all your projects." } else { &lead }))
        section.card aria-label="Results" {
            @if shown.is_empty() {
                (empty("search", if text.is_empty() { "What are you looking for?" } else if is_reading { "Still searching…" } else { "Nothing was found." }, &html! {
                    p { "Type a part of a name or of a vector into the field above. A version shows where it runs." }
                }))
            } @else {
                ol.items { @for hit in shown { (found(hit)) } }
            }
        }
        (pager)
    };
    Ok(Page::list("Search", main))
}

fn found(hit: &Hit) -> Html {
    let (picture, noun) = match &*hit.kind {
        "VectorPromotionConfig" => ("flow", "Flow"),
        "VectorPromotion" => ("arrow", "Promotion"),
        "VectorTemplate" => ("template", "Template"),
        "UpgradePlan" => ("plan", "Plan"),
        "UpgradeRun" => ("run", "Run"),
        kind @ ("Stage" | "Order") => ("stage", kind),
        kind @ "Project" => ("folder", kind),
        kind @ "Serving" => ("serving", kind),
        kind => ("product", kind),
    };
    html! { li.item data-key={ (hit.kind) (hit.project) "/" (hit.name) } {
        (Look::plain(picture).shape())
        div {
            div.row.wrap { a href=(hit.page) { b { (hit.name) } } span.tag { (noun) } }
            @if let Some(vector) = &hit.vector { p { code { (vector) } } }
        }
        span.row.dim { @if !hit.project.is_empty() { (icon("folder")) (hit.project) } }
    } }
}
