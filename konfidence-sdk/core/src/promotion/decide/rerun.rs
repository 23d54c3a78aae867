//! A push that runs again after a failed hook (D286). Its account can write only the template, so the request is passed on here.

use konfidence_types::condition;

use super::Deciding;
use crate::marks::incidents::{RERUN, RERUN_REQUESTED, hook_failure};
use crate::marks::{ABORTED, Marked};
use crate::promotion::steps::{Action, Write, step};
use crate::store::ObjectRef;

impl Deciding<'_> {
    /// Has the target try its vector once more, if the template still has that vector and names this very failure.
    pub(super) fn pass_on_rerun(&mut self) {
        let snapshot = self.snapshot;
        let Some(pushed) = snapshot.template.present().and_then(|template| template.status.as_ref()) else { return };
        let Some((request, config)) = condition(&pushed.conditions, RERUN_REQUESTED).zip(self.config()) else { return };
        let Ok(stage) = snapshot.target_stage(&config.spec.target) else { return };
        let requested = Some(&request.message);
        let is_due = config.spec.suspend != Some(true)
            && pushed.latest_vector.as_ref() == Some(&stage.spec.vector)
            && hook_failure(stage).as_ref() == requested
            && stage.value(&RERUN).as_ref() != requested;
        if is_due {
            let stage: &konfidence_types::Stage = stage;
            let write = Write::edit(stage, |stage| {
                stage.put(&ABORTED, None);
                stage.put(&RERUN, requested);
            });
            self.push(step(Action::Rerun, ObjectRef::of(config), write));
        }
    }
}
