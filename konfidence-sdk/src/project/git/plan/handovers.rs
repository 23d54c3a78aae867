//! The protections that versions lose when their app is renamed, joined with another one, or split (V62, V134).

use std::sync::Arc;

use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_git::project::internal::{Changes, FROM_FILE, Handover, Recorded};
use konfidence_types::policy::{PolicyTarget, StagePolicy};
use kube::ResourceExt;

use crate::project::entry::Entry;
use crate::store::StoreError;

/// Returns the `recorded` targets, in which a new Stage has the target of the Stage whose field it gets. Its rules are
/// compared with those.
pub(super) fn with_predecessors(recorded: &Recorded, changes: &Changes) -> Recorded {
    let mut all = recorded.clone();
    for Handover { from, to, .. } in &changes.handovers {
        if let Some(target) = recorded.get(from) {
            all.entry(to.clone()).or_insert_with(|| target.clone());
        }
    }
    all
}

fn stage_and_app(name: &str) -> (&str, &str) {
    name.split_once('/').unwrap_or_default()
}

fn covers(target: &PolicyTarget, name: &str) -> bool {
    let (stage, app) = stage_and_app(name);
    target.covers(stage, app)
}

/// Returns the handovers of fields, and a guess for each Stage that goes while another one comes, as with renamed files.
fn with_renames(changes: &Changes) -> Vec<Handover> {
    let mut all = changes.handovers.clone();
    for (from, key) in &changes.gone {
        if changes.handovers.iter().any(|handover| handover.from == *from) {
            continue;
        }
        let (stage, app) = stage_and_app(from);
        let similar = changes.new.iter().find(|new| stage_and_app(new).0 == stage || stage_and_app(new).1 == app);
        all.extend(similar.map(|to| Handover { from: from.clone(), key: key.clone(), to: to.clone() }));
    }
    all
}

impl Entry<'_> {
    /// Returns a sentence about each policy and each failure of a Stage that its successor would not have.
    pub(super) async fn lost_by_handovers(
        &self,
        changes: &Changes,
        policies: &[Arc<StagePolicy>],
    ) -> Result<Vec<String>, StoreError> {
        let mut lost = Vec::new();
        for Handover { from, key, to } in with_renames(changes) {
            let successor = if changes.new.contains(&to) { format!("the new {to}") } else { to.clone() };
            for policy in policies {
                let spec = &policy.spec;
                // The changes of the file's own policies are named gate by gate.
                let is_written = !spec.lifted && !policy.labels().contains_key(FROM_FILE);
                if is_written && covers(&spec.target, &from) && !covers(&spec.target, &to) {
                    let is_freeze = spec.gates.iter().any(|gate| gate.freeze.is_some());
                    let what = if is_freeze { "freeze".into() } else { format!("StagePolicy {}", policy.name_any()) };
                    lost.push(format!("the {what} of {from} does not cover {successor}"));
                }
            }
            let ledger = self.store.get_live(&key).await?.map(|stage| Ledger::of(&*stage)).unwrap_or_default();
            let failure = ledger.failures.first();
            lost.extend(failure.map(|failure| format!("{successor} does not know what {from} does: {failure}")));
        }
        Ok(lost)
    }
}
