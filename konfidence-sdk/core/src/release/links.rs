//! The link to the changes of a component's source code (V41, V152).

use super::versions::{Change, tag};
use crate::marks::ledger::Ledger;

/// Returns the key of a version in the `sources` of a ledger.
pub fn source_key(component: &str, version: &str) -> String {
    format!("{component}={}", tag(version))
}

/// Returns whether `url` can be a link on a page and in Markdown as it is.
pub fn is_link(url: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-._~:/?#&=%+,".contains(letter);
    url.starts_with("https://") && url.len() <= 400 && url.chars().all(is_plain)
}

/// Returns the link from the tag `from` to the tag `to`. There is none if `template` asks for a commit that a tag lacks.
pub fn filled_url(template: &str, component: &str, from: &str, to: &str) -> Option<String> {
    let mut url = template.replace("{component}", component).replace("{from}", from).replace("{to}", to);
    for (placeholder, tag) in [("{fromCommit}", from), ("{toCommit}", to)] {
        if url.contains(placeholder) {
            url = url.replace(placeholder, commit_in(tag)?);
        }
    }
    Some(url).filter(|url| is_link(url))
}

/// Returns the commit within a tag such as `sha-5d6e7f8` or `v1.4.0-3-g5d6e7f8`.
fn commit_in(tag: &str) -> Option<&str> {
    let is_hex = |part: &&str| (7..=40).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    let parts = tag.rsplit(['-', '.', '_', '+']).map(|part| part.strip_prefix('g').unwrap_or(part));
    let candidates: Vec<_> = parts.filter(is_hex).collect();
    let with_letter = candidates.iter().find(|part| part.bytes().any(|byte| byte.is_ascii_alphabetic()));
    // A commit may have only digits, but so have dates and Unix times, which are longer than git's short form.
    let is_marked = |part: &str| ["sha-", "-g"].iter().any(|prefix| tag.contains(&format!("{prefix}{part}")));
    with_letter.or_else(|| candidates.iter().find(|part| part.len() == 7 || is_marked(part))).copied()
}

/// Returns the link by an app's template, or else by the labels of the two images.
pub fn of(change: &Change, ledgers: &[&Ledger]) -> Option<String> {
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
    use super::*;
    use crate::release::versions::Versions;

    #[test]
    fn v152_a_link_names_the_commit_within_a_tag() {
        let link = |to| filled_url("https://git.example/{fromCommit}...{toCommit}", "web", "sha-0a1b2c3", to);
        for (tag, commit) in [
            ("sha-5d6e7f8", Some("5d6e7f8")),
            ("5d6e7f8", Some("5d6e7f8")),
            ("v1.4.0-3-g5d6e7f8", Some("5d6e7f8")),
            ("main-5d6e7f8a-1700000000", Some("5d6e7f8a")),
            ("1.4.0_5d6e7f8.arm64", Some("5d6e7f8")),
            ("20260101-1234567", Some("1234567")),
            ("sha-12345678", Some("12345678")),
            ("v1-20260101", None),
            ("1.4.0", None),
            ("sha-5d6e7f", None),
        ] {
            assert_eq!(link(tag), commit.map(|commit| format!("https://git.example/0a1b2c3...{commit}")), "{tag}");
        }
        let only_new = filled_url("https://git.example/{component}/{toCommit}", "web", "1.4.0", "sha-5d6e7f8");
        assert_eq!(only_new.unwrap(), "https://git.example/web/5d6e7f8");
    }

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
