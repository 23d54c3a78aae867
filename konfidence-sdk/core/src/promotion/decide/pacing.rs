//! Pacing of repeated promotions of one vector: the delays after failures (P38) and between corrections (P51).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::{Stage, annotation};

use super::Deciding;
use super::member::Member;
use crate::clock::after;
use crate::kernel::BackOff;
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::source::{SourceView, source_version_of};

/// Time for which a correction counts (P51).
const HOUR: SignedDuration = SignedDuration::from_hours(1);

/// Returns the delay after `times` consecutive failures: 1 minute, 2, 4, … up to 1 hour.
fn delay_after(times: u32) -> SignedDuration {
    BackOff::PATIENT.delay(times)
}

impl Deciding<'_> {
    /// Returns the number of consecutive failures up to `failed`, and when the next promotion is due.
    pub(super) fn failure_delay(&self, failed: &Member) -> (u32, Timestamp) {
        let failures = failed.count(annotation::FAILURES).saturating_add(1);
        (failures, after(failed.since(self.now).unwrap_or(self.now), delay_after(failures)))
    }

    /// Returns whether this config already promoted the source's vector and another writer replaced it (P51). If the
    /// edit also removed the record, the evidence is a succeeded promotion, or used sequences without any promotion.
    pub(super) fn was_replaced(&self, target: &Stage, source: &SourceView, last: Option<&Member>) -> bool {
        match self.snapshot.record_on(target) {
            Some(record) if !record.vector.is_empty() => record.vector == source.vector,
            Some(_) => last.is_some_and(|last| last.viewed == Phase::Succeeded),
            None => last.map_or_else(|| self.history_is_cleaned_up(), |last| last.viewed == Phase::Succeeded),
        }
    }

    /// Returns whether sequences were used and clean-up has deleted all terminal promotions. A live promotion with a
    /// source stamp shows instead that the source has changed, which is not a correction.
    fn history_is_cleaned_up(&self) -> bool {
        let is_evidence = |member: &Member| member.viewed.is_terminal() || source_version_of(&member.stored).is_some();
        self.highest_sequence > 0 && !self.members.iter().any(is_evidence)
    }

    /// Returns when the correction count of `member` expires, if it still counts.
    pub(super) fn counts_until(&self, member: &Member) -> Option<Timestamp> {
        let counts = member.phase == Phase::Succeeded && member.count(annotation::CORRECTIONS) > 0;
        let until = member.since(self.now).map(|since| count_expiry(since, member.count(annotation::CORRECTIONS)));
        until.filter(|until| counts && self.now <= *until)
    }

    /// Returns the number of the correction that is due, or else the current count and the time of the next.
    pub(super) fn next_correction(&self, last: Option<&Member>) -> Result<u32, (u32, Timestamp)> {
        let Some(last) = last.filter(|last| last.viewed == Phase::Succeeded) else { return Ok(1) };
        let corrections = last.count(annotation::CORRECTIONS);
        let since = last.since(self.now).unwrap_or(self.now);
        if corrections == 0 || self.now > count_expiry(since, corrections) {
            return Ok(1);
        }
        let until = after(since, delay_after(corrections));
        if self.now < until { Err((corrections, until)) } else { Ok(corrections.saturating_add(1)) }
    }
}

/// Returns when a correction count expires: an hour after the last correction. If the delay is an hour too, it expires
/// a little later, or every late wake-up would reset the contest to its fastest pace.
fn count_expiry(since: Timestamp, corrections: u32) -> Timestamp {
    let until = after(since, HOUR);
    if delay_after(corrections) < HOUR { until } else { after(until, SignedDuration::from_mins(5)) }
}
