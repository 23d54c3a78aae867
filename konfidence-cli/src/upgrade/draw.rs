//! The text that shows the progress of a run.

use konfidence_sdk::text::OneLine;
use konfidence_types::upgrade::{GroupStatus, UpgradeCondition, UpgradeRun};
use kube::ResourceExt;

use crate::format::columns;

/// Number of cells of a progress bar.
const BAR: usize = 20;

/// Returns the escaped lines that show a run.
pub(super) fn draw(run: &UpgradeRun) -> String {
    let status = run.status.clone().unwrap_or_default();
    let line = |text: String| OneLine(text).to_string();
    let state = status.state.as_deref().filter(|state| !state.is_empty()).unwrap_or("not started");
    let counts = status.total_resources.map_or_else(String::new, |total| {
        format!(", {}/{total} upgraded", status.completed_resources.unwrap_or_default())
    });
    let mut lines =
        vec![line(format!("run {} of plan {}: {state}{counts}", run.name_any(), run.spec.upgrade_plan_ref.name))];
    if !status.rollout_groups.is_empty() {
        let headers = ["group", "progress", "upgraded", "failed", "skipped", "awaiting health"].map(String::from);
        lines.push(columns(&headers, &status.rollout_groups.iter().map(row).collect::<Vec<_>>()));
    }
    let left_out = run.condition(UpgradeCondition::LeftOut).into_iter().flat_map(|it| it.message.split("; "));
    lines.extend(left_out.map(|part| line(format!("left out: {part}"))));
    lines.extend(status.failures.iter().map(|failure| {
        line(format!("failed: {}/{} ({}): {}", failure.namespace, failure.name, failure.reason, failure.message))
    }));
    let failed = status.rollout_groups.iter().map(|group| count(group.failed)).fold(0, usize::saturating_add);
    if failed > status.failures.len() {
        lines.push(format!("failed: {} more, which the status has no room for", failed - status.failures.len()));
    }
    // At the end `Held` and `Stalled` repeat the result.
    let holds = |type_| run.condition(type_).filter(|condition| condition.status == "True" && !run.is_terminal());
    for (label, condition) in [
        ("empty", run.condition(UpgradeCondition::EmptyGroups)),
        ("held", holds(UpgradeCondition::Held)),
        ("stalled", holds(UpgradeCondition::Stalled)),
        ("waiting", holds(UpgradeCondition::Waiting)),
        ("result", run.condition(UpgradeCondition::RunSucceeded)),
    ] {
        lines.extend(condition.map(|it| line(format!("{label} ({}): {}", it.reason, it.message))));
    }
    lines.join("\n")
}

fn row(group: &GroupStatus) -> Vec<String> {
    let GroupStatus { name, total, succeeded, failed, skipped, awaiting_health, .. } = group;
    let health = awaiting_health.map_or_else(|| "-".into(), |count| count.to_string());
    vec![name.clone(), bar(group), format!("{succeeded}/{total}"), failed.to_string(), skipped.to_string(), health]
}

fn count(stored: i64) -> usize {
    usize::try_from(stored).unwrap_or_default()
}

/// Draws upgraded, failed, skipped and remaining resources. One resource among thousands still gets a cell.
fn bar(group: &GroupStatus) -> String {
    let counts =
        [group.succeeded, group.failed, group.skipped, group.total.saturating_sub(group.accounted())].map(count);
    let total = counts.into_iter().fold(0, usize::saturating_add).max(1);
    let mut cells = counts.map(|count| (count.saturating_mul(BAR) / total).max(count.min(1)));
    let used: usize = cells.iter().sum();
    if let Some(widest) = cells.iter_mut().max().filter(|_| used > 0) {
        *widest = *widest + BAR - used;
    }
    let cells: String = ["#", "x", "-", "."].iter().zip(cells).map(|(sign, cells)| sign.repeat(cells)).collect();
    format!("[{cells:BAR$}]")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forged_status_adds_no_line_and_no_escape() {
        let drawn = |text: &str| {
            let run = serde_json::json!({"metadata": {}, "spec": {"upgradePlanRef": {"name": text}}, "status": {
                "state": text,
                "rolloutGroups": [{"name": text, "total": 60, "failed": 60}],
                "failures": [{"group": text, "namespace": text, "name": text, "reason": text, "message": text}],
                "conditions": [{"type": "Waiting", "status": "True", "reason": text, "message": text,
                    "lastTransitionTime": "2026-01-01T00:00:00Z"}],
            }});
            draw(&serde_json::from_value(run).expect("a run"))
        };
        let forged = drawn("\u{1b}[2J\nresult: fine");
        assert_eq!(forged.lines().count(), drawn("rye").lines().count(), "{forged}");
        assert!(!forged.contains('\u{1b}') && forged.contains("failed: 59 more"), "{forged}");
    }

    #[test]
    fn a_bar_hides_no_failure_and_keeps_its_width() {
        let bar = |total, succeeded, failed, skipped| {
            bar(&GroupStatus { total, succeeded, failed, skipped, ..GroupStatus::default() })
        };
        assert_eq!(bar(4, 1, 1, 1), "[#####xxxxx-----.....]");
        assert_eq!(bar(10_000, 9_998, 1, 0), "[##################x.]");
        assert_eq!(bar(0, 0, 0, 0), "[                    ]");
        assert_eq!(bar(-1, i64::MAX, i64::MAX, i64::MIN).len(), BAR + 2);
    }
}
