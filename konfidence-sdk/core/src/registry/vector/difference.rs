//! The difference of two vectors (A84).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::{ChangeEntry, ChangeKind, Changes};
use serde::Serialize;
use serde_json::{Value, json};

use super::{Component, Content};
use crate::registry::Digest;

/// Maximum number of entries in `status.changes`.
const MAX_ENTRIES: usize = 32;

/// A component that only one of the vectors has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Entry {
    /// Its name.
    pub name: String,
    /// Its version.
    pub version: String,
    /// Its digest.
    pub digest: Digest,
}

/// A component as one of the vectors has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Revision {
    /// Its version.
    pub version: String,
    /// Its digest.
    pub digest: Digest,
}

/// A component whose version, digest or repository differs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Changed {
    /// Its name.
    pub name: String,
    /// What the first vector has.
    pub from: Revision,
    /// What the second vector has.
    pub to: Revision,
    /// Whether only the digest differs.
    pub rebuilt: bool,
}

/// The JSON pointers at which two configs differ. An array counts as one value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ConfigDifference {
    /// Members that only the second config has.
    pub added: Vec<String>,
    /// Members that only the first config has.
    pub removed: Vec<String>,
    /// Members with another value.
    pub changed: Vec<String>,
}

impl ConfigDifference {
    /// Returns whether the configs are equal.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    fn compare(&mut self, pointer: String, from: Option<&Value>, to: Option<&Value>) {
        match (from, to) {
            (Some(Value::Object(from)), Some(Value::Object(to))) => {
                for key in from.keys().chain(to.keys()).collect::<BTreeSet<_>>() {
                    let pointer = format!("{pointer}/{}", key.replace('~', "~0").replace('/', "~1"));
                    self.compare(pointer, from.get(key), to.get(key));
                }
            }
            _ if from == to => {}
            (None, _) => self.added.push(pointer),
            (_, None) => self.removed.push(pointer),
            _ => self.changed.push(pointer),
        }
    }
}

/// What changes from one vector to another. Each list is sorted by name. It serializes as in A85, without `from` and
/// `to`, which [`to_json`](Self::to_json) adds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Difference {
    /// Components that only the second vector has.
    pub added: Vec<Entry>,
    /// Components that only the first vector has.
    pub removed: Vec<Entry>,
    /// Components that differ.
    pub changed: Vec<Changed>,
    /// The difference of the configs.
    pub config: ConfigDifference,
}

impl Difference {
    /// Compares the contents of two vectors.
    pub fn between(from: &Content, to: &Content) -> Self {
        let mut pairs: BTreeMap<&str, [Option<&Component>; 2]> = BTreeMap::new();
        for (side, content) in [from, to].into_iter().enumerate() {
            content.components.iter().for_each(|it| pairs.entry(&it.name).or_default()[side] = Some(it));
        }
        let entry = |it: &Component| Entry { name: it.name.clone(), version: it.version.clone(), digest: it.digest };
        let revision = |it: &Component| Revision { version: it.version.clone(), digest: it.digest };
        let mut difference = Self::default();
        for pair in pairs.into_values() {
            match pair {
                [Some(old), Some(new)] => {
                    let is_same_release = (&old.version, &old.repository) == (&new.version, &new.repository);
                    if !is_same_release || old.digest != new.digest {
                        let (name, from, to) = (old.name.clone(), revision(old), revision(new));
                        difference.changed.push(Changed { name, from, to, rebuilt: is_same_release });
                    }
                }
                [old, new] => {
                    difference.removed.extend(old.map(entry));
                    difference.added.extend(new.map(entry));
                }
            }
        }
        let none = json!({"schemaVersion": "v1"});
        let [from, to] = [from, to].map(|content| content.config.as_ref().map_or(&none, super::Config::value));
        difference.config.compare(String::new(), Some(from), Some(to));
        difference
    }

    /// Returns whether the vectors have the same components and config.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the JSON of A85, with the references of the two vectors.
    pub fn to_json(&self, from: &str, to: &str) -> Value {
        let mut value = json!(self);
        (value["from"], value["to"]) = (json!(from), json!(to));
        value
    }

    /// Returns the summary for `status.changes` of a template whose previous vector was `previous`.
    pub fn to_changes(&self, previous: Option<&str>) -> Changes {
        let entry = |name: &str, kind: ChangeKind, from: Option<&String>, to: Option<&String>| ChangeEntry {
            name: name.to_owned(),
            change: kind.to_string(),
            from: from.cloned(),
            to: to.cloned(),
        };
        let added = self.added.iter().map(|it| entry(&it.name, ChangeKind::Added, None, Some(&it.version)));
        let removed = self.removed.iter().map(|it| entry(&it.name, ChangeKind::Removed, Some(&it.version), None));
        let changed = |it: &Changed| entry(&it.name, ChangeKind::Changed, Some(&it.from.version), Some(&it.to.version));
        let mut entries: Vec<_> = added.chain(removed).chain(self.changed.iter().map(changed)).collect();
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        entries.truncate(MAX_ENTRIES);
        let count = |length: usize| i64::try_from(length).unwrap_or(i64::MAX);
        Changes {
            previous_vector: previous.map(str::to_owned),
            added: count(self.added.len()),
            removed: count(self.removed.len()),
            changed: count(self.changed.len()),
            config_changed: !self.config.is_empty(),
            entries,
        }
    }
}
