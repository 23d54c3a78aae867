//! Prefixes of repositories: what a process may read with credentials of its own, on behalf of a project.

use std::fmt;
use std::str::FromStr;

use super::{ReferenceError, Repository};

const PROJECT: &str = "{project}";

/// A host and an optional path, in which `{project}` stands for the name of a project. A value of `--registry`.
/// After `NAME=` it is for that project alone.
///
/// ```
/// use konfidence_sdk::registry::Prefix;
///
/// let prefix: Prefix = "registry.example/{project}".parse()?;
/// assert!(prefix.admits(&"registry.example/bakery/menu".parse()?, "bakery"));
/// assert!(!prefix.admits(&"registry.example/bakery-two/menu".parse()?, "bakery"));
/// # Ok::<(), konfidence_sdk::registry::ReferenceError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prefix(String);

impl Prefix {
    /// Returns whether `project` may read `repository`. Without a project, a prefix with `{project}` admits nothing.
    pub fn admits(&self, repository: &Repository, project: &str) -> bool {
        let (owner, prefix) = self.0.split_once('=').unwrap_or((project, &self.0));
        owner == project
            && !(project.is_empty() && prefix.contains(PROJECT))
            && repository.is_below(&prefix.replace(PROJECT, project))
    }
}

impl FromStr for Prefix {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        let prefix = text.trim_end_matches('/');
        // The name of a project is also an element of a path.
        let (owner, place) = prefix.split_once('=').unwrap_or(("a", prefix));
        let example = format!("{}/{owner}", place.replace(PROJECT, "a"));
        match example.split_once('/').map(|(host, path)| Repository::new(host, path)) {
            Some(Ok(_)) => Ok(Self(prefix.to_owned())),
            _ => Err(ReferenceError::new(
                "expected a host and an optional path, such as registry.example/{project} or bakery=registry.example/bread",
            )),
        }
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
