//! The creation of a Stage's children (R1, R5, R15).

use konfidence_sdk_core::kernel::controller_reference;
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_core::store::{Key, Object, Version};
use konfidence_types::delivery::{
    StageVersion, StageVersionSpec, VectorActivation, VectorActivationSpec, VectorDeployment, VectorDeploymentSpec,
    label,
};
use kube::core::ResourceExt;

use super::{Checked, Rules};
use crate::Action;
use crate::snapshot::{Child, Generation};
use crate::steps::{self, Step, Write, confirm_deployment, confirm_stage};

/// Characters of the hash in the label `vector-ref`.
const VECTOR_HASH: usize = 25;

impl Rules<'_> {
    pub(super) fn create_children(&mut self) -> Checked<bool> {
        let active = self.record.map(|record| self.view.children(record.stage_generation, &record.vector));
        let wanted = self.current.as_ref().filter(|_| !self.is_discarded());
        let missing: Vec<_> = active.iter().chain(wanted).filter_map(|it| self.missing_child(it)).collect();
        let stage = &self.view.stage;
        Ok(missing.into_iter().any(|step| self.draft.propose([confirm_stage(stage)], step))
            || self.create_activation()?)
    }

    /// Returns the step that creates the StageVersion of `generation`, or else its VectorDeployment.
    fn missing_child(&self, generation: &Generation<'_>) -> Option<Step> {
        let (stage, Generation { id, number, vector, .. }) = (self.view.name(), generation);
        match (&generation.version, &generation.deployment) {
            (Child::Missing, _) => {
                let version = StageVersion::new(id, StageVersionSpec::new(stage, *number, *vector));
                let labels = [(label::STAGE_NAME, stage), (label::VECTOR_REF, &fnv(vector, VECTOR_HASH))];
                let version = owned(version, &*self.view.stage, &labels);
                Some(steps::write(Action::CreateVersion, Write::create(&version)))
            }
            (Child::Own(version), Child::Missing) => {
                let deployment = VectorDeployment::new(id, VectorDeploymentSpec::new(*vector));
                let deployment =
                    owned(deployment, *version, &[(label::STAGE_NAME, stage), (label::STAGE_VERSION_NAME, id)]);
                Some(steps::write(Action::CreateDeployment, Write::create(&deployment)))
            }
            _ => None,
        }
    }

    fn create_activation(&mut self) -> Checked<bool> {
        let Some(current) = self.current.as_ref().filter(|_| !self.is_discarded()) else { return Ok(false) };
        let (Some(version), Some(deployment)) = (current.version.own(), current.ready_deployment()) else {
            return Ok(false);
        };
        let uid = deployment.metadata.uid.as_deref();
        match current.activation {
            Child::Missing if self.needs_no_activation(deployment) => Ok(false),
            Child::Missing => {
                // The migration of an active vector has passed, and its objects may have been removed since.
                if !self.is_active(&current.id, uid) {
                    self.migration = self.missing_migration(version, deployment)?;
                }
                let spec = VectorActivationSpec::new(self.view.name(), &current.id, current.vector);
                let activation = owned(VectorActivation::new(&current.id, spec), version, &[]);
                let step = steps::write(Action::CreateActivation, Write::create(&activation));
                Ok(self.migration.is_none() && self.draft.propose([confirm_stage(&self.view.stage)], step))
            }
            // A plan never changes, and the new VectorDeployment may have other results.
            Child::Own(activation) if activation.plan().is_some_and(|plan| Some(&*plan.deployment_uid) != uid) => {
                let delete = Write::delete(&Key::of(activation), Version::of(activation));
                Ok(self
                    .draft
                    .propose([confirm_deployment(deployment)], steps::write(Action::DiscardActivation, delete)))
            }
            _ => Ok(false),
        }
    }
}

/// Returns `child` in the namespace of `owner`, controlled by it and with `labels`.
fn owned<K: Object>(mut child: K, owner: &impl Object, labels: &[(&str, &str)]) -> K {
    child.meta_mut().namespace = owner.namespace();
    child.meta_mut().owner_references = Some(vec![controller_reference(owner)]);
    for (name, value) in labels {
        child.labels_mut().insert((*name).into(), (*value).into());
    }
    child
}
