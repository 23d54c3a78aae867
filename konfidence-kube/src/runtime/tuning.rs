//! Limits and delays of a controller.

use std::time::Duration;

use konfidence_sdk::clock::Clock;

use crate::store::WRITE_TIMEOUT;

/// Minimum to which a fast clock shortens a delay. Without it a key that waits would keep a processor busy.
const MIN_DELAY: Duration = Duration::from_millis(10);

/// Minimum to which a fast clock shortens the longest back-off.
const MIN_MAX_BACKOFF: Duration = Duration::from_secs(1);

/// Returns the real time to wait for `delay` on `clock`.
pub(crate) fn real_delay(clock: &dyn Clock, delay: Duration) -> Duration {
    clock.real_time(delay).max(delay.min(MIN_DELAY))
}

/// Limits and delays of a controller. None of them affects safety.
///
/// The back-off follows the [speed](Clock::speed) of the clock; all other durations are real time.
///
/// ```
/// let mut tuning = konfidence_kube::process::Tuning::default();
/// tuning.concurrency = 8;
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tuning {
    /// Maximum number of concurrent reconciles, of which one namespace gets a quarter (P61). Default: 64.
    pub concurrency: usize,
    /// Delay after the first failure of a key; it doubles with each further one. Default: 500 ms.
    pub min_backoff: Duration,
    /// Maximum delay after failures, before a jitter of up to as much again. Default: 2 minutes.
    pub max_backoff: Duration,
    /// Mean time after which an idle key is reconciled, in case an event was lost. Default: 1 hour.
    pub resync: Duration,
    /// Timeout for one write (P61). Default: 10 s.
    pub write_timeout: Duration,
    /// Timeout for running reconciles when the process stops or loses the lease. Default: 15 s, half of a pod's grace
    /// period.
    pub drain_timeout: Duration,
    /// Time without progress after which liveness fails; it has to exceed the longest request or effect. Default:
    /// 2 minutes.
    pub stuck_after: Duration,
}

impl Tuning {
    pub(crate) const DEFAULT: Self = Self {
        concurrency: 64,
        min_backoff: Duration::from_millis(500),
        max_backoff: Duration::from_mins(2),
        resync: Duration::from_hours(1),
        write_timeout: WRITE_TIMEOUT,
        drain_timeout: Duration::from_secs(15),
        stuck_after: Duration::from_mins(2),
    };

    /// Converts the back-off from the time of `clock` to real time.
    pub(crate) fn in_real_time(self, clock: &dyn Clock) -> Self {
        Self {
            min_backoff: real_delay(clock, self.min_backoff),
            max_backoff: clock.real_time(self.max_backoff).max(self.max_backoff.min(MIN_MAX_BACKOFF)),
            ..self
        }
    }
}

impl Default for Tuning {
    fn default() -> Self {
        Self::DEFAULT
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use konfidence_sdk_core::clock::{ScaledClock, SystemClock};

    use super::*;

    #[test]
    fn a_fast_clock_shortens_only_the_back_off_to_a_floor() {
        for (speed, min, max) in [(1.0, 500, 120_000), (10.0, 50, 12_000), (3600.0, 10, 1000)] {
            let real = Tuning::DEFAULT.in_real_time(&ScaledClock::new(SystemClock, Timestamp::UNIX_EPOCH, speed));
            let [min_backoff, max_backoff] = [min, max].map(Duration::from_millis);
            assert_eq!(real, Tuning { min_backoff, max_backoff, ..Tuning::DEFAULT });
        }
    }
}
