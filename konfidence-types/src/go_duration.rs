//! Durations in the notation of Go's `time.Duration`.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use jiff::SignedDuration;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use thiserror::Error;

mod parse;

const MICROSECOND: u64 = 1_000;
const MILLISECOND: u64 = 1_000 * MICROSECOND;
const SECOND: u64 = 1_000 * MILLISECOND;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;

/// Non-negative duration in nanoseconds, in the notation of Go's `time.Duration`: `24h`, `1h30m`, `1.5s`.
///
/// Kubernetes objects hold durations in this form. [`FromStr`] accepts what Go's `time.ParseDuration` accepts, as long
/// as the value is not negative, and gives the same number of nanoseconds; [`fmt::Display`] prints what Go's
/// `Duration.String` prints. The maximum is Go's: 2^63-1 nanoseconds, about 292 years.
///
/// In a schema it is a string of at most 64 characters, without a sign, of at most 876000h (100 years). This type parses
/// every string that the API server accepts there, and the API server accepts what this type prints of it.
///
/// ```
/// use konfidence_types::GoDuration;
///
/// let ttl: GoDuration = "90m".parse()?;
/// assert_eq!(ttl.to_string(), "1h30m0s");
/// assert_eq!(ttl.as_signed_duration(), jiff::SignedDuration::from_mins(90));
/// # Ok::<(), konfidence_types::ParseGoDurationError>(())
/// ```
// Invariant: at most `i64::MAX`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GoDuration(u64);

/// Reason why a string is not a [`GoDuration`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ParseGoDurationError {
    /// The string does not match the grammar.
    #[error("duration {0:?} is not valid, write it like 24h, 1h30m or 1.5s")]
    Invalid(String),
    /// A number has no unit.
    #[error("duration {0:?} lacks a unit, use one of ns, us, µs, ms, s, m, h")]
    MissingUnit(String),
    /// A unit does not exist.
    #[error("duration {duration:?} has the unknown unit {unit:?}, use one of ns, us, µs, ms, s, m, h")]
    UnknownUnit {
        /// The string that was parsed.
        duration: String,
        /// The unit that does not exist.
        unit: String,
    },
    /// The duration has more than 2^63-1 nanoseconds.
    #[error("duration {0:?} is too long, use at most 2562047h")]
    Overflow(String),
    /// The duration is less than zero.
    #[error("duration {0:?} is negative, use one of at least 0s")]
    Negative(String),
}

impl GoDuration {
    /// The duration of zero length.
    pub const ZERO: Self = Self(0);

    /// Maximum duration, 2^63-1 nanoseconds.
    pub const MAX: Self = Self(i64::MAX.unsigned_abs());

    /// Returns a duration of `nanos` nanoseconds; `None` if there are more than 2^63-1.
    pub const fn from_nanos(nanos: u64) -> Option<Self> {
        if nanos > Self::MAX.0 { None } else { Some(Self(nanos)) }
    }

    /// Returns a duration of `secs` seconds.
    ///
    /// ```
    /// # use konfidence_types::GoDuration;
    /// assert_eq!(GoDuration::from_secs(3600).to_string(), "1h0m0s");
    /// ```
    pub const fn from_secs(secs: u32) -> Self {
        // 2^32 seconds are less than half of the maximum.
        Self(secs as u64 * SECOND)
    }

    /// Returns the number of nanoseconds.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// Returns the same length of time for arithmetic with timestamps.
    pub const fn as_signed_duration(self) -> SignedDuration {
        SignedDuration::from_nanos(self.0.cast_signed())
    }
}

impl FromStr for GoDuration {
    type Err = ParseGoDurationError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        parse::parse(text).map(Self)
    }
}

impl fmt::Display for GoDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nanos = self.0;
        match nanos {
            0 => f.write_str("0s"),
            1..MICROSECOND => write!(f, "{nanos}ns"),
            MICROSECOND..MILLISECOND => write!(f, "{}µs", Decimal { value: nanos, unit: MICROSECOND, places: 3 }),
            MILLISECOND..SECOND => write!(f, "{}ms", Decimal { value: nanos, unit: MILLISECOND, places: 6 }),
            _ => {
                if nanos >= HOUR {
                    write!(f, "{}h", nanos / HOUR)?;
                }
                if nanos >= MINUTE {
                    write!(f, "{}m", nanos % HOUR / MINUTE)?;
                }
                write!(f, "{}s", Decimal { value: nanos % MINUTE, unit: SECOND, places: 9 })
            }
        }
    }
}

/// A number of units with decimal places, trailing zeros dropped.
struct Decimal {
    value: u64,
    unit: u64,
    places: usize,
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.value / self.unit)?;
        let fraction = format!("{:0width$}", self.value % self.unit, width = self.places);
        match fraction.trim_end_matches('0') {
            "" => Ok(()),
            digits => write!(f, ".{digits}"),
        }
    }
}

impl Serialize for GoDuration {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for GoDuration {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Cow::<'de, str>::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

/// CEL: whether the string has the grammar, without a sign. It is not the schema's `pattern`, because an API server
/// reports a mismatch of that by quoting it.
const IS_DURATION: &str = "self.matches('^(0|(([0-9]+([.][0-9]*)?|[.][0-9]+)(ns|us|µs|μs|ms|s|m|h))+)$')";
/// CEL: the value. Not every implementation of `duration` accepts a micro sign, hence the replacement.
const VALUE: &str = "duration(self.replace('µ', 'u').replace('μ', 'u'))";
const NOT_A_DURATION: &str = "must be a duration such as 90s or 1h30m; the largest unit is h";

/// Returns a CEL rule that compares the value, as in `<= duration('1h')`. A string that is no duration passes, so that
/// it gets one message.
pub(crate) fn rule(comparisons: &[&str]) -> String {
    let comparisons: Vec<_> = comparisons.iter().map(|comparison| format!("{VALUE} {comparison}")).collect();
    format!("!{IS_DURATION} || {}", comparisons.join(" && "))
}

/// Returns the schema of a duration whose value has to pass `bounds`, which [`rule`] built.
pub(crate) fn schema(max_length: u32, bounds: &str, message: &str) -> Schema {
    // `format`, because an API server cannot bound the cost of a concatenation with a number.
    let in_hours = "'there is no unit for days; write %dh'.format([int(self.replace('d', '')) * 24])";
    json_schema!({
        "type": "string",
        "maxLength": max_length,
        "x-kubernetes-validations": [
            {
                "rule": IS_DURATION,
                "message": NOT_A_DURATION,
                "messageExpression": format!("self.matches('^[0-9]{{1,5}}d$') ? {in_hours} : '{NOT_A_DURATION}'"),
            },
            {"rule": bounds, "message": message},
        ],
    })
}

impl JsonSchema for GoDuration {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "GoDuration".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        // The bound is well below the overflow, so that evaluators that saturate and evaluators that fail agree.
        schema(64, &rule(&["<= duration('876000h')"]), "duration must be at most 876000h")
    }
}

/// Returns the schema of a positive Go duration of at most `HOURS`.
pub(crate) fn positive<const HOURS: u32>(_: &mut SchemaGenerator) -> Schema {
    let bounds = rule(&["> duration('0s')", &format!("<= duration('{HOURS}h')")]);
    schema(32, &bounds, &format!("duration must be above 0 and at most {HOURS}h"))
}
