//! References to plain artifacts and OCM components (A3, A4).

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;

use super::tags::Selector;
use super::{Digest, Target};

/// The path element below which OCM stores its components.
const COMPONENTS: &str = "component-descriptors";
/// Maximum length of a reference, as in the schemas.
const MAX_LENGTH: usize = 1024;

/// Why a text is not the reference that is needed. The message does not repeat the text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ReferenceError(String);

impl ReferenceError {
    pub(super) fn new(why: impl Into<String>) -> Self {
        Self(why.into())
    }
}

fn require(holds: bool, why: &str) -> Result<(), ReferenceError> {
    if holds { Ok(()) } else { Err(ReferenceError::new(why)) }
}

/// A repository of a registry, written as `host[:port]/path`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Repository {
    host: String,
    path: String,
}

impl Repository {
    /// Creates a repository from a host, with its port if any, and a path.
    pub fn new(host: &str, path: &str) -> Result<Self, ReferenceError> {
        check_path(path)?;
        Ok(Self { host: parse_host(host)?, path: path.to_owned() })
    }

    /// Returns the host in lower case, with its port if one was written.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the path, without a leading slash.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns the host and the path at which the repository is reached. They differ only for `docker.io` (A3).
    pub fn endpoint(&self) -> (&str, String) {
        match self.host.as_str() {
            "docker.io" if self.path.contains('/') => ("registry-1.docker.io", self.path.clone()),
            "docker.io" => ("registry-1.docker.io", format!("library/{}", self.path)),
            host => (host, self.path.clone()),
        }
    }

    /// Returns whether `prefix`, which is a host and an optional path, begins this repository by whole elements.
    pub fn is_below(&self, prefix: &str) -> bool {
        let prefix = prefix.trim_end_matches('/');
        let (host, path) = prefix.split_once('/').unwrap_or((prefix, ""));
        let is_whole = |rest: &str| path.is_empty() || rest.is_empty() || rest.starts_with('/');
        host.eq_ignore_ascii_case(&self.host) && self.path.strip_prefix(path).is_some_and(is_whole)
    }
}

impl fmt::Display for Repository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.host, self.path)
    }
}

impl FromStr for Repository {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        let (host, path) = text.split_once('/').unwrap_or((text, ""));
        Self::new(host, path)
    }
}

/// `[scheme://]host[:port]/path[//component][:version][@digest]` (A3).
///
/// Two references are equal if they mean the same; the scheme is written back only where it matters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reference {
    host: String,
    path: String,
    component: Option<String>,
    version: Option<String>,
    digest: Option<Digest>,
    is_http: bool,
}

impl Reference {
    /// Returns the host in lower case, with its port if one was written.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the path before `//component`. It is empty for a component at the root of a registry.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns the name of the OCM component, or `None` for a plain reference.
    pub fn component(&self) -> Option<&str> {
        self.component.as_deref()
    }

    /// Returns the version, tag or range as it was written.
    pub fn version(&self) -> Option<&str> {
        self.version.as_deref()
    }

    /// Returns the digest of the manifest, if one was written.
    pub fn digest(&self) -> Option<Digest> {
        self.digest
    }

    /// Returns whether the scheme is `http`.
    pub fn is_http(&self) -> bool {
        self.is_http
    }

    /// Returns the version if it is a range or a pattern (A104, A113). A range in Cargo's syntax parses as a
    /// `semver::VersionReq`.
    pub fn range(&self) -> Option<&str> {
        self.version().filter(|version| Selector::is_meant(version))
    }

    pub(crate) fn selector(&self) -> Option<Selector> {
        Selector::parse(self.range()?).ok()
    }

    /// Returns the repository that holds the artifact or the component (A4).
    pub fn repository(&self) -> Repository {
        let path = match (&self.component, self.path.as_str()) {
            (None, path) => path.to_owned(),
            (Some(component), "") => format!("{COMPONENTS}/{component}"),
            (Some(component), path) => format!("{path}/{COMPONENTS}/{component}"),
        };
        Repository { host: self.host.clone(), path }
    }

    /// Returns the tag of the version, unless there is none or it is a range.
    pub fn tag(&self) -> Option<String> {
        self.version().filter(|version| !Selector::is_meant(version)).map(|version| self.tag_of(version))
    }

    /// Returns the tag of a version in this repository, where `+` is `.build-` for OCM and `_` otherwise (A4, A6).
    pub fn tag_of(&self, version: &str) -> String {
        version.replace('+', self.plus())
    }

    /// Returns the version that a tag of this repository stands for, if the tag is a version. Reverses `tag_of`.
    pub fn version_of(&self, tag: &str) -> String {
        tag.rsplit_once(self.plus()).map_or_else(|| tag.to_owned(), |(version, build)| format!("{version}+{build}"))
    }

    /// Returns what to ask the registry for: the digest, else the tag.
    pub fn target(&self) -> Option<Target> {
        self.digest.map(Target::Digest).or_else(|| self.tag().map(Target::Tag))
    }

    /// Returns the reference without version and digest.
    #[must_use]
    pub fn unversioned(&self) -> Self {
        Self { version: None, digest: None, ..self.clone() }
    }

    /// Returns the reference with this version and no digest.
    pub fn with_version(&self, version: &str) -> Result<Self, ReferenceError> {
        self.check_version(version)?;
        Ok(Self { version: Some(version.to_owned()), ..self.unversioned() })
    }

    /// Returns the reference with this digest. A range is dropped, since it cannot have one.
    #[must_use]
    pub fn with_digest(&self, digest: Digest) -> Self {
        let version = self.version.clone().filter(|version| !Selector::is_meant(version));
        Self { version, digest: Some(digest), ..self.clone() }
    }

    /// Returns another OCM component under the same host and path, without a version.
    pub fn sibling(&self, component: &str) -> Result<Self, ReferenceError> {
        check_component(component)?;
        Ok(Self { component: Some(component.to_owned()), ..self.unversioned() })
    }

    fn plus(&self) -> &'static str {
        if self.component.is_some() { ".build-" } else { "_" }
    }

    fn check_version(&self, version: &str) -> Result<(), ReferenceError> {
        if Selector::is_meant(version) {
            return Selector::parse(version).map(drop).map_err(ReferenceError::new);
        }
        require(
            !version.starts_with('+') && is_tag(&self.tag_of(version)),
            "a version is a range, or 1 to 128 letters, digits and . _ - + that begin with a letter, a digit or _",
        )
    }
}

impl FromStr for Reference {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        require(text.len() <= MAX_LENGTH, "is longer than 1024 bytes")?;
        let text = text.strip_prefix("oci::").unwrap_or(text);
        let (scheme, rest) = text.split_once("://").map_or((None, text), |(scheme, rest)| (Some(scheme), rest));
        require(matches!(scheme, None | Some("http" | "https" | "oci")), "the scheme must be https, oci or http")?;
        let (host, rest) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        require(
            !rest.is_empty() && (scheme.is_some() || looks_like_a_host(host)),
            "needs a registry's host and a path, as in registry.example.com/shop/web",
        )?;
        let host = parse_host(host)?;
        let (rest, digest) = rest.split_once('@').map_or((rest, None), |(rest, digest)| (rest, Some(digest)));
        let (name, version) = rest.split_once(':').map_or((rest, None), |(name, version)| (name, Some(version)));
        let (path, component) = name
            .split_once("//")
            .or_else(|| name.split_once(&format!("/{COMPONENTS}/")))
            .map_or((name, None), |(path, component)| (path, Some(component)));
        let path = path.strip_prefix('/').unwrap_or(path);
        if component.is_none() || !path.is_empty() {
            check_path(path)?;
        }
        component.map(check_component).transpose()?;
        let reference = Self {
            host,
            path: path.to_owned(),
            component: component.map(str::to_owned),
            version: version.map(str::to_owned),
            digest: digest.map(str::parse).transpose()?,
            is_http: scheme == Some("http"),
        };
        version.map(|version| reference.check_version(version)).transpose()?;
        require(reference.range().is_none() || digest.is_none(), "a range cannot have a digest")?;
        Ok(reference)
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_http {
            f.write_str("http://")?;
        } else if !looks_like_a_host(&self.host) {
            f.write_str("https://")?;
        }
        f.write_str(&self.host)?;
        if !self.path.is_empty() {
            write!(f, "/{}", self.path)?;
        }
        self.component.iter().try_for_each(|component| write!(f, "//{component}"))?;
        self.version.iter().try_for_each(|version| write!(f, ":{version}"))?;
        self.digest.iter().try_for_each(|digest| write!(f, "@{digest}"))
    }
}

/// Returns whether `text` is a tag of the OCI distribution API.
pub fn is_tag(text: &str) -> bool {
    let is_allowed = |letter: u8| letter.is_ascii_alphanumeric() || b"._-".contains(&letter);
    (1..=128).contains(&text.len()) && text.bytes().all(is_allowed) && !text.starts_with(['.', '-'])
}

/// Docker's rule. Without it, `shop/web:latest` would be sent to a host `shop`.
fn looks_like_a_host(text: &str) -> bool {
    text.contains(['.', ':']) || text.eq_ignore_ascii_case("localhost")
}

/// Splits `host[:port]`. An IPv6 address keeps its brackets.
pub(super) fn split_port(host: &str) -> (&str, Option<&str>) {
    host.rsplit_once(':').filter(|_| !host.ends_with(']')).map_or((host, None), |(name, port)| (name, Some(port)))
}

fn parse_host(host: &str) -> Result<String, ReferenceError> {
    require(!host.contains('@'), "credentials belong in a Secret, not in the reference")?;
    let (name, port) = split_port(host);
    let is_label = |label: &str| {
        let is_allowed = label.bytes().all(|letter| letter.is_ascii_alphanumeric() || letter == b'-');
        (1..=63).contains(&label.len()) && is_allowed && !label.starts_with('-') && !label.ends_with('-')
    };
    let is_valid = match name.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => name.len() <= 253 && name.split('.').all(is_label),
    };
    require(is_valid, "the host is neither a DNS name nor an IP address")?;
    let is_port = |port: &str| !port.starts_with(['0', '+']) && port.parse::<u16>().is_ok();
    require(port.is_none_or(is_port), "the port must be a number from 1 to 65535")?;
    Ok(host.to_ascii_lowercase())
}

fn check_path(path: &str) -> Result<(), ReferenceError> {
    let is_word = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let is_separator = |text: &str| matches!(text, "." | "_" | "__") || text.bytes().all(|letter| letter == b'-');
    let is_element = |element: &str| {
        element.starts_with(is_word) && element.ends_with(is_word) && element.split(is_word).all(is_separator)
    };
    require(path.split('/').all(is_element), "a path consists of lower-case letters and digits, joined by / . _ or -")
}

fn check_component(name: &str) -> Result<(), ReferenceError> {
    let is_word = |word: &str, others: &[u8]| {
        let is_allowed =
            |letter: u8| letter.is_ascii_lowercase() || letter.is_ascii_digit() || others.contains(&letter);
        word.starts_with(|first: char| first.is_ascii_lowercase()) && word.bytes().all(is_allowed)
    };
    let is_valid = name.split_once('/').is_some_and(|(domain, path)| {
        let is_top_level = |top: &str| top.len() >= 2 && top.bytes().all(|letter| letter.is_ascii_lowercase());
        domain.rsplit_once('.').is_some_and(|(_, top)| is_top_level(top))
            && domain.split('.').all(|word| is_word(word, b"-"))
            && path.split(['/', '.']).all(|word| is_word(word, b"-_"))
    });
    require(is_valid, "a component's name is a lower-case domain and a path, as in acme.example/shop/cart")
}
