//! `konfidence push --project`: a service's image, without the files (D151, D157).

use futures::future::try_join_all;
use konfidence_sdk::application::Config;
use konfidence_sdk::application::format::split_image;
use konfidence_sdk::application::services::Composition;
use konfidence_sdk::project::pushes::RolledBack;

use super::turn::{Place, Project, failure};
use super::{Candidate, Push};
use crate::application::{follow, images, usage};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::vector::Reader;

impl Push {
    pub(super) async fn push_images(&self, cluster: &Cluster, reader: &Reader) -> Result<(), Failure> {
        if !self.images.is_given() && self.forget_image.is_empty() {
            return Err(Failure::Usage(
                "--project releases images alone: add --image NAME=REF, or --forget-image NAME".into(),
            ));
        }
        let mut project = Project::find(cluster, self.stage.as_deref()).await?.for_version(self.version.as_deref());
        let (place, origin) = tokio::join!(project.look(), self.origin.read(cluster, "".as_ref()));
        let mut place = place?;
        let mut base = place.base(reader).await?;
        // A mistake is reported before the wait, and the image is the one that the job has just built.
        Composition::of_images(&base, self.images.replacements(), &self.forget_image).map_err(usage)?;
        let images = self.with_digests(base.config(), reader).await?;
        let mut read = place.active.clone();
        loop {
            let is_rerun = self.version.is_none() && self.forget_image.is_empty() && place.has_latest_of(&images);
            if !is_rerun {
                place = self.take_turn(&mut project, place, &base.stages()[0]).await?;
            }
            if place.active != read {
                base = place.base(reader).await?;
                read.clone_from(&place.active);
            }
            let composition = Composition::of_images(&base, &images, &self.forget_image).map_err(usage)?;
            let is_unchanged = composition.is_unchanged && !self.replace;
            let candidate = self.candidate(base.config(), composition, (&place, reader), None, &origin).await?;
            if self.dry_run {
                self.show(&candidate, &place)?;
                return self.require_consent_to_rolled_back(&candidate, &place).await;
            }
            if is_unchanged && (self.version.is_none() || place.origins().of(&candidate.origin.vector).is_some()) {
                project.leave().await;
                self.report(format!("{} has that already, so nothing was pushed", place.active))?;
                if let Some(limit) = self.wait.limit() {
                    let vector = (place.active.as_str(), Vec::new());
                    Box::pin(follow::release(
                        cluster,
                        vector,
                        &base.config().template(),
                        base.stages(),
                        limit,
                        &|line| self.report(line),
                    ))
                    .await?;
                }
                return self.print_data(&candidate.artifacts, false, &[]);
            }
            if let Err(failure) = self.announce_and_store(&candidate, &place, cluster, reader).await {
                project.leave().await;
                return Err(failure);
            }
            if let Some(is_new) = project.publish(&place, &candidate.origin).await? {
                return self.conclude(cluster, &candidate, is_new, Vec::new()).await;
            }
            place = project.look().await?;
        }
    }

    /// Returns the images of `--image`, each with its digest.
    pub(super) async fn with_digests(
        &self,
        config: &Config,
        reader: &Reader,
    ) -> Result<Vec<(String, String)>, Failure> {
        let pin = async |(name, image): &(String, String)| {
            let (repository, tag, own) = split_image(image);
            if self.no_pin
                || config
                    .unpinned
                    .iter()
                    .any(|unpinned| [name.as_str(), image, repository].contains(&unpinned.as_str()))
            {
                return Ok::<_, Failure>((name.clone(), image.clone()));
            }
            let (_, digest) = images::resolve(config, reader, image).await.map_err(|failure| match failure {
                Failure::NotFound(_) => {
                    Failure::NotFound(format!("the image {image} does not exist: push it first, or correct --image"))
                }
                other => other,
            })?;
            let pinned = if own.is_some() {
                image.clone()
            } else {
                format!("{repository}:{}@{digest}", tag.unwrap_or("latest"))
            };
            Ok((name.clone(), pinned))
        };
        try_join_all(self.images.replacements().iter().map(pin)).await
    }

    /// Refuses to bring an image or files again to a stage that has rolled back from them, unless a person will see that first.
    pub(super) async fn require_consent_to_rolled_back(
        &self,
        candidate: &Candidate,
        place: &Place<'_>,
    ) -> Result<(), Failure> {
        if self.project.is_none() && !place.is_shared() {
            return Ok(());
        }
        let later = &candidate.pinned.stages()[1..];
        let all = place.cluster.pushes().rolled_back(place, &candidate.origin, later).await;
        for RolledBack { stage, change, image, needs_approval, .. } in
            all.map_err(|error| failure(place.cluster, error))?
        {
            if !self.allow_rolled_back && !needs_approval {
                let correction = image.map_or("of the files".into(), |name| format!("with --image {name}=REF"));
                return Err(Failure::Refused(format!(
                    "this vector would bring to {stage} the {change}, and {stage} needs no approval: push a correction \
                     {correction}, or confirm it with --allow-rolled-back; nothing was pushed"
                )));
            }
            crate::format::complain(format!("warning: this vector brings to {stage} the {change}"));
        }
        Ok(())
    }
}
