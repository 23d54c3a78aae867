//! The link to the changes of a component's source code (V41).

use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::release::versions::{Change, tag};

use crate::versions::source_key;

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

#[cfg(test)]
mod tests {
    use konfidence_sdk_core::release::versions::Versions;

    use super::*;

    #[test]
    fn v41_labels_link_to_a_comparison_or_to_the_new_commit() {
        let [present, next] = ["1", "2@sha256:ab"].map(|version| Versions::from_iter([("web", version)]));
        let link = |old: &str, new: &str| {
            let ledgers = [("web=1", old), ("web=2", new)]
                .map(|(key, page)| Ledger { sources: [(key.into(), page.into())].into(), ..Ledger::default() });
            of(&present.changes_to(&next)[0], &ledgers.each_ref())
        };
        let new = "https://git.example/web/commit/b2";
        assert_eq!(link("https://git.example/web/commit/a1", new).unwrap(), "https://git.example/web/compare/a1...b2");
        assert_eq!(link("https://git.example/fork/commit/a1", new).unwrap(), new);
        assert_eq!(link(new, "javascript:alert(1)"), None);
    }
}
