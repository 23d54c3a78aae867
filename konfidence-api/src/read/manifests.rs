//! The difference between the manifests of two Preparations, for a dialog (W134).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use similar::TextDiff;

/// Maximum number of lines of a difference, and of characters of a line.
const MAX_LINES: usize = 400;
const MAX_WIDTH: usize = 300;

/// Returns the lines of a unified difference between two sets of objects, each given by its kind and name.
pub(super) fn difference(before: &BTreeMap<String, String>, after: &BTreeMap<String, String>) -> Vec<String> {
    let mut lines = Vec::new();
    for name in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
        let [old, new] = [before, after].map(|objects| objects.get(name).map_or("", String::as_str));
        if old == new {
            continue;
        }
        lines.push(name.clone());
        // A viewer of Preparations need not be allowed to read Secrets.
        if name.starts_with("Secret ") {
            lines.push("  It changes. Its content is not shown.".into());
        } else {
            let changes = TextDiff::configure()
                .timeout(Duration::from_millis(100))
                .diff_lines(old, new)
                .unified_diff()
                .context_radius(2)
                .missing_newline_hint(false)
                .to_string();
            lines.extend(
                changes.lines().skip(1).map(|line| {
                    if line.starts_with("@@") { " …".into() } else { line.chars().take(MAX_WIDTH).collect() }
                }),
            );
        }
        if lines.len() > MAX_LINES {
            lines.truncate(MAX_LINES);
            lines.push("Further changes are not shown.".into());
            break;
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    #[test]
    fn w134_a_secret_changes_without_showing_its_content() {
        let objects = |value: &str| {
            [("Deployment web", value), ("Secret login", value), ("Service web", "same")]
                .map(|(name, text)| (name.into(), format!("a: {text}\n")))
                .into()
        };
        assert_eq!(
            super::difference(&objects("1"), &objects("2")),
            ["Deployment web", "-a: 1", "+a: 2", "Secret login", "  It changes. Its content is not shown."]
        );
    }
}
