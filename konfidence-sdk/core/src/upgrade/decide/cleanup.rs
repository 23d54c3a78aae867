//! Deletion of runs and their snapshots, and the limits on history (U78 to U81, U96).

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::upgrade::{RUN_FINALIZER, RunState, UpgradeRun};
use kube::core::{ObjectMeta, Resource, ResourceExt};
use serde::Deserialize;
use serde_json::json;

use super::{Checked, Deciding};
use crate::kernel::Write;
use crate::store::{Key, Version};
use crate::upgrade::memory::Subject;
use crate::upgrade::run::{RunExt, Stored};
use crate::upgrade::snapshot::shards;
use crate::upgrade::steps::{self, Step};
use crate::upgrade::{UpgradeAction, UpgradeCheck};

/// Number of scheduled runs of each result that are kept if the plan sets no limit.
const DEFAULT_HISTORY: usize = 100;
/// Maximum number of runs that one decision releases. Each takes live reads, which a conflict would waste.
const MAX_RELEASES: usize = 10;

impl<'a> Deciding<'a> {
    pub(super) fn clean_up(&mut self) -> Checked<()> {
        let view = self.view;
        let ended = view.runs.iter().filter(|run| run.is_terminal() || view.is_unrecorded(run));
        let ended = ended.filter_map(|run| Some((run, release(&run.metadata)?)));
        let ended: Vec<_> = ended.filter(|(run, _)| self.may_write(run)).take(MAX_RELEASES).collect();
        for (run, release) in ended {
            // On an old plan, the result of the run could be lost.
            self.confirm(UpgradeCheck::Plan)?;
            let owned = self.config_maps(run)?.into_iter().filter(|config_map| shards::is_owned(config_map, run));
            self.plan.steps.extend(owned.filter_map(|config_map| delete_config_map(run, config_map)));
            self.plan.push(release);
        }
        // Deleting an unreadable run is the way to free its plan. The garbage collector removes its ConfigMaps.
        for run in view.unreadable.iter().filter(|unreadable| unreadable.object.kind == UpgradeRun::kind(&())) {
            let release = ObjectMeta::deserialize(&run.raw["metadata"]).ok().and_then(|metadata| release(&metadata));
            self.plan.steps.extend(release.map(|step| step.on_failure(crate::kernel::OnFailure::STRICT)));
        }
        self.limit_history();
        Ok(())
    }

    /// Returns the ConfigMaps with names that derive from the run's, whatever their owner, as they are now.
    pub(super) fn config_maps(&self, run: &UpgradeRun) -> Checked<Vec<&'a ConfigMap>> {
        self.confirm(UpgradeCheck::ConfigMaps(run.name().into()))?;
        Ok(self.view.config_maps.get(run.name()).into_iter().flatten().map(|config_map| &**config_map).collect())
    }

    fn limit_history(&mut self) {
        let view = self.view;
        // The write of `lastRun` is an earlier step, unless it is refused.
        let Some(plan) = view.plan.as_ref().filter(|_| self.refusal(&Subject::PlanStatus).is_none()) else { return };
        let limits = [
            (RunState::Completed, plan.spec.successful_runs_history_limit),
            (RunState::Failed, plan.spec.failed_runs_history_limit),
        ];
        for (state, limit) in limits {
            let is_history = |run: &&UpgradeRun| {
                let has_result = run.state() == Some(state) || (state == RunState::Failed && run.is_at_rest());
                has_result
                    && !run.is_deleting()
                    && !is_from_manifest(run)
                    && (limit.is_some() || run.trigger().is_some())
            };
            let kept = limit.map_or(DEFAULT_HISTORY, |limit| limit.try_into().unwrap_or(usize::MAX));
            let surplus: Vec<_> = view.members().rev().filter(is_history).skip(kept).collect();
            for run in surplus.into_iter().rev() {
                if run.superseded_by().and_then(|name| view.run(name)).is_none_or(|successor| !successor.is_active()) {
                    self.delete(run);
                }
            }
        }
    }

    pub(super) fn delete(&mut self, run: &UpgradeRun) {
        if !run.is_deleting() && self.may_write(run) {
            let delete = Write::delete(&Key::of(run), Version::of(run));
            self.plan.push(steps::write(UpgradeAction::DeleteRun(run.name().into()), delete));
        }
    }
}

/// Returns whether the run was applied by kubectl, Helm or an agent such as Flux. If a limit deleted it, the next apply would
/// create it again, and that run would overwrite rollbacks (U96).
fn is_from_manifest(run: &UpgradeRun) -> bool {
    let marks = ["kubectl.kubernetes.io/last-applied-configuration", "meta.helm.sh/release-name"];
    let applied = run.managed_fields().iter().filter(|entry| entry.operation.as_deref() == Some("Apply"));
    marks.iter().any(|mark| run.annotations().contains_key(*mark))
        || applied.filter_map(|it| it.fields_v1.as_ref()).any(|it| !it.0["f:spec"]["f:upgradePlanRef"].is_null())
}

pub(super) fn delete_config_map(run: &UpgradeRun, config_map: &ConfigMap) -> Option<Step> {
    let delete = Write::delete(&Key::of(config_map), Version::of(config_map));
    (!config_map.is_deleting()).then(|| steps::write(UpgradeAction::DeleteSnapshot(run.name().into()), delete))
}

/// Returns the removal of the finalizer from a run that is being deleted and has it.
fn release(metadata: &ObjectMeta) -> Option<Step> {
    let finalizers = metadata.deletion_timestamp.as_ref().and(metadata.finalizers.as_ref())?;
    let others: Vec<_> = finalizers.iter().filter(|finalizer| *finalizer != RUN_FINALIZER).collect();
    let version = Version { uid: metadata.uid.clone()?, resource_version: metadata.resource_version.clone()? };
    let name = metadata.name.as_ref().filter(|_| others.len() < finalizers.len())?;
    let write = Write::patch(&Key::<UpgradeRun>::cluster(name), version, json!({"metadata": {"finalizers": others}}));
    Some(steps::write(UpgradeAction::Release(name.clone()), write))
}
