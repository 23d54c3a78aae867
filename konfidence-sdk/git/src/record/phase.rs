//! The phases of a release, and the table of their transitions.
//!
//! ```text
//!   Pushing ───► Fencing ─┐ Arrived
//!                         ├─────────► Syncing ─► Running
//!   Proposing ─► Closing ─┘              │  ▲       │
//!                 │ Missed               ▼  │ Retry ▼
//!                 ▼                    Aborted, or Overtaken
//!              (ended)
//! ```

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    /// Its commit is being pushed. That ends with an answer of the host.
    Pushing,
    /// It is no longer wanted, so the head is moved in order that a late push fails (V7).
    Fencing,
    /// Its pull request is being opened, or is open. That ends with a merge, or when it is closed.
    Proposing,
    /// It is no longer wanted, so its pull request is being closed.
    Closing,
    /// Git has its values. That ends when they run, when they fail, or with the timeout.
    #[default]
    Syncing,
    /// It has been seen to run, and is still watched.
    Running,
    /// The Stage has aborted it. That ends with the revert, a newer vector, or a retry.
    Aborted(Aborted),
    /// It has failed while the Stage already asked for `successor`, so there was nothing to abort. That ends with the next commit.
    Overtaken { reason: String, successor: String },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Aborted {
    ByPerson,
    Automatically,
}

/// What can happen to a release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// Git is to have something else.
    Unwanted,
    /// The branch has its values.
    Arrived,
    /// The branch does not have its values, and cannot get them from it any more.
    Missed,
    /// The evidence shows that it runs.
    Ran,
    Abort(Aborted),
    /// The Stage asks for it, and has no abort.
    Retry,
    /// It has failed, and the Stage asks for the vector with the id `successor`.
    Failure {
        reason: String,
        successor: String,
    },
}

impl Phase {
    /// Returns the phase after `event`. `None`: the release has ended. An event that the table lacks changes nothing.
    pub(crate) fn after(&self, event: Event) -> Option<Self> {
        use Phase::{Aborted, Closing, Fencing, Overtaken, Proposing, Pushing, Running, Syncing};
        Some(match (self, event) {
            (Pushing, Event::Unwanted) => Fencing,
            (Proposing, Event::Unwanted) => Closing,
            (Pushing | Fencing | Closing, Event::Missed) => return None,
            (Pushing | Fencing | Proposing | Closing, Event::Arrived) | (Aborted(_), Event::Retry) => Syncing,
            (Syncing, Event::Ran) => Running,
            (Syncing | Running | Aborted(_) | Overtaken { .. }, Event::Abort(how)) => Aborted(how),
            (Syncing | Running, Event::Failure { reason, successor }) => Overtaken { reason, successor },
            (unchanged, _) => unchanged.clone(),
        })
    }

    /// Returns whether the cluster is observed for it.
    pub(crate) fn is_watched(&self) -> bool {
        matches!(self, Self::Syncing | Self::Running)
    }

    /// Returns how it was given up, if it was.
    pub(crate) fn failure(&self) -> Option<Aborted> {
        match self {
            Self::Aborted(how) => Some(*how),
            Self::Overtaken { .. } => Some(Aborted::Automatically),
            _ => None,
        }
    }
}
