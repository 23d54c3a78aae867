//! Why the candidate of an app needs a person even in a stage without approval (V33).
//!
//! Promotion decides that when it offers the candidate, and git again before it writes.

use std::collections::BTreeMap;

use super::marks::apps::{Entry, InGit};

/// Begins the name of a vector that has its versions in that name.
pub const VERSIONS: &str = "git//versions:";

/// The words after a number that mark a prerelease. Other words, such as `alpine`, name a variant.
const PRERELEASES: [&str; 10] = ["alpha", "beta", "canary", "dev", "nightly", "pr", "pre", "preview", "rc", "snapshot"];

fn versions(vector: &str) -> BTreeMap<&str, &str> {
    vector.strip_prefix(VERSIONS).unwrap_or_default().split(',').filter_map(|entry| entry.split_once('=')).collect()
}

/// Returns the tag of a version, or the beginning of its digest if it has none.
fn tag(version: &str) -> &str {
    version.split('@').next().filter(|tag| !tag.is_empty()).or(version.get(..13)).unwrap_or(version)
}

/// A tag with a number, such as `v174`, `release-1.4.2` or `7.2-alpine`.
struct Numbered<'a> {
    prefix: &'a str,
    numbers: Vec<u64>,
    suffix: &'a str,
}

impl<'a> Numbered<'a> {
    fn parse(tag: &'a str) -> Option<Self> {
        let (prefix, rest) = tag.split_at(tag.find(|letter: char| letter.is_ascii_digit())?);
        let (digits, suffix) =
            rest.split_at(rest.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(rest.len()));
        let prefix = prefix.trim_end_matches('v');
        let is_word = prefix.is_empty() || prefix.ends_with(['-', '_', '.']);
        // One short hash in 27 has no letter.
        let is_hash = !digits.contains('.') && (digits.len() == 7 || suffix.starts_with(char::is_alphabetic));
        let numbers = digits.split_terminator('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
        (is_word && !is_hash).then_some(Self { prefix, numbers, suffix })
    }

    fn is_prerelease(&self) -> bool {
        let mut words =
            [self.prefix, self.suffix].into_iter().flat_map(|text| text.split(|it: char| !it.is_alphabetic()));
        words.any(|word| PRERELEASES.contains(&&*word.to_lowercase()))
    }

    /// Returns whether it is a release of the same series as the release `other`.
    fn is_release_like(&self, other: &Self) -> bool {
        let gains_suffix = other.suffix.is_empty() && !self.suffix.is_empty() && !self.suffix.starts_with('+');
        let loses_dots = self.numbers.len() == 1 && other.numbers.len() > 1;
        self.prefix == other.prefix && !self.is_prerelease() && !gains_suffix && !loses_dots
    }

    fn is_lower_than(&self, other: &Self) -> bool {
        let counter =
            |it: &Self| it.suffix.rsplit(['-', '.']).next()?.parse::<u32>().ok().filter(|number| *number < 100_000);
        let has_lower_counter = counter(self).zip(counter(other)).is_some_and(|(own, other)| own < other);
        self.prefix == other.prefix
            && (self.numbers < other.numbers || (self.numbers == other.numbers && has_lower_counter))
    }
}

/// Returns what the two tags alone say against the change.
pub fn of_tags(name: &str, present: &str, next: &str) -> Option<String> {
    let old = Numbered::parse(present)?;
    match Numbered::parse(next) {
        Some(new) if new.is_lower_than(&old) => Some(format!("{name} {next} is lower than {present}")),
        Some(new) if new.is_release_like(&old) => None,
        _ => (!old.is_prerelease()).then(|| format!("{name} {next} is not a release number like {present}")),
    }
}

/// Returns the reasons against replacing what git has for `stage` by the `candidate` of `source`, which is called `source_name`.
pub fn doubts(stage: &InGit, source: &InGit, source_name: &str, candidate: &str) -> Vec<String> {
    let present = versions(stage.present().unwrap_or_default());
    let next = versions(candidate);
    if !present.keys().eq(next.keys()) {
        return vec![format!("{source_name} has other components than this stage")];
    }
    let before_candidate = || source.trail.iter().skip_while(|entry| entry.vector != candidate);
    let changes = present.iter().zip(next.values()).filter(|((_, old), new)| old != new);
    let of_components = changes.filter_map(|((name, old), new)| {
        let has = |entry: &Entry, version: &str| versions(&entry.vector).get(name) == Some(&version);
        of_tags(name, tag(old), tag(new)).or_else(|| {
            if stage.trail.iter().any(|entry| has(entry, new)) {
                return Some(format!("this stage has had {name} {} before, and has left it", tag(new)));
            }
            let has_had_present = before_candidate().any(|entry| has(entry, old));
            (!has_had_present).then(|| format!("{source_name} did not have {name} {} before {}", tag(old), tag(new)))
        })
    });
    let mut all: Vec<_> = of_components.collect();
    if let Some(entry) = source.entry(candidate).filter(|_| present != next) {
        all.extend(
            entry.has_skipped_gates.then(|| "it was committed after the first stage, and so has skipped gates".into()),
        );
        all.extend(entry.withdrawal.map(|_| format!("{source_name} has gone back from it before")));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v33_what_two_tags_say_against_a_change() {
        for (expected, changes) in [
            ("lower", "v174>v21 1.10.0>1.9.9 release-12>release-9 1.0.0-rc.10>1.0.0-rc.2 7.2-alpine>7.1-alpine"),
            (
                "not a release",
                "v174>4f2a9c1 v174>9472011 1.2.0>1.3.0-rc1 1.2.0>1.2.1-fix-cart 1.2.0>pr-45 1.2.0>latest",
            ),
            (
                "nothing",
                "v21>v174 1.2>v1.3.0 9f2a9c1>1a2b3c4 sha-9f2a9c1>sha-1a2b3c4 7.1-alpine>7.2-alpine 1.3.0-rc1>1.3.0",
            ),
        ] {
            for (present, next) in changes.split(' ').filter_map(|change| change.split_once('>')) {
                let doubt = of_tags("web", present, next).unwrap_or("nothing".into());
                assert!(doubt.contains(expected), "{present} to {next}: {doubt}");
            }
        }
    }
}
