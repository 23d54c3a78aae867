//! Back-off of an execution, stored in the annotation `konfidence.cloud/attempt: <n>@<RFC 3339>` (R6, P36).
//!
//! | attempt | not before |
//! |---|---|
//! | 1 (the first resumption) | at once |
//! | 2 | 8 s after the first |
//! | 3 | 16 s after the second |
//! | 4 and later | 30 s after the one before |
//!
//! The attempt is stored so that unrelated changes to the object cannot defeat the back-off. It is an annotation so
//! that writing it moves neither a transition time nor the deadline.

use std::fmt;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::{VectorPromotion, annotation};

use super::clock_skew::trusted_time;

/// The latest retry of a promotion's Stage write, as stored in the promotion's annotation `konfidence.cloud/attempt`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The number of times that the Stage write has been retried so far.
    pub number: u32,
    /// The time at which the latest retry was recorded.
    pub at: Timestamp,
}

impl Attempt {
    /// Reads the latest retry from the annotation of `promotion`. Returns `None` if the annotation is missing or does
    /// not parse.
    pub fn of(promotion: &VectorPromotion) -> Option<Self> {
        let text = promotion.metadata.annotations.as_ref()?.get(annotation::ATTEMPT)?;
        let (number, at) = text.split_once('@')?;
        Some(Self { number: number.parse().ok()?, at: at.parse().ok()? })
    }

    /// Returns the earliest time at which the Stage write may be retried again. The back-off is 8 seconds after the
    /// first retry, 16 after the second, and 30 from then on.
    pub fn next_not_before(self) -> Timestamp {
        let seconds = match self.number {
            0 => 0,
            1 => 8,
            2 => 16,
            _ => 30,
        };
        self.at.saturating_add(SignedDuration::from_secs(seconds)).unwrap_or(self.at)
    }

    /// Reads the attempt with its time corrected for clock skew, so that one from the far future delays nothing. Small
    /// skew is accepted: otherwise two controllers would each find the other's attempt due and both would spin.
    pub(crate) fn trusted_of(promotion: &VectorPromotion, now: Timestamp) -> Option<Self> {
        Self::of(promotion).map(|last| Self { at: trusted_time(last.at, promotion, now), ..last })
    }

    /// Returns the time at which the back-off ends, or `None` if the Stage write may already be retried at `now`.
    pub fn waits_until(self, now: Timestamp) -> Option<Timestamp> {
        Some(self.next_not_before()).filter(|due| now < *due)
    }

    /// Returns the next attempt, with the time `now` and a number one higher than that of `last`. Without `last`, the
    /// number is 1.
    pub fn following(last: Option<Self>, now: Timestamp) -> Self {
        Self { number: last.map_or(0, |last| last.number).saturating_add(1), at: now }
    }
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.number, self.at)
    }
}
