//! The invariants of assembly, checked after each write of a template and each request to a registry.

use std::collections::{BTreeMap, BTreeSet};

use futures::FutureExt;
use konfidence_sdk_core::registry::memory::Verb;
use konfidence_sdk_core::registry::vector::{self, StoredVector};
use konfidence_sdk_core::registry::{
    Access, Digest, FakeCryptography, Logins, MemoryRegistry, Reference, Repository, cosign,
};
use konfidence_sdk_sim::{Author, Checker, Cluster, Observed, Violation, violates};
use konfidence_types::annotation;
use serde_json::{Value, json};

use super::{FOREIGN, IMAGES, PRIVATE, latest, record, repository, template};

/// The beginning of every password.
pub(super) const PASSWORD: &str = "hunter";

/// Every invariant involves the registry, so the plug checks them.
pub(super) struct NoChecker;

impl Checker for NoChecker {
    fn changed(&mut self, _: &Observed<'_>) -> Result<(), Violation> {
        Ok(())
    }
}

/// What has happened in a world.
#[derive(Clone, Default)]
pub(super) struct History {
    pub(super) signed: BTreeSet<(Repository, Digest)>,
    /// The vectors that users have deleted.
    pub(super) deleted: BTreeSet<Reference>,
    /// The content that each version was first reserved for or stored with.
    contents: BTreeMap<Reference, Value>,
    /// By template: its last publication, unless a user has changed what the controller knows of it since.
    published: BTreeMap<String, Publication>,
}

#[derive(Clone, PartialEq)]
struct Publication {
    repository: Repository,
    content: Digest,
    token: Value,
}

fn require(holds: bool, statement: &'static str, what: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { violates(statement, what()) }
}

pub(super) fn has_no_secret(text: &str) -> Result<(), Violation> {
    require(!text.contains(PASSWORD) && !text.contains("PRIVATE KEY"), "I6", || format!("{text} holds a secret"))
}

fn read(registry: &MemoryRegistry, reference: &Reference) -> Option<StoredVector> {
    vector::read(&registry.direct(), &Access::default(), reference).now_or_never()?.ok()
}

fn version(vector: &Reference) -> Option<semver::Version> {
    vector.version()?.parse().ok()
}

impl History {
    fn bind(&mut self, vector: &Reference, content: &Value) -> Result<(), Violation> {
        let first = self.contents.entry(vector.clone()).or_insert_with(|| content.clone());
        require(first == content, "I1", || format!("{vector} had the content {first}, and now has {content}"))
    }

    pub(super) fn requested(&mut self, registry: &MemoryRegistry, has_strangers: bool) -> Result<(), Violation> {
        for request in registry.take_requests() {
            let to = &request.repository;
            require(request.credential.is_none() || to.host() == PRIVATE, "I6", || format!("{request} has a login"))?;
            require(*to != repository(FOREIGN) && !to.path().starts_with("external"), "I7", || request.to_string())?;
            require(request.verb != Verb::DeleteManifest, "A89", || request.to_string())?;
            if request.verb == Verb::PutManifest
                && !has_strangers
                && let Ok(vector) = format!("{to}:{}", request.item).parse()
                && let Some(stored) = read(registry, &vector)
            {
                self.bind(&vector, &json!(stored.vector.content.digest()))?;
            }
        }
        Ok(())
    }

    pub(super) fn written(
        &mut self,
        registry: &MemoryRegistry,
        write: &Observed<'_>,
        has_strangers: bool,
    ) -> Result<(), Violation> {
        let (name, new) = (write.event.object.name(), write.event.object.json());
        let old = write.event.previous.as_ref().map_or(&Value::Null, |old| old.json());
        if write.author != Author::Controller {
            if old.is_null() || latest(old) != latest(new) || record(old) != record(new) {
                self.published.remove(name);
            }
            return Ok(());
        }
        has_no_secret(&new.to_string())?;
        require(new["metadata"]["annotations"][annotation::MODE] == annotation::MODE_ASSEMBLE, "I7", || {
            format!("{name} is written")
        })?;
        let reserved = &record(new)["reserved"];
        let claimed = reserved["target"].as_str().zip(reserved["version"].as_str());
        let claimed: Option<Reference> =
            claimed.and_then(|(target, version)| format!("{target}:{version}").parse().ok());
        if let Some(claimed) = claimed.as_ref().filter(|_| !has_strangers) {
            self.bind(claimed, &reserved["content"])?;
        }
        if latest(old) == latest(new) {
            return Ok(());
        }
        let Some(vector) = latest(new).filter(|_| new["status"]["conditions"][0]["status"] == "True") else {
            return violates("I10", format!("{name} changes its vector without being ready"));
        };
        let previous = latest(old).filter(|previous| previous.repository() == vector.repository());
        require(previous.as_ref().and_then(version) < version(&vector), "I2", || {
            format!("{name} goes back to {vector}")
        })?;
        // A user may have deleted the tag after the last request of the push.
        let digest: Digest = new["status"]["latestVectorDigest"].as_str().unwrap().parse().unwrap();
        let is_tagged = registry.tagged(&vector.repository()).get(vector.version().unwrap()) == Some(&digest);
        let is_whole =
            registry.is_complete(&vector.repository(), digest) && (is_tagged || self.deleted.contains(&vector));
        let Some(stored) = read(registry, &vector.with_digest(digest)).filter(|_| is_whole) else {
            return violates("I3", format!("{vector} is not complete"));
        };
        let content = &stored.vector.content;
        require(claimed.as_ref() == Some(&vector) && reserved["content"] == json!(content.digest()), "I8", || {
            format!("{vector} is not what was reserved")
        })?;
        let own = if name == "dev" { &IMAGES[..1] } else { &IMAGES[1..] };
        for image in own.iter().map(|image| repository(image)) {
            let Some(component) = content.component(image.path()) else {
                return violates("I10", format!("{vector} lacks {image}"));
            };
            require(name != "dev" || self.signed.contains(&(image, component.digest)), "I5", || {
                format!("{vector} has an unsigned {}", component.name)
            })?;
        }
        if name == "dev" {
            let (at, keys) = (Access::default().location(&vector), [FakeCryptography::key("ci").public]);
            let signed =
                cosign::verify(&registry.direct(), &at, &FakeCryptography::default(), &keys, digest).now_or_never();
            require(signed == Some(Ok(())), "I3", || format!("{vector} has no signature"))?;
        }
        let now = Publication {
            repository: vector.repository(),
            content: content.digest(),
            token: record(new)["token"].clone(),
        };
        let is_repeated = self.published.insert(name.to_owned(), now.clone()) == Some(now);
        require(!is_repeated || previous.is_some_and(|it| self.deleted.contains(&it)), "I4", || {
            format!("{vector} repeats the last")
        })
    }
}

pub(super) fn desired_is_published(registry: &MemoryRegistry, cluster: &Cluster) -> Result<(), Violation> {
    for (name, images) in [("dev", &IMAGES[..]), ("base", &IMAGES[1..])] {
        let template = template(cluster, name);
        let vector = latest(&template).filter(|it| template["spec"]["uploadTarget"] == it.repository().to_string());
        let Some(content) = vector.and_then(|it| read(registry, &it)).map(|stored| stored.vector.content) else {
            return violates("I9", format!("{name} has no vector in its target: {}", template["status"]));
        };
        let wanted: BTreeSet<_> =
            images.iter().map(|image| (repository(image), registry.tagged(&repository(image))["latest"])).collect();
        let found: BTreeSet<_> =
            content.components.iter().filter_map(|it| Some((it.repository.clone()?, it.digest))).collect();
        let features = content.config.as_ref().map_or(&Value::Null, |config| &config.value()["features"]);
        let is_ready = template["status"]["conditions"][0]["status"] == "True";
        require(
            is_ready && found == wanted && *features == template["spec"]["vectorConfig"]["features"],
            "I9",
            || format!("{name} has not published its desired content: {}", template["status"]),
        )?;
    }
    Ok(())
}
