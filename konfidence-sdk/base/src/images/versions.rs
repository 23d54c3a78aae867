//! Versions in tags, and whether a program starts on the files of another version.

use std::cmp::Ordering;
use std::fmt;

use super::{POSTGRESQL, Program};

/// The numbers that a tag names. A short one, such as `8`, floats to the newest release below it; none stands for `latest`.
#[derive(serde::Serialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct Version(Vec<u32>);

/// To which later versions a program takes its files.
#[derive(Debug)]
pub(super) enum Up {
    Any,
    /// Only to those of the same series.
    Series,
    /// It has to run in each of these series on its way.
    Through(&'static [[u32; 2]]),
    /// It has to reach each of these series before it leaves that major version.
    LeavesFrom(&'static [[u32; 2]]),
    /// At most this many major versions ahead.
    Majors(u32),
    /// At most this many minor versions ahead.
    Minors(u32),
    /// Each of these versions no longer reads the files of those before it.
    Until(&'static [&'static [u32]]),
}

/// Which earlier versions read its files.
#[derive(Debug)]
pub(super) enum Down {
    Any,
    Never,
    /// Those of the same series.
    Series,
    /// The same, but in the series of this version only from it on.
    SeriesFrom([u32; 3]),
    /// Each of these versions writes a format that those before it do not read.
    Formats(&'static [&'static [u32]]),
}

/// What a change of version means for the files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The new version reads the files.
    Supported,
    /// A tag floats, and may stand for a version that is not supported.
    Unknown,
    /// The earlier version may not read the files of the later one.
    Downgrade,
    /// The files have to be converted, or dumped and restored.
    NeedsConversion,
    /// It has to run in this version first.
    Skips(String),
}

impl Version {
    /// Reads a tag such as `v3.5.6`, `16.4-alpine`, `2019-CU5` or `RELEASE.2022-10-29T06-21-33Z`.
    pub fn of_tag(tag: &str) -> Self {
        if let Some(time) = tag.strip_prefix("RELEASE.") {
            return Self(time.split(['-', 'T']).take(3).map_while(|number| number.parse().ok()).collect());
        }
        let numbers = tag.trim_start_matches('v').split(['-', '_', '+']).next().unwrap_or_default();
        // The hash of a commit may begin with digits, or have nothing else.
        let is_hash = !numbers.contains('.') && numbers.len() > 6;
        let numbers = numbers.split('.').map_while(|number| number.parse().ok());
        if is_hash { Self::default() } else { Self(numbers.collect()) }
    }

    /// The tag of an image with an extension has the extension's version, and that of the server after `pg`.
    pub(super) fn of_postgresql(name: &str, tag: &str) -> Self {
        match tag.split('-').find_map(|part| part.strip_prefix("pg")) {
            Some(own) => Self::of_tag(own),
            None if name.starts_with("pgvector") || name.starts_with("timescaledb") => Self::default(),
            None => Self::of_tag(tag),
        }
    }

    /// Reads a name such as `postgresql-15-c9s`. In `postgresql-96` and `mysql-80`, the last digit is the minor version.
    pub(super) fn in_name(name: &str) -> Self {
        match name.split('-').nth(1).and_then(|number| number.parse::<u32>().ok()) {
            Some(number @ 50..) => Self(vec![number / 10, number % 10]),
            number => Self(number.into_iter().collect()),
        }
    }

    /// Returns its first number.
    pub fn major(&self) -> Option<u32> {
        self.0.first().copied()
    }

    /// Compares the numbers that both have.
    pub fn order(&self, other: &Self) -> Ordering {
        self.0.iter().zip(&other.0).map(|(own, other)| own.cmp(other)).find(|it| it.is_ne()).unwrap_or(Ordering::Equal)
    }

    /// Returns whether it is certain to precede `limit`.
    pub(super) fn is_below(&self, limit: &[u32]) -> bool {
        self.order(&Self(limit.to_vec())).is_lt()
    }

    /// Returns its first two numbers. A tag with one floats to the last of the `known` series that has it.
    fn series_among(&self, known: &[[u32; 2]]) -> [u32; 2] {
        let major = self.major().unwrap_or_default();
        let newest = known.iter().rfind(|series| series[0] == major).map(|series| series[1]);
        [major, self.0.get(1).copied().or(newest).unwrap_or_default()]
    }
}

impl Program {
    /// Returns what it means if the version `to` starts on the files of `from`.
    pub fn step(&self, from: &Version, to: &Version) -> Step {
        let is_old_postgresql = self.name == POSTGRESQL.name && from.is_below(&[10]);
        let series = if is_old_postgresql { 2 } else { self.series };
        let is_same_series = from.0.iter().zip(&to.0).take(series).all(|(from, to)| from == to);
        let is_supported = match (to.order(from), &self.down) {
            (Ordering::Greater, _) => return self.step_up(from, to, is_same_series),
            (Ordering::Equal, _) if self.may_float_too_far(from, to, series) => return Step::Unknown,
            (Ordering::Equal, _) | (_, Down::Any) => true,
            (_, Down::Never) => false,
            (_, Down::Series) => is_same_series,
            (_, Down::SeriesFrom(first)) => is_same_series && !(to.0.starts_with(&first[..2]) && to.is_below(first)),
            (_, Down::Formats(formats)) => !formats.iter().any(|first| to.is_below(first) && !from.is_below(first)),
        };
        if is_supported { Step::Supported } else { Step::Downgrade }
    }

    /// Judges two versions of which one begins with the other.
    fn may_float_too_far(&self, from: &Version, to: &Version, series: usize) -> bool {
        match (from.0.len().cmp(&to.0.len()), &self.down) {
            (Ordering::Equal, _) | (Ordering::Less, Down::Any) => false,
            (Ordering::Less, Down::Never) => true,
            (Ordering::Less, _) => from.0.len() < series,
            (Ordering::Greater, _) => {
                (to.0.is_empty() && !matches!(self.up, Up::Any)) || self.needed_between(from, to).is_some()
            }
        }
    }

    /// A short tag floats to the newest release, so `mongo:8` needs what 8.2 needs.
    fn needed_between(&self, from: &Version, to: &Version) -> Option<Vec<u32>> {
        self.needs
            .iter()
            .find(|[first, needed]| !to.is_below(first) && from.is_below(needed))
            .map(|[_, needed]| needed.to_vec())
    }

    fn step_up(&self, from: &Version, to: &Version, is_same_series: bool) -> Step {
        let [major, minor] = from.series_among(&[]);
        let skipped = match self.up {
            Up::Series if !is_same_series => return Step::NeedsConversion,
            Up::Until(limits) if limits.iter().any(|limit| from.is_below(limit) && !to.is_below(limit)) => {
                return Step::NeedsConversion;
            }
            Up::Any | Up::Series | Up::Until(_) => None,
            Up::Through(stops) => {
                let next = stops.iter().find(|stop| **stop > from.series_among(stops));
                next.filter(|stop| **stop < to.series_among(stops)).map(|stop| stop.to_vec())
            }
            Up::LeavesFrom(stops) => {
                let next = stops.iter().find(|stop| **stop > from.series_among(stops));
                next.filter(|stop| Some(stop[0]) < to.major()).map(|stop| stop.to_vec())
            }
            Up::Majors(count) => {
                Some(vec![major.saturating_add(count)]).filter(|next| to.major() > next.first().copied())
            }
            Up::Minors(count) => Some(vec![major, minor.saturating_add(count)])
                .filter(|next| to.major() == Some(major) && to.0.get(1) > next.get(1)),
        };
        let needed = self.needed_between(from, to);
        // Of two versions that it has to pass in one major version, the later one does for both.
        let is_enough = |needed: &Vec<u32>| {
            matches!(self.up, Up::LeavesFrom(_)) && skipped.as_ref().is_some_and(|next| next[0] == needed[0])
        };
        needed
            .clone()
            .filter(is_enough)
            .or(skipped)
            .or(needed)
            .map_or(Step::Supported, |next| Step::Skips(Version(next).to_string()))
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let numbers: Vec<_> = self.0.iter().map(u32::to_string).collect();
        if numbers.is_empty() { f.pad("a tag without a version") } else { f.pad(&numbers.join(".")) }
    }
}
