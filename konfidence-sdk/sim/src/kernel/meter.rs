//! Profiling of steps. A world has only virtual time, so the caller provides a stopwatch.

use std::ops::AddAssign;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A function that returns the time since a fixed instant.
pub type Stopwatch = fn() -> Duration;

#[derive(Clone, Copy, Debug)]
pub(super) enum Part {
    Engine,
    /// Reconciles and operations, their requests included.
    Reconciles,
    Watches,
    Checker,
}

/// The time spent in each part of the simulator, without the overhead of measuring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimeProfile {
    /// Requests in the store's engine.
    pub engine: Duration,
    /// Loading, deciding and applying, without the requests.
    pub rules: Duration,
    /// Delivering changes to caches and queues.
    pub watches: Duration,
    /// Checking every write.
    pub checker: Duration,
    /// The total, with creating and dropping worlds, scheduling, edits and bookkeeping.
    pub whole: Duration,
}

impl AddAssign for TimeProfile {
    fn add_assign(&mut self, other: Self) {
        self.engine += other.engine;
        self.rules += other.rules;
        self.watches += other.watches;
        self.checker += other.checker;
        self.whole += other.whole;
    }
}

/// A profiler whose clones share their measurements. The default measures nothing.
#[derive(Clone, Default)]
pub(super) struct Meter(Option<Arc<Inner>>);

struct Inner {
    stopwatch: Stopwatch,
    /// The cost of reading the stopwatch once.
    overhead: Duration,
    began: Duration,
    /// In the order of [`Part`].
    spent: [Spent; 4],
}

#[derive(Default)]
struct Spent {
    nanoseconds: AtomicU64,
    times: AtomicU64,
}

/// Measures the cost of reading `stopwatch` once.
pub(super) fn overhead(stopwatch: Stopwatch) -> Duration {
    const TIMES: u32 = 2000;
    let began = stopwatch();
    for _ in 1..TIMES {
        stopwatch();
    }
    stopwatch().saturating_sub(began) / TIMES
}

impl Meter {
    pub(super) fn new(stopwatch: Stopwatch, overhead: Duration) -> Self {
        Self(Some(Arc::new(Inner { stopwatch, overhead, began: stopwatch(), spent: Default::default() })))
    }

    /// Attributes the time until the result is dropped to `part`.
    pub(super) fn spend(&self, part: Part) -> Spending {
        Spending(self.0.as_ref().map(|inner| (Arc::clone(inner), part, (inner.stopwatch)())))
    }

    pub(super) fn profile(&self) -> TimeProfile {
        let Some(inner) = &self.0 else { return TimeProfile::default() };
        let whole = (inner.stopwatch)().saturating_sub(inner.began);
        let readings = |times: u64| Duration::from_nanos(times.saturating_mul(nanoseconds(inner.overhead)));
        let times = inner.spent.each_ref().map(|spent| spent.times.load(Ordering::Relaxed));
        // Each measurement includes one of its own two readings, and both of every nested one.
        let [engine, reconciles, watches, checker] = inner.spent.each_ref().map(|spent| {
            let gross = Duration::from_nanos(spent.nanoseconds.load(Ordering::Relaxed));
            gross.saturating_sub(readings(spent.times.load(Ordering::Relaxed)))
        });
        let requests = times.first().copied().unwrap_or_default();
        TimeProfile {
            engine,
            rules: reconciles.saturating_sub(engine + readings(requests * 2)),
            watches,
            checker,
            whole: whole.saturating_sub(readings(times.iter().sum::<u64>() * 2)),
        }
    }
}

/// A running measurement.
pub(super) struct Spending(Option<(Arc<Inner>, Part, Duration)>);

impl Drop for Spending {
    fn drop(&mut self) {
        let Some((inner, part, since)) = self.0.take() else { return };
        let spent = (inner.stopwatch)().saturating_sub(since);
        if let Some(sum) = inner.spent.get(part as usize) {
            sum.nanoseconds.fetch_add(nanoseconds(spent), Ordering::Relaxed);
            sum.times.fetch_add(1, Ordering::Relaxed);
        }
    }
}

fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
