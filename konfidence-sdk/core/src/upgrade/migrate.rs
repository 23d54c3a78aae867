//! What releases up to 8397d8f stored only in the messages of a run. Keep these patterns when the messages change.

use konfidence_types::Condition;

/// Returns whether `Waiting` marks a run as at rest after the run `by` has superseded it.
pub(super) fn is_at_rest(waiting: &Condition, by: &str) -> bool {
    waiting.message.strip_prefix("Superseded by run ") == Some(&format!("\"{by}\""))
}

/// Returns the Promise in the message of `TargetRevisionReady`.
pub(super) fn promise(message: &str) -> Option<String> {
    message.split('"').nth(1).map(Into::into)
}
