//! Rollback: the promotion of an earlier vector of a Stage (G30).

use std::cmp::Reverse;
use std::sync::Arc;

use konfidence_types::{TargetRef, VectorPromotion, VectorPromotionConfig};
use kube::ResourceExt;

use super::promote::Request;
use super::refusal::{Refusal, user_name};
use super::rollback_target::{Past, RollbackRequest};
use crate::indexes::{CONFIGS_BY_TARGET, PROMOTIONS_BY_TARGET};
use crate::kernel::Reconciler;
use crate::marks::rollbacks::{ROLLBACK_FROM, in_git};
use crate::marks::{Marked, ROLLBACK, vector_history};
use crate::promotion::objects::record::Records;
use crate::promotion::snapshot::Snapshot;
use crate::promotion::{Phase, Promotions};
use crate::release::vector_version::is_called;
use crate::store::{Key, Query};

/// A rollback as it would be made now.
struct Rollback {
    /// The vector that the Stage asks for.
    from: String,
    /// The vector that git has, if the Stage is released through git.
    in_git: Option<String>,
    to: String,
    /// The promotion that does the same already.
    repeated: Option<Arc<VectorPromotion>>,
    warnings: Vec<String>,
    /// The flow that it holds.
    config: Arc<VectorPromotionConfig>,
    /// The promotions to the Stage that may yet run, newest first.
    live: Vec<Arc<VectorPromotion>>,
}

/// A rollback that a user has asked for.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RequestedRollback {
    /// Its promotion, which has already started if an earlier request has created it.
    pub promotion: Arc<VectorPromotion>,
    /// What the user should know about its target.
    pub warnings: Vec<String>,
}

impl Reconciler<Promotions> {
    /// Rolls the Stage `target` back to its last good vector, and returns the promotion that does so.
    ///
    /// The last good vector is the newest earlier vector of the Stage that was not itself rolled back. As with
    /// [`promote`](Self::promote), the flow is put on hold, so that the source's vector is not promoted again. If a
    /// rollback to the same vector is already pending, that promotion is returned instead of a new one.
    ///
    /// Three more rules apply to a Stage that is released through git. A vector that was failing when it was replaced
    /// does not count as good. A repeated request returns the same promotion until the good vector has run again or has
    /// failed. And the rollback ends without effect if someone commits another vector before the rollback reaches git.
    ///
    /// `request` can choose the vector to return to. If it has `from`, the Stage's `spec.vector` must still be that
    /// vector, which keeps a repeated request from rolling back twice.
    ///
    /// # Errors
    ///
    /// Returns [`Refusal::CannotRollBack`] if the rollback is not possible, or if an aborted rollout has already
    /// returned a pushed application to the last good vector. Also returns the errors of
    /// [`promote`](Self::promote). If the requested version matches none or several of the Stage's earlier vectors, the
    /// error lists the vectors to choose from.
    pub async fn roll_back(
        &self,
        project: &str,
        target: &TargetRef,
        request: &RollbackRequest,
        by: &str,
        reason: &str,
    ) -> Result<RequestedRollback, Refusal> {
        let by = user_name(by, target)?;
        if reason.trim().is_empty() || reason.chars().count() > 1024 {
            return Err(cannot(target, "give a reason for the rollback, 1 to 1,024 characters long"));
        }
        let rollback = self.find_rollback(project, target, request).await?;
        if let Some(promotion) = rollback.repeated {
            return Ok(RequestedRollback { promotion, warnings: rollback.warnings });
        }
        if rollback.config.spec.suspend == Some(true) {
            return Err(cannot(target, rollback.how_to_resume(project)));
        }
        let is_unchanged = |now: &Snapshot| {
            let stage = now.target_stage(target);
            stage.is_ok_and(|stage| stage.spec.vector == rollback.from && in_git(&**stage) == rollback.in_git)
        };
        let request = Request {
            vector: &rollback.to,
            by,
            retries: None,
            rollback: Some(reason.into()),
            reason: Some(""),
            is_unchanged: &is_unchanged,
        };
        let promotion = self.create_promotion(&Key::of(&*rollback.config), &request).await?;
        Ok(RequestedRollback { promotion, warnings: rollback.warnings })
    }

    /// Returns the vector that [`roll_back`](Self::roll_back) would roll the Stage back to, without changing
    /// anything.
    ///
    /// # Errors
    ///
    /// Returns [`Refusal::CannotRollBack`] if there is no vector to roll back to, and [`Refusal::Changed`] if the
    /// Stage's `spec.vector` no longer matches `request.from`.
    pub async fn rollback_target(
        &self,
        project: &str,
        target: &TargetRef,
        request: &RollbackRequest,
    ) -> Result<String, Refusal> {
        Ok(self.find_rollback(project, target, request).await?.to)
    }

    async fn find_rollback(
        &self,
        project: &str,
        target: &TargetRef,
        request: &RollbackRequest,
    ) -> Result<Rollback, Refusal> {
        let place = format!("{}/{}", target.landscape, target.name);
        let configs = Query::<VectorPromotionConfig>::within(project).by(CONFIGS_BY_TARGET, &place);
        let configs = self.store().list_live(&configs).await?.items;
        let Some(first) = configs.first() else {
            return Err(cannot(target, "no config promotes to this stage; check the stage's name, or create a config"));
        };
        let (snapshot, _) = self.load_live(&Key::of(&**first), &|_| true).await?;
        let stage = snapshot.target_stage(target).map_err(|missing| cannot(target, missing.to_string()))?;
        let (current, records) = (&stage.spec.vector, Records::of(stage));
        // The hold has to be on the flow that would bring the vector back.
        let config = configs.iter().find(|it| records.named(&it.name_any()).is_some_and(|it| it.vector == *current));
        let config = config.unwrap_or(first);
        if request.from.as_ref().is_some_and(|from| !is_called(current, from)) {
            return Err(Refusal::Changed { config: Key::of(&**config) });
        }

        let promotions = Query::<VectorPromotion>::within(project).by(PROMOTIONS_BY_TARGET, &place);
        let mut promotions = self.store().list_live(&promotions).await?.items;
        promotions.sort_by_key(|it| Reverse((it.creation_timestamp(), it.spec.sequence)));
        let activated = vector_history(stage);
        let past = Past { project, target, stage, promotions: &promotions, activated: &activated };
        let is_meant = |vector: &str| request.to.as_ref().is_none_or(|name| is_called(vector, name));
        let last = past.unfinished().filter(|last| is_meant(&last.promotion.spec.vector));
        let chosen = match (&last, &request.to) {
            (Some(last), _) => Ok((last.promotion.spec.vector.clone(), vec![past.describe_repeat(last)])),
            (None, Some(name)) => past.named(name).map(|vector| (vector, Vec::new())),
            (None, None) => past.last_good(),
        };
        let (to, warnings) = chosen.map_err(|why| cannot(target, why))?;
        let repeated = last.filter(|last| !last.is_cancelled).map(|last| last.promotion.clone());
        let in_git = in_git(&**stage);
        promotions.retain(|promotion| Phase::of_promotion(promotion).may_yet_run());
        let is_same = |it: &&Arc<VectorPromotion>| {
            it.has(&ROLLBACK)
                && it.spec.vector == to
                && it.value(&ROLLBACK_FROM).is_none_or(|from| Some(from) == in_git)
        };
        let repeated = repeated.or_else(|| promotions.iter().find(is_same).cloned());
        Ok(Rollback { from: current.clone(), in_git, to, repeated, warnings, config: config.clone(), live: promotions })
    }
}

impl Rollback {
    /// Says how to resume the suspended config so that nothing but the rollback is released.
    fn how_to_resume(&self, project: &str) -> String {
        let name = self.config.name_any();
        let queued = self.live.iter().filter(|it| it.spec.vector_promotion_config_name == name);
        let mut commands: Vec<_> =
            queued.map(|it| format!("`konfidence reject {} -m rollback -n {project}`", it.name_any())).collect();
        commands.push(format!(r#"`kubectl patch vectorpromotionconfig {name} -n {project} --type=merge -p '{{"spec":{{"requireApproval":true}}}}'`"#));
        format!(
            "the stage's config {name} is suspended. To resume the config without releasing anything else, run {} and \
             `konfidence resume {name} -n {project}`; then repeat the rollback",
            commands.join(", ")
        )
    }
}

fn cannot(stage: &TargetRef, why: impl Into<String>) -> Refusal {
    Refusal::CannotRollBack { stage: stage.clone(), why: why.into() }
}
