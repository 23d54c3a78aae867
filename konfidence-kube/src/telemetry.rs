//! The port for metrics that all domains share. A domain's own metrics use an
//! [`Observer`](konfidence_sdk::kernel::Observer).

use std::time::Duration;

use konfidence_sdk::kernel::Failure;

/// How a reconcile ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum PassResult {
    /// Nothing is left to do.
    Rest,
    /// Work is left that is retried after a back-off.
    Retry,
    /// A request had no definite result.
    Unavailable,
    /// The API server refuses a write or a read.
    Refused,
    /// Repeated conflicts with another writer, or any other error.
    Contended,
    /// The domain panicked.
    Panic,
}

impl PassResult {
    /// Classifies a failure.
    pub(crate) fn by(failure: &Failure) -> Self {
        match failure {
            Failure::Uncertain { .. } => Self::Unavailable,
            Failure::Refused { .. } => Self::Refused,
            _ => Self::Contended,
        }
    }

    /// Returns the value of the metrics label, such as `rest`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Rest => "rest",
            Self::Retry => "retry",
            Self::Unavailable => "unavailable",
            Self::Refused => "refused",
            Self::Contended => "restless",
            Self::Panic => "panic",
        }
    }
}

/// A recorder of metrics. Every method does nothing by default.
pub trait Telemetry: Send + Sync {
    /// Records a finished reconcile of `domain`.
    fn reconciled(&self, domain: &'static str, ended: PassResult, took: Duration) {
        let _ = (domain, ended, took);
    }

    /// Records whether this process leads `domain`: at its start, and at every change.
    fn leads(&self, domain: &'static str, leads: bool) {
        let _ = (domain, leads);
    }

    /// Records a write request, before it is sent.
    fn wrote(&self, kind: &str, verb: &'static str) {
        let _ = (kind, verb);
    }
}

/// Telemetry that records nothing.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NoTelemetry;

impl Telemetry for NoTelemetry {}
