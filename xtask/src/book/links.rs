//! Links of the pages: whether they resolve, and their form in the book. Links to other sites are not followed.

use std::io;
use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde_json::Value;

use super::{captures, regex, select};
use crate::generated::Files;
use crate::{TaskError, TaskResult};

/// The table of contents.
pub(super) const SUMMARY: &str = "docs/SUMMARY.md";
/// Folder of the specifications, which are read in the repository and are not part of the book.
const SPECIFICATIONS: &str = "docs/spec/";
/// Chapters that are at the root of the repository, where a forge looks for them.
const ROOT_PAGES: [&str; 3] = ["CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"];

// Both match code first, without a group, so that nothing is found inside it.
static LINK: LazyLock<Regex> = LazyLock::new(|| regex(r"(?ms)^ *```.*?^ *```|`[^`]*`|\]\(([^):\s]+)\)"));
static HEADING: LazyLock<Regex> = LazyLock::new(|| regex(r"(?ms)^ *```.*?^ *```|^#+ ([^\n]+)"));

/// Returns the path and the anchor that `link` names on `page`.
fn resolve<'a>(page: &str, link: &'a str) -> (String, Option<&'a str>) {
    let (path, anchor) = link.split_once('#').map_or((link, None), |(path, anchor)| (path, Some(anchor)));
    let mut parts: Vec<&str> = page.split('/').collect();
    if !path.is_empty() {
        parts.pop();
    }
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => parts.truncate(parts.len() - 1),
            _ => parts.push(part),
        }
    }
    (parts.join("/"), anchor)
}

/// Reports the links that do not resolve on a forge.
pub(super) fn broken(files: &Files) -> Vec<String> {
    let punctuation = regex(r"[^\w -]");
    let slug = |heading: &str| punctuation.replace_all(heading, "").replace(' ', "-").to_lowercase();
    unresolved(files, r"\.md$", &LINK, |text, anchor| {
        captures(&HEADING, text).iter().any(|heading| slug(heading) == anchor)
    })
}

/// Reports the links that do not resolve in the built book.
pub(super) fn broken_in_html(files: &Files) -> Vec<String> {
    let link = regex(r#"<a [^>]*href="([^":]+)""#);
    unresolved(files, r"\.html$", &link, |text, anchor| text.contains(&format!(" id=\"{anchor}\"")))
}

fn unresolved(files: &Files, pages: &'static str, link: &Regex, has: impl Fn(&str, &str) -> bool) -> Vec<String> {
    let mut faults = Vec::new();
    for (page, text) in select(files, pages) {
        for link in captures(link, text) {
            let (path, anchor) = resolve(page, link);
            if !files.get(&path).is_some_and(|target| anchor.is_none_or(|anchor| has(target, anchor))) {
                faults.push(format!("{page}: the link {link} does not resolve"));
            }
        }
    }
    faults
}

/// Reports the pages of the book that are not in the table of contents.
pub(super) fn unlisted(files: &Files) -> Vec<String> {
    let links = captures(&LINK, files.get(SUMMARY).map_or("", String::as_str));
    select(files, r"^docs/.*\.md$")
        .filter(|(page, _)| in_book(page).is_some() && !links.iter().any(|link| resolve(SUMMARY, link).0 == **page))
        .map(|(page, _)| format!("{page}: add it to {SUMMARY}"))
        .collect()
}

/// Acts as a preprocessor of mdBook: moves the root pages into the book, and points links that leave it to the forge.
pub(crate) fn preprocess(arguments: &[String]) -> TaskResult {
    // `supports RENDERER`: every renderer is supported.
    if !arguments.is_empty() {
        return Ok(());
    }
    let failed = |error| TaskError::new(format!("the input from mdbook: {error}"));
    let (_context, mut book): (Value, Value) = serde_json::from_reader(io::stdin().lock()).map_err(failed)?;
    adapt(&mut book["items"]);
    println!("{book}");
    Ok(())
}

fn adapt(items: &mut Value) {
    for chapter in items.as_array_mut().into_iter().flatten().filter_map(|item| item.get_mut("Chapter")) {
        adapt(&mut chapter["sub_items"]);
        let (page, _) = resolve(SUMMARY, chapter["path"].as_str().unwrap_or_default());
        let Some(place) = in_book(&page) else { continue };
        let up = "../".repeat(place.matches('/').count());
        let content = LINK.replace_all(chapter["content"].as_str().unwrap_or_default(), |found: &Captures| {
            let Some(link) = found.get(1) else { return found[0].to_owned() };
            let (path, anchor) = resolve(&page, link.as_str());
            let anchor = anchor.map(|anchor| format!("#{anchor}")).unwrap_or_default();
            match in_book(&path) {
                Some(target) => format!("]({up}{target}{anchor})"),
                None => format!("]({}/blob/main/{path}{anchor})", env!("CARGO_PKG_REPOSITORY")),
            }
        });
        chapter["content"] = content.into_owned().into();
        chapter["path"] = place.into();
    }
}

/// Returns the path in the book of a file of the repository. Folders, specifications and the table of contents have
/// none.
fn in_book(path: &str) -> Option<&str> {
    if path == SUMMARY || path.starts_with(SPECIFICATIONS) {
        return None;
    }
    let below = path.strip_prefix("docs/").filter(|name| name.contains('.'));
    below.or(ROOT_PAGES.contains(&path).then_some(path))
}
