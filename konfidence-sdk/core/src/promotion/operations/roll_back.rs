//! Rollback: the promotion of the last good vector of a Stage (G30).

use std::cmp::Reverse;
use std::sync::Arc;

use konfidence_types::{TargetRef, VectorPromotion, VectorPromotionConfig};
use kube::ResourceExt;

use super::promote::Request;
use super::refusal::{Refusal, user_name};
use crate::indexes::{CONFIGS_BY_TARGET, PROMOTIONS_BY_TARGET};
use crate::internal::marks::{Marked, ROLLBACK, is_rolled_back, vector_history};
use crate::kernel::Reconciler;
use crate::promotion::objects::record::Records;
use crate::promotion::snapshot::Snapshot;
use crate::promotion::{Phase, Promotions};
use crate::store::{Key, Query};

impl Reconciler<Promotions> {
    /// Promotes the newest vector that a Stage of `project` has had before, and that was not itself rolled back. That holds
    /// the flow as [`promote`](Self::promote) does. If such a rollback waits already, it is returned.
    ///
    /// With `from`, the Stage must still ask for that vector, so that a repeated request does not go back twice.
    ///
    /// # Errors
    ///
    /// [`Refusal::CannotRollBack`], and those of [`promote_if`](Self::promote_if).
    pub async fn roll_back(
        &self,
        project: &str,
        target: &TargetRef,
        from: Option<&str>,
        by: &str,
        reason: &str,
    ) -> Result<Arc<VectorPromotion>, Refusal> {
        let (by, place) = (user_name(by, target)?, format!("{}/{}", target.landscape, target.name));
        let cannot = |why: String| Refusal::CannotRollBack { stage: target.clone(), why };
        if reason.trim().is_empty() || reason.chars().count() > 1024 {
            return Err(cannot("give a reason of 1 to 1,024 characters".into()));
        }
        let configs = Query::<VectorPromotionConfig>::within(project).by(CONFIGS_BY_TARGET, &place);
        let configs = self.store().list_live(&configs).await?.items;
        let first =
            configs.first().ok_or_else(|| cannot("no config promotes to it; check its name, or create one".into()))?;
        let (snapshot, _) = self.load_live(&Key::of(&**first), &|_| true).await?;
        let stage = snapshot.target_stage(target).map_err(|missing| cannot(missing.to_string()))?;
        let (current, records) = (&stage.spec.vector, Records::of(stage));
        // The hold has to be on the flow that would bring the vector back.
        let config = configs.iter().find(|it| records.named(&it.name_any()).is_some_and(|it| it.vector == *current));
        let config = config.unwrap_or(first);
        if from.is_some_and(|from| from != current) {
            return Err(Refusal::Changed { config: Key::of(&**config) });
        }

        let promotions = Query::<VectorPromotion>::within(project).by(PROMOTIONS_BY_TARGET, &place);
        let mut promotions = self.store().list_live(&promotions).await?.items;
        promotions.sort_by_key(|it| Reverse((it.creation_timestamp(), it.spec.sequence)));
        // Without delivery a Stage has no history but its promotions.
        let history = vector_history(stage);
        let promoted = promotions.iter().filter(|it| history.is_empty() && Phase::of_promotion(it) == Phase::Succeeded);
        let mut earlier = history.iter().chain(promoted.map(|it| &it.spec.vector));
        let vector = earlier.find(|it| *it != current && !is_rolled_back(stage, it)).ok_or_else(|| {
            cannot("it remembers no earlier vector that was not rolled back; name one with `konfidence promote`".into())
        })?;
        let mut live = promotions.iter().filter(|it| Phase::of_promotion(it).may_yet_run());
        if let Some(waiting) = live.clone().find(|it| it.has(&ROLLBACK) && it.spec.vector == *vector) {
            return Ok(waiting.clone());
        }
        if config.spec.suspend == Some(true) {
            let name = config.name_any();
            let queued = live.by_ref().filter(|it| it.spec.vector_promotion_config_name == name);
            let mut commands: Vec<_> =
                queued.map(|it| format!("`konfidence reject {} -m rollback -n {project}`", it.name_any())).collect();
            commands.push(format!(r#"`kubectl patch vectorpromotionconfig {name} -n {project} --type=merge -p '{{"spec":{{"requireApproval":true}}}}'`"#));
            return Err(cannot(format!(
                "its config {name} is suspended. To resume it without releasing anything else, run {} and `konfidence resume {name} -n {project}`; then roll back again",
                commands.join(", ")
            )));
        }
        let is_unchanged = |now: &Snapshot| now.target_stage(target).is_ok_and(|stage| stage.spec.vector == *current);
        let request = Request {
            vector,
            by,
            retries: None,
            rollback: Some(reason.into()),
            reason: Some(""),
            is_unchanged: &is_unchanged,
        };
        self.create_promotion(&Key::of(&**config), &request).await
    }
}
