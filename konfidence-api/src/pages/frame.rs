//! What is around every page: the document, the navigation, the top bar and the menus (W80).

use http::request::Parts;
use konfidence_sdk::types::pipeline::{Product, Serving};
use konfidence_sdk::types::upgrade::{UpgradePlan, UpgradeRun};
use konfidence_sdk::types::{VectorPromotionConfig, VectorTemplate};
use maud::{DOCTYPE, Html, html};

use super::icons::{icon, sprite};
use super::parts::{avatar, link};
use super::text::capital;
use super::{PROJECT, Page};
use crate::http::{SCRIPTS, STYLE, cookie};
use crate::inbox;
use crate::problem::{Answer, Problem};
use crate::read::{self, Area, Call, Service, count, encode};

const THEME: &str = "konfidence-theme";
/// Maximum number of projects in their menu.
const MAX_PROJECTS: usize = 15;

/// An entry of the navigation: its name, its icon, its page, and the number of objects if the user may read them.
type Entry = (&'static str, &'static str, String, Option<usize>);

#[derive(Default)]
struct Navigation {
    projects: Vec<String>,
    project: Option<String>,
    decisions: usize,
    groups: Vec<(&'static str, Vec<Entry>)>,
}

impl Navigation {
    async fn load(call: &Call, remembered: Option<String>) -> Answer<Self> {
        let projects = read::projects(call).await?;
        let named = Some(call.project.clone()).filter(|it| !it.is_empty() && call.service.serves_namespace(it));
        let project = named.or(remembered.filter(|it| projects.contains(it))).or(projects.first().cloned());
        let mut groups = Vec::new();
        if let Some(project) = project.as_deref() {
            let (mut promotion, mut pipelines) = (Vec::new(), Vec::new());
            let entry =
                |name: &'static str, picture, number| (name, picture, link(project, &name.to_lowercase(), ""), number);
            if call.service.serves(Area::Promotion) {
                let flows = count::<VectorPromotionConfig>(call, project).await?;
                promotion.push(entry("Versions", "product", flows));
                promotion.push(("Flows", "flow", format!("/p/{}", encode(project)), flows));
                promotion.push(entry("Stages", "stage", read::stage_count(call, project).await?));
            }
            if call.service.serves(Area::Templates) {
                promotion.push(entry("Templates", "template", count::<VectorTemplate>(call, project).await?));
            }
            // A team with `apps` has never declared flows, Stages or templates.
            if call.service.serves(Area::Promotion) && read::has_only_apps(call, project).await? {
                promotion.retain(|(name, ..)| *name == "Versions");
            }
            if call.service.serves(Area::Pipeline) {
                pipelines.push(entry("Products", "product", count::<Product>(call, project).await?));
                pipelines.push(entry("Servings", "serving", count::<Serving>(call, project).await?));
            }
            groups.extend([("Promotion", promotion), ("Pipelines", pipelines)]);
            // A project without any object keeps all, whose pages say how to begin.
            if groups.iter().any(|(_, entries)| is_used(call, entries)) {
                groups.retain(|(_, entries)| is_used(call, entries));
            }
        }
        if call.service.serves(Area::Upgrade) {
            let plans = ("Plans", "plan", link("", "plans", ""), count::<UpgradePlan>(call, "").await?);
            let runs = ("Runs", "run", link("", "runs", ""), count::<UpgradeRun>(call, "").await?);
            groups.extend(
                Some(("Upgrades", vec![plans, runs]))
                    .filter(|(_, entries)| project.is_none() || is_used(call, entries)),
            );
        }
        groups.retain_mut(|(_, entries)| {
            entries.retain(|entry| entry.3.is_some());
            !entries.is_empty()
        });
        let decisions = inbox::newest(call, &projects).await.map_or(0, |decisions| decisions.len());
        let decisions = decisions + read::failures(call, &projects).await.map_or(0, |failures| failures.len());
        Ok(Self { projects, project, decisions, groups })
    }

    fn show(&self, call: &Call, section: &str) -> Html {
        let current = |name| (name == section).then_some("page");
        html! { nav.side aria-label="Main" {
            (brand())
            @if let Some(project) = &self.project {
                button.button.project type="button" popovertarget="projects" aria-label={ "Project " (project) } {
                    (icon("folder")) span { (super::text::ends(project)) } span.end.row { (icon("select")) }
                }
                div #projects .menu popover {
                    p.dim.small { "Projects" }
                    @for other in self.projects.iter().take(MAX_PROJECTS) {
                        a.link href=(read::home(call, other)) aria-current=[(other == project).then_some("true")] { (super::text::ends(other)) }
                    }
                    @if self.projects.len() > MAX_PROJECTS { a.link href="/projects" { "All " (self.projects.len()) "…" } }
                }
            }
            a.link href="/" aria-current=[current("Needs you")] {
                (icon("inbox")) "Needs you"
                @if self.decisions > 0 { span.end.count { (self.decisions) } }
            }
            a.link href="/projects" aria-current=[current("Projects")] { (icon("folder")) "Projects" span.end { (self.projects.len()) } }
            @for (group, entries) in &self.groups {
                p.group { (group) }
                @for (name, picture, href, number) in entries {
                    a.link href=(href) aria-current=[current(name)] { (icon(picture)) (name) @if *name != "Versions" { span.end { (number.unwrap_or(0)) } } }
                }
            }
            (user_menu(call))
        } }
    }
}

/// Returns whether a group of the navigation has objects, or has the present page.
fn is_used(call: &Call, entries: &[Entry]) -> bool {
    entries.iter().any(|(_, _, page, number)| *number > Some(0) || *page == call.path)
}

fn brand() -> Html {
    html! { a.brand href="/" {
        svg viewBox="0 0 22 22" aria-hidden="true" { path d="M7 6v10M15 6l-4.5 5 4.5 5" {} }
        "Konfidence"
    } }
}

fn user_menu(call: &Call) -> Html {
    let user = &call.user;
    let groups: Vec<_> = user.groups.iter().filter(|group| !group.starts_with("system:")).map(String::as_str).collect();
    html! {
        button.me.row type="button" popovertarget="user" {
            (avatar(&user.name))
            span.who { b { (user.name) } span.dim.small { (groups.join(", ")) } }
            span.end.row.dim { (icon("select")) }
        }
        div #user .menu popover {
            form data-cookies {
                p.dim.small { "Theme" }
                div.row { @for (value, name) in [("", "System"), ("light", "Light"), ("dark", "Dark")] {
                    button.button name=(THEME) value=(value) { (name) }
                } }
            }
            @if user.via() == "dev" {
                form data-cookies {
                    label.dim.small for="as" { "Act as" }
                    input #as name="konfidence-as" value=(user.name);
                    label.dim.small for="as-groups" { "Groups, separated by commas" }
                    input #as-groups name="konfidence-groups" value=(groups.join(","));
                    button.button { "Switch user" }
                }
            }
            @if user.via() == "session" {
                form data-post="/auth/logout" data-then="/" { button.button { "Sign out" } }
            }
        }
    }
}

pub(super) async fn inside(call: &Call, head: &Parts, page: Page) -> Html {
    // The page itself says why the cluster cannot be read.
    let navigation = Navigation::load(call, cookie(&head.headers, PROJECT)).await.unwrap_or_default();
    let list = navigation.groups.iter().flat_map(|(_, entries)| entries).find(|entry| entry.0 == page.section);
    let scope = if call.path.starts_with("/upgrade/") { "Upgrades" } else { &call.project };
    let body = html! {
        div #app .app data-events="/konfidence/v1/events?alive=true" data-now=(format!("{:.3}", call.now()))
            data-speed=(call.service.clock.speed()) data-until=[page.until.map(|until| format!("{until:.3}"))] {
            a.skip.button href="#content" { "Skip to content" }
            (navigation.show(call, page.section))
            div.page {
                header.bar {
                    ol.crumbs {
                        @if !scope.is_empty() { li { (scope) } }
                        @match list.filter(|_| !page.name.is_empty()) {
                            Some(entry) => li { a href=(entry.2) { (page.section) } },
                            None => li { (page.section) },
                        }
                        @if !page.name.is_empty() { li { (page.name) } }
                    }
                    span #live .live.row.end role="status" data-own {}
                    form.search.row role="search" action="/search" data-instant {
                        (icon("search"))
                        input name="q" aria-label="Search" placeholder="Search names and vectors" value=(call.parameter("q"));
                        kbd { "Ctrl K" }
                    }
                }
                div #outdated .outdated role="alert" data-own {}
                main #content .stack tabindex="-1" { (page.main) }
            }
        }
        div #toast .toast role="status" {}
        @if let Some(dialog) = &page.dialog { (dialog.show(call)) }
    };
    document(head, if page.name.is_empty() { page.section } else { &page.name }, &body)
}

pub(super) fn outside(service: &Service, head: &Parts, problem: &Problem) -> Html {
    let here = head.uri.path_and_query().map_or("/", |target| target.as_str());
    let target = if super::exists(here) { here } else { "/" };
    let is_plain = problem.code == "unauthenticated" && !head.uri.path().starts_with("/auth/");
    let headline = if problem.status == 401 { "Sign in" } else { problem.title };
    let body = html! { main.outside { div.card { div.empty {
        (brand())
        h1 { (headline) }
        @if !is_plain { p { (capital(&problem.detail)) } }
        @if service.auth.offers_sign_in() {
            @if is_plain { p { "You will see and do what your roles in the cluster allow." } }
            a.button.primary href={ "/auth/login?return=" (encode(target)) } { "Sign in" }
        } @else if is_plain {
            p { "This server accepts bearer tokens only. Start it with " code { "--oidc-issuer" } " to sign in with a browser." }
        }
    } } } };
    document(head, headline, &body)
}

fn document(head: &Parts, title: &str, body: &Html) -> Html {
    let theme = cookie(&head.headers, THEME).filter(|theme| matches!(&**theme, "light" | "dark"));
    html! {
        (DOCTYPE)
        html lang="en" data-theme=[theme] {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Konfidence" }
                link rel="icon" href="/assets/icon.svg";
                link rel="stylesheet" href=(STYLE.path);
                script type="module" src=(SCRIPTS[0].path) {}
                @for module in &SCRIPTS[1..] { link rel="modulepreload" href=(module.path); }
            }
            body { (sprite()) (body) }
        }
    }
}
