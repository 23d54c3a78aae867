//! A vector that git has, and that has begun to run only after the Stage was given a newer one (V21).
//!
//! The newer one may wait for days as a pull request. Meanwhile this one serves, and a revert or a rollback has to return to it.

use konfidence_sdk_core::release::stages::git_target;
use konfidence_types::delivery::{ActivationPlan, StageVersion, VectorActivation, VectorActivationSpec};
use kube::ResourceExt;

use super::Rules;
use super::activation::HISTORY;
use crate::Action;
use crate::steps::{self, Write, confirm_deployment};

impl Rules<'_> {
    /// Returns whether git has the vector of `version` in place of the active one.
    pub(super) fn is_in_git(&self, version: &StageVersion) -> bool {
        let displacer = self.record.and_then(|record| self.displacer(record));
        git_target(&self.view.targets).is_some() && displacer.as_ref() == Some(&version.spec.vector)
    }

    /// Plans the write that makes such a vector the active one, and returns whether that is due.
    pub(super) fn activate_overtaken(&mut self) -> bool {
        let view = self.view;
        // Only the vector that the Stage asks for can pass the steps of a policy, and no other one may skip them.
        let Some(active) = self.record.filter(|_| git_target(&view.targets).is_some() && !self.has_rollout()) else {
            return false;
        };
        let is_between = |version: &&StageVersion| {
            (active.stage_generation + 1..view.wanted_generation()).contains(&version.spec.stage_generation)
        };
        let mut between = view.own_versions().filter(is_between);
        let running = between.find_map(|version| {
            Some((version, view.children(version.spec.stage_generation, &version.spec.vector).ready_deployment()?))
        });
        let Some((version, deployment)) = running else { return false };

        let (id, vector) = (version.name_any(), &version.spec.vector);
        let activation = VectorActivation::new(&id, VectorActivationSpec::new(view.name(), &id, vector));
        let uid = deployment.uid().unwrap_or_default();
        let plan = ActivationPlan::new(&id, &uid, version.spec.stage_generation, Vec::new());
        let mut record = self.new_record(&activation, &plan, None, Vec::new());
        record.previous = Some(active.stage_version.clone());
        let write = Write::edit_status(&*view.stage, |stage| {
            let status = stage.status.get_or_insert_default();
            status.vector_history.insert(0, vector.clone());
            status.vector_history.truncate(HISTORY);
            status.active = Some(record.into());
        });
        let created = version.creation_timestamp().map_or(self.draft.now(), |time| time.0.min(self.draft.now()));
        let action = Action::Commit { took: self.draft.now().duration_since(created) };
        self.draft.propose([confirm_deployment(deployment)], steps::write(action, write))
    }
}
