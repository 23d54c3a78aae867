//! The link to the changes of a component's source code (V41).

use konfidence_sdk_core::internal::marks::ledger::{Ledger, source_key};
use konfidence_sdk_core::internal::versions::{Change, tag};

/// Returns whether `url` can be a link on a page and in Markdown as it is.
pub(crate) fn is_link(url: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-._~:/?#&=%+,".contains(letter);
    url.starts_with("https://") && url.len() <= 400 && url.chars().all(is_plain)
}

pub(crate) fn filled_url(template: &str, component: &str, from: &str, to: &str) -> Option<String> {
    let url = template.replace("{component}", component).replace("{from}", from).replace("{to}", to);
    Some(url).filter(|url| is_link(url))
}

/// Returns the link by an app's template, or else by the labels of the two images.
pub(super) fn of(change: &Change, ledgers: &[&Ledger]) -> Option<String> {
    let (from, to) =
        change.from.as_deref().map(tag).zip(change.to.as_deref().map(tag)).filter(|(from, to)| from != to)?;
    if let Some(template) = &ledgers.first()?.changes_url {
        return filled_url(template, &change.component, from, to);
    }
    let [old, new] =
        [from, to].map(|tag| ledgers.iter().find_map(|ledger| ledger.sources.get(&source_key(&change.component, tag))));
    let url = match [old, new].map(|page| page?.rsplit_once("/commit/")) {
        [Some((one, from)), Some((other, to))] if one == other => format!("{one}/compare/{from}...{to}"),
        _ => new?.clone(),
    };
    Some(url).filter(|url| is_link(url))
}
