//! Conditions: a pure merge.
//!
//! When `lastTransitionTime` moves is the domain's choice ([`Moves`]): deadlines and TTLs of promotions read it, so a
//! changed reason moves it there (P21); elsewhere only the status does, as is usual in Kubernetes.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use konfidence_types::Condition;

/// Which change of a condition moves its `lastTransitionTime`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moves {
    /// A change of the status alone.
    OnStatus,
    /// A change of the status or of the reason.
    OnReason,
}

/// Returns the new state of the condition `type_`.
///
/// `status` is `True`, `False` or `Unknown`. The transition time is kept from `before` unless `moves` says otherwise.
pub fn merge(
    before: Option<&Condition>,
    type_: &str,
    (status, reason): (&str, &str),
    message: impl Into<String>,
    observed_generation: Option<i64>,
    moves: Moves,
    now: Timestamp,
) -> Condition {
    let kept = before.filter(|before| before.status == status && (moves == Moves::OnStatus || before.reason == reason));
    Condition {
        type_: type_.to_owned(),
        status: status.to_owned(),
        reason: reason.to_owned(),
        message: cut(&message.into(), MESSAGE).to_owned(),
        observed_generation,
        last_transition_time: kept
            .map_or_else(|| Time(to_the_second(now)), |before| before.last_transition_time.clone()),
    }
}

/// Maximum length of a condition's message, in bytes; the schema allows as many characters.
const MESSAGE: usize = 32 * 1024;

/// Maximum length of another program's message within a condition, in bytes (P58).
pub const FOREIGN_MESSAGE: usize = 1024;

/// Returns the beginning of `text`, at most `bytes` long, whole characters only.
pub fn cut(text: &str, bytes: usize) -> &str {
    text.get(..text.floor_char_boundary(bytes)).unwrap_or(text)
}

/// Truncates another program's message to [`FOREIGN_MESSAGE`] bytes.
pub fn foreign(text: &str) -> String {
    cut(text, FOREIGN_MESSAGE).to_owned()
}

/// Returns `conditions` with `condition` replacing the one of its type, or appended.
pub fn with(conditions: &[Condition], condition: Condition) -> Vec<Condition> {
    let mut all = conditions.to_vec();
    match all.iter_mut().find(|other| other.type_ == condition.type_) {
        Some(place) => *place = condition,
        None => all.push(condition),
    }
    all
}

/// Truncates a time to whole seconds, as the API stores it, so that it compares equal after a round trip.
pub fn to_the_second(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}
