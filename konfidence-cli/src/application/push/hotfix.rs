//! `konfidence push --hotfix`: a vector for one stage, composed from what that stage serves (D237, D238).

use konfidence_sdk::application::services::Composition;
use konfidence_sdk::application::{Config, RenderedStage};
use konfidence_sdk::promotion::split_vector;
use konfidence_types::VectorPromotion;
use kube::ResourceExt;
use kube::api::ApiResource;

use super::turn::{Place, Project, failure};
use super::{Candidate, Push, announce, render};
use crate::application::config::ConfigFile;
use crate::application::{follow, may, preflight, usage};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::vector::Reader;

/// Returns the stage `name` of a vector, as a list of one.
fn only<'a>(stages: &'a [RenderedStage], name: &str) -> Result<&'a [RenderedStage], Failure> {
    let stage = stages.iter().find(|stage| stage.name() == name).map(std::slice::from_ref);
    stage.ok_or_else(|| Failure::Refused(format!("the vector has no stage {name}: release the files to it first")))
}

impl Push {
    pub(super) async fn push_hotfix(mut self, name: &str, reader: &Reader) -> Result<(), Failure> {
        let file = self.files_of_hotfix().await?;
        let cluster = self.cluster.connect().await?;
        let project = Project::at(&cluster, name).await?;
        let place = project.look().await?;
        if place.active.is_empty() {
            return Err(Failure::Refused(format!("stage {name} serves no vector yet: release to it without --hotfix")));
        }
        if !project.pushes.needs_approval(name).await? {
            return Err(Failure::Refused(format!(
                "stage {name} needs no approval, so its next vector would end a hotfix unseen: push without --hotfix, or add a \
                 gate `approvals` to its policy"
            )));
        }
        let (config, composition) = Box::pin(self.compose_hotfix(name, file.as_ref(), &place, reader)).await?;
        let is_unchanged = composition.is_unchanged;
        let origin = self.origin.read(&cluster, file.as_ref().map_or("".as_ref(), |file| &file.folder)).await;
        let candidate = Box::pin(self.candidate(&config, composition, (&place, reader), None, &origin)).await?;
        if self.dry_run {
            return self.show(&candidate, &place);
        }
        if is_unchanged || candidate.origin.vector == place.active {
            self.report(format!("{} has that already, so nothing was pushed", place.active))?;
            return self.print_data(&candidate.artifacts, false, &[]);
        }
        let stage = only(candidate.pinned.stages(), name)?;
        if let Some((other, _)) = project.pushes.rollout_before(&stage[0], &candidate.origin.vector).await? {
            return Err(Failure::Refused(format!(
                "{other} is on its way into {name}, and a hotfix would undo it: wait for it, or run `konfidence abort \
                 stage/{name} -n {}`; nothing was pushed",
                cluster.namespace
            )));
        }
        announce(&candidate.changes);
        self.store(&candidate.artifacts, reader).await?;
        project.pushes.note_hotfix(&candidate.origin).await.map_err(|error| {
            failure(&cluster, error)
                .within(|why| format!("a hotfix needs the rights of a push: {why}; it was not promoted"))
        })?;
        let outcome = Box::pin(self.promote_hotfix(&cluster, &project, &candidate, stage)).await;
        self.print_data(&candidate.artifacts, false, &candidate.changes)?;
        outcome
    }

    /// Checks the options and sets the project. The checkout may have unfinished work, so its files count only on request.
    async fn files_of_hotfix(&mut self) -> Result<Option<ConfigFile>, Failure> {
        if self.with_files {
            let file = self.values.apply(self.file.load()?).await?;
            self.cluster.namespace.get_or_insert_with(|| file.config.project.clone());
            return Ok(Some(file));
        }
        if self.values.is_given() || (!self.images.is_given() && self.forget_image.is_empty()) {
            return Err(Failure::Usage(
                "--hotfix releases the images of --image NAME=REF alone: add --with-files for files and values".into(),
            ));
        }
        let project = match self.project.clone().or(self.cluster.namespace.clone()) {
            Some(project) => project,
            None => {
                self.file
                    .load()
                    .map_err(|why| why.within(|why| format!("{why}; or name the project with --project")))?
                    .config
                    .project
            }
        };
        self.cluster.namespace = Some(project.clone());
        self.project = Some(project);
        Ok(None)
    }

    /// Returns the line of the stage `name` and the content of its hotfix.
    async fn compose_hotfix(
        &self,
        name: &str,
        file: Option<&ConfigFile>,
        place: &Place<'_>,
        reader: &Reader,
    ) -> Result<(Config, Composition), Failure> {
        let Some(file) = file else {
            let base = place.base(reader).await?;
            let images = self.with_digests(base.config(), reader).await?;
            let composition = Composition::of_images(&base, &images, &self.forget_image).map_err(usage)?;
            return Ok((base.config().clone(), composition));
        };
        let line = file.config.line_with(name).map_err(usage)?;
        reader.admit(&line.repository("vector")?)?;
        let stages = render(file, &line).await?;
        Box::pin(preflight::require(place.cluster, &line, only(&stages, name)?, false)).await?;
        let composition = self.compose(&line, stages, place.base_of_files(reader).await?.as_ref())?;
        Ok((line, composition))
    }

    /// Promotes the stored hotfix and follows it. A CI job may not promote, so it leaves that to a person.
    async fn promote_hotfix(
        &self,
        cluster: &Cluster,
        project: &Project<'_>,
        Candidate { origin, template, .. }: &Candidate,
        stage: &[RenderedStage],
    ) -> Result<(), Failure> {
        let name = stage[0].name();
        let namespace = &cluster.namespace;
        if !may(cluster, "create", &ApiResource::erase::<VectorPromotion>(&()), namespace, None).await? {
            let flow = project.pushes.flow_into(name).await?;
            let version = split_vector(&origin.vector).map_or(origin.vector.as_str(), |(_, version)| version);
            return self.report(format!(
                "{name}: it waits for a person who may promote: `konfidence promote {flow} {version} -n {namespace}`"
            ));
        }
        let promotion = project.pushes.promote_hotfix(name, origin, &cluster.caller().await?).await?;
        self.report(format!(
            "promotion {namespace}/{} takes it to {name}, through that stage's gates",
            promotion.name_any()
        ))?;
        let Some(limit) = self.wait.limit() else { return Ok(()) };
        follow::release(cluster, (&origin.vector, Vec::new()), template, stage, limit, &|line| self.report(line)).await
    }
}
