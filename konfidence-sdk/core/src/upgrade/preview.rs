//! Preview of a plan: the snapshot that a run would take now, without any write (U98).

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::upgrade::{ResourceRef, UpgradePlan};
use serde::Serialize;

use super::plan::ValidPlan;
use super::run::revision_name;
use super::snapshot::{Entry, Group, Ignored, LeftOut, PIN, Snapshot};
use super::view::unreadable_message;
use super::{BindingScope, UpgradeMemory, UpgradeRefusal, UpgradeView, Upgrades};
use crate::kernel::gate::Verdict;
use crate::kernel::{Reader, Reconciler};
use crate::store::Key;

/// What a manual run of a plan would do if it were created now. Its texts are not escaped.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Preview {
    /// Name of the Promise.
    pub promise: String,
    /// The target version.
    pub to: String,
    /// The plan's next trigger.
    pub next_run_at: Option<Timestamp>,
    /// All groups in their order, also the empty ones.
    pub groups: Vec<GroupPreview>,
    /// The resources of the Promise that are in no group, by reason.
    pub ignored: BTreeMap<&'static str, Vec<ResourceRef>>,
    /// The entries that a scheduled run would ignore too, by reason (U63, U107). Empty without a schedule.
    pub ignored_when_scheduled: BTreeMap<&'static str, Vec<ResourceRef>>,
    /// Likely mistakes: a missing revision or kind, selectors that match nothing, a fleet that is not pinned.
    pub warnings: Vec<String>,
}

/// One group of a [`Preview`].
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct GroupPreview {
    /// Name of the group.
    pub name: String,
    /// Maximum number of resources in flight; `None`: no limit.
    pub limit: Option<usize>,
    /// Number of failures that are tolerated.
    pub max_failures: usize,
    /// Descriptions of what the group waits for, in the order in which it does.
    pub gates: Vec<String>,
    /// The next opening of its windows, if they are closed now.
    pub next_window_at: Option<Timestamp>,
    /// The entries, in the order of their starts.
    pub resources: Vec<Entry>,
}

impl Reconciler<Upgrades> {
    /// Previews a plan, which need not be stored. Lists bindings, revisions and plans; writes nothing.
    ///
    /// ```
    /// # use konfidence_sdk::store::MemoryStore;
    /// # use konfidence_sdk::types::upgrade::{RolloutGroup, UpgradePlan, UpgradePlanSpec};
    /// # use konfidence_sdk::upgrade::{UpgradeSettings, Upgrades};
    /// let plan = UpgradePlan::new("ovens", UpgradePlanSpec::new("oven", ["v1"], "v2", [RolloutGroup::rest("all")]));
    /// let upgrades = Upgrades::over(MemoryStore::new(), UpgradeSettings::default());
    /// let preview = futures::executor::block_on(upgrades.preview(&plan)).unwrap();
    /// assert!(preview.groups[0].resources.is_empty() && preview.warnings[0].contains("not found"));
    /// ```
    ///
    /// # Errors
    /// An [`UpgradeRefusal`] if the plan is invalid or a read fails.
    pub async fn preview(&self, plan: &UpgradePlan) -> Result<Preview, UpgradeRefusal> {
        let valid =
            ValidPlan::new(plan).map_err(|invalid| UpgradeRefusal::PlanInvalid { plan: Key::of(plan), invalid })?;
        let (read, mut view) = (Reader::cached(self.store()).live(), UpgradeView::default());
        view.load_plan(&read, Arc::new(plan.clone()), &UpgradeMemory::default()).await?;
        view.load_revisions(&read, valid.promise()).await?;
        view.load_bindings(&read, &BindingScope::Promise(valid.promise().into())).await?;

        let now = self.clock().now();
        let (snapshot, left_out) = Snapshot::take(&valid, &view.fleet, None, now);
        let (warnings, ignored) = (warnings(&valid, &view, &snapshot, &left_out), left_out.resources);
        let scheduled = valid.triggers.as_ref().map(|_| Snapshot::take(&valid, &view.fleet, Some(&view.rivals), now).1);
        let only_scheduled = scheduled.into_iter().flat_map(|it| it.resources).filter_map(|(reason, mut resources)| {
            resources.retain(|it| ignored.get(&reason).is_none_or(|also| also.binary_search(it).is_err()));
            (!resources.is_empty()).then_some((reason, resources))
        });
        Ok(Preview {
            promise: valid.promise().into(),
            to: valid.to().into(),
            next_run_at: valid.triggers.as_ref().and_then(|triggers| triggers.next_after(now)),
            groups: snapshot.groups.into_iter().map(|frozen| group(frozen, now)).collect(),
            ignored_when_scheduled: only_scheduled.map(|(reason, resources)| (reason.text(), resources)).collect(),
            ignored: ignored.into_iter().map(|(reason, resources)| (reason.text(), resources)).collect(),
            warnings,
        })
    }
}

fn group(group: Group, now: Timestamp) -> GroupPreview {
    let (rules, window) = (&group.rules, group.rules.windows.verdict(now));
    let gates = [
        rules.needs_approval.then(|| "approval".into()),
        match &window {
            Verdict::Wait { message, .. } => Some(message.clone()),
            _ => rules.windows.next_change(now).map(|at| format!("window open until {at}")),
        },
        rules.health_timeout.map(|_| format!("healthy within {}", rules.health_timeout_text())),
        rules.spec.wait_after.as_ref().map(|duration| format!("soak for {duration}")),
    ];
    GroupPreview {
        name: group.name().into(),
        limit: rules.limit(group.entries.len()),
        max_failures: group.tolerance(),
        // An empty group is closed at once (U40).
        gates: gates.into_iter().flatten().filter(|_| !group.entries.is_empty()).collect(),
        next_window_at: window.until(),
        resources: group.entries,
    }
}

fn warnings(plan: &ValidPlan, view: &UpgradeView, snapshot: &Snapshot, left_out: &LeftOut) -> Vec<String> {
    if let Some(not_served) = &view.not_served {
        return vec![not_served.clone()];
    }
    let (promise, to) = (plan.promise(), plan.to());
    let revision = match view.revision(promise, to) {
        Ok(Some(_)) => None,
        Ok(None) => Some(format!("{} not found: a run would wait for it", revision_name(promise, to))),
        Err(unreadable) => Some(unreadable_message(unreadable)),
    };
    let unmatched = left_out
        .empty_groups
        .iter()
        .map(|group| format!("the selectors of group \"{group}\" match no binding of {promise}, so it proves nothing"));
    let is_empty = snapshot.groups.iter().all(|group| group.entries.is_empty());
    let unpinned = (is_empty && left_out.resources.contains_key(&Ignored::Floating))
        .then(|| format!("a run would upgrade nothing, and Kratix moves bindings that follow latest at once: {PIN}"));
    revision.into_iter().chain(unmatched).chain(unpinned).chain(left_out.hold.clone()).collect()
}
