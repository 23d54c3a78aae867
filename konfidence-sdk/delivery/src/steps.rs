//! What the steps of delivery mean, and the guards that stand before its writes.

use std::fmt;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::condition::Moves;
use konfidence_sdk_core::kernel::{self, Guard, NoteStyle, OnFailure, WriteId};
use konfidence_sdk_core::marks::{ABORTED, ALLOWANCE, MARK};
use konfidence_sdk_core::store::{Key, Object, Version};
use konfidence_types::Stage;
use konfidence_types::delivery::{ActivationPhase, VectorDeployment, annotation};
use konfidence_types::gateway::HttpRoute;
use serde_json::{Value, json};

use super::snapshot::StageView;
use super::{Delivery, DeliveryStore, route_name};

pub(super) type Step = kernel::Step<Delivery>;
pub(super) type Write = kernel::Write<dyn DeliveryStore>;

/// R65. Messages quote deployers and Gateways, so they are escaped and bounded.
pub(super) const STYLE: NoteStyle = NoteStyle::new("Deliver", Moves::OnReason).one_line(8 * 1024);

/// Meaning of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Reads the Stage live, to confirm what the next write rests on (R17).
    ConfirmStage,
    /// Reads the route live, before a retirement (R57).
    ConfirmRoute,
    /// Reads the VectorDeployment live, before an activation is deleted because of it (R15).
    ConfirmDeployment,
    /// Creates a StageVersion (R1, R5).
    CreateVersion,
    /// Creates a VectorDeployment (R1, R5).
    CreateDeployment,
    /// Creates the VectorActivation (R15).
    CreateActivation,
    /// Deletes an activation that was planned for an earlier VectorDeployment of the same name (R15).
    DiscardActivation,
    /// Writes the plan of an activation, or what it waits for.
    ReportActivation,
    /// Ends an activation in this phase.
    Finish(ActivationPhase),
    /// Creates or changes the route.
    Route(RouteWrite),
    /// Deletes the route, because the vector exposes nothing (R38).
    DeleteRoute,
    /// Deletes the route of an earlier Stage of this name (R43).
    DeletePredecessor,
    /// Makes the activation's vector the active one (R49).
    Commit {
        /// The time since the activation was created.
        took: SignedDuration,
    },
    /// Records on the Stage that the activation must not be committed (R47).
    Refuse,
    /// Writes another Gateway or other host names into the active record (R21, R104).
    MoveRecord,
    /// Restores a lost active record (R69).
    RestoreRecord,
    /// Changes the route's version, so that no earlier decision can write it (R58).
    Fence,
    /// Deletes a StageVersion (R56, R58).
    Retire,
    /// Writes the conditions of a StageVersion.
    ReportVersion,
    /// Writes the conditions of the Stage.
    ReportStage,
    /// Writes the results or `Ready` of a VectorDeployment in assisted mode (R7).
    ReportResults,
    /// Writes `Ready` of a DeploymentTarget (R23).
    ReportTarget,
    /// Tells the deployer of a VectorDeployment that nothing waits for it any more (R94).
    ReportSuperseded,
    /// Writes into the active record whether the Stage is marked, or drops its kept vector (G9, G48).
    UpdateRecord,
}

/// Purpose of a write of the route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RouteWrite {
    /// Adds the new backends with weight 0 (R68).
    Warm,
    /// Switches to the new vector.
    Flip,
    /// Removes backends of weight 0 (R68).
    Clean,
    /// Goes back to the active vector (R47, R50).
    Return,
    /// Gives a new route its parent (R17).
    Attach,
    /// Removes the parent (R44, R75).
    Detach,
    /// Changes the parent or the host names (R21, R104).
    Move,
    /// Undoes what another writer did (R52).
    Repair,
    /// Gives the candidate the share of a step (G40).
    Split,
}

/// Formats as what the controller does next, such as `switch the route to the new vector`.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ConfirmStage => "read the Stage again",
            Self::ConfirmRoute => "read the route again",
            Self::ConfirmDeployment => "read the VectorDeployment again",
            Self::CreateVersion => "create the StageVersion",
            Self::CreateDeployment => "create the VectorDeployment",
            Self::CreateActivation => "create the VectorActivation",
            Self::DiscardActivation => "delete the outdated VectorActivation",
            Self::ReportActivation => "update the status of the VectorActivation",
            Self::Finish(phase) => return write!(f, "mark a VectorActivation as {phase}"),
            Self::Route(RouteWrite::Warm) => "add the new backends to the route with weight 0",
            Self::Route(RouteWrite::Flip) => "switch the route to the new vector",
            Self::Route(RouteWrite::Clean) => "remove the backends of weight 0 from the route",
            Self::Route(RouteWrite::Return) => "switch the route back to the active vector",
            Self::Route(RouteWrite::Attach) => "attach the route to its Gateway",
            Self::Route(RouteWrite::Detach) => "detach the route from its Gateway",
            Self::Route(RouteWrite::Move) => "move the route to its new Gateway or host names",
            Self::Route(RouteWrite::Repair) => "repair the route",
            Self::Route(RouteWrite::Split) => "give the new vector the share of its step",
            Self::UpdateRecord => "update the active record",
            Self::DeleteRoute => "delete the route",
            Self::DeletePredecessor => "delete the route of an earlier Stage",
            Self::Commit { .. } => "record the new vector as active",
            Self::Refuse => "record that the new vector is refused",
            Self::MoveRecord => "record the new Gateway",
            Self::RestoreRecord => "restore the active record",
            Self::Fence => "annotate the route before a retirement",
            Self::Retire => "retire a StageVersion",
            Self::ReportVersion => "update the status of the StageVersion",
            Self::ReportStage => "update the status of the Stage",
            Self::ReportResults | Self::ReportSuperseded => "update the status of the VectorDeployment",
            Self::ReportTarget => "update the status of a DeploymentTarget",
        })
    }
}

/// Returns the step of a write. After any failure the decision is made again without it, so that one write that keeps
/// failing holds up no other (R76).
pub(super) fn write(action: Action, write: Write) -> Step {
    Step::write(action, write).on_failure(OnFailure::INFORM)
}

/// Identifies a write, apart from the times in which its attempts differ.
pub(super) fn write_id<S: ?Sized>(write: &kernel::Write<S>) -> WriteId {
    WriteId::of(write, &["lastTransitionTime", "activatedAt", "at", "until", annotation::ROUTE_WRITTEN_AT])
}

/// Formats a time with milliseconds, because waits of one second count from it.
pub(super) fn stamp(time: Timestamp) -> String {
    format!("{time:.3}")
}

/// Returns the guard of R17: the Stage still has all that decides which route and children it wants.
pub(super) fn confirm_stage(stage: &Stage) -> Step {
    fn decisive(stage: Option<&Stage>) -> Value {
        ablate!(TrustsCachedStage => return Value::Null);
        let Some(Stage { metadata, status, .. }) = stage else { return Value::Null };
        let (active, refused) = status.as_ref().map_or((&None, &None), |status| (&status.active, &status.refused));
        let marks =
            [MARK.name(), ALLOWANCE.name(), ABORTED.name()].map(|name| metadata.annotations.as_ref()?.get(name));
        json!([metadata.uid, metadata.generation, active, refused, metadata.deletion_timestamp, marks])
    }
    Step::guard(Action::ConfirmStage, Guard::holds(&Key::of(stage), decisive, decisive(Some(stage))))
}

/// Returns the guard of R57: the route is exactly as it was read.
pub(super) fn confirm_route(view: &StageView) -> Step {
    let key = Key::<HttpRoute>::new(view.namespace_name(), route_name(view.name()));
    Step::guard(Action::ConfirmRoute, Guard::holds(&key, version, version(view.route.found().map(|it| &**it))))
}

/// Returns a guard that `deployment` is exactly as it was read.
pub(super) fn confirm_deployment(deployment: &VectorDeployment) -> Step {
    Step::guard(Action::ConfirmDeployment, Guard::holds(&Key::of(deployment), version, version(Some(deployment))))
}

fn version<K: Object>(object: Option<&K>) -> Value {
    object.map(Version::of).map(|it| json!([it.uid, it.resource_version])).unwrap_or_default()
}
