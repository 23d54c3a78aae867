//! The rule that the command and the API approve, push, roll back and retry only through the SDK's entries, which have the guards.

use std::path::Path;

use super::read_sources;
use crate::{TaskResult, pattern};

/// Matches a call of an operation below those entries.
const LOWER: &str = concat!(
    r"\b(Releases|Turn)::new\(|\bpushes(\(\))?\s*\.(publish|rolled_back|needs_approval)\(",
    r"|\bpromotions(\(\))?\s*\.(approve|retry|roll_back)\(",
    r"|\.(approve_(vector|with_comment)|roll_back_to|retry_(as|if|rollout|accepting)|check_hotfixes|(note|promote)_hotfix)\(",
);

/// Returns each such call. The demo only writes its sample data with them.
pub(super) fn violations(root: &Path) -> TaskResult<Vec<String>> {
    let (mut violations, lower) = (Vec::new(), pattern(LOWER));
    for folder in ["konfidence-api/src", "konfidence-cli/src"] {
        for (path, text) in read_sources(&root.join(folder))?.iter().filter(|(path, _)| !path.starts_with("demo")) {
            let code = text.split("mod tests {").next().unwrap_or_default();
            violations.extend(lower.find_iter(code).map(|call| {
                let remedy = "call konfidence_sdk::project::operations::Operations, and put a new guard there";
                format!("{folder}/{} has `{}`, which leaves guards out; {remedy}", path.display(), call.as_str())
            }));
        }
    }
    Ok(violations)
}

#[cfg(test)]
mod tests {
    #[test]
    fn lower_operations_are_found_and_entries_are_not() {
        for (code, is_lower) in [
            ("Releases::new(a, b).approve(", true),
            ("cluster.promotions()\n    .approve(", true),
            ("pushes.publish(", true),
            ("policies.retry_rollout(", true),
            ("operations.approve(", false),
            ("self.operations().retry_promotion(", false),
        ] {
            assert_eq!(crate::pattern(super::LOWER).is_match(code), is_lower, "{code}");
        }
    }
}
