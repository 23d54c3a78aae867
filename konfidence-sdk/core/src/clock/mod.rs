//! Time as a port.
//!
//! A reconcile reads the clock once for each decision and passes the instant on as a value (P55); rules read no clock.

#[doc(hidden)]
pub mod durations;

use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};

pub use self::durations::parse_duration;

/// Maximum trusted difference between the clocks of two writers.
pub const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(5);

/// Returns a stored time, unless it is more than five minutes ahead of `now`.
///
/// The clocks of two writers may differ a little. A later time comes from a broken clock, a manual edit or a backup,
/// and could delay a retry or a deadline for years. Each rule chooses what it counts as instead.
///
/// ```
/// use konfidence_sdk_core::clock::{after, trusted};
/// use konfidence_sdk::{SignedDuration, Timestamp};
///
/// let now = Timestamp::UNIX_EPOCH;
/// assert!(trusted(after(now, SignedDuration::from_secs(300)), now).is_some());
/// assert!(trusted(after(now, SignedDuration::from_secs(301)), now).is_none());
/// ```
pub fn trusted(stored: Timestamp, now: Timestamp) -> Option<Timestamp> {
    (stored.duration_since(now) <= MAX_CLOCK_SKEW).then_some(stored)
}

/// Returns the instant that is `wait` after `time`, or the end of representable time.
pub fn after(time: Timestamp, wait: SignedDuration) -> Timestamp {
    time.checked_add(wait).unwrap_or(Timestamp::MAX)
}

/// Source of the current time.
///
/// A fixed [`Timestamp`] is a clock too, which is what most tests want:
///
/// ```
/// use konfidence_sdk::clock::Clock;
/// let noon: konfidence_sdk::Timestamp = "2026-03-01T12:00:00Z".parse().unwrap();
/// assert_eq!(noon.now(), noon);
/// ```
pub trait Clock: Send + Sync {
    /// Returns the present instant, UTC.
    fn now(&self) -> Timestamp;

    /// Returns how many of its seconds pass in one real second: a positive number, 1 by default.
    fn speed(&self) -> f64 {
        1.0
    }

    /// Returns the real time in which `duration` passes on this clock.
    fn real_time(&self, duration: Duration) -> Duration {
        Duration::try_from_secs_f64(duration.as_secs_f64() / self.speed()).unwrap_or(Duration::MAX)
    }

    /// Returns how far this clock moves in the real time `real`.
    fn clock_time(&self, real: SignedDuration) -> SignedDuration {
        SignedDuration::try_from_secs_f64(real.as_secs_f64() * self.speed()).unwrap_or(SignedDuration::MAX)
    }
}

#[cfg(feature = "mock")]
mockall::mock! {
    /// A mock of [`Clock`]. Only `now` needs an expectation.
    pub Clock {}

    impl Clock for Clock {
        fn now(&self) -> Timestamp;
    }
}

impl Clock for Timestamp {
    fn now(&self) -> Timestamp {
        *self
    }
}

impl<C: Clock + ?Sized> Clock for &C {
    fn now(&self) -> Timestamp {
        (**self).now()
    }

    fn speed(&self) -> f64 {
        (**self).speed()
    }
}

impl<C: Clock + ?Sized> Clock for Arc<C> {
    fn now(&self) -> Timestamp {
        (**self).now()
    }

    fn speed(&self) -> f64 {
        (**self).speed()
    }
}

/// The machine's wall clock: the one place where it is read.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    #[allow(clippy::disallowed_methods)]
    fn now(&self) -> Timestamp {
        Timestamp::now()
    }
}

/// A clock that moves only when it is set or advanced. Clones share the time.
#[derive(Clone, Debug)]
pub struct ManualClock(Arc<Mutex<Timestamp>>);

impl ManualClock {
    /// Creates a clock that shows `start`.
    pub fn new(start: Timestamp) -> Self {
        Self(Arc::new(Mutex::new(start)))
    }

    /// Moves the clock by `by` (backwards if negative); at the end of representable time it stays there.
    pub fn advance(&self, by: SignedDuration) {
        let mut now = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *now = now.saturating_add(by).unwrap_or(*now);
    }

    /// Sets the clock to `to`.
    pub fn set(&self, to: Timestamp) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = to;
    }
}

impl Clock for ManualClock {
    fn now(&self) -> Timestamp {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A clock that begins at a chosen time and runs at a multiple of real time, for trying out schedules.
///
/// It stands still until [`start`](Self::start), so that the start-up of a program takes none of its time.
///
/// ```
/// use jiff::{SignedDuration, Timestamp};
/// use konfidence_sdk_core::clock::{Clock, ManualClock, ScaledClock};
///
/// let real = ManualClock::new(Timestamp::UNIX_EPOCH); // in a program: `SystemClock`
/// let clock = ScaledClock::new(real.clone(), "2027-03-27T22:00:00Z".parse()?, 600.0);
/// real.advance(SignedDuration::from_secs(5));
/// assert_eq!(clock.now().to_string(), "2027-03-27T22:00:00Z");
/// clock.start();
/// real.advance(SignedDuration::from_secs(6));
/// assert_eq!(clock.now().to_string(), "2027-03-27T23:00:00Z");
/// # Ok::<(), jiff::Error>(())
/// ```
#[derive(Debug)]
pub struct ScaledClock<C = SystemClock> {
    real: C,
    begin: Timestamp,
    speed: f64,
    /// The time of `real` at the start.
    started: OnceLock<Timestamp>,
}

impl<C: Clock> ScaledClock<C> {
    /// Creates a clock that shows `begin`, and once started runs `speed` times as fast as `real`. `speed` is positive.
    pub fn new(real: C, begin: Timestamp, speed: f64) -> Self {
        Self { real, begin, speed, started: OnceLock::new() }
    }

    /// Starts the clock, unless it already runs.
    pub fn start(&self) {
        self.started.get_or_init(|| self.real.now());
    }
}

impl<C: Clock> Clock for ScaledClock<C> {
    fn now(&self) -> Timestamp {
        let elapsed = self.started.get().map(|started| self.real.now().duration_since(*started)).unwrap_or_default();
        self.begin.saturating_add(self.clock_time(elapsed)).unwrap_or(self.begin)
    }

    fn speed(&self) -> f64 {
        self.speed
    }
}
