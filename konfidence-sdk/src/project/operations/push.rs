//! The course of a push: of the files, or of a service's images alone (D11, D12, D151, D157).

use konfidence_sdk_core::policy::internal::accept_adoption;
use konfidence_types::Stage;

use futures::future::join;

use super::candidate::Course;
use super::turn::Place;
use super::{Candidate, Notice, PushHost, PushOutcome, PushRequest, Pushed};
use crate::application::{Config, RenderedStage};
use crate::project::pushes::{Publication, Pushes, PushesError, RolledBack, Snapshot};
use crate::store::Key;

impl Pushes<'_> {
    pub(super) async fn push(&self, request: &PushRequest, host: &impl PushHost) -> Result<Pushed, PushesError> {
        let files = request.checked_files()?;
        let (pushes, first) = match files {
            // A Landscape that was just applied does not name its namespace yet.
            Some((config, stages)) => (
                self.clone().to_template(&config.template()),
                Key::new(stages[0].landscape_namespace(), stages[0].name()),
            ),
            None => self.find_first(request.stage.as_deref()).await?,
        };
        let course = Course { pushes, request, host };
        let mut place = Place::new(first, request);
        let result = match files {
            Some((config, stages)) => Box::pin(course.push_files(&mut place, config, stages)).await,
            None => Box::pin(course.push_images(&mut place)).await,
        };
        if place.may_be_queued {
            course.pushes.leave(&place.turn).await;
        }
        result
    }

    /// Finds the first stage by the flow from the project's template, or checks that the `named` one takes pushes.
    async fn find_first(&self, named: Option<&str>) -> Result<(Self, Key<Stage>), PushesError> {
        let Some(name) = named else {
            return match self.first_stage().await {
                Err(error @ PushesError::NoApplication) => {
                    Err(error.within("", "; name a stage that takes its own pushes with --stage"))
                }
                first => Ok((self.clone(), first?)),
            };
        };
        let (pushes, stage) = self.reaching_with_remedy(name).await?;
        let first = pushes.first_stage().await?;
        if first != stage {
            let remedy = format!("name that with --stage, or release a correction with --hotfix {name}");
            return Err(PushesError::Invalid(format!(
                "stage {name} gets what is pushed to {}: {remedy}",
                first.name()
            )));
        }
        Ok((pushes, stage))
    }
}

impl<H: PushHost> Course<'_, H> {
    async fn push_files(
        &self,
        place: &mut Place,
        config: &Config,
        stages: &[RenderedStage],
    ) -> Result<Pushed, PushesError> {
        // A push that the cluster cannot take must not wait for its turn first. Any other is prepared during the examination.
        let preparing = async {
            let snapshot = self.pushes.look(&place.first).await?;
            if self.takes_turns(&snapshot) {
                return Ok(None);
            }
            Box::pin(self.prepare_files(config, stages, snapshot)).await.map(Some)
        };
        let (examined, prepared) = join(Box::pin(self.host.examine(config, stages)), preparing).await;
        if self.request.is_dry_run
            && let Ok(Some((candidate, snapshot))) = prepared
        {
            let result = self.rehearse(candidate, &snapshot).await;
            return examined.and(result);
        }
        // What the cluster lacks also explains a template or a Stage that cannot be read.
        let mut prepared = examined.and(prepared)?;
        loop {
            let (candidate, snapshot) = if let Some(prepared) = prepared.take() {
                prepared
            } else {
                let snapshot = self.pushes.look(&place.first).await?;
                let snapshot = Box::pin(self.await_turn(place, snapshot, &stages[0])).await?;
                Box::pin(self.prepare_files(config, stages, snapshot)).await?
            };
            if let Some(pushed) = Box::pin(self.publish(place, candidate, &snapshot)).await? {
                return Ok(pushed);
            }
        }
    }

    async fn prepare_files(
        &self,
        config: &Config,
        stages: &[RenderedStage],
        snapshot: Snapshot,
    ) -> Result<(Candidate, Snapshot), PushesError> {
        let composition = self.compose_files(config, stages, &snapshot).await?;
        Ok((self.candidate(config, composition, &snapshot, None).await?, snapshot))
    }

    async fn push_images(&self, place: &mut Place) -> Result<Pushed, PushesError> {
        let request = self.request;
        let mut snapshot = self.pushes.look(&place.first).await?;
        let mut base = self.base(&snapshot).await?;
        // A mistake is reported before the wait, and the image is the one that the job has just built.
        self.compose_images(&base, &request.images)?;
        let images = self.pinned_images(base.config()).await?;
        let mut read = snapshot.active.clone();
        loop {
            let is_rerun =
                request.version.is_none() && request.forgotten_images.is_empty() && snapshot.has_latest_of(&images);
            if !is_rerun {
                snapshot = Box::pin(self.await_turn(place, snapshot, &base.stages()[0])).await?;
            }
            if snapshot.active != read {
                base = self.base(&snapshot).await?;
                read.clone_from(&snapshot.active);
            }
            let composition = self.compose_images(&base, &images)?;
            let is_unchanged = composition.is_unchanged && !request.replaces;
            let candidate = self.candidate(base.config(), composition, &snapshot, None).await?;
            if request.is_dry_run {
                return self.rehearse(candidate, &snapshot).await;
            }
            if is_unchanged && (request.version.is_none() || snapshot.origins().of(&candidate.origin.vector).is_some())
            {
                let retried = Vec::from_iter(self.rerun_hook(&snapshot, &snapshot.active).await?);
                return Ok(Pushed { retried, ..Pushed::new(candidate, PushOutcome::AlreadyServed) });
            }
            if let Some(pushed) = Box::pin(self.publish(place, candidate, &snapshot)).await? {
                return Ok(pushed);
            }
            snapshot = self.pushes.look(&place.first).await?;
        }
    }

    async fn rehearse(&self, candidate: Candidate, snapshot: &Snapshot) -> Result<Pushed, PushesError> {
        self.host.review(&candidate).await?;
        self.require_consent_to_rolled_back(&candidate, snapshot).await?;
        Ok(Pushed::new(candidate, PushOutcome::DryRun))
    }

    /// Checks, stores and publishes a vector. Returns `None` if another push was first.
    async fn publish(
        &self,
        place: &mut Place,
        candidate: Candidate,
        snapshot: &Snapshot,
    ) -> Result<Option<Pushed>, PushesError> {
        let (first, vector) = (&candidate.pinned.stages()[0], &candidate.origin.vector);
        if self.request.replaces {
            self.require_right_to_replace(first, vector).await?;
        }
        if self.is_among_services(snapshot) {
            for line in snapshot.left_out(&candidate.origin) {
                self.tell(line).await?;
            }
        }
        self.require_consent_to_rolled_back(&candidate, snapshot).await?;
        self.store(&candidate).await?;
        let mut retried =
            if self.request.accepts_adoption { self.accept_adoption(&candidate).await? } else { Vec::new() };
        let publication = self.pushes.publish(&place.turn, snapshot, &candidate.origin).await?;
        if let Publication::Overtaken(other) = publication {
            return self.tell(format!("{other} was published first, so this push begins again")).await.map(|()| None);
        }
        place.may_be_queued = false;
        self.host.notify(Notice::Published(publication == Publication::New)).await?;
        retried.extend(self.rerun_hook(snapshot, vector).await?);
        // The vector is published already, so no other that has waited can take the place.
        let replaced = if self.request.replaces { self.replace(first, vector).await? } else { None };
        Ok(Some(Pushed { candidate, outcome: PushOutcome::Published, retried, replaced }))
    }

    /// Refuses to bring an image or files again to a stage that has rolled back from them, unless a person will see that first.
    async fn require_consent_to_rolled_back(
        &self,
        candidate: &Candidate,
        snapshot: &Snapshot,
    ) -> Result<(), PushesError> {
        if !self.is_among_services(snapshot) {
            return Ok(());
        }
        let all = self.pushes.rolled_back(snapshot, &candidate.origin, &candidate.pinned.stages()[1..]).await?;
        for RolledBack { stage, change, image, needs_approval } in all {
            if !self.request.allows_rolled_back && !needs_approval {
                let correction = image.map_or("of the files".into(), |name| format!("with --image {name}=REF"));
                return Err(PushesError::Refused(format!(
                    "this vector would bring to {stage} the {change}, and {stage} needs no approval: push a correction \
                     {correction}, or confirm it with --allow-rolled-back; nothing was pushed"
                )));
            }
            self.tell(format!("warning: this vector brings to {stage} the {change}")).await?;
        }
        Ok(())
    }

    /// Keeps the deployer from stopping first releases, and returns the stages in which that has retried the vector.
    async fn accept_adoption(&self, candidate: &Candidate) -> Result<Vec<String>, PushesError> {
        let (vector, user) = (&candidate.origin.vector, self.host.user().await?);
        let mut retried = Vec::new();
        for stage in candidate.pinned.stages() {
            let name = stage.name();
            match accept_adoption(&self.pushes.policies, &self.pushes.stage_name(name), vector, &user).await {
                Ok(done) => {
                    retried.extend((done.changed && done.object.spec.vector == *vector).then(|| name.to_owned()));
                }
                Err(why) => {
                    let consequence =
                        "if its first release would lose anything there, it stops until an approver accepts that";
                    self.tell(format!(
                        "warning: --skip-adoption-check does not reach stage {name} ({why}): {consequence}"
                    ))
                    .await?;
                }
            }
        }
        Ok(retried)
    }
}
