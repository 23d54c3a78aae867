//! The versions that recent commits have changed.
//!
//! They are read from the lines of a diff. Parsing each revision of each file would take minutes.

use std::collections::BTreeMap;

use konfidence_types::git::GitField;

use crate::fields::{self, path};

/// The endings of keys that usually hold a version.
const VERSION_KEYS: [&str; 6] = ["tag", "version", "digest", "sha", "image", "revision"];

/// Maximum number of changed lines in one place. More than that is a rewrite, not a release.
const MAX_HUNK: usize = 100;

/// One version that a commit has replaced.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Edit {
    /// The position of the commit. The newest has the lowest number.
    pub(super) age: usize,
    pub(super) key: String,
    pub(super) old: String,
    pub(super) new: String,
}

/// The changes of versions on one branch.
#[derive(Default)]
pub struct History {
    /// By file, the newest first.
    pub(super) edits: BTreeMap<String, Vec<Edit>>,
    /// The same for all values that could be a version, whatever their keys and shapes. Only the replay can tell.
    pub(super) possible_edits: BTreeMap<String, Vec<Edit>>,
    /// The id and the Unix time of each commit, the newest first.
    commits: Vec<(String, i64)>,
}

pub(super) fn is_version_key(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    !key.ends_with("apiversion") && key != "resourceversion" && VERSION_KEYS.iter().any(|ending| key.ends_with(ending))
}

/// Returns the end of a value such as `web:1.2` or `…?ref=v1`. Of a tag with a digest, that is the digest.
pub(super) fn bare(value: &str) -> &str {
    let value = value.split('&').next().unwrap_or(value);
    value.rsplit([':', '=']).next().unwrap_or(value)
}

/// Returns whether a tag is a word such as `latest` or `main`, which names no particular build.
pub(crate) fn is_floating(tag: &str) -> bool {
    !tag.contains(char::is_numeric) && !is_hash(tag)
}

fn is_hash(text: &str) -> bool {
    text.len() >= 7 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) && text.contains(char::is_alphabetic)
}

/// Returns whether `value` is an image with a tag or a digest. Without a slash, it could also be a host with a port.
pub(super) fn is_image(value: &str) -> bool {
    let Some((repository, name)) = value.rsplit_once('/') else { return false };
    let is_plain = repository.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9') || b"./_-:".contains(&byte));
    is_plain && repository.starts_with(char::is_alphanumeric) && !value.contains("://") && name.contains(':')
}

/// Returns the version in `value`, if its key or its shape suggests that it has one.
pub(super) fn version_in<'a>(key: &str, value: &'a str) -> Option<&'a str> {
    let version = bare(value);
    if version.is_empty() || !version.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._+-".contains(&byte)) {
        return None;
    }
    let release = version.trim_start_matches('v').split(['-', '+']).next().unwrap_or_default();
    let is_semver = release.split('.').all(|part| part.parse::<u64>().is_ok()) && release.split('.').count() == 3;
    let has_known_shape = is_semver || is_image(value) || value.contains("ref=") || version.split('-').any(is_hash);
    (has_known_shape || is_version_key(key)).then_some(version)
}

/// Returns the keys and versions in a line.
pub(crate) fn versions_in_line(line: &str) -> impl Iterator<Item = (&str, &str)> {
    values_in_line(line).filter_map(|(key, value)| Some((key, version_in(key, value)?)))
}

/// Returns those, and each further value of one word that has a digit, such as `83` or `r12`.
pub(super) fn possible_versions_in_line(line: &str) -> impl Iterator<Item = (&str, &str)> {
    values_in_line(line).filter_map(|(key, value)| {
        let is_numbered = !value.contains(' ') && bare(value).contains(char::is_numeric);
        (is_numbered || version_in(key, value).is_some()).then_some((key, bare(value)))
    })
}

/// Returns the keys and values in a line of YAML, JSON or `KEY=VALUE`. An item of a list has an empty key.
fn values_in_line(line: &str) -> impl Iterator<Item = (&str, &str)> {
    let code = if line.len() > 500 { "" } else { line.split('#').next().unwrap_or_default().trim_ascii() };
    code.split([',', '{', '}']).filter_map(|part| {
        let (key, value) = match part.split_once(": ") {
            Some(entry) => entry,
            None if part.contains("?ref=") => ("", part),
            None => part.split_once('=')?,
        };
        let [key, value] = [key, value].map(|text| text.trim_matches([' ', '\t', '-', '"', '\'']));
        // The value may follow an anchor.
        let value = if value.starts_with('&') { value.rsplit([' ', '"', '\'']).next()? } else { value };
        Some((key, value))
    })
}

/// Returns the edits in the `lines` of one hunk. `read` finds the keys and versions in a line.
fn edits_in<'a, I>(lines: &[&'a str], age: usize, read: fn(&'a str) -> I) -> Vec<Edit>
where
    I: Iterator<Item = (&'a str, &'a str)>,
{
    let side = |sign: char| lines.iter().copied().filter_map(move |line| line.strip_prefix(sign)).flat_map(read);
    let mut removed: Vec<_> = side('-').collect();
    let mut edits = Vec::new();
    for (key, new) in side('+') {
        let Some(position) = removed.iter().position(|(other, _)| *other == key) else { continue };
        let (_, old) = removed.remove(position);
        if old != new {
            edits.push(Edit { age, key: key.into(), old: old.into(), new: new.into() });
        }
    }
    edits
}

/// Returns the key that the line of a field has. `None`: it may have any.
pub(super) fn key_of(field: &GitField) -> Option<String> {
    match field.path.as_deref().and_then(path::parse)?.pop()? {
        path::Segment::Key(key) if !fields::is_git_ref(field) => Some(key),
        _ => None,
    }
}

impl History {
    /// Reads the output of `git log --format=%h:%ct --patch --unified=0 --no-prefix`.
    pub fn parse(log: &str) -> Self {
        let mut history = Self::default();
        let mut file = "";
        let mut hunk = Vec::new();
        for line in log.lines().chain([""]) {
            if let Some(name) = line.strip_prefix("+++ ") {
                file = name.trim_end();
            } else if line.starts_with(['+', '-', '\\']) {
                hunk.push(line);
            } else {
                if (2..=MAX_HUNK).contains(&hunk.len()) {
                    history.add_hunk(file, history.commits.len(), &hunk);
                }
                hunk.clear();
                if let Some((id, time)) = line.split_once(':').filter(|_| !line.contains(' ')) {
                    history.commits.push((id.into(), time.parse().unwrap_or_default()));
                }
            }
        }
        history
    }

    fn add_hunk(&mut self, file: &str, age: usize, lines: &[&str]) {
        for edit in edits_in(lines, age, versions_in_line) {
            self.edits.entry(file.into()).or_default().push(edit);
        }
        for edit in edits_in(lines, age, possible_versions_in_line) {
            self.possible_edits.entry(file.into()).or_default().push(edit);
        }
    }

    /// Returns whether a version in `file` has changed.
    pub fn has_changed(&self, file: &str) -> bool {
        self.edits.contains_key(file)
    }

    /// Returns the id and the time of the commit with this age.
    pub(super) fn commit(&self, age: usize) -> (&str, i64) {
        self.commits.get(age.wrapping_sub(1)).map_or(("", i64::MIN), |(id, time)| (id, *time))
    }

    pub(super) fn of_file(&self, file: &str) -> &[Edit] {
        self.edits.get(file).map_or(&[], Vec::as_slice)
    }

    /// Returns the edits that have led to the present `value` of a field, the newest first.
    pub(super) fn of_field(&self, field: &GitField, value: &str) -> Vec<&Edit> {
        let key = key_of(field);
        let mut edits = Vec::<&Edit>::new();
        for edit in self.of_file(&field.file).iter().filter(|edit| key.as_ref().is_none_or(|key| *key == edit.key)) {
            let is_previous = match edits.last() {
                Some(later) => later.old == edit.new && later.age < edit.age,
                None => edit.new == bare(value),
            };
            if is_previous {
                edits.push(edit);
            }
        }
        edits
    }
}

/// The age of a version that is older than the known history.
const UNKNOWN_AGE: usize = usize::MAX;

/// The versions that one stage has had, each with the age of the commit that first brought it.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Timeline(BTreeMap<String, usize>);

impl Timeline {
    pub(super) fn add_present(&mut self, value: &str) {
        self.0.entry(bare(value).into()).or_insert(UNKNOWN_AGE);
    }

    /// Adds edits, which have to come with the newest first.
    pub(super) fn add_edits<'a>(&mut self, edits: impl IntoIterator<Item = &'a Edit>) {
        for edit in edits {
            self.0.insert(edit.new.clone(), edit.age);
            self.0.insert(edit.old.clone(), UNKNOWN_AGE);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns its versions, without tags such as `latest`.
    pub(super) fn versions(&self) -> impl Iterator<Item = &String> {
        self.0.keys().filter(|version| !is_floating(version))
    }

    pub(super) fn has(&self, version: &str) -> bool {
        self.0.contains_key(version)
    }

    /// Returns the versions that have arrived within the known history.
    pub(super) fn arrivals(&self) -> impl Iterator<Item = &String> {
        self.versions().filter(|version| self.0[*version] != UNKNOWN_AGE)
    }

    /// Counts the arrivals that `other` has had too.
    pub(super) fn shared_with(&self, other: &Self) -> usize {
        self.arrivals().filter(|version| other.has(version)).count()
    }

    /// Counts the arrivals that `other` has had too, and has not got in the same commit.
    pub(super) fn promotions_from(&self, other: &Self) -> usize {
        self.arrivals().filter(|version| other.0.get(*version).is_some_and(|age| *age != self.0[*version])).count()
    }

    /// Counts the arrivals that `other` had in an earlier commit.
    pub(super) fn later_than(&self, other: &Self) -> usize {
        self.arrivals().filter(|version| other.0.get(*version) > self.0.get(*version)).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v65_a_version_is_known_by_its_key_or_its_shape() {
        for (line, expected) in [
            ("  tag: \"83\" # a comment", Some(("tag", "83"))),
            ("- image: r.io:5000/web:v1@sha256:ab", Some(("image", "ab"))),
            ("image: {name: web, tag: v2}", Some(("tag", "v2"))),
            ("tag: &shared \"v2\"", Some(("tag", "v2"))),
            ("- https://h.io/o/web?ref=v3&timeout=9", Some(("", "v3"))),
            ("WEB=sha-4f2a9c1", Some(("WEB", "sha-4f2a9c1"))),
            ("  \"web\": \"1.2.3\",", Some(("web", "1.2.3"))),
            ("sorter: r.io:5000/sorter:v12", Some(("sorter", "v12"))),
            ("url: http://cart:8080", None),
            ("apiVersion: v1", None),
            ("replicas: 3", None),
            ("address: 10.0.0.1", None),
            ("# tag: v1", None),
        ] {
            assert_eq!(versions_in_line(line).next(), expected, "{line}");
        }
    }
}
