//! Agreement of the pages with the sources: Rust blocks, and the names that an operator looks up.

use std::collections::BTreeSet;

use super::{captures, regex, select};
use crate::generated::Files;

/// Conditions and lists of reasons that the types declare and no controller writes.
const UNWRITTEN: [&str; 1] = ["VectorTemplateReason"];

/// Reports the Rust blocks that neither run as a doctest nor are whole lines of a source file or of its examples.
pub(super) fn uncompiled(files: &Files) -> Vec<String> {
    let sources: String = select(files, r"\.rs$").map(|(_, text)| unindent(text)).collect();
    let doctests = captures(&regex(r#"#\[doc = include_str!\("[./]*([^"]+)"#), &sources);
    let block = regex(r"(?ms)^ *```rust([^\n]*)\n(.*?)^ *```");
    let mut faults = Vec::new();
    for (page, text) in select(files, r"\.md$") {
        for (_, [options, code]) in block.captures_iter(text).map(|found| found.extract()) {
            let is_doctest = doctests.contains(&page.as_str()) && !options.contains("ignore");
            if !is_doctest && !sources.contains(&format!("\n{}", unindent(code))) {
                faults
                    .push(format!("{page}: quote this block from a source file, or make the page a doctest:\n{code}"));
            }
        }
    }
    faults
}

/// Removes indentation and the markers of doc comments.
fn unindent(code: &str) -> String {
    code.lines()
        .flat_map(|line| [line.trim().trim_start_matches("///").trim_start_matches("//!").trim(), "\n"])
        .collect()
}

/// Reports the metrics, alerts, conditions and reasons that the pages for operators do not name.
///
/// The names are read from the sources, so that those of a new domain are found without a list.
pub(super) fn omitted(files: &Files) -> Vec<String> {
    let find = |paths, pattern| {
        let pattern = regex(pattern);
        let product = select(files, paths).filter(|(path, _)| !path.contains("/tests") && !path.contains("/sim/"));
        product.flat_map(|(_, text)| captures(&pattern, text)).collect::<Vec<_>>()
    };
    let mut names = BTreeSet::new();
    names.extend(find(
        "^konfidence-controllers/src/(metrics|domains)",
        r#"\.(?:register\w*|encode_descriptor)\(\s*"(\w+)""#,
    ));
    names.extend(find("^deploy/manifests/", r"alert: (\w+)"));
    names.extend(find("^konfidence-types/src/condition", r#"&str = "(\w+)""#));
    names.extend(find("^konfidence-(sdk/\\w+|kube)/src/", r#"Severity::\w+,\s*"(\w+)""#));
    let variant = regex(r"(?m)^ +(\w+),$");
    for list in find("^konfidence-types/src/", r"(?ms)^    (\w+(?:Reason|Condition) \{.*?)^    \}") {
        if !UNWRITTEN.iter().any(|name| list.starts_with(name)) {
            names.extend(captures(&variant, list));
        }
    }
    let described = find(r"^docs/(monitoring|\w+/reference)\.md$", r"`(?:konfidence_)?(\w+?)(?:_total|_seconds)?`");
    names.retain(|name| !described.contains(name) && !UNWRITTEN.contains(name));
    names
        .iter()
        .map(|name| format!("describe `{name}` in docs/monitoring.md or in the reference of its domain"))
        .collect()
}
