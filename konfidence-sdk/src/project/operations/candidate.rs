//! How the vector of a push is composed, pinned and stored (D9, D151).

use std::collections::BTreeMap;

use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt, stream};
use konfidence_sdk_application::format::split_image;
use konfidence_sdk_application::services::{Base, Composition, hotfix_version};
use konfidence_sdk_application::{Config, Pinned, RenderedStage, Unpinned, parse_image, resolve_image};
use kube::ResourceExt;

use super::{Candidate, Notice, PushHost, PushRequest};
use crate::project::pushes::{Pushes, PushesError, Snapshot};
use crate::registry::{Digest, Logins, Reference, Registry, RegistryError};

/// Maximum number of images that are resolved at a time.
const CONCURRENCY: usize = 8;
const REMEDY: &str = "correct it, replace it with --image, or name it in `unpinned`";

type Registries<'a> = (&'a dyn Registry, &'a dyn Logins);

/// One push or hotfix while it runs.
pub(super) struct Course<'a, H> {
    pub(super) pushes: Pushes<'a>,
    pub(super) request: &'a PushRequest,
    pub(super) host: &'a H,
}

/// Asks the registries for the digest of each image in `unpinned`, and returns the digests by image reference.
pub async fn digests_of(
    config: &Config,
    unpinned: &Unpinned,
    registries: Registries<'_>,
) -> Result<BTreeMap<String, Digest>, PushesError> {
    let resolving: Vec<_> = unpinned.images().map(|image| resolve(config, registries, image, REMEDY)).collect();
    stream::iter(resolving).buffered(CONCURRENCY).try_collect().await
}

async fn resolve(
    config: &Config,
    (registry, logins): Registries<'_>,
    image: &str,
    if_missing: &str,
) -> Result<(String, Digest), PushesError> {
    let malformed = |why| PushesError::Application(format!("cannot pin {image:?}: {why}: {REMEDY}").into());
    match resolve_image(config, registry, logins, &parse_image(image).map_err(malformed)?).await {
        Ok(digest) => Ok((image.to_owned(), digest)),
        Err(failure) if failure.error == RegistryError::NotFound => {
            Err(PushesError::NotFound(format!("the image {image} does not exist: push it first, {if_missing}")))
        }
        Err(failure) => Err(PushesError::Registry(failure.into())
            .within(format!("cannot pin the image {image}: "), format!("; or {REMEDY}"))),
    }
}

impl PushRequest {
    /// Returns the files, of which there has to be a stage.
    pub(super) fn checked_files(&self) -> Result<Option<(&Config, &[RenderedStage])>, PushesError> {
        let Some((config, stages)) = &self.files else { return Ok(None) };
        if stages.is_empty() || !config.stages.iter().map(|(name, _)| name).eq(stages.iter().map(RenderedStage::name)) {
            return Err(PushesError::Invalid(
                "a push needs each stage of its line rendered, in the order of that line".into(),
            ));
        }
        Ok(Some((config, stages)))
    }
}

impl<H: PushHost> Course<'_, H> {
    pub(super) async fn tell(&self, line: String) -> Result<(), PushesError> {
        self.host.notify(Notice::Line(line)).await
    }

    async fn read_active(&self, snapshot: &Snapshot) -> Result<Option<Base>, PushesError> {
        let Ok(reference) = snapshot.active.parse::<Reference>() else { return Ok(None) };
        self.host.admit(&reference)?;
        let (registry, logins) = self.host.registry();
        Base::read(registry, logins, &reference).await.map_err(|failure| PushesError::Registry(failure.into()))
    }

    /// Returns the vector into which images are pushed.
    pub(super) async fn base(&self, snapshot: &Snapshot) -> Result<Base, PushesError> {
        self.read_active(snapshot).await?.ok_or_else(|| {
            let stage = snapshot.stage.name_any();
            let cause = match &*snapshot.active {
                "" => format!("stage {stage} of project {} serves no vector yet", self.pushes.project),
                active => format!("stage {stage} serves {active}, which does not have what an image is pushed into"),
            };
            PushesError::Refused(format!(
                "{cause}: run `konfidence push --wait` once where the files are, with this release of the command"
            ))
        })
    }

    /// Composes the files with the images that services have pushed to the stage.
    pub(super) async fn compose_files(
        &self,
        config: &Config,
        stages: &[RenderedStage],
        snapshot: &Snapshot,
    ) -> Result<Composition, PushesError> {
        let base = match snapshot.origins().of(&snapshot.active) {
            Some(origin) if origin.remembers => self.read_active(snapshot).await.map_err(|error| {
                error.within("the images that services have pushed cannot be read, and would be lost: ", "")
            })?,
            Some(_) => None,
            // The template may have been restored without its status. A registry that lacks an old vector holds up no release.
            None => self.read_active(snapshot).await.unwrap_or_default(),
        };
        Composition::of_files(
            config,
            stages.to_vec(),
            base.as_ref(),
            &self.request.images,
            &self.request.forgotten_images,
        )
        .map_err(|why| PushesError::Invalid(why.into()))
    }

    pub(super) fn compose_images(&self, base: &Base, images: &[(String, String)]) -> Result<Composition, PushesError> {
        Composition::of_images(base, images, &self.request.forgotten_images)
            .map_err(|why| PushesError::Invalid(why.into()))
    }

    /// Returns the images of the request, each with its digest.
    pub(super) async fn pinned_images(&self, config: &Config) -> Result<Vec<(String, String)>, PushesError> {
        let pinning: Vec<_> =
            self.request.images.iter().map(|(name, image)| self.pin_image(config, name, image)).collect();
        try_join_all(pinning).await
    }

    async fn pin_image(&self, config: &Config, name: &str, image: &str) -> Result<(String, String), PushesError> {
        let (repository, tag, own) = split_image(image);
        let is_exempt = config.unpinned.iter().any(|unpinned| [name, image, repository].contains(&unpinned.as_str()));
        if self.request.leaves_tags || is_exempt {
            return Ok((name.into(), image.into()));
        }
        let (_, digest) = resolve(config, self.host.registry(), image, "or correct --image").await?;
        let pinned =
            if own.is_some() { image.into() } else { format!("{repository}:{}@{digest}", tag.unwrap_or("latest")) };
        Ok((name.into(), pinned))
    }

    async fn pin(
        &self,
        config: &Config,
        Composition { unpinned, notes, warnings, .. }: Composition,
    ) -> Result<Pinned, PushesError> {
        for note in notes {
            self.tell(note).await?;
        }
        for warning in warnings {
            self.tell(format!("warning: {warning}")).await?;
        }
        let digests = if self.request.leaves_tags {
            BTreeMap::new()
        } else {
            digests_of(config, &unpinned, self.host.registry()).await?
        };
        for (image, digest) in &digests {
            self.tell(format!("pinned {image} to {:.19}", digest.to_string())).await?;
        }
        Ok(unpinned.pin(&digests))
    }

    /// Pins and packs a composition, perhaps as the hotfix of a stage.
    pub(super) async fn candidate(
        &self,
        config: &Config,
        composition: Composition,
        snapshot: &Snapshot,
        hotfix_of: Option<&str>,
    ) -> Result<Candidate, PushesError> {
        let pinned = self.pin(config, composition).await?;
        let pack = |version: Option<&str>| pinned.pack(config, version).map_err(PushesError::Application);
        let mut artifacts = pack(self.request.version.as_deref())?;
        if let Some(stage) = hotfix_of {
            artifacts = pack(Some(&hotfix_version(artifacts.vector().version().unwrap_or_default(), stage)))?;
        }
        self.host.admit(artifacts.vector())?;
        let mut origin = self.request.origin.clone();
        origin.vector = artifacts.vector().to_string();
        origin.base.clone_from(&snapshot.active);
        origin.composed = self.request.files.is_none();
        pinned.describe(&mut origin, &snapshot.origins());
        Ok(Candidate { pinned, artifacts, origin, template: config.template() })
    }

    pub(super) async fn store(&self, candidate: &Candidate) -> Result<(), PushesError> {
        self.host.review(candidate).await?;
        let (registry, logins) = self.host.registry();
        let is_new = candidate.artifacts.push(registry, logins).await.map_err(PushesError::Registry)?;
        self.host.notify(Notice::Stored(&candidate.artifacts, is_new)).await
    }
}
