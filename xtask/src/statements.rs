//! Agreement of specification and tests: every statement of `docs/spec` is named by a test, and every
//! statement that a comment names is defined there.
//!
//! A statement is a letter and a number (`P24`, `T8b`). A page defines it in a list item (`- P24 …`), in a paragraph
//! that begins with it (`R7 *Handshake.* …`), or in the first cell of a table (`| T1 … |`). A test names it in its own
//! name (`p24_nothing_else_starts`) or in the doc comment right above it (`/// P24, P25`).
//!
//! Pages may share a code, so a statement belongs to a subject: the name of its page up to the first hyphen. A page may
//! add words in a line `<!-- subjects: delivery deployer -->`. A test names a shared code for the subject that has a word
//! in the test's path, and for [`DEFAULT`] if there is none. `<!-- untestable: I J -->` exempts letters of a page.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use crate::{TaskError, TaskResult};

/// Folder of the pages, relative to the root.
const PAGES: &str = "docs/spec";
/// The subject of a shared code in a test whose path names no page that defines it.
const DEFAULT: &str = "promotion";

/// Code of a statement, ordered by letter, number and suffix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Statement(char, u32, String);

impl Statement {
    /// Parses `P24`, `p24` or `T8b`: at most three digits, at most one letter behind them.
    fn parse(word: &str) -> Option<Self> {
        let letter = word.chars().next().filter(char::is_ascii_alphabetic)?;
        let rest = &word[1..];
        let digits = rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len());
        let (number, suffix) = rest.split_at(digits);
        let is_one = (1..=3).contains(&number.len()) && !number.starts_with('0') || number == "0";
        let is_suffix = suffix.len() <= 1 && suffix.chars().all(|letter| letter.is_ascii_alphabetic());
        (is_one && is_suffix)
            .then(|| Some(Self(letter.to_ascii_uppercase(), number.parse().ok()?, suffix.to_ascii_lowercase())))?
    }
}

impl std::fmt::Display for Statement {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}{}{}", self.0, self.1, self.2)
    }
}

/// One page of the specification.
struct Page {
    /// Its subject first, then the other words that mark the paths of its tests.
    words: Vec<String>,
    statements: BTreeSet<Statement>,
    untestable: Vec<char>,
}

impl Page {
    fn parse(path: &Path, text: &str) -> Self {
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let listed = |key: &str| {
            let list = text.lines().find_map(|line| line.strip_prefix("<!-- ")?.strip_prefix(key));
            words(list.unwrap_or_default())
        };
        Self {
            words: words(&name).take(1).chain(listed("subjects:")).map(str::to_owned).collect(),
            statements: definitions(text).collect(),
            untestable: listed("untestable:").filter_map(|word| word.chars().next()).collect(),
        }
    }

    fn subject(&self) -> &str {
        self.words.first().map_or("", String::as_str)
    }
}

/// Returns the subject whose `statement` a test in the file at `path` names.
fn subject_of<'a>(pages: &'a [Page], statement: &Statement, path: &str) -> &'a str {
    let defining: Vec<_> = pages.iter().filter(|page| page.statements.contains(statement)).collect();
    // The first word decides: `promotion/tests/delivery.rs` tests promotion.
    let by_path = words(path).find_map(|word| {
        let word = word.trim_end_matches('s');
        defining.iter().find(|page| page.words.iter().any(|known| known.trim_end_matches('s') == word))
    });
    let only = defining.first().filter(|first| defining.iter().all(|page| page.subject() == first.subject()));
    by_path.or(only).map_or(DEFAULT, |page| page.subject())
}

/// Fails if no test names a statement, if a comment names a statement that no page defines, or if a page cites a missing test.
pub(crate) fn check(root: &Path) -> TaskResult {
    let (mut pages, mut cited) = (Vec::new(), Vec::new());
    visit(&root.join(PAGES), "md", &mut |path, text| {
        pages.push(Page::parse(path, text));
        cited.extend(cited_tests(text).map(str::to_owned));
    })?;
    let defined: BTreeSet<&Statement> = pages.iter().flat_map(|page| &page.statements).collect();
    let letters: BTreeSet<char> = defined.iter().map(|statement| statement.0).collect();

    let mut named = Vec::new();
    let mut undefined: BTreeMap<Statement, String> = BTreeMap::new();
    visit(root, "rs", &mut |path, text| {
        let path = path.strip_prefix(root).unwrap_or(path).display().to_string();
        cited.retain(|test| !text.contains(&format!("fn {test}(")) && !text.contains(&format!(" {test}: ")));
        named.extend(in_tests(text).into_iter().map(|statement| (statement, path.clone())));
        for statement in in_comments(text).filter(|statement| letters.contains(&statement.0)) {
            if !defined.contains(&statement) {
                undefined.insert(statement, path.clone());
            }
        }
    })?;
    if !cited.is_empty() {
        return Err(TaskError::new(format!("{PAGES} cites tests that do not exist: {}", cited.join(", "))));
    }
    let missing = untested(&pages, &named);
    if !missing.is_empty() {
        return Err(TaskError::new(format!("no test names these statements of {PAGES}: {}", missing.join(", "))));
    }
    if !undefined.is_empty() {
        let places: Vec<String> = undefined.iter().map(|(statement, path)| format!("{statement} ({path})")).collect();
        return Err(TaskError::new(format!("no page of {PAGES} defines these statements: {}", places.join(", "))));
    }
    let stated: BTreeSet<_> =
        pages.iter().flat_map(|page| page.statements.iter().map(|it| (it, page.subject()))).collect();
    println!("every statement of {PAGES} is named by a test ({} statements)", stated.len());
    Ok(())
}

/// Returns the statements that need a test and have none. `named` has those of the tests, each with its path.
fn untested(pages: &[Page], named: &[(Statement, String)]) -> Vec<String> {
    let tested: BTreeSet<_> =
        named.iter().map(|(statement, path)| (statement, subject_of(pages, statement, path))).collect();
    let needed: BTreeSet<_> = pages
        .iter()
        .flat_map(|page| {
            page.statements.iter().filter(|it| !page.untestable.contains(&it.0)).map(|it| (it, page.subject()))
        })
        .collect();
    needed.difference(&tested).map(|(statement, subject)| format!("{statement} ({subject})")).collect()
}

/// Calls `look` with every file of an extension below `folder`, except in build output, this crate and hidden folders.
fn visit(folder: &Path, extension: &str, look: &mut dyn FnMut(&Path, &str)) -> TaskResult {
    let failed = |error: std::io::Error| TaskError::new(format!("{}: {error}", folder.display()));
    for entry in fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        if path.is_dir() {
            if name != "target" && name != "xtask" && !name.starts_with('.') {
                visit(&path, extension, look)?;
            }
        } else if path.extension().is_some_and(|found| found == extension) {
            look(&path, &fs::read_to_string(&path).map_err(failed)?);
        }
    }
    Ok(())
}

/// Returns the statements that a page defines.
fn definitions(page: &str) -> impl Iterator<Item = Statement> {
    page.lines().filter_map(|line| {
        let line = line.strip_prefix("- ").or_else(|| line.strip_prefix("| ")).unwrap_or(line);
        let (first, _) = line.split_once(' ')?;
        first.starts_with(|letter: char| letter.is_ascii_uppercase()).then(|| Statement::parse(first))?
    })
}

/// Returns the names of tests that a page has in backticks. Each begins with a statement.
fn cited_tests(page: &str) -> impl Iterator<Item = &str> {
    page.split('`').filter(|span| span.split_once('_').is_some_and(|(code, _)| Statement::parse(code).is_some()))
}

/// Returns the statements that the tests of a file name.
fn in_tests(text: &str) -> BTreeSet<Statement> {
    let mut found = BTreeSet::new();
    let mut documented = BTreeSet::new();
    let mut is_test = false;
    for line in text.lines().map(str::trim) {
        if let Some(doc) = line.strip_prefix("///") {
            documented.extend(words(doc).filter_map(Statement::parse));
        } else if line.starts_with("#[") {
            is_test |= line.starts_with("#[test]") || line.starts_with("#[tokio::test");
        } else if let Some(("REAL" | "BOTH", trial)) = line.split_once(' ') {
            // End-to-end tests have no attribute: `trials!` lists them with their servers.
            found.extend(words(trial).filter_map(Statement::parse));
        } else if let Some(name) = function(line) {
            if is_test {
                found.append(&mut documented);
                found.extend(words(name).filter_map(Statement::parse));
            }
            (is_test, documented) = (false, BTreeSet::new());
        } else if !line.starts_with("//") {
            (is_test, documented) = (false, BTreeSet::new());
        }
    }
    found
}

/// Returns the statements that the comments of a file name, in capital letters only.
fn in_comments(text: &str) -> impl Iterator<Item = Statement> {
    let comments = text.lines().map(str::trim).filter(|line| line.starts_with("//"));
    comments
        .flat_map(words)
        .filter(|word| word.starts_with(|letter: char| letter.is_ascii_uppercase()))
        .filter_map(Statement::parse)
}

/// Returns the name of the function that a line begins.
fn function(line: &str) -> Option<&str> {
    let after = line.strip_prefix("async ").unwrap_or(line).strip_prefix("fn ")?;
    after.split('(').next()
}

/// Splits a name or a sentence into words.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(statements: impl IntoIterator<Item = Statement>) -> Vec<String> {
        statements.into_iter().map(|statement| statement.to_string()).collect()
    }

    #[test]
    fn statements_are_found_in_names_and_docs_of_tests_only() {
        let found = |text| listed(in_tests(text));
        assert_eq!(found("#[test]\nfn p24_p25_one_at_a_time() {}"), ["P24", "P25"]);
        assert_eq!(found("/// S1 and C3.\n#[tokio::test(start_paused = true)]\nasync fn name() {}"), ["C3", "S1"]);
        assert_eq!(found("#[test]\n// why\n#[should_panic]\nfn p1_x() {}"), ["P1"]);
        assert!(found("/// P24\nfn p24_is_no_test() {}").is_empty());
        assert_eq!(found("#[test]\nfn r14_t8b_t19() {}"), ["R14", "T8b", "T19"]);
        assert!(found("/// P24\nstruct NoTest;\n#[test]\nfn p053_c4000_unknown() {}").is_empty());
    }

    #[test]
    fn pages_define_statements_in_lists_paragraphs_and_tables() {
        let page = "- P1 text\n  P2 continued\nR7 *Handshake.* text\n| T8b rule | S2 | x |\n| field | P3 |\nP4\n";
        assert_eq!(listed(definitions(page)), ["P1", "R7", "T8b"]);
    }

    #[test]
    fn pages_cite_tests_in_backticks() {
        assert_eq!(cited_tests("V7 `v7_a_push`, `read_only` and `v8`").collect::<Vec<_>>(), ["v7_a_push"]);
    }

    #[test]
    fn a_shared_code_needs_a_test_for_each_page() {
        let pages = [
            ("promotion.md", "- S1 a\n- S2 b"),
            ("promotion-protocol.md", "<!-- untestable: I -->\n- I1 a\n- R1 b\n- R2 c"),
            ("routing.md", "<!-- subjects: delivery -->\n- I1 a\n- I2 b\n- R1 c\n- R2 d\n- R70 e"),
            ("upgrade.md", "<!-- subjects: kratix -->\n- S1 a\n- S2 b\n- U1 c"),
        ];
        let tests = [
            ("sim/kratix.rs", "S1"),
            ("crds.rs", "S2 U1"),
            ("sim/delivery/tests.rs", "I2 R1"),
            ("promotion/tests/delivery.rs", "R2 R70"),
        ];
        let named = tests.into_iter().flat_map(|(path, codes)| words(codes).map(move |code| (code, path)));
        let named: Vec<_> = named.map(|(code, path)| (Statement::parse(code).unwrap(), path.to_owned())).collect();
        assert_eq!(
            untested(&pages.map(|(path, text)| Page::parse(Path::new(path), text)), &named),
            ["I1 (routing)", "R1 (promotion)", "R2 (routing)", "S1 (promotion)", "S2 (upgrade)"]
        );
    }

    #[test]
    fn comments_name_statements_in_capitals() {
        assert_eq!(listed(in_comments("/// As P99 says.\nlet p98 = 1; // P97\n// p96, x")), ["P99"]);
    }
}
