//! The version of each component in one Stage, with its state and what is on its way (V40).

use std::collections::BTreeMap;
use std::fmt;

use konfidence_sdk_core::marks::holds::Hold;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::rollbacks::ROLLBACK_STARTED;
use konfidence_sdk_core::marks::{Abort, Marked, Recall, is_active};
use konfidence_sdk_core::release::versions::{Versions, abbreviated, committed_changes, tag};
use konfidence_types::condition_type::{READY, STALLED};
use konfidence_types::delivery::condition_type::{CHANGED_BY_HAND, RETURNED};
use konfidence_types::deployer::DeployerReason::{ChangedInGit, WaitingForMerge};
use konfidence_types::git::COMMIT;
use konfidence_types::{Condition, Stage, StageReason, condition};
use kube::ResourceExt;
use schemars::JsonSchema;
use serde::Serialize;

use super::phases::{self, ReleasePhase};

/// The version of a Stage that has not read git.
pub(super) const UNREAD: &str = "?";

/// The state of a version in a stage. The variants are ordered by how urgently they need attention, least urgent first.
/// Later releases may add states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "VersionState")]
pub enum State {
    /// Konfidence has seen the version running in this stage, and has seen no failure since.
    Running,
    /// The Stage has not been given a version yet.
    Empty,
    /// The version is running, but someone committed it directly to this stage instead of promoting it.
    Hotfix,
    /// The version cannot be promoted to this stage until it has run in the source stage.
    WaitsForSource,
    /// The version is being released: committed to git, applied by Argo CD or Flux, or verified by the stage's checks.
    Deploying,
    /// The version is waiting because one of the stage's gates, such as a soak or a freeze, is closed.
    WaitsForGates,
    /// The version is blocked for a reason that none of the other variants of this enum covers. A [`Note`](super::Note)
    /// in the table gives the reason.
    Held,
    /// The pull request that releases the version is open and waiting to be merged.
    WaitsForMerge,
    /// The version is waiting for a user's approval, or for more votes at an approval gate.
    WaitsForApproval,
    /// The version's release was aborted, either by a user, or automatically before the version was committed to git.
    Aborted,
    /// Konfidence cannot determine which version is running, for example because the stage's cluster is unreachable.
    Unknown,
    /// The version was released successfully, but its workloads are currently not ready.
    NotReady,
    /// The version's release has failed, because of failing pods, a failed Argo CD or Flux sync, or a failed check.
    Failed,
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Running => "running",
            Self::Empty => "empty",
            Self::Hotfix => "hotfix",
            Self::WaitsForSource => "waits for the stage before",
            Self::Deploying => "deploying",
            Self::WaitsForGates => "waits for gates",
            Self::Held => "held",
            Self::WaitsForMerge => "waits for merge",
            Self::WaitsForApproval => "waits for approval",
            Self::Aborted => "aborted",
            Self::Unknown => "unknown",
            Self::NotReady => "not ready",
            Self::Failed => "failed",
        })
    }
}

/// A cell of the version table: one component's current and upcoming versions in one stage.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
#[schemars(rename = "VersionCell")]
pub struct Cell {
    /// The name of the Stage object that this cell describes.
    pub stage_name: String,
    /// The component's current version in this stage. As in [`Versions`], it is a tag, followed by `@` and twelve
    /// digits of the digest if the digest is known.
    ///
    /// This is normally the version in git. While a newly committed version is still deploying, this field keeps the
    /// previous version until the new one runs or fails.
    pub version: String,
    /// The state of the current version, such as running or failed.
    pub state: State,
    /// How far the current version has come, as `konfidence wait` sees it.
    pub phase: ReleasePhase,
    /// The component's other versions for this stage: first any version that is being released or whose release was
    /// aborted or reverted, then the candidate that is waiting for promotion.
    pub next: Vec<Next>,
    /// Whether a freeze holds the releases of this component to this stage.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_frozen: bool,
}

/// A version that a [`Cell`] shows next to the current version, because it is waiting, is being released, or was
/// aborted or reverted.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "NextVersion")]
pub struct Next {
    /// The component's version, such as an image tag.
    pub version: String,
    /// What this version is waiting for, or whether its release failed or was aborted.
    pub state: State,
    /// How far this version has come, as `konfidence wait` sees it.
    pub phase: ReleasePhase,
    /// The name of this version's promotion while that promotion is waiting to start, and `None` otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub promotion: Option<String>,
    /// The URL of the open pull request that releases this version, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// Whether this version is the target of a rollback that git has yet to get.
    #[serde(rename = "isRollback", skip_serializing_if = "std::ops::Not::not")]
    pub is_rollback: bool,
}

impl Cell {
    pub(super) fn urgency(&self) -> State {
        self.next.iter().map(|next| next.state).fold(self.state, State::max)
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&abbreviated(tag(&self.version)))?;
        if self.state != State::Running {
            write!(f, " {}", self.state)?;
        }
        self.next.iter().try_for_each(|Next { version, state, is_rollback, .. }| match state {
            State::Aborted if *is_rollback => write!(f, " (rollback to {} {state})", abbreviated(version)),
            State::Failed | State::Aborted => write!(f, " ({} {state})", abbreviated(version)),
            _ if *is_rollback => write!(f, " → {} {state} (rollback)", abbreviated(version)),
            _ => write!(f, " → {} {state}", abbreviated(version)),
        })
    }
}

pub(super) fn reported<'a>(stage: &'a Stage, type_: &str) -> Option<&'a Condition> {
    condition(&stage.status.as_ref()?.conditions, type_)
}

/// Returns the report of a hotfix that a Stage with `components` has not been told to keep.
pub(super) fn edit(stage: &Stage) -> Option<&Condition> {
    reported(stage, CHANGED_BY_HAND).filter(|edit| edit.reason == ChangedInGit.as_str())
}

/// Returns the most urgent state among the cells of a Stage.
pub(super) fn worst(cells: &BTreeMap<String, Cell>) -> State {
    cells.values().map(Cell::urgency).max().unwrap_or(State::Running)
}

/// Returns the cells of a Stage by component, without the candidates that wait.
pub(super) fn of(stage: &Stage, ledger: &Ledger) -> BTreeMap<String, Cell> {
    let cell = |version: &str, state| Cell {
        stage_name: stage.name_any(),
        version: version.into(),
        state,
        phase: ReleasePhase::Unknown,
        next: Vec::new(),
        is_frozen: false,
    };
    let Some((present, entry)) = ledger.present().zip(ledger.entries.first()) else {
        let asked =
            Versions::in_name(&stage.spec.vector).unwrap_or_else(|| Versions::from_iter([(stage.name_any(), UNREAD)]));
        return asked.iter().map(|(name, version)| (name.into(), cell(version, State::Unknown))).collect();
    };
    let active = stage.active().map(|active| &active.vector);
    let failing_before = active.and_then(|active| ledger.entry(active)?.failing.as_ref());
    let active = active.and_then(|active| ledger.versions(active));
    let in_git = state_in_git(stage, &entry.vector, entry.failing.is_some());
    let arriving = active.map(|active| committed_changes(&active, &present)).unwrap_or_default();
    let wanted = ledger.versions(&stage.spec.vector).filter(|_| !is_active(stage) && stage.spec.vector != entry.vector);
    let wanted = wanted.map(|wanted| committed_changes(&present, &wanted)).unwrap_or_default();
    // A state is about the components that fail, or else about those that move, or else about all.
    let mut subjects: Vec<_> = entry.failing.iter().flatten().collect();
    if subjects.is_empty() && in_git != State::Unknown {
        subjects.extend(arriving.iter().chain(&wanted).map(|change| &change.component));
    }
    let cells = present.iter().map(|(name, version)| {
        let is_subject = subjects.is_empty() || subjects.iter().any(|subject| *subject == name);
        let mut cell = cell(version, if is_subject { in_git } else { State::Running });
        let arrival = arriving.iter().find(|change| change.component == name).filter(|_| edit(stage).is_none());
        if let Some(change) = arrival.filter(|_| cell.state <= State::Deploying) {
            cell.version = change.from.clone().unwrap_or_default();
            let was_failing = failing_before.is_some_and(|failing| failing.is_empty() || failing.contains(name));
            cell.state = if was_failing { State::NotReady } else { State::Running };
            cell.next.extend(change.to.clone().map(|version| Next {
                version,
                state: State::Deploying,
                phase: ReleasePhase::Deploying,
                promotion: None,
                link: None,
                is_rollback: false,
            }));
        } else if cell.state == State::Running && ledger.hotfixes.contains(name) {
            cell.state = State::Hotfix;
        }
        let next = wanted.iter().find(|change| change.component == name).and_then(|change| change.to.clone());
        cell.next.extend(next.map(|version| uncommitted(stage, ledger, version)));
        phases::set(&mut cell, name, stage, ledger);
        (name.to_owned(), cell)
    });
    cells.collect()
}

/// Returns the state of the `vector` that git has.
fn state_in_git(stage: &Stage, vector: &str, is_failing: bool) -> State {
    let Some(ready) = reported(stage, READY).filter(|ready| ready.status != "Unknown") else { return State::Unknown };
    let is_wanted = stage.spec.vector == vector;
    let has_run = stage.active().is_some_and(|active| active.vector == vector);
    match Abort::of(stage, vector).filter(|_| !has_run) {
        _ if edit(stage).is_some() => State::Running,
        Some(abort) if !abort.by.is_empty() => State::Aborted,
        Some(_) => State::Failed,
        None if Recall::of(stage).is_some_and(|recall| recall.vector == vector) => State::Failed,
        None if has_run && (is_failing || ready.reason == StageReason::ActiveVectorNotReady.as_str()) => {
            State::NotReady
        }
        None if is_failing || (is_wanted && reported(stage, STALLED).is_some()) => State::Failed,
        None if has_run && reported(stage, RETURNED).is_none_or(|returned| returned.status == "True") => State::Running,
        None => State::Deploying,
    }
}

/// Returns a `version` that the Stage asks for, and that git does not have.
fn uncommitted(stage: &Stage, ledger: &Ledger, version: String) -> Next {
    let request = reported(stage, COMMIT).filter(|commit| commit.reason == WaitingForMerge.as_str());
    let is_rollback = stage.has(&ROLLBACK_STARTED);
    // Git has had the target of a rollback before, which does not mean that this attempt has failed there.
    let has_failed = |vector: &str| ledger.entry(vector).is_some_and(|it| !is_rollback || it.failing.is_some());
    let progress = match Abort::of(stage, &stage.spec.vector) {
        Some(abort) if abort.by.is_empty() && has_failed(&abort.vector) => State::Failed,
        Some(_) => State::Aborted,
        None if Hold::of(stage).is_some() || ledger.awaits_rollback => State::Held,
        None if ledger.awaits_source => State::WaitsForSource,
        None if request.is_some() => State::WaitsForMerge,
        None if ledger.awaits_gates => State::WaitsForGates,
        None if reported(stage, STALLED).is_some() => State::Held,
        None => State::Deploying,
    };
    Next {
        version,
        state: progress,
        phase: ReleasePhase::Waiting,
        promotion: None,
        link: request.map(|request| request.message.clone()),
        is_rollback,
    }
}
