//! The durations in `konfidence.yaml` and in flags, which may be spelled as people write them.

use jiff::{Span, SpanRelativeTo};
use konfidence_types::GoDuration;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// Parses a duration as `konfidence.yaml` and all flags take it: in Go's notation, or such as `7d`, `90min` and `1H`.
/// A day has 24 hours.
///
/// # Errors
/// A message with examples, if `text` has no unit, is negative, or counts months or years.
pub fn parse_duration(text: &str) -> Result<GoDuration, String> {
    let duration = text.parse().ok().or_else(|| parse_spelled(text));
    duration.ok_or_else(|| format!("{text:?} is no duration; write a number and a unit, such as 90s, 30m, 12h or 2d"))
}

fn parse_spelled(text: &str) -> Option<GoDuration> {
    // A capital M may mean months.
    if text.split(|letter: char| !letter.is_alphabetic()).any(|unit| unit == "M") {
        return None;
    }
    let span: Span = text.to_lowercase().parse().ok()?;
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    GoDuration::from_nanos(duration.as_nanos().try_into().ok()?)
}

/// Reads a duration. An empty value is refused, because a gate would otherwise vanish without a word.
pub fn read<'de, D: Deserializer<'de>, T: From<GoDuration>>(from: D) -> Result<T, D::Error> {
    read_or_null(from)?.map(T::from).ok_or_else(|| D::Error::custom("the duration is missing; write one such as 30m"))
}

/// Does the same, but takes an empty value for none.
pub fn read_or_null<'de, D: Deserializer<'de>>(from: D) -> Result<Option<GoDuration>, D::Error> {
    let text = Option::<String>::deserialize(from)?;
    text.map(|text| parse_duration(&text).map_err(D::Error::custom)).transpose()
}

#[cfg(test)]
mod tests {
    #[test]
    fn v92_a_duration_is_read_as_people_write_it() {
        for (text, expected) in [
            ("1.5h", Some("1h30m0s")),
            ("1d", Some("24h0m0s")),
            ("90min", Some("1h30m0s")),
            ("1H", Some("1h0m0s")),
            ("1 week", Some("168h0m0s")),
            ("1M", None),
            ("1 month", None),
            ("30", None),
            ("-1h", None),
        ] {
            let parsed = super::parse_duration(text).ok();
            assert_eq!(parsed.map(|duration| duration.to_string()).as_deref(), expected, "{text}");
        }
    }
}
