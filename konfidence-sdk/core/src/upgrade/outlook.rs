//! What happens next to a run or to one of its groups (U119).

use konfidence_types::upgrade::{UpgradeRun, WaitReason};

use super::Upgrades;
use super::run::{RunExt, Stored};
use crate::kernel::FactState::{Active, Blocked, Note, Waiting};
use crate::kernel::{Fact, Reconciler};
use crate::list;
use crate::store::{Key, StoreError};

impl Reconciler<Upgrades> {
    /// Says whether a run now starts resources, or those of `group`: a `target`, and then a `start` or each `wait`. Each
    /// fact has an `id` among its details. Writes nothing.
    ///
    /// # Errors
    /// Any error of the store's reads.
    pub async fn outlook(&self, run: &UpgradeRun, group: Option<&str>) -> Result<Vec<Fact>, StoreError> {
        let (name, groups) = (run.name(), &run.stored().rollout_groups);
        let id = format!("Run/{name} {}", group.unwrap_or_default()).trim_end().to_owned();
        let status = groups.iter().find(|status| Some(&*status.name) == group);
        let text = match status {
            Some(status) => {
                let noun = if status.total == 1 { "resource" } else { "resources" };
                format!("{name} upgrades the {} {noun} of the group {}", status.total, status.name)
            }
            None => format!("{name} continues with the resources that it has not upgraded"),
        };
        let mut facts = vec![Fact::new("target", Note, text).detail("id", &*id)];

        let before = groups.iter().take_while(|other| status.is_some_and(|status| status.name != other.name));
        let before: Vec<_> = before.filter(|other| !other.is_closed()).map(|other| other.name.clone()).collect();
        if !before.is_empty() {
            let text = format!("it waits for the end of {}", list(&before, ", "));
            facts.push(Fact::new("wait", Waiting, text).detail("id", "EarlierGroups"));
        }
        let explanation = self.explain_run(&Key::of(run)).await?;
        let waits = explanation.iter().flat_map(|explanation| explanation.about("wait"));
        // What the current group waits for is no concern of a later one.
        let waits = waits.filter(|wait| before.is_empty() || wait.reason == WaitReason::Suspended.as_str());
        facts.extend(waits.filter(|wait| matches!(wait.state, Waiting | Blocked)).filter_map(|it| worded(run, it)));
        if facts.len() == 1 {
            facts.push(Fact::new("start", Active, "resources are upgraded from now on").detail("id", id));
        }
        Ok(facts)
    }
}

/// Words a wait of the explanation as a clause. Returns `None` if the spec has ended it: an explanation that cannot
/// read the snapshot repeats the stored status.
fn worded(run: &UpgradeRun, wait: &Fact) -> Option<Fact> {
    let current = run.stored().rollout_groups.iter().find(|group| !group.is_closed()).map(|group| &*group.name);
    let is_approved = run.spec.approvals.iter().any(|approval| Some(&*approval.group) == current);
    let text = match wait.reason.parse::<WaitReason>() {
        Ok(WaitReason::Suspended) if !run.is_suspended() => return None,
        Ok(WaitReason::Approval) if is_approved => return None,
        Ok(WaitReason::Suspended) => "it waits until the run is resumed".to_owned(),
        Ok(WaitReason::Approval) => "it waits for the approval of a group".to_owned(),
        Ok(WaitReason::Window) => "it waits for a window".to_owned(),
        Ok(WaitReason::Queued) => "it waits for another run".to_owned(),
        _ => {
            let why = wait.text.strip_prefix(wait.reason).and_then(|rest| rest.strip_prefix(": "));
            format!("it waits ({})", why.unwrap_or(&wait.text))
        }
    };
    Some(Fact::new("wait", wait.state, text).until(wait.until).detail("id", wait.reason))
}
