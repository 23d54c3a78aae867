//! The versions that a vector stands for.
//!
//! What git has at the set-up, or after a person's commit, was never assembled. Such a vector carries its versions in its name, as
//! `git//versions:cart=sha-4f2a9c1,web=1.2.0` does, and needs no registry (V1).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use futures::future::join_all;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::source::{VectorSource, open};
use konfidence_sdk_core::registry::vector::{self, Component, Content};
use konfidence_sdk_core::registry::{Logins, Reference, RegistryExt};
use konfidence_sdk_core::release::links::{is_link, source_key};
use konfidence_sdk_core::release::versions::VERSIONS;
use serde::{Deserialize, Serialize};

use crate::fault::Fault;
use crate::provenance;

/// The tag or chart version of a component, and its digest. Either is empty if it is not known.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    pub(crate) tag: String,
    pub(crate) digest: String,
}

/// The whole tag and digest of each component, as a commit needs them. The core's `Versions` abbreviates digests for people.
pub type ExactVersions = BTreeMap<String, Version>;

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.tag, if self.digest.is_empty() { "" } else { "@" }, self.digest)
    }
}

/// Returns the vector that has these versions in its name.
pub fn vector_of(versions: &ExactVersions) -> String {
    let entries: Vec<_> =
        versions.iter().map(|(name, version)| format!("{name}={version}").replace("@sha256:", "@")).collect();
    format!("{VERSIONS}{}", entries.join(","))
}

/// Returns the vector that `values` stand for, if a Stage can have it.
pub(crate) fn adoptable(
    fields: &[konfidence_types::git::GitField],
    values: &crate::fields::Values,
) -> Result<String, Fault> {
    let vector = vector_of(&crate::fields::versions(fields, values)?);
    if vector.len() > 4096 {
        return Err(Fault::Versions(
            "the app's component names and versions add up to more than \
             4,096 characters; split it into several apps"
                .into(),
        ));
    }
    Ok(vector)
}

/// Returns `COMPONENT=TAG`, by which an approver names a hotfix.
pub(crate) fn name_of_hotfix(component: &str, version: &str) -> String {
    let tag = version.split('@').next().filter(|tag| !tag.is_empty());
    format!("{component}={}", tag.unwrap_or(version))
}

/// Returns the versions in a vector's name, if it has that form.
pub fn versions_in_name(vector: &str) -> Option<ExactVersions> {
    let entries = vector.strip_prefix(VERSIONS)?.split(',').map(|entry| {
        let (name, version) = entry.split_once('=')?;
        let (tag, digest) =
            version.split_once('@').map_or((version, String::new()), |(tag, hex)| (tag, format!("sha256:{hex}")));
        Some((name.to_owned(), Version { tag: tag.into(), digest }))
    });
    entries.collect()
}

/// Returns the versions of an assembled vector. A chart from an HTTP repository has no digest, and stands in the config.
pub fn versions_in_content(content: &Content) -> ExactVersions {
    let charts = content.config.iter().filter_map(|config| config.value()["authored"]["charts"].as_object()).flatten();
    let charts = charts.filter_map(|(name, version)| {
        Some((name.clone(), Version { tag: version.as_str()?.into(), digest: String::new() }))
    });
    let images = content
        .components
        .iter()
        .map(|image| (image.name.clone(), Version { tag: image.version.clone(), digest: image.digest.to_string() }));
    charts.chain(images).collect()
}

/// The read of a vector from its registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadVector {
    pub(crate) vector: String,
    pub(crate) project: String,
    pub(crate) namespace: String,
    /// The components that are committed without a digest, each with the tag that git has. Another tag must not have moved (V2).
    pub(crate) unpinned: BTreeMap<String, String>,
    /// The digests of the images whose labels need not be read again.
    pub(crate) known: BTreeSet<String>,
}

/// What the rules need of a vector.
#[derive(Clone, Debug)]
pub(crate) struct Contents {
    pub(crate) versions: ExactVersions,
    /// The components that are a chart or an artifact of Flux, and no image.
    pub(crate) charts: BTreeSet<String>,
    pub(crate) sources: BTreeMap<String, String>,
}

impl ReadVector {
    pub(crate) async fn run(self, source: Option<VectorSource>) -> Result<Contents, Fault> {
        let reference = self
            .vector
            .parse::<Reference>()
            .map_err(|why| Fault::Registry(format!("{why}; promote another vector")))?;
        let (registry, keyring) =
            open(source.as_ref(), &reference, &self.project, &self.namespace).map_err(Fault::Registry)?;
        let stored = vector::read(registry, &keyring, &reference)
            .await
            .map_err(|why| Fault::Registry(foreign(&why.with_flag_remedy())))?;
        let content = stored.vector.content;
        // The controllers send no request outside of the project's prefixes.
        let is_admitted = |image: &Reference| open(source.as_ref(), image, &self.project, &self.namespace).is_ok();
        // A tag that git has already is not committed, and its image may have expired since.
        let is_new =
            |component: &&Component| self.unpinned.get(&component.name).is_some_and(|tag| *tag != component.version);
        for component in content.components.iter().filter(is_new) {
            let Some(image) = component.reference(&reference).filter(is_admitted) else { continue };
            let digest = registry.resolve(&keyring.location(&image), &component.version).await;
            if digest.map_err(|why| Fault::Registry(foreign(&why.with_flag_remedy())))? != component.digest {
                return Err(Fault::Versions(format!(
                    "the tag {tag} of {name} points to a different digest than when the vector was assembled; promote \
                     a newer vector, or pin the digest by adding the placeholder {{digest}} to the component's field",
                    tag = component.version,
                    name = component.name
                )));
            }
        }
        let is_chart = |kind: &str| {
            ["application/vnd.cncf.helm.", "application/vnd.cncf.flux."].iter().any(|it| kind.starts_with(it))
        };
        let charts = content.components.iter().filter(|it| it.artifact_type.as_deref().is_some_and(is_chart));
        let mut labels = Vec::new();
        for component in content.components.iter().filter(|it| !self.known.contains(&it.digest.to_string())) {
            let Some(image) = component.reference(&reference).filter(is_admitted) else { continue };
            let keyring = &keyring;
            // Labels that cannot be read cost a link, and hold no release up.
            labels.push(async move {
                let url = provenance::commit(registry, keyring, &image).await.ok()??.url.filter(|url| is_link(url))?;
                Some((source_key(&component.name, &component.version), url))
            });
        }
        Ok(Contents {
            sources: join_all(labels).await.into_iter().flatten().collect(),
            versions: versions_in_content(&content),
            charts: charts.map(|chart| chart.name.clone()).collect(),
        })
    }
}
