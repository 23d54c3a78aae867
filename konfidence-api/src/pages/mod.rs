//! The console: pages that are rendered on the server, and can be read without the script (W96, W97).
//!
//! A page is a function of the URL and the caches. Its filter, its tab and its open dialog are parameters of the URL
//! (W62), so the script needs to do one thing only: fetch the URL again, and change what differs.

mod app;
mod app_actions;
mod apps;
mod dialog;
mod differences;
mod facts;
mod findings;
mod flow;
mod flow_dialogs;
mod flow_parts;
mod flows;
mod frame;
mod gates;
mod graph;
mod home;
mod icons;
mod layout;
mod links;
mod order_dialogs;
mod orders;
mod origins;
mod parts;
mod plans;
mod policies;
mod products;
mod projects;
mod reviews;
mod rollout;
mod run;
mod run_dialogs;
mod run_parts;
mod servings;
mod stage_dialogs;
mod stages;
mod states;
mod teams;
mod templates;
mod text;
mod timeline;
mod vectors;
mod versions;

use http::header::SET_COOKIE;
use http::request::Parts;
use http::{HeaderValue, Uri};
use konfidence_sdk::kernel::Fact;
use konfidence_sdk::{BoxFuture, Timestamp};
use maud::{Html, html};

use self::dialog::Dialog;
use self::parts::{FAILED, empty};
use crate::http::{Response, header, respond_compressed};
use crate::problem::{Answer, Problem};
use crate::read::{Area, Call, Service, encode, variables};

type Render = for<'a> fn(&'a Call) -> BoxFuture<'a, Answer<Page>>;

macro_rules! page {
    ($path:literal, $area:expr, $render:path) => {
        ($path, $area, |call| Box::pin($render(call)))
    };
}

const PROMOTION: Option<Area> = Some(Area::Promotion);
const TEMPLATES: Option<Area> = Some(Area::Templates);
const PIPELINE: Option<Area> = Some(Area::Pipeline);
const UPGRADE: Option<Area> = Some(Area::Upgrade);

const PAGES: &[(&str, Option<Area>, Render)] = &[
    page!("/", None, home::inbox),
    page!("/search", None, home::search),
    page!("/projects", None, projects::page),
    page!("/p/{project}", PROMOTION, flows::page),
    page!("/p/{project}/versions", PROMOTION, versions::page),
    page!("/p/{project}/apps/{name}", PROMOTION, app::page),
    page!("/p/{project}/vector", PROMOTION, vectors::page),
    page!("/p/{project}/flows/{name}", PROMOTION, flow::page),
    page!("/p/{project}/stages", PROMOTION, stages::list),
    page!("/p/{project}/stages/{landscape}/{name}", PROMOTION, stages::page),
    page!("/p/{project}/templates", TEMPLATES, templates::list),
    page!("/p/{project}/templates/{name}", TEMPLATES, templates::page),
    page!("/p/{project}/products", PIPELINE, products::list),
    page!("/p/{project}/products/{name}", PIPELINE, products::page),
    page!("/p/{project}/orders/{name}", PIPELINE, orders::order),
    page!("/p/{project}/preparations/{name}", PIPELINE, orders::preparation),
    page!("/p/{project}/servings", PIPELINE, servings::list),
    page!("/p/{project}/servings/{name}", PIPELINE, servings::page),
    page!("/upgrade/plans", UPGRADE, plans::list),
    page!("/upgrade/plans/{name}", UPGRADE, plans::page),
    page!("/upgrade/runs", UPGRADE, plans::runs),
    page!("/upgrade/runs/{name}", UPGRADE, run::page),
];

/// The cookie with the project that was opened last, for the navigation of pages that have none.
const PROJECT: &str = "konfidence-project";

/// The content of a page, without its frame.
struct Page {
    /// The entry of the navigation that it belongs to.
    section: &'static str,
    /// The name of its object; empty for a list.
    name: String,
    main: Html,
    dialog: Option<Dialog>,
    /// When it changes even if no object does.
    until: Option<Timestamp>,
}

impl Page {
    fn list(section: &'static str, main: Html) -> Self {
        Self { section, name: String::new(), main, dialog: None, until: None }
    }

    fn object(call: &Call, section: &'static str, explanation: &Fact, main: Html) -> Self {
        Self { name: call.name.clone(), until: facts::earliest(explanation, call.now()), ..Self::list(section, main) }
    }

    fn with(self, dialog: Option<Dialog>) -> Self {
        Self { dialog, ..self }
    }
}

/// Returns whether `target`, a path with its query, is a page of the console (W58).
pub(crate) fn exists(target: &str) -> bool {
    let is_plain = target.starts_with('/') && target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    // Dot segments would let the browser arrive at another path than the one that is checked here.
    let is_page = |path: &str| {
        PAGES.iter().filter_map(|page| variables(page.0, path)).any(|it| it.iter().all(|it| !it.1.starts_with('.')))
    };
    is_plain && target.len() <= 2048 && target.parse::<Uri>().is_ok_and(|uri| is_page(uri.path()))
}

pub(crate) async fn answer(call: &Call, head: &Parts) -> Response {
    let found = PAGES.iter().find(|page| variables(page.0, &call.path).is_some());
    let (call, page) = match found.and_then(|page| Some((call.matching(page.0, &call.path)?, page))) {
        None => (call.clone(), Err(Problem::not_found("this page"))),
        Some((call, (_, area, render))) => {
            let page = match call.require(*area) {
                Ok(()) => render(&call).await,
                Err(problem) => Err(problem),
            };
            // Asked only now, so that a user without rights cannot tell a project that exists from one that does not.
            let page = if page.is_ok() { crate::read::require_project(&call).await.and(page) } else { page };
            (call, page)
        }
    };
    let status = page.as_ref().map_or_else(|problem| problem.status, |_| 200);
    let page = page.unwrap_or_else(|problem| failure(&call, &problem));
    let mut response = send(head, status, frame::inside(&call, head, page).await);
    if status == 200 && !call.project.is_empty() && header(&head.headers, "sec-fetch-dest") == Some("document") {
        let cookie = format!("{PROJECT}={}; Path=/; SameSite=Lax; HttpOnly", encode(&call.project));
        response.headers_mut().extend(HeaderValue::from_str(&cookie).map(|value| (SET_COOKIE, value)));
    }
    response
}

/// Answers a browser that is not signed in, or whose request was refused before its user was known (W68).
pub(crate) fn outside(service: &Service, head: &Parts, problem: &Problem) -> Response {
    send(head, problem.status, frame::outside(service, head, problem))
}

fn failure(call: &Call, problem: &Problem) -> Page {
    let advice = match problem.status {
        404 => "Check the address, or ask an administrator for a role in the project.",
        _ => "This page tries again by itself.",
    };
    let main = html! {
        div.title { h1 { (problem.title) } }
        section.card { (empty(FAILED.icon, &text::capital(&problem.detail), &html! {
            p { (advice) }
            a.button href="/" { "Go to Needs you" }
        })) }
    };
    let retry = call.service.clock.clock_time(konfidence_sdk::SignedDuration::from_secs(5));
    Page {
        until: call.now().checked_add(retry).ok().filter(|_| problem.status != 404),
        ..Page::list(problem.title, main)
    }
}

fn send(head: &Parts, status: u16, document: Html) -> Response {
    respond_compressed(head, status, "text/html; charset=utf-8", text::visible(document.into_string()).into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn w58_only_pages_are_returned_to() {
        for page in ["/", "/p/bakery/flows/dev-to-test?dialog=approve&of=dev-to-test-2", "/upgrade/runs"] {
            assert!(exists(page), "{page}");
        }
        for other in
            ["", "//evil.example/", "https://evil.example/", "/\\evil.example", "/p/..", "/p/%2e%2e", "/auth/login"]
        {
            assert!(!exists(other), "{other}");
        }
    }

    /// W56
    #[test]
    fn no_template_writes_unescaped_text() {
        let forbidden = [concat!("Pre", "Escaped"), concat!("render", "_to"), concat!("impl ", "Render")];
        for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/pages")).unwrap() {
            let path = file.unwrap().path();
            let source = std::fs::read_to_string(&path).unwrap();
            assert_eq!(forbidden.iter().find(|word| source.contains(**word)), None, "{}", path.display());
        }
    }
}
