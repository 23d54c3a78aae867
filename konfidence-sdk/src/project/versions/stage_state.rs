//! How one Stage is doing. The status, the command and the console all take it from here (V136).

use konfidence_sdk_core::marks::Abort;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::policy::{failed_watch, is_marked};
use konfidence_types::cluster::{CONNECTED, HELD};
use konfidence_types::condition_type::{READY, SERVING, STALLED};
use konfidence_types::delivery::ReturnReason;
use konfidence_types::delivery::condition_type::{ACTIVE_VECTOR_DOWN, DEPLOYMENT_FAILING, RETURNED};
use konfidence_types::{ServingReason, Stage, StageReason};
use serde::Serialize;

use super::cells::{self, State, reported};
use super::internal::is_through_git;

/// How a Stage is doing, whichever way it is deployed.
///
/// It depends on the Stage alone, so it does not include the promotions that wait to start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct StageState {
    /// The state of the Stage's vector. For a Stage that is released through git, it is the most urgent state among
    /// the Stage's cells in the [`VersionTable`](super::VersionTable).
    pub state: State,
    /// The state in a few words for people, such as "Rolling out" or "No contact". The wording may change.
    pub summary: &'static str,
    /// Whether a person has to act, because something has failed or a hotfix in git waits to be adopted.
    pub needs_attention: bool,
    /// Whether a deployer reports on the Stage. If none does, `Running` only means that the Stage has been given its
    /// vector.
    pub is_deployed: bool,
    /// Why the Stage does not serve its users as it should, such as `BackendNotReady` or `ReturnFailed`. It is
    /// `Unknown` if the workloads cannot be observed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<&'static str>,
}

impl StageState {
    /// Returns the state of `stage`.
    pub fn of(stage: &Stage) -> Self {
        let is_in_git = is_through_git(stage);
        let (overall, summary) = if is_in_git { of_cells(stage) } else { of_conditions(stage) };
        let needs_attention = match overall {
            State::Running | State::Empty => false,
            State::Hotfix => cells::edit(stage).is_some(),
            State::Held if !is_in_git => true,
            _ => overall >= State::Aborted || is_stalled(stage) || has_failed_to_return(stage),
        };
        let is_deployed = is_in_git || has_deployer(stage);
        Self {
            state: overall,
            summary,
            needs_attention,
            is_deployed,
            fault: if is_deployed { fault(stage) } else { None },
        }
    }

    /// Returns whether the Stage needs attention for another reason than a hotfix.
    pub fn has_failed(self) -> bool {
        self.needs_attention && self.state != State::Hotfix
    }

    /// Returns whether a person has changed the Stage's versions in git, and nobody has adopted that change yet.
    pub fn awaits_adoption(self) -> bool {
        self.needs_attention && self.state == State::Hotfix
    }

    /// Returns whether the Stage asks for a vector that it does not run yet, or has failed.
    pub fn is_unsettled(self) -> bool {
        self.state > State::Hotfix
    }

    /// Returns the vector that `stage` serves, or the one that it asks for if nothing reports that.
    ///
    /// Of several vectors that may answer, this is the active one, unless the rollback to that has failed.
    pub fn leading_vector(stage: &Stage) -> &str {
        let active = stage.active().map(|active| active.vector.as_str());
        let answering = stage.answering();
        let leading = active.filter(|active| answering.contains(active) && !has_failed_to_return(stage));
        leading.or(answering.first().copied()).or(active).unwrap_or(&stage.spec.vector)
    }

    /// Returns whether the vector that `stage` asks for will not become active, and the active one has all users.
    pub fn is_served_after_failure(stage: &Stage) -> bool {
        reason(stage, READY) == Some("ActivationFailed")
            && matches!(reason(stage, SERVING), Some("RouteProgrammed" | "InPlace" | "SideBySide"))
            && state_of_return(stage).is_none_or(|state| state == ReturnReason::Verified)
    }
}

fn of_cells(stage: &Stage) -> (State, &'static str) {
    let worst =
        if cells::edit(stage).is_some() { State::Hotfix } else { cells::worst(&cells::of(stage, &Ledger::of(stage))) };
    let summary = match worst {
        State::Running => "Serving",
        State::Empty => "Empty",
        State::Hotfix => "Hotfix in git",
        State::WaitsForSource => "Waits for the stage before",
        State::Deploying => "Deploying",
        State::WaitsForGates => "Waits for gates",
        State::Held => "Held",
        State::WaitsForMerge => "Waits for merge",
        State::WaitsForApproval => "Waits for approval",
        State::Aborted => "Aborted",
        State::Unknown => "Unknown",
        State::NotReady => "Not ready",
        State::Failed => "Release failed",
    };
    (worst, summary)
}

/// Returns the state of a Stage that is not released through git. The first rule that fits decides.
fn of_conditions(stage: &Stage) -> (State, &'static str) {
    let wanted = &stage.spec.vector;
    let active = stage.active();
    let is_returning = state_of_return(stage) == Some(ReturnReason::Returning);
    let failed = match reason(stage, READY) {
        Some("ActiveVectorNotReady" | "RecordUnreadable") => State::NotReady,
        _ if Abort::of(stage, wanted).is_some_and(|abort| !abort.by.is_empty()) => State::Aborted,
        _ => State::Failed,
    };
    match (reason(stage, READY), reason(stage, SERVING)) {
        _ if wanted.is_empty() && active.is_none() => (State::Empty, "Empty"),
        _ if is_unmet(stage, CONNECTED) => (State::Unknown, "No contact"),
        _ if reported(stage, HELD).is_some() => (State::Held, "Held"),
        _ if has_failed_to_return(stage) => (State::Failed, "Rollback failed"),
        _ if !has_deployer(stage) => (State::Running, "Has its vector"),
        (Some("Active"), _) if failed_watch(stage, wanted).is_some() => (State::Failed, "Failed its checks"),
        _ if reported(stage, ACTIVE_VECTOR_DOWN).is_some() => (State::NotReady, "Not serving"),
        (Some("ActivationFailed"), _) if is_returning => (failed, "Returning"),
        (Some("Active"), _) if is_returning => (State::Deploying, "Verifying"),
        _ if StageState::is_served_after_failure(stage) => (failed, "Release failed"),
        (Some(ready), _) if ready != "Active" && is_stalled(stage) => (failed, "Not ready"),
        _ if reported(stage, DEPLOYMENT_FAILING).is_some() => (failed, "Deployment fails"),
        (Some("Active"), _) if active.is_none_or(|active| active.vector != *wanted) => (State::Deploying, "Deploying"),
        (Some("Active"), Some("RouteProgrammed" | "InPlace" | "SideBySide") | None) => (State::Running, "Serving"),
        (Some("Active"), Some("NoExposedResults")) => (State::Running, "Active"),
        (Some("Activating"), _) if is_marked(stage) => (State::Deploying, "Rolling out"),
        (Some("Active"), Some("RouteUpdating" | "Updating")) | (Some("Activating"), _) => {
            (State::Deploying, "Switching")
        }
        (Some("Deploying" | "MigrationRequired" | "VectorEmpty"), _) => (State::Deploying, "Deploying"),
        (Some("Active") | None, _) => (State::NotReady, "Not serving"),
        (Some("ActivationFailed"), _) => (failed, "Not ready"),
        _ => (State::NotReady, "Not ready"),
    }
}

/// Returns whether anything reports what `stage` serves. Delivery without the Gateway API and without a deployed vector does
/// not count: that is every Stage of a `konfidence dev` which is used for promotions alone.
fn has_deployer(stage: &Stage) -> bool {
    match (reason(stage, READY), reason(stage, SERVING)) {
        (None, _) => is_unmet(stage, SERVING),
        (Some("Deploying" | "VectorEmpty"), Some("GatewayAPIMissing")) => stage.active().is_some() || is_stalled(stage),
        _ => true,
    }
}

fn fault(stage: &Stage) -> Option<&'static str> {
    if reason(stage, READY) == Some(StageReason::RecordUnreadable.as_str()) {
        return Some(StageReason::RecordUnreadable.as_str());
    }
    if let Some(serving) = reported(stage, SERVING).filter(|serving| serving.status != "True") {
        return Some(match serving.reason.parse::<ServingReason>() {
            Ok(ServingReason::BackendNotReady) if serving.status == "Unknown" => "Unknown",
            Ok(known) => known.as_str(),
            Err(_) => "NotServing",
        });
    }
    if has_failed_to_return(stage) {
        return Some(ReturnReason::ReturnFailed.as_str());
    }
    reported(stage, ACTIVE_VECTOR_DOWN).map(|_| ACTIVE_VECTOR_DOWN)
}

fn reason<'a>(stage: &'a Stage, type_: &str) -> Option<&'a str> {
    reported(stage, type_).map(|condition| &*condition.reason)
}

fn is_unmet(stage: &Stage, type_: &str) -> bool {
    reported(stage, type_).is_some_and(|condition| condition.status != "True")
}

fn is_stalled(stage: &Stage) -> bool {
    reported(stage, STALLED).is_some_and(|stalled| stalled.status == "True")
}

pub(super) fn state_of_return(stage: &Stage) -> Option<ReturnReason> {
    reason(stage, RETURNED)?.parse().ok()
}

fn has_failed_to_return(stage: &Stage) -> bool {
    state_of_return(stage) == Some(ReturnReason::ReturnFailed)
}
