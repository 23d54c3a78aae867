//! The images of an application: those that are replaced, and their digests (D9).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::registry::vector::Component;
use konfidence_sdk_core::registry::{Digest, Failure, Location, Logins, Reference, Registry, RegistryExt};

use super::source::{Inherited, Replacements, Source, StageSource};
use crate::config::Config;
use crate::format::{Pin, split_image};
use crate::object::ApplicationError;
use crate::object::guess::short_name;
use crate::stage::RenderedStage;
use crate::{render, split};

/// The stages of an application, whose images still need their digests.
#[derive(Clone, Debug)]
pub struct Unpinned {
    pub(crate) stages: Vec<(RenderedStage, Replacements)>,
    wanted: BTreeSet<String>,
    /// The digests that an earlier vector has for images, which are not looked up again.
    pub(crate) known: BTreeMap<String, Digest>,
    pub(crate) remembered: Replacements,
    pub(crate) inherited: Option<Inherited>,
}

/// The stages of an application, with the images that they run.
#[derive(Clone, Debug)]
pub struct Pinned {
    pub(super) stages: Vec<RenderedStage>,
    pub(super) images: Vec<Component>,
    pub(crate) source: Source,
    pub(super) inherited: Option<Inherited>,
}

/// Reads an image as a container runtime does, for which one without a host is on Docker Hub.
///
/// # Errors
/// If the text is no image.
pub fn parse_image(image: &str) -> Result<Reference, ApplicationError> {
    let qualified = match image.split_once('/') {
        Some((first, _)) if first.contains(['.', ':']) || first == "localhost" => image.to_owned(),
        Some(_) => format!("docker.io/{image}"),
        None => format!("docker.io/library/{image}"),
    };
    let reference: Reference =
        format!("https://{qualified}").parse().map_err(|why| format!("it is no image ({why})"))?;
    if image.contains("//") || reference.range().is_some() {
        return Err("it is no image".to_owned().into());
    }
    Ok(reference)
}

/// Returns the digest of an image of the application `config`, and so checks that it exists.
pub async fn resolve_image(
    config: &Config,
    registry: &dyn Registry,
    logins: &dyn Logins,
    image: &Reference,
) -> Result<Digest, Failure> {
    // An image has no scheme. One in the application's own registry is read as that is.
    let is_http = config.repository("vector").is_ok_and(|own| own.is_http() && own.host() == image.host());
    let at = Location::new(image.repository(), logins.access(&image.repository(), is_http));
    match image.digest() {
        Some(digest) => registry.read_manifest(&at, &digest.into()).await.map(|_| digest),
        None => registry.resolve(&at, image.version().unwrap_or("latest")).await,
    }
}

/// Returns whether `name` is the image, or its repository, or the last part of that.
pub(crate) fn is_named(image: &str, name: &str) -> bool {
    [image, split_image(image).0, short_name(image)].contains(&name)
}

impl Unpinned {
    /// Replaces images. Each replacement is a name and an image; the name is the image as the files have it, or its
    /// repository, or the last part of that.
    ///
    /// # Errors
    /// If a name fits no image, or several of one stage.
    pub fn new(
        config: &Config,
        stages: Vec<RenderedStage>,
        replacements: &[(String, String)],
    ) -> Result<Self, ApplicationError> {
        let mut unpinned = Self::unchanged(stages);
        unpinned.replace_all(replacements)?;
        unpinned.list_wanted(config);
        Ok(unpinned)
    }

    /// Returns the stages with the images that their files name.
    pub(crate) fn unchanged(stages: Vec<RenderedStage>) -> Self {
        let with_images = |stage: RenderedStage| {
            let images = stage.objects_of_any_release().flat_map(|object| &object.images);
            let unchanged = images.map(|image| (image.clone(), image.clone())).collect();
            (stage, unchanged)
        };
        let stages = stages.into_iter().map(with_images).collect();
        Self { stages, wanted: BTreeSet::new(), known: BTreeMap::new(), remembered: BTreeMap::new(), inherited: None }
    }

    /// Makes the `replacements`, and returns them by the images that the files name.
    pub(crate) fn replace_all(&mut self, replacements: &[(String, String)]) -> Result<Replacements, String> {
        let mut made = Replacements::new();
        for (name, image) in replacements {
            made.extend(self.replace(name, image).map_err(|why| format!("--image {name}: {why}"))?);
        }
        Ok(made)
    }

    /// Notes which of the images that run still need a digest, and forgets the digests of all others.
    pub(crate) fn list_wanted(&mut self, config: &Config) {
        let running: BTreeSet<_> = self.stages.iter().flat_map(|(_, replacements)| replacements.values()).collect();
        self.known.retain(|image, _| running.contains(image));
        let is_wanted = |image: &&String| {
            // Istio puts its own image in place of this word (D258).
            let is_placeholder = *image == "auto";
            !is_placeholder
                && !self.known.contains_key(*image)
                && !config.unpinned.iter().any(|name| is_named(image, name))
        };
        self.wanted = running.into_iter().filter(is_wanted).cloned().collect();
    }

    pub(crate) fn keep_wanted(&mut self, keeps: impl Fn(&str) -> bool) {
        self.wanted.retain(|image| keeps(image));
    }

    fn replace(&mut self, name: &str, image: &str) -> Result<Replacements, String> {
        let mut made = Replacements::new();
        let known: BTreeSet<_> =
            self.stages.iter().flat_map(|(_, replacements)| replacements.keys().cloned()).collect();
        if !known.iter().any(|image| is_named(image, name)) {
            return Err(format!("the application has no such image: name one of {}", Vec::from_iter(known).join(", ")));
        }
        for (_, replacements) in &mut self.stages {
            let mut named: Vec<_> = replacements.keys().filter(|image| is_named(image, name)).cloned().collect();
            if replacements.contains_key(name) {
                named = vec![name.to_owned()];
            }
            if named.len() > 1 {
                return Err(format!("several images have that name: name one of {}", named.join(", ")));
            }
            let replacement = named.pop().map(|from| (from, image.to_owned()));
            made.extend(replacement.clone());
            replacements.extend(replacement);
        }
        Ok(made)
    }

    /// Returns the images that should be pinned: all that run, unless `unpinned` names them.
    pub fn images(&self) -> impl Iterator<Item = &str> {
        self.wanted.iter().map(String::as_str)
    }

    /// Pins those of the [`images`](Self::images) that `digests` has. The others keep their tags.
    pub fn pin(self, digests: &BTreeMap<String, Digest>) -> Pinned {
        let mut source = Source { stages: Vec::new(), digests: self.known, remembered: self.remembered };
        source.digests.extend(digests.clone());
        let mut stages = Vec::new();
        for (mut stage, replacements) in self.stages {
            source.stages.push(StageSource::of(&stage, replacements.clone()));
            stage.plan.images = pins(&stage, replacements, &source.digests);
            split::name_copy(&mut stage);
            render::name_jobs_by_content(&mut stage);
            stages.push(stage);
        }
        Pinned { images: components(&stages, &source.digests), stages, source, inherited: self.inherited }
    }
}

impl Pinned {
    /// Returns the stages.
    pub fn stages(&self) -> &[RenderedStage] {
        &self.stages
    }

    /// Returns the pinned images, as components of the vector.
    pub fn images(&self) -> &[Component] {
        &self.images
    }
}

fn pins(stage: &RenderedStage, replacements: Replacements, digests: &BTreeMap<String, Digest>) -> Vec<Pin> {
    let mut pins = Vec::new();
    for (from, image) in replacements {
        let is_replaced = from != image;
        let to = match (split_image(&image), digests.get(&image)) {
            ((repository, tag, None), Some(digest)) => format!("{repository}:{}@{digest}", tag.unwrap_or("latest")),
            // Kustomize would keep the tag of the replaced image.
            ((_, None, None), None) if is_replaced => format!("{image}:latest"),
            _ => image,
        };
        if to != from {
            let is_of_store = stage.objects.iter().any(|object| object.is_store() && object.images.contains(&from));
            pins.push(Pin::new(from, to, is_of_store && !is_replaced));
        }
    }
    pins
}

fn components(stages: &[RenderedStage], digests: &BTreeMap<String, Digest>) -> Vec<Component> {
    let mut taken = BTreeSet::from(["application".to_owned(), "chart".to_owned()]);
    let mut components = Vec::new();
    for (image, digest) in digests {
        let Ok(reference) = parse_image(image) else { continue };
        let stem = stem_of_name(image, stages, digests);
        let mut name = stem.clone();
        let mut number = 1;
        while !taken.insert(name.clone()) {
            number += 1;
            name = format!("{stem}-{number}");
        }
        let mut component = Component::new(&name, reference.version().unwrap_or("latest"), *digest).requested_as(image);
        component.repository = Some(reference.repository());
        components.push(component);
    }
    components
}

/// Names an image by the last part of its repository. Where several share that, the workload's name tells them apart.
fn stem_of_name(image: &str, stages: &[RenderedStage], digests: &BTreeMap<String, Digest>) -> String {
    let mut stem = short_name(image).to_owned();
    let is_shared = digests.keys().filter(|other| short_name(other) == stem).count() > 1;
    let user = stages.iter().flat_map(|stage| &stage.objects).find(|object| object.images.contains(image));
    if let Some(user) = user.filter(|_| is_shared) {
        stem = format!("{stem}-{}", user.name());
    }
    stem.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-")
}
