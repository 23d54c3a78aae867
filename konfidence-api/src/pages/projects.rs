//! The overview of all projects, worst first (W133).

use std::cmp::Reverse;

use konfidence_sdk::types::VectorPromotionConfig;
use konfidence_sdk::types::pipeline::Order;
use maud::html;

use super::Page;
use super::parts::{BLOCKED, FAILED, NOTE, heading, nothing, paged, table};
use super::text::ends;
use crate::auth::Resource;
use crate::inbox;
use crate::problem::Answer;
use crate::read::{self, Call};

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let (filter, mut projects) = (call.parameter("filter").trim().to_lowercase(), read::projects(call).await?);
    projects.retain(|project| project.contains(&filter));
    let (failures, decisions) = (read::failures(call, &projects).await?, inbox::newest(call, &projects).await?);
    let mut rows: Vec<_> = projects.iter().map(|project| (0, 0, project)).collect();
    let row_of = |project: &str| projects.binary_search_by(|it| it.as_str().cmp(project)).ok();
    failures.iter().filter_map(|it| row_of(&it.project)).for_each(|row| rows[row].0 += 1);
    decisions.iter().filter_map(|it| row_of(it.subject().1)).for_each(|row| rows[row].1 += 1);
    rows.sort_by_key(|(failed, waiting, _)| Reverse((*failed, *waiting)));
    let (shown, pager) = paged(call, &rows);
    let main = html! {
        (heading("Projects", "All that you may read, the worst first."))
        form.row.filter action="/projects" data-instant { input name="filter" aria-label="Filter by name" placeholder="Filter by name" value=(call.parameter("filter")); }
        section.card aria-label="Projects" {
            @if shown.is_empty() { (nothing("No project that you may read has such a name.")) } @else {
                (table("Projects", &["Project", "State", "Flows", "Orders"], &html! { @for (failed, waiting, project) in shown { tr data-key=(project) {
                    td { a href=(read::home(call, project)) { b { (ends(project)) } } }
                    td { span.row {
                        @if *failed > 0 { (FAILED.badge(&format!("{failed} failed"))) }
                        @if *waiting > 0 { (BLOCKED.badge(&format!("{waiting} for you"))) }
                        @if failed + waiting == 0 { (NOTE.badge("Nothing for you")) }
                    } }
                    @for kind in [Resource::of::<VectorPromotionConfig>(), Resource::of::<Order>()] { td { (call.service.changes.number(project, &kind)) } }
                } } }))
            }
        }
        (pager)
    };
    Ok(Page::list("Projects", main))
}
