//! What users can do: for each operation its route, and the rights that the chart's roles and policies ask for.

use konfidence_sdk::policy::CheckReport;
use konfidence_sdk::types::pipeline::{Approval, Decision, Environment, Mode, Order, Preparation, Serving};
use konfidence_sdk::types::policy::{GateRecord, StagePolicy};
use konfidence_sdk::types::upgrade::{ResourceRef, UpgradePlan, UpgradeRun};
use konfidence_sdk::types::{VectorPromotion, VectorPromotionConfig, VectorTemplate};
use serde_json::Value;

use super::store::Expected;
use super::{Action, Stage, StageOperation};
use crate::auth::{Resource, Right};

pub(crate) enum Operation {
    /// With a comment, which may be empty.
    Approve(String),
    /// Also accepts the findings of the impact that have this hash.
    ApproveAccepting {
        comment: String,
        hash: String,
    },
    /// Approves the candidate of an app that has this version and code.
    ApproveVersion {
        landscape: String,
        version: String,
        comment: String,
    },
    /// With a reason.
    Reject(String),
    /// With a comment, which may be empty.
    Retry(String),
    /// With a vector or a version alone, and a reason, which may be empty.
    Promote(String, String),
    /// With the landscape.
    Stage(String, StageOperation),
    Lift,
    ReportOrder(CheckReport),
    /// With a reason; `None` unfreezes.
    FreezeEnvironment(Option<String>),
    Release,
    /// `false` resumes, here and below.
    SuspendFlow(bool),
    Refresh,
    SuspendTemplate(bool),
    /// With the names of the Order, its Product and its Environment.
    CreateOrder([String; 3], Stage),
    EditOrder(Stage),
    /// With a Preparation; `None`: the newest.
    PromoteOrder(Option<String>),
    Withdraw,
    /// With a comment, which may be empty.
    Vote(Decision, String),
    StartRun {
        name: String,
        suspend: bool,
    },
    SuspendPlan(bool),
    SuspendRun(bool),
    Cancel,
    Skip {
        resource: ResourceRef,
        undo: bool,
    },
    ApproveGroup {
        group: String,
        comment: Option<String>,
    },
}

impl Operation {
    /// Returns a promotion to predict with, before the user has chosen a vector.
    pub(crate) fn any_promotion() -> Self {
        Self::Promote("any//vector:0".to_owned(), String::new())
    }

    /// Returns the start of a run to predict with, before the user has chosen a name.
    pub(crate) fn any_run() -> Self {
        Self::StartRun { name: "run".to_owned(), suspend: false }
    }

    /// Returns the creation of an Order to predict with.
    pub(crate) fn any_order() -> Self {
        Self::CreateOrder(Default::default(), Stage { mode: Mode::Manual, after: Vec::new() })
    }

    /// Returns an edit that changes nothing, to predict with.
    pub(crate) fn edit_of(order: &Order) -> Self {
        Self::EditOrder(Stage { mode: order.mode(), after: order.after().to_vec() })
    }

    /// Returns a skip to predict with, before the user has chosen a resource.
    pub(crate) fn any_skip() -> Self {
        Self::Skip { resource: ResourceRef { namespace: String::new(), name: String::new() }, undo: false }
    }

    pub(crate) fn route(&self) -> &'static str {
        match self {
            Self::Approve(_) | Self::ApproveAccepting { .. } => "/projects/{project}/promotions/{name}/approve",
            Self::ApproveVersion { .. } => "/projects/{project}/apps/{name}/stages/{landscape}/approve",
            Self::Reject(_) => "/projects/{project}/promotions/{name}/reject",
            Self::Retry(_) => "/projects/{project}/promotions/{name}/retry",
            Self::Promote(..) => "/projects/{project}/flows/{name}/promote",
            Self::Stage(_, operation) => operation.route(),
            Self::Lift => "/projects/{project}/policies/{name}/lift",
            Self::ReportOrder(_) => "/projects/{project}/orders/{name}/report",
            Self::FreezeEnvironment(Some(_)) => "/projects/{project}/environments/{name}/freeze",
            Self::FreezeEnvironment(None) => "/projects/{project}/environments/{name}/unfreeze",
            Self::Release => "/projects/{project}/flows/{name}/release",
            Self::SuspendFlow(true) => "/projects/{project}/flows/{name}/suspend",
            Self::SuspendFlow(false) => "/projects/{project}/flows/{name}/resume",
            Self::Refresh => "/projects/{project}/templates/{name}/refresh",
            Self::SuspendTemplate(true) => "/projects/{project}/templates/{name}/suspend",
            Self::SuspendTemplate(false) => "/projects/{project}/templates/{name}/resume",
            Self::CreateOrder(..) => "/projects/{project}/orders",
            Self::EditOrder(_) => "/projects/{project}/orders/{name}/edit",
            Self::PromoteOrder(_) => "/projects/{project}/orders/{name}/promote",
            Self::Withdraw => "/projects/{project}/orders/{name}/withdraw",
            Self::Vote(..) => "/projects/{project}/preparations/{name}/vote",
            Self::StartRun { .. } => "/upgrade/plans/{name}/runs",
            Self::SuspendPlan(true) => "/upgrade/plans/{name}/suspend",
            Self::SuspendPlan(false) => "/upgrade/plans/{name}/resume",
            Self::SuspendRun(true) => "/upgrade/runs/{name}/suspend",
            Self::SuspendRun(false) => "/upgrade/runs/{name}/resume",
            Self::Cancel => "/upgrade/runs/{name}/cancel",
            Self::Skip { .. } => "/upgrade/runs/{name}/skip",
            Self::ApproveGroup { .. } => "/upgrade/runs/{name}/groups/{group}/approve",
        }
    }

    /// Returns the kind of the object that its route names.
    pub(super) fn resource(&self) -> Resource {
        match self {
            Self::Approve(_)
            | Self::ApproveAccepting { .. }
            | Self::ApproveVersion { .. }
            | Self::Reject(_)
            | Self::Retry(_) => Resource::of::<VectorPromotion>(),
            Self::Promote(..) | Self::Release | Self::SuspendFlow(_) => Resource::of::<VectorPromotionConfig>(),
            Self::Refresh | Self::SuspendTemplate(_) => Resource::of::<VectorTemplate>(),
            Self::Stage(..) => Resource::of::<konfidence_sdk::types::Stage>(),
            Self::Lift => Resource::of::<StagePolicy>(),
            Self::FreezeEnvironment(_) => Resource::of::<Environment>(),
            Self::ReportOrder(_)
            | Self::CreateOrder(..)
            | Self::EditOrder(_)
            | Self::PromoteOrder(_)
            | Self::Withdraw => Resource::of::<Order>(),
            Self::Vote(..) => Resource::of::<Preparation>(),
            Self::StartRun { .. } | Self::SuspendPlan(_) => Resource::of::<UpgradePlan>(),
            Self::SuspendRun(_) | Self::Cancel | Self::Skip { .. } | Self::ApproveGroup { .. } => {
                Resource::of::<UpgradeRun>()
            }
        }
    }

    /// Returns the rights that it needs in its project, the most telling first.
    pub(super) fn rights(&self) -> Vec<Right> {
        let (own, promotions) = (self.resource(), Resource::of::<VectorPromotion>());
        let (promote, approve, patch) = (promotions.right("promote"), promotions.right("approve"), own.right("patch"));
        let mut rights = match self {
            Self::Approve(_) | Self::ApproveVersion { .. } => vec![approve, patch.on("status")],
            Self::ApproveAccepting { .. } => {
                vec![approve, patch.on("status"), Resource::of::<konfidence_sdk::types::Stage>().right("patch")]
            }
            Self::Reject(_) => vec![promotions.right("reject"), patch.on("status")],
            Self::Retry(_) => vec![promotions.right("retry"), promote, promotions.right("create")],
            Self::Promote(..) => vec![promote, promotions.right("create")],
            Self::Release => vec![approve, promote, patch],
            Self::SuspendFlow(false) => vec![approve, patch],
            Self::Stage(_, operation) => operation.rights(),
            Self::ReportOrder(_) => vec![Resource::of::<GateRecord>().right("create")],
            Self::Lift
            | Self::FreezeEnvironment(_)
            | Self::SuspendFlow(true)
            | Self::Refresh
            | Self::SuspendTemplate(_)
            | Self::EditOrder(_)
            | Self::SuspendPlan(_)
            | Self::SuspendRun(_) => vec![patch],
            Self::CreateOrder(..) => return vec![own.right("create")],
            Self::PromoteOrder(_) | Self::Withdraw => vec![Resource::of::<Serving>().right("patch")],
            Self::Vote(..) => vec![own.right("approve"), Resource::of::<Approval>().right("create")],
            Self::StartRun { .. } => vec![Resource::of::<UpgradeRun>().right("create")],
            Self::Cancel => vec![own.right("delete")],
            Self::Skip { .. } | Self::ApproveGroup { .. } => vec![own.right("update").on("approve"), patch],
        };
        rights.push(own.right("get"));
        rights
    }

    /// Returns the further rights that it needs if its first write is `object`.
    pub(super) fn rights_for(&self, object: &Value) -> Vec<Right> {
        // A rollback does without the votes and overrides that its user may not make.
        let is_optional =
            matches!(self, Self::Stage(_, StageOperation::RollBack { .. })) && object["kind"] == "GateRecord";
        if is_optional { Vec::new() } else { rights_to_write(object["kind"].as_str().unwrap_or_default(), object) }
    }

    /// Returns whether it only stops something. That must not fail because its effects have changed (W140).
    pub(super) fn only_stops(&self) -> bool {
        matches!(
            self,
            Self::Reject(_)
                | Self::Stage(
                    _,
                    StageOperation::Freeze { .. } | StageOperation::Pause { .. } | StageOperation::Abort { .. }
                )
                | Self::FreezeEnvironment(Some(_))
                | Self::SuspendFlow(true)
                | Self::SuspendTemplate(true)
                | Self::SuspendPlan(true)
                | Self::SuspendRun(true)
                | Self::Withdraw
                | Self::Cancel
        )
    }

    /// Returns whether its effects are those of the dry run just before it. Once it is written, the controllers may
    /// have started what it lets go before that can be read.
    pub(super) fn is_foreseen(&self) -> bool {
        matches!(
            self,
            Self::Release
                | Self::SuspendFlow(false)
                | Self::Stage(
                    _,
                    StageOperation::Unfreeze(_) | StageOperation::Continue { .. } | StageOperation::Retry { .. }
                )
        )
    }

    /// Returns whether it asks for a release, which others may still have to allow.
    pub(super) fn is_request(&self) -> bool {
        matches!(
            self,
            Self::Promote(..)
                | Self::Retry(_)
                | Self::PromoteOrder(_)
                | Self::Stage(_, StageOperation::RollBack { .. } | StageOperation::Retry { .. })
        )
    }

    /// Returns whether its request needs `If-Match`. Stopping something must not fail because that has moved on.
    pub(crate) fn needs_tag(&self) -> bool {
        !matches!(
            self,
            Self::CreateOrder(..)
                | Self::ApproveVersion { .. }
                | Self::SuspendTemplate(true)
                | Self::Stage(..)
                | Self::ReportOrder(_)
                | Self::FreezeEnvironment(_)
                | Self::SuspendFlow(true)
                | Self::SuspendPlan(true)
                | Self::SuspendRun(true)
        )
    }

    /// Returns the objects that must have `tag` whenever the operation reads them. The tag of a flow or an Order
    /// covers several objects, and is compared by the operation.
    pub(super) fn expected(&self, action: &Action, tag: Option<&str>) -> Vec<Expected> {
        let expected = |resource, tag: &str| Expected { resource, name: action.name.clone(), tag: tag.to_owned() };
        match (self, tag) {
            (
                Self::Retry(_)
                | Self::Promote(..)
                | Self::Release
                | Self::SuspendFlow(_)
                | Self::CreateOrder(..)
                | Self::EditOrder(_)
                | Self::PromoteOrder(_)
                | Self::Stage(..)
                | Self::ApproveVersion { .. }
                | Self::Withdraw,
                _,
            )
            | (_, None) => Vec::new(),
            (_, Some(tag)) => vec![expected(self.resource(), tag)],
        }
    }

    /// Returns the name and the text of the field that its user wrote.
    pub(crate) fn comment(&self) -> Option<(&'static str, &str)> {
        match self {
            Self::Approve(comment)
            | Self::ApproveAccepting { comment, .. }
            | Self::ApproveVersion { comment, .. }
            | Self::Retry(comment)
            | Self::Vote(_, comment)
            | Self::ApproveGroup { comment: Some(comment), .. } => Some(("comment", comment)),
            Self::Reject(reason) | Self::Promote(_, reason) | Self::FreezeEnvironment(Some(reason)) => {
                Some(("reason", reason))
            }
            Self::Stage(_, operation) => operation.comment(),
            _ => None,
        }
    }
}

/// Returns the rights that the chart demands by the content of a write. `written` is a new object, or a patch of a status.
pub(super) fn rights_to_write(kind: &str, written: &Value) -> Vec<Right> {
    let (promotions, policies) = (Resource::of::<VectorPromotion>(), Resource::of::<StagePolicy>());
    let (spec, status, approve) = (&written["spec"], &written["status"], promotions.right("approve"));
    match kind {
        "VectorPromotion" if spec.is_null() => {
            let decide = if status["rejection"].is_null() { approve } else { promotions.right("reject") };
            vec![decide, promotions.right("patch").on("status")]
        }
        "VectorPromotion" if spec["requireApproval"] != true => vec![approve],
        "GateRecord" => {
            let by_type = match spec["type"].as_str() {
                Some("Report") => None,
                Some("Override") => Some(policies.right("override")),
                _ => Some(approve),
            };
            let as_gatekeeper = (spec["asGatekeeper"] == true).then(|| policies.right("update"));
            by_type.into_iter().chain(as_gatekeeper).chain([Resource::of::<GateRecord>().right("create")]).collect()
        }
        _ => Vec::new(),
    }
}
