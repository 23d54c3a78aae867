//! A Stage whose application is updated in place. It has no route, so its deployer's reports say what serves (D40).

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::internal::stages::application_target;
use konfidence_sdk_core::kernel::Notes;
use konfidence_types::ServingReason::{self, BackendNotReady, InPlace, NeverActivated, Updating};
use konfidence_types::delivery::ActiveVector;
use konfidence_types::delivery::condition_type::{IN_PLACE, VECTOR_DEPLOYED};
use konfidence_types::deployer::DeployerReason;

use super::Rules;
use crate::snapshot::{Generation, reported};

impl Rules<'_> {
    pub(super) fn is_in_place(&self) -> bool {
        application_target(&self.view.targets).is_some()
    }

    /// Sets or removes the condition by which policies know how the Stage is updated.
    pub(super) fn note_in_place(&self, notes: &mut Notes) {
        if self.is_in_place() {
            notes.set(
                IN_PLACE,
                true,
                IN_PLACE,
                "each vector replaces the previous one under the application's own names",
            );
        } else {
            notes.remove(IN_PLACE);
        }
    }

    /// Returns the reason and the message of `Serving`.
    pub(super) fn serving_in_place(&self, record: Option<&ActiveVector>) -> (ServingReason, String) {
        let Some(record) = record else { return (NeverActivated, "no vector has been active yet".into()) };
        let active = self.view.children(record.stage_generation, &record.vector);
        let (id, wanted) = (&active.id, self.current.as_ref().map_or("", |current| &current.id));
        let report = active.deployment.own().and_then(|it| reported(it, VECTOR_DEPLOYED));
        match report.and_then(|it| it.reason.parse().ok()) {
            Some(DeployerReason::Replaced)
                if self.current.as_ref().and_then(Generation::ready_deployment).is_some() =>
            {
                (Updating, format!("vector {wanted} serves while it is verified; if that fails, {id} returns"))
            }
            Some(DeployerReason::Replaced) => {
                (Updating, format!("both versions serve while vector {id} is being replaced"))
            }
            Some(DeployerReason::Returning) => {
                (Updating, format!("both versions serve while the application returns to vector {id}"))
            }
            _ if let Some(outage) = self.outage.as_ref().filter(|_| self.is_recorded(id)) => {
                (BackendNotReady, outage.message.clone())
            }
            _ if active.ready_deployment().is_some() => (InPlace, format!("serving vector {id} in place")),
            _ => {
                let why = report.map_or("its deployer has not reported".into(), |it| foreign(&it.message));
                (BackendNotReady, format!("the active vector {id} is not ready: {why}"))
            }
        }
    }
}
