//! The open promotions: those that need a person (K115).

use jiff::Timestamp;
use konfidence_types::pipeline::{ApprovedReason, Decision, EndReason, HistoryEntry, Mode, Preparation};
use konfidence_types::policy::Outcome;
use kube::core::ResourceExt;
use serde::Serialize;

use super::Pipelines;
use crate::User;
use crate::gates::{Stage, approvals};

/// A user, and what authorization allows them in the namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Viewer {
    /// The user.
    pub user: User,
    /// Whether they have the verb `approve` on Preparations.
    pub may_approve: bool,
    /// Whether they may patch Servings.
    pub may_promote: bool,
}

impl Viewer {
    /// Describes `user` with these rights.
    pub fn new(user: User, may_approve: bool, may_promote: bool) -> Self {
        Self { user, may_approve, may_promote }
    }

    fn can_review(&self, preparation: &Preparation) -> bool {
        let votes = preparation.approval().map_or(&[][..], |state| &state.votes);
        let own = votes.iter().filter(|vote| vote.issuer == "kubernetes" && vote.subject == self.user.name);
        let has_approved =
            own.into_iter().any(|vote| vote.decision == Decision::Approve && approvals::is_counted(vote));
        let policy = preparation.spec.promotion.approvals.as_ref();
        self.may_approve
            && !has_approved
            && policy.is_some_and(|policy| approvals::is_eligible(policy, &self.user.groups))
    }
}

/// A Preparation that waits for votes, or for a user to promote it.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct OpenPromotion {
    /// Its namespace.
    pub namespace: String,
    /// Name of its Order.
    pub order: String,
    /// Name of the Product.
    pub product: String,
    /// Name of the Order's Environment.
    pub environment: String,
    /// Its name.
    pub preparation: String,
    /// Its Product revision.
    pub revision: String,
    /// The Product's version, if it names one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// When it was rendered.
    pub since: Timestamp,
    /// What it needs, such as `2 approvals from head-bakers, then promote`.
    pub waits_for: String,
    /// What has gone wrong with it in this stage before, such as `it was rolled back here`. `waits_for` ends with it too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// Whether it needs no further vote, and only has to be promoted.
    pub is_approved: bool,
    /// Whether a reviewer has requested changes.
    #[serde(skip)]
    pub has_objection: bool,
    /// What the viewer can do about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<UserStep>,
}

/// What a user can do for an open promotion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::Display)]
#[non_exhaustive]
pub enum UserStep {
    /// Vote on the Preparation.
    Review,
    /// Request it.
    Promote,
}

impl Pipelines {
    /// Returns the promotions that need a person, oldest first.
    pub fn open_promotions(&self, viewer: &Viewer) -> Vec<OpenPromotion> {
        let mut open: Vec<_> = self.orders.iter().filter_map(|order| self.open(&self.stage(order), viewer)).collect();
        open.sort_by(|one, other| (one.since, &one.order).cmp(&(other.since, &other.order)));
        open
    }

    fn open(&self, stage: &Stage, viewer: &Viewer) -> Option<OpenPromotion> {
        let (preparation, is_candidate) = self.next(stage)?;
        let (votes, needs_request) =
            (approvals::stored_verdict(preparation), !is_candidate && stage.order.mode() == Mode::Manual);
        let mut waits_for = match (votes.is_open(), needs_request) {
            (true, false) => return None,
            (true, true) => "promote".to_owned(),
            (false, true) if votes.reason == ApprovedReason::AwaitingApprovals.as_str() => {
                format!("{}, then promote", votes.message)
            }
            (false, _) => votes.message.clone(),
        };
        let warning = setback(stage.history(), preparation);
        if let Some(warning) = &warning {
            waits_for = format!("{waits_for} ({warning})");
        }
        let review = (!votes.is_open() && viewer.can_review(preparation)).then_some(UserStep::Review);
        Some(OpenPromotion {
            is_approved: votes.is_open(),
            has_objection: votes.reason == ApprovedReason::ChangesRequested.as_str(),
            namespace: self.namespace.clone(),
            order: stage.order.name_any(),
            product: stage.order.spec.product_ref.name.clone(),
            environment: stage.order.spec.environment_ref.name.clone(),
            preparation: preparation.name_any(),
            revision: preparation.spec.product_revision.clone(),
            version: preparation.version().map(str::to_owned),
            since: preparation.creation_timestamp().map_or(Timestamp::UNIX_EPOCH, |time| time.0),
            waits_for,
            warning,
            step: review.or((needs_request && viewer.may_promote).then_some(UserStep::Promote)),
        })
    }
}

/// Says how the last deployment of a Preparation, or else of its revision, has gone wrong in the stage (K128).
pub(super) fn setback(history: &[HistoryEntry], preparation: &Preparation) -> Option<String> {
    let own = history.iter().position(|entry| entry.preparation_name == preparation.name_any());
    let of_revision = || history.iter().position(|entry| entry.product_revision == preparation.spec.product_revision);
    let (later, rest) = history.split_at(own.or_else(of_revision)?);
    let entry = rest.first()?;
    let what = if entry.ended(EndReason::Degraded) {
        "was degraded"
    } else if entry.verification.as_ref().is_some_and(|checks| checks.outcome == Outcome::Failed) {
        "has failed its checks"
    } else if later.iter().any(|it| it.sequence < entry.sequence) {
        "was rolled back"
    } else {
        return None;
    };
    Some(format!("{} {what} here", if own.is_some() { "it" } else { "its revision" }))
}
