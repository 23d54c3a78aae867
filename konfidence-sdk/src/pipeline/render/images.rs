//! The images of rendered manifests, resolved to digests (K87).

use std::collections::BTreeMap;

use futures::{StreamExt, stream};
use konfidence_types::pipeline::{Image, ImagePolicy};

use super::manifests::Manifests;
use crate::pipeline::access::Routes;
use crate::pipeline::attempt::Problem;
use crate::registry::{Digest, Reference, Registry, RegistryExt};

/// Maximum number of images of a Preparation, and maximum length of one, as in its schema.
const MAX_IMAGES: usize = 512;
const MAX_LENGTH: usize = 900;
/// Maximum number of images that one render resolves at a time.
const CONCURRENCY: usize = 8;

/// Lists the images of `manifests`, and with the policy `Pin` writes their digests into them.
pub(super) async fn resolve(
    registry: &dyn Registry,
    routes: &Routes,
    manifests: &mut Manifests,
    policy: ImagePolicy,
) -> Result<Vec<Image>, Problem> {
    let named = manifests.images();
    if named.len() > MAX_IMAGES || named.iter().any(|image| image.len() > MAX_LENGTH) {
        return Err(format!("a Product may have {MAX_IMAGES} images of {MAX_LENGTH} characters each: split it").into());
    }
    let resolving: Vec<_> = named.iter().map(|image| digest_of(registry, routes, image)).collect();
    let digests: Vec<_> = stream::iter(resolving).buffered(CONCURRENCY).collect().await;
    let (mut images, mut pinned) = (Vec::new(), BTreeMap::new());
    for (mut image, digest) in named.into_iter().zip(digests) {
        let name = parse(&image).map_or_else(|_| image.clone(), |reference| reference.repository().to_string());
        match (&digest, policy) {
            (Ok(digest), ImagePolicy::Pin) if !image.contains('@') => {
                let has_tag = image.rsplit('/').next().is_some_and(|last| last.contains(':'));
                let fixed = format!("{image}{}@{digest}", if has_tag { "" } else { ":latest" });
                pinned.insert(std::mem::replace(&mut image, fixed.clone()), fixed);
            }
            (Err(problem), ImagePolicy::Pin) => {
                return Err(Problem {
                    message: format!("cannot pin the image {image}: {}", problem.message),
                    ..*problem
                });
            }
            _ => {}
        }
        if images.iter().all(|listed: &Image| listed.reference != image) {
            images.push(Image::new(image, name, digest.ok().map(|digest| digest.to_string())));
        }
    }
    manifests.pin(&pinned);
    Ok(images)
}

/// Reads an image as a container runtime does, for which one without a host is on Docker Hub.
fn parse(image: &str) -> Result<Reference, String> {
    let is_host = |first: &str| first.contains(['.', ':']) || first == "localhost";
    let qualified = match image.split_once('/') {
        Some((first, _)) if is_host(first) => image.to_owned(),
        Some(_) => format!("docker.io/{image}"),
        None => format!("docker.io/library/{image}"),
    };
    let reference: Reference = format!("https://{qualified}").parse().map_err(|error| format!("{error}"))?;
    if image.contains("//") || reference.range().is_some() {
        return Err("it is not the name of an image".into());
    }
    Ok(reference)
}

async fn digest_of(registry: &dyn Registry, routes: &Routes, image: &str) -> Result<Digest, Problem> {
    let reference = parse(image)?;
    match reference.digest() {
        Some(digest) => Ok(digest),
        None => Ok(registry
            .resolve(&routes.reach(reference.repository())?.at, reference.version().unwrap_or("latest"))
            .await?),
    }
}
