//! The candidate of a stage and its four gates, as pure functions.
//!
//! The Serving decides with them, and [`explain`](super::Pipelines::explain) describes them. What only the registry can
//! tell comes from a [`Witness`].

pub(super) mod approvals;
pub(super) mod candidate;
pub(super) mod checks;
pub(super) mod evidence;
pub(super) mod upstream;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::is_controlled_by;
use konfidence_sdk_core::release::calendar::Calendar;
use konfidence_types::pipeline::{Environment, EvidenceReason, HistoryEntry, Order, Preparation, Product, Serving};
use kube::core::ResourceExt;

use super::records::{Found, Request};

/// The state of a gate, or of one part of it, with the reason and the message of its condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Gate {
    pub(crate) state: State,
    pub(crate) reason: &'static str,
    pub(crate) message: String,
    pub(crate) cause: Option<Cause>,
}

/// What is known about a record beyond the reason of its gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The controller has yet to write it.
    Unwritten,
    /// It is signed by a key that is not trusted.
    UnknownKey,
}

/// Of several parts with the same reason, the first state in this order is that of their gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    Closed,
    /// The registry does not answer (K49).
    Unknown,
    /// An answer is about to arrive, so the status need not show the wait.
    Pending,
    Open,
}

impl Gate {
    pub(crate) fn new(state: State, reason: impl Into<&'static str>, message: impl Into<String>) -> Self {
        Self { state, reason: reason.into(), message: message.into(), cause: None }
    }

    pub(crate) fn unwritten(message: String) -> Self {
        Self { cause: Some(Cause::Unwritten), ..Self::closed(EvidenceReason::SignatureMissing, message) }
    }

    pub(crate) fn open(reason: impl Into<&'static str>, message: impl Into<String>) -> Self {
        Self::new(State::Open, reason, message)
    }

    pub(crate) fn closed(reason: impl Into<&'static str>, message: impl Into<String>) -> Self {
        Self::new(State::Closed, reason, message)
    }

    pub(crate) fn unknown(reason: impl Into<&'static str>, message: impl Into<String>) -> Self {
        Self::new(State::Unknown, reason, message)
    }

    pub(crate) fn is_open(&self) -> bool {
        self.state == State::Open
    }

    /// Returns the status of its condition; `None` is `Unknown`.
    pub(crate) fn status(&self) -> Option<bool> {
        matches!(self.state, State::Open | State::Closed).then(|| self.is_open())
    }

    /// Completes a message that continues a sentence, by putting its subject before it.
    pub(crate) fn about(self, subject: impl Display) -> Self {
        Self { message: format!("{subject} {}", self.message), ..self }
    }

    /// Adds what to do about a missing or invalid record. `otherwise` is the way on without it.
    pub(crate) fn remedied(self, otherwise: &str) -> Self {
        let remedy = match self.reason.parse().ok().filter(|_| self.state == State::Closed) {
            Some(EvidenceReason::SignatureMissing) => "restore it, or",
            Some(EvidenceReason::SignatureInvalid) if self.cause == Some(Cause::UnknownKey) => {
                "if an earlier key of the Kitchen signed it, add that key to trustedKeys; otherwise"
            }
            Some(EvidenceReason::SignatureInvalid) => "find out who changed the status that names it, and",
            _ => return self,
        };
        Self { message: format!("{}: {remedy} {otherwise}", self.message), ..self }
    }
}

/// The source of a registry's answers.
pub(crate) trait Witness {
    /// Returns the answer to `request`, or why there is none. That message continues a sentence about the record.
    fn ask(&self, request: &Request) -> Result<Found, Gate>;

    /// Notes that the answer holds a gate, and that the registry may have a better one later.
    fn ask_again(&self, _request: &Request) {}
}

/// An upstream stage.
#[derive(Clone, Debug)]
pub(crate) struct Stage {
    pub(crate) order: Arc<Order>,
    serving: Option<Arc<Serving>>,
}

impl Stage {
    /// Pairs an Order with its Serving. One that is left from an earlier Order of that name does not count (K82).
    pub(crate) fn new(order: Arc<Order>, serving: Option<&Arc<Serving>>) -> Self {
        let is_own = |it: &&Arc<Serving>| is_controlled_by(&***it, &*order) && it.metadata.deletion_timestamp.is_none();
        Self { serving: serving.filter(is_own).cloned(), order }
    }

    pub(crate) fn serving(&self) -> Option<&Arc<Serving>> {
        self.serving.as_ref()
    }

    pub(crate) fn history(&self) -> &[HistoryEntry] {
        self.serving.as_ref().map_or(&[], |serving| serving.history())
    }
}

/// All that the gates of one Preparation are decided on.
#[derive(Clone, Copy)]
pub(crate) struct Case<'a> {
    pub(crate) order: &'a Order,
    /// The stage's own history.
    pub(crate) history: &'a [HistoryEntry],
    pub(crate) preparation: &'a Preparation,
    pub(crate) product: Option<&'a Product>,
    pub(crate) environment: Option<&'a Environment>,
    /// The upstream stages that exist, by name.
    pub(crate) stages: &'a BTreeMap<String, Stage>,
    /// The statement of a pending promotion. The evidence that it names is tried first, so that it stays valid.
    pub(crate) pending: &'a str,
    pub(crate) now: Timestamp,
}

impl Case<'_> {
    /// Returns an Order of the stage's namespace as records name it.
    pub(crate) fn full_name(&self, order: &str) -> String {
        format!("{}/{order}", self.order.namespace().unwrap_or_default())
    }

    /// Returns the record of an earlier promotion of the Preparation by this stage (K40).
    pub(crate) fn promoted_before(&self) -> Option<&str> {
        let (name, digest) = (self.preparation.name_any(), &self.preparation.spec.artifact.digest);
        let mut entries = self.history.iter().filter(|entry| entry.preparation_name == name && entry.digest == *digest);
        let recent = entries.find_map(|entry| entry.promotion_record.as_deref());
        recent.or_else(|| self.preparation.status.as_ref()?.promotion_record.as_deref())
    }
}

/// Returns the windows and freezes of an Environment (G22).
pub(crate) fn calendar(environment: Option<&Environment>) -> Calendar {
    Calendar::new(
        environment.into_iter().flat_map(|it| &it.spec.gates).map(|gate| (&gate.name, &gate.window, &gate.freeze)),
    )
}

/// Returns the beginning of a revision or digest, for messages.
pub(crate) fn short(digest: &str) -> &str {
    konfidence_sdk_core::condition::cut(digest, "sha256:".len() + 12)
}
