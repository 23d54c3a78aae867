//! The operations that need both promotions and policies: an approval that is also a vote, and a rollback that passes its gates.

use std::sync::Arc;

use konfidence_sdk_core::internal::marks::{GATED, Marked};
use konfidence_types::policy::Author;
use konfidence_types::{GoDuration, TargetRef, VectorPromotion};
use kube::ResourceExt;

use crate::kernel::{Classified, Reconciler, RefusalClass};
use crate::policy::{GateState, Policies, StageName};
use crate::promotion::{Promotions, Refusal, RollbackRequest};
use crate::store::Key;

/// How long the overrides of a rollback last. They also cover its deployment.
const OVERRIDE: GoDuration = GoDuration::from_secs(3600);

/// The operations of both domains, over the same objects.
#[derive(Clone, Copy)]
pub struct Releases<'a> {
    promotions: &'a Reconciler<Promotions>,
    policies: &'a Reconciler<Policies>,
}

/// A promotion after a user has done for it what they may.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Endorsed {
    /// The promotion.
    pub promotion: Arc<VectorPromotion>,
    /// Whether the user's approval or vote is new.
    pub changed: bool,
    /// Why the approval did not count as a vote too.
    pub uncounted: Option<String>,
    /// Names of the gates that were overridden.
    pub overridden: Vec<String>,
    /// The gates that still hold it.
    pub closed: Vec<GateState>,
}

impl<'a> Releases<'a> {
    /// Combines the two.
    pub fn new(promotions: &'a Reconciler<Promotions>, policies: &'a Reconciler<Policies>) -> Self {
        Self { promotions, policies }
    }

    /// Approves a promotion if it requires that, and votes for it if a gate counts votes (G25).
    ///
    /// It does not protect a hotfix, as `project::operations::Operations::approve` does.
    ///
    /// # Errors
    ///
    /// If neither is possible, the refusal of the vote, or else that of the approval.
    pub async fn approve(
        self,
        key: &Key<VectorPromotion>,
        reviewed: Option<&str>,
        author: &Author,
        comment: &str,
    ) -> Result<Endorsed, Box<dyn Classified>> {
        let (promotion, refusal) =
            match self.promotions.approve_with_comment(key, reviewed, &author.name, comment).await {
                Ok(promotion) => (promotion, None),
                Err(refusal @ (Refusal::AlreadyApproved { .. } | Refusal::ApprovalNotRequired { .. })) => {
                    match self
                        .promotions
                        .store()
                        .get_live(key)
                        .await?
                        .filter(|it| reviewed.is_none_or(|vector| vector == it.spec.vector))
                    {
                        Some(promotion) => (promotion, Some(refusal)),
                        None => return Err(refusal.into()),
                    }
                }
                Err(refusal) => return Err(refusal.into()),
            };
        let vote = if promotion.has(&GATED) { self.policies.vote(&promotion, author, comment).await } else { Ok(None) };
        let (changed, uncounted) = match (vote, refusal) {
            (Ok(Some(vote)), Some(_)) => (vote.changed, None),
            (Ok(None), Some(refusal)) => return Err(refusal.into()),
            (Ok(_), None) => (true, None),
            (Err(uncounted), None) if uncounted.store_error().is_none() => (true, Some(uncounted.to_string())),
            (Err(refusal), _) => return Err(refusal.into()),
        };
        Ok(Endorsed { closed: self.closed(&promotion).await?, promotion, changed, uncounted, overridden: Vec::new() })
    }

    /// Creates the rollback of a Stage, and approves and overrides what `author` may (G30).
    ///
    /// # Errors
    ///
    /// Those of [`Reconciler::roll_back`]. A right that `author` lacks is no error: the result names what is still missing.
    pub async fn roll_back(
        self,
        stage: &StageName,
        from: Option<&str>,
        author: &Author,
        reason: &str,
    ) -> Result<Endorsed, Box<dyn Classified>> {
        let mut request = RollbackRequest::default();
        request.from = from.map(str::to_owned);
        self.roll_back_to(stage, &request, author, reason).await
    }

    /// Rolls back as [`roll_back`](Self::roll_back) does, to the vector that `request` asks for (D102).
    ///
    /// # Errors
    ///
    /// Those of [`Reconciler::roll_back_to`].
    pub async fn roll_back_to(
        self,
        stage: &StageName,
        request: &RollbackRequest,
        author: &Author,
        reason: &str,
    ) -> Result<Endorsed, Box<dyn Classified>> {
        let is_denial =
            |refusal: &dyn Classified| matches!(refusal.class(), RefusalClass::Forbidden | RefusalClass::Refused);
        let target = TargetRef::stage(&stage.landscape, &stage.name);
        let created = self.promotions.roll_back_to(&stage.project, &target, request, &author.name, reason).await?;
        let promotion = match self.approve(&Key::of(&*created), Some(&created.spec.vector), author, reason).await {
            Err(refusal) if is_denial(&*refusal) => created,
            approved => approved?.promotion,
        };
        let (mut closed, mut overridden) = (self.closed(&promotion).await?, Vec::new());
        // Only the server knows whether the user is a gatekeeper, so all gates are tried first.
        for is_gatekeeper in [true, false] {
            let may_override =
                |gate: &&GateState| is_gatekeeper || gate.overriders.as_ref().is_some_and(|it| it.includes(author));
            let gates: Vec<_> = closed.iter().filter(may_override).map(|gate| gate.name.clone()).collect();
            if gates.is_empty() {
                break;
            }
            match self.policies.override_gates(stage, Some(&promotion), &gates, OVERRIDE, author, reason).await {
                Ok(_) => overridden = gates,
                Err(refusal) if is_denial(&refusal) => {}
                Err(refusal) => return Err(refusal.into()),
            }
            closed.retain(|gate| !overridden.contains(&gate.name));
        }
        Ok(Endorsed { promotion, changed: true, uncounted: None, overridden, closed })
    }

    async fn closed(self, promotion: &VectorPromotion) -> Result<Vec<GateState>, Box<dyn Classified>> {
        if !promotion.has(&GATED) {
            return Ok(Vec::new());
        }
        let gates = self.policies.gates(&StageName::target_of(promotion)).await?;
        Ok(gates.of_promotion(&promotion.name_any()).iter().filter(|gate| !gate.passes()).cloned().collect())
    }
}
