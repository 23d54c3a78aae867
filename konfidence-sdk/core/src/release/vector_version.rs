//! Versions of vectors: a time to the millisecond, as a tag that is also a semantic version (A21).

use std::fmt;

use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp, civil};
use serde::{Deserialize, Serialize};

use crate::clock::after;

/// Returns whether a user who writes `name` means `vector`: it is that vector, or its version with or without the digest.
pub fn is_called(vector: &str, name: &str) -> bool {
    let last_part = vector.rsplit('/').next().unwrap_or(vector);
    let version = last_part.split_once([':', '@']).map(|(_, version)| version);
    let tag = version.and_then(|version| version.split('@').next());
    [Some(vector), version, tag].contains(&Some(name))
}

/// `<year>.<month>.<day>-<hhmmss><milliseconds>Z`, in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Version(Timestamp);

impl Version {
    /// Returns the version of `now`, or the first after `floor` if that is later (A22).
    pub fn next(now: Timestamp, floor: Option<Self>) -> Self {
        let now = Self(Timestamp::from_millisecond(now.as_millisecond()).unwrap_or(now));
        ablate!(VersionIsTheClock => return now);
        floor.map_or(now, |floor| now.max(Self(after(floor.0, SignedDuration::from_millis(1)))))
    }

    /// Parses a tag. Each version has one spelling; any other text is `None`.
    pub fn parse(tag: &str) -> Option<Self> {
        let (date, time) = tag.strip_suffix('Z')?.split_once('-')?;
        let mut date = date.split('.');
        let (year, month, day) = (date.next()?.parse().ok()?, date.next()?.parse().ok()?, date.next()?.parse().ok()?);
        let part = |at: usize| time.get(at..at + 2)?.parse().ok();
        let nanos = i32::from(time.get(6..9)?.parse::<i16>().ok()?) * 1_000_000;
        let time = civil::DateTime::new(year, month, day, part(0)?, part(2)?, part(4)?, nanos).ok()?;
        Some(Self(Offset::UTC.to_timestamp(time).ok()?)).filter(|version| version.to_string() == tag)
    }

    pub fn time(self) -> Timestamp {
        self.0
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = Offset::UTC.to_datetime(self.0);
        write!(f, "{}.{}.{}-", time.year(), time.month(), time.day())?;
        write!(f, "{:02}{:02}{:02}{:03}Z", time.hour(), time.minute(), time.second(), time.millisecond())
    }
}

impl From<Version> for String {
    fn from(version: Version) -> Self {
        version.to_string()
    }
}

impl TryFrom<String> for Version {
    type Error = &'static str;

    fn try_from(tag: String) -> Result<Self, Self::Error> {
        Self::parse(&tag).ok_or("not a version of a vector")
    }
}
