//! A push through git: CI names versions, and assembly publishes the vector (V2).

use std::collections::BTreeMap;

use konfidence_sdk_core::marks::is_active;
use konfidence_sdk_core::registry::{Reference, RegistryExt, vector};
use konfidence_sdk_core::release::named::is_same_version;
use konfidence_sdk_git::project::{Choices, TEMPLATE, Versions, named, versions_in_content, versions_in_name};
use konfidence_types::{SourceRef, VectorPromotionConfig, VectorTemplate};

use super::{Patience, assembled, not_assembled};
use crate::project::entry::Entry;
use crate::project::operations::{Notice, PushHost, PushOutcome, PushReport, PushRequest};
use crate::project::pushes::PushesError;
use crate::store::Query;

/// The version of each component that a push names, with its digest if it is an image.
type Wanted = BTreeMap<String, String>;

impl Entry<'_> {
    pub(in crate::project) async fn name_versions(
        &self,
        request: &PushRequest,
        host: &impl PushHost,
    ) -> Result<PushReport, PushesError> {
        let before = self.template().await?;
        let wanted = resolve(&before, request, host).await?;
        let name = |choices: &mut Choices| {
            require_consent(choices, &wanted, request)?;
            for (component, version) in &wanted {
                choices.name(component, version);
            }
            Ok(())
        };
        let mut choices = Choices::of(&before);
        if request.is_dry_run {
            name(&mut choices)?;
            return Ok(PushReport { vector: String::new(), outcome: PushOutcome::DryRun, pushed: None });
        }
        let is_served = self.serves(&wanted, host).await?;
        self.choose(name).await?;
        // The vector that the stage has dropped has these versions too, and is not the one to wait for.
        let dropped =
            wanted.iter().filter_map(|(name, version)| choices.left_out.get(name).filter(|it| it.has(version)));
        let dropped: Vec<_> = dropped.map(|left_out| &*left_out.after).collect();
        let mut patience = Patience::default();
        let (vector, versions) = loop {
            let template = self.template().await?;
            if let Some(latest) = assembled(&template).filter(|latest| !dropped.contains(latest)) {
                let versions = versions_of(latest, host).await?;
                if has(&versions, &wanted) {
                    break (latest.to_owned(), versions);
                }
            }
            host.pause(patience.spend(not_assembled(&template))?).await;
        };
        for (name, left_out) in choices.left_out.iter().filter(|(name, _)| !wanted.contains_key(*name)) {
            let Some(version) = versions.get(name).filter(|it| !left_out.has(&it.to_string())) else { continue };
            let note = format!(
                "note: {name} stays at {version} until it gets a new version, because its latest version was aborted, \
                 rolled back or replaced by a hotfix in the first stage"
            );
            host.notify(Notice::Line(note)).await?;
        }
        let outcome = if is_served { PushOutcome::AlreadyServed } else { PushOutcome::Published };
        Ok(PushReport { vector, outcome, pushed: None })
    }

    /// Returns whether the first stage serves these versions, and has no other vector on its way in.
    async fn serves(&self, wanted: &Wanted, host: &impl PushHost) -> Result<bool, PushesError> {
        let flows = self.store.list(&Query::<VectorPromotionConfig>::within(self.project)).await?.items;
        let Some(flow) = flows.iter().find(|flow| flow.spec.source == SourceRef::template(TEMPLATE)) else {
            return Ok(false);
        };
        let stage = self.place(&flow.spec.target.landscape, &flow.spec.target.name).await?.stage;
        let Some(stage) = stage.filter(|stage| is_active(stage)) else { return Ok(false) };
        // A registry that has lost an old vector holds up no release.
        Ok(versions_of(&stage.spec.vector, host).await.is_ok_and(|versions| has(&versions, wanted)))
    }
}

fn has(versions: &Versions, wanted: &Wanted) -> bool {
    wanted.iter().all(|(name, version)| versions.get(name).is_some_and(|it| is_same_version(&it.to_string(), version)))
}

async fn resolve(
    template: &VectorTemplate,
    request: &PushRequest,
    host: &impl PushHost,
) -> Result<Wanted, PushesError> {
    let has_more = request.stage.is_some() || request.version.is_some() || !request.forgotten_images.is_empty();
    if request.images.is_empty() || has_more || request.leaves_tags {
        let why = "this project is released through git: run `konfidence push` only with --image COMPONENT=TAG, and \
            optionally with --wait, --dry-run or --allow-rolled-back";
        return Err(PushesError::Invalid(why.into()));
    }
    let ((registry, logins), mut wanted) = (host.registry(), Wanted::new());
    for (component, given) in &request.images {
        let (mut version, image) = named(template, component, given).map_err(PushesError::Invalid)?;
        if let Some(image) = image {
            host.admit(&image)?;
            let digest = registry.resolve(&logins.location(&image), &version).await;
            let digest = digest.map_err(|failure| PushesError::Registry(failure.into()))?;
            version = format!("{version}@{}", image.digest().unwrap_or(digest));
        }
        if wanted.insert(component.clone(), version).is_some() {
            return Err(PushesError::Invalid(format!("--image names {component} twice: leave one out")));
        }
    }
    Ok(wanted)
}

fn require_consent(choices: &Choices, wanted: &Wanted, request: &PushRequest) -> Result<(), PushesError> {
    let is_rolled_back = |(name, version): &(&String, &String)| {
        choices.left_out.get(*name).is_some_and(|left_out| left_out.is_rolled_back && left_out.has(version))
    };
    match wanted.iter().find(is_rolled_back).filter(|_| !request.allows_rolled_back) {
        None => Ok(()),
        Some((name, version)) => Err(PushesError::Refused(format!(
            "{name} {tag} was rolled back or replaced by a hotfix in the first stage: push a fixed version with \
             --image {name}=TAG, or pass --allow-rolled-back to release {tag} again; nothing was pushed",
            tag = version.split('@').next().unwrap_or_default()
        ))),
    }
}

async fn versions_of(vector: &str, host: &impl PushHost) -> Result<Versions, PushesError> {
    if let Some(versions) = versions_in_name(vector) {
        return Ok(versions);
    }
    let reference = vector.parse::<Reference>().map_err(|why| PushesError::Invalid(why.to_string()))?;
    host.admit(&reference)?;
    let (registry, logins) = host.registry();
    let stored = vector::read(registry, logins, &reference).await;
    Ok(versions_in_content(&stored.map_err(|failure| PushesError::Registry(failure.into()))?.vector.content))
}
