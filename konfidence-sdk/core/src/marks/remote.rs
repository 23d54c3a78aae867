//! The marks of a Stage in another cluster: what the hub records itself, and the sign that it still decides (L26, L29).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::extension::Extension;
use kube::Resource;

use super::{Abort, Marked};
use crate::clock::after;

/// Stage: the vectors that the hub has given it and that have become active, newest first. No agent can write it.
pub const ACTIVATED: Extension<Vec<String>> = Extension::new("konfidence.cloud/activated");
/// Held Stage: the vectors that its agent reports as rolled back. Its word is enough, because this only keeps them from later
/// Stages (L35).
pub const TAKEN_BACK: Extension<Vec<String>> = Extension::new("konfidence.cloud/taken-back");
/// Stage: when the hub's policies last attended to the step that has a share of the users.
pub const ATTENDED: Extension<Timestamp> = Extension::new("konfidence.cloud/attended");

/// Maximum length of [`ACTIVATED`], which is that of `vectorHistory`.
pub const MAX_ACTIVATED: usize = 10;
/// Interval at which the hub renews [`ATTENDED`].
pub const ATTENDANCE: SignedDuration = SignedDuration::from_secs(10);
/// How long a share lasts without that renewal.
const SHARE_LASTS: SignedDuration = SignedDuration::from_secs(30);

/// Returns the record with `vector`, which the Stage asks for, if its agent reports that it `is_active`.
///
/// A report can thus only confirm the hub's own choice, and not even that of a vector that was aborted.
pub fn activated(stage: &impl Resource, vector: &str, is_active: bool) -> Vec<String> {
    let mut all = stage.value(&ACTIVATED).unwrap_or_default();
    if is_active && Abort::of(stage, vector).is_none() && all.first().is_none_or(|newest| newest != vector) {
        all.insert(0, vector.into());
        all.truncate(MAX_ACTIVATED);
    }
    all
}

/// Returns when a candidate loses its share unless the hub attends to it again.
pub fn end_of_share(stage: &impl Resource) -> Option<Timestamp> {
    Some(after(stage.value(&ATTENDED)?, SHARE_LASTS))
}

/// Returns whether the cluster of a held Stage has gone back from `vector`.
pub fn is_taken_back(stage: &impl Resource, vector: &str) -> bool {
    stage.value(&TAKEN_BACK).is_some_and(|vectors| vectors.iter().any(|it| it == vector))
}
