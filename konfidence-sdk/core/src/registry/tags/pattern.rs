//! Patterns for the tags of builds, such as `main-{number}-{any}` (A113).

use std::sync::OnceLock;

use regex::Regex;

use super::version::Version;

/// It takes as little as it can after its numbers, so that the rest of a pattern is not read as a pre-release.
const SEMVER: &str = r"(?<semver>v?[0-9]+\.[0-9]+(?:\.[0-9]+)?(?:(?:[-_]|\.build-)[!-~]+?)??)";

pub(super) struct Pattern {
    expression: String,
    /// References are parsed in every pass, and tags are chosen far less often.
    compiled: OnceLock<Option<Regex>>,
}

impl Pattern {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let invalid = |why: &str| Err(format!("the pattern is invalid: {why}"));
        let (mut expression, mut rest) = ("^".to_owned(), text);
        while let Some(letter) = rest.chars().next() {
            let end = if letter == '{' { rest.find('}').map_or(rest.len(), |end| end + 1) } else { letter.len_utf8() };
            expression.push_str(match &rest[..end] {
                "{semver}" => SEMVER,
                "{number}" => "([0-9]+)",
                "{any}" => "[!-~]+?",
                "." => r"\.",
                part if letter.is_ascii_alphanumeric() || "-_".contains(letter) => part,
                part => return invalid(&format!("{part:?} is not {{semver}}, {{number}}, {{any}} or a part of a tag")),
            });
            rest = &rest[end..];
        }
        match text.matches("{semver}").count() {
            0 if !text.contains("{number}") => invalid("it needs {semver} or {number}, by which the tags are ordered"),
            2.. => invalid("it may have {semver} only once"),
            _ => Ok(Self { expression: expression + "$", compiled: OnceLock::new() }),
        }
    }

    /// Returns the version of a tag that fits: its `{semver}` with its numbers as the build, or else its numbers.
    pub(super) fn version(&self, tag: &str, with_plus: impl Fn(&str) -> String) -> Option<Version> {
        let parts = self.compiled.get_or_init(|| Regex::new(&self.expression).ok()).as_ref()?.captures(tag)?;
        let semver = parts.name("semver");
        let numbers = parts.iter().skip(1).flatten().filter(|part| Some(*part) != semver);
        let numbers: Vec<u64> = numbers.map(|part| part.as_str().parse().ok()).collect::<Option<_>>()?;
        let Some(semver) = semver else { return Some(Version::of_numbers(numbers)) };
        let mut version = Version::of_tag(&with_plus(semver.as_str()))?;
        if version.build.is_empty() {
            version.build = numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(".");
        }
        version.build_numbers.extend(numbers);
        Some(version)
    }
}
