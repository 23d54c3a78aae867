//! Why a template is not ready, and when a failed request is reported and repeated (A41, A42, A45).

use std::fmt::Display;

use jiff::SignedDuration;
use konfidence_sdk_core::kernel::BackOff;
use konfidence_sdk_core::registry::{Action, Failure, RegistryError, SecretError};
use konfidence_types::VectorTemplateReason as Reason;

/// Delay after consecutive failures that are not confirmed, or that are an outage.
const BACK_OFF: BackOff = BackOff::new(SignedDuration::from_secs(1), SignedDuration::from_mins(5));
/// A 429 that asks for a longer pause is reported at once.
const LONG_PAUSE: SignedDuration = SignedDuration::from_mins(1);

/// A reason and a message of `Ready`. Reasons are ordered as in A42.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) reason: Reason,
    pub(super) message: String,
    /// The pause that the registry asked for.
    pause: SignedDuration,
}

impl Fault {
    pub(super) fn new(reason: Reason, message: impl Display) -> Self {
        Self { reason, message: message.to_string(), pause: SignedDuration::ZERO }
    }

    /// Returns the first of the faults with the first reason, and says how many others there are.
    pub(super) fn first(faults: Vec<Self>) -> Option<Self> {
        let others = faults.len().saturating_sub(1);
        let mut first = faults.into_iter().min_by_key(|fault| fault.reason)?;
        if others > 0 {
            first.message = format!("{} (and {others} more)", first.message);
        }
        Some(first)
    }

    /// Returns whether the registry answered that it holds no vector under a reference.
    pub(super) fn is_no_vector(&self) -> bool {
        matches!(self.reason, Reason::TagNotFound | Reason::InvalidArtifact | Reason::NotDigestible)
    }

    fn is_transient(&self) -> bool {
        matches!(self.reason, Reason::RateLimited | Reason::RegistryUnavailable)
    }
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Self {
        let reason = match &failure.error {
            RegistryError::RateLimited { retry_after } => {
                let pause = SignedDuration::try_from(*retry_after).unwrap_or(SignedDuration::MAX);
                return Self { pause, ..Self::new(Reason::RateLimited, &failure) };
            }
            RegistryError::Unauthorized | RegistryError::Forbidden | RegistryError::Explained { status: 401, .. } => {
                Reason::Unauthorized
            }
            RegistryError::Unavailable { .. } | RegistryError::Helper { .. } => Reason::RegistryUnavailable,
            RegistryError::Certificate { .. } => Reason::CertificateInvalid,
            _ if failure.action != Action::Pull => Reason::VectorCreationFailed,
            RegistryError::NotFound => Reason::TagNotFound,
            RegistryError::Explained { status: 403, .. } => Reason::Unauthorized,
            RegistryError::Invalid { .. } => Reason::InvalidArtifact,
            // The registry did not answer the question. That says nothing about the artifact.
            _ => Reason::RegistryUnavailable,
        };
        Self::new(reason, failure)
    }
}

impl From<SecretError> for Fault {
    fn from(error: SecretError) -> Self {
        Self::new(Reason::SecretInvalid, error)
    }
}

/// Consecutive failures of one check or push.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failing {
    last: Fault,
    attempts: u32,
    /// The fault to report: one that two attempts in a row have met.
    pub(super) confirmed: Option<Fault>,
}

impl Failing {
    pub(super) fn after(before: Option<&Self>, fault: Fault) -> Self {
        // An outage may alternate between time-outs and 503. It is reported, and its message stays.
        let is_repeated = before.is_some_and(|before| {
            let is_new_reason = before.confirmed.as_ref().is_none_or(|reported| reported.reason != fault.reason);
            before.last.reason == fault.reason && (is_new_reason || before.last.message == fault.message)
        });
        let confirmed = (is_repeated || fault.pause > LONG_PAUSE).then(|| fault.clone());
        Self {
            attempts: before.map_or(1, |before| before.attempts.saturating_add(1)),
            confirmed: confirmed.or_else(|| before?.confirmed.clone()),
            last: fault,
        }
    }

    /// Returns the time from the last attempt to the next.
    pub(super) fn delay(&self, interval: SignedDuration) -> SignedDuration {
        if self.confirmed.as_ref() == Some(&self.last) && !self.last.is_transient() {
            interval
        } else {
            BACK_OFF.delay(self.attempts).min(interval).max(self.last.pause)
        }
    }

    /// Returns the pause that the registry has asked for.
    pub(super) fn pause(&self) -> SignedDuration {
        self.last.pause
    }

    /// Returns whether a change of a Secret could end it.
    pub(super) fn may_be_a_secret(&self) -> bool {
        !self.last.is_transient() && !matches!(self.last.reason, Reason::InvalidArtifact | Reason::NotDigestible)
    }
}
