//! Image references.

use std::fmt;

use serde::Serialize;

use super::{KnownImage, Version};

/// The parts of an image reference.
#[derive(Serialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ImageRef<'a> {
    /// With its registry, if the reference names one.
    pub repository: &'a str,
    /// Its tag, if it has one.
    pub tag: Option<&'a str>,
    /// A stored vector has digests that the running pods may lack, so it is no fact of a finding.
    #[serde(skip)]
    pub digest: Option<&'a str>,
}

impl<'a> ImageRef<'a> {
    /// Splits `reference` into its parts, without checking them.
    pub fn parse(reference: &'a str) -> Self {
        let (repository, tag, digest) = split_image(reference);
        Self { repository, tag, digest }
    }

    /// Returns the last part of its repository.
    pub fn name(self) -> &'a str {
        self.repository.rsplit('/').next().unwrap_or_default()
    }

    /// Returns the version that its tag names.
    pub fn version(self) -> Version {
        Version::of_tag(self.tag.unwrap_or_default())
    }

    /// Returns what the table of programs says about it.
    pub fn known(self) -> Option<KnownImage> {
        KnownImage::of(self)
    }
}

/// Leaves out its registry and, if it has a tag, its digest.
impl fmt::Display for ImageRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let without_registry = self.repository.split_once('/').filter(|(host, _)| host.contains(['.', ':']));
        let name = without_registry.map_or(self.repository, |(_, name)| name);
        match (self.tag, self.digest) {
            (Some(tag), _) => write!(f, "{name}:{tag}"),
            (None, Some(digest)) => write!(f, "{name}@{digest:.19}"),
            (None, None) => f.write_str(name),
        }
    }
}

/// Splits an image into its repository, its tag and its digest.
pub fn split_image(image: &str) -> (&str, Option<&str>, Option<&str>) {
    let (name, digest) = image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
    match name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')) {
        Some((repository, tag)) => (repository, Some(tag), digest),
        None => (name, None, digest),
    }
}
