//! The history of a stage: how its entries follow its health, and how long an entry was healthy.
//!
//! ```text
//!   promoted ──► healthy ◄──► paused        any of the three ends as Superseded or Degraded
//! ```

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::to_the_second;
use konfidence_types::Time;
use konfidence_types::pipeline::{EndReason, HealthyCluster, HistoryEntry, MAX_HISTORY};
use konfidence_types::policy::Outcome;

/// The pauses of one soak may last this many seconds together. After that it starts again (K55).
const MAX_PAUSE: i64 = 300;

/// The state of a stage as a whole (K52).
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Health {
    Healthy(Vec<HealthyCluster>),
    Degraded,
    Neither,
}

/// What a new state of the stage did to its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Healthy,
    Paused,
    Resumed,
    Degraded,
    Recovered,
}

/// The time of a decision. The two differ by the duration of its live reads.
#[derive(Clone, Copy, Debug)]
pub(super) struct Moment {
    /// From before the reads: a healthy time is known to have lasted until then.
    pub(super) before: Timestamp,
    /// The latest reading of the clock, at which healthy times begin.
    pub(super) latest: Timestamp,
}

/// Returns for how many seconds the entry has been healthy since its soak last started (K53).
pub(super) fn healthy_seconds(entry: &HistoryEntry, now: Timestamp) -> i64 {
    ablate!(PausesCount => return entry.healthy_since.as_ref().map_or(0, |it| now.as_second() - it.0.as_second()));
    let end = entry.paused_since.as_ref().or(entry.ended_time.as_ref()).map_or(now, |end| end.0);
    let running = entry.healthy_since.as_ref().map_or(0, |since| end.as_second() - since.0.as_second());
    // Of these times only `healthyTime` is signed, so a forger must gain nothing by the others.
    let possible = entry.healthy_time.as_ref().map_or(0, |healthy| now.as_second() - healthy.0.as_second());
    running.max(entry.longest_healthy_seconds.unwrap_or(0)).min(possible).max(0)
}

/// Returns whether the entry has completed a soak (K45 to K47).
pub(super) fn qualifies(entry: &HistoryEntry, soak_seconds: i32, now: Timestamp) -> bool {
    ablate!(DegradedQualifies => return entry.healthy_time.is_some() && healthy_seconds(entry, now) >= soak_seconds.into());
    entry.healthy_time.is_some()
        && (entry.is_open() || entry.ended(EndReason::Superseded))
        && entry.outcome() == Outcome::Passed
        && healthy_seconds(entry, now) >= soak_seconds.into()
}

/// Returns when an entry that does not qualify yet will, if nothing happens to it.
pub(super) fn soak_end(entry: &HistoryEntry, soak_seconds: i32) -> Option<Timestamp> {
    let healthy = entry.healthy_time.as_ref()?.0;
    let starts = [healthy, entry.healthy_since.as_ref().map_or(healthy, |since| since.0.max(healthy))];
    let ends = starts.map(|start| after(start, SignedDuration::from_secs(soak_seconds.into())));
    ends.into_iter().find(|end| qualifies(entry, soak_seconds, *end))
}

/// Brings the history up to date with the health of the stage (K53 to K56).
pub(super) fn observe(history: &mut Vec<HistoryEntry>, health: &Health, now: Moment) -> Option<Change> {
    let entry = history.first_mut().filter(|entry| entry.promotion_record.is_some())?;
    // Starts are rounded up and ends down, so that a soak is never shorter than asked.
    let (start, end) = (rounded_up(now.latest), Time(to_the_second(now.before)));
    match health {
        Health::Healthy(clusters) if entry.ended(EndReason::Degraded) => {
            let mut recovered = entry.clone();
            recovered.started_time = Time(to_the_second(now.latest));
            (recovered.ended_time, recovered.end_reason, recovered.deployment_record) = (None, None, None);
            (recovered.paused_since, recovered.paused_seconds, recovered.longest_healthy_seconds) = (None, None, None);
            begin_soak(&mut recovered, clusters, now.latest);
            add(history, recovered);
            Some(Change::Recovered)
        }
        _ if !entry.is_open() => None,
        Health::Degraded => {
            (entry.ended_time, entry.end_reason) = (Some(end), Some(EndReason::Degraded.into()));
            Some(Change::Degraded)
        }
        Health::Healthy(clusters) if entry.healthy_time.is_none() => {
            begin_soak(entry, clusters, now.latest);
            Some(Change::Healthy)
        }
        Health::Healthy(_) => {
            let pause = start.as_second() - entry.paused_since.as_ref()?.0.as_second();
            let total = entry.paused_seconds.unwrap_or(0).saturating_add(pause.max(0));
            entry.paused_seconds = Some(total).filter(|total| *total <= MAX_PAUSE);
            if total > MAX_PAUSE {
                entry.longest_healthy_seconds = Some(healthy_seconds(entry, now.before));
            }
            let since = entry.healthy_since.as_ref().filter(|_| total <= MAX_PAUSE);
            let moved = since.map(|since| after(since.0, SignedDuration::from_secs(pause.max(0))));
            entry.healthy_since = Some(Time(moved.map_or(start, |moved| moved.min(start))));
            entry.paused_since = None;
            Some(Change::Resumed)
        }
        Health::Neither if entry.healthy_time.is_some() && entry.paused_since.is_none() => {
            entry.paused_since = Some(end);
            Some(Change::Paused)
        }
        Health::Neither => None,
    }
}

/// Ends the open entry, and adds that of a promotion (K57).
pub(super) fn promote(history: &mut Vec<HistoryEntry>, entry: HistoryEntry, now: Timestamp) {
    for open in history.iter_mut().filter(|entry| entry.is_open()) {
        (open.ended_time, open.end_reason) = (Some(Time(to_the_second(now))), Some(EndReason::Superseded.into()));
    }
    add(history, entry);
}

fn add(history: &mut Vec<HistoryEntry>, entry: HistoryEntry) {
    history.insert(0, entry);
    history.truncate(MAX_HISTORY);
}

fn begin_soak(entry: &mut HistoryEntry, clusters: &[HealthyCluster], now: Timestamp) {
    (entry.healthy_time, entry.healthy_since) = (Some(Time(to_the_second(now))), Some(Time(rounded_up(now))));
    entry.healthy_clusters = clusters.to_vec();
}

fn rounded_up(time: Timestamp) -> Timestamp {
    to_the_second(after(time, SignedDuration::from_nanos(999_999_999)))
}
