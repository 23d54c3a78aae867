//! What a pushed vector changes in the manifests of a stage, for a dialog (W134).

use std::sync::Arc;

use konfidence_sdk_application::format::{StagePlan, difference, remarks, texts};
use konfidence_sdk_application::impact::{Direction, Impact, StoredStage};
use serde_json::Value;

/// Maximum number of lines of a difference in a dialog.
pub(super) const MAX_LINES: usize = 400;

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
