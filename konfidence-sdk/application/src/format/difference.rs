//! The difference between two sets of manifests, for the console and for `konfidence diff` (W134, D14, D107).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use similar::TextDiff;

use super::StagePlan;

/// Maximum number of characters of a line, in a difference that may be cut.
const MAX_WIDTH: usize = 300;

/// Returns the lines of a unified difference between two sets of objects, each given by its kind and name. It ends
/// after `max_lines`, and with `usize::MAX` nothing is cut.
pub fn difference(
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
    max_lines: usize,
) -> Vec<String> {
    let (mut lines, width) = (Vec::new(), if max_lines == usize::MAX { usize::MAX } else { MAX_WIDTH });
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
                changes
                    .lines()
                    .skip(1)
                    .map(|line| if line.starts_with("@@") { " …".into() } else { line.chars().take(width).collect() }),
            );
        }
        if lines.len() > max_lines {
            lines.truncate(max_lines);
            lines.push("Further changes are not shown.".into());
            break;
        }
    }
    lines
}

/// Returns a line for each thing that an approver has to know about the release of `after`, and cannot see in its objects.
pub fn remarks(before: Option<&StagePlan>, after: Option<&StagePlan>) -> Vec<String> {
    after.iter().flat_map(|plan| plan.remarks(before)).map(|remark| format!("Note: {remark}.")).collect()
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
            super::difference(&objects("1"), &objects("2"), 400),
            ["Deployment web", "-a: 1", "+a: 2", "Secret login", "  It changes. Its content is not shown."]
        );
    }
}
