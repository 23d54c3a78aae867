//! The difference between two sets of manifests, for a dialog and for `konfidence diff` (W134, D14, D107).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use konfidence_sdk::application::format::{StagePlan, texts};
use konfidence_sdk::application::impact::{Direction, Impact, StoredStage};
use serde_json::Value;
use similar::TextDiff;

/// Maximum number of lines of a difference in a dialog.
pub(super) const MAX_LINES: usize = 400;
/// Maximum number of characters of a line in a dialog.
const MAX_WIDTH: usize = 300;

/// The plan and the objects that a pushed vector has for a stage.
type Side = (Option<StagePlan>, Vec<Value>);

/// What a pushed vector changes in a stage, for a dialog.
pub(crate) struct Change {
    pub(crate) impact: Impact,
    pub(crate) summary: Vec<String>,
    /// The remarks, and then the difference.
    pub(crate) lines: Arc<Vec<String>>,
}

impl Change {
    pub(super) fn between(before: Side, after: Side, direction: Direction) -> Self {
        let mut lines = remarks(before.0.as_ref(), after.0.as_ref());
        lines.extend(difference(&texts(&before.1), &texts(&after.1), MAX_LINES));
        let [running, wanted] = [before, after].map(|(plan, objects)| Some(StoredStage::new(plan?, objects)));
        let summary = wanted
            .as_ref()
            .zip(running.as_ref())
            .map(|(wanted, running)| wanted.summary(running, MAX_LINES / 10))
            .unwrap_or_default();
        let impact = wanted.map(|wanted| Impact::between(running.as_ref(), &wanted, direction));
        Self { impact: impact.unwrap_or_default(), summary, lines: Arc::new(lines) }
    }
}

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
            super::difference(&objects("1"), &objects("2"), super::MAX_LINES),
            ["Deployment web", "-a: 1", "+a: 2", "Secret login", "  It changes. Its content is not shown."]
        );
    }
}
