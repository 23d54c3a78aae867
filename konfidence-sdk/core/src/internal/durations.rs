//! The durations in `konfidence.yaml`, which may be spelled as people write them.

use jiff::{Span, SpanRelativeTo};
use konfidence_types::GoDuration;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// Reads Go's form, and also such as `1d`, `90min` and `1H`. A day has 24 hours.
fn parse(text: &str) -> Option<GoDuration> {
    // A capital M may mean months.
    let is_ambiguous = text.split(|letter: char| !letter.is_alphabetic()).any(|unit| unit == "M");
    text.parse().ok().or_else(|| {
        let span: Span = text.to_lowercase().parse().ok().filter(|_| !is_ambiguous)?;
        let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
        GoDuration::from_nanos(duration.as_nanos().try_into().ok()?)
    })
}

/// Reads a duration. An empty value is refused, because a gate would otherwise vanish without a word.
pub fn read<'de, D: Deserializer<'de>, T: From<GoDuration>>(from: D) -> Result<T, D::Error> {
    read_or_null(from)?.map(T::from).ok_or_else(|| D::Error::custom("the duration is missing; write one such as 30m"))
}

/// Does the same, but takes an empty value for none.
pub fn read_or_null<'de, D: Deserializer<'de>>(from: D) -> Result<Option<GoDuration>, D::Error> {
    let refusal = |text| format!("{text:?} is no duration; write a number and a unit, such as 90s, 30m, 12h or 2d");
    let text = Option::<String>::deserialize(from)?;
    text.map(|text| parse(&text).ok_or_else(|| D::Error::custom(refusal(text)))).transpose()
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
            assert_eq!(super::parse(text).map(|duration| duration.to_string()).as_deref(), expected, "{text}");
        }
    }
}
