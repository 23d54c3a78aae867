//! The addresses of a release. They are parsed strictly, because they are written into a script, YAML and a program.

use std::fmt;
use std::str::FromStr;

use crate::layout::Image;
use crate::{VERSION, Variant};

/// Last part of the name of the image.
const NAME: &str = "konfidence";

/// Returns the tag of this version in git.
pub(super) fn tag() -> String {
    format!("v{VERSION}")
}

/// Returns the name of an image's OCI layout, packed as a tar archive.
pub(super) fn layout_file(variant: Variant) -> String {
    format!("image{}.tar", variant.suffix())
}

/// Returns the name of the file with an image's reference.
pub(super) fn reference_file(variant: Variant) -> String {
    format!("image{}.txt", variant.suffix())
}

/// Returns whether `part` has only letters, digits and the characters of `punctuation`, and at least one of them.
fn is_name(part: &str, punctuation: &str) -> bool {
    !part.is_empty() && part.chars().all(|letter| letter.is_ascii_alphanumeric() || punctuation.contains(letter))
}

/// A repository on GitHub, as `OWNER/NAME`.
#[derive(Clone)]
pub(super) struct Repository(String);

impl Repository {
    pub(super) fn url(&self) -> String {
        format!("https://github.com/{self}")
    }
}

impl FromStr for Repository {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split_once('/') {
            Some((owner, name)) if is_name(owner, "-_") && is_name(name, "-_.") => Ok(Self(text.to_owned())),
            _ => Err("expected OWNER/NAME"),
        }
    }
}

impl fmt::Display for Repository {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// The place for the image and the chart, as `HOST` or `HOST/PATH`.
#[derive(Clone)]
pub(super) struct Registry(String);

impl Registry {
    pub(super) fn image(&self, image: &Image) -> ImageReference {
        ImageReference { registry: self.clone(), hash: image.index.clone() }
    }

    /// Returns the URL below which Helm stores a chart under its name.
    pub(super) fn charts(&self) -> String {
        format!("oci://{}/charts", self.0)
    }
}

impl FromStr for Registry {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut parts = text.split('/');
        // Runtimes read any other first part as a user of Docker Hub.
        let is_host = |host: &str| is_name(host, "-.:") && (host.contains(['.', ':']) || host == "localhost");
        if !parts.next().is_some_and(is_host) || !parts.all(|part| is_name(part, "-_.")) {
            return Err("expected HOST/PATH without a scheme");
        }
        // An owner on GitHub may have capitals, which no registry accepts.
        Ok(Self(text.to_lowercase()))
    }
}

/// The image of a release, as `HOST/PATH/konfidence@sha256:HASH`.
#[derive(Clone)]
pub(super) struct ImageReference {
    pub(super) registry: Registry,
    /// The hash of its index.
    hash: String,
}

impl ImageReference {
    pub(super) fn repository(&self) -> String {
        format!("{}/{NAME}", self.registry.0)
    }

    pub(super) fn digest(&self) -> String {
        format!("sha256:{}", self.hash)
    }
}

impl FromStr for ImageReference {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split_once(&format!("/{NAME}@sha256:")) {
            Some((registry, hash)) if hash.len() == 64 && hash.chars().all(|digit| digit.is_ascii_hexdigit()) => {
                Ok(Self { registry: registry.parse()?, hash: hash.to_lowercase() })
            }
            _ => Err("expected HOST/PATH/konfidence@sha256:HASH"),
        }
    }
}

impl fmt::Display for ImageReference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}@{}", self.repository(), self.digest())
    }
}
