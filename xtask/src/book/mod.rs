//! The book in `docs/`: its generated reference, the checks of its pages, and its build with mdBook.
//!
//! Pages are written for a forge, with relative links into the repository; `links` adapts them to the book.
//! Transcripts and manifests need the command line, and are checked by `konfidence-cli/tests/book.rs`.

mod content;
mod kinds;
mod links;
mod rules;
mod team;

use std::fs;
use std::io;
use std::path::Path;

use regex::Regex;

use crate::generated::{self, Files};
use crate::{TaskError, TaskResult, pattern as regex, program};

pub(crate) use links::preprocess;

/// Builds the book, and runs the tests of its examples.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    generate(root, check)?;
    build(root)?;
    let test = |arguments: &[&str]| {
        program::succeed(program::cargo(root, &["test", "--workspace", "--all-features"]).args(arguments))
    };
    // With the whole workspace, these share their libraries with the other tests.
    test(&["--test=cli", "book::"])?;
    test(&["--doc", "AddADomain"])
}

/// Writes `docs/kinds` and `docs/rules`, or with `check` compares them.
pub(crate) fn generate(root: &Path, check: bool) -> TaskResult {
    generated::bring_up_to_date(&root.join("docs/kinds"), "book", &|| kinds::files(root), check)?;
    generated::bring_up_to_date(&root.join("docs/rules"), "book", &|| rules::files(root), check)
}

/// Checks the pages, and builds `target/book`.
pub(crate) fn build(root: &Path) -> TaskResult {
    let files = read(root)?;
    let checks = [links::broken, links::unlisted, content::uncompiled, content::omitted, team::faults];
    report(&checks.map(|find_faults| find_faults(&files)).concat())?;

    if !program::has("mdbook", "the build of the book")? {
        return Ok(());
    }
    // The command in `book.toml` would start cargo again.
    let preprocessor = format!("'{}' book-links", program::own_path()?.display());
    let mut mdbook = program::command("mdbook", root);
    mdbook.arg("build").arg(root.join("docs"));
    mdbook.env("MDBOOK_LOG", "warn").env("MDBOOK_PREPROCESSOR__REPOSITORY__COMMAND", preprocessor);
    let output = mdbook.output().map_err(|error| TaskError::new(format!("mdbook: {error}")))?;
    // A warning means lost text, such as a `<name>` that is read as HTML.
    if !output.status.success() || !output.stderr.is_empty() {
        return Err(TaskError::new(format!("mdbook: {}", String::from_utf8_lossy(&output.stderr))));
    }
    report(&links::broken_in_html(&read(&root.join("target/book"))?))?;
    println!("the book is at target/book/index.html");
    Ok(())
}

fn report(faults: &[String]) -> TaskResult {
    if faults.is_empty() { Ok(()) } else { Err(TaskError::new(faults.join("\n"))) }
}

/// Reads all files and folders below `root` by their relative paths; only those that a check reads have content.
fn read(root: &Path) -> TaskResult<Files> {
    let mut files = Files::new();
    let mut folders = vec![String::new()];
    while let Some(folder) = folders.pop() {
        let failed = |error: io::Error| TaskError::new(format!("{}: {error}", root.join(&folder).display()));
        for entry in fs::read_dir(root.join(&folder)).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let path = format!("{folder}{}", entry.file_name().display());
            if entry.file_type().map_err(failed)?.is_dir()
                && path != "target"
                && (path == ".ci" || path.starts_with(".github") || !path.starts_with('.'))
            {
                folders.push(format!("{path}/"));
            }
            let is_read = matches!(path.rsplit_once('.'), Some((_, "md" | "rs" | "yaml" | "html")));
            files.insert(path, if is_read { fs::read_to_string(entry.path()).map_err(failed)? } else { String::new() });
        }
    }
    Ok(files)
}

/// Returns path and content of the files whose path matches `pattern`.
fn select<'a>(files: &'a Files, pattern: &'static str) -> impl Iterator<Item = (&'a String, &'a String)> {
    let pattern = regex(pattern);
    files.iter().filter(move |(path, _)| pattern.is_match(path))
}

/// Returns the first group of each match that has it.
fn captures<'a>(pattern: &Regex, text: &'a str) -> Vec<&'a str> {
    pattern.captures_iter(text).filter_map(|found| Some(found.get(1)?.as_str())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_check_reports_its_fault_and_nothing_else() {
        let files = [
            ("docs/SUMMARY.md", "[a](a.md#the-oven) [b](../src/a.rs) `[c](code)` [d](a.md#no) [e](../../src/a.rs)"),
            ("docs/a.md", "# The `oven`\n```rust\nbake();\n```\n```rust,ignore\nburn();\n```\n```sh\n# no\n```"),
            ("docs/monitoring.md", "`Hot`, Cold, `konfidence_loaves_total`"),
            ("docs/spec/oven.md", "# Not in the book"),
            ("src/a.rs", "fn main() {\n    bake();\n    // burn();\n}"),
            ("konfidence-types/src/a.rs", "    OvenReason {\n        Hot,\n        Cold,\n    }"),
            ("konfidence-controllers/src/metrics.rs", r#"it.register("loaves"); it.register("rolls");"#),
            ("deploy/manifests/a.yaml", "- alert: Smoke"),
            ("a.html", r##"<a id="x" href="#x"> <a href="a.html#y">"##),
        ];
        let files = files.map(|(path, text)| (path.to_owned(), text.to_owned())).into();
        let names = |faults: Vec<String>, names: &[&str]| {
            assert_eq!(faults.len(), names.len(), "{faults:?}");
            assert!(faults.iter().zip(names).all(|(fault, name)| fault.contains(name)), "{faults:?}");
        };
        names(links::broken(&files), &["a.md#no", "../../src/a.rs"]);
        names(links::broken_in_html(&files), &["a.html#y"]);
        names(links::unlisted(&files), &["docs/monitoring.md"]);
        names(content::uncompiled(&files), &["burn"]);
        names(content::omitted(&files), &["Cold", "Smoke", "rolls"]);
    }
}
