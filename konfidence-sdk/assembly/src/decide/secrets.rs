//! When the Secrets of a template are read (A62).

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::BackOff;

use super::{Decider, Stop};
use crate::checks::Checked;
use crate::fault::Failing;
use crate::keys::Keys;

/// Maximum age of a reading.
const MAX_AGE: SignedDuration = SignedDuration::from_mins(10);

impl Decider<'_> {
    /// Returns the content of the Secrets: the last reading, unless it is time for another.
    pub(super) fn keys(&mut self) -> Result<Arc<Keys>, Stop> {
        let last = self.memory.secrets.as_ref();
        if let Some(keys) = &self.snapshot.keys {
            let failures = if keys.is_ok() { 0 } else { last.map_or(0, |last| last.failures).saturating_add(1) };
            self.plan.wake_at(self.next_reading(self.now, failures));
            return Ok(keys.clone()?);
        }
        let last = last.filter(|last| last.generation == self.template.metadata.generation);
        let last = last
            .filter(|last| last.requests.annotations == self.requests.annotations && last.read_at <= self.now)
            .ok_or(Stop::Secrets)?;
        let next = self.next_reading(last.read_at, last.failures);
        let is_tried_again = |checked: &Checked| {
            checked.serial > last.serial && checked.schedule.due(self.now).is_some_and(|due| due <= self.now)
        };
        if next <= self.now || self.refused().any(is_tried_again) {
            return Err(Stop::Secrets);
        }
        self.plan.wake_at(next);
        Ok(last.keys.clone()?)
    }

    /// Stops unless this decision has read the Secrets.
    pub(super) fn require_fresh_keys(&self) -> Result<(), Stop> {
        self.snapshot.keys.as_ref().map(drop).ok_or(Stop::Secrets)
    }

    /// Returns the checks whose failure a changed Secret could end.
    fn refused(&self) -> impl Iterator<Item = &Checked> {
        self.snapshot.checks.values().filter(|checked| checked.failing.as_ref().is_some_and(Failing::may_be_a_secret))
    }

    fn next_reading(&self, read_at: Timestamp, failures: u32) -> Timestamp {
        let wait = if failures > 0 {
            // Secrets are not watched, and one is often created just after its template.
            BackOff::new(SignedDuration::from_secs(1), self.interval).delay(failures)
        } else if self.refused().next().is_some() {
            self.interval
        } else {
            MAX_AGE
        };
        after(read_at, wait.min(MAX_AGE))
    }
}
