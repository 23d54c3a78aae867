//! An approval that is also a vote, and a rollback that passes its gates.

use std::sync::Arc;

use konfidence_sdk_core::promotion::{Asked, Phase, Promotions, Refusal, RequestedRollback, RollbackRequest};
use konfidence_types::policy::Author;
use konfidence_types::{TargetRef, VectorPromotion};
#[cfg(feature = "policy")]
use {
    konfidence_sdk_core::marks::rollbacks::ROLLBACK_FROM,
    konfidence_sdk_core::marks::{GATED, Marked},
    konfidence_sdk_core::policy::internal::cast_vote,
    konfidence_sdk_core::policy::{GateState, MAX_OVERRIDE, OverrideFor, Policies, StageName},
    kube::ResourceExt,
};

use super::ProjectError;
use crate::kernel::{Classified, Reconciler, RefusalClass};
use crate::store::Key;

/// The writes of an approval and of a rollback, which concern both the promotion and its Stage's gates.
#[derive(Clone, Copy)]
pub(super) struct Releases<'a> {
    pub(super) promotions: &'a Reconciler<Promotions>,
    #[cfg(feature = "policy")]
    pub(super) policies: &'a Reconciler<Policies>,
}

/// The result of an approval or a rollback: the promotion, what the user's request changed, and any warnings.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Endorsed {
    /// The promotion that was approved, or that was created for the rollback.
    pub promotion: Arc<VectorPromotion>,
    /// Whether this call recorded a new approval or vote. `false` if the user had already voted for the promotion.
    pub changed: bool,
    /// The reason why the approval was recorded, but did not also count as a vote at the Stage's approval gate.
    ///
    /// `None` if the vote counted, or if no gate counts votes.
    pub uncounted: Option<String>,
    /// The names of the closed gates that were overridden in the user's name to let a rollback through.
    pub overridden: Vec<String>,
    /// The gates that are still closed, and keep the promotion from starting or from reaching git.
    #[cfg(feature = "policy")]
    pub closed: Vec<GateState>,
    /// Warnings to show to the user, for example that the vector is failing or was rolled back in some Stage, or that
    /// the vector replaces a hotfix.
    pub warnings: Vec<String>,
}

impl Endorsed {
    fn new(promotion: Arc<VectorPromotion>) -> Self {
        Self {
            promotion,
            changed: true,
            uncounted: None,
            overridden: Vec::new(),
            #[cfg(feature = "policy")]
            closed: Vec::new(),
            warnings: Vec::new(),
        }
    }
}

pub(super) fn is_denial(refusal: &dyn Classified) -> bool {
    matches!(refusal.class(), RefusalClass::Forbidden | RefusalClass::Refused)
}

impl Releases<'_> {
    /// Approves a promotion if it requires that, and votes for it if a gate counts votes (G25).
    pub(super) async fn endorse(
        self,
        key: &Key<VectorPromotion>,
        reviewed: Option<&str>,
        author: &Author,
        comment: &str,
    ) -> Result<Endorsed, ProjectError> {
        let endorsed = self.record(key, reviewed, author, comment).await?;
        #[cfg(feature = "policy")]
        let endorsed = self.with_closed_gates(endorsed).await?;
        Ok(endorsed)
    }

    /// Makes the writes of [`endorse`](Self::endorse), and does not look for gates that are still closed.
    pub(super) async fn record(
        self,
        key: &Key<VectorPromotion>,
        reviewed: Option<&str>,
        author: &Author,
        comment: &str,
    ) -> Result<Endorsed, ProjectError> {
        let (promotion, refusal) =
            match self.promotions.approve(key, Asked::by(&author.name).comment(comment).reviewed(reviewed)).await {
                Ok(promotion) => (promotion, None),
                Err(refusal @ (Refusal::AlreadyApproved { .. } | Refusal::ApprovalNotRequired { .. })) => {
                    let stored = self.promotions.store().get_live(key).await?;
                    match stored.filter(|it| reviewed.is_none_or(|vector| vector == it.spec.vector)) {
                        Some(promotion) => (promotion, Some(refusal)),
                        None => return Err(refusal.into()),
                    }
                }
                Err(refusal) => return Err(refusal.into()),
            };
        #[cfg(feature = "policy")]
        if promotion.has(&GATED) {
            return self.vote(promotion, refusal, author, comment).await;
        }
        refusal.map_or(Ok(Endorsed::new(promotion)), |refusal| Err(refusal.into()))
    }

    /// Creates the rollback of a Stage, and approves and overrides what `author` may (G30).
    pub(super) async fn go_back(
        self,
        project: &str,
        target: &TargetRef,
        request: &RollbackRequest,
        author: &Author,
        reason: &str,
    ) -> Result<Endorsed, ProjectError> {
        let RequestedRollback { promotion: created, warnings, .. } =
            self.promotions.roll_back(project, target, request, &author.name, reason).await?;
        // A repeated request through git may find a promotion that has started, and that waits for a gate which has closed since.
        let has_started = Phase::of_promotion(&created).was_started();
        let promotion = if has_started {
            created
        } else {
            match self.record(&Key::of(&*created), Some(&created.spec.vector), author, reason).await {
                Err(refusal) if is_denial(&refusal) => created,
                approved => approved?.promotion,
            }
        };
        #[cfg(feature = "policy")]
        if promotion.has(&GATED) || (has_started && promotion.has(&ROLLBACK_FROM)) {
            return Ok(Endorsed { warnings, ..self.pass_gates(promotion, author, reason).await? });
        }
        Ok(Endorsed { warnings, ..Endorsed::new(promotion) })
    }
}

#[cfg(feature = "policy")]
impl Releases<'_> {
    /// How long the overrides of a rollback last. They also cover its deployment.
    const OVERRIDE: konfidence_types::GoDuration = konfidence_types::GoDuration::from_secs(3600);

    /// Votes for a promotion with gates. `refusal` is that of its approval.
    async fn vote(
        self,
        promotion: Arc<VectorPromotion>,
        refusal: Option<Refusal>,
        author: &Author,
        comment: &str,
    ) -> Result<Endorsed, ProjectError> {
        let (changed, uncounted) = match (cast_vote(self.policies, &promotion, author, comment).await, refusal) {
            (Ok(Some(vote)), Some(_)) => (vote.changed, None),
            (Ok(None), Some(refusal)) => return Err(refusal.into()),
            (Ok(_), None) => (true, None),
            (Err(uncounted), None) if uncounted.store_error().is_none() => (true, Some(uncounted.to_string())),
            (Err(refusal), _) => return Err(refusal.into()),
        };
        Ok(Endorsed { changed, uncounted, ..Endorsed::new(promotion) })
    }

    pub(super) async fn with_closed_gates(self, endorsed: Endorsed) -> Result<Endorsed, ProjectError> {
        if !endorsed.promotion.has(&GATED) {
            return Ok(endorsed);
        }
        Ok(Endorsed { closed: self.closed(&endorsed.promotion).await?, ..endorsed })
    }

    async fn pass_gates(
        self,
        promotion: Arc<VectorPromotion>,
        author: &Author,
        reason: &str,
    ) -> Result<Endorsed, ProjectError> {
        let stage = StageName::target_of(&promotion);
        let (mut closed, mut overridden) = (self.closed(&promotion).await?, Vec::new());
        // A rollback through git may wait for hours in its pull request.
        let duration = if promotion.has(&ROLLBACK_FROM) { MAX_OVERRIDE } else { Self::OVERRIDE };
        // Only the server knows whether the user is a gatekeeper, so all gates are tried first.
        for is_gatekeeper in [true, false] {
            let may_override =
                |gate: &&GateState| is_gatekeeper || gate.overriders.as_ref().is_some_and(|it| it.includes(author));
            let gates: Vec<_> = closed.iter().filter(may_override).map(|gate| gate.name.clone()).collect();
            if gates.is_empty() {
                break;
            }
            match self
                .policies
                .override_gates(&stage, OverrideFor::Promotion(&promotion), &gates, duration, author, reason)
                .await
            {
                Ok(_) => overridden = gates,
                Err(refusal) if is_denial(&refusal) => {}
                Err(refusal) => return Err(refusal.into()),
            }
            closed.retain(|gate| !overridden.contains(&gate.name));
        }
        Ok(Endorsed { overridden, closed, ..Endorsed::new(promotion) })
    }

    async fn closed(self, promotion: &VectorPromotion) -> Result<Vec<GateState>, ProjectError> {
        let gates = self.policies.gates(&StageName::target_of(promotion)).await?;
        let name = promotion.name_any();
        let own = gates.promotions.into_iter().chain(gates.uncommitted).filter(|own| own.name == name);
        Ok(own.flat_map(|own| own.gates).filter(|gate| !gate.passes()).collect())
    }
}
