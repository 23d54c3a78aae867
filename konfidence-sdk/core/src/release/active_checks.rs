//! The `http` checks of an application's active vector: after a return (D95), and while a candidate runs beside it (D98).
//!
//! ```text
//!   delivery ── condition Checking ──► policy ── annotation active-checks ──► delivery: Returned, ActiveVectorDown
//!                                        ▲ └────────── its checks ──────────► agent: readings in the activation
//! ```
//!
//! Delivery knows when the vector has to be checked, and may write only the status, also in an agent. The policy domain knows
//! the checks. Without the condition no request is sent.

use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_types::delivery::CheckingReason;
use konfidence_types::delivery::condition_type::CHECKING;
use konfidence_types::extension::Extension;
use konfidence_types::policy::Check;
use konfidence_types::{Condition, condition};
use serde::{Deserialize, Serialize};

/// Stage: the results for delivery's latest request.
pub const ACTIVE_CHECKS: Extension<ActiveChecks> = Extension::new("konfidence.cloud/active-checks");

/// Delivery's request to check the active vector.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CheckRequest {
    /// The vector id.
    pub id: String,
    pub since: Timestamp,
    /// Whether the application has returned to the vector. Otherwise a candidate runs beside it.
    pub is_return: bool,
}

impl CheckRequest {
    /// Returns the request in the conditions of a Stage whose active vector has this id.
    pub fn of(conditions: &[Condition], id: &str) -> Option<Self> {
        let checking = condition(conditions, CHECKING)?;
        let is_return = checking.reason == CheckingReason::Return.as_str();
        Some(Self { id: id.into(), since: checking.last_transition_time.0, is_return })
    }
}

/// The answer to a [`CheckRequest`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ActiveChecks {
    pub request: CheckRequest,
    /// The checks that run now. An agent has no other copy of them.
    pub checks: Vec<Check>,
    /// By the name of a check. One without an entry has no result yet.
    pub results: BTreeMap<String, CheckState>,
}

/// How the active vector does in one check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum CheckState {
    Passes,
    /// With the cause.
    Fails(String),
    /// It failed before the candidate had started, and has not passed since. It may ask for what only the candidate has.
    FailedBefore,
}

impl ActiveChecks {
    /// Returns the name of the first check that fails, and the cause.
    pub fn failure(&self) -> Option<(&str, &str)> {
        self.results.iter().find_map(|(name, state)| match state {
            CheckState::Fails(cause) => Some((name.as_str(), cause.as_str())),
            _ => None,
        })
    }

    /// Returns whether every check that runs has a result.
    pub fn is_complete(&self) -> bool {
        self.checks.iter().all(|check| self.results.contains_key(&check.name))
    }

    /// Returns the names of the checks that pass.
    pub fn passed(&self) -> Vec<&str> {
        self.results.iter().filter(|(_, state)| **state == CheckState::Passes).map(|(name, _)| name.as_str()).collect()
    }
}
