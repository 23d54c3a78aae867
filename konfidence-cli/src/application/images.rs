//! The images of an application: those that `--image` replaces, and their digests (D9).

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use futures::{StreamExt, TryStreamExt, stream};
use konfidence_sdk::registry::application::{Pin, split_image};
use konfidence_sdk::registry::vector::Component;
use konfidence_sdk::registry::{Digest, Location, Logins, Reference, RegistryExt};

use super::config::Config;
use super::objects::{Object, images_of};
use super::source::Rendered;
use crate::failure::Failure;
use crate::vector::Reader;

/// Maximum number of images that are resolved at a time.
const CONCURRENCY: usize = 8;

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
pub(super) struct ImageArgs {
    /// Run REF in place of an image; NAME is the image as the files have it, or its repository, or the last part of that
    #[arg(long = "image", value_name = "NAME=REF", value_parser = replacement)]
    replacements: Vec<(String, String)>,
}

fn replacement(text: &str) -> Result<(String, String), String> {
    let (name, image) = text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("NAME=REF is expected")?;
    parse(image)?;
    Ok((name.to_owned(), image.to_owned()))
}

/// Reads an image as a container runtime does, for which one without a host is on Docker Hub.
fn parse(image: &str) -> Result<Reference, String> {
    let qualified = match image.split_once('/') {
        Some((first, _)) if first.contains(['.', ':']) || first == "localhost" => image.to_owned(),
        Some(_) => format!("docker.io/{image}"),
        None => format!("docker.io/library/{image}"),
    };
    let reference: Reference =
        format!("https://{qualified}").parse().map_err(|why| format!("it is no image ({why})"))?;
    if image.contains("//") || reference.range().is_some() { Err("it is no image".into()) } else { Ok(reference) }
}

fn last_part(image: &str) -> &str {
    split_image(image).0.rsplit('/').next().unwrap_or(image)
}

fn is_named(image: &str, name: &str) -> bool {
    [image, split_image(image).0, last_part(image)].contains(&name)
}

pub(super) fn images_in(stage: &Rendered) -> BTreeSet<String> {
    stage.objects.iter().flat_map(|object| images_of(&object.json)).collect()
}

impl ImageArgs {
    /// Returns what runs in place of each image of each stage.
    fn replaced(&self, stages: &[Rendered]) -> Result<Vec<BTreeMap<String, String>>, Failure> {
        let mut all: Vec<BTreeMap<_, _>> =
            stages.iter().map(|stage| images_in(stage).into_iter().map(|it| (it.clone(), it)).collect()).collect();
        for (name, image) in &self.replacements {
            let wrong = |why: &str, images: Vec<&String>| {
                let images = images.into_iter().map(String::as_str).collect::<BTreeSet<_>>();
                Failure::Usage(format!("--image {name}: {why}: name one of {}", Vec::from_iter(images).join(", ")))
            };
            if !all.iter().flat_map(BTreeMap::keys).any(|it| is_named(it, name)) {
                return Err(wrong("the application has no such image", all.iter().flat_map(BTreeMap::keys).collect()));
            }
            for images in &mut all {
                let exact = images.contains_key(name);
                let named: Vec<_> =
                    images.keys().filter(|it| if exact { *it == name } else { is_named(it, name) }).collect();
                match named[..] {
                    [] => {}
                    [from] => _ = images.insert(from.clone(), image.clone()),
                    _ => return Err(wrong("several images have that name", named)),
                }
            }
        }
        Ok(all)
    }

    /// Gives each stage its pins, and returns the pinned images as components. Without a `reader` images are only replaced.
    pub(super) async fn pin(
        &self,
        config: &Config,
        stages: &mut [Rendered],
        reader: Option<&Reader>,
    ) -> Result<Vec<Component>, Failure> {
        let replaced = self.replaced(stages)?;
        let is_pinned = |image: &&String| !config.unpinned.iter().any(|name| is_named(image, name));
        let wanted: BTreeSet<_> = replaced.iter().flat_map(BTreeMap::values).filter(is_pinned).collect();
        let resolving =
            reader.into_iter().flat_map(|reader| wanted.iter().map(move |image| resolve(config, reader, image)));
        let resolved: BTreeMap<_, _> = stream::iter(resolving).buffered(CONCURRENCY).try_collect().await?;

        for (stage, replaced) in stages.iter_mut().zip(&replaced) {
            let stores: BTreeSet<_> =
                stage.objects.iter().filter(|it| it.is_store()).flat_map(|it| images_of(&it.json)).collect();
            let pins = replaced.iter().filter_map(|(from, image)| {
                let to = match (split_image(image), resolved.get(image.as_str())) {
                    ((repository, tag, None), Some((_, digest))) => {
                        format!("{repository}:{}@{digest}", tag.unwrap_or("latest"))
                    }
                    ((_, None, None), None) if from != image => format!("{image}:latest"),
                    _ => image.clone(),
                };
                (to != *from).then(|| Pin::new(from.clone(), to, from == image && stores.contains(from)))
            });
            stage.pin(pins.collect());
        }
        Ok(components(stages, &resolved))
    }
}

async fn resolve<'a>(
    config: &Config,
    reader: &Reader,
    image: &'a str,
) -> Result<(&'a str, (Reference, Digest)), Failure> {
    let remedy = "correct it, replace it with --image, or name it in `unpinned`";
    let reference = parse(image).map_err(|why| Failure::Other(format!("cannot pin {image:?}: {why}: {remedy}")))?;
    // An image has no scheme. One in the application's own registry is read as that is.
    let is_http = config.repository("vector").is_ok_and(|own| own.is_http() && own.host() == reference.host());
    let at = Location::new(reference.repository(), reader.access(&reference.repository(), is_http));
    let digest = match reference.digest() {
        Some(digest) => reader.registry.read_manifest(&at, &digest.into()).await.map(|_| digest),
        None => reader.registry.resolve(&at, reference.version().unwrap_or("latest")).await,
    };
    match digest.map_err(Failure::from) {
        Ok(digest) => Ok((image, (reference, digest))),
        Err(Failure::NotFound(_)) => {
            Err(Failure::NotFound(format!("the image {image} does not exist: push it first, {remedy}")))
        }
        Err(failure) => Err(failure.within(|why| format!("cannot pin the image {image}: {why}; or {remedy}"))),
    }
}

/// Names each image by the last part of its repository. Where several share that, the workload's name tells them apart.
fn components(stages: &[Rendered], resolved: &BTreeMap<&str, (Reference, Digest)>) -> Vec<Component> {
    let mut taken = BTreeSet::from(["application".to_owned(), "chart".to_owned()]);
    let component = |(image, (reference, digest)): (&&str, &(Reference, Digest))| {
        let is_shared = resolved.keys().filter(|other| last_part(other) == last_part(image)).count() > 1;
        let user =
            stages.iter().flat_map(|it| &it.objects).find(|it| is_shared && images_of(&it.json).contains(*image));
        let stem = [last_part(image)].into_iter().chain(user.map(Object::name)).collect::<Vec<_>>().join("-");
        let stem = stem.replace(|it: char| !it.is_ascii_alphanumeric(), "-");
        let mut names =
            [stem.clone()].into_iter().chain((2..=resolved.len() + 2).map(|number| format!("{stem}-{number}")));
        let name = names.find(|name| taken.insert(name.clone())).unwrap_or_default();
        let mut component = Component::new(&name, reference.version().unwrap_or("latest"), *digest).requested_as(image);
        component.repository = Some(reference.repository());
        component
    };
    resolved.iter().map(component).collect()
}
