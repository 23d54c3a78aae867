//! Versions as tags have them: with a `v`, with leading zeros, or without a third number.

use std::cmp::Ordering;

use semver::Prerelease;

/// Versions are ordered by these fields, in their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    /// At least three.
    pub(super) numbers: Vec<u64>,
    /// The empty one is the greatest.
    pub(super) pre: Prerelease,
    /// The numbers in `build`, so that build 10 follows build 9.
    pub(super) build_numbers: Vec<u64>,
    pub(super) build: String,
    /// How many of `numbers` were written. `1.4` usually moves, so `1.4.0` is preferred to it.
    pub(super) written: usize,
}

fn numbers_in(text: &str) -> Vec<u64> {
    text.split(|letter: char| !letter.is_ascii_digit()).filter_map(|digits| digits.parse().ok()).collect()
}

impl Version {
    pub(super) fn of_numbers(mut numbers: Vec<u64>) -> Self {
        let written = numbers.len();
        numbers.resize(written.max(3), 0);
        Self { numbers, written, ..Self::default() }
    }

    /// Reads a version that may end in `wildcards`.
    pub(super) fn parse(text: &str, wildcards: &[&str]) -> Option<Self> {
        let text = text.strip_prefix('v').unwrap_or(text);
        let (text, build) = text.split_once('+').unwrap_or((text, ""));
        let (core, pre) = text.split_once('-').unwrap_or((text, ""));
        let mut parts: Vec<_> = core.split('.').collect();
        while parts.pop_if(|part| wildcards.contains(part)).is_some() {}
        let numbers = parts.iter().map(|part| part.parse().ok()).collect::<Option<_>>()?;
        // The hash of a commit may be all digits, and begin with a zero.
        let pre = pre.split('.').map(|part| part.parse::<u64>().map_or_else(|_| part.to_owned(), |it| it.to_string()));
        let pre = Prerelease::new(&pre.collect::<Vec<_>>().join(".")).ok().filter(|_| !text.ends_with('-'))?;
        Some(Self { pre, build_numbers: numbers_in(build), build: build.to_owned(), ..Self::of_numbers(numbers) })
    }

    /// Reads the version of a tag. One number alone is none: a date or the digits of a commit would beat every release.
    pub(super) fn of_tag(text: &str) -> Option<Self> {
        Self::parse(text, &[]).filter(|version| matches!(version.written, 2 | 3))
    }

    /// Returns what a reader would take for the version of a tag that has none.
    pub(super) fn guess(tag: &str) -> Option<Self> {
        let mut runs = tag.split(|letter: char| !letter.is_ascii_digit() && letter != '.').map(numbers_in);
        let whole = || tag.trim_start_matches('v').parse().ok().map(|number| vec![number]);
        runs.find(|numbers| numbers.len() > 1).or_else(whole).map(Self::of_numbers)
    }

    /// Compares without regard to builds.
    pub(super) fn precedence(&self, other: &Self) -> Ordering {
        (&self.numbers, &self.pre).cmp(&(&other.numbers, &other.pre))
    }
}
