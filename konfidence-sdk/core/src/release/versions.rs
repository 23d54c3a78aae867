//! The versions that a vector stands for, and how those of two vectors differ (V40).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use konfidence_types::Stage;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::named::is_same_version;
use crate::first_of;
use crate::marks::ledger::Ledger;
use crate::naming::fnv;

/// Begins the name of a vector that has its versions in that name.
pub const VERSIONS: &str = "git//versions:";

/// Returns the name of a vector and its version.
pub(crate) fn split_vector(vector: &str) -> Option<(&str, &str)> {
    let name = vector.rfind('/').map_or(0, |slash| slash + 1);
    let separator = name + vector[name..].find([':', '@'])?;
    Some((&vector[..separator], &vector[separator + 1..])).filter(|(_, version)| !version.is_empty())
}

/// Maximum number of components in the name of a release.
const MAX_NAMED: usize = 3;
/// Number of hexadecimal digits from which a part of a tag is abbreviated as a commit is.
const LONG_HASH: usize = 20;

/// The version of each image and chart, by component. A version is a tag, with `@` and twelve digits if its digest is known.
///
/// ```
/// use konfidence_sdk::project::versions::Versions;
///
/// let present = Versions::in_name("git//versions:cart=2.0.4,db=16.4").unwrap();
/// let next = Versions::in_name("git//versions:cart=2.1.0,db=16.4").unwrap();
/// assert_eq!(present.changes_to(&next)[0].to_string(), "cart 2.0.4 → 2.1.0");
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions(BTreeMap<String, String>);

/// One component that differs between two [`Versions`]. A digest is shown only where the tags do not tell the two apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "VersionChange")]
pub struct Change {
    /// The component's name.
    pub component: String,
    /// Its present version. `None`: it is added.
    pub from: Option<String>,
    /// Its next version. `None`: it is removed.
    pub to: Option<String>,
    /// An HTTPS page with the changes of its source code.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}

impl<N: fmt::Display, V: fmt::Display> FromIterator<(N, V)> for Versions {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Self {
        let shortened = |version: String| match version.split_once('@') {
            Some((tag, digest)) => format!("{tag}@{:.12}", digest.trim_start_matches("sha256:")),
            None => version,
        };
        Self(pairs.into_iter().map(|(name, version)| (name.to_string(), shortened(version.to_string()))).collect())
    }
}

impl Versions {
    /// Returns those of a vector of the form `git//versions:cart=2.1.0`.
    pub fn in_name(vector: &str) -> Option<Self> {
        vector.strip_prefix(VERSIONS)?.split(',').map(|entry| entry.split_once('=')).collect()
    }

    /// Returns those of a vector that was read from its registry, with its charts.
    #[cfg(feature = "registry")]
    pub fn in_content(content: &crate::registry::vector::Content) -> Self {
        let charts = content.config.iter().filter_map(|config| config.value()["authored"]["charts"].as_object());
        let charts = charts.flatten().filter_map(|(name, version)| Some((name, version.as_str()?.to_owned())));
        let images =
            content.components.iter().map(|image| (&image.name, format!("{}@{}", image.version, image.digest)));
        charts.chain(images).collect()
    }

    /// Returns those that git has for a Stage, also after a person's commit. `None`: it is not released through git.
    pub fn in_git(stage: &Stage) -> Option<Self> {
        Ledger::of(stage).present()
    }

    /// Returns the version of a component.
    pub fn get(&self, component: &str) -> Option<&str> {
        self.0.get(component).map(String::as_str)
    }

    /// Returns each component with its version, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, version)| (&**name, &**version))
    }

    /// Returns the components that `next` adds, changes or removes, by name.
    pub fn changes_to(&self, next: &Self) -> Vec<Change> {
        let names: BTreeSet<_> = self.0.keys().chain(next.0.keys()).collect();
        let changes = names.into_iter().filter_map(|name| {
            let [from, to] = match [self.get(name), next.get(name)] {
                [Some(from), Some(to)] if is_same_version(from, to) => return None,
                rebuilt @ [Some(from), Some(to)] if tag(from) == tag(to) => rebuilt,
                others => others.map(|version| version.map(tag)),
            };
            Some(Change {
                component: name.clone(),
                from: from.map(str::to_owned),
                to: to.map(str::to_owned),
                link: None,
            })
        });
        changes.collect()
    }
}

/// Names the first few components.
impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = self.iter().map(|(name, version)| format!("{name} {}", abbreviated(tag(version))));
        f.write_str(&first_of(named, MAX_NAMED, ", "))
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = [&self.from, &self.to].map(|version| version.as_deref().unwrap_or("none"));
        let [from, to] =
            Some(whole.map(abbreviated)).filter(|[from, to]| from != to).unwrap_or(whole.map(str::to_owned));
        write!(f, "{} {from} → {to}", self.component)
    }
}

/// Returns the tag of a version, or its digest if it has none.
pub fn tag(version: &str) -> &str {
    version.split('@').next().filter(|tag| !tag.is_empty()).unwrap_or(version)
}

/// Cuts each long hash in a tag to seven digits. A long number, such as a time, differs from the next at its end.
pub fn abbreviated(tag: &str) -> String {
    let is_hash = |part: &str| {
        part.len() >= LONG_HASH
            && part.bytes().all(|byte| byte.is_ascii_hexdigit())
            && part.contains(char::is_alphabetic)
    };
    tag.split('-').map(|part| if is_hash(part) { &part[..7] } else { part }).collect::<Vec<_>>().join("-")
}

/// Returns what a commit of `next` changes. That neither adds nor removes a field.
pub fn committed_changes(present: &Versions, next: &Versions) -> Vec<Change> {
    present.changes_to(next).into_iter().filter(|change| change.from.is_some() && change.to.is_some()).collect()
}

/// Names a release by its first few changes. `None`: it has none.
pub fn title(changes: &[Change]) -> Option<String> {
    (!changes.is_empty()).then(|| first_of(changes, MAX_NAMED, ", "))
}

/// Returns a version by which a command can name a vector that is too long to type.
pub fn alias(vector: &str) -> String {
    format!("git-0{}", fnv(vector, 8))
}

/// Replaces the vectors in a message by their versions, or by what `name` returns. Those in commands stay.
pub fn in_words(text: &str, name: &dyn Fn(&str) -> Option<String>) -> String {
    let reword = |word: &str| {
        let vector = word.trim_start_matches('(').trim_end_matches([' ', ',', ';', ':', '.', ')']);
        let named = name(vector).or_else(|| Some(Versions::in_name(vector)?.to_string()));
        named.map_or(word.into(), |named| word.replacen(vector, &named, 1))
    };
    let parts = text.split('`').enumerate().map(|(place, part)| {
        let end = if place % 2 == 1 { 0 } else { part.find(": konfidence ").unwrap_or(part.len()) };
        part[..end].split_inclusive(' ').map(reword).collect::<String>() + &part[end..]
    });
    parts.collect::<Vec<_>>().join("`")
}
