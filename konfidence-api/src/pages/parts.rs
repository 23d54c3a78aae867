//! The components that pages are made of. A state is always a word and a shape, not only a colour (W79).

use konfidence_sdk::kernel::FactState;
use maud::{Html, html};

use super::icons::icon;
use crate::act::Can;
use crate::read::{Call, encode};

/// Number of items on one page of a list.
const PAGE_SIZE: usize = 50;

/// The parameters of the URL that belong to a dialog.
pub(super) const DIALOG: [&str; 4] = ["dialog", "of", "in", "for"];

/// The colour and the shape of a state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Look {
    pub(super) tone: &'static str,
    pub(super) icon: &'static str,
}

pub(super) const DONE: Look = Look { tone: "done", icon: "done" };
pub(super) const ACTIVE: Look = Look { tone: "active", icon: "active" };
pub(super) const WAITING: Look = Look { tone: "waiting", icon: "waiting" };
pub(super) const BLOCKED: Look = Look { tone: "blocked", icon: "blocked" };
pub(super) const FAILED: Look = Look { tone: "failed", icon: "failed" };
pub(super) const NOTE: Look = Look::plain("remark");
pub(super) const PAUSED: Look = Look { tone: "waiting", icon: "pause" };
pub(super) const SKIPPED: Look = Look::plain("skip");
pub(super) const NEXT: Look = Look::plain("arrow");

impl Look {
    pub(super) const fn plain(icon: &'static str) -> Self {
        Self { tone: "note", icon }
    }

    pub(super) fn of(state: FactState) -> Self {
        match state {
            FactState::Done => DONE,
            FactState::Active => ACTIVE,
            FactState::Waiting => WAITING,
            FactState::Blocked => BLOCKED,
            FactState::Failed => FAILED,
            _ => NOTE,
        }
    }

    pub(super) fn shape(self) -> Html {
        html! { svg class={ "icon state " (self.tone) } aria-hidden="true" { use href={ "#" (self.icon) } {} } }
    }

    pub(super) fn badge(self, word: &str) -> Html {
        html! { span class={ "badge " (self.tone) } { (icon(self.icon)) (word) } }
    }

    /// Shows the shape before a short text.
    pub(super) fn line(self, text: &Html) -> Html {
        html! { span.row { (self.shape()) span { (text) } } }
    }

    /// Shows an entry of a list of `items` or `effects`.
    pub(super) fn item(self, content: &Html) -> Html {
        html! { li.item { (self.shape()) div { (content) } } }
    }

    pub(super) fn callout(self, content: &Html) -> Html {
        html! { section class={ "callout " (self.tone) } aria-label="Explanation" { (self.shape()) div { (content) } } }
    }
}

pub(super) fn title(name: &str, badge: Option<(Look, &str)>, lead: &Html, actions: &Html) -> Html {
    html! { div.title {
        div {
            div.row { h1 { (name) } @if let Some((look, word)) = badge { (look.badge(word)) } }
            p { (lead) }
        }
        div.row.wrap.end { (actions) }
    } }
}

pub(super) fn heading(name: &str, lead: &str) -> Html {
    title(name, None, &html! { (lead) }, &html! {})
}

pub(super) fn card(name: &str, aside: &str, body: &Html) -> Html {
    html! { section.card data-key=(name) { header { h2 { (name) } span.dim { (aside) } } (body) } }
}

/// Returns whether a template has rendered nothing. Maud shows its text only to an owner, hence the copy.
pub(super) fn is_blank(part: &Html) -> bool {
    part.clone().into_string().is_empty()
}

/// Shows a table that scrolls sideways where it does not fit.
pub(super) fn table(label: &str, columns: &[&str], rows: &Html) -> Html {
    html! { div.scroll tabindex="0" role="group" aria-label=(label) { table {
        thead { tr { @for column in columns { th { (column) } } } }
        tbody { (rows) }
    } } }
}

/// Says that there is nothing to show, and what to do next (W80).
pub(super) fn empty(picture: &str, headline: &str, advice: &Html) -> Html {
    html! { div.empty { span.picture { (icon(picture)) } p { b { (headline) } } (advice) } }
}

pub(super) fn nothing(text: &str) -> Html {
    html! { p.body.dim { (text) } }
}

pub(super) fn person(name: &str) -> Html {
    html! { span.row { (avatar(name)) (name) } }
}

pub(super) fn avatar(name: &str) -> Html {
    let initial = name.rsplit([':', '#']).next().unwrap_or(name).chars().find(|letter| letter.is_alphanumeric());
    html! { span.avatar aria-hidden="true" { (initial.unwrap_or('?').to_uppercase().to_string()) } }
}

/// Shows shares of a whole, each with its tone.
pub(super) fn meter(label: &str, total: i64, shares: &[(&str, i64)]) -> Html {
    let percent = |part: i64| {
        let hundredths = part.clamp(0, total.max(0)).saturating_mul(10_000) / total.max(1);
        format!("{}.{:02}%", hundredths / 100, hundredths % 100)
    };
    let placed = shares.iter().scan(0, |start: &mut i64, (tone, part)| {
        Some((*tone, std::mem::replace(start, start.saturating_add(*part)), *part))
    });
    html! { svg.meter role="img" aria-label=(label) {
        @for (tone, start, part) in placed { rect class=(tone) x=(percent(start)) width=(percent(part)) {} }
    } }
}

/// A button that opens a dialog (W64).
pub(super) struct Opener<'a> {
    pub(super) label: &'a str,
    pub(super) href: String,
    /// `primary`, `quiet` or nothing.
    pub(super) style: &'a str,
    pub(super) picture: Option<&'a str>,
}

impl<'a> Opener<'a> {
    /// Opens `dialog` of this page, about the object `of` if that is not empty.
    pub(super) fn new(call: &Call, label: &'a str, dialog: &str, of: &str) -> Self {
        Self { label, href: here(call, &[("dialog", dialog), ("of", of)]), style: "", picture: None }
    }

    pub(super) fn style(self, style: &'a str) -> Self {
        Self { style, ..self }
    }

    pub(super) fn picture(self, picture: &'a str) -> Self {
        Self { picture: Some(picture), ..self }
    }

    /// Shows it, disabled unless the action is allowed (W66). It then still opens its dialog, which says why: a tooltip
    /// alone would be out of reach of a finger or a keyboard.
    pub(super) fn show(&self, can: &Can) -> Html {
        let style = if can.allowed || self.style == "quiet" { self.style } else { "" };
        html! {
            a class={ "button " (style) } href=(self.href) data-opens aria-disabled=[(!can.allowed).then_some("true")]
                title=[can.because.as_deref().map(super::text::capital)] {
                @if let Some(picture) = self.picture { (icon(picture)) }
                (self.label) "…"
            }
        }
    }
}

/// Returns the URL of this page without its dialog and its edits, and with `changes`. An empty value removes a parameter.
pub(super) fn here(call: &Call, changes: &[(&str, &str)]) -> String {
    let is_kept =
        |name: &str| !DIALOG.contains(&name) && name != "with" && changes.iter().all(|(changed, _)| *changed != name);
    let kept = call.parameters.iter().map(|(name, value)| (&**name, &**value)).filter(|(name, _)| is_kept(name));
    let pairs = kept.chain(changes.iter().copied()).filter(|(_, value)| !value.is_empty());
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish();
    if query.is_empty() { call.path.clone() } else { format!("{}?{query}", call.path) }
}

/// Returns the path of the page of an object of a project, or of a list if `name` is empty.
pub(super) fn link(project: &str, folder: &str, name: &str) -> String {
    let folder =
        if project.is_empty() { format!("/upgrade/{folder}") } else { format!("/p/{}/{folder}", encode(project)) };
    if name.is_empty() { folder } else { format!("{folder}/{}", encode(name)) }
}

/// Shows tabs, each with the value that it gives `parameter`. The first has none.
pub(super) fn tabs(call: &Call, label: &str, parameter: &str, tabs: &[(&str, Html)]) -> Html {
    let current = Some(call.parameter(parameter)).filter(|value| tabs.iter().any(|tab| tab.0 == *value));
    html! { nav.tabs aria-label=(label) { @for (value, content) in tabs {
        a href=(here(call, &[(parameter, value), ("page", "")]))
            aria-current=[(current.unwrap_or_default() == *value).then_some("page")] { (content) }
    } } }
}

/// Returns the items of the page that the URL names, and the links to the others.
pub(super) fn paged<'a, T>(call: &Call, items: &'a [T]) -> (&'a [T], Html) {
    let pages = items.len().div_ceil(PAGE_SIZE).max(1);
    let page = call.parameter("page").parse().unwrap_or(1_usize).clamp(1, pages);
    let (first, last) = ((page - 1) * PAGE_SIZE, items.len().min(page * PAGE_SIZE));
    let to = |page: usize| here(call, &[("page", &page.to_string())]);
    let links = html! { @if pages > 1 { nav.row.pager aria-label="Pages" {
        span.dim { (first + 1) " to " (last) " of " (items.len()) }
        span.end {}
        @if page > 1 { a.button href=(to(page - 1)) { "Previous" } }
        @if page < pages { a.button href=(to(page + 1)) { "Next" } }
    } } };
    (&items[first..last], links)
}
