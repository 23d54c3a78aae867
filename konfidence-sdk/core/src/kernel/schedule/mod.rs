//! Cron schedules in a time zone, and the time windows that they open.
//!
//! Each local minute maps to exactly one instant, so that daylight saving time neither loses nor doubles a trigger:
//!
//! | local time | instant |
//! |---|---|
//! | exists once | that instant |
//! | is skipped (gap) | the first instant after the gap; several triggers in one gap merge |
//! | exists twice (fold) | the first occurrence |
//!
//! Everything here is pure. Looking up a [`TimeZone`] by name may read files, so a domain does that in `load`.

mod local;
mod syntax;
mod window;

#[cfg(test)]
mod tests;

pub use local::instant_of;
pub use window::{Window, Windows};

use croner::parser::CronParser;
use croner::{Cron, CronDateTime};
use jiff::civil::{Date, DateTime};
use jiff::tz::{AmbiguousOffset, TimeZone};
use jiff::{SignedDuration, Timestamp, ToSpan};

use self::local::Local;

/// Looks a time zone up by its IANA name. Without one it is UTC.
pub(crate) fn time_zone(name: Option<&str>) -> Result<TimeZone, String> {
    let Some(name) = name.filter(|name| !name.is_empty()) else { return Ok(TimeZone::UTC) };
    TimeZone::get(name).ok().filter(|zone| !zone.is_unknown() && !name.eq_ignore_ascii_case("localtime")).ok_or_else(
        || {
            if jiff::tz::db().is_definitively_empty() {
                format!("{name:?} cannot be looked up; install the time zone database where this program runs")
            } else {
                format!("{name:?} is not a time zone; use an IANA name such as Europe/Lisbon")
            }
        },
    )
}

/// A cron expression that is not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("schedule {expression:?} {problem}")]
pub struct ScheduleError {
    expression: String,
    problem: String,
}

/// A five-field cron expression in a time zone.
///
/// ```
/// use konfidence_sdk::jiff::tz::TimeZone;
/// use konfidence_sdk_core::kernel::schedule::Schedule;
///
/// let workdays = Schedule::new("30 4 * * MON-FRI", TimeZone::UTC)?;
/// let saturday = "2026-09-05T12:00:00Z".parse()?;
/// assert_eq!(workdays.next_after(saturday), Some("2026-09-07T04:30:00Z".parse()?));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
}

impl Schedule {
    /// Parses lists, ranges, steps, and names of months and days; 0 and 7 are Sunday. If both day fields are
    /// restricted, a day matches when either does. As in a `CronJob`, `?` and `*/1` are `*`, and `@hourly`, `@daily`,
    /// `@midnight`, `@weekly`, `@monthly`, `@yearly` and `@annually` stand for five fields.
    ///
    /// # Errors
    /// For any other syntax (`@every`, seconds, `L`, `W`, `#`, `TZ=`), and for a date that never occurs.
    pub fn new(expression: &str, zone: TimeZone) -> Result<Self, ScheduleError> {
        let error = |problem: String| ScheduleError { expression: expression.to_owned(), problem };
        let fields = syntax::normalize(expression).map_err(error)?;
        let parser = CronParser::builder().sloppy_ranges(true).build();
        let cron = parser.parse(&fields).map_err(|_| error(syntax::diagnose(&fields)))?;
        // A leap year has every date. The library's own search would give up only after 3,000 years.
        let fires_on = |date: Date| {
            let [month, day] = [date.month(), date.day()].map(|part| part.unsigned_abs().into());
            cron.pattern.month_match(month).unwrap_or(false)
                && cron.pattern.day_match(2000, month, day, Local(date.into()).civil_weekday()).unwrap_or(false)
        };
        if !Date::constant(2000, 1, 1).series(1.day()).take(366).any(fires_on) {
            return Err(error("never fires; choose a day that its months have".into()));
        }
        Ok(Self { cron, zone })
    }

    /// Returns the earliest trigger strictly after `time`.
    pub fn next_after(&self, time: Timestamp) -> Option<Timestamp> {
        let triggers = self.cron.iter_after(Local(self.local_time(time)?));
        triggers.map_while(|trigger| instant_of(trigger.0, &self.zone)).find(|trigger| *trigger > time)
    }

    /// Returns the latest trigger at or before `time`.
    pub fn latest_until(&self, time: Timestamp) -> Option<Timestamp> {
        let mut local = self.local_time(time)?;
        // In the second pass through a fold, later local times have already fired.
        if let AmbiguousOffset::Fold { before, .. } = self.zone.to_ambiguous_timestamp(local).offset() {
            local = local.checked_add(before.duration_since(self.zone.to_offset(time))).ok()?;
        }
        let triggers = self.cron.iter_from(Local(local), croner::Direction::Backward);
        triggers.map_while(|trigger| instant_of(trigger.0, &self.zone)).find(|trigger| *trigger <= time)
    }

    /// Returns the last of the triggers that follow `trigger` on its local day at intervals of at most `gap`, or
    /// `trigger` itself. This spares a search for each of them.
    fn end_of_series(&self, trigger: Timestamp, gap: SignedDuration) -> Timestamp {
        let (local, pattern) = (self.zone.to_datetime(trigger), &self.cron.pattern);
        let (first, minutes) = (i64::from(local.hour()) * 60 + i64::from(local.minute()), pattern.minutes.values());
        let hours =
            pattern.hours.values().into_iter().map(|hour| i64::from(hour) * 60).filter(|hour| hour + 59 > first);
        let times = hours.flat_map(|hour| minutes.iter().map(move |minute| hour + i64::from(*minute)));
        // Local minutes are elapsed minutes only until the offset of the zone changes.
        let change = self.zone.following(trigger).next().map(|change| change.timestamp().duration_since(trigger));
        let later = times.map(|time| SignedDuration::from_mins(time - first)).filter(SignedDuration::is_positive);
        let mut last = SignedDuration::ZERO;
        for next in later {
            if next - last > gap || change.is_some_and(|change| next >= change) {
                break;
            }
            last = next;
        }
        // A trigger that a gap has moved may be on a day that the schedule does not name.
        let end = trigger.checked_add(last).ok().filter(|end| !last.is_zero() && self.latest_until(*end) == Some(*end));
        end.unwrap_or(trigger)
    }

    fn local_time(&self, time: Timestamp) -> Option<DateTime> {
        self.zone.to_datetime(time).with().subsec_nanosecond(0).build().ok()
    }
}
