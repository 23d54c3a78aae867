//! The choice of a tag by a range of versions or by a pattern (A104, A113, A114).
//!
//! ```text
//!   {semver}-alpine  ^1.4 !=1.6.2
//!   └── pattern ──┘  └── range ──┘     Either may be left out.
//! ```

mod pattern;
mod range;
#[cfg(test)]
mod tests;
mod version;

use std::collections::BTreeSet;
use std::fmt;

use self::pattern::Pattern;
use self::range::Range;
use self::version::Version;
use crate::first_of;

/// Number of matching tags that an account names.
const SHOWN: usize = 3;

pub struct Selector {
    pattern: Option<Pattern>,
    range: Range,
    /// Whole tags of the pattern that follow a `!=`.
    excluded: Vec<String>,
}

/// Why a tag is not chosen. Of several alternatives of a range, the one that came closest gives the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Skip {
    Excluded,
    PreRelease,
    OutOfRange,
    Floating,
    OtherPattern,
    NoVersion,
}

/// The tags that were considered. It is displayed as an account for users.
pub struct Choice<'a> {
    /// The highest first.
    matching: Vec<&'a str>,
    /// For each reason, the highest tag that looks newer than the chosen one.
    skipped: Vec<(Skip, &'a str)>,
}

impl Selector {
    /// Returns whether a version is meant as a selector. No tag has any of these characters.
    pub(super) fn is_meant(text: &str) -> bool {
        text.contains(['^', '~', '>', '<', '=', '*', '|', ',', '{']) || text.contains(" - ")
    }

    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (first, rest) = text.split_once([' ', ',']).unwrap_or((text, "*"));
        let (pattern, range) = if first.contains('{') { (Some(Pattern::parse(first)?), rest) } else { (None, text) };
        let remedy = "write one like `^1.4` or `>=1.2 <2`, or a pattern like `main-{number}-{any}`";
        let is_whole_tag = |text: &str| {
            Version::parse(text, &[]).is_none_or(|version| !version.pre.is_empty())
                && pattern.as_ref().is_some_and(|it| it.version(text, |tag| tag.replace('_', "+")).is_some())
        };
        let (mut words, mut excluded, range) = (Vec::new(), Vec::new(), range.replace("!= ", "!="));
        for word in range.split([' ', ',']) {
            let tag = word.strip_prefix("!=").filter(|tag| is_whole_tag(tag));
            words.push(if tag.is_some() { "*" } else { word });
            excluded.extend(tag.map(str::to_owned));
        }
        Ok(Self {
            pattern,
            excluded,
            range: Range::parse(&words.join(" ")).map_err(|why| format!("the range is invalid: {why}; {remedy}"))?,
        })
    }

    /// Judges `tags`. `with_plus` restores the `+` of a version, which a tag cannot have.
    pub fn choose<'a>(&self, tags: &'a [String], with_plus: impl Fn(&str) -> String) -> Choice<'a> {
        let (mut matching, mut skipped) = (Vec::new(), Vec::new());
        for tag in tags.iter().map(String::as_str) {
            let version = match &self.pattern {
                Some(pattern) => pattern.version(tag, &with_plus).ok_or(Skip::OtherPattern),
                None => Version::of_tag(&with_plus(tag)).ok_or(Skip::NoVersion),
            };
            match version.map(|version| (self.range.admit(&version), version)) {
                Ok((_, version)) if self.excluded.iter().any(|it| it == tag) => {
                    skipped.push((Skip::Excluded, version, tag));
                }
                Ok((Ok(()), version)) => matching.push((version, tag)),
                Ok((Err(why), version)) => skipped.push((why, version, tag)),
                Err(why) => skipped.extend(Version::guess(tag).map(|version| (why, version, tag))),
            }
        }
        // The tag `1.6` usually is the newest `1.6.x`, so it would bring back a version that is not wanted.
        let minor = |version: &Version| (version.numbers[0], version.numbers[1]);
        let unwanted = skipped.iter().filter(|(why, it, _)| {
            matches!(why, Skip::Excluded | Skip::OutOfRange) && it.written == 3 && it.pre.is_empty()
        });
        let unwanted: BTreeSet<_> = unwanted.map(|(_, version, _)| minor(version)).collect();
        let floating =
            matching.extract_if(.., |(version, _)| version.written == 2 && unwanted.contains(&minor(version)));
        skipped.extend(floating.map(|(version, tag)| (Skip::Floating, version, tag)));
        matching.sort_unstable_by(|one, other| other.cmp(one));
        skipped.retain(|(_, version, _)| matching.first().is_none_or(|(chosen, _)| version > chosen));
        skipped.sort_unstable_by(|one, other| one.0.cmp(&other.0).then_with(|| other.cmp(one)));
        skipped.dedup_by_key(|(why, ..)| *why);
        Choice {
            matching: matching.into_iter().map(|(_, tag)| tag).collect(),
            skipped: skipped.into_iter().map(|(why, _, tag)| (why, tag)).collect(),
        }
    }
}

impl Choice<'_> {
    pub fn tag(&self) -> Option<&str> {
        self.matching.first().copied()
    }
}

impl fmt::Display for Choice<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.matching[..] {
            [] => f.write_str("no tag matches")?,
            [only] => write!(f, "only {only} matches")?,
            [chosen, others @ ..] => write!(f, "{chosen} is chosen before {}", first_of(others, SHOWN, ", "))?,
        }
        self.skipped.iter().try_for_each(|(why, tag)| {
            let why = match why {
                Skip::Excluded => "is excluded",
                Skip::PreRelease => "is a pre-release, and the range names none",
                Skip::OutOfRange => "is outside the range",
                Skip::Floating => "may stand for a version that does not match",
                Skip::OtherPattern => "does not fit the pattern",
                Skip::NoVersion => "is no version of two or three numbers, and would need a pattern",
            };
            write!(f, "; {tag} {why}")
        })
    }
}
