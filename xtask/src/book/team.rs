//! The part of the book for a team that only releases its own application. It has to stay short, and to make sense to
//! a reader who has seen no other part.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;

use super::links::SUMMARY;
use super::{captures, regex};
use crate::generated::Files;

/// The heading of the part in the table of contents.
const HEADING: &str = "# Other ways: check or deploy";
/// Maximum number of words in the pages of the part, counted as `wc -w` does.
const WORD_LIMIT: usize = 22_000;

/// The terms of templates, pipelines and upgrades. Some kinds are also ordinary words, so only their capital counts.
static FOREIGN_TERM: LazyLock<Regex> = LazyLock::new(|| {
    regex(concat!(
        r"(?i)\b(\w*(?:templat|assembl|deployer|pipeline|upgrad|fleet|kratix|kokumi)\w*",
        r"|(?-i:(?:Product|Order|Preparation|Serving|Environment|Kitchen|Promise)s?))\b",
    ))
});

/// Text that contains such a word, and does not ask the reader to know the term.
static EXEMPT_TEXT: LazyLock<Regex> = LazyLock::new(|| {
    regex(concat!(
        // The target of a link.
        r"\]\([^)]*\)",
        // Helm's own commands and hooks, and a program of PostgreSQL.
        r"|\bhelm (?:--kube-context \S+ )?(?:template|upgrade)\b|\b(?:pre|post)-upgrade\b|\bhelmfile template\b|\bpg_upgrade\b",
        // The condition of a Stage, which has the name of a pipeline's kind.
        "|`Serving`",
        // Names that a team has to type: an account, a flag, and the field and the label of a check's Job.
        r"|konfidence-deployer|--simulate-deployer|job: \{template:|konfidence\.cloud/check-template",
    ))
});

/// Reports the terms of other parts that the team's pages use, and whether these pages are too long.
pub(super) fn faults(files: &Files) -> Vec<String> {
    let pages = pages(files);
    if pages.is_empty() {
        return vec![format!("{SUMMARY}: list the team's pages below the heading `{HEADING}`")];
    }
    let mut faults = Vec::new();
    for (page, text) in &pages {
        for term in foreign_terms(text) {
            faults.push(format!("{page}: a team does not know the term `{term}`; move that fact to a later part"));
        }
    }
    let words: usize = pages.iter().map(|(_, text)| text.split_whitespace().count()).sum();
    if words > WORD_LIMIT {
        faults.push(format!("{SUMMARY}: the pages below `{HEADING}` have {words} words; shorten them to {WORD_LIMIT}"));
    }
    faults
}

/// Returns path and content of the pages between the heading and the next one. A missing page is a broken link.
fn pages(files: &Files) -> Vec<(&String, &String)> {
    let summary = files.get(SUMMARY).map_or("", String::as_str);
    let below_heading = summary.lines().skip_while(|line| *line != HEADING).skip(1);
    let entries = below_heading.take_while(|line| !line.starts_with('#'));
    let link = regex(r"\]\(([^)]+)\)");
    let paths = entries.flat_map(|entry| captures(&link, entry));
    paths.filter_map(|path| files.get_key_value(&format!("docs/{path}"))).collect()
}

/// Returns the terms in what the author has written, which leaves out what a command prints.
fn foreign_terms(page: &str) -> BTreeSet<String> {
    let written = without_output(page);
    let checked = EXEMPT_TEXT.replace_all(&written, " ");
    captures(&FOREIGN_TERM, &checked).into_iter().map(str::to_owned).collect()
}

/// Removes the lines of `console` blocks that are not commands. A test compares those with the real output.
fn without_output(page: &str) -> String {
    let mut is_transcript = false;
    let mut written = Vec::new();
    for line in page.lines() {
        if line.starts_with("```") {
            is_transcript = line == "```console";
        }
        if !is_transcript || line.starts_with("$ ") {
            written.push(line);
        }
    }
    written.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the faults of a book in which the team's second page has `text`, and its first page one word.
    fn faults_with(text: &str) -> Vec<String> {
        let summary = format!("[Start](c.md)\n{HEADING}\n\n- [A](a.md)\n  - [B](b.md)\n\n# Operation\n- [C](c.md)");
        let files = [
            (SUMMARY, &*summary),
            ("docs/a.md", "Push."),
            ("docs/b.md", text),
            ("docs/c.md", "A pipeline has Orders."),
        ];
        faults(&files.map(|(path, text)| (path.to_owned(), text.to_owned())).into())
    }

    #[test]
    fn a_term_of_another_part_is_reported_with_its_page() {
        for (text, term) in [
            ("Edit the `VectorTemplate`.", "VectorTemplate"),
            ("See [Pipelines](c.md).", "Pipelines"),
            ("Each of the Orders has one.", "Orders"),
            ("Its Serving waits.", "Serving"),
            ("```console\n$ konfidence upgrade start\n```", "upgrade"),
            ("```console\n$ konfidence status\n```\nIt is assembled.", "assembled"),
        ] {
            let faults = faults_with(text);
            assert_eq!(faults.len(), 1, "{text}: {faults:?}");
            assert!(faults[0].starts_with("docs/b.md") && faults[0].contains(&format!("`{term}`")), "{faults:?}");
        }
    }

    #[test]
    fn helm_output_and_ordinary_words_are_no_such_terms() {
        let text = "Run `helm upgrade` in this order, in production. It keeps serving, and `Serving` is True.\n\
                    See [more](pipeline/guide.md).\n```console\n$ konfidence status\ntemplate application\n```";
        assert_eq!(faults_with(text), [""; 0]);
    }

    #[test]
    fn the_words_of_all_its_pages_count_towards_the_limit() {
        assert_eq!(faults_with(&"word\n".repeat(WORD_LIMIT - 1)), [""; 0]);
        let faults = faults_with(&"word\n".repeat(WORD_LIMIT));
        assert!(faults.len() == 1 && faults[0].contains(&format!("{} words", WORD_LIMIT + 1)), "{faults:?}");
    }

    #[test]
    fn a_renamed_heading_does_not_turn_the_check_off() {
        let files = [(SUMMARY, "# For teams\n- [A](a.md)"), ("docs/a.md", "Push.")];
        let faults = faults(&files.map(|(path, text)| (path.to_owned(), text.to_owned())).into());
        assert!(faults.len() == 1 && faults[0].contains(HEADING), "{faults:?}");
    }
}
