//! Tolerance for stored times that lie in the future (P55).
//!
//! Controllers' clocks may differ, so a time up to five minutes ahead is trusted. A later one (from a broken clock, a
//! manual edit or a backup) could delay a retry or a deadline for years. It is replaced by the object's creation time,
//! which the API server wrote, or by the distant past if that is ahead too.

use jiff::Timestamp;
use konfidence_types::VectorPromotion;

use crate::clock::trusted;

/// Returns the time to use at `now` for `stored`, a time on `promotion`.
pub(crate) fn trusted_time(stored: Timestamp, promotion: &VectorPromotion, now: Timestamp) -> Timestamp {
    let created = || promotion.metadata.creation_timestamp.as_ref().map(|created| created.0);
    trusted(stored, now).or_else(|| trusted(created()?, now)).unwrap_or(Timestamp::UNIX_EPOCH)
}
