//! The pages for a team that only releases or checks its own application. They have to stay short, and to make sense to
//! a reader who has seen no other part of the book.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;

use super::{captures, regex};
use crate::generated::Files;

const PAGES: [&str; 3] = ["docs/application/guide.md", "docs/application/reference.md", "docs/impact/guide.md"];
/// Maximum number of words in those pages, counted as `wc -w` does.
const WORD_LIMIT: usize = 16_000;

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
    let pages: Vec<_> = PAGES.iter().filter_map(|page| files.get_key_value(*page)).collect();
    let missing = PAGES.iter().filter(|page| !files.contains_key(**page));
    let mut faults: Vec<_> =
        missing.map(|page| format!("{page} is gone: correct PAGES in xtask/src/book/team.rs")).collect();
    for (page, text) in &pages {
        for term in foreign_terms(text) {
            faults.push(format!("{page}: a team does not know the term `{term}`; move that fact to another page"));
        }
    }
    let words: usize = pages.iter().map(|(_, text)| text.split_whitespace().count()).sum();
    if words > WORD_LIMIT {
        faults.push(format!("{} have {words} words; shorten them to {WORD_LIMIT}", PAGES.join(", ")));
    }
    faults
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
        let files = [(PAGES[0], "Push."), (PAGES[1], text), (PAGES[2], ""), ("docs/c.md", "A pipeline has Orders.")];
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
            assert!(faults[0].starts_with(PAGES[1]) && faults[0].contains(&format!("`{term}`")), "{faults:?}");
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
    fn a_renamed_page_does_not_turn_the_check_off() {
        let files = [(PAGES[0], ""), (PAGES[1], ""), ("docs/a.md", "Push.")];
        let faults = faults(&files.map(|(path, text)| (path.to_owned(), text.to_owned())).into());
        assert!(faults.len() == 1 && faults[0].contains(PAGES[2]), "{faults:?}");
    }
}
