//! The images of rendered manifests, resolved to digests (K87).

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use futures::{StreamExt, stream};
use konfidence_sdk_core::condition::cut;
use konfidence_sdk_core::registry::{Digest, Reference, Registry, RegistryExt, Repository};
use konfidence_types::pipeline::{Image, ImagePolicy, Images};

use super::fields::Rule;
use super::manifests::Manifests;
use crate::access::Routes;
use crate::attempt::Problem;

/// Maximum number of images of a Preparation, and maximum length of one, as in its schema.
const MAX_IMAGES: usize = 512;
const MAX_LENGTH: usize = 900;
/// Maximum number of images that one render resolves at a time.
const CONCURRENCY: usize = 8;

/// Lists the images of `manifests`, and with the policy `Pin` writes their digests into them.
pub(super) async fn resolve(
    resolver: &Resolver<'_>,
    manifests: &mut Manifests,
    settings: &Images,
) -> Result<Vec<Image>, Problem> {
    let (policy, rules) = (settings.policy, settings.paths.iter().map(Rule::parse).collect::<Result<Vec<_>, _>>()?);
    let (named, unknown) = manifests.images(&rules);
    if named.len() + unknown.len() > MAX_IMAGES || named.iter().any(|image| image.len() > MAX_LENGTH) {
        return Err(format!("a Product may have {MAX_IMAGES} images of {MAX_LENGTH} characters each: split it").into());
    }
    let resolving: Vec<_> = named.iter().map(|image| resolver.digest_of(image)).collect();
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
    manifests.pin(&pinned, &rules);
    for (text, field) in unknown {
        let mut image = Image::new(cut(&text, MAX_LENGTH), cut(&text, MAX_LENGTH), None);
        image.unknown_field = Some(cut(&field, MAX_LENGTH).to_owned());
        images.push(image);
    }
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

/// Repository, credential and tag. What one credential fetched is never an answer to another.
type ImageKey = (Repository, Digest, String);

/// The digests that renders have resolved, so that the Orders of a Product do not each ask for the same images.
#[derive(Debug, Default)]
pub(super) struct SharedDigests {
    /// Number of requests that have been sent, which is also the serial number of the next.
    sent: AtomicU64,
    /// Each digest with the serial number of the request that fetched it.
    known: Mutex<HashMap<ImageKey, (u64, Digest)>>,
}

impl SharedDigests {
    /// Returns the resolver of a render that begins now.
    pub(super) fn resolver<'a>(&'a self, registry: &'a dyn Registry, routes: &'a Routes) -> Resolver<'a> {
        Resolver { registry, routes, shared: self, first_request: self.sent.load(Ordering::SeqCst) }
    }
}

/// Resolves the images of one render. It uses another render's answer only if that request was sent after this render
/// began, so it never misses an image that was pushed before.
pub(super) struct Resolver<'a> {
    registry: &'a dyn Registry,
    routes: &'a Routes,
    shared: &'a SharedDigests,
    /// The serial number of the first request after this render began.
    first_request: u64,
}

impl Resolver<'_> {
    async fn digest_of(&self, image: &str) -> Result<Digest, Problem> {
        let reference = parse(image)?;
        if let Some(digest) = reference.digest() {
            return Ok(digest);
        }
        let (at, tag) = (self.routes.reach(reference.repository())?.at, reference.version().unwrap_or("latest"));
        let key = (at.repository.clone(), at.access.fingerprint(), tag.to_owned());
        let known = || self.shared.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, digest)) = known().get(&key).filter(|(number, _)| *number >= self.first_request) {
            return Ok(*digest);
        }
        let number = self.shared.sent.fetch_add(1, Ordering::SeqCst);
        let digest = self.registry.resolve(&at, tag).await?;
        let mut known = known();
        // The map is dropped only when no render of the source runs, so it needs a limit of its own.
        if known.len() >= MAX_IMAGES {
            known.clear();
        }
        known.insert(key, (number, digest));
        Ok(digest)
    }
}

#[cfg(test)]
mod tests {
    use futures::executor::block_on;

    use super::*;
    use crate::PipelineStore;
    use crate::orders::tests::fixture::Bakery;
    use konfidence_sdk_core::kernel::Reader;

    #[test]
    fn k87_a_render_shares_only_answers_that_were_asked_for_after_it_began() {
        let (bakery, shared) = (Bakery::new(), SharedDigests::default());
        let read = Reader::<dyn PipelineStore>::cached(&bakery.store);
        let routes = block_on(bakery.ports.routes(&read, "bakery", &[], None)).unwrap().unwrap();
        let begin = || shared.resolver(&bakery.registry, &routes);
        let push = |content| bakery.registry.insert_image(&"registry.example/web".parse().unwrap(), "1.0", content);
        let resolve = |resolver: &Resolver<'_>| block_on(resolver.digest_of("registry.example/web:1.0")).unwrap();

        let (rye, first, second) = (push("rye"), begin(), begin());
        bakery.registry.take_requests();
        assert_eq!([resolve(&first), resolve(&second)], [rye, rye]);
        assert_eq!(bakery.registry.take_requests().len(), 1);
        let spelt = push("spelt");
        assert_eq!(resolve(&begin()), spelt);
    }
}
