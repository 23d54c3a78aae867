//! Write barriers: what a cache has to contain before it may be read again.
//!
//! After an own write the cache is stale. A decision must use neither it nor an overlay of the write on it (R1), so
//! reads wait until the watch has delivered the write. After a conflict the cache is known to be behind for one object:
//! an immediate read would lead to the same decision and the same conflict.

use konfidence_sdk::store::Version;
use tokio::time::Instant;

use super::entry::Entry;

/// A known fact about one object that the watch has not delivered yet.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Expectation {
    /// An own write: the watch has to reach this version, or a list started after the write has to complete.
    Written { number: u64, lists: u64 },
    /// An own write whose result lacks the cache's labels, so the watch may never reach its version. No older state of
    /// the object may be left, nor be pending from the `earlier` own write.
    OutOfScope { number: u64, lists: u64, earlier: u64 },
    /// An own delete: the object with this uid has to be gone or being deleted.
    Deleted { uid: String },
    /// The server has a different version. Only a hint, which expires at `until`.
    MovedPast { version: Version, until: Instant },
    /// The server has an object under this name. A hint, as above.
    Exists { until: Instant },
    /// The server has no object of this uid. A hint, as above.
    Gone { uid: String, until: Instant },
}

/// The position of a cache in its kind's history.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Progress {
    /// The newest version that the watch delivered. One kind's changes arrive in order, so everything up to it did.
    pub(super) number: u64,
    /// Number of full lists started.
    pub(super) lists_begun: u64,
    /// Value of `lists_begun` for the last completed list.
    pub(super) list: u64,
}

impl Expectation {
    /// Returns whether a cache at `progress`, with `entry` under the object's name, meets the expectation.
    pub(super) fn is_met(&self, entry: impl Fn() -> Option<Entry>, progress: Progress, now: Instant) -> bool {
        match self {
            Self::Written { number, lists } => progress.number >= *number || progress.list > *lists,
            Self::OutOfScope { number: written, lists, earlier } => {
                let is_current = entry().is_none_or(|entry| entry.number() >= *written);
                (progress.number >= *earlier && is_current) || progress.list > *lists
            }
            Self::Deleted { uid } => entry().is_none_or(|entry| entry.uid() != uid || entry.is_deleting()),
            Self::MovedPast { version, until } => {
                now >= *until
                    || entry().is_none_or(|entry| {
                        entry.uid() != version.uid || entry.resource_version() != version.resource_version
                    })
            }
            Self::Exists { until } => now >= *until || entry().is_some(),
            Self::Gone { uid, until } => now >= *until || entry().is_none_or(|entry| entry.uid() != uid),
        }
    }

    /// Returns when it expires, if it does.
    pub(super) fn until(&self) -> Option<Instant> {
        match self {
            Self::Written { .. } | Self::OutOfScope { .. } | Self::Deleted { .. } => None,
            Self::MovedPast { until, .. } | Self::Exists { until } | Self::Gone { until, .. } => Some(*until),
        }
    }
}
