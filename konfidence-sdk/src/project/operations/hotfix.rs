//! The course of a hotfix: a vector for one stage, composed from what that stage serves (D237, D238).

use konfidence_sdk_core::policy;
use konfidence_types::{Stage, VectorPromotion};
use kube::core::ApiResource;

use super::candidate::Course;
use super::{Candidate, PushHost, PushOutcome, PushRequest, Pushed};
use crate::application::RenderedStage;
use crate::project::pushes::{Pushes, PushesError, Snapshot};
use crate::store::{Key, StoreError};

fn stage_among<'a>(stages: &'a [RenderedStage], name: &str) -> Result<&'a RenderedStage, PushesError> {
    let stage = stages.iter().find(|stage| stage.name() == name);
    stage.ok_or_else(|| PushesError::Refused(format!("the vector has no stage {name}: release the files to it first")))
}

impl Pushes<'_> {
    pub(super) async fn hotfix(
        &self,
        name: &str,
        request: &PushRequest,
        host: &impl PushHost,
    ) -> Result<Pushed, PushesError> {
        let (pushes, stage) = self.reaching_with_remedy(name).await?;
        let snapshot = pushes.look(&stage).await?;
        if snapshot.active.is_empty() {
            return Err(PushesError::Refused(format!(
                "stage {name} serves no vector yet: release to it without --hotfix"
            )));
        }
        if !pushes.needs_approval(name).await? {
            return Err(PushesError::Refused(format!(
                "stage {name} needs no approval, so its next vector would end a hotfix unseen: push without --hotfix, or add a \
                 gate `approvals` to its policy"
            )));
        }
        let course = Course { pushes, request, host };
        let (candidate, is_unchanged) = Box::pin(course.prepare_hotfix(name, &snapshot)).await?;
        let outcome = if request.is_dry_run {
            host.review(&candidate).await?;
            PushOutcome::DryRun
        } else if is_unchanged || candidate.origin.vector == snapshot.active {
            PushOutcome::AlreadyServed
        } else {
            Box::pin(course.release_hotfix(name, &candidate)).await?
        };
        Ok(Pushed::new(candidate, outcome))
    }

    /// Returns the pushes whose vectors reach the stage `name`, and the key of that stage.
    pub(super) async fn reaching_with_remedy(&self, name: &str) -> Result<(Self, Key<Stage>), PushesError> {
        self.clone().reaching(name).await.map_err(|error| match error {
            PushesError::Store(StoreError::Forbidden { .. })
            | PushesError::Policy(policy::Refusal::Store(StoreError::Forbidden { .. })) => {
                error.within("", format!("; use the credentials of the job that pushes to {name}"))
            }
            other => other,
        })
    }
}

impl<H: PushHost> Course<'_, H> {
    /// Returns the hotfix, and whether the stage has its content already.
    async fn prepare_hotfix(&self, name: &str, snapshot: &Snapshot) -> Result<(Candidate, bool), PushesError> {
        let (config, composition) = if let Some((config, stages)) = self.request.checked_files()? {
            Box::pin(self.host.examine(config, std::slice::from_ref(stage_among(stages, name)?))).await?;
            (config.clone(), self.compose_files(config, stages, snapshot).await?)
        } else {
            let base = self.base(snapshot).await?;
            let images = self.pinned_images(base.config()).await?;
            (base.config().clone(), self.compose_images(&base, &images)?)
        };
        let is_unchanged = composition.is_unchanged;
        Ok((self.candidate(&config, composition, snapshot, Some(name)).await?, is_unchanged))
    }

    async fn release_hotfix(&self, name: &str, candidate: &Candidate) -> Result<PushOutcome, PushesError> {
        let (pushes, origin) = (&self.pushes, &candidate.origin);
        if let Some((other, _)) =
            pushes.rollout_before(stage_among(candidate.pinned.stages(), name)?, &origin.vector).await?
        {
            return Err(PushesError::Refused(format!(
                "{other} is on its way into {name}, and a hotfix would undo it: wait for it, or run `konfidence abort \
                 stage/{name} -n {}`; nothing was pushed",
                pushes.project
            )));
        }
        self.store(candidate).await?;
        let noted = pushes.note_hotfix(origin).await;
        noted.map_err(|error| error.within("a hotfix needs the permissions of a push: ", "; it was not promoted"))?;
        // A CI job may not promote.
        if !self.host.may("create", &ApiResource::erase::<VectorPromotion>(&()), pushes.project, None).await? {
            return Ok(PushOutcome::AwaitsPromotion(pushes.flow_into(name).await?));
        }
        let user = self.host.user().await?;
        Ok(PushOutcome::Promoted(pushes.promote_hotfix(name, origin, &user).await?))
    }
}
