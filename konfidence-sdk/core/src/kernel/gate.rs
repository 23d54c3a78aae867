//! Gates: conditions that a change has to pass. A gate holds back what is new and never touches what is deployed.

use jiff::Timestamp;

/// Result of evaluating a gate. Only [`Verdict::Open`] lets a change pass.
///
/// ```
/// use konfidence_sdk_core::kernel::gate::Verdict;
///
/// let noon = "2026-09-01T12:00:00Z".parse().unwrap();
/// let soak = || Verdict::Wait { reason: "Soaking", message: "soaks until noon".into(), until: Some(noon) };
/// let verdict = Verdict::Open.and_then(soak).and_then(|| unreachable!("an earlier gate is not open"));
/// assert!(!verdict.is_open());
/// assert_eq!(verdict.until(), Some(noon));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Verdict {
    /// The change may pass.
    Open,
    /// The gate is expected to open, by time or by an action such as an approval.
    Wait {
        /// Reason for a condition, in `CamelCase`.
        reason: &'static str,
        /// Description of what is awaited.
        message: String,
        /// When the verdict changes by time alone, if it does.
        until: Option<Timestamp>,
    },
    /// The gate refuses this change.
    Closed {
        /// Reason for a condition, in `CamelCase`.
        reason: &'static str,
        /// Description of the refusal.
        message: String,
    },
    /// The gate could not be evaluated, for instance because a service did not respond.
    Unknown {
        /// Reason for a condition, in `CamelCase`.
        reason: &'static str,
        /// Description of the failure.
        message: String,
        /// When to evaluate the gate again.
        until: Option<Timestamp>,
    },
}

impl Verdict {
    /// Returns whether the change may pass.
    pub fn is_open(&self) -> bool {
        *self == Self::Open
    }

    /// Returns why it is not open.
    pub(crate) fn message(&self) -> Option<&str> {
        match self {
            Self::Open => None,
            Self::Wait { message, .. } | Self::Closed { message, .. } | Self::Unknown { message, .. } => Some(message),
        }
    }

    /// Chains gates: the first one that is not open decides, and later ones are not evaluated.
    pub fn and_then(self, next: impl FnOnce() -> Self) -> Self {
        if self.is_open() { next() } else { self }
    }

    /// Returns when to evaluate the gate again although no object changed, for [`Plan::wake_at`](super::Plan::wake_at).
    pub fn until(&self) -> Option<Timestamp> {
        match self {
            Self::Wait { until, .. } | Self::Unknown { until, .. } => *until,
            Self::Open | Self::Closed { .. } => None,
        }
    }
}
