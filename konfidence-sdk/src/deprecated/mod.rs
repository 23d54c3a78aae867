//! Items of the first release that were replaced or renamed, each forwarding to its replacement. Every module here is
//! re-exported by the module that its items were in; `docs/upgrading.md` lists them for users.

#![allow(deprecated, reason = "these items use each other")]

/// Declares earlier names of types.
macro_rules! renamed {
    ($($old:ident = $new:ty, $note:literal;)+) => {$(
        #[doc = concat!("An earlier name of `", stringify!($new), "`.")]
        #[deprecated = $note]
        pub type $old = $new;
    )+};
}

pub(crate) mod landscape;
mod lent;
pub(crate) mod promotion;

use jiff::Timestamp;

use crate::clock::Clock;
use crate::kernel::{Budget, Failure, Outcome};
use crate::store::{ObjectRef, StoreError};

/// Returns the wake-up for a caller that knows nothing of [`Outcome::retry`].
fn wake_up(outcome: &Outcome, clock: &dyn Clock) -> Option<Timestamp> {
    let retry = outcome.retry.then(|| clock.now().saturating_add(Budget::DEFAULT.lagging).ok());
    outcome.wake_up.into_iter().chain(retry.flatten()).min()
}

/// Returns the failure of a pass for `object` as the error of a store.
fn store_error(failure: Failure, object: ObjectRef) -> StoreError {
    match failure {
        Failure::Conflict(error) => error,
        Failure::Overtaken { .. } | Failure::Late { .. } => StoreError::Conflict { object },
        Failure::Refused { message, .. } => StoreError::Forbidden { object, message },
        Failure::Uncertain { message, outage, .. } => StoreError::Unavailable { object, message, outage, source: None },
    }
}

#[cfg(any(test, feature = "sim"))]
pub(crate) mod sim {
    use crate::sim::promotion::{self, UserAction};
    use crate::sim::{
        Counterexample, Disturbance, FaultProfile, InjectedFault, SimStep, Statistics, SurveyReport, TimeProfile, Trace,
    };

    renamed! {
        Deed = UserAction, "use `sim::promotion::UserAction`";
        Entry = promotion::TimelineEntry, "use `sim::promotion::TimelineEntry`";
        Failure = Counterexample<UserAction>, "use `Counterexample`";
        Mishap = InjectedFault, "use `InjectedFault`";
        Mood = FaultProfile, "use `FaultProfile`";
        Nuisance = Disturbance, "use `Disturbance`";
        Profile = TimeProfile, "use `TimeProfile`";
        Report = SurveyReport<UserAction>, "use `SurveyReport`";
        Script = promotion::Script, "use `sim::promotion::Script`";
        ScriptError = promotion::ScriptError, "use `sim::promotion::ScriptError`";
        Step = SimStep<UserAction>, "use `SimStep`";
        Story = Trace, "use `Trace`";
        Tally = Statistics<UserAction>, "use `Statistics`";
        Timeline = promotion::Timeline, "use `sim::promotion::Timeline`";
    }
}

#[cfg(feature = "engine")]
pub(crate) mod engine {
    use crate::store::engine::{ChangeType, HistoryEntry, JournalEntry, MAX_DEPTH, WriteEffect, WriteResult};

    renamed! {
        Change = ChangeType, "use `ChangeType`";
        Event = HistoryEntry, "use `HistoryEntry`";
        Outcome = WriteEffect, "use `WriteEffect`";
        Record = JournalEntry, "use `JournalEntry`";
        Written = WriteResult, "use `WriteResult`";
    }

    /// An earlier name of [`MAX_DEPTH`].
    #[deprecated = "use `MAX_DEPTH`"]
    pub const SHALLOW: usize = MAX_DEPTH;
}

#[cfg(any(test, feature = "test-util"))]
pub(crate) mod conformance {
    use crate::store::conformance::ConformanceReport;

    renamed! {
        Report = ConformanceReport, "use `ConformanceReport`";
    }
}
