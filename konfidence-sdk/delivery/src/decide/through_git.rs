//! The activation of a vector that git has. It routes nothing, so it is one write of the Stage, without a VectorActivation (V174).
//!
//! A vector may begin to run only after the Stage was given a newer one (V21). That one may wait for days as a pull request.
//! Meanwhile the older one serves, and a revert or a rollback has to return to it.

use konfidence_sdk_core::marks::{MARK, Marked};
use konfidence_sdk_core::release::stages::git_target;
use konfidence_types::Conditions;
use konfidence_types::delivery::condition_type::VECTOR_ACTIVATED;
use konfidence_types::delivery::{
    ActivationPlan, StageVersion, VectorActivation, VectorActivationSpec, VectorDeployment,
};
use kube::ResourceExt;

use super::Rules;
use super::activation::HISTORY;
use crate::Action;
use crate::snapshot::{Child, Standing};
use crate::steps::{self, Write, confirm_deployment};

impl Rules<'_> {
    /// Returns whether git has the vector of `version` in place of the active one.
    pub(super) fn is_in_git(&self, version: &StageVersion) -> bool {
        let displacer = self.record.and_then(|record| self.displacer(record));
        git_target(&self.view.targets).is_some() && displacer.as_ref() == Some(&version.spec.vector)
    }

    /// Returns whether nothing is left to an activation of `deployment`: no route, no migration, and no step of a policy.
    pub(super) fn needs_no_activation(&self, deployment: &VectorDeployment) -> bool {
        let stage = &*self.view.stage;
        let has_results = deployment.status.as_ref().is_some_and(|status| {
            status.deployment_results.is_some() || !status.resulting_artifact_deployments.is_empty()
        });
        git_target(&self.view.targets).is_some()
            && !has_results
            && (!stage.has(&MARK) || stage.value(&MARK).is_some_and(|mark| !mark.rollout))
            && self.record.is_none_or(|record| record.rules.is_empty())
            && matches!(self.view.standing(), Standing::Absent | Standing::NotServed | Standing::Foreign)
    }

    /// Returns an activation that is never stored, with its plan.
    fn implied_activation(
        &self,
        version: &StageVersion,
        deployment: &VectorDeployment,
    ) -> (VectorActivation, ActivationPlan) {
        let (id, uid) = (version.name_any(), deployment.uid().unwrap_or_default());
        let spec = VectorActivationSpec::new(self.view.name(), &id, &version.spec.vector);
        (VectorActivation::new(&id, spec), ActivationPlan::new(&id, &uid, version.spec.stage_generation, Vec::new()))
    }

    /// Plans the commit of the current vector if that runs and needs no activation, and returns whether it is due.
    pub(super) fn activate_in_git(&mut self) -> bool {
        let current = self.current.as_ref().filter(|it| matches!(it.activation, Child::Missing));
        let Some((version, deployment)) = current.and_then(|it| it.version.own().zip(it.ready_deployment())) else {
            return false;
        };
        let (activation, plan) = self.implied_activation(version, deployment);
        self.needs_no_activation(deployment)
            && self.abort().is_none()
            && !self.is_active(&plan.vector_deployment, Some(&plan.deployment_uid))
            && self.commit(&activation, &plan)
    }

    /// Returns the activation that the newest StageVersion in git implies, among those that have been active (R69).
    pub(super) fn last_active_in_git(&self) -> Option<(VectorActivation, ActivationPlan)> {
        let view = self.view;
        git_target(&view.targets)?;
        let activated = view.own_versions().filter(|version| version.is(VECTOR_ACTIVATED));
        let version = activated.max_by_key(|version| view.counted(version.spec.stage_generation))?;
        let deployment = view.children(version.spec.stage_generation, &version.spec.vector).deployment.own()?;
        Some(self.implied_activation(version, deployment))
    }

    /// Plans the write that makes an overtaken vector the active one, and returns whether that is due.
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

        let ((activation, plan), vector) = (self.implied_activation(version, deployment), &version.spec.vector);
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
