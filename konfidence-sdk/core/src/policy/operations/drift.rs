//! Suspending and resuming the drift correction of a pushed application (D284).

use konfidence_types::delivery::condition_type::{CHANGED_BY_HAND, IN_PLACE, SIDE_BY_SIDE};
use konfidence_types::{Stage, condition};

use super::{Refusal, refused};
use crate::kernel::{Edited, Reconciler, operate};
use crate::marks::Marked;
use crate::marks::incidents::{DRIFT_CORRECTION, SUSPENDED};
use crate::policy::{Policies, StageName};
use crate::store::{Key, Patch};

impl Reconciler<Policies> {
    /// Keeps Flux from undoing changes by hand in a stage. Releases go on, and undo them.
    ///
    /// # Errors
    /// A [`Refusal`] if the Stage has no pushed application.
    pub async fn suspend_drift_correction(&self, stage: &StageName) -> Result<Edited<Stage>, Refusal> {
        self.set_drift_correction(stage, SUSPENDED.into()).await
    }

    /// Ends that, and has the installed vector applied again, also in a project without drift correction.
    ///
    /// # Errors
    /// A [`Refusal`] if the Stage has no pushed application.
    pub async fn resume_drift_correction(&self, stage: &StageName) -> Result<Edited<Stage>, Refusal> {
        self.set_drift_correction(stage, self.clock().now().to_string()).await
    }

    /// Returns whether Flux applies nothing in a stage until its next release, so that changes by hand stay.
    #[doc(hidden)]
    pub async fn keeps_changes(&self, stage: &StageName) -> Result<bool, Refusal> {
        let stage = self.stage(stage).await?;
        let changed = stage.status.as_ref().and_then(|status| condition(&status.conditions, CHANGED_BY_HAND));
        Ok(changed.is_some_and(|it| it.reason == "Kept")
            || stage.value(&DRIFT_CORRECTION).is_some_and(|it| it == SUSPENDED))
    }

    async fn set_drift_correction(&self, stage: &StageName, value: String) -> Result<Edited<Stage>, Refusal> {
        operate(|| async {
            let found = self.stage(stage).await?;
            let conditions = found.status.as_ref().map_or(&[][..], |status| &status.conditions);
            if condition(conditions, IN_PLACE).or(condition(conditions, SIDE_BY_SIDE)).is_none() {
                let remedy = "`konfidence freeze` stops its releases";
                return Err(refused(
                    "NoApplication",
                    format!("Stage {stage} has no pushed application, and so no drift correction: {remedy}"),
                ));
            }
            if found.value(&DRIFT_CORRECTION).as_ref() == Some(&value) {
                return Ok(Ok(Edited { object: found, changed: false }));
            }
            let patch = Patch::edit(&*found, |stage| stage.put(&DRIFT_CORRECTION, Some(&value)));
            Ok(self.store().patch(&Key::of(&*found), &patch).await.map(|object| Edited { object, changed: true }))
        })
        .await
    }
}
