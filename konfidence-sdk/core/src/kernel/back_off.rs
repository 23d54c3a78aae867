//! The delay that doubles with each failure.

use jiff::{SignedDuration, Timestamp};

use crate::clock::after;

/// A delay that doubles with each consecutive failure, up to a maximum.
///
/// ```
/// use konfidence_sdk::SignedDuration;
/// use konfidence_sdk_core::kernel::BackOff;
///
/// let back_off = BackOff::new(SignedDuration::from_secs(1), SignedDuration::from_secs(5));
/// let seconds = [0, 1, 2, 3, 4, 64, u32::MAX].map(|failures| back_off.delay(failures).as_secs());
/// assert_eq!(seconds, [1, 1, 2, 4, 5, 5, 5]);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackOff {
    first: SignedDuration,
    max: SignedDuration,
}

impl BackOff {
    /// One minute, then two, four and so on, up to one hour: for failures that last until an operator acts.
    pub const PATIENT: Self = Self::new(SignedDuration::from_mins(1), SignedDuration::from_hours(1));

    /// One second, then two, four and so on, up to two minutes: for failures that often end by themselves.
    pub const PROMPT: Self = Self::new(SignedDuration::from_secs(1), SignedDuration::from_mins(2));

    /// Returns the back-off that waits `first` after one failure, and never longer than `max`.
    pub const fn new(first: SignedDuration, max: SignedDuration) -> Self {
        Self { first, max }
    }

    /// Returns the delay after this many consecutive failures. Zero counts as one.
    pub fn delay(self, failures: u32) -> SignedDuration {
        self.first.saturating_mul(2_i32.saturating_pow(failures.saturating_sub(1))).min(self.max)
    }

    /// Returns the time of the next attempt, if the last of `failures` was at `failed_at`.
    pub fn until(self, failures: u32, failed_at: Timestamp) -> Timestamp {
        after(failed_at, self.delay(failures))
    }
}
