//! What the steps of this domain mean.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use konfidence_sdk_core::condition::Moves;
use konfidence_sdk_core::kernel::NoteStyle;
use konfidence_types::VectorTemplateReason;

use super::checks::Asking;
use super::memory::Drifting;
use super::push::Order;

pub(super) const STYLE: NoteStyle = NoteStyle::new("Assemble", Moves::OnStatus).one_line(4096);

/// The condition that accounts for the tags which ranges have chosen (A114).
pub(super) const TAGS_SELECTED: &str = "TagsSelected";

/// Meaning of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Starts the checks that are due, and stops using those that are no longer needed.
    Check,
    /// Changes what the process remembers of the template.
    Remember,
    /// Claims a version in the record (A25).
    #[non_exhaustive]
    Reserve {
        /// The time that the version stands for.
        version: Timestamp,
        /// Whether something else was found under the version that was reserved before (A26).
        is_after_collision: bool,
        /// Whether the version is more than five minutes ahead of the clock (A22).
        is_ahead: bool,
    },
    /// Starts to push the reserved vector (A26).
    Push,
    /// Writes `status.latestVector` (A27).
    #[non_exhaustive]
    Publish {
        /// `VectorCreated` or `VectorAdopted`.
        reason: VectorTemplateReason,
        /// The time since the drift was first seen, if this process saw it.
        took: Option<Duration>,
    },
    /// Writes `Ready` with this reason.
    Report(VectorTemplateReason),
}

/// A step outside the store. [`Action`] says what it means.
#[derive(Clone, Debug, PartialEq)]
pub struct Effect(pub(super) Work);

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Work {
    Ask {
        asking: Asking,
        requests: Requests,
        now: Timestamp,
    },
    Push(Arc<Order>),
    /// Notes when the progress of the push was looked at.
    Reported(Timestamp),
    /// Cancels the push, or drops its result.
    Abandon,
    Drift(Option<Drifting>),
    /// Checks all tags again, because the time to settle is over.
    Recheck(Timestamp),
    /// Forgets everything, because the template is another of the same name.
    Reset,
}

/// The parts of a template whose change has its tags checked again before anything else is decided (A48).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Requests {
    /// The values of `konfidence.cloud/refresh` and `konfidence.cloud/assemble`.
    pub(super) annotations: [Option<String>; 2],
    /// The reserved version. Another process that reserves may have seen newer tags; on older answers this one would
    /// publish the previous image again, and the two would alternate (A109).
    pub(super) reserved: Option<Timestamp>,
}

/// Ends the value of `konfidence.cloud/refresh` if it only passes on a registry's notification (A52).
pub(super) const RELAYED: &str = "/notification";

impl Requests {
    /// Returns whether a user has asked for a refresh since `served`.
    pub(super) fn has_refresh_by_user(&self, served: &Self) -> bool {
        let ([refresh, _], [earlier, _]) = (&self.annotations, &served.annotations);
        refresh != earlier && refresh.as_ref().is_some_and(|value| !value.ends_with(RELAYED))
    }
}
