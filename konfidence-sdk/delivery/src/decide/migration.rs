//! The rule that a migration is never skipped (R13).

use konfidence_sdk_core::kernel::is_controlled_by;
use konfidence_types::delivery::{ArtifactDeployment, StageVersion, VectorDeployment, condition_type};
use kube::core::ResourceExt;

use super::{Checked, Rules};
use crate::Check;

impl Rules<'_> {
    /// Returns what is missing before the vector of `deployment` may be activated.
    pub(super) fn missing_migration(
        &self,
        version: &StageVersion,
        deployment: &VectorDeployment,
    ) -> Checked<Option<String>> {
        self.draft.read([Check::Artifacts])?;
        let (artifacts, id) = (&self.view.live.artifacts, deployment.name_any());
        let uid = deployment.uid().unwrap_or_default();
        let belongs = |artifact: &ArtifactDeployment| artifact.owner_references().iter().any(|owner| owner.uid == uid);
        let unknown = |name: &str, why: &str| {
            let consequence = "so it is not known whether the vector needs a migration; check the deployer";
            Ok(Some(format!("ArtifactDeployment {name} {why}, {consequence}")))
        };

        let named = deployment.status.iter().flat_map(|status| status.resulting_artifact_deployments.values());
        for name in named.map(|reference| &reference.name) {
            match artifacts.items.iter().find(|artifact| artifact.name_any() == *name) {
                None => return unknown(name, "is missing or cannot be read"),
                Some(artifact) if !belongs(artifact) => return unknown(name, "does not belong to this vector"),
                Some(artifact) if artifact.spec.task_manifests.is_none() => {
                    return unknown(name, "lacks spec.taskManifests");
                }
                Some(_) => {}
            }
        }
        for unreadable in &artifacts.unreadable {
            let mut owners = unreadable.raw["metadata"]["ownerReferences"].as_array().into_iter().flatten();
            if owners.any(|owner| owner["uid"] == uid) {
                return unknown(&unreadable.object.name, "cannot be read");
            }
        }

        let has_tasks =
            |artifact: &ArtifactDeployment| artifact.spec.task_manifests.as_ref().is_some_and(|it| !it.is_empty());
        let Some(artifact) = artifacts.items.iter().find(|it| belongs(it) && has_tasks(it)) else { return Ok(None) };
        self.draft.read([Check::Migration(id.clone())])?;
        let has_succeeded = self.view.live.migration.as_deref().is_some_and(|migration| {
            let mut conditions = migration.status.iter().flat_map(|status| &status.conditions);
            is_controlled_by(migration, version)
                && migration.spec.vector == deployment.spec.vector
                && conditions.any(|it| it.type_ == condition_type::MIGRATION_SUCCEEDED && it.status == "True")
        });
        Ok((!has_succeeded).then(|| {
            let artifact = artifact.name_any();
            format!(
                "ArtifactDeployment {artifact} has migration tasks; the deployer must complete VectorMigration {id}"
            )
        }))
    }
}
