//! Response headers of a server that has a clock of its own.

use http::header::DATE;
use http::{HeaderMap, HeaderName, HeaderValue};
use jiff::fmt::rfc2822::DateTimePrinter;
use konfidence_sdk::clock::Clock;

/// Response header with the time and the speed of a clock that was given to the builder:
/// `2027-03-27T22:00:00.25Z; speed=600`.
pub const CLOCK_HEADER: HeaderName = HeaderName::from_static("konfidence-clock");

/// Sets `Date` and [`CLOCK_HEADER`].
pub(crate) fn stamp(headers: &mut HeaderMap, clock: &dyn Clock) {
    let now = clock.now();
    let date = DateTimePrinter::new().timestamp_to_rfc9110_string(&now).ok();
    for (name, text) in [(DATE, date), (CLOCK_HEADER, Some(format!("{now}; speed={}", clock.speed())))] {
        if let Some(value) = text.and_then(|text| HeaderValue::try_from(text).ok()) {
            headers.insert(name, value);
        }
    }
}
