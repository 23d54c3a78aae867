//! Failures of steps, and their effect on the plan.

use std::fmt;
use std::time::Duration;

use jiff::Timestamp;

use super::domain::Domain;
use super::step::Step;
use super::write::{Target, VersionBook, Written};
use crate::store::StoreError;

/// Failure of a step. Writes and effects use the same classes.
#[derive(Debug)]
#[non_exhaustive]
pub enum Failure {
    /// The object has changed, does not exist, or already exists.
    Conflict(StoreError),
    /// A guard no longer holds.
    Overtaken {
        /// The object that the guard read.
        target: Target,
    },
    /// The deadline of the step has passed.
    Late {
        /// The deadline of the step.
        not_after: Timestamp,
    },
    /// The step is refused permanently: a retry would be refused too.
    Refused {
        /// Full message, which names the object.
        message: String,
        /// The message of the server alone.
        server_message: String,
    },
    /// The outcome is unknown: the step may or may not have taken effect.
    Uncertain {
        /// Description of the failure.
        message: String,
        /// Whether other steps would fail too: see [`StoreError::Unavailable`].
        outage: bool,
        /// The time of the retry that the server asks for.
        retry_at: Option<Timestamp>,
    },
}

impl Failure {
    /// Returns whether the step is refused permanently.
    pub fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused { .. })
    }

    /// Returns whether the decision is outdated.
    pub fn needs_new_decision(&self) -> bool {
        matches!(self, Self::Conflict(_) | Self::Overtaken { .. } | Self::Late { .. })
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        let message = error.to_string();
        match error {
            error if error.needs_new_decision() => Self::Conflict(error),
            StoreError::Invalid { message: server_message, .. }
            | StoreError::Forbidden { message: server_message, .. } => Self::Refused { message, server_message },
            StoreError::Unavailable { outage, .. } => Self::Uncertain { message, outage, retry_at: None },
            StoreError::Unreadable(_) => Self::Uncertain { message, outage: false, retry_at: None },
            _ => Self::Uncertain { message, outage: true, retry_at: None },
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Conflict(error) => fmt::Display::fmt(error, f),
            Self::Overtaken { target } => write!(f, "{target} is not as it was decided on"),
            Self::Late { not_after } => write!(f, "the decision was for {not_after} at the latest"),
            Self::Refused { message, .. } | Self::Uncertain { message, .. } => f.write_str(message),
        }
    }
}

impl std::error::Error for Failure {}

/// Consequence of a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Then {
    /// The pass ends with the failure.
    Fail,
    /// The plan ends, and the next decision knows the failure.
    DecideAgain,
    /// The plan continues, and another decision follows it.
    Skip,
    /// The plan continues as if the step had succeeded.
    Accept,
}

/// Consequences of a step's failure, by class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OnFailure {
    /// The object has changed, a guard does not hold, or the deadline has passed.
    pub conflict: Then,
    /// The object does not exist.
    pub gone: Then,
    /// The step is refused permanently.
    pub refused: Then,
    /// The outcome is unknown.
    pub uncertain: Then,
}

impl OnFailure {
    /// A conflict is decided again, everything else ends the pass.
    pub const STRICT: Self =
        Self { conflict: Then::DecideAgain, gone: Then::DecideAgain, refused: Then::Fail, uncertain: Then::Fail };
    /// Every failure is passed to the next decision.
    pub const INFORM: Self = Self::all(Then::DecideAgain);
    /// For one of many independent steps: its failure does not stop the others.
    pub const INDEPENDENT: Self = Self { uncertain: Then::Fail, ..Self::all(Then::Skip) };
    /// For a step on which nothing depends: every failure is ignored.
    pub const CONVENIENCE: Self = Self::all(Then::Accept);
    /// For a fence: if the object is gone or refuses writes, the write to prevent cannot happen either.
    pub const FENCE: Self =
        Self { conflict: Then::DecideAgain, gone: Then::Accept, refused: Then::Accept, uncertain: Then::Fail };

    const fn all(then: Then) -> Self {
        Self { conflict: then, gone: then, refused: then, uncertain: then }
    }

    /// Returns the consequence of `failure`.
    pub fn of(self, failure: &Failure) -> Then {
        match failure {
            Failure::Conflict(StoreError::NotFound { .. }) => self.gone,
            Failure::Conflict(_) | Failure::Overtaken { .. } | Failure::Late { .. } => self.conflict,
            Failure::Refused { .. } => self.refused,
            Failure::Uncertain { .. } => self.uncertain,
        }
    }
}

/// An executed step and its result.
pub struct Report<D: Domain> {
    /// The step that was executed.
    pub step: Step<D>,
    /// The result of the step.
    pub result: Result<Written, Failure>,
    /// The consequence of its failure; [`Then::Accept`] after a success.
    pub then: Then,
    /// The time of the decision.
    pub at: Timestamp,
    /// The real time that the step took.
    pub took: Duration,
    /// After a failure: the versions that the earlier steps returned.
    pub versions: VersionBook,
}

impl<D: Domain> Report<D> {
    /// Returns the failure, if it failed.
    pub fn failure(&self) -> Option<&Failure> {
        self.result.as_ref().err()
    }
}

impl<D: Domain> fmt::Debug for Report<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {:?}", self.step, self.result)
    }
}
