//! Recurring time windows as a gate.

use jiff::{SignedDuration, Timestamp};

use super::Schedule;
use crate::kernel::gate::Verdict;

/// Maximum time that is searched for the next change: 400 days, which covers yearly windows.
const HORIZON: SignedDuration = SignedDuration::from_hours(400 * 24);
/// Maximum number of beginnings and ends of windows that are searched for the next change.
const MAX_BOUNDARIES: usize = 10_000;

/// The limit at which a search ended without a result.
enum Limit {
    Horizon,
    Boundaries,
}

/// A period that begins at each trigger of a schedule.
#[derive(Clone, Debug, PartialEq)]
pub struct Window {
    /// The beginnings, which belong to the window.
    pub schedule: Schedule,
    /// The length in elapsed time; the end does not belong to the window.
    pub duration: SignedDuration,
}

impl Window {
    /// Returns the end of the period that contains `time`, if there is one.
    fn end(&self, time: Timestamp) -> Option<Timestamp> {
        self.schedule.latest_until(time)?.saturating_add(self.duration).ok().filter(|end| time < *end)
    }

    /// Like [`end`](Self::end), but includes the periods of the same day that follow without a pause.
    fn joined_end(&self, time: Timestamp) -> Option<Timestamp> {
        let end = |trigger: Timestamp| trigger.saturating_add(self.duration).ok();
        let trigger = self.schedule.latest_until(time).filter(|trigger| end(*trigger) > Some(time))?;
        end(self.schedule.end_of_series(trigger, self.duration))
    }
}

/// A period that is wholly within windows or wholly outside them.
#[derive(Clone, Copy)]
struct Stretch {
    is_within: bool,
    until: Timestamp,
}

impl Stretch {
    const ALWAYS: Self = Self { is_within: true, until: Timestamp::MAX };
}

/// A position in several windows. A schedule is searched only when its own stretch ends, so the cost of a search is
/// the number of boundaries and not that times the number of windows.
struct Cursor<'a> {
    windows: Vec<(&'a Window, Stretch)>,
    boundaries: usize,
}

impl<'a> Cursor<'a> {
    fn new(windows: &'a [Window]) -> Self {
        let unknown = Stretch { is_within: false, until: Timestamp::MIN };
        Self { windows: windows.iter().map(|window| (window, unknown)).collect(), boundaries: 0 }
    }

    /// Moves forward to `time`, and returns the stretch of all windows together.
    fn advance(&mut self, time: Timestamp) -> Stretch {
        for (window, stretch) in self.windows.iter_mut().filter(|(_, stretch)| stretch.until <= time) {
            let end = window.joined_end(time);
            let until = end.or_else(|| window.schedule.next_after(time)).unwrap_or(Timestamp::MAX);
            *stretch = Stretch { is_within: end.is_some(), until };
            self.boundaries += 1;
        }
        let stretches = || self.windows.iter().map(|(_, stretch)| *stretch);
        (stretches().filter(|stretch| stretch.is_within).max_by_key(|stretch| stretch.until))
            .or_else(|| stretches().min_by_key(|stretch| stretch.until))
            .unwrap_or(Stretch { is_within: false, ..Stretch::ALWAYS })
    }
}

/// The windows that allow or deny changes. Without any, changes are always allowed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Windows {
    /// If there are any, changes are allowed only within one of these.
    pub allow: Vec<Window>,
    /// Changes are denied within each of these, also where another window allows them.
    pub deny: Vec<Window>,
}

impl Windows {
    /// Returns whether changes are allowed at `time`.
    pub fn is_open(&self, time: Timestamp) -> bool {
        let is_within = |windows: &[Window]| windows.iter().any(|window| window.end(time).is_some());
        (self.allow.is_empty() || is_within(&self.allow)) && !is_within(&self.deny)
    }

    /// Returns the next beginning or end of a window. [`is_open`](Self::is_open) does not change before it.
    pub fn next_boundary(&self, time: Timestamp) -> Option<Timestamp> {
        let windows = self.allow.iter().chain(&self.deny);
        windows.filter_map(|window| window.end(time).or_else(|| window.schedule.next_after(time))).min()
    }

    /// Returns the next instant at which [`is_open`](Self::is_open) changes, within 400 days and 10,000 boundaries.
    pub fn next_change(&self, now: Timestamp) -> Option<Timestamp> {
        self.search(now).ok()
    }

    fn search(&self, now: Timestamp) -> Result<Timestamp, Limit> {
        let is_open = self.is_open(now);
        let [mut allow, mut deny] = [&self.allow, &self.deny].map(|windows| Cursor::new(windows));
        let mut time = now;
        while time.duration_since(now) <= HORIZON {
            if allow.boundaries + deny.boundaries >= MAX_BOUNDARIES {
                return Err(Limit::Boundaries);
            }
            let allowed = if self.allow.is_empty() { Stretch::ALWAYS } else { allow.advance(time) };
            let denied = deny.advance(time);
            if (allowed.is_within && !denied.is_within) != is_open {
                return Ok(time);
            }
            let next = match (allowed.is_within, denied.is_within) {
                (true, false) => allowed.until.min(denied.until),
                (true, true) => denied.until,
                (false, false) => allowed.until,
                (false, true) => allowed.until.max(denied.until),
            };
            time = Some(next).filter(|next| *next > time).ok_or(Limit::Horizon)?;
        }
        Err(Limit::Horizon)
    }

    /// Evaluates the windows as a gate, with the reason `WaitingForWindow`.
    pub fn verdict(&self, now: Timestamp) -> Verdict {
        if self.is_open(now) {
            return Verdict::Open;
        }
        let (until, message) = match self.search(now) {
            Ok(at) => (Some(at), format!("next window opens at {at}")),
            Err(Limit::Horizon) => (None, format!("no window opens within {} days", HORIZON.as_hours() / 24)),
            Err(Limit::Boundaries) => {
                (None, format!("the next opening is unknown: the search stopped after {MAX_BOUNDARIES} windows"))
            }
        };
        Verdict::Wait { reason: "WaitingForWindow", message, until }
    }
}
