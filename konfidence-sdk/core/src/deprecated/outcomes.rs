//! The results of a pass, as the deprecated functions return them.

use jiff::Timestamp;

use crate::clock::Clock;
use crate::kernel::{Budget, Failure, Outcome};
use crate::store::{ObjectRef, StoreError};

/// Returns the wake-up for a caller that knows nothing of [`Outcome::retry`].
pub fn wake_up(outcome: &Outcome, clock: &dyn Clock) -> Option<Timestamp> {
    let retry = outcome.retry.then(|| clock.now().saturating_add(Budget::DEFAULT.lagging).ok());
    outcome.wake_up.into_iter().chain(retry.flatten()).min()
}

/// Returns the failure of a pass for `object` as the error of a store.
pub fn store_error(failure: Failure, object: ObjectRef) -> StoreError {
    match failure {
        Failure::Conflict(error) => error,
        Failure::Overtaken { .. } | Failure::Late { .. } => StoreError::Conflict { object },
        Failure::Refused { message, .. } => StoreError::Forbidden { object, message },
        Failure::Uncertain { message, outage, .. } => StoreError::Unavailable { object, message, outage, source: None },
    }
}
